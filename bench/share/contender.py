"""Competes for one file of a share: `contender.py ADDRESS USER PASSWORD NAME SHARE_ACCESS`.

It opens the file, appends a few lines without a flush, and closes it, over and over. It prints each
acknowledged line with the time at which its open was granted and the time at which it was sent.
It runs in a machine's own Python, which has Samba's client library.
"""

import contextlib
import importlib
import itertools
import random
import sys
import time
from typing import Any

READ_AND_WRITE, OPEN_OR_CREATE, SHARING_VIOLATION = 0xC0000000, 3, 0xC0000043
LINES_PER_OPEN, PAUSE_S, LINE_BYTES = 3, 0.1, 32


def connect(address: str, user: str, password: str) -> Any:
    settings = importlib.import_module("samba.samba3.param").get_context()
    settings.load("/dev/null")
    login = importlib.import_module("samba.credentials").Credentials()
    login.guess(settings)
    login.set_username(user)
    login.set_password(password)
    library = importlib.import_module("samba.samba3.libsmb_samba_internal")
    return library.Conn(address, "office", settings, login)


def main(address: str, user: str, password: str, name: str, share_access: str) -> None:
    refusal = importlib.import_module("samba").NTSTATUSError
    numbers, connection = itertools.count(), None
    while True:
        time.sleep(random.uniform(PAUSE_S, 6 * PAUSE_S))
        try:
            connection = connection or connect(address, user, password)
            file = connection.create(
                name,
                DesiredAccess=READ_AND_WRITE,
                ShareAccess=int(share_access),
                CreateDisposition=OPEN_OR_CREATE,
            )
            granted = time.time()
            if not (entries := connection.list("", mask=name)):
                # A server that has just lost its bricks lists nothing, and reports no error.
                print(time.time(), address, "the file is not listed", file=sys.stderr, flush=True)
                connection = None
                continue
            size = entries[0]["size"]
            for offset in range(size, size + LINES_PER_OPEN * LINE_BYTES, LINE_BYTES):
                time.sleep(PAUSE_S)
                line, sent = f"{address}-{next(numbers)}", time.time()
                connection.write(file, f"{line:{LINE_BYTES - 1}}\n".encode(), offset)
                print(line, granted, sent, flush=True)
            connection.close(file)
        except refusal as error:
            if error.args[0] != SHARING_VIOLATION:
                print(time.time(), address, error, file=sys.stderr, flush=True)
                connection = None


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        main(*sys.argv[1:])
