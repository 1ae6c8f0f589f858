"""Makes a Python that runs under umockdev's preload start its subprocesses with `fork`.

A Python without `close_range`, such as conda-forge's, closes each inherited file with `close`.
After `vfork`, that runs in the parent's memory, so the preload forgets the parent's open devices.
"""

from functools import partialmethod
from subprocess import Popen

Popen.__init__ = partialmethod(Popen.__init__, preexec_fn=lambda: None)
