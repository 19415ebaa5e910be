"""reboot.yml and upgrade.yml choose their steps in a real pool with zones.

Ansible runs on this machine, with a copy of the role in which the reboot and the installation only
record their step. tests/deploy/test_playbook.py runs the real ones.
"""

import json
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from kit.peer import BIN
from kit.pool import MakePool, Pool

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

ROOT = Path(__file__).parents[2]
DEPLOY = ROOT / "docs/deploy"
PLAY_S = 300
ZONES = {"n1": "a", "n2": "b", "n3": "wait", "n4": "wait"}
RECORD = """
- name: Record the step with the peers that are in maintenance
  ansible.builtin.shell: >-
    echo '{{ ansible_play_batch | join(",") }}'
    $({{ gd2raft_gd2 }} peer list | grep -c maintenance) >> {{ playbook_dir }}/steps
  run_once: true
"""

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(4 * PLAY_S)]


def copy_playbooks(pool: Pool, directory: Path) -> None:
    shutil.copytree(DEPLOY, directory)
    for name in ("reboot.yml", "main.yml"):
        (directory / "roles/gd2raft/tasks" / name).write_text(RECORD)
    hosts = {}
    for name, peer in zip(ZONES, pool.peers, strict=True):
        endpoint = f"http://{peer.address}:{CLIENT_PORT}"
        gd2 = [BIN / "gd2", "--endpoints", endpoint, "--secret-file", peer.state / "auth"]
        (directory / name).write_text(f'#!/bin/sh\nexec {shlex.join(map(str, gd2))} "$@"\n')
        (directory / name).chmod(0o755)
        hosts[name] = {"ansible_connection": "local", "ansible_python_interpreter": sys.executable}
    (directory / "inventory.json").write_text(json.dumps({"gd2raft_peers": {"hosts": hosts}}))


def steps_of(directory: Path, playbook: str, *words: str) -> list[str]:
    variables = {
        "ansible_become": False,
        "gd2raft_gd2": f"{directory}/{{{{ inventory_hostname }}}}",
        "gd2raft_bundle": str(directory / "README.md"),
        "gd2raft_marker": str(directory / "absent"),
    }
    (directory / "variables.json").write_text(json.dumps(variables))
    (directory / "steps").write_text("")
    command = [ROOT / ".dev/ansible/bin/ansible-playbook", playbook, "-i", "inventory.json"]
    done = subprocess.run(
        [*command, "-e", "@variables.json", *words],
        cwd=directory,
        env=os.environ | {"ANSIBLE_HOME": str(directory), "ANSIBLE_PIPELINING": "1"},
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        timeout=PLAY_S,
    )
    assert done.returncode == 0, done.stdout[-4000:] + done.stderr[-2000:]
    return (directory / "steps").read_text().splitlines()


def test_a_zone_is_one_step_unless_the_pool_cannot_spare_it(
    make_pool: MakePool, tmp_path: Path
) -> None:
    install = [ROOT / "dev", "ansible", "ansible-playbook", "--version"]
    subprocess.run(install, check=True, capture_output=True, timeout=PLAY_S)
    pool = make_pool(4).start().form()
    first = pool[0]
    for peer, zone in zip(pool.peers, ZONES.values(), strict=True):
        first.gd2_done("peer", "edit", peer.address, "zone", zone)
    until(lambda: all(zone["voters"] == 1 for zone in first.get("/v1/zones")), "even voters", 60)
    directory = tmp_path / "deploy"
    copy_playbooks(pool, directory)

    others = ("--limit", "n2,n3,n4")
    pool.made("even", replica=3, peers=[0, 1, 2])
    assert steps_of(directory, "reboot.yml", *others) == ["n2 1", "n3,n4 2"]

    pool.made("uneven", replica=3, peers=[0, 2, 3])
    assert steps_of(directory, "reboot.yml", *others) == ["n2 1", "n3 1", "n4 1"]

    # The daemons of the zone can restart together, despite an old warning about another peer.
    first.gd2_done("volume", "reset-brick", "uneven", first.brick("uneven"), "start")
    until(lambda: "BRICK_OFFLINE" in first.gd2("health").out, "the pool has a warning")
    assert steps_of(directory, "upgrade.yml", *others) == ["n2 1", "n3,n4 2"]
    assert not any(peer["in-maintenance"] for peer in first.peers())
