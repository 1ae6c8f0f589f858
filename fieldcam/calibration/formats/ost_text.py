"""`ost.txt`, as ROS's camera_calibration writes it: each eye's numbers under its name.

[image]                         [narrow_stereo/right]
width                           camera matrix
1440                            1716.0 0.0 732.9
...                             ...
"""

import re

from fieldcam.calibration.formats.yaml_entries import Entry

OST_SECTION = re.compile(r"\[([^\[\]]{1,200})\]")
OST_KEYS = {
    "width": "image_width",
    "height": "image_height",
    "camera matrix": "camera_matrix",
    "distortion": "distortion_coefficients",
    "rectification": "rectification_matrix",
    "projection": "projection_matrix",
}
"""The CameraInfo key for each `ost.txt` heading."""


def is_ost(text: str) -> bool:
    """Return whether text is an `ost.txt` from ROS's camera_calibration."""
    return OST_SECTION.search(text) is not None and "camera matrix" in text and "width" in text


def parse_ost(text: str) -> dict[str, dict[str, Entry]]:
    """Parse `ost.txt` into CameraInfo entries by section, such as `narrow_stereo/right`."""
    image: dict[str, Entry] = {}
    cameras: dict[str, dict[str, Entry]] = {}
    section, name = image, ""
    for line in text.splitlines():
        stripped = line.strip()
        if match := OST_SECTION.fullmatch(stripped):
            if match[1] == "image":  # Occurs once per camera.
                section = image = {}
            else:
                section = cameras[match[1]] = image.copy()
            name = ""
        elif stripped.lower() in OST_KEYS:
            name = OST_KEYS[stripped.lower()]
        elif name and stripped and not stripped.startswith("#"):
            known = section.get(name)
            section[name] = [*(known if isinstance(known, list) else []), *stripped.split()]
    return cameras
