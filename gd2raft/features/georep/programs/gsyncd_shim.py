"""Runs GlusterFS's gsyncd with the adjustments that gd2raft needs, without changing its files.

    gsyncd_shim.py monitor|worker|secondary|connection ARGUMENTS

The arguments are gsyncd's, with `-c DIRECTORY/gsyncd.conf`. GD2_SYNCDAEMON names the directory with
gsyncd's modules. The monitor starts its workers through this program too. The module `as_MODE`
makes the adjustments of each mode.
"""

from __future__ import annotations

import os
import sys
from importlib import import_module
from pathlib import Path


def main() -> None:
    sys.dont_write_bytecode = True
    sys.path.insert(0, os.environ["GD2_SYNCDAEMON"])
    sys.path.append(str(Path(__file__).parent.parent))
    import_module("programs.patches").adjust_everywhere()
    import_module(f"programs.as_{sys.argv[1]}").adjust()
    import_module("gsyncd").main()


if __name__ == "__main__":
    main()
