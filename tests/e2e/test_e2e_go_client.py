"""A Go client that is generated as docs/scripting.md says reads every reply of a real daemon.

GD2_OPENAPI_GENERATOR names the jar of openapi-generator-cli, which is not one of our dependencies.
"""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
from docs_console import ROOT
from kit.pool import MakePool

from bench.rig.rest import CLIENT_PORT
from bench.rig.waiting import until

GENERATOR = os.environ.get("GD2_OPENAPI_GENERATOR", "")
pytestmark = [
    pytest.mark.real,
    pytest.mark.long,
    pytest.mark.timeout(1200),
    pytest.mark.skipif(
        not (GENERATOR and shutil.which("go") and shutil.which("java")),
        reason="needs Go, Java and the jar of openapi-generator-cli in GD2_OPENAPI_GENERATOR",
    ),
]
LIFE_CYCLE = ("dry run", "create", "start", "set", "plan", "stop", "delete", "ClusterStatus")


def built(directory: Path, document: dict[str, Any]) -> Path:
    (directory / "openapi.json").write_text(json.dumps(document))
    (documented,) = re.findall(r"^java -jar .*", (ROOT / "docs/scripting.md").read_text(), re.M)
    words = documented.replace("openapi-generator-cli.jar", GENERATOR).split()
    subprocess.run(words, cwd=directory, check=True, stdout=subprocess.DEVNULL)
    (program := directory / "client/program").mkdir()
    shutil.copy(Path(__file__).with_name("go_client.go"), program)
    subprocess.run(["go", "build", "-mod=mod", "-o", "run", "."], cwd=program, check=True)
    return program / "run"


def reads_of(document: dict[str, Any], values: dict[str, str]) -> dict[str, list[str]]:
    """Return the Go name of each GET route that answers in JSON, with the values of its path."""
    found = {}
    for methods in document["paths"].values():
        operation = methods.get("get", {})
        if "application/json" not in operation.get("responses", {}).get("200", {}).get(
            "content", {}
        ):
            continue
        name = "".join(word.capitalize() for word in operation["operationId"].split("-"))
        fields = (each for each in operation["parameters"] if each["in"] == "path")
        found[name] = [
            each["schema"].get("enum", [values.get(each["name"], "none")])[0] for each in fields
        ]
    return found


def test_the_client_takes_a_volume_through_its_life_and_reads_every_route(
    make_pool: MakePool, tmp_path: Path
) -> None:
    pool = make_pool(1).start()
    peer = pool[0]
    pool.made("data", peers=(0, 0), replica=2)
    peer.gd2_done("volume", "check", "data", "--wait")
    peer.gd2_done("volume", "profile", "data", "start")
    peer.gd2_done("user", "add", "ann", "role", "admin")
    token = peer.gd2_done("token", "create", "ann").out.strip()
    until((peer.state / "tls/services/made.json").exists, "the peer has a certificate")
    document = peer.get("/openapi.json")
    reads = reads_of(document, {"volume": "data", "peer": peer.id, "user": "ann"})
    (tmp_path / "reads.json").write_text(json.dumps(reads))

    server = f"https://{peer.address}:{CLIENT_PORT}"
    files = (tmp_path / "reads.json", peer.state / "tls/services/ca.pem")
    done = peer.machine.run(
        [built(tmp_path, document), server, token, peer.brick("made"), *files], 300
    )
    assert done.returncode == 0, done.stderr
    replies = {
        name: (status, why) for name, status, why in map(json.loads, done.stdout.splitlines())
    }
    print(
        f"{len(replies)} replies, {sum(status < 300 for status, _ in replies.values())} successes"
    )
    assert {name: why for name, (_, why) in replies.items() if why} == {}
    assert [name for name in LIFE_CYCLE if replies[name][0] >= 300] == []
    assert replies.keys() >= reads.keys() and list(peer.volumes()) == ["data"]
