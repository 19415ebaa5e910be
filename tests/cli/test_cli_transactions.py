"""gd2 transaction: its requests and output, and how resume and abort wait for completion."""

import json

from cli_kit import PEER_1, PEER_2, cluster_status, peer_info

ID = "11111111-2222-4333-8444-555555555555"


def info(phase: str = "stuck", **more):
    return {
        "id": ID, "command": "volume-create", "phase": phase, "initiator": PEER_1, "started": 1.0, "request-id": "r", "user": "gd2",
        "locks": ["volume/v1"], "problems": [{"peer": PEER_2, "step": "brick.prepare", "error": "no answer"}] if phase == "stuck" else [],
        "error": "disk full", "giving-up": False, "left-undone": [], **more,
    }  # fmt: skip


LEFT = [
    {
        "peer": PEER_2,
        "step": "brick.prepare",
        "error": "no answer",
        "host": "node2",
        "meaning": "directory /b stays marked",
    }
]


def test_the_list_shows_which_transaction_hangs_on_which_peer(gd2, peer):
    peer.answers["GET /v1/transactions"] = (200, [info(), info("failed", **{"left-undone": LEFT})])
    out = gd2("transaction", "list", peers=peer).out
    assert "stuck" in out and "volume/v1" in out and "no answer" in out
    assert "to be undone by node2" in out
    assert json.loads(gd2("--json", "transaction", "list", peers=peer).out)[0]["id"] == ID


def test_an_empty_list_says_that_all_is_well(gd2, peer):
    peer.answers["GET /v1/transactions"] = (200, [])
    assert "all commands have finished" in gd2("transaction", "list", peers=peer).out


def test_show_gives_advice_for_a_stuck_transaction(gd2, peer):
    peer.answers[f"GET /v1/transactions/{ID}"] = (200, info())
    out = gd2("transaction", "show", ID, peers=peer).out
    assert f"brick.prepare on {PEER_2}: no answer" in out
    assert "What to do" in out and "gd2 transaction abort" in out


def test_resume_waits_for_completion(gd2, peer):
    peer.answers[f"POST /v1/transactions/{ID}/resume"] = (202, info("undoing"))
    peer.answers[f"GET /v1/transactions/{ID}"] = [
        (200, info("undoing")),
        (200, info("undoing")),
        (200, info("failed")),
    ]
    result = gd2("transaction", "resume", ID, peers=peer)
    assert result.code == 0
    assert "Phase:       failed" in result.out


def test_a_resume_that_fails_again_is_a_failure(gd2, peer):
    peer.answers[f"POST /v1/transactions/{ID}/resume"] = (202, info("undoing"))
    peer.answers[f"GET /v1/transactions/{ID}"] = [(200, info("undoing")), (200, info())]
    result = gd2("transaction", "resume", ID, peers=peer)
    assert result.code == 1
    assert "stuck again" in result.err


def test_waiting_for_completion_has_a_timeout(gd2, peer):
    peer.answers[f"POST /v1/transactions/{ID}/abort"] = (202, info("undoing"))
    peer.answers[f"GET /v1/transactions/{ID}"] = (200, info("undoing"))
    result = gd2("--timeout", "1", "transaction", "abort", ID, "-y", peers=peer)
    assert result.code == 1
    assert "still undoing" in result.err


def test_abort_warns_what_is_left_on_which_peer(gd2, peer):
    peer.answers[f"POST /v1/transactions/{ID}/abort"] = (202, info("undoing"))
    peer.answers[f"GET /v1/transactions/{ID}"] = (200, info("failed", **{"left-undone": LEFT}))
    out = gd2("transaction", "abort", ID, "-y", peers=peer).out
    assert "Still to be undone" in out and "node2: directory /b stays marked (no answer)" in out
    assert f"gd2 transaction forget {ID}" in out
    assert peer.seen[0].method == "POST"


def test_forget_drops_the_leftovers_of_a_finished_command(gd2, peer):
    peer.answers[f"GET /v1/transactions/{ID}"] = (200, info("failed", **{"left-undone": LEFT}))
    peer.answers[f"POST /v1/transactions/{ID}/forget"] = (204, None)
    result = gd2("transaction", "forget", ID, peers=peer)
    assert (result.code, peer.seen[-1].target) == (0, f"/v1/transactions/{ID}/forget")
    assert "success" in result.out


def test_cluster_status_shows_locks_and_stuck_transactions(gd2, peer):
    lock = {
        "name": "volume/v1",
        "age-s": 125.0,
        "owner": "volume-create of r",
        "transaction": ID,
        "command": "c",
        "since": 1.0,
    }
    peer.answers["GET /v1/cluster/status"] = (
        200,
        cluster_status(locks=[lock], transactions=[ID], leftovers=[f"{PEER_2}/x"]),
    )
    peer.answers["GET /v1/peers"] = (200, [peer_info()])
    peer.answers["GET /v1/volumes"] = (200, [])
    peer.answers["GET /v1/transactions"] = (200, [info(), info("failed", **{"left-undone": LEFT})])
    out = gd2("cluster", "status", peers=peer).out
    assert "volume/v1, for 125 s by volume-create of r" in out
    assert "Unfinished: 1" in out and "Leftovers: 1" in out
