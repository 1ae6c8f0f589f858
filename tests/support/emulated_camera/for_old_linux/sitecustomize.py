"""Makes up for what a Python that was built for an old Linux lacks, such as conda-forge's."""

import ctypes
import os
from functools import partialmethod
from subprocess import Popen

# Without `close_range`, a subprocess closes each inherited file with `close`. After `vfork`, that
# runs in the parent's memory, so umockdev's preload forgets the parent's open devices.
Popen.__init__ = partialmethod(Popen.__init__, preexec_fn=lambda: None)

# Only the benchmark's base, 0.11.0, calls this.
os.memfd_create = lambda name: ctypes.CDLL(None).memfd_create(name.encode(), 0)
