name: Camera problem
description: A camera is not found, delivers no good frames, or cannot be calibrated.
body:
  - type: input
    id: camera
    attributes:
      label: Camera
      description: The model, the lenses, the cable and any hub.
    validations:
      required: true
  - type: textarea
    id: problem
    attributes:
      label: What happened
      description: The command that you ran, and its whole message. For a flash rig, add its wiring.
    validations:
      required: true
  - type: textarea
    id: bundle
    attributes:
      label: Bundle
      description: >-
        Aim the camera at something 40 cm away, run `fieldcam camera probe --out probe.zip`, and
        drop the file here. It has serial numbers, but no image unless you add `--image`.
        Add the output of `lsusb -v`.
    validations:
      required: true
