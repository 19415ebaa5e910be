"""Peer-wide services: which should run, and when a running one must be replaced."""

import subprocess
import sys
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

import gd2volgen
from gd2raft.core import model
from gd2raft.features.quota import quotad
from gd2raft.gluster.volgen_input import Describer
from gd2raft.process.specs import ProcessStatus
from gd2raft.takeover import quotad_filter

sys.path.append(str(Path(__file__).parents[1] / "commands"))
from pool_kit import Pool, peer_id

pytestmark = pytest.mark.fast


def pool_of(*names: str) -> Pool:
    pool = Pool(3)
    for name in names:
        pool.volume(name, f"node1:/b/{name}", f"node2:/b/{name}", force=True)
        do(pool, "volume-start", name)
        do(pool, "quota-enable", name)
    return pool


def do(pool: Pool, command: str, volume: str, **fields: object) -> None:
    assert pool.do(command, volume=volume, **fields).outcome == "done"


def digests(pool: Pool) -> dict[str, str]:
    """Map each service to the command-line option that identifies its graph."""
    view = pool.view()
    context: Any = SimpleNamespace(
        view=pool.view,
        peer_id=peer_id(1),
        state_dir="/w",
        mounts=SimpleNamespace(host="h", port=1),
        processes=SimpleNamespace(
            inherited=SimpleNamespace(elsewhere=()), status=lambda key: ProcessStatus(key=key)
        ),
        started_volumes=lambda: [v for v in view.volumes() if v.state is model.VolumeState.STARTED],
        instance=lambda factory: factory(context),
    )
    specs: Any = quotad.QUOTAD.service().processes(context)
    return {spec.name: spec.xlator_options[0] for spec in specs}


def test_quotad_is_wanted_while_a_started_volume_has_quota() -> None:
    pool = pool_of("a", "b")
    do(pool, "quota-disable", "a")
    assert list(digests(pool)) == ["gluster/quotad"]
    do(pool, "volume-stop", "b")
    assert digests(pool) == {}
    do(pool, "volume-start", "b")
    do(pool, "quota-disable", "b")
    assert digests(pool) == {}


def test_a_changed_graph_replaces_the_process_and_changed_options_do_not() -> None:
    pool = pool_of("a", "b")
    before = digests(pool)
    do(pool, "volume-set", "a", options={"network.ping-timeout": "20"})
    do(pool, "quota-edit", "a", soft_timeout="10")
    assert digests(pool) == before
    do(pool, "quota-disable", "b")
    assert digests(pool) != before


def test_replacing_a_brick_replaces_the_process() -> None:
    pool = Pool(3)
    pool.volume("a", "node1:/b/a", "node2:/b/a", force=True, replica=2)
    do(pool, "volume-start", "a")
    do(pool, "quota-enable", "a")
    before = digests(pool)
    moved = {
        "src_peerid": "node2",
        "src_brickpath": "/b/a",
        "dst_peerid": "node3",
        "dst_brickpath": "/b/a",
        "force": True,
    }
    do(pool, "volume-replace-brick", "a", **moved)
    assert digests(pool) != before


@pytest.mark.parametrize("names", [("a",), ("b-1", "A_2", "c")])
def test_glusterds_filter_gives_quotad_11_the_graph_that_we_give_it(
    tmp_path: Path, names: tuple[str, ...]
) -> None:
    view = pool_of(*names).view()
    describe = Describer(view, peer_id(1), "/w").describe
    ten, eleven = ([describe(v, version) for v in view.volumes()] for version in (100000, 110000))
    assert quotad.quotad_volfile(ten) == gd2volgen.quotad_volfile(ten)
    ours = quotad.quotad_volfile(eleven)
    assert ("debug/sink" in ours) is (len(names) > 1)
    client = gd2volgen.client_volfile(eleven[0], True)
    for given, wanted in ((gd2volgen.quotad_volfile(eleven), ours), (ours, ours), (client, client)):
        (tmp_path / "a.vol").write_text(given)
        subprocess.run(["sh", "-c", quotad_filter.SCRIPT, "filter", tmp_path / "a.vol"], check=True)
        assert (tmp_path / "a.vol").read_text() == wanted
