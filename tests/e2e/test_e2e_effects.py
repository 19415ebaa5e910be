"""Every way of causing an effect meets the same rule, and a harm stops every caller.

The daemons get one more rule for each effect. A file tells these rules what to say.
"""

import functools
import json
import re
import shlex
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from kit.disks import shell
from kit.heketi import Heketi, HeketiError
from kit.peer import Peer, Ran, at_terminal
from kit.pool import NO_SPINNING, Pool, open_pool
from kit.snapshot_volumes import DISK

from bench.rig.waiting import until
from gd2raft.core.guards.harms import Kind

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(900)]

PROBES = """
import pathlib, typing
from gd2raft.core.guards import effects, harms
from gd2raft.core.plan import Refused
from gd2raft.daemon.admission import built_in
from gd2raft.extension.rule import Rule
async def probe(context, effect, caller):
    verdict, name = pathlib.Path({file!r}).read_text().split()
    if name != type(effect).__name__:
        return []
    if verdict == "refuse":
        raise Refused(f"the probe refuses {{name}}")
    kind = harms.Kind(verdict)
    code = "open-files" if verdict == "open-files" else "needs-consent"
    return [harms.Harm(f"the probe warns of {{name}}", kind=kind, code=code)]
usual = built_in.rules
own = [Rule(effect=each, summary="", check=probe) for each in typing.get_args(effects.Effect)]
built_in.rules = lambda *parts: [*own, *usual(*parts)]
"""
GIB = 1 << 30
WAIT_S = 120.0


class Site:
    """Volume v has bricks on the devices of the first three peers, and d has two in directories.

    Each method causes effects in one way, and returns what the administrator then sees.
    """

    def __init__(self, pool: Pool, file: Path) -> None:
        self.pool = pool
        self.peer = pool[0]
        self.file = file
        self.heketi = Heketi([self.peer], (self.peer.state / "auth").read_text().strip())

    def says(self, verdict: str, effect: str) -> None:
        self.file.write_text(f"{verdict} {effect}")

    def brick(self, peer: Peer) -> dict[str, str]:
        bricks = self.peer.get("/v1/volumes/v")["subvols"][0]["bricks"]
        return next((brick for brick in bricks if brick["host"] == peer.address), {})

    def device(self, peer: Peer) -> str:
        return f"{peer.address}:{DISK}/device"

    def replacement(self) -> list[str]:
        old = f"{self.pool[2].address}:{self.brick(self.pool[2])['path']}"
        new = f"{self.pool[3].address}:{DISK}/new"
        return ["volume", "replace-brick", "v", old, new, "commit", "force"]

    def gd2(self, *words: str) -> str:
        return self.peer.gd2(*words).prose

    def gluster(self, *words: str) -> str:
        return self.peer.gluster(*words).prose

    def by_heketi(self, method: str, path: str, body: object = None) -> str:
        with pytest.raises(HeketiError) as raised:
            self.heketi.do(method, path, body)
        return raised.value.text

    def pool_file(self, volume: str, wanted: dict[str, object]) -> str:
        file = self.peer.directory / "pool.yaml"
        file.write_text(json.dumps({"volumes": {volume: wanted}}))
        return self.gd2("apply", "-f", str(file))

    def drain(self) -> str:
        drained = self.pool[2].address
        previewed = self.gd2("peer", "drain", drained, "--dry-run")
        self.peer.must("POST", "/v1/drain", {"peers": [drained]})
        held = until(lambda: self.held("v"), "the move is held up", WAIT_S)
        assert held in previewed and held in self.gd2("health")
        self.peer.gd2_done("peer", "drain", drained, "cancel")
        return held

    def held(self, volume: str) -> str:
        stays = self.peer.get("/v1/drain")["stays"]
        found = (s["what"] for s in stays if s["volume"] == volume and "probe" in s["what"])
        return next(found, "").partition(": ")[2]

    def evacuation(self) -> str:
        def note() -> str:
            return "".join(device.get("note", "") for device in self.peer.get("/v1/devices"))

        self.peer.gd2_done("device", "set", self.device(self.pool[2]), "failed")
        until(lambda: self.file.read_text().split()[1] in note(), "the move is refused", WAIT_S)
        seen = note()
        self.peer.gd2_done("device", "set", self.device(self.pool[2]), "online")
        return seen

    def schedule(self) -> str:
        self.peer.gd2_done("snapshot", "schedule", "v", "--daily", "1")
        until(lambda: "probe" in self.gd2("health"), "the run is refused", WAIT_S)
        seen = self.gd2("health")
        self.peer.gd2_done("snapshot", "schedule", "v", "off")
        return seen


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    directory = tmp_path_factory.mktemp("p")
    file = directory / "probe"
    file.write_text("refuse nothing")
    with open_pool(4, directory, "namespaces") as pool:
        for peer in pool.peers:
            image = peer.directory / "disk.img"
            shell(peer, f"truncate -s 8G {image}; mkfs.btrfs -q {image}; mkdir {DISK}")
            shell(peer, f"mount -o loop {image} {DISK}; mkdir {DISK}/device")
            peer.altered(PROBES.format(file=str(file)), after_imports=True)
        first = pool.start().form()[0]
        for peer in pool.peers:
            first.gd2_done("device", "add", peer.address, f"{DISK}/device", "provisioner", "loop")
        members = [peer.address for peer in pool.peers[:3]]
        sized = {"name": "v", "size": GIB, "replica": 3, "limit-peers": members}
        first.must("POST", "/v1/volumes", {**sized, "options": NO_SPINNING})
        first.gd2_done("volume", "create", "d", *(f"{host}:{DISK}/d" for host in members[:2]))
        for name in ("v", "d"):
            first.gd2_done("volume", "start", name)
        first.accepts_lab_bricks = False
        yield Site(pool, file)


def ways_of(site: Site, effect: str) -> list[Callable[[], str]]:
    def typed(*words: str) -> list[Callable[[], str]]:
        return [
            functools.partial(site.gd2, *words),
            functools.partial(site.gd2, *words, "--dry-run"),
            functools.partial(site.gluster, *words),
        ]

    def heketi(method: str, path: str, body: object = None) -> Callable[[], str]:
        return functools.partial(site.by_heketi, method, path, body)

    spare = site.pool[3]
    volume_id = site.peer.get("/v1/volumes/v")["id"].replace("-", "")
    brick_id = site.brick(site.pool[2])["id"].replace("-", "")
    evict = heketi("POST", f"/bricks/to-evict/{brick_id}")
    moves = [*typed(*site.replacement()), evict, site.drain, site.evacuation]
    match effect:
        case "BricksGivenUp":
            return [*moves, heketi("DELETE", f"/volumes/{volume_id}")]
        case "BricksFilled":
            return moves
        case "BricksOffline":
            return [
                *moves,
                functools.partial(site.gd2, "peer", "maintenance", site.pool[2].address, "enter"),
            ]
        case "BricksChanged" | "NewGraph":
            return [
                *moves,
                functools.partial(site.gd2, "volume", "expand", "v", "size", "1GiB"),
                heketi("POST", f"/volumes/{volume_id}/expand", {"expand_size": 1}),
            ]
        case "OptionsChanged":
            return [
                *typed("volume", "set", "v", "user.a", "b"),
                *typed("volume", "reset", "v"),
                functools.partial(site.pool_file, "d", {"options": {"user.a": "b"}}),
                heketi("POST", f"/volumes/{volume_id}/clone", {"name": "w"}),
            ]
        case "FilesMigrated":
            shrink = typed("volume", "remove-brick", "d", f"{site.peer.address}:{DISK}/d", "start")
            return [*typed("volume", "rebalance", "d", "start"), *shrink]
        case "ContentsSaved":
            return [*typed("snapshot", "create", "s", "v"), site.schedule]
        case "ContentsReplaced":
            clone = functools.partial(site.gd2, "volume", "clone", "v", "w")
            return [clone, heketi("POST", f"/volumes/{volume_id}/clone", {"name": "w"})]
    assert effect == "DisksGivenUp"
    remove = functools.partial(site.gd2, "device", "remove", site.device(spare))
    return [remove, *typed("peer", "detach", spare.address, "force")]


@pytest.mark.parametrize(
    "effect",
    [
        *("BricksGivenUp", "BricksFilled", "BricksOffline", "BricksChanged", "NewGraph"),
        *("FilesMigrated", "ContentsSaved", "ContentsReplaced", "DisksGivenUp", "OptionsChanged"),
    ],
)
def test_all_ways_get_the_same_refusal(site: Site, effect: str) -> None:
    before = site.peer.volumes()
    site.says("refuse", effect)
    for way in ways_of(site, effect):
        assert f"the probe refuses {effect}" in way(), way
    assert site.peer.volumes() == before and len(site.peer.peers()) == 4


@pytest.mark.parametrize("kind", Kind)
def test_a_harm_stops_every_way_and_each_refusal_shows_a_way_forward(
    site: Site, kind: Kind
) -> None:
    peer = site.peer
    others = [each for each in Kind if each is not kind]
    other_words = [f"accept-{each}" for each in others]
    standing = ",".join(each for each in others if each.can_stand)
    harm = "the probe warns of OptionsChanged"

    def note() -> str:
        return peer.get("/v1/volumes/d")["options"].get("user.note", "")

    def follow(printed: str) -> None:
        peer.gd2_done(*shlex.split(printed)[1:])

    def run_printed(refused: Ran) -> None:
        assert refused.code == 5 and harm in refused.prose
        follow(re.search("to accept it: (.*?)( answered by|$)", refused.prose)[1])

    site.says("refuse", "nothing")
    peer.gd2_done("cluster", "set", "accept", standing)
    site.says(kind, "OptionsChanged")
    change = ("volume", "set", "d", "user.note")
    assert peer.gd2(*change, f"{kind}-gd2", *other_words).code == 5
    run_printed(peer.gd2(*change, f"{kind}-gd2"))
    assert note() == f"{kind}-gd2"
    assert f"accepted {kind}" in site.gd2("events", "d").replace("=", " ").replace(": ", " ")

    code, shown = at_terminal(peer, "n", *change, f"{kind}-terminal")
    assert code and harm[1:] in shown and note() == f"{kind}-gd2"
    assert at_terminal(peer, "y", *change, f"{kind}-terminal")[0] == 0
    assert note() == f"{kind}-terminal"

    request = ("POST", "/v1/volumes/d/options", {"options": {"user.note": f"{kind}-rest"}})
    refused = peer.call(*request, accept=",".join(others))
    assert refused.status == 409 and refused.body["errors"][0]["fields"]["harms"] == kind
    assert peer.call(*request, accept=kind).status == 200

    file = peer.directory / "pool.yaml"
    volumes = {"d": {"options": {"user.note": f"{kind}-file"}}}
    file.write_text(json.dumps({"options": {"evacuation.per-peer": "3"}, "volumes": volumes}))
    assert peer.gd2("apply", "-f", file, *other_words).code == 5
    assert "3" not in site.gd2("volume", "get", "all", "evacuation.per-peer"), "nothing has run"
    run_printed(peer.gd2("apply", "-f", file))
    assert note() == f"{kind}-file"
    peer.gd2_done("volume", "reset", "all", "evacuation.per-peer")

    create = ("POST", "/volumes", {"size": 1, "name": "h", "glustervolumeoptions": ["user.a b"]})
    by_gluster = site.gluster(*change, f"{kind}-gluster")
    by_heketi = site.by_heketi(*create)
    assert harm in by_gluster and harm in by_heketi and note() == f"{kind}-file"
    site.says(kind, "BricksFilled")
    assert "probe warns" in site.drain() and site.brick(site.pool[2])
    site.says(kind, "OptionsChanged")
    if not kind.can_stand:
        assert f"or later and add accept-{kind}" in by_gluster and "accept-loss" in by_heketi
        return
    follow(re.search("`(gd2 volume set .*?)`", by_gluster)[1])
    assert peer.gluster(*change, f"{kind}-gluster").code == 0 and note() == f"{kind}-gluster"
    follow(re.search("`(gd2 cluster set .*?)`", by_heketi)[1])
    created = site.heketi.do(*create)
    site.says("refuse", "nothing")
    site.heketi.do("DELETE", f"/volumes/{created['id']}")
    peer.gd2_done("volume", "reset", "d", "user.accept")
    peer.gd2_done("volume", "reset", "all", "accept")


def test_a_harm_asks_a_person_holds_a_drain_and_delays_no_failed_device(site: Site) -> None:
    pool = site.pool
    warning = "the probe warns of BricksFilled"
    site.says("loss", "BricksFilled")
    code, shown = at_terminal(site.peer, "n", *site.replacement())
    assert code and warning[1:] in shown and "Continue?" in shown
    assert warning in site.drain() and site.brick(pool[2])

    site.peer.gd2_done("peer", "drain", pool[2].address, "accept", "v")
    until(lambda: site.brick(pool[3]), "the accepted move is made", WAIT_S)
    until(lambda: site.peer.get("/v1/drain")["state"] == "done", "the drain is done", 2 * WAIT_S)
    site.peer.gd2_done("peer", "drain", pool[2].address, "cancel")

    assert (
        warning
        in site.peer.gd2_done("device", "set", site.device(pool[3]), "failed", "accept-loss").prose
    )
    until(lambda: site.brick(pool[2]), "the brick leaves the failed device", WAIT_S)
    site.peer.gd2_done("volume", "heal", "v", "--wait")
    consents = ("accept-loss", "accept-power-cut")  # The new brick is a directory on btrfs.
    assert warning in site.peer.gd2_done(*site.replacement(), *consents).prose


def test_a_schedule_goes_ahead_despite_a_harm_and_records_it(site: Site) -> None:
    site.says("loss", "ContentsSaved")
    site.peer.gd2_done("snapshot", "schedule", "v", "--daily", "1")
    until(lambda: site.peer.get("/v1/snapshots"), "the snapshot is taken", WAIT_S)
    until(lambda: "probe warns" in site.pool.leader().log_tail(), "the warning is logged")
    site.says("refuse", "ContentsReplaced")
    name = site.peer.get("/v1/snapshots")[0]["snaps"][0]["snapinfo"]["name"]
    site.peer.gd2_done("volume", "stop", "v")
    for words in (("restore", name), ("clone", "w", name)):
        assert "probe refuses" in site.gd2("snapshot", *words)
        assert "probe refuses" in site.gluster("snapshot", *words)
