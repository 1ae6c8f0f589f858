"""A stereo rig of USB3 Vision cameras behind the camera interface.

From top to bottom, the layers are `device` (the rig as the app uses it), `opening` (choosing and
configuring the cameras), `monitors` (shutter button and idle timer), `cameras` (one camera) and
`features` (settings by SFNC name). `settings` reads camera.toml, and `pairing` matches left and
right frames.
"""
