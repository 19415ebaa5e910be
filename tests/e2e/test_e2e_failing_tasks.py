"""A background task that raises is logged, reported by health on every peer, and restarted."""

from pathlib import Path

import pytest
from kit.pool import MakePool

from bench.rig.waiting import until

pytestmark = pytest.mark.real

PLANT_BUGS = """
import os
from gd2raft import tasks
from gd2raft.daemon.controllers.key_rotation import PasswordRotation
from gd2raft.observe.events.notebook import Notebook

def plant(owner, name):
    original = getattr(owner, name)
    async def broken(*arguments):
        if os.path.exists({flag!r}):
            raise KeyError("planted secret")
        return await original(*arguments)
    setattr(owner, name, broken)

plant(PasswordRotation, "_reconcile")
plant(Notebook, "_run")
tasks.RESTART_FIRST_S = tasks.RESTART_MAX_S = 0.2
tasks.RECOVERED_AFTER_S = 2.0
"""


def test_a_controller_and_a_worker_that_raise_are_reported_until_they_work_again(
    make_pool: MakePool, tmp_path: Path
) -> None:
    flag = tmp_path / "broken"
    flag.touch()
    pool = make_pool(2)
    broken, other = pool.peers
    broken.planted_error = "planted secret"
    broken.altered(PLANT_BUGS.format(flag=str(flag)), after_imports=True)
    pool.start().form()

    def reported() -> str:
        findings = other.gd2("--json", "health").json["findings"]
        return " ".join(f["what"] for f in findings if f["code"] == "TASK_FAILING")

    both = "event recording (KeyError), volume password rotation (KeyError)"
    until(lambda: both in reported(), "the other peer reports both tasks")
    assert "planted secret" not in reported()
    assert not other.gd2("--json", "health").json["healthy"]
    assert "KeyError: " in broken.log.read_text()
    assert "LEADER_CHANGED" not in str(broken.get("/v1/events"))

    def listed() -> dict:
        (peer,) = other.gd2("--json", "worker", "list", broken.id).json
        return next(each for each in peer["workers"] if each["name"] == "event recording")

    assert (listed()["state"], listed()["last-error"]) == ("failing", "KeyError")
    print(table := other.gd2_done("worker", "list").out)
    assert table.count("KeyError") == table.count("event recording") == 2
    assert "planted secret" not in table
    assert other.gd2("worker", "list", "nobody").code == 4

    flag.unlink()
    until(lambda: not reported(), "both tasks have recovered")
    until(
        lambda: "LEADER_CHANGED" in str(broken.get("/v1/events")), "the waiting event is recorded"
    )
    assert (listed()["state"], listed()["last-error"]) == ("active", "KeyError")
    other.kill()
    table = broken.gd2_done("worker", "list").out
    assert table.count("event recording") == table.count("Cannot list the tasks of") == 1
