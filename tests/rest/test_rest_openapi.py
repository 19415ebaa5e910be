"""/openapi.json is accurate: it lists every route, and real replies match it."""

import json
import re
import tomllib
from typing import Any

import msgspec
import pytest
from openapi_kit import Json, check, complaints, document_of
from rest_kit import OTHER, SECRET, Rest

from bench.common import report
from gd2raft.core import model
from gd2raft.core.plan import Command, Ids, Plan, Request, Route, View
from gd2raft.core.plan import Failed as FailedError
from gd2raft.core.transactions.phases import Leftover, Phase, Transaction
from gd2raft.rest.command_routes import REPLIES, endpoint_of
from gd2raft.rest.dry_run import DRY_RUN
from gd2raft.rest.server import RestServer

pytestmark = pytest.mark.fast


BODIES: dict[str, Any] = {
    "log-in": {"secret": SECRET.decode()},
    "peer-add": {"addresses": ["node3"]},
    "peers-add": {"peers": [{"addresses": ["node3"]}, {"addresses": ["node4"]}]},
    "cluster-upgrade": {"mode": "hold"},
    "cluster-join": {"token": "word"},
    "client-certificate": {"name": "app1"},
    "webhook-add": {"url": "http://127.0.0.1:9/"},
    "webhook-remove": {"url": "http://127.0.0.1:9/"},
    "peer-edit": {"zone": "z"},
    "peer-drain": {"peers": ["node1"]},
    "peer-drain-cancel": {"peers": ["node1"]},
    "zone-maintenance-enter": {"force": True},
    "volume-create": {
        "name": "v2",
        "bricks": ["node1:/new", "node2:/new"],
        "replica": 2,
        "force": True,
    },
    "volume-set": {"options": {"performance.io-cache": "on"}},
    "option-group-create": {
        "name": "own",
        "options": [{"name": "performance.io-cache", "onvalue": "on"}],
    },
    "volume-edit": {"metadata": {"a": "b"}},
    "cluster-voters": {"voters": 3},
    "placement": {"name": "v3", "bricks": ["node1:/p", "node2:/p"], "replica": 2, "force": True},
    "cluster-reset": {"all": True},
    "volume-reset": {"all": True},
    "client-allow": {"addresses": ["10.0.0.0/24"]},
    "client-remove": {"addresses": ["10.0.0.0/24"]},
    "volume-client-allow": {"addresses": ["10.0.0.7"]},
    "volume-client-remove": {"addresses": ["10.0.0.7"]},
    "cluster-set": {"options": {"cluster.server-quorum-ratio": "51%"}},
}
JOBS = ("rebalance-start", "rebalance-stop", "rebalance-status", "remove-brick-start", "remove-brick-stop", "remove-brick-commit",
        "remove-brick-status", "volume-expand", "volume-refresh-layouts", "job-get")  # fmt: skip
"""These routes need their own state. See test_rest_jobs.py."""
REPAIRS = (
    "peer-replace",
    "webhook-test",
    "volume-replace-brick",
    "volume-reset-brick-start",
    "volume-reset-brick-commit",
    "volume-reset-brick-purge",
    "volume-reset-brick-refill",
    "volume-reset-brick-trust",
    "device-adopt",
    "volume-adopt-brick",
    "volume-restore-bricks",
    "volume-isolate-brick",
    "volume-barrier",
    "takeover-back",
    "volume-profile-start",
    "volume-profile-stop",
    "heal",
    "heal-info",
    "heal-info-of",
    "heal-count",
    "split-brain",
    "volume-status-of",
    "profile-info",
    "top",
    "volume-statedump",
    "volume-services",
    "volume-clear-locks",
    "volume-rotate-logs",
)
"""See test_rest_repair.py."""
QUOTA = (
    "quota-enable",
    "quota-disable",
    "quota-edit",
    "quota-inodes-enable",
    "quota-limit",
    "quota-remove",
    "quota-list",
)
"""See test_rest_quota.py."""
BITROT = ("bitrot-enable", "bitrot-disable", "bitrot-edit", "scrub-status", "scrub-ondemand")
"""See test_rest_bitrot.py."""
DEVICES = (
    "volume-clone",
    "volume-resize",
    "volume-move",
    "volume-move-cancel",
    "device-add",
    "device-edit",
    "device-tags",
    "device-remove",
    "device-resync",
    "device-get",
)
"""See test_rest_devices.py."""
LATER = (
    "token-create",
    "token-revoke",
    "user-add",
    "user-edit",
    "user-renew",
    "user-remove",
    "volume-tls",
    "volume-rekey",
    "client-rekey",
)
"""These need all peers to be upgraded. See test_rest_users.py and test_commands_volume_tls.py."""
RECOVERY = (
    "peer-system",
    "peer-log",
    "cluster-recovery-get",
    "cluster-recover",
    "cluster-history-get",
    "cluster-history-keep",
)
"""These need real daemons: test_e2e_survivor.py, test_e2e_restored.py, test_e2e_scripting.py."""
LAST = ("volume-stop", "volume-delete", "peer-remove")


def fill(path: str) -> str:
    return (
        path.replace("{volume}", "v1")
        .replace("{peer}", "node2")
        .replace("{option}", "performance.io-cache")
        .replace("{transaction}", "t1")
        .replace("{zone}", "z")
        .replace("{group}", "own")
        .replace("{code}", "PEER_OFFLINE")
        .replace("{file}", "index.html")
    )


def test_every_route_answers_as_its_description_says(rest: Rest) -> None:
    document = document_of(rest)
    rest.create("v1", "/b1", "/b2", "/b3", replica=3, force=True)
    ordered = sorted(
        rest.server.endpoints,
        key=lambda e: (
            e.name in LAST,
            e.name in ("volume-status",),
            e.method == "DELETE",
            LAST.index(e.name) if e.name in LAST else 0,
        ),
    )
    rest.ask("POST", "/v1/volumes/v1/start")
    record = Transaction(
        id="t1",
        command="c",
        phase=Phase.STUCK,
        plan=msgspec.to_builtins(Plan()),
        initiator="p",
        started=0.0,
    )
    left = Leftover(transaction="t1", command="c", since=1.0, undo=())
    for endpoint in ordered:
        rest.do(lambda: rest.api.put("txn/t1", record))
        rest.do(lambda: rest.api.put(model.leftovers_prefix(OTHER) + "t1", left))
        if (
            endpoint.name in ("watch", "cluster-export")
            or endpoint.name
            in (*LAST, *JOBS, *REPAIRS, *QUOTA, *BITROT, *DEVICES, *LATER, *RECOVERY)
            or endpoint.name == "volume-start"
            or endpoint.name.startswith("pool-file-")  # See test_e2e_apply.py.
            or endpoint.name.startswith("snapshot-")  # See test_rest_snapshot.py.
            or endpoint.name.startswith(("volume-check", "check-"))  # See test_rest_check.py.
            or endpoint.name == "volume-repair"
            or endpoint.name.startswith("alert-")  # See test_rest_alerts.py.
            or endpoint.name.startswith("share-")  # See test_rest_shares.py.
            or endpoint.name.startswith("kept-")  # See test_rest_kept.py.
            or endpoint.name.startswith("georep-")  # See test_e2e_georep.py.
            or endpoint.name == "zone-detach"  # See advice/drain.txt.
        ):
            continue
        query = "?peers=node1" if endpoint.name == "drain-preview" else ""
        answer = rest.ask(endpoint.method, fill(endpoint.path) + query, BODIES.get(endpoint.name))
        assert answer.status == endpoint.status, (
            f"{endpoint.name} (has it a line in BODIES?): {answer.body!r}"
        )
        check(document, endpoint.method, endpoint.path, answer)
    for method, path in [
        ("POST", "/v1/volumes/{volume}/stop"),
        ("POST", "/v1/volumes/{volume}/start"),
        ("POST", "/v1/volumes/{volume}/stop"),
    ]:
        answer = rest.ask(method, fill(path))
        assert answer.status == 200, answer.body
        check(document, method, path, answer)
    rest.ask("DELETE", "/v1/volumes/v2")
    for path in ("/v1/volumes/{volume}", "/v1/peers/{peer}"):
        answer = rest.ask("DELETE", fill(path))
        assert answer.status == 204, answer.body
        check(document, "DELETE", path, answer)


def test_errors_of_every_route_are_as_described(rest: Rest) -> None:
    document = document_of(rest)
    for endpoint in rest.server.endpoints:
        path = endpoint.path.replace("{", "no").replace("}", "")
        answers = [rest.ask(endpoint.method, path + "?nonsense=1")]
        if not endpoint.public:
            answers.append(rest.ask(endpoint.method, path, token=None))
        if endpoint.path_fields:
            answers.append(rest.ask(endpoint.method, path, BODIES.get(endpoint.name)))
        if endpoint.request is not None:
            answers.append(rest.ask(endpoint.method, path, b"{"))
            answers.append(
                rest.ask(endpoint.method, path, b"x", headers={"Content-Type": "text/plain"})
            )
        answers.append(rest.ask(endpoint.method, path, headers={"Content-Length": "99999999999"}))
        for answer in answers:
            assert answer.status >= 400, (endpoint.name, answer)
            check(document, endpoint.method, endpoint.path, answer)


def test_the_description_covers_exactly_the_routes(rest: Rest) -> None:
    described = {
        (method.upper(), path)
        for path, methods in document_of(rest)["paths"].items()
        for method in methods
    }
    assert described == {(e.method, e.path) for e in rest.server.endpoints}


def test_the_described_parameters_are_the_accepted_ones(rest: Rest) -> None:
    document = document_of(rest)
    volumes = [
        p["name"]
        for p in document["paths"]["/v1/volumes"]["get"]["parameters"]
        if p["in"] == "query"
    ]
    assert volumes == [
        "min-revision",
        "consistency",
        "limit",
        "cursor",
        "key",
        "value",
        "peer",
        "zone",
    ]
    start = {
        p["name"] for p in document["paths"]["/v1/volumes/{volume}/start"]["post"]["parameters"]
    }
    headers = {"X-Request-Id", "Idempotency-Key", "If-Match", "X-Gluster-Open-Files"}
    headers.add("X-Gluster-Accept")
    assert start == {"volume", "timeout", "dry-run", "X-Gluster-Progress", *headers}


@pytest.mark.parametrize(
    ("text", "fits"),
    [
        ("1", True),
        ("30s", True),
        ("600", True),
        ("0600s", True),
        ("0", False),
        ("601", False),
        ("", False),
        ("1m", False),
    ],
)
def test_times_in_the_query_are_described_as_they_are_parsed(
    rest: Rest, text: str, fits: bool
) -> None:
    described = parameter(document_of(rest), "/v1/volumes/{volume}/start", "timeout")
    assert bool(re.search(described["schema"]["pattern"], text)) == fits
    assert (rest.ask("POST", f"/v1/volumes/none/start?timeout={text}", {}).status == 404) == fits


@pytest.mark.parametrize(
    ("text", "fits"),
    [
        ("*", True),
        ('"1"', True),
        ('"1", "2"', True),
        ('"', False),
        ("x", False),
        ('"1" "2"', False),
    ],
)
def test_etags_are_described_as_they_are_parsed(rest: Rest, text: str, fits: bool) -> None:
    described = parameter(document_of(rest), "/v1/volumes/{volume}/start", "If-Match")
    assert bool(re.search(described["schema"]["pattern"], text)) == fits
    assert (
        rest.ask("POST", "/v1/volumes/none/start", {}, headers={"If-Match": text}).status == 404
    ) == fits


def test_whole_numbers_of_bodies_are_described_with_their_limits(rest: Rest) -> None:
    document = document_of(rest)
    create = document["paths"]["/v1/volumes"]["post"]["requestBody"]["content"]["application/json"][
        "schema"
    ]
    subvol = document["components"]["schemas"][
        create["properties"]["subvols"]["items"]["$ref"].rpartition("/")[2]
    ]
    for schema in (create["properties"]["size"], subvol["properties"]["replica"]):
        assert schema["maximum"] == 10**15 - 1
        body = {"name": "v", "size": schema["maximum"] + 1}
        assert "too large" in str(rest.ask("POST", "/v1/volumes", body).json)


@pytest.mark.parametrize(
    ("text", "status"), [("2", 404), ("2.0", 404), ("2e0", 404), ("2.5", 400), ("1e300", 400)]
)
def test_a_whole_number_is_accepted_in_any_notation(rest: Rest, text: str, status: int) -> None:
    body = f'{{"distribute": {text}}}'.encode()
    assert (
        rest.ask(
            "POST", "/v1/volumes/none/expand", body, headers={"Content-Type": "application/json"}
        ).status
        == status
    )


def parameter(document: Json, path: str, name: str) -> Json:
    (found,) = [p for p in document["paths"][path]["post"]["parameters"] if p["name"] == name]
    return dict(found)


@pytest.mark.parametrize(
    ("name", "path"), [("v1", "/openapi.json"), ("heketi", "/openapi-heketi.json")]
)
def test_every_schemathesis_exclusion_exists_and_has_a_reason(
    rest: Rest, name: str, path: str
) -> None:
    text = (report.ROOT / "bench" / "openapi" / f"{name}.toml").read_text()
    described = rest.get(path).json["paths"].keys()
    for exception in tomllib.loads(text)["operations"]:
        paths = exception["include-path"]
        assert set([paths] if isinstance(paths, str) else paths) <= described
    lines = text.splitlines()
    assert all(
        lines[number - 1].startswith("# ")
        for number, line in enumerate(lines)
        if line.startswith("[")
    )


def test_a_request_body_is_described_without_path_and_internal_fields(rest: Rest) -> None:
    document = document_of(rest)

    def body(method: str, path: str) -> Json:
        return dict(
            document["paths"][path][method]["requestBody"]["content"]["application/json"]["schema"]
        )

    public = {"addresses", "zone", "metadata", "list-address"}
    assert set(body("post", "/v1/peers")["properties"]) == public
    assert body("post", "/v1/ssh-key/{volume}/push")["type"] == "array"
    assert body("post", "/v1/peers")["required"] == ["addresses"]
    assert "volume" not in body("post", "/v1/volumes/{volume}/options")["properties"]
    assert body("post", "/v1/volumes")["additionalProperties"] is False
    assert "FoundPeer" not in document["components"]["schemas"]


def test_all_references_resolve(rest: Rest) -> None:
    document = document_of(rest)

    def references(value: Any) -> list[str]:
        if isinstance(value, dict):
            return [value[k] for k in ("$ref",) if k in value] + [
                r for v in value.values() for r in references(v)
            ]
        return [r for v in value for r in references(v)] if isinstance(value, list) else []

    for reference in references(document):
        target: Any = document
        for part in reference.removeprefix("#/").split("/"):
            target = target[part]


def test_the_schema_checker_detects_violations() -> None:
    schema = {
        "type": "object",
        "properties": {"a": {"type": "integer"}},
        "required": ["a"],
        "additionalProperties": False,
    }
    assert complaints({"a": 1}, schema, {}) == []
    for wrong in ({}, {"a": "1"}, {"a": True}, {"a": 1, "b": 2}, []):
        assert complaints(wrong, schema, {}) != []


# a command that the REST layer does not know


class Frobnicate(Request, frozen=True, kw_only=True):
    volume: str
    how_often: int = 1
    secret_field: str = ""


def plan_frobnicate(view: View, request: Frobnicate, ids: Ids) -> Plan:
    raise FailedError("not here")


def test_a_new_command_gets_its_route_without_a_change_here(rest: Rest) -> None:
    command = Command(
        name="frobnicate",
        request=Frobnicate,
        plan=plan_frobnicate,
        route=Route(
            "POST", "/v1/volumes/{volume}/frobnicate", 200, "volume", internal=("secret_field",)
        ),
    )
    server = RestServer(rest.api, [endpoint_of(command, REPLIES)])
    rest.wait(server.start())
    rest.wait(server.close())
    endpoint = next(e for e in server.endpoints if e.name == "frobnicate")
    assert (endpoint.if_match, endpoint.etag, endpoint.not_in_body) == (
        "volume",
        True,
        ("volume", "secret-field"),
    )


def test_a_command_whose_route_names_no_field_of_it_stops_the_server_from_starting(
    rest: Rest,
) -> None:
    for route in (
        Route("POST", "/v1/{volumes}"),
        Route("POST", "/v1/x", 200, "nonsense"),
        Route("POST", "/v1/x", internal=("nothing",)),
    ):
        command = Command(name="frobnicate", request=Frobnicate, plan=plan_frobnicate, route=route)
        try:
            rest.wait(RestServer(rest.api, [endpoint_of(command, REPLIES)]).start())
        except ValueError as error:
            assert "frobnicate" in str(error)
        else:
            raise AssertionError(f"{msgspec.to_builtins(route)} was accepted")


def test_a_dry_run_takes_the_list_that_its_route_takes(rest: Rest) -> None:
    path = "/v1/ssh-key/missing/push?dry-run=true"
    assert [rest.ask("POST", path, body).status for body in (b"[]", b"[1]")] == [404, 400]


def test_a_dry_run_is_described_beside_the_usual_answer(rest: Rest) -> None:
    document = document_of(rest)
    rest.create("v1", "/b1", force=True)
    preview = rest.ask("POST", "/v1/volumes/v1/statedump?dry-run=true").json
    assert set(document["components"]["schemas"]["Preview"]["required"]) == set(preview)
    for endpoint in (each for each in rest.server.endpoints if DRY_RUN in each.parameters):
        described = document["paths"][endpoint.path][endpoint.method.lower()]["responses"]["200"]
        if endpoint.status == 200 and endpoint.reply is None:
            assert "content" not in described, endpoint.name
        else:
            schema = described["content"]["application/json"]["schema"]
            assert complaints(preview, schema, document) == [], endpoint.name


def test_the_type_of_the_lowest_success_status_fits_the_others(rest: Rest) -> None:
    """openapi-generator gives an operation one return type, which it takes from that status."""
    created = 0
    for methods in document_of(rest)["paths"].values():
        for operation in methods.values():
            successes = sorted(status for status in operation["responses"] if status < "300")
            contents = (operation["responses"][status].get("content", {}) for status in successes)
            schemas = [c["application/json"]["schema"] for c in contents if "application/json" in c]
            for schema in schemas[1:]:
                assert schema in schemas[0].get("anyOf", schemas[:1]), operation["operationId"]
                created += 1
    assert created > 10


def test_every_number_is_declared_with_64_bits(rest: Rest) -> None:
    found = set()

    def note(schema: Json) -> Json:
        if schema.get("type") in ("integer", "number"):
            found.add((schema["type"], schema.get("format")))
        return schema

    json.loads(json.dumps(document_of(rest)), object_hook=note)
    assert found == {("integer", "int64"), ("number", "double")}


def test_replies_may_gain_fields_and_bodies_require_no_field_of_the_path(rest: Rest) -> None:
    """Go clients refuse unknown fields unless the schema says that it allows them."""
    document = document_of(rest)
    for name in ("ClusterStatus", "VolumeInfo", "ErrorBody", "Preview"):
        assert document["components"]["schemas"][name]["additionalProperties"] is True
    for path, methods in document["paths"].items():
        for operation in methods.values():
            content = operation.get("requestBody", {}).get("content", {})
            fields = content.get("application/json", {}).get("schema", {}).get("required", ())
            assert not any(f"{{{name}}}" in path for name in fields), operation["operationId"]


def test_the_null_of_a_go_client_is_an_empty_body(rest: Rest) -> None:
    rest.create("v1")
    assert rest.ask("POST", "/v1/volumes/v1/start", b"null\n").status == 200
