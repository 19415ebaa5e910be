"""Crashes that the daemon records, and what an administrator does after the automatic check."""

import json
import re
import shlex
from pathlib import Path
from typing import Any

from bench.rig.waiting import until
from gd2raft.gluster import crash_note
from kit.backups import power_off
from kit.peer import Peer


def crash(peer: Peer) -> None:
    note = peer.state / crash_note.FILE
    until(note.exists, "the daemon has noted the machine's boot")
    power_off(peer)
    note.write_text(json.dumps({"boot": "the boot before the power cut"}))


def is_settled(brick: Path) -> bool:
    listed = (brick / ".glusterfs/indices").glob("*/*")
    return all(each.name.startswith(("xattrop-", "dirty-")) for each in listed)


def automatic_result(peer: Peer, volume: str) -> dict[str, Any]:
    def ended() -> Any:
        report = peer.get(f"/v1/volumes/{volume}/check")
        return report["cause"] and not report["due"] and report

    return until(ended, "the automatic check has ended", 180, every=0.3)


def follow_advice(peer: Peer, volume: str) -> None:
    """Run the commands that the problems name, exactly as they are printed."""
    for _ in range(20):
        if not (problems := peer.get(f"/v1/volumes/{volume}/check")["problems"]):
            return
        named = [
            command for each in problems for command in re.findall("`gd2 (.*?)`", each["plan"])
        ]
        words = shlex.split(named[0]) if named else ["volume", "repair", volume]
        assert "BRICK" not in words, problems
        peer.gd2("-y", *words, "--wait")
    raise AssertionError(f"the advice does not settle {problems}")


def repair_events(peer: Peer, volume: str) -> list[str]:
    events = (each for each in peer.get("/v1/events") if each["data"].get("volume") == volume)
    return [event["text"] for event in events if event["name"] == "REPAIR_FINISHED"]
