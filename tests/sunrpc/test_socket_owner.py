"""The kernel reports which user owns a local connection."""

import os
import socket

import pytest

from gd2raft.sunrpc.addresses import describe
from gd2raft.sunrpc.socket_owner import user_of

pytestmark = pytest.mark.fast
NOBODY = 65534


def connected(host, user):
    """Return the client's socket and the server's view of it."""
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with socket.create_server(("::", 0), family=socket.AF_INET6, dualstack_ipv6=True) as server:
        client = socket.socket(family)
        client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        os.fchown(client.fileno(), user, -1)
        client.connect((host, server.getsockname()[1]))
        with server.accept()[0] as accepted:
            return client, describe(accepted, 1)


@pytest.mark.root
@pytest.mark.parametrize("host", ["127.0.0.1", "::1", "::ffff:127.0.0.1"])
@pytest.mark.parametrize("user", [0, NOBODY])
def test_the_user_of_a_connection_is_found(host, user):
    client, info = connected(host, user)
    with client:
        assert user_of(info) == user


def test_a_closed_connection_is_not_attributed_to_a_new_listener_on_its_port():
    client, info = connected("127.0.0.1", os.geteuid())
    client.close()
    assert user_of(info) is None
    with socket.create_server(("127.0.0.1", 0)) as listener:
        info = type(info)(
            1, "127.0.0.1", listener.getsockname()[1], "127.0.0.1", True, local_port=1
        )
        assert user_of(info) is None
