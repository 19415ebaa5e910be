"""When the daemon cannot mount a volume temporarily, it reports the root cause and a remedy."""

import asyncio
from pathlib import Path

import pytest

from gd2raft.process import mount


def test_missing_fuse_support_is_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(mount, "FUSE", str(tmp_path / "fuse"))
    place = mount.MountPlace(host="127.14.0.1", port=1, rundir=tmp_path, logdir=tmp_path)

    async def mounted() -> None:
        async with place.mounted("v", client_pid=-1, timeout_s=5):
            raise AssertionError("mounted")

    with pytest.raises(mount.MountFailed, match=r"this machine has no .*/fuse") as failed:
        asyncio.run(mounted())
    assert "modprobe fuse" in failed.value.hint
