"""A register-level emulation of a USB3 Vision stereo camera.

It is the counterpart of fieldcam's driver and shares no code with it. There are two front ends:
`EmulatedBackend` for pyusb in the same process, and `PluggedBus` (a usbfs server for umockdev's
preload) for real libusb in another process.
"""
