"""The role, the manual and the daemon agree on how to mount a brick's disk and a volume."""

from __future__ import annotations

import re

import jinja2
from deploy_machines import DEPLOY, ROOT

from gd2raft.core.monitoring.redundancy import XFS_FSTAB_OPTIONS

ROLE = DEPLOY / "roles/gd2raft"


def options_in_manual(file_system: str) -> set[str]:
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    line = re.compile(rf" {file_system} +(\S+) +0 \d")
    return {options for page in pages for options in line.findall(page.read_text())}


def test_every_fstab_line_for_a_brick_has_the_same_options() -> None:
    (options,) = options_in_manual("xfs")
    assert options == XFS_FSTAB_OPTIONS
    assert {"wsync", "nofail"} <= set(options.split(","))
    assert f" xfs {options} 0 0" in (ROLE / "tasks/bricks.yml").read_text()


def test_every_fstab_line_for_a_volume_has_the_same_options() -> None:
    particular = r",(backup-volfile-servers=|x-systemd.requires=|x-mount.mkdir)[^,]*"
    (options,) = {re.sub(particular, "", each) for each in options_in_manual("glusterfs")}
    assert f"'{options}'" in (ROLE / "tasks/mount.yml").read_text()


def test_the_role_installs_the_manuals_unit_for_a_mount() -> None:
    template = jinja2.Template((ROLE / "templates/mount.service.j2").read_text())
    unit = template.render(gd2raft_mount={"path": "/mnt/data", "services": ["docker.service"]})
    assert f"```ini\n{unit}\n```" in (ROOT / "docs/operate/clients.md").read_text()
