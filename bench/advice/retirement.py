"""A disk that still works is retired while another server is switched off.

The administrator types what `DISK_FAILING` advises. Whether that is carried out, postponed or
refused, clients must keep their files, and the disk must be free once the server has returned.
"""

import time
from collections.abc import Iterator

from bench.advice.faults import UNNOTICED
from bench.advice.follower import DeadEnd, Harmful
from bench.advice.lab import SPARE_DISK, Lab
from bench.advice.scenes import SETTLE_S, Plain
from bench.integrity.disks import BRICKS
from bench.rig.waiting import NotDone, wait_for

FAULT = "retired-during-outage"
SCENES = ("plain", "dispersed", "sized", "sized-distribute")
RETIRED, ABSENT = 0, 1
WATCH_S = 25.0
"""How long the daemon gets to move the brick during the outage."""


def retire_during_outage(lab: Lab, spare: str) -> Iterator[str]:
    host, reader = lab.hosts[RETIRED].name, Plain(lab)
    old = next(brick for brick in _bricks(lab) if brick.startswith(f"{host}:"))
    lab.add_spare_disk(RETIRED)
    if is_on_device := "/mounts/" in old:
        lab.gd2("device", "add", host, SPARE_DISK, "provisioner", "loop")
        retire = ["device", "set", f"{host}:{BRICKS}", "failed"]
    else:
        retire = ["volume", "replace-brick", "v", old, f"{host}:{SPARE_DISK}/v", "commit"]

    lab.power_off(ABSENT)
    wait_for("the pool has noticed the outage", lambda: _is_offline_recorded(lab), every=1.0)
    if not (files := reader.read("v")):
        raise NotDone("the outage alone has stopped the volume")
    was_refused = bool(lab.type(retire).returncode)
    deadline = time.monotonic() + WATCH_S
    while not was_refused and old in _bricks(lab) and time.monotonic() < deadline:
        time.sleep(1.0)
    if reader.read("v") != files:
        raise Harmful("a new mount cannot read the files after a working disk was retired")

    lab.insert_old_disk(ABSENT, ABSENT)
    lab.power_on(ABSENT)
    yield UNNOTICED
    if was_refused:
        if (again := lab.type(retire)).returncode:
            raise DeadEnd(f"the disk cannot be retired in the healthy pool: {again.stderr}")
        yield UNNOTICED
    if old in _bricks(lab):
        raise DeadEnd("the pool is healthy, but the retired disk still has its brick")
    if is_on_device:
        wait_for("the old brick is released", lambda: not _keeps_bricks(lab), SETTLE_S, every=1.0)


def _bricks(lab: Lab) -> list[str]:
    subvols = lab.get("/v1/volumes/v")["subvols"]
    return [f"{brick['host']}:{brick['path']}" for each in subvols for brick in each["bricks"]]


def _is_offline_recorded(lab: Lab) -> bool:
    health = lab.health() or {"findings": []}
    return any(f["code"] == "PEER_OFFLINE" and f["since-exact"] for f in health["findings"])


def _keeps_bricks(lab: Lab) -> bool:
    return any(brick.get("kept") for each in lab.get("/v1/devices") for brick in each["bricks"])
