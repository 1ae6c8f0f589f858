"""Switching a rig between daylight previews of its left camera and flash photos of both.

The stream stands still during each switch. So only the first switch in each direction searches the
camera's features and reads them back, and later ones repeat its few writes.
"""

from contextlib import suppress

from fieldcam.camera.genapi.node_map import Value
from fieldcam.camera.rig.features import REFUSALS, adjust, plan_line_off, plan_strobe, plan_sync
from fieldcam.camera.rig.opening import OpenRig


class LightingSwitch:
    """The lines and the exposure of an open rig, which starts out ready for a flash photo."""

    def __init__(self, rig: OpenRig) -> None:
        self._rig = rig
        self.is_flash_on = True
        self.is_right_idle = False
        """Whether a preview leaves the right camera untriggered."""
        self._to_daylight: list[tuple[str, Value]] | None = None
        self._to_flash: list[tuple[str, Value]] | None = None
        self._exposure_us = rig.settings.exposure_us

    def use_daylight(self, exposure_us: float) -> None:
        """Disable the flash and, if possible, the right camera, and set the left one's exposure.

        This raises one of the `REFUSALS` if the flash cannot be disabled.
        """
        rig = self._rig
        features = rig.leader.features
        if self._to_daylight is None:
            changes = adjust(features, plan_line_off(features, rig.settings.strobe_line)).changes
            if len(rig.cameras) > 1 and rig.leader is rig.cameras[0]:
                with suppress(*REFUSALS):
                    sync_off = plan_line_off(features, rig.settings.sync_line)
                    changes += adjust(features, sync_off).changes
                    self.is_right_idle = True
            self._to_daylight = changes
        elif self.is_flash_on:
            self.is_flash_on = False  # The flash is off after the first write, even if one fails.
            for name, value in self._to_daylight:
                features.write(name, value)
        self.is_flash_on = False
        with suppress(*REFUSALS):  # Opening the rig has warned of such a camera.
            self._set_exposure(exposure_us)

    def use_flash(self) -> None:
        """Undo `use_daylight`, or raise one of the `REFUSALS`."""
        if self.is_flash_on:
            return
        rig = self._rig
        features = rig.leader.features
        self._set_exposure(rig.settings.exposure_us)
        if self._to_flash is None:
            sync = plan_sync(rig.settings) if self.is_right_idle else []
            self._to_flash = adjust(features, [*plan_strobe(rig.settings), *sync]).changes
        else:
            for name, value in self._to_flash:
                features.write(name, value)
        self.is_flash_on = True
        for right in rig.cameras[1:]:
            right.discard_frames()  # Switching its line may have triggered it.
            rig.pairing.forget_block_ids()  # Only the left camera has counted the previews.

    def _set_exposure(self, exposure_us: float) -> None:
        if exposure_us != self._exposure_us:
            self._rig.cameras[0].features.write("ExposureTime", exposure_us)
            self._exposure_us = exposure_us
