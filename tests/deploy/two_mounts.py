"""Changes files through one mount, and counts how often a second mount shows an older state.

The arguments are the two mount points. It prints the counts as JSON.
"""

import json
import sys
import time
from pathlib import Path

FILES, PATIENCE_S = 40, 3.0


def state(directory: Path, name: str) -> tuple[bool, int, bytes] | str:
    file = directory / name
    try:
        listed = name in (each.name for each in directory.iterdir())
        return (
            (listed, file.stat().st_size, file.read_bytes()) if file.exists() else (listed, 0, b"")
        )
    except OSError as error:
        return str(error)


def main(writer: Path, reader: Path) -> None:
    names, stale = [f"file{number}" for number in range(FILES)], {}
    changes = {
        "create": (lambda name: (writer / name).write_bytes(b"one"), (True, 3, b"one")),
        "rewrite": (lambda name: (writer / name).write_bytes(b"second"), (True, 6, b"second")),
        "rename": (lambda name: (writer / name).rename(writer / f"x{name}"), (False, 0, b"")),
    }
    for what, (change, expected) in changes.items():
        at_once = 0
        for name in names:
            state(reader, name)
            change(name)
            at_once += state(reader, name) != expected
        time.sleep(PATIENCE_S)
        stale[what] = [at_once, sum(state(reader, name) != expected for name in names)]
    print(json.dumps(stale))


if __name__ == "__main__":
    main(*map(Path, sys.argv[1:]))
