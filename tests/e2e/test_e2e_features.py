"""The daemon works when the directory of a feature is deleted, with those that require it."""

import shutil
from pathlib import Path

import pytest
from kit.pool import MakePool

import gd2raft
from gd2raft.daemon.registry import registry

pytestmark = pytest.mark.real

ENABLE = {"bitrot": "/v1/volumes/v1/bitrot/enable", "quota": "/v1/quota/v1"}


def with_dependents(name: str) -> set[str]:
    direct = (each.name for each in registry().features.values() if name in each.requires)
    return {name}.union(*map(with_dependents, direct))


@pytest.mark.parametrize("feature", ENABLE)
def test_a_volume_is_served_without_a_feature(
    feature: str, make_pool: MakePool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(Path(gd2raft.__file__).parent, tmp_path / "gd2raft")
    for name in with_dependents(feature):
        shutil.rmtree(tmp_path / "gd2raft" / "features" / name)
    monkeypatch.setenv("PYTHONPATH", str(tmp_path))
    pool = make_pool(1).without_forks().start()
    pool.made("v1")
    mount = pool.mount("v1")
    (mount.path / "file").write_text("served")

    assert (pool[0].brick_directory("v1") / "file").read_text() == "served"
    assert pool[0].call("POST", ENABLE[feature]).code == "no-such-route"
    assert pool[0].gluster("volume", "status", "v1").code == 0
    refused = pool[0].gluster("volume", feature, "v1", "enable")
    assert refused.code != 0 and "does not support" in refused.err + refused.out
    mount.detach()
    pool.remove("v1")
