"""gd2 volume tls: for which clients it waits before more bricks change."""

import pytest

from gd2cli.commands import tls_commands

pytestmark = pytest.mark.fast

VOLUME = "/v1/volumes/v"


def connected(*bricks):
    client_lists = [
        [{"name": "fuse", "hostname": f"{host}:1023"} for host in hosts] for hosts in bricks
    ]
    return 200, [{"details": {"client": clients}} for clients in client_lists]


@pytest.mark.parametrize(
    ("afterwards", "code"),
    [
        (connected([], []), 0),
        (connected([], ["web1"]), 1),
        ((200, [{"error": "no answer"}] * 2), 1),
    ],
    ids=["unmounted", "without the changed brick", "unknown"],
)
def test_only_a_client_that_lacks_bricks_stops_the_change(gd2, peer, monkeypatch, afterwards, code):
    monkeypatch.setattr(tls_commands, "CLIENTS_S", 0.0)
    peer.answers |= {
        f"GET {VOLUME}": (200, {"state": "Started", "type": "Replicate"}),
        f"GET {VOLUME}/status/clients": [connected(["web1"], ["web1"]), afterwards],
        f"GET {VOLUME}/bricks": (200, [{"online": True}]),
        f"GET {VOLUME}/heal-count": (200, []),
        f"POST {VOLUME}/tls": (200, {}),
        f"GET {VOLUME}/tls": [
            (200, {"tls": tls, "certificates": "", "bricks": [{"tls": "off"}, {"tls": "on"}]})
            for tls in ("changing", "off")
        ],
    }
    result = gd2("volume", "tls", "v", "off", peers=peer)
    assert (result.code, "web1" in result.err) == (code, bool(code))


@pytest.mark.parametrize("quota", ["on", "off"])
def test_the_next_brick_waits_for_calls_that_have_missed_the_quota_daemon(
    gd2, peer, monkeypatch, quota
):
    pauses = []
    monkeypatch.setattr(tls_commands.time, "sleep", pauses.append)
    info = {"state": "Started", "type": "Replicate", "options": {"features.quota": quota}}
    peer.answers |= {
        f"GET {VOLUME}": (200, info),
        f"GET {VOLUME}/status/clients": connected([], []),
        f"GET {VOLUME}/bricks": (200, [{"online": True}]),
        f"GET {VOLUME}/heal-count": (200, []),
        f"POST {VOLUME}/tls": (200, {}),
        f"GET {VOLUME}/tls": [
            (200, {"tls": tls, "certificates": "", "bricks": [{"tls": "off"}, {"tls": "on"}]})
            for tls in ("changing", "off")
        ],
    }
    assert gd2("volume", "tls", "v", "off", peers=peer).code == 0
    assert (tls_commands.QUOTA_RETRY_S in pauses) == (quota == "on")


def test_no_brick_is_switched_while_a_client_has_only_some(gd2, peer, monkeypatch):
    monkeypatch.setattr(tls_commands, "CLIENTS_S", 0.0)
    peer.answers |= {
        f"GET {VOLUME}": (200, {"state": "Started", "type": "Replicate"}),
        f"GET {VOLUME}/status/clients": connected(["web1"], []),
        f"GET {VOLUME}/bricks": (200, [{"online": True}]),
        f"GET {VOLUME}/heal-count": (200, []),
        f"GET {VOLUME}/tls": (200, {"tls": "on"}),
    }
    result = gd2("volume", "tls", "v", "off", peers=peer)
    assert result.code == 1 and "not connected to all bricks: web1" in result.err
