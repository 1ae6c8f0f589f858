"""Run `seasons.command`. A pool's workers could not import their function from this file."""

import sys

from seasons.command import main

sys.exit(main())
