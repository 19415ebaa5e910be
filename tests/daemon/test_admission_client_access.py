"""A change of options is the harm `mounts` if the bricks would refuse a connected client."""

import contextlib
from unittest.mock import AsyncMock

import msgspec
import pytest
from pool_kit import peer_id
from shapes_kit import Initiator, shaped

from gd2raft.core import model
from gd2raft.core.guards.consent import NeedsConsent
from gd2raft.core.monitoring.network.reachability import VolumeClients
from gd2raft.core.plan import Plan, put
from gd2raft.core.pool import new_pool
from gd2raft.core.security import client_lists
from gd2raft.daemon.admission import client_access
from gd2raft.gluster.evidence.mounts import Connection
from gd2raft.peers.names import LookupFailed

pytestmark = pytest.mark.fast
ALLOW, REJECT, SSL_ALLOW = "auth.allow", "auth.reject", "auth.ssl-allow"
APP, APP_ELSEWHERE, PEER = "192.0.2.7", "198.51.100.7", "10.0.0.1"
UNRELATED = {"performance.io-thread-count": "8"}
LOCKED_OUT = {ALLOW: "192.0.3.*", "server.dynamic-auth": "off"}
TLS = {"server.ssl": "on", SSL_ALLOW: "a,b"}


class Names:
    async def resolve(self, name: str) -> tuple[str, ...]:
        if name != "app1":
            raise LookupFailed(f"the name {name} cannot be resolved")
        return (APP,)


def check(monkeypatch, before, change, connections, holders=(), state=model.VolumeState.STARTED):
    """Return the warnings about a change. `connections` is None if no brick answers."""
    monkeypatch.setattr(client_access, "mounted", AsyncMock(return_value=connections))
    network = AsyncMock()
    network.reports.return_value = {"p": VolumeClients(without_password=frozenset(holders))}
    initiator = Initiator([client_access.ClientAccess(Names(), network).rule()], {})
    initiator.online = frozenset
    old, new = (
        msgspec.structs.replace(shaped(options=options), state=state)
        for options in (before, before | change)
    )
    key = model.volume_key("v")
    initiator.pool.store(key, old)
    return initiator.check(Plan(changes=(put(initiator.view(), key, new),)))


@pytest.mark.parametrize(
    ("before", "change", "client", "is_ended"),
    [
        ({}, {ALLOW: "192.0.2.0/24"}, APP, False),
        ({}, {ALLOW: "app1"}, APP, False),
        ({}, {ALLOW: "192.0.3.*"}, APP, True),
        ({}, {ALLOW: "192.0.3.*", "server.dynamic-auth": "off"}, APP, True),
        (LOCKED_OUT, {ALLOW: "192.0.3.*,192.0.4.*"}, APP, False),
        (LOCKED_OUT, {"server.dynamic-auth": "on"}, APP, True),
        ({}, {ALLOW: "192.0.3.*"}, "127.0.0.1", False),
        ({}, {REJECT: "127.*"}, "127.0.0.1", True),
        ({}, {"server.allow-insecure": "off"}, "127.0.0.1", True),
        ({}, {REJECT: "app1"}, APP, True),
        ({ALLOW: "app1"}, UNRELATED, APP, False),
        ({ALLOW: "app1,gone"}, UNRELATED, APP, False),
        ({ALLOW: "gone"}, UNRELATED, APP, True),
        ({ALLOW: "gone"}, {"user.note": "a"}, APP, False),
        ({ALLOW: "gone"}, {ALLOW: APP}, APP, False),
        ({ALLOW: "/a(app1)"}, {ALLOW: "/a(app1),/b(app1)"}, APP, False),
        ({ALLOW: "/a(app1),/b(app1)"}, {ALLOW: "/a(app1)"}, APP, True),
        (TLS, {SSL_ALLOW: "a,b,c"}, APP, False),
        (TLS, {SSL_ALLOW: "a"}, APP, True),
        (TLS, {ALLOW: "192.0.3.*"}, APP, False),
    ],
)
def test_only_a_client_that_loses_its_access_needs_consent(
    monkeypatch, before, change, client, is_ended
):
    connections = {Connection(client, 49151, 100000)}
    if not is_ended:
        assert not any(
            "refuse the mounts" in text for text in check(monkeypatch, before, change, connections)
        )
        return
    with pytest.raises(NeedsConsent, match=f"the mounts on {client} "):
        check(monkeypatch, before, change, connections)


@pytest.mark.parametrize(
    ("before", "change"),
    [
        ({}, {ALLOW: APP}),
        ({ALLOW: f"{APP},192.0.2.8"}, {ALLOW: APP}),
        ({}, {REJECT: APP}),
        ({}, {"server.allow-insecure": "off"}),
        (TLS, {SSL_ALLOW: "a"}),
    ],
)
def test_only_taking_access_away_needs_consent_while_no_brick_answers(monkeypatch, before, change):
    with pytest.raises(NeedsConsent, match="no brick of volume v answers"):
        check(monkeypatch, before, change, None)


@pytest.mark.parametrize(
    ("before", "change", "is_remarked"),
    [
        ({ALLOW: "192.0.3.1"}, {ALLOW: f"192.0.3.1,{APP}"}, False),
        ({ALLOW: "192.0.3.1"}, {ALLOW: "192.0.3.1,192.0.3.2"}, False),
        ({ALLOW: "192.0.3.1"}, {ALLOW: "*"}, False),
        ({ALLOW: "gone"}, UNRELATED, False),
        ({ALLOW: "192.0.3.1"}, {ALLOW: APP}, True),
        ({REJECT: APP}, {REJECT: "192.0.3.1"}, True),
    ],
)
def test_access_can_be_widened_or_corrected_while_no_brick_answers(
    monkeypatch, before, change, is_remarked
):
    warnings = check(monkeypatch, before, change, None, [APP])
    assert any("no brick of volume v answers" in text for text in warnings) == is_remarked


@pytest.mark.parametrize("state", [model.VolumeState.STARTED, model.VolumeState.STOPPED])
def test_the_holders_of_the_volfile_count_if_no_brick_answers(monkeypatch, state):
    with pytest.raises(NeedsConsent, match=f"the mounts on {APP} "):
        check(monkeypatch, {ALLOW: APP}, {ALLOW: "192.0.3.1"}, None, [APP], state)


@pytest.mark.parametrize("state", [model.VolumeState.CREATED, model.VolumeState.STOPPED])
def test_a_volume_that_is_not_in_use_is_restricted_freely(monkeypatch, state):
    assert not any(check(monkeypatch, {}, {ALLOW: APP}, None, state=state))


def check_in_closed_pool(monkeypatch, *, entries, later, report, client, **fields):
    """Change the pool's list from `entries` to `later`, while the first peer reports a mount."""
    connections = {Connection(client, 49151, 100000)}
    monkeypatch.setattr(client_access, "mounted", AsyncMock(return_value=connections))
    network = AsyncMock()
    network.reports.return_value = {peer_id(1): report}
    initiator = Initiator([client_access.ClientAccess(Names(), network).rule()], {})
    initiator.online = frozenset
    cluster = new_pool.records("pool", model.OP_VERSION)[model.CLUSTER]
    initiator.pool.store(model.CLUSTER, client_lists.with_list(cluster, entries))
    initiator.pool.store(model.volume_key("v"), msgspec.structs.replace(shaped(), **fields))
    change = put(initiator.view(), model.CLUSTER, client_lists.with_list(cluster, later))
    return initiator.check(Plan(changes=(change,)))


@pytest.mark.parametrize(
    ("entry", "holder", "rekeys", "is_ended"),
    [
        (PEER, "127.0.0.1", 0, False),
        (PEER, "127.0.0.1", 1, True),
        (PEER, PEER, 0, True),
        ("*", PEER, 0, True),
        (APP, PEER, 1, False),
    ],
    ids=["localhost", "older password", "may have moved here", "closing", "never listed"],
)
def test_a_mount_on_a_peer_may_depend_on_its_entry_unless_it_surely_has_the_password(
    monkeypatch, entry, holder, rekeys, is_ended
):
    report = VolumeClients(mounted=frozenset({holder}))
    refusal = pytest.raises(NeedsConsent, match=f"refuse the mounts on {PEER} ")
    with refusal if is_ended else contextlib.nullcontext():
        check_in_closed_pool(
            monkeypatch, entries=[entry], later=[], report=report, client=PEER, rekeys=rekeys
        )


@pytest.mark.parametrize(
    ("entries", "later", "options", "is_stranded"),
    [
        (["*"], [], {ALLOW: APP}, True),
        (["*"], [], {ALLOW: f"{APP},{APP_ELSEWHERE}"}, False),
        ([APP, APP_ELSEWHERE], [APP], {}, True),
        ([APP, "192.0.3.1"], [APP], {}, False),
    ],
)
def test_the_address_that_only_fetches_the_volfile_is_in_use_too(
    monkeypatch, entries, later, options, is_stranded
):
    report = VolumeClients(without_password=frozenset({APP_ELSEWHERE}))
    refusal = pytest.raises(NeedsConsent, match=f"on {APP_ELSEWHERE} would get no more volfiles")
    with refusal if is_stranded else contextlib.nullcontext():
        check_in_closed_pool(
            monkeypatch, entries=entries, later=later, report=report, client=APP, options=options
        )
