"""Makes up for what a Python that was built for an old Linux lacks, such as conda-forge's."""

from functools import partialmethod
from subprocess import Popen

# Without `close_range`, a subprocess closes each inherited file with `close`. After `vfork`, that
# runs in the parent's memory, so umockdev's preload forgets the parent's open devices.
Popen.__init__ = partialmethod(Popen.__init__, preexec_fn=lambda: None)
