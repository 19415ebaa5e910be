"""The daemon loads only what it uses, because every import costs each peer memory and startup time."""

import asyncio
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from gd2raft.certificates.service_tls import DIRECTORY, ServiceTls, Shown

pytestmark = pytest.mark.fast

# of this test run
OWN_ADDRESS = f"127.{os.getpid() >> 16 & 255}.{os.getpid() >> 8 & 255}.{os.getpid() & 255 | 2}"

UP = """
import gc, os, signal, sys, threading, time
from gd2raft.main import main
def stop_when_up():
    end = time.monotonic() + 60
    while not (gc.isenabled() and gc.get_freeze_count()) and time.monotonic() < end:
        time.sleep(0.02)
    print("collects", gc.isenabled(), gc.get_freeze_count() > 0, flush=True)
    os.kill(os.getpid(), signal.SIGTERM)
gc.disable()
threading.Thread(target=stop_when_up).start()
sys.exit(main(sys.argv[1:]))
"""

PROGRAM = """
import sys
from gd2raft.main import main
status = main(sys.argv[1:])
from gd2raft.daemon.registry import registry
registry()  # A start that succeeds also loads the features.
print(status, *sorted({name.partition(".")[0] for name in sys.modules} | {name for name in sys.modules if name.startswith(("aiohttp.", "gd2raft."))}))
"""


def test_a_starting_daemon_loads_no_library_for_unused_features(tmp_path: Path) -> None:
    """A state directory that cannot be created stops the daemon after its imports."""
    (tmp_path / "state").write_text("a file, not a directory")
    words = [
        "--localstatedir",
        tmp_path / "state",
        "--rundir",
        tmp_path / "run",
        "--logdir",
        tmp_path / "log",
        "--logfile",
        "gd2.log",
    ]
    done = subprocess.run(
        [sys.executable, "-c", PROGRAM, *words], capture_output=True, text=True, timeout=60
    )
    status, *loaded = done.stdout.split()
    assert status == "1", done.stderr
    assert "cannot create directory" in done.stderr
    assert done.returncode == 0, done.stderr
    assert {"aiohttp", "aiohttp.web", "pysyncobj", "gd2raft.daemon.daemon"} <= set(loaded)
    unused = {
        "apprise",
        "rich",
        "cryptography",
        "requests",
        "pytest",
        "click",
        "jinja2",
        "psutil",
        "gd2raft.store.etcd",
    }
    assert not unused & set(loaded)


def test_a_running_daemon_collects_garbage_but_skips_objects_from_startup(
    tmp_path: Path,
) -> None:
    """It collects no garbage during startup."""
    words = [
        "--localstatedir",
        tmp_path / "state",
        "--rundir",
        tmp_path / "run",
        "--logdir",
        tmp_path / "log",
        "--logfile",
        "-",
    ]
    words += ["--peeraddress", f"{OWN_ADDRESS}:24008", "--clientaddress", f"{OWN_ADDRESS}:24007"]
    words += ["--hooksdir", tmp_path / "hooks", "--glusterdsocket="]
    done = subprocess.run(
        [sys.executable, "-c", UP, *words], capture_output=True, text=True, timeout=90
    )
    assert (done.returncode, done.stdout) == (0, "collects True True\n"), done.stderr


HTTPS = """
import gd2raft.daemon.lean_imports
import asyncio, ssl, sys, aiohttp
from gd2raft.daemon import event_loop
async def answer(reader, writer):
    await reader.readuntil(b"\\r\\n\\r\\n")
    writer.write(b"HTTP/1.1 204 No Content\\r\\nConnection: close\\r\\n\\r\\n")
async def request_twice():
    own = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    own.load_cert_chain(sys.argv[1])
    server = await asyncio.start_server(answer, "127.0.0.1", 0, ssl=own)
    for _ in range(2):
        try:
            async with aiohttp.request("GET", f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}/") as reply:
                print(reply.status)
        except aiohttp.ClientConnectorCertificateError:
            print("untrusted")
print(aiohttp.connector._SSL_CONTEXT_VERIFIED.cert_store_stats()["x509"])
event_loop.run(request_twice())
"""


@pytest.mark.parametrize(("trusted", "result"), [("own", "204"), ("other", "untrusted")])
def test_the_systems_authorities_are_read_for_the_first_https_request(
    tmp_path: Path, trusted: str, result: str
) -> None:
    for name in ("own", "other"):
        shown = Shown(name, (name, "secret"), "peer", ("node1", "127.0.0.1"))
        asyncio.run(ServiceTls(tmp_path / name, lambda shown=shown: shown, time.time).renew())  # type: ignore[misc]
    done = subprocess.run(
        [sys.executable, "-c", HTTPS, tmp_path / "own" / DIRECTORY / "own.pem"],
        env=os.environ | {"SSL_CERT_FILE": str(tmp_path / trusted / DIRECTORY / "ca.pem")},
        capture_output=True,
        text=True,
        timeout=90,
    )
    assert done.stdout.split() == ["0", result, result], done.stderr
