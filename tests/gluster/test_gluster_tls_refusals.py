"""Tests how a brick's log explains a TLS handshake that has no error line."""

from gd2raft.core.monitoring.network.reachability import TLS_REFUSALS
from gd2raft.gluster.tls_refusals import refusals

EOF = "E [socket.c:224:ssl_dump_error_stack] 0-v: SSL routines::unexpected eof while reading\n"
ACCEPTED = "I [server-handshake.c:645:server_setvolume] 0-v: accepted client from CTX_ID\n"


def begins(host: str) -> str:
    return f"I [socket.c:4287:ssl_setup_connection_params] 0-v: depth is 1 for peer {host}:49149\n"


def test_a_client_that_resets_the_connection_before_its_alert_is_read_is_reported() -> None:
    found = refusals(begins("10.0.0.2") + begins("10.0.0.1") + EOF)
    assert found == {"10.0.0.2": "broke-off", "10.0.0.1": "no-files"}
    assert set(found.values()) <= TLS_REFUSALS.keys()


def test_overlapping_handshakes_that_succeed_are_not_reported() -> None:
    assert refusals(begins("10.0.0.2") + begins("10.0.0.3") + ACCEPTED + ACCEPTED) == {}
