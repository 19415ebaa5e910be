"""Writes numbered files in a guest's current directory.

It prints the number and the time of each file that the server has acknowledged.
"""

import itertools
import os
import sys
import time

PAUSE_S = 0.1


def content(number: int) -> bytes:
    return f"{number:07}\n".encode() * 1024


def main() -> None:
    for number in itertools.count():
        try:
            with open(str(number), "wb") as file:
                file.write(content(number))
                file.flush()
                os.fsync(file.fileno())
            print("written", number, time.time(), flush=True)
        except OSError as error:
            print("failed", number, time.time(), error, file=sys.stderr, flush=True)
        time.sleep(PAUSE_S)


if __name__ == "__main__":
    main()
