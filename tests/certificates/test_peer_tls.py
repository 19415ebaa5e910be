"""A peer's certificate is derived from its key, so only the key has to be restored."""

import asyncio
from pathlib import Path

import pytest

from gd2raft.certificates.issuing import CannotIssue
from gd2raft.certificates.peer_tls import open_tls


def test_a_certificate_is_regenerated_for_the_existing_key(tmp_path: Path) -> None:
    def shown() -> str:
        return asyncio.run(open_tls(tmp_path, "peer", "pool", "key of the pool")).key

    key, certificate = tmp_path / "tls/peer.key", tmp_path / "tls/pool.pem"
    known, backup = shown(), key.read_bytes()
    key.unlink()
    assert shown() != known
    key.write_bytes(backup)
    assert shown() == known
    certificate.write_text("")
    assert shown() == known
    key.write_text("damaged")
    with pytest.raises(CannotIssue, match=r"peer\.key is damaged, restore it"):
        shown()
    assert key.read_text() == "damaged"
