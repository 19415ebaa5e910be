"""What depends on the interpreter that the package carries: TLS, workers, gsyncd and extensions.

Commands and services on the machine get no environment from the test. An SSL_CERT_FILE of the test
would hide an interpreter that trusts no CA.
"""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path

import built_packages
import pytest
from deploy_machines import ROOT
from package_kit import WAIT_S, extension_wheel, machine_with
from systemd_machine import HERE, SystemdMachine, why_not

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(600), pytest.mark.xdist_group("carried")]

PYTHON = "/usr/lib/gd2raft/bin/python3"
RHEL_STORE = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
RECEIVER = """
import http.server, ssl
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        with open("received", "ab") as file:
            file.write(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.send_response(200)
        self.end_headers()
    do_GET = do_POST
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("own.crt", "own.key")
server = http.server.HTTPServer(("127.0.0.1", 8443), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
open("received", "w").close()
server.serve_forever()
"""


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[SystemdMachine]:
    if why := why_not():
        pytest.skip(why)
    with machine_with(built_packages.debian_package(tmp_path_factory)) as made:
        made.done("PYTHONHOME=/usr dpkg --install now.deb")
        yield made


def mounted(machine: SystemdMachine, name: str) -> str:
    machine.done(f"mkdir -p /srv/{name} && mount -t glusterfs peer1:/{name} /srv/{name}")
    return f"/srv/{name}"


def create(machine: SystemdMachine, name: str) -> None:
    machine.done(f"gd2 volume create {name} peer1:/bricks/{name} && gd2 volume start {name}")


def test_the_tree_is_complete_and_has_nothing_of_the_build_machine(machine: SystemdMachine) -> None:
    assert machine.type(f"grep -rlF {ROOT}/ /usr/lib/gd2raft").out == ""
    assert machine.done("find /usr/lib/gd2raft -name 'libgcc*' -o -name '*tkinter*'") == ""
    machine.done("cd /usr/lib/gd2raft/share/licenses && ls python/LICENSE openssl/LICENSE.txt")
    machine.done(f"{PYTHON} -c 'import sqlite3, zoneinfo; zoneinfo.ZoneInfo(\"Europe/Paris\")'")
    assert machine.done(f"{PYTHON} -c 'import site; print(site.ENABLE_USER_SITE)'") == "False"
    imports = machine.done(f"{PYTHON} -v -c 'import gd2raft.daemon.daemon'")
    assert "daemon.cpython-315.pyc matches" in imports and "bytecode is stale" not in imports


def test_a_webhook_reaches_a_server_that_only_the_systems_store_trusts(
    machine: SystemdMachine,
) -> None:
    machine.done(
        "openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=own -keyout own.key -out own.crt"
        " -addext subjectAltName=IP:127.0.0.1"
    )
    machine.path(f"{HERE}/receiver.py").write_text(RECEIVER)
    machine.done("systemd-run --same-dir /usr/bin/python3 receiver.py")
    received = machine.path(f"{HERE}/received")
    until(received.exists, "the receiver listens", WAIT_S)
    machine.done("gd2 alert add jsons://127.0.0.1:8443")
    fetch = f"{PYTHON} -c 'import urllib.request as r; r.urlopen(\"https://127.0.0.1:8443\")'"

    def is_trusted() -> bool:
        received.write_text("")
        is_sent = machine.type("gd2 alert test").code == 0
        assert is_sent == bool(received.read_text()) == (machine.type(fetch).code == 0)
        return is_sent

    assert not is_trusted()
    machine.done(f"SSL_CERT_FILE=own.crt {fetch}")
    machine.done(f"install -D own.crt {RHEL_STORE}")
    assert is_trusted()
    machine.done(f"rm {RHEL_STORE} && cp own.crt /usr/local/share/ca-certificates")
    machine.done("update-ca-certificates")
    assert is_trusted()


def test_pythonhome_is_ignored_and_pythonpath_is_not(machine: SystemdMachine) -> None:
    """The fixture has installed the package with PYTHONHOME, too."""
    assert machine.done("systemctl is-enabled gd2raft") == "enabled"
    machine.done("PYTHONHOME=/usr gd2 peer status")
    machine.done("mkdir site")
    machine.path(f"{HERE}/site/sitecustomize.py").write_text(
        "import atexit\natexit.register(lambda: print('name:', open('/proc/self/comm').read()))\n"
    )
    printed = machine.done("PYTHONHOME=/usr PYTHONPATH=site gd2 --version")
    assert printed.splitlines()[-1] == "name: gd2"


def test_a_hook_inherits_nothing_from_the_interpreter(machine: SystemdMachine) -> None:
    hook = "/var/lib/glusterd/hooks/1/create/pre/S10environment.sh"
    machine.done(f"install -D /dev/stdin {hook} <<< $'#!/bin/sh\\nenv > {HERE}/environment'")
    machine.done(f"gd2 volume create hooked peer1:/bricks/hooked && rm {hook}")
    variables = machine.done("cat environment").splitlines()
    assert any(line.startswith("PATH=") for line in variables)
    prefixes = ("PYTHON", "SSL_", "OPENSSL", "LD_", "CURL_")
    assert [v for v in variables if v.startswith(prefixes) or "/usr/lib/gd2raft" in v] == []


def test_the_careful_mover_moves_the_files_of_a_volume_with_tls(machine: SystemdMachine) -> None:
    """The mover loads the system's libgfapi, which then uses the carried OpenSSL."""
    machine.done(
        "gd2 -y volume create secure replica 2 peer1:/bricks/secure{1,2} force accept-split-brain"
    )
    machine.done("gd2 -y volume tls secure on && gd2 volume start secure")
    machine.done("gd2 volume set secure user.careful-migration on")
    assert machine.done("gd2 volume get secure server.ssl").split()[-1] == "on"
    mount = mounted(machine, "secure")
    machine.done(f"for n in $(seq 30); do echo $n > {mount}/$n; done && umount {mount}")
    machine.done("gd2 -y volume add-brick secure peer1:/bricks/secure{3,4} force")
    machine.done("gd2 -y volume rebalance secure start force")
    status = "gd2 volume rebalance secure status"
    until(lambda: "in progress" not in machine.done(status), "the job ends", 3 * WAIT_S)
    assert "completed" in machine.done(status) and "mover: careful" in machine.done(status)
    assert machine.done("find /bricks/secure3 -maxdepth 1 -type f -size +0")
    mounted(machine, "secure")
    assert machine.done(f"cd {mount} && cat $(seq 30)") == machine.done("seq 30")
    machine.done(f"umount {mount} && gd2 -y volume stop secure")


def test_geo_replication_runs_in_the_systems_python(machine: SystemdMachine) -> None:
    machine.done("ssh-keygen -A && mkdir -p /run/sshd && systemd-run /usr/sbin/sshd -D")
    machine.done("rm -f /run/nologin")
    for name in ("primary", "secondary"):
        create(machine, name)
    machine.done(f"echo text > {mounted(machine, 'primary')}/file")
    token = json.loads(machine.done("gd2 --json -y georep invite secondary"))["token"]
    machine.done(f"gd2 -y georep create primary {token}")
    copy = f"cat {mounted(machine, 'secondary')}/file"
    until(lambda: machine.type(copy).out == "text\n", "the file arrives", 2 * WAIT_S)
    machine.done("gd2 -y georep stop primary")


def test_an_extension_installs_with_the_carried_pip(
    machine: SystemdMachine, tmp_path: Path
) -> None:
    shutil.copy(extension_wheel(tmp_path), machine.path(HERE))
    machine.done(f"{PYTHON} -m pip install --no-deps ./gd2_label-*.whl")
    machine.done("systemctl restart gd2raft")
    create(machine, "labelled")
    assert "success" in machine.done("gd2 volume label labelled archive")
