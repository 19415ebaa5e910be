"""Shared helpers for the peer commands: a probed daemon's response, and a refusal."""

from typing import Any

import pytest
from pool_kit import Pool, peer_id

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.daemon.registry import registry


def found(number: int = 9, **more: Any) -> dict[str, Any]:
    """Return the probed daemon's description of itself."""
    return {
        "id": peer_id(number),
        "pool": "",
        "address": f"10.0.0.{number}:24008",
        "hostname": f"node{number}",
        "client_address": f"10.0.0.{number}:24007",
        "op_version_min": model.OP_VERSION_MIN,
        "op_version_max": model.OP_VERSION,
        "steps": registry().abilities,
        **more,
    }


def add(pool: Pool, **more: Any) -> Any:
    fields = {key: more.pop(key) for key in ("zone", "metadata") if key in more}
    return fields | {"addresses": ["node9"], "found": found(**more)}


def refused(pool: Pool, command: str, **fields: Any) -> Refused:
    before = pool.state.revision
    with pytest.raises(Refused) as caught:
        pool.plan(command, **fields)
    assert pool.state.revision == before
    return caught.value
