"""A wheel and a git URL install with pip, and run the main job. The tests need PyPI."""

import sys
from pathlib import Path

import pytest
from deploy_machines import DEPLOY, ROOT
from package_kit import DISK_BYTES, main_job, run
from systemd_machine import systemd_machine, why_not

pytestmark = [pytest.mark.real, pytest.mark.long, pytest.mark.timeout(1200)]


@pytest.mark.parametrize("source", ["wheel", "git"])
def test_an_installation_with_pip_runs_the_main_job(tmp_path: Path, source: str) -> None:
    if why := why_not():
        pytest.skip(why)
    venv = tmp_path / "venv"
    run(sys.executable, "-m", "venv", venv)
    wanted: str | Path = f"git+{ROOT.as_uri()}"
    if source == "wheel":
        run(venv / "bin/pip", "wheel", "--no-deps", "--wheel-dir", tmp_path, ROOT)
        (wanted,) = tmp_path.glob("*.whl")
    run(venv / "bin/pip", "install", wanted)
    with systemd_machine(DISK_BYTES) as machine:
        machine.done("mkfs.xfs -q /dev/sdb && mkdir /bricks && mount -o wsync /dev/sdb /bricks")
        # The machine does not see the test's directory, and the scripts in venv name their own path.
        machine.done(f"mkdir -p {venv}")
        run("cp", "-aT", venv, machine.path(str(venv)))
        main_job(
            machine,
            f"ln -s {venv} /opt/gd2raft && ln -s {venv}/bin/gd2* /usr/local/bin"
            f" && cp {DEPLOY}/package/systemd/*.service /etc/systemd/system"
            " && systemctl daemon-reload && systemctl start gd2raft",
        )
