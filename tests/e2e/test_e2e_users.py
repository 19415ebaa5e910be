"""Every peer knows a user and that user's role, and the log records who ran a command."""

from pathlib import Path

import pytest
from kit.backups import back_up
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real


def test_a_user_created_on_one_peer_is_known_on_all_and_limited_by_the_role(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(2).start().form()
    pool[0].gd2_done("volume", "create", "v", pool[0].brick("v"), "force")
    shown = pool[0].gd2_done("user", "add", "ann", "role", "operator").out
    secret = tmp_path / "ann"
    secret.write_text(shown.splitlines()[1])
    ann = ("--user", "ann", "--secret-file", secret)
    until(
        lambda: pool[1].gd2(*ann, "volume", "list").out.strip() == "v", "the other peer knows ann"
    )
    pool[1].gd2_done(*ann, "volume", "start", "v")
    refused = pool[1].gd2(*ann, "volume", "delete", "v")
    assert refused.code == 1 and "it requires the role admin" in refused.err
    events = pool[0].gd2_done("--json", "events").out
    assert '"user":"ann"' in events and '"account":"ann"' in events
    pool[0].gd2_done("user", "add", "bob", "role", "viewer", "volume", "v")
    assert "user bob was added as viewer (for volume v)" in pool[0].gd2_done("events").out
    pool[0].gd2_done("user", "remove", "ann")
    assert pool[0].gd2(*ann, "volume", "list").code != 0
    for peer in pool:
        state = back_up(peer)
        for file in (f for f in state.rglob("*") if f.is_file()):
            assert secret.read_bytes() not in file.read_bytes(), f"{file} has the secret"
