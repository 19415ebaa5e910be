"""Resetting sockets through the kernel, in a network namespace of the test's own."""

import os
import socket

import pytest

from bench.rig.namespaces import Rig
from gd2raft import connections
from gd2raft.process import procfs

pytestmark = pytest.mark.system


@pytest.mark.root
@pytest.mark.parametrize(
    ("family", "host"), [(socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")]
)
def test_only_the_named_sockets_are_reset(family: socket.AddressFamily, host: str) -> None:
    with (
        Rig(1) as rig,
        rig.hosts[0].network(),
        socket.create_server((host, 5000), family=family) as listener,
        socket.create_connection((host, 5000), 20) as client,
        listener.accept()[0] as named,
        socket.create_connection((host, 5000), 20) as other_client,
        listener.accept()[0] as other,
    ):
        inodes = {os.fstat(each.fileno()).st_ino for each in (listener, named)}
        assert inodes < procfs.sockets_of(os.getpid())
        connections.reset(inodes)
        with pytest.raises(ConnectionResetError):
            client.recv(1)
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((host, 5000))
        other.send(b"x")
        assert other_client.recv(1) == b"x"
