"""What a viewer and a user of one volume may put into a request, and how they are refused."""

from collections.abc import Callable
from typing import Any

import heketi_kit
import pytest
from rest_kit import PEER, HttpAnswer, Rest, make_token
from users_kit import As, added

from gd2raft.core import model
from gd2raft.core.plan import Request
from gd2raft.core.security.inputs import VolumeText
from gd2raft.core.security.option_reach import OPTION_REACH
from gd2raft.daemon.registry import registry
from gd2raft.features.georep.commands.settings import SETTINGS
from gd2raft.queries.built_in import PROCESS_SHARING
from gd2raft.queries.kind import Answered
from gd2raft.rest.call import Call
from gd2raft.rest.heketi.tokens import Keys
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import VOLUME, Parameter, Routes

pytestmark = pytest.mark.fast
OPTIONS = "/v1/volumes/mine/options"
SECONDARY = "33333333-3333-4333-8333-333333333333"
SESSION = f"/v1/geo-replication/mine/{SECONDARY}"
NEW_SESSION = {"remotevol": "t", "remotehosts": [{"host": "far"}]}


@pytest.fixture
def pool(rest: Rest) -> Rest:
    assert rest.create("mine").status == rest.create("other").status == 201
    assert rest.ask("POST", "/v1/volumes/mine/start", {}).status == 200
    return rest


def is_refused_as_restricted(answer: HttpAnswer) -> bool:
    return answer.status == 403 and "restricted to one volume" in answer.error["message"]


@pytest.mark.parametrize("query", ["", "?dry-run=true"])
def test_a_restricted_user_cannot_set_options_that_reach_beyond_the_volume(
    pool: Rest, query: str
) -> None:
    ann = added(pool, "ann", "admin", "mine")
    revision = pool.api.revision()
    permitted = ("volume", "process", "limit")
    names = [name for name, reach in OPTION_REACH.items() if reach not in permitted]
    short = [name.partition(".")[2] for name in names]
    for name in (*names, *short, "user.xlator.mine", "user.xlator.mine.file"):
        options = {"performance.io-cache": "on", name: "/bricks/other"}
        assert is_refused_as_restricted(ann("POST", OPTIONS + query, {"options": options})), name
    assert pool.api.revision() == revision


def test_with_multiplexing_a_silent_peer_may_share_its_processes(pool: Rest) -> None:
    bob, body = added(pool, "bob", "operator", "mine"), {"options": {"brick-log-level": "ERROR"}}
    assert bob("POST", OPTIONS, body).status == 200
    on = {"options": {"cluster.brick-multiplex": "on"}}
    assert pool.ask("POST", "/v1/cluster/options", on).status == 200
    assert "did not report" in bob("POST", OPTIONS, body).error["message"]


def test_every_peer_must_confirm_that_a_process_serves_only_the_users_volume(
    pool: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    own, shared = Answered(value={"shared": False}), Answered(value={"shared": True})
    silent = Answered(error="it is offline")
    query = pool.api.ask

    def with_second_peer(*arguments: Any, peers: list[str], timeout_s: float) -> Any:
        return query(*arguments, peers=[*peers, SECONDARY], timeout_s=timeout_s)

    monkeypatch.setattr(pool.api, "ask", with_second_peer)
    bob, operator = added(pool, "bob", "operator", "mine"), added(pool, "op", "operator")

    def is_refused(second: Answered, user: As = bob) -> bool:
        pool.api.answers_to[PROCESS_SHARING.name] = {PEER: own, SECONDARY: second}
        option = user("POST", OPTIONS, {"options": {"brick-log-level": "ERROR"}})
        route = user("POST", "/v1/volumes/mine/statedump", {})
        assert (option.status == 403) == (route.status == 403)
        return option.status == 403

    assert [is_refused(each) for each in (own, shared, silent)] == [False, True, False]
    on = {"options": {"cluster.brick-multiplex": "on"}}
    assert pool.ask("POST", "/v1/cluster/options", on).status == 200
    assert [is_refused(each) for each in (own, shared, silent)] == [False, True, True]
    assert not is_refused(shared, operator)
    assert bob("POST", "/v1/volumes/mine/stop", {}).status == 200
    assert not is_refused(shared)


def test_a_deleted_volume_does_not_stand_for_all_volumes(pool: Rest) -> None:
    ann = added(pool, "ann", "admin", "other")
    assert ann("DELETE", "/v1/volumes/other").status == 204
    assert (ann("GET", "/v1/volumes").json, ann("GET", "/v1/events").status) == ([], 403)
    assert added(pool, "eve", "viewer")("GET", "/v1/peers").status == 200


def test_a_group_is_judged_by_the_leaders_state(
    pool: Rest, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def catch_up(*_: object) -> None:
        group = model.OptionGroup(options={"server.statedump-path": "/srv/dumps"})
        pool.api.put(model.option_group_key("new"), group)

    bob = added(pool, "bob", "operator", "mine")
    monkeypatch.setattr(pool.api, "linearizable", catch_up)
    assert is_refused_as_restricted(bob("POST", OPTIONS, {"group": "new"}))


def test_a_stored_path_does_not_hinder_a_restricted_user(pool: Rest) -> None:
    dumps = {"server.statedump-path": "/srv/dumps"}
    assert added(pool, "op", "operator")("POST", OPTIONS, {"options": dumps}).status == 200
    bob = added(pool, "bob", "operator", "mine")
    own = {"auth.allow": "10.0.0.*", "user.note": "/etc", "features.shard": "on"}
    answer = bob("POST", OPTIONS, {"options": own, "group": "metadata-cache"})
    assert (own | dumps).items() <= answer.json["options"].items()
    assert bob("DELETE", OPTIONS, {"options": [*dumps]}).status == 200


def test_a_restricted_user_cannot_apply_a_group_that_holds_a_path(pool: Rest) -> None:
    option = {"name": "server.statedump-path", "onvalue": "/srv/dumps"}
    group = {"name": "stored", "options": [option]}
    assert pool.ask("POST", "/v1/volumes/options-group", group).status < 300
    pool.api.group_files = {"virt": {"changelog-dir": "/srv/changes"}}
    bob = added(pool, "bob", "operator", "mine")
    for name in ("stored", "virt"):
        answer = bob("POST", OPTIONS, {"group": name})
        assert (
            is_refused_as_restricted(answer) and f"in the group {name}" in answer.error["message"]
        )
    assert bob("POST", OPTIONS, {"group": "x" * 5000}).status == 404


@pytest.mark.parametrize("body", [{"options": ["a"]}, {"options": "a"}, {"group": ["a"]}, [], b"{"])
def test_a_malformed_body_of_a_restricted_user_is_a_bad_request(pool: Rest, body: Any) -> None:
    assert added(pool, "bob", "operator", "mine")("POST", OPTIONS, body).status == 400


def test_a_restricted_admin_cannot_choose_places_hosts_or_keys(pool: Rest) -> None:
    ann = added(pool, "ann", "admin", "mine")
    brick = {"peerid": PEER, "path": "/bricks/mine"}
    for path, body in (
        (SESSION, NEW_SESSION),
        ("/v1/geo-replication/mine", {"token": "t"}),
        ("/v1/ssh-key/mine/push", [{"gsyncd": "ssh-rsa AAAA"}]),
        ("/v1/ssh-key/mine/generate", {}),
        ("/v1/volumes/mine/geo-replication/invite", {}),
        ("/v1/volumes/mine/geo-replication/failover", {}),
        ("/v1/volumes/mine/geo-replication/failback", {}),
        ("/v1/volumes/mine/resetbrick/commit", {**brick, "hostname": "far"}),
        ("/v1/volumes/mine/replacebrick", {}),
        ("/v1/volumes/mine/expand", {}),
        ("/v1/volumes/mine/clone", {}),
        ("/v1/pool-file/plan", {"file": {}}),
        ("/v1/placement", {}),
    ):
        assert ann("POST", path, body).status == 403, path
    assert ann("POST", "/v1/volumes/mine/resetbrick/commit", brick).status == 400


@pytest.mark.parametrize("role", ["viewer", "admin"])
def test_a_refusal_for_the_users_own_volume_says_what_why_and_who(pool: Rest, role: str) -> None:
    ann = added(pool, "ann", role, "mine")
    for name, path, body in (
        ("volume-expand", "/v1/volumes/mine/expand", {}),
        ("snapshot-create", "/v1/snapshots", {"volname": "mine", "snapname": "s"}),
    ):
        answer = ann("POST", path, body)
        assert answer.status == 403
        assert answer.error["message"].endswith(
            f"{name} uses disks, hosts or settings that all volumes share, and this user is "
            "restricted to volume mine"
        )
        assert "role operator and is not restricted" in answer.error["fields"]["hint"]


@pytest.mark.parametrize("route", ["config", "settings"])
def test_a_restricted_admin_can_tune_a_session_but_not_choose_its_programs(
    pool: Rest, route: str
) -> None:
    assert pool.ask("POST", SESSION, NEW_SESSION).status == 200
    ann = added(pool, "ann", "admin", "mine")

    def change(name: str, value: str) -> HttpAnswer:
        body = {name: value} if route == "config" else {"options": {name: value}}
        return ann("POST", f"{SESSION}/{route}", body)

    texts = [name for name, each in SETTINGS.items() if not (each.choices or each.bounds)]
    for name in (*texts, "ssh_command", "slave-gluster-command-dir", "ssh-port", "use-meta-volume"):
        assert is_refused_as_restricted(change(name, "2222")), name
    assert change("sync-jobs", "4").status == 200
    assert ann("DELETE", f"{SESSION}/config", ["sync-jobs"]).status == 200


@pytest.mark.parametrize(
    ("path", "changes"),
    [
        *((f"profile/{option}", True) for option in ("info", "info-incremental", "info-clear")),
        ("profile/info-clear-peek", True),
        ("top/clear", True),
        ("top/write-perf?bs=512&blocks=1", True),
        ("top/read-perf?bs=0512&blocks=01", True),
        *((f"profile/info-{option}", False) for option in ("peek", "incremental-peek")),
        ("profile/info-cumulative", False),
        ("top/write-perf", False),
        ("top/read-perf?bs=0&blocks=0", False),
    ],
)
def test_a_get_that_writes_or_resets_requires_an_operator(
    pool: Rest, path: str, changes: bool
) -> None:
    assert pool.ask("POST", "/v1/volumes/mine/profile/start", {}).status == 200
    eve, path = added(pool, "eve", "viewer"), f"/v1/volumes/mine/{path}"
    for method in ("GET", "HEAD"):
        assert eve(method, path).status == (403 if changes else 200)
    assert bool(pool.api.asked) != changes
    assert added(pool, "bob", "operator", "mine")("GET", path).status == 200


def test_challenges_follow_rfc_6750(pool: Rest) -> None:
    def challenge(answer: HttpAnswer) -> tuple[int, str]:
        return answer.status, answer.headers["www-authenticate"]

    bare = (401, 'Bearer realm="gd2raft"')
    assert challenge(pool.get("/v1/peers", token=None)) == bare
    assert challenge(pool.get("/v1/peers", headers={"Authorization": "Basic YTpi"})) == bare
    status, text = challenge(pool.get("/v1/peers", token=make_token("GET", "/v1/peers", exp=1)))
    assert status == 401 and 'error="invalid_token", error_description="' in text
    status, text = challenge(added(pool, "eve", "viewer")("POST", "/v1/volumes/mine/stop", {}))
    assert status == 403 and 'error="insufficient_scope"' in text and 'scope="operator"' in text
    assert challenge(pool.get("/clusters", token=None)) == (401, 'Bearer realm="heketi"')


class Target(Request, frozen=True):
    file: str = ""


class Note(Request, frozen=True):
    volume: str
    text: VolumeText = ""
    targets: list[Target] | None = None
    urgent: bool = False


@pytest.fixture
def with_old_extension(monkeypatch: pytest.MonkeyPatch) -> None:
    async def handler(call: Call) -> Reply:
        return Reply(body={})

    routes, parameters = Routes(), (Parameter("file", "A file."), VOLUME)
    routes.add("GET /v1/volumes/{volume}/note", "note-get", parameters=parameters)(handler)
    routes.add("POST /v1/volumes/{volume}/note", "note", role="operator", request=Note)(handler)
    routes.add("DELETE /v1/volumes/{volume}/note", "note-delete")(handler)
    routes.add("GET /v1/volumes/{volume}/note/{file}", "note-file")(handler)
    monkeypatch.setattr(registry(), "endpoints", (*registry().endpoints, *routes))


@pytest.mark.usefixtures("with_old_extension")
def test_an_extension_without_declarations_works_with_safe_defaults(pool: Rest) -> None:
    path, undeclared = "/v1/volumes/mine/note", {"targets": [{}, {"file": "/etc/passwd"}]}
    eve, operator = added(pool, "eve", "viewer"), added(pool, "op", "operator")
    assert eve("GET", f"{path}?file=a").status == 200
    assert operator("POST", path, undeclared).status == 200
    assert operator("DELETE", path).status == 403

    ann = added(pool, "ann", "admin", "mine")
    assert ann("GET", path).status == ann("DELETE", path).status == 200
    assert ann("POST", path, {"text": "a", "urgent": True, "targets": [{}]}).status == 200
    assert is_refused_as_restricted(ann("POST", path, undeclared))
    assert is_refused_as_restricted(ann("GET", f"{path}?file=a"))
    assert is_refused_as_restricted(ann("GET", f"{path}/a"))
    assert is_refused_as_restricted(ann("DELETE", path, {"file": "a"}))
    assert ann("GET", "/v1/volumes/other/note?volume=mine").status == 403


def test_heketis_role_user_cannot_set_options_that_reach_beyond_the_volume(
    make_rest: Callable[..., Rest],
) -> None:
    rest = make_rest(heketi_keys=Keys(user="u" * 32))
    heketi_kit.equipped(rest)
    as_user: dict[str, Any] = {"role": "user", "secret": b"u" * 32}
    body = {"size": 1, "glustervolumeoptions": ["statedump-path /etc"]}
    assert heketi_kit.ask(rest, "POST", "/volumes", body, **as_user).status == 403
    assert heketi_kit.ask(rest, "POST", "/volumes", body).status == 202
    group = model.OptionGroup(options={"server.statedump-path": "/etc"})
    rest.do(lambda: rest.api.put(model.option_group_key("dumps"), group))
    for line, status in (
        ("group dumps", 403),
        ("read-ahead off statedump-path /etc", 403),
        ("group none", 400),
    ):
        body = {"size": 1, "glustervolumeoptions": [line]}
        assert heketi_kit.ask(rest, "POST", "/volumes", body, **as_user).status == status
    body = {"size": 1, "glustervolumeoptions": ["features.shard on"]}
    assert heketi_kit.ask(rest, "POST", "/volumes", body, **as_user).status == 202


def test_only_an_unrestricted_operator_gets_a_secret_option_and_only_by_name(pool: Rest) -> None:
    name = "features.s3plugin-seckey"
    answer = pool.ask("POST", OPTIONS, {"options": {name: "PLANTED"}})
    assert answer.json["options"][name] == "[hidden]"
    assert b"PLANTED" not in pool.get(OPTIONS).body + pool.get("/v1/volumes").body
    users = (("viewer", ""), ("admin", "mine"), ("operator", ""))
    answers = [
        added(pool, f"an-{role}", role, of)("GET", f"{OPTIONS}/{name}") for role, of in users
    ]
    assert [each.json["value"] for each in answers] == ["[hidden]", "[hidden]", "PLANTED"]
