"""The directory of a real glusterd 10.3 (glusterd/, peer1 of three) becomes gd2raft's state."""

from pathlib import Path

import msgspec
import pytest

from gd2raft.config import Config
from gd2raft.core import model
from gd2raft.core.glusterd import glusterd_versions, takeover
from gd2raft.core.volumes import jobs
from gd2raft.features.quota import records as quotas
from gd2raft.gluster import glusterd_directory
from gd2raft.gluster_cli.peers import names_of
from gd2raft.takeover import rebalances, records, way_back

pytestmark = pytest.mark.fast

KNOWN = glusterd_directory.read(Path(__file__).parent / "glusterd")


def all_over() -> dict[str, model.Record]:
    return records.records(KNOWN, "pool", ["peer1"], Config()) | {takeover.KEY: takeover.Takeover()}


@pytest.fixture(scope="module")
def view() -> model.View:
    return model.View(records.state_of(all_over()))


def test_peers_keep_their_ids_and_the_names_that_they_were_probed_by(view: model.View) -> None:
    assert {p.id for p in view.peers()} == {KNOWN.own["UUID"], *KNOWN.peers}
    assert {p.hostname: p.other_names for p in view.peers()} == {
        "peer1": (),
        "10.77.0.2": ("peer2",),
        "10.77.0.3": ("peer3",),
    }


@pytest.mark.parametrize(
    ("name", "type_name", "sets", "state"),
    [
        ("rep", "Replicate", [3], "Started"),
        ("arb", "Dist-Replicate", [3, 3], "Started"),
        ("disp", "Disperse", [3], "Started"),
        ("dist", "Distribute", [4], "Started"),
        ("stopped", "Distribute", [2], "Stopped"),
    ],
)
def test_a_volume_keeps_its_shape(
    view: model.View, name: str, type_name: str, sets: list[int], state: str
) -> None:
    volume = view.volume(name)
    assert volume is not None
    assert volume.type_name == type_name
    assert [len(s.bricks) for s in volume.subvols] == sets
    assert volume.state.value == state
    assert [b.index for b in volume.bricks()] == list(range(sum(sets)))


def test_a_volume_keeps_its_credentials_and_options_but_not_glusterds_counters(
    view: model.View,
) -> None:
    volume = view.volume("rep")
    info = next(v.info for v in KNOWN.volumes if v.name == "rep")
    assert volume is not None
    assert (volume.id, volume.username, volume.password) == (
        info["volume-id"],
        info["username"],
        info["password"],
    )
    assert volume.options["performance.cache-size"] == "64MB"
    assert volume.quota_version == 1
    assert not {"version", "op-version", "brick-0", "snap-max-hard-limit"} & volume.options.keys()
    assert dict(view.global_options()) == {"cluster.server-quorum-ratio": "51%"}


def test_only_the_last_brick_of_a_set_is_its_arbiter(view: model.View) -> None:
    volume = view.volume("arb")
    assert volume is not None
    assert [b.type.value for b in volume.bricks()] == ["Brick", "Brick", "Arbiter"] * 2


def test_this_peers_bricks_keep_the_id_of_their_file_system(view: model.View) -> None:
    claims = view.brick_claims(KNOWN.own["UUID"])
    assert claims["/bricks/rep"].fsid == 17258868258175444866


def test_an_undo_leaves_unchanged_files_alone() -> None:
    found = all_over()
    root = quotas.QuotaLimit(
        id="00000000-0000-0000-0000-000000000001", path="/", usage=quotas.Bound(hard=1 << 30)
    )
    found[quotas.bucket_key("rep", root.id)] = quotas.QuotaLimits(limits=(root,))
    view = model.View(records.state_of(found))
    assert way_back.files(view, KNOWN, {}) == {}


def test_an_undo_gives_a_rejoined_peer_its_new_id(view: model.View) -> None:
    me = KNOWN.own["UUID"]
    assert way_back.of_peer(view, KNOWN, {}, me) == way_back.files(view, KNOWN, {})
    peers = {**KNOWN.peers, "gone": {"uuid": "gone"}}
    stale = msgspec.structs.replace(KNOWN, own={**KNOWN.own, "UUID": "former"}, peers=peers)
    made = way_back.of_peer(view, stale, {}, me)
    assert glusterd_directory.parse((made["glusterd.info"] or b"").decode())["UUID"] == me
    assert made["peers/gone"] is None
    written = {name for name, data in made.items() if data and name.startswith("peers/")}
    assert written == {f"peers/{name}" for name in KNOWN.peers}


def test_a_rewritten_volume_differs_only_in_its_version(view: model.View) -> None:
    nothing = glusterd_directory.GlusterdDirectory(
        own=KNOWN.own, peers=KNOWN.peers, options={}, volumes=()
    )
    made = way_back.files(view, nothing, {})
    for old in KNOWN.volumes:
        new = glusterd_directory.parse((made[f"vols/{old.name}/info"] or b"").decode())
        skip = {"version", "client-op-version", "sub_count", "cluster.server-quorum-type"}
        assert {k: v for k, v in new.items() if k not in skip} == {
            k: v for k, v in old.info.items() if k not in skip
        }
        for name, brick in old.bricks.items():
            text = made[f"vols/{old.name}/bricks/{name}"]
            local = {"listen-port", "brick-fsid"}
            assert glusterd_directory.parse((text or b"").decode()) == {
                k: "0" if k in local else v for k, v in brick.items()
            }


@pytest.mark.parametrize(("version", "kept"), [(100000, True), (110000, False)])
def test_glusterd_gets_no_option_that_it_would_drop_and_be_rejected_for(
    version: int, kept: bool
) -> None:
    known = msgspec.structs.replace(KNOWN, op_version_max=version)
    found = records.records(known, "pool", ["peer1"], Config()) | {
        takeover.KEY: takeover.Takeover()
    }
    made = way_back.files(
        model.View(records.state_of(found)), msgspec.structs.replace(known, volumes=()), {}
    )
    assert (b"nfs.disable=on" in (made["vols/arb/info"] or b"")) is kept


def test_the_gluster_command_shows_the_other_names_of_peers(view: model.View) -> None:
    assert ["10.77.0.2", "peer2"] in map(names_of, view.peers())


def test_during_a_takeover_limits_unknown_to_the_pool_stay_in_glusterds_directory() -> None:
    found = records.records(KNOWN, "pool", ["peer1"], Config())
    assert way_back.files(model.View(records.state_of(found)), KNOWN, {}) == {}


def test_an_undo_writes_no_replica_counts_for_a_volume_that_lost_its_copies(
    view: model.View,
) -> None:
    before, spread = next(v.info for v in KNOWN.volumes if v.name == "arb"), view.volume("dist")
    assert spread is not None
    info = way_back.info(spread, {**before, "of-glusterd-12": "kept"}, [])
    assert (info["sub_count"], info.get("arbiter_count"), info["of-glusterd-12"]) == (
        "1",
        None,
        "kept",
    )


def test_an_undo_is_refused_during_a_rebalance() -> None:
    found = all_over()
    state = {"rebalance-id": "j", "rebalance_op": "19", "status": "3"}
    old = msgspec.structs.replace(KNOWN.volumes[0], node_state=state)
    found[model.volume_key(old.name)] = volume = records.volume_of(old)
    found |= rebalances.records(old, volume)
    assert not list(takeover.against_going_back(model.View(records.state_of(found))))
    del found[jobs.result_key("j", KNOWN.own["UUID"])]
    (obstacle,) = takeover.against_going_back(model.View(records.state_of(found)))
    assert "arb is being rebalanced" in obstacle


def test_glusterd_gets_addresses_as_bricks_read_them_if_its_files_can_hold_them() -> None:
    def allowing(value: str) -> model.View:
        volume = records.volume_of(KNOWN.volumes[0])
        changed = msgspec.structs.replace(volume, options={"auth.allow": value})
        return model.View(records.state_of(all_over() | {model.volume_key("arb"): changed}))

    made = way_back.files(allowing("10.9.0.0/255.255.255.0,10.8.0.4/32"), KNOWN, {})
    assert b"auth.allow=10.9.0.*,10.8.0.4\n" in (made["vols/arb/info"] or b"")
    (obstacle,) = takeover.against_going_back(
        allowing(",".join(f"10.9.{n}.0/25" for n in range(9)))
    )
    assert "too long" in obstacle


def test_a_newcomer_gets_only_the_volumes_that_it_has_bricks_of(view: model.View) -> None:
    for peer in view.peers():
        files = way_back.whole_directory(view, peer.id)
        for volume in view.volumes():
            assert (f"vols/{volume.name}/info" in files) == (peer.id in volume.peer_ids())


@pytest.mark.parametrize("since", ["half-way", "nothing", "changed"])
def test_an_undo_gives_all_peers_the_same_versions_even_if_some_glusterds_advanced(
    since: str,
) -> None:
    old = KNOWN.volumes[0]
    counted = msgspec.structs.replace(
        old,
        info={**old.info, "version": "20", "client-op-version": "70000"},
        quota_sum={"cksum": "0", "version": "7"},
    )
    later = msgspec.structs.replace(
        KNOWN, volumes=(counted,), options={**KNOWN.options, records.OPTIONS_VERSION: "9"}
    )
    found = all_over() | {takeover.KEY: takeover.Takeover(unchanged=since == "half-way")}
    for known in (KNOWN, later, KNOWN):
        own = way_back.versions(known, {})
        found[glusterd_versions.KEY] = glusterd_versions.newest(records.state_of(found), own)
    if since == "changed":
        found[model.volume_key("arb")] = msgspec.structs.replace(records.volume_of(old), options={})
    view = model.View(records.state_of(found))
    first, second = (way_back.files(view, known, {}) for known in (KNOWN, later))
    for name, values in {
        "vols/arb/info": counted.info,
        "vols/arb/quota.cksum": counted.quota_sum,
        "options": later.options,
    }.items():
        assert first[name] == second.get(name, glusterd_directory.text_of(values).encode())
    assert (b"\nversion=21\n" in (first["vols/arb/info"] or b"")) is (since == "changed")
