"""The driver for USB Video Class (UVC) cameras that send both images side by side in one frame.

`devices` finds the cameras and their modes. `camera` implements the camera interface, and runs
`stream` in a subprocess, because that module needs OpenCV.
"""
