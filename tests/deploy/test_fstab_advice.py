"""The role, the manual and the daemon agree on how to mount a brick's disk and a volume."""

import re
import shlex
import subprocess
from pathlib import Path

import jinja2
from deploy_machines import DEPLOY, ROOT

from gd2raft.core.monitoring.volumes.redundancy import XFS_FSTAB_OPTIONS
from gd2raft.core.options.protections import RESTRICTED_MOUNTS

ROLE = DEPLOY / "roles/gd2raft"


def options_in_manual(file_system: str) -> set[str]:
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    line = re.compile(rf" {file_system} +(\S+) +0 \d")
    return {options for page in pages for options in line.findall(page.read_text())}


def retry_unit(**mount: object) -> str:
    template = jinja2.Template((ROLE / "templates/mount.service.j2").read_text())
    return template.render(gd2raft_mount=mount)


def test_every_fstab_line_for_a_brick_has_the_same_options() -> None:
    (options,) = options_in_manual("xfs")
    assert options == XFS_FSTAB_OPTIONS
    assert {"wsync", "nofail"} <= set(options.split(","))
    assert f" xfs {options} 0 0" in (ROLE / "tasks/bricks.yml").read_text()


def test_every_fstab_line_for_a_volume_has_the_same_options() -> None:
    particular = r",(backup-volfile-servers=|x-systemd.requires=|x-mount.mkdir)[^,]*"
    (options,) = {re.sub(particular, "", each) for each in options_in_manual("glusterfs")}
    assert options == ",".join(("defaults,_netdev", *RESTRICTED_MOUNTS.restrictions))
    assert "'defaults,_netdev', gd2raft_needed" in (ROLE / "tasks/mount.yml").read_text()


def test_the_role_installs_the_manuals_unit_for_a_mount() -> None:
    unit = retry_unit(path="/mnt/data", services=["docker.service"])
    assert f"```ini\n{unit}\n```" in (ROOT / "docs/operate/clients.md").read_text()


def test_the_unit_fails_if_systemd_reports_a_failed_mount_as_started(tmp_path: Path) -> None:
    """systemd does that if mount.glusterfs exits before its dying client has unmounted."""
    (tmp_path / "systemctl").symlink_to("/bin/true")
    for path, succeeds in (("/proc", True), (tmp_path, False)):
        (command,) = re.findall("ExecStart=(.*)", retry_unit(path=path))
        done = subprocess.run(shlex.split(command), env={"PATH": f"{tmp_path}:/usr/bin:/bin"})
        assert (done.returncode == 0) == succeeds
