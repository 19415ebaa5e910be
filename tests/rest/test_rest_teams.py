"""A team's volume, the rights of its operator, and the routes for usage and the audit trail."""

import time

import msgspec
import pytest
from rest_kit import PEER, Rest
from users_kit import added

from gd2raft.core import events, model
from gd2raft.core.events import Event
from gd2raft.core.storage.disk_copies import CopyDamage, DiskCopy
from gd2raft.core.volumes.brick_facts import BrickFacts, SizeInfo
from gd2raft.core.volumes.volume_paths import ROOT_GFID
from gd2raft.features.capacity.disks import Measured
from gd2raft.features.capacity.history import DAY_S, Sample
from gd2raft.features.capacity.snapshot_space import Held
from gd2raft.features.snapshot.records import Snapshot
from gd2raft.queries.kind import Answered

pytestmark = pytest.mark.fast
TEAM = {
    "owner": "2001:100",
    "allow": ["10.0.0.0/24", "10.1.0.1"],
    "snapshot-schedule": {"daily": 7},
}


def put(rest: Rest, key: str, record: model.Record) -> None:
    rest.do(lambda: rest.api.put(key, record))


def add_snapshot(rest: Rest, volume: str, name: str, number: int = 1, **of_copy: object) -> None:
    source = rest.api.view().volume(volume)
    (brick,) = source.bricks()
    copy = DiskCopy(id=name, peer_id=PEER, owner=name, volume=volume, source=brick.path, **of_copy)
    snapshot = Snapshot(
        id=f"id-{name}", name=name, volume_id=source.id, source=source, created=float(number),
        number=number, copies={brick.id: copy.id},
    )  # fmt: skip
    put(rest, copy.key, copy)
    put(rest, snapshot.key, snapshot)


def test_one_request_sets_a_team_up(rest: Rest) -> None:
    options = rest.create("alpha", **TEAM).json["options"]
    assert (options["storage.owner-uid"], options["storage.owner-gid"]) == ("2001", "100")
    assert options["auth.allow"] == "10.0.0.0/24,10.1.0.1"
    schedule = rest.get("/v1/volumes/alpha/snapshot-schedule").json
    assert (schedule["daily"], schedule["last-run"]) == (7, None)


@pytest.mark.parametrize(
    "fields",
    [
        {"owner": "ann"},
        {"owner": "1:4294967296"},
        {"owner": "1:1", "options": {"owner-uid": "2"}},
        {"allow": ["app1"]},
        {"allow": [""]},
        {"allow": ["10.0.0.1"], "options": {"auth.allow": "*"}},
        {"snapshot-schedule": {"yearly": 1}},
        {"snapshot-schedule": {"daily": 0}},
        {"snapshot-schedule": {"daily": 300}},
    ],
)
def test_a_bad_team_creates_nothing(rest: Rest, fields: dict) -> None:
    assert rest.create("alpha", **fields).status == 400
    assert rest.get("/v1/volumes").json == []


def test_an_operator_reaches_only_the_snapshots_of_the_own_volume(rest: Rest) -> None:
    assert rest.create("mine").status == rest.create("other").status == 201
    add_snapshot(rest, "mine", "a")
    add_snapshot(rest, "mine", "b")
    add_snapshot(rest, "other", "c")
    add_snapshot(rest, "other", "id-b")
    ann, bob = added(rest, "ann", "operator", "mine"), added(rest, "bob", "viewer", "mine")
    for name, status in {"a": 200, "id-a": 200, "c": 403, "id-c": 403, "id-b": 403}.items():
        assert bob("GET", f"/v1/snapshots/{name}").status == status, name
        for verb in ("activate", "deactivate"):
            assert ann("POST", f"/v1/snapshots/{name}/{verb}", {}).status == status, name
    assert bob("POST", "/v1/snapshots/a/activate", {}).status == 403
    assert ann("POST", "/v1/snapshots/a/clone", {"clonename": "x"}).status == 403
    assert ann("DELETE", "/v1/snapshots/a").status == 403


def test_an_operator_cannot_lift_the_quota_of_the_whole_volume(rest: Rest) -> None:
    quota, limit = "/v1/quota/mine", "/v1/quota/mine/limit"
    assert rest.create("mine").status == 201
    assert rest.ask("POST", "/v1/volumes/mine/start", {}).status == 200
    rest.api.gfid = ROOT_GFID
    assert rest.ask("POST", quota, {}).status == 200
    assert rest.ask("POST", limit, {"path": "/", "size": "300MB"}).status == 200
    ann = added(rest, "ann", "operator", "mine")
    for path in ("/", "//"):
        for query in ("", "?dry-run=true"):
            assert ann("POST", limit + query, {"path": path, "size": "100GB"}).status == 403
        assert ann("DELETE", limit, {"path": path}).status == 403
    assert "quota of the whole volume" in ann("DELETE", quota).error["message"]
    assert ann("POST", limit, {"path": "/", "size": "200MB"}).status == 200
    assert ann("GET", "/v1/usage").json[0]["quota"] == 200 << 20
    admin = added(rest, "eve", "admin", "mine")
    assert admin("POST", limit, {"path": "/", "size": "1GB"}).status == 200
    rest.api.gfid = "11111111-1111-4111-8111-111111111111"
    assert ann("POST", limit, {"path": "/sub", "size": "100GB"}).status == 200
    assert ann("DELETE", limit, {"path": "/sub"}).status == 200


def test_an_operator_cannot_make_bricks_check_the_quota_less_often(rest: Rest) -> None:
    settings, options = "/v1/quota/mine/settings", "/v1/volumes/mine/options"
    assert rest.create("mine").status == 201
    assert rest.ask("POST", "/v1/volumes/mine/start", {}).status == 200
    assert rest.ask("POST", "/v1/quota/mine", {}).status == 200
    ann, admin = added(rest, "ann", "operator", "mine"), added(rest, "eve", "admin", "mine")
    for name in ("soft-timeout", "hard-timeout"):
        for path, body in (
            (settings, {name: "60"}),
            (options, {"options": {name: "59"}}),
            (options, {"options": {f"features.{name}": "58"}}),
        ):
            refused = ann("POST", path, body)
            assert refused.status == 403 and "exceed its quota" in refused.error["message"]
            assert admin("POST", path, body).status == 200
    assert ann("POST", settings, {"alert-time": "1h", "default-soft-limit": "90%"}).status == 200


def test_usage_has_growth_snapshots_and_the_last_good_one(rest: Rest) -> None:
    options = {"storage.reserve": "0"}
    assert rest.create("alpha", options=options).status == rest.create("beta").status == 201
    add_snapshot(rest, "alpha", "good", 1)
    add_snapshot(rest, "alpha", "damaged", 2, damage=CopyDamage())
    add_snapshot(rest, "alpha", "lost", 3, lost=True)
    (brick,) = rest.api.view().volume("alpha").bricks()
    size = SizeInfo(capacity=10_000, used=3000, free=7000)
    measured = Measured(
        bricks={brick.id: BrickFacts(size=size)},
        held=[Held(volume="alpha", path=brick.path, brick=brick.id, size=500)],
        oldest={brick.id: Sample(time.time() - 4 * DAY_S, 1000)},
    )
    rest.api.answers = {PEER: Answered(value=msgspec.to_builtins(measured))}
    alpha, beta = rest.get("/v1/usage").json
    assert alpha["size"] == {"capacity": 10_000, "used": 3000, "free": 7000}
    assert (alpha["growth-per-day"], alpha["snapshots"], alpha["held-by-snapshots"]) == (
        500,
        3,
        500,
    )
    assert (alpha["last-good-snapshot"], alpha["last-good-check"]) == ("1970-01-01T00:00:01Z", None)
    assert (alpha["complete"], beta["complete"], beta["growth-per-day"]) == (True, False, None)
    ann = added(rest, "ann", "viewer", "beta")
    assert [each["name"] for each in ann("GET", "/v1/usage").json] == ["beta"]


def test_the_trail_is_filtered_and_paged_and_is_only_for_admins(rest: Rest) -> None:
    assert rest.create("mine").status == 201
    assert rest.api.contexts[-1].address
    for at, (user, volume) in enumerate([("ann", "mine"), ("", "mine"), ("bob", "x")] * 2, 1):
        event = Event(name="A", at=float(at), user=user, volume=volume, address="10.0.0.1")
        put(rest, f"{model.EVENTS}{at}", event)

    def times(query: str) -> list[int]:
        return [int(each["timestamp"][17:19]) for each in rest.get(f"/v1/audit?{query}").json]

    assert [times(q) for q in ("", "user=ann", "volume=x", "since=3.5")] == [
        [6, 4, 3, 1], [4, 1], [6, 3], [6, 4],
    ]  # fmt: skip
    cursor = rest.get("/v1/audit?limit=3").headers["x-gluster-next-cursor"]
    assert times(f"cursor={cursor}") == [1]
    assert "10.0.0.1" not in rest.get("/v1/events").body.decode()
    assert added(rest, "op", "operator")("GET", "/v1/audit").status == 403
    own = added(rest, "eve", "admin", "mine")("GET", "/v1/audit").json
    assert {each["volume"] for each in own} == {"mine"}


def test_a_listing_says_if_it_does_not_reach_back(
    rest: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    def warning(path: str) -> str:
        return rest.get(path).headers.get("x-gluster-warning", "")

    for at in (100, 200, 300):
        put(rest, f"{model.EVENTS}{at}", Event(name="A", at=float(at), user="ann"))
    assert not warning("/v1/events?since=0") and not warning("/v1/audit")
    monkeypatch.setattr(events, "KEPT", 3)
    for path in ("/v1/events", "/v1/audit"):
        assert "1970-01-01 00:01:40Z" in warning(f"{path}?since=50")
        assert warning(f"{path}?volume=deleted")
        assert not warning(f"{path}?since=150") and not warning(f"{path}?limit=2")
    assert not warning(f"/v1/events?since={rest.get('/v1/events').json[0]['id']}")
