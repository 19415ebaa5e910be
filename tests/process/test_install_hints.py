"""The advice for a missing program fits the operating system."""

import pytest

from gd2raft.features.georep import tools
from gd2raft.process.packages import install_hint_for

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    ("os_release", "hint"),
    [
        ({"ID": "ubuntu", "ID_LIKE": "debian"}, "run `apt install glusterfs-client`"),
        ({"ID": "rocky", "ID_LIKE": "rhel centos fedora"}, "run `dnf install glusterfs-fuse`"),
        ({"ID": "fedora"}, "run `dnf install glusterfs-fuse`"),
        ({}, "install the package glusterfs-client (Debian) or glusterfs-fuse (RHEL)"),
    ],
)
def test_the_hint_names_the_systems_own_package(os_release: dict[str, str], hint: str) -> None:
    assert install_hint_for("glusterfs", os_release) == hint


def test_every_program_of_geo_replication_has_a_package() -> None:
    for program in (*tools.FOR_PRIMARY, *tools.FOR_SECONDARY):
        assert "dnf install" in install_hint_for(program, {"ID": "rhel"})
