"""`bench openapi`: fails if REST differs from /openapi.json or /openapi-heketi.json.

schemathesis is not a dependency, so the user installs it and passes its path (see
docs/design/compatibility-tests.md). The daemon gets generated requests, so it runs in its own network, with a
file system that is read-only except for its own directory.
"""

import argparse
import json
import os
import re
import shutil
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.common import arguments, report
from bench.rig import ours
from bench.rig.namespaces import Rig, RigError, why_not
from bench.rig.ours import Peer
from bench.rig.rest import CLIENT_PORT, RestFailed, request_once
from bench.rig.waiting import NotDone, wait_for

HERE = Path(__file__).parent
DOCUMENTS = {"v1": ("/openapi.json", "gd2"), "heketi": ("/openapi-heketi.json", "admin")}
"""The path of each document, and the issuer of its tokens."""
PARENT = "/var/tmp"
"""The parent of the run's directory. The daemon has a private /tmp, because bricks write there."""
READ_ONLY = 'mount --bind "$1" "$1" && mount -t tmpfs tmpfs /tmp && mount -o remount,bind,ro / && shift && exec "$@"'
RUN_S = 3600.0
VOLUMES = ("placed", "named", "idle")
DEVICE_BYTES, VOLUME_BYTES = 8 << 30, 1 << 30
SHOWN_CHARS_MAX = 100_000


class Found(NamedTuple):
    """`output` is everything that schemathesis printed."""

    document: str
    operations: int
    cases: int
    findings: int
    seconds: float
    output: str


def main(words: list[str]) -> int:
    options = _options(words)
    if reason := why_not() or ours.why_not():
        print(f"bench openapi: can't run: {reason}", file=sys.stderr)
        return 2
    directory = Path(tempfile.mkdtemp(prefix="bench-openapi-", dir=PARENT))
    try:
        found = check(options, directory)
    except (NotDone, RigError, RestFailed, OSError) as error:
        print(
            f"bench openapi: {type(error).__name__}: {error}\n  what is left: {directory}",
            file=sys.stderr,
        )
        return 1
    shutil.rmtree(directory, ignore_errors=True)
    rows = [["", "operations", "cases", "findings", "seconds"]]
    rows += [
        [
            each.document,
            str(each.operations),
            str(each.cases),
            str(each.findings),
            f"{each.seconds:.0f}",
        ]
        for each in found
    ]
    report.show(rows)
    for each in found:
        if each.findings:
            print(f"\n{each.document}:\n{each.output[-SHOWN_CHARS_MAX:]}", file=sys.stderr)
    if options.json:
        summary = {each.document: each._asdict() | {"output": ""} for each in found}
        print(
            json.dumps(
                {
                    "name": "openapi",
                    "seed": options.seed,
                    "findings": sum(each.findings for each in found),
                    **summary,
                }
            )
        )
    return 1 if any(each.findings for each in found) else 0


def _options(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="bench openapi",
        description="schemathesis on both descriptions of REST, against a daemon",
    )
    parser.add_argument(
        "--schemathesis",
        type=Path,
        required=True,
        help="the program, in a Python environment of its own (pip install schemathesis)",
    )
    parser.add_argument(
        "--examples",
        type=arguments.count,
        default=20,
        help="of each operation at most, beside the systematic ones (default %(default)s)",
    )
    parser.add_argument(
        "--phases",
        default="examples,coverage,fuzzing,stateful",
        help="of schemathesis (default %(default)s)",
    )
    parser.add_argument("--only", choices=tuple(DOCUMENTS), help="this description only")
    arguments.seed(parser, "of the examples")
    arguments.output(parser, docs="")
    options = parser.parse_args(words)
    options.schemathesis = options.schemathesis.absolute()
    if not os.access(options.schemathesis, os.X_OK):
        parser.error(
            f"--schemathesis: {options.schemathesis} is no program: python3 -m venv DIR && DIR/bin/pip install schemathesis"
        )
    return options


def check(options: argparse.Namespace, directory: Path) -> list[Found]:
    with Rig(1, directory=directory, keep=True) as rig:
        peer = Peer(rig.hosts[0])
        read_only: list[str | Path] = ["bash", "-c", READ_ONLY, "bash", peer.host.directory]
        peer.program[:0] = ["unshare", "--mount", "--propagation", "private", *read_only]
        peer.start().ready()
        names = fill(peer)
        found = [
            of_document(options, peer, name, names)
            for name in DOCUMENTS
            if options.only in (None, name)
        ]
        peer.ready()
        peer.close()
    return found


def fill(peer: Peer) -> dict[str, Sequence[str]]:
    """Create a device and three volumes, and return their names by path parameter.

    `placed` is on the device and `named` is on a directory. Both are started, and `idle` is not.
    """
    device, directories = (
        peer.directory / "disk",
        [peer.directory / name for name in ("b1", "b2", "b3")],
    )
    for directory in (device, *directories):
        directory.mkdir()
    made = peer.call(
        "POST",
        "/v1/devices/" + peer.id,
        {"device": str(device), "provisioner": "loop", "size": DEVICE_BYTES},
    )
    peer.call("POST", "/v1/volumes", {"name": "placed", "size": VOLUME_BYTES})
    for name, used in (("named", directories[:1]), ("idle", directories[1:])):
        bricks = [f"{peer.host.address}:{directory}" for directory in used]
        peer.call("POST", "/v1/volumes", {"name": name, "bricks": bricks, "force": True})
    for name in ("placed", "named"):
        peer.call("POST", f"/v1/volumes/{name}/start")
    return {"volume": VOLUMES, "peer": (peer.id,), "device": (made["id"],)}


def of_document(
    options: argparse.Namespace, peer: Peer, name: str, names: Mapping[str, Sequence[str]]
) -> Found:
    path, issuer = DOCUMENTS[name]
    document = peer.host.directory / f"{name}.json"
    document.write_bytes(with_examples(described(peer, path), names))
    settings = {
        "SCHEMATHESIS_HOOKS": "token_hook",
        "PYTHONPATH": HERE,
        "GD2_SECRET_FILE": peer.state / "auth",
        "GD2_ISSUER": issuer,
    }
    words: list[str | Path] = [
        *("env", *(f"{key}={value}" for key, value in settings.items())),
        *(options.schemathesis, "--config-file", HERE / f"{name}.toml", "run", document),
        *(
            "--url",
            f"http://{peer.host.address}:{CLIENT_PORT}",
            "--max-examples",
            str(options.examples),
            "--seed",
            str(options.seed),
        ),
        *(
            "--phases",
            options.phases,
            "--generation-database",
            "none",
            "--request-timeout",
            "60",
            "--continue-on-failure",
            "--suppress-health-check",
            "filter_too_much",  # it makes names with slashes, and throws them away
            "--no-color",
            "--warnings",
            "off",
        ),
    ]
    began, log = time.monotonic(), f"{name}.log"
    process = peer.host.popen(words, log=log, cwd=peer.host.directory)
    wait_for(f"schemathesis ends on {name}", lambda: process.poll() is not None, RUN_S, every=0.5)
    output = (peer.host.directory / log).read_text(errors="replace")
    return Found(name, *counts(output, process.returncode), time.monotonic() - began, output)


def described(peer: Peer, path: str) -> bytes:
    """Fetch the description from the daemon, with a token because it is not public."""
    return request_once(peer.host, peer.state, "GET", path)


def with_examples(described: bytes, names: Mapping[str, Sequence[str]]) -> bytes:
    """Add existing `names` as examples of path parameters, since generated names find nothing.

    heketi's /admin is removed. Once `readonly` is set there, every change returns 503, and nothing
    else would be tested.
    """
    document = json.loads(described)
    document["paths"].pop("/admin", None)
    for path in document["paths"].values():
        for operation in path.values():
            for parameter in operation.get("parameters", ()):
                if parameter["in"] == "path" and parameter["name"] in names:
                    parameter["schema"]["examples"] = list(names[parameter["name"]])
    return json.dumps(document).encode()


def counts(output: str, code: int) -> tuple[int, int, int]:
    """Parse (operations, cases, findings) from schemathesis's output.

    Its own errors count as findings. Raises NotDone if it tested nothing.
    """
    tested, generated = (
        re.search(pattern, output) for pattern in (r"Tested: (\d+)", r"(\d+) generated")
    )
    if tested is None or generated is None:
        raise NotDone(f"schemathesis ended with {code}: {output.strip()[-800:]}")
    found = sum(int(number) for number in re.findall(r"(?:found |Error: )(\d+)", output))
    return int(tested[1]), int(generated[1]), found or (1 if code else 0)
