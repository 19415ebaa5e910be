"""A change of options is the harm `mounts` if the bricks would refuse a connected client."""

from unittest.mock import AsyncMock

import msgspec
import pytest
from shapes_kit import Initiator, shaped

from gd2raft.core import model
from gd2raft.core.guards.consent import NeedsConsent
from gd2raft.core.monitoring.network.reachability import VolumeClients
from gd2raft.core.plan import Plan, put
from gd2raft.daemon.admission import client_access
from gd2raft.gluster.evidence.mounts import Connection
from gd2raft.peers.names import LookupFailed

pytestmark = pytest.mark.fast
ALLOW, REJECT, SSL_ALLOW = "auth.allow", "auth.reject", "auth.ssl-allow"
APP = "192.0.2.7"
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
