"""Draws a series of jobs on one volume, while a program keeps files open and locked.

Each job leaves state on the bricks and in the clients, which only a later job can bring to light.
"""

import json
import random
import time

from bench.moves.scene import Scene
from bench.rig.waiting import wait_for

JOBS = 3
FIRST_SETS = 3
SETS_MAX = 4
FILES = 24
OPEN_FILES = 10
FILE_BYTES = 8 << 10
INTERRUPT_AFTER_S = 8.0, 16.0
"""A job on an idle machine changes its layouts and moves its files in this period."""
JOB_S = 900.0


def drawn(scene: Scene) -> None:
    draw = random.Random(scene.seed)
    scene.create(FIRST_SETS, mounts=1)
    paths = [f"d{number % 3}/f{number}" for number in range(FILES)]
    scene.programs.create(paths, FILE_BYTES)
    held = draw.sample(paths, OPEN_FILES)
    scene.programs.keep_open(held, locked=held[: draw.choice((0, 0, 2))])
    for job_index in range(JOBS):
        shrinks = len(scene.sets) >= FIRST_SETS and draw.random() < 0.55
        has_nothing_to_move = job_index == 0 and not shrinks
        if has_nothing_to_move or (len(scene.sets) < SETS_MAX and draw.random() < 0.25):
            _say(scene, "grow")
            scene.add_set()
        if shrinks:
            _shrink(scene, draw)
        else:
            _rebalance(scene, draw)
        # The other descriptors stay idle, so that their client learns nothing about the moves.
        scene.programs.append_to_open(draw.sample(held, 2))
    scene.programs.append_to_open(held)
    scene.programs.stop()
    scene.programs.use_all(scene.mount(scene.pool))
    _check(scene)


def _rebalance(scene: Scene, draw: random.Random) -> None:
    force = draw.choice(([], ["force"], ["force"]))
    is_interrupted = draw.random() < 0.2
    _say(scene, "rebalance", *force, "interrupted" if is_interrupted else "")
    scene.pool.gd2("volume", "rebalance", scene.volume, "start", *force)
    if is_interrupted:
        time.sleep(draw.uniform(*INTERRUPT_AFTER_S))
        # The job may have ended by itself.
        scene.pool.gd2("volume", "rebalance", scene.volume, "stop", check=False)
    _until_ended(scene, "rebalance")
    waited = scene.pool.gd2("volume", "rebalance", scene.volume, "status", "--wait", check=False)
    if waited.returncode and not is_interrupted:
        scene.wrong_reports.append(f"a rebalance has failed: {waited.stderr.strip()}")


def _shrink(scene: Scene, draw: random.Random) -> None:
    scene.sets.append(scene.sets.pop(draw.randrange(len(scene.sets))))  # The last set leaves.
    end = draw.choice(("interrupt", "stop", "stop", "commit", "commit"))
    _say(scene, "shrink and", end)
    removal = "volume", "remove-brick", scene.volume, *scene.sets[-1]
    scene.pool.gd2(*removal, "start")
    if end == "interrupt":
        time.sleep(draw.uniform(*INTERRUPT_AFTER_S))
    else:
        _until_ended(scene, "remove-brick")
    if end == "commit":
        waited = scene.pool.gd2(*removal, "status", "--wait", check=False)
        committed = scene.pool.gd2(*removal, "commit", check=False)
        if bool(waited.returncode) != bool(committed.returncode):
            scene.wrong_reports.append(
                f"--wait and commit disagree: {waited.stderr.strip()} {committed.stderr.strip()}"
            )
        if not committed.returncode:
            scene.sets.pop()
            scene.figures["commits"] = scene.figures.get("commits", 0) + 1
            return
    scene.pool.gd2(*removal, "stop")


def _until_ended(scene: Scene, kind: str) -> None:
    def has_ended() -> bool:
        job = scene.pool.rest("GET", f"/v1/volumes/{scene.volume}/{kind}")
        if not job or job["status"] == "in progress":
            return False
        for figure, field in (("moved files", "files"), ("files in use", "files-in-use")):
            scene.figures[figure] = scene.figures.get(figure, 0) + job[field]
        return True

    wait_for(f"the {kind} of {scene.volume} ends", has_ended, JOB_S, every=1.0)


def _check(scene: Scene) -> None:
    check = "volume", "check", scene.volume
    scene.pool.gd2(*check, "status", "--wait", check=False)  # An automatic one may be running.
    done = scene.pool.gd2("--json", *check, "--deep", "--wait", check=False)
    if done.returncode or json.loads(done.stdout)["result"] != "consistent":
        output = " ".join((done.stderr + done.stdout).split())
        scene.wrong_reports.append(f"the check is not clean: {output[:600]}")


def _say(scene: Scene, *words: str) -> None:
    print(f"    {scene.volume}, seed {scene.seed}:", *words, flush=True)
