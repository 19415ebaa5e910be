"""Sends operations to SMB servers and prints their answers: `smb_player.py FILE PASSWORD ADDRESS...`.

FILE holds a JSON list of [server, user, share, verb, path, argument]. The program runs in a machine's
own Python, which has Samba's client library.
"""

import functools
import importlib
import json
import sys
from pathlib import Path

samba, security, library, param, credentials = (
    importlib.import_module(f"samba{name}")
    for name in (
        "",
        ".dcerpc.security",
        ".samba3.libsmb_samba_internal",
        ".samba3.param",
        ".credentials",
    )
)
WRITE_DATA, WRITE_ACL, SHARE_ALL, OPEN = 0x2, 0x60000, 7, 1


@functools.cache
def connect(server, address, user, password, share):
    """Keep a connection for each `server` on a single Samba too, because each one caches names."""
    settings = param.get_context()
    settings.load("/dev/null")
    login = credentials.Credentials()
    login.guess(settings)
    login.set_username(user)
    login.set_password(password)
    connection = library.Conn(address, share, settings, login)
    connection.settimeout(120_000)
    return connection


def opened(connection, path, access):
    return connection.create(
        path, DesiredAccess=access, ShareAccess=SHARE_ALL, CreateDisposition=OPEN
    )


def set_acl(connection, path, text):
    descriptor = security.descriptor.from_sddl(text, security.dom_sid("S-1-5-21-1-1-1"))
    file = opened(connection, path, WRITE_ACL)
    try:
        connection.set_sd(file, descriptor, security.SECINFO_DACL)
    finally:
        connection.close(file)


VERBS = {
    "mkdir": lambda c, path, _: c.mkdir(path),
    "write": lambda c, path, text: c.savefile(path, text.encode()),
    "read": lambda c, path, _: c.loadfile(path).decode(),
    "open-to-write": lambda c, path, _: c.close(opened(c, path, WRITE_DATA)),
    "list": lambda c, path, _: sorted(entry["name"] for entry in c.list(path)),
    "rename": lambda c, path, new: c.rename(path, new),
    "delete": lambda c, path, _: c.unlink(path),
    "acl": set_acl,
}

if __name__ == "__main__":
    file, password, *addresses = sys.argv[1:]
    for server, user, share, verb, path, argument in json.loads(Path(file).read_text()):
        try:
            connection = connect(server, addresses[server % len(addresses)], user, password, share)
            print(json.dumps(["ok", VERBS[verb](connection, path, argument)]))
        except samba.NTSTATUSError as error:
            print(json.dumps(["refused", hex(error.args[0])]))
