"""Locks a file through one mount and then tries through another: `lock_probe.py MOUNT MOUNT`.

It prints what happened to the second lock, and repeats this with the mounts swapped.
"""

import fcntl
import itertools
import sys
import uuid
from pathlib import Path

if __name__ == "__main__":
    for first, second in itertools.permutations(sys.argv[1:]):
        created = Path(sys.argv[1], name := uuid.uuid4().hex)
        created.write_text("text")
        created.chmod(0o666)
        with Path(first, name).open("r+") as holder, Path(second, name).open("r+") as rival:
            fcntl.lockf(holder, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
            try:
                fcntl.lockf(rival, fcntl.LOCK_EX | fcntl.LOCK_NB, 1)
                print("granted")
            except (BlockingIOError, PermissionError):
                print("refused")
