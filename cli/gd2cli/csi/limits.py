"""Reads and changes quota limits and options through the REST API, with one call's credentials."""

import functools
import os
from collections.abc import Mapping
from typing import NamedTuple

from grpclib import GRPCError, Status

from gd2cli.csi.checks import invalid
from gd2cli.csi.handles import Handle
from gd2cli.problems import Problem
from gd2cli.settings import Settings
from gd2cli.transport.client import Client
from gd2cli.transport.wire import Endpoint, Tls
from gd2raft.core.options.option_values import TRUE_WORDS
from gd2raft.memory_files import memory_file

SECRET_KEYS = ("user", "secret", "ca.crt")
ANON_UID = "server.anonuid"
LATEST = {"consistency": "linearizable"}  # A stale limit could make an expansion lower it.


class Directory(NamedTuple):
    limit_bytes: int  # 0 if it has no limit
    has_content: bool


class Limits:
    def __init__(self, peers: tuple[Endpoint, ...], secrets: Mapping[str, str]) -> None:
        if missing := [key for key in SECRET_KEYS if not secrets.get(key, "").strip()]:
            raise invalid(f"the StorageClass must name a Secret that has {', '.join(missing)}")
        user, secret, authority = (secrets[key].strip() for key in SECRET_KEYS)
        tls = Tls(cacert=_as_file(authority))
        self._client = Client(Settings(peers, user, secret.encode(), "the Secret", tls=tls))

    def has_volume(self, name: str) -> bool:
        try:
            return bool(self._client.get("volumes", name, query=LATEST))
        except Problem as problem:
            if problem.code != "volume-not-found":
                raise
            return False

    def sees_volume(self, name: str) -> bool:
        """Like `has_volume`, but a volume that the user may not see counts as missing."""
        return any(v["name"] == name for v in self._client.get("volumes", query=LATEST).data)

    def is_sharded(self, volume: str) -> bool:
        return self._option(volume, "features.shard") in TRUE_WORDS

    def require_root(self, volume: str) -> None:
        """Refuse a volume in which the driver's mounts would lack root's rights."""
        for name in ("server.root-squash", "server.all-squash"):
            if self._option(volume, name) in TRUE_WORDS and self._option(volume, ANON_UID) != "0":
                raise GRPCError(
                    Status.FAILED_PRECONDITION,
                    f"the driver cannot create or delete claims in volume {volume} while {name} "
                    f"is on; run `gd2 volume set {volume} {name} off`, or use a static PV",
                )

    def apply_group(self, volume: str, group: str) -> None:
        """Apply an option group, unless that would endanger the open files of other claims."""
        self._client.write("POST", "volumes", volume, "options", body={"group": group})

    def _option(self, volume: str, name: str) -> str:
        return str(self._client.get("volumes", volume, "options", name).data["value"]).lower()

    def find(self, handle: Handle) -> Directory | None:
        query = {"path": handle.path, **LATEST}
        try:
            (found,) = self._client.get("quota", handle.volume, "limit", query=query).data
        except Problem as problem:
            if problem.code != "no-directory":
                raise
            return None
        objects = (found["files"] or 0) + (found["directories"] or 0)
        return Directory(found["usage"]["hard"] if found["usage"] else 0, objects > 1)

    def set(self, handle: Handle, size_bytes: int, *, create: bool = False) -> None:
        body = {"path": handle.path, "size": str(size_bytes), "create-directory": create}
        self._client.write("POST", "quota", handle.volume, "limit", body=body)

    def remove(self, handle: Handle) -> None:
        body = {"path": handle.path}
        try:
            self._client.write("DELETE", "quota", handle.volume, "limit", body=body)
        except Problem as problem:
            if problem.code not in ("no-limit", "quota-disabled"):
                raise


@functools.cache
def _as_file(certificate: str) -> str:
    descriptor = memory_file("ca.crt")
    os.write(descriptor, certificate.encode())
    return f"/proc/self/fd/{descriptor}"
