"""Volfiles match glusterd's after bricks are added or removed or a feature is enabled.

The volume is built by our own commands and not from a description. That also tests the client
numbers, decommissioned bricks and stored options that the commands produce.
"""

import asyncio
import json
import sys
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest
from volfiles import differences, parsed

from bench.simulation.memberships import KnownPool
from gd2raft.certificates.volume_tls import VolumeTls
from gd2raft.core import model
from gd2raft.core.storage import devices
from gd2raft.core.volumes import jobs
from gd2raft.daemon.registry import registry
from gd2raft.gluster.reconciler import Reconciler
from gd2raft.gluster.server_quorum import ServerQuorum
from gd2raft.gluster.services import FeatureServices
from gd2raft.process import ProcessStatus
from gd2raft.sunrpc.backend import ConnectionInfo, GetspecRequest

sys.path.append(str(Path(__file__).parents[1] / "commands"))
from pool_kit import Pool, peer_id

pytestmark = pytest.mark.fast

GOLDEN = Path(__file__).parent / "golden"


class NoProcesses:
    """A fake ProcessManager that has started nothing yet."""

    inherited = SimpleNamespace(elsewhere=())
    shared_directory = Path("/nonexistent")

    def attach_with(self, attacher: object) -> None:
        pass

    def may_load(self, key: str, settings: str = "") -> bool:
        return True

    def is_shared(self, key: str) -> bool:
        return False

    def status(self, key: str) -> ProcessStatus:
        return ProcessStatus(key=key)

    def volfile_served(self, key: str) -> None:
        pass

    def pid_file_of(self, key: str) -> str:
        return ""


def gluster_of(pool: Pool, number: int) -> Reconciler:
    """Return the volfile source of peer `number`."""
    processes: Any = NoProcesses()
    known = KnownPool(peer_id(number), pool, peers=frozenset(pool.online))
    context: Any = SimpleNamespace(
        view=known.view,
        peer_id=known.peer_id,
        state_dir=Path("/var/lib/glusterd"),
        processes=SimpleNamespace(inherited=SimpleNamespace(elsewhere=()), status=processes.status),
        started_volumes=lambda: gluster.started_volumes(),
        bricks=lambda volume: [b for b in volume.bricks() if b.peer_id == known.peer_id],
        instance=lambda factory: factory(context),
    )
    gluster = Reconciler(
        membership=known, host="", port=24007, bind_address="", workdir=Path("/var/lib/glusterd"),
        processes=processes,
        features=FeatureServices(context, (), registry().volfiles),
        misplaced=lambda: False, may_mean=Mock(),
        stale=lambda path: False, certificates=VolumeTls(Path("/nowhere"), known),
        quorum=ServerQuorum(membership=known, running=lambda path: False, links=Mock(), on_change=lambda: None),
    )  # fmt: skip
    return gluster


def given(pool: Pool, key: str, peer: int = 1, *, trusted: bool = False) -> str:
    local = trusted or "." in key  # brick volfiles are served only locally
    connection = ConnectionInfo(id=1, peer_host="", peer_port=0, local_address="", is_local=local)
    request = GetspecRequest(key=key, flags=0, xdata={}, connection=connection)
    reply = asyncio.run(gluster_of(pool, peer).volfiles.getspec(request))
    assert reply is not None, f"no volfile for {key}"
    return reply.spec


def bricks(directory: str, *numbers: int) -> list[str]:
    return [f"node{n}:/bricks/{directory}/b1" for n in numbers]


def after_add_brick(pool: Pool) -> None:
    made(pool, "after-add-brick", bricks("ab", 1, 2))
    done(pool, "volume-expand", volume="after-add-brick", bricks=bricks("ab", 3, 4), force=True)
    done(pool, "rebalance-start", volume="after-add-brick")


def remove_brick_started(pool: Pool) -> None:
    made(pool, "remove-brick-started", bricks("rbs", 1, 2, 3, 4))
    done(pool, "remove-brick-start", volume="remove-brick-started", bricks=bricks("rbs", 2))


def after_remove_brick(pool: Pool) -> None:
    name = "after-remove-brick"
    made(pool, name, bricks("rb", 1, 2, 3, 4))
    done(pool, "remove-brick-start", volume=name, bricks=bricks("rb", 2))
    volume = pool.view().volume(name)
    assert volume is not None
    pool.store(jobs.result_key(volume.job, peer_id(2)), jobs.Progress(status=jobs.Status.COMPLETED))
    done(pool, "remove-brick-commit", volume=name, bricks=bricks("rb", 2))


def rep2_to_rep3(pool: Pool) -> None:
    made(pool, "rep2-to-rep3", bricks("r23", 1, 2), replica=2)
    done(
        pool, "volume-expand", volume="rep2-to-rep3", bricks=bricks("r23", 3), replica=3, force=True
    )


def rep3_quota(pool: Pool) -> None:
    made(pool, "rep3-quota", bricks("rep3-quota", 1, 2, 3), replica=3)
    done(pool, "quota-enable", volume="rep3-quota")
    done(pool, "quota-edit", volume="rep3-quota", hard_timeout="7")


def rep3_bitrot(pool: Pool) -> None:
    made(pool, "rep3-bitrot", bricks("rep3-bitrot", 1, 2, 3), replica=3)
    done(pool, "bitrot-enable", volume="rep3-bitrot")
    done(
        pool,
        "bitrot-edit",
        volume="rep3-bitrot",
        scrub_frequency="daily",
        scrub_throttle="aggressive",
    )


def made(pool: Pool, name: str, texts: list[str], **fields: Any) -> None:
    """Create and start a volume with the ids and secrets of the golden volume."""
    volume = pool.volume(name, *texts, force=True, **fields)
    golden = json.loads((GOLDEN / name / "volume.json").read_text())
    known = {key: golden[key] for key in ("id", "username", "password")}
    known["safe_defaults"] = False  # glusterd made the golden volume.
    pool.store(model.volume_key(name), msgspec.structs.replace(volume, **known))
    done(pool, "volume-start", volume=name)


def done(pool: Pool, command: str, **fields: Any) -> None:
    finish = pool.do(command, **fields)
    assert finish.outcome == "done", finish


CASES: dict[str, Callable[[Pool], None]] = {
    "after-add-brick": after_add_brick,
    "remove-brick-started": remove_brick_started,
    "after-remove-brick": after_remove_brick,
    "rep2-to-rep3": rep2_to_rep3,
    "rep3-quota": rep3_quota,
    "rep3-bitrot": rep3_bitrot,
}


def key_of(name: str, file: str) -> tuple[str, int, bool]:
    """Return the key of a golden file, the peer to query, and whether the client is trusted."""
    stem = file.removesuffix(".vol")
    if stem in (f"{name}-rebalance", f"{name}-shd"):
        return f"{stem.rpartition('-')[2]}/{name}", 1, True
    if stem.endswith(".tcp-fuse"):
        return name, 1, stem.startswith("trusted-")
    if stem in ("quotad", "bitd-server", "scrub-server"):
        return f"gluster/{stem.removesuffix('-server')}", 1, True
    if stem.startswith(f"{name}.client."):
        return f"client_per_brick/{file}", int(stem.split(".node")[1].split(".")[0]), True
    return stem, int(stem.split(".node")[1].split(".")[0]), True


@pytest.mark.parametrize("name", CASES)
def test_volfiles_after_commands_equal_those_of_glusterd(name: str) -> None:
    pool = Pool(4)
    CASES[name](pool)
    volume = pool.view().volume(name)
    files = sorted(path for path in (GOLDEN / name / "volfiles").iterdir())
    assert files
    for path in files:
        key, peer, trusted = key_of(name, path.name)
        found = list(
            differences(parsed(path.read_text()), parsed(given(pool, key, peer, trusted=trusted)))
        )
        # Deliberate differences keep mounted clients from duplicating files.
        had_job = path.name.endswith("-fuse.vol") and volume.job
        deliberate = [f"{name}-dht: wanted lookup-optimize = None, got 'off'"] if had_job else []
        if had_job and jobs.preparer(pool.view(), jobs.of_volume(pool.view(), volume)):
            deliberate.append(f"{name}-md-cache: wanted md-cache-timeout = None, got '0'")
        if path.name == "quotad.vol" and "cluster/replicate" in path.read_text():
            deliberate = [f"{name}-replicate-0: wanted quorum-type = None, got 'none'"]
        if "storage/posix" in path.read_text() and volume.kind != "distribute":
            deliberate = [f"{name}-io-threads: wanted least-prio-threads = None, got '64'"]
        assert found == deliberate, f"{path.name}: {found}"


def test_several_sets_are_emptied_at_once() -> None:
    """glusterd 10.3 lists the sets in volume order, separated by commas.

    A space would make the volfile unreadable.
    """
    pool, name = Pool(4), "remove-brick-started"
    made(pool, name, bricks("rbs", 1, 2, 3, 4))
    done(pool, "remove-brick-start", volume=name, bricks=bricks("rbs", 4, 2))
    for text in (
        given(pool, name),
        given(pool, name, trusted=True),
        given(pool, f"rebalance/{name}", trusted=True),
    ):
        assert f"    option decommissioned-bricks {name}-client-1,{name}-client-3\n" in text


def test_while_bricks_join_clients_get_the_old_graph_and_new_bricks_get_their_own() -> None:
    pool = Pool(4)
    made(pool, "after-add-brick", bricks("ab", 1, 2))
    plan = pool.plan(
        "volume-expand", volume="after-add-brick", bricks=bricks("ab", 3, 4), force=True
    )
    before = given(pool, "after-add-brick")
    for change in (*plan.claims, *plan.changes):
        if change.key == model.volume_key("after-add-brick"):
            assert change.record is not None
            pool.store(change.key, msgspec.convert(change.record, model.Volume))
    assert given(pool, "after-add-brick") == before
    assert "type storage/posix" in given(pool, "after-add-brick.node3.bricks-ab-b1", 3)


def test_a_clone_keeps_the_client_names_of_its_bricks() -> None:
    """These names are stored in its files. Everything else uses the clone's name."""
    pool = Pool(3)
    for number in (1, 2, 3):
        device = devices.Device(
            id=f"{number:032x}", peer_id=peer_id(number), path="/disk", provisioner="loop", size=8 << 30, mounts="/m"
        )  # fmt: skip
        pool.store(devices.device_key(device.id), device)
    done(pool, "volume-create", name="v", size=2 << 30, replica=3)
    done(pool, "volume-clone", volume="v", name="c")
    done(pool, "volume-start", volume="c")
    client = given(pool, "c")
    assert "option afr-pending-xattr v-client-0,v-client-1,v-client-2\n" in client
    assert (
        "subvolumes c-client-0 c-client-1 c-client-2\n" in client and client.count("v-client") == 3
    )
    volume = pool.view().volume("c")
    assert volume is not None
    brick = next(b for b in volume.bricks() if b.peer_id == peer_id(1))
    text = given(pool, f"c.node1.{brick.path[1:].replace('/', '-')}", 1)
    assert (
        "option xattrop-pending-watchlist trusted.afr.v-\n" in text
        and f"option volume-id {volume.id}\n" in text
    )
