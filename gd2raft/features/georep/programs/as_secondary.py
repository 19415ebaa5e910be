"""Adjusts gsyncd on the secondary, where it runs inside the jail of receiver.py."""

from __future__ import annotations

import contextlib
import json
import os
import pickle
import socket
import stat
import struct
import threading
import types
from collections.abc import Callable
from pathlib import Path
from typing import Any

from . import kept, patches, shards
from .brick_files import BY_GFID, ROOT, SHARDS, gfid_of

PLAIN_DATA = {("_codecs", "encode"), ("os", "stat_result"), ("posix", "stat_result")}
_device_numbers: dict[str, int] = {}


class DataUnpickler(pickle.Unpickler):
    """Accepts only plain data, because an arbitrary pickle can run any code."""

    def find_class(self, module: str, name: str) -> Any:
        if (module, name) not in PLAIN_DATA:
            raise pickle.UnpicklingError(f"the primary sent a {module}.{name}, which is not data")
        return super().find_class(module, name)


class Supervisor:
    """Asks receiver.py for everything that needs more rights than the jail has."""

    def __init__(self, descriptor: int) -> None:
        self._file = socket.socket(fileno=descriptor).makefile("rw")
        self._lock = threading.Lock()

    def ask(self, request: str, *arguments: object) -> None:
        with self._lock:
            print(json.dumps([request, *arguments]), file=self._file, flush=True)
            number, text = json.loads(self._file.readline())
        if number:
            raise OSError(number, text)

    def unshard(self, file: Path) -> None:
        self.ask("attributes", gfid_of(str(file)), {})

    def set_attributes(self, files: list[dict[str, Any]]) -> list[object]:
        for file in files:
            _fill_holes(file["gfid"], shards.last_shard(file["attributes"]))
            values = {name: value.hex() for name, value in file["attributes"].items()}
            self.ask("attributes", file["gfid"], values)
        return []


def _fill_holes(gfid: str, last: int) -> None:
    """Create the shards that a file needs at its new size, before clients see that size."""
    if not last or not shards.exists(gfid):
        return
    if not os.path.isdir(shards.DIRECTORY):
        entry = {"op": "MKDIR", "gfid": SHARDS, "entry": f"{BY_GFID}{ROOT}/{shards.DIRECTORY}"}
        rest = {"mode": stat.S_IFDIR | 0o755, "uid": 0, "gid": 0, "skip_entry": False}
        patches.find("resource.Server.entry_ops")([entry | rest])
    shards.fill(gfid, shards.last_shard_at(BY_GFID + gfid) + 1, last)


def _drop_shards(names: list[str]) -> list[object]:
    for name in names:
        shards.drop(name)
    return []


def _entry_ops(apply: Callable[..., Any], entries: list[dict[str, Any]]) -> Any:
    """Apply gsyncd's operations, and delete the empty shards of the files that they delete."""
    _device_numbers.update({each["gfid"]: each["device"] for each in entries if "device" in each})
    at_risk = {}
    for entry in entries if os.path.isdir(shards.DIRECTORY) else ():
        path = entry["entry"] if entry["op"] == "UNLINK" else entry.get("entry1")
        with contextlib.suppress(OSError):
            if path and (gfid := gfid_of(path)):
                at_risk[gfid] = shards.last_shard_at(path)
    failures = apply(entries)
    for gfid, last in at_risk.items():
        with contextlib.suppress(OSError):
            if not shards.exists(gfid):
                shards.remove_empty(gfid, last)
    return failures


def _entry_of_directory(_host: str, _volume: str, gfid: str) -> str | None:
    """Return the name of a directory that may need to be renamed. gsyncd would read a brick."""
    try:
        path = os.fsdecode(os.getxattr(BY_GFID + gfid, "glusterfs.gfid2path")).strip("\0/")
        parent, name = os.path.split(path)
        return f"{BY_GFID}{found}/{name}" if (found := gfid_of(parent or ".")) else None
    except OSError as error:
        if error.errno not in shards.ABSENT:
            raise
        return None


def adjust() -> None:
    name, supervisor = (
        int(os.environ["GD2_RECEIVER"]),
        Supervisor(int(os.environ["GD2_SUPERVISOR"])),
    )

    def open_view() -> str:
        supervisor.ask("view")
        return f"/proc/{name}/view"

    # gsyncd would create an unused file in glusterd's directory.
    patches.replace("argsupgrade.init_gsyncd_template_conf", lambda: None)
    loader = types.SimpleNamespace(dumps=pickle.dumps, load=lambda file: DataUnpickler(file).load())
    patches.replace("repce.pickle", loader)
    patches.replace("resource.GLUSTER.connect", lambda _: None)  # It starts inside the mount.
    patches.replace("resource.Server.pid", staticmethod(lambda: name))
    patches.replace("resource.get_slv_dir_path", _entry_of_directory)
    server = patches.find("resource.Server")
    server.set_attributes = staticmethod(supervisor.set_attributes)
    server.flush = staticmethod(lambda _gfids: supervisor.ask("flush"))
    server.open_view = staticmethod(open_view)
    keeper = kept.Keeper(Path("/view"), Path("/volume"), supervisor.unshard)
    server.keep, server.expire_kept = keeper.keep, keeper.expire
    server.drop_shards = staticmethod(_drop_shards)
    patches.wrap("resource.Server.entry_ops", _entry_ops)
    patches.wrap("resource.entry_pack_reg", _pack_with_device)
    os.umask(0)


def _pack_with_device(pack: Callable[..., bytes], server: Any, gfid: str, *more: object) -> bytes:
    packed = pack(server, gfid, *more)  # It ends with the device number and the umask.
    return packed[:-8] + struct.pack("!I", _device_numbers.pop(gfid, 0)) + packed[-4:]
