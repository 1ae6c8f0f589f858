"""A USB3 Vision driver.

From top to bottom, the layers are `devices` (attached and open cameras), `streams` (images and
events), `frames` (block assembly), `bootstrap` (fixed registers), `control` (GenCP) and `transport`
(bulk transfers, implemented by `pyusb_transport`). `pixels` decodes frames, and `probe` collects
diagnostics.
"""
