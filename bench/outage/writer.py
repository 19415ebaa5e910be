"""Writes to files until SIGTERM, and prints one JSON line for each write.

    python writer.py BLOCK_BYTES PAUSE_S FILE...

This is a separate process, because a process with open files on a stalled mount cannot start
programs: the child blocks when it closes its copies of the descriptors.
"""

import itertools
import json
import os
import signal
import sys
import threading
import time
import zlib

FILE_BYTES = 8 << 20
RETRY_S = 0.2


def write(path: str, size: int, pause_s: float, stop: threading.Event) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT)
    for offset in itertools.cycle(range(0, FILE_BYTES, size)):
        data, began, error = os.urandom(size), time.monotonic(), ""
        try:
            os.pwrite(descriptor, data, offset)
            os.fsync(descriptor)
        except OSError as failure:
            error = str(failure)
        line = [path, offset, size, zlib.crc32(data), began, time.monotonic() - began, error]
        os.write(sys.stdout.fileno(), f"{json.dumps(line)}\n".encode())
        if stop.wait(RETRY_S if error else pause_s):
            return


def main(size: str, pause_s: str, *paths: str) -> None:
    stop = threading.Event()
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    for path in paths:
        threading.Thread(target=write, args=(path, int(size), float(pause_s), stop)).start()
    signal.sigwait([signal.SIGTERM])
    stop.set()


if __name__ == "__main__":
    main(*sys.argv[1:])
