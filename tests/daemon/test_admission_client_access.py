"""A change of options is the harm `mounts` if the bricks would refuse a connected client."""

from unittest.mock import AsyncMock

import pytest
from shapes_kit import Initiator, shaped

from gd2raft.core import model
from gd2raft.core.guards.consent import NeedsConsent
from gd2raft.core.plan import Plan, put
from gd2raft.daemon.admission import client_access
from gd2raft.gluster.evidence.mounts import Connection
from gd2raft.peers.names import LookupFailed

pytestmark = pytest.mark.fast
ALLOW, REJECT, SSL_ALLOW = "auth.allow", "auth.reject", "auth.ssl-allow"
APP = "192.0.2.7"
UNRELATED = {"performance.io-thread-count": "8"}
TLS = {"server.ssl": "on", SSL_ALLOW: "a,b"}


class Names:
    async def resolve(self, name: str) -> tuple[str, ...]:
        if name != "app1":
            raise LookupFailed(f"the name {name} cannot be resolved")
        return (APP,)


@pytest.mark.parametrize(
    ("before", "change", "client", "is_ended"),
    [
        ({}, {ALLOW: "192.0.2.0/24"}, APP, False),
        ({}, {ALLOW: "app1"}, APP, False),
        ({}, {ALLOW: "192.0.3.*"}, APP, True),
        ({}, {ALLOW: "192.0.3.*", "server.dynamic-auth": "off"}, APP, False),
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
    monkeypatch.setattr(client_access, "mounted", AsyncMock(return_value=connections))
    initiator = Initiator([client_access.ClientAccess(Names()).rule()], {})
    key = model.volume_key("v")
    initiator.pool.store(key, shaped(options=before))
    plan = Plan(changes=(put(initiator.view(), key, shaped(options=before | change)),))
    if not is_ended:
        assert not any("refuse the mounts" in text for text in initiator.check(plan))
        return
    with pytest.raises(NeedsConsent, match=f"the mounts on {client} "):
        initiator.check(plan)
