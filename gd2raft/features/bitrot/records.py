"""The stored history of bitrot detection, below features/bitrot/signing/VOLUME."""

from __future__ import annotations

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace

SIGNING = f"{model.FEATURES}bitrot/signing/"


class Signing(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`interrupted` means that bitrot detection has been off at some time since it was first on."""

    volume: str
    interrupted: bool = False


KEY_SPACE = KeySpace(SIGNING, Signing)
