"""Reads and changes quota limits through the REST API, with the credentials of one call."""

import functools
import os
from collections.abc import Mapping
from typing import NamedTuple

from gd2cli.client import Client
from gd2cli.csi.checks import invalid
from gd2cli.csi.handles import Handle
from gd2cli.problems import Problem
from gd2cli.settings import Settings
from gd2cli.wire import Endpoint, Tls

SECRET_KEYS = ("user", "secret", "ca.crt")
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
        option = self._client.get("volumes", volume, "options", "features.shard").data
        return option["value"].lower() in ("on", "yes", "true", "enable", "1")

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
    descriptor = os.memfd_create("ca.crt")
    os.write(descriptor, certificate.encode())
    return f"/proc/self/fd/{descriptor}"
