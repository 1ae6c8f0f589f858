"""Stereo cameras (USB3 Vision rigs, UVC modules and recorded videos), and GPS."""
