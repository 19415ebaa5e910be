"""Tells the administrator how to install a missing program on Debian-like and RHEL-like systems."""

import platform
from collections.abc import Mapping
from typing import NamedTuple


class _Package(NamedTuple):
    deb: str
    rpm: str


_PACKAGES = {
    "glfsheal": _Package("glusterfs-server", "glusterfs-server"),
    "gluster": _Package("glusterfs-cli", "glusterfs-cli"),
    "glusterfs": _Package("glusterfs-client", "glusterfs-fuse"),
    "glusterfsd": _Package("glusterfs-server", "glusterfs-server"),
    "gsyncd": _Package("glusterfs-server", "glusterfs-geo-replication"),
    "losetup": _Package("mount", "util-linux"),
    "lvm": _Package("lvm2", "lvm2"),
    "mkfs.xfs": _Package("xfsprogs", "xfsprogs"),
    "mount": _Package("mount", "util-linux"),
    "python3": _Package("python3", "python3"),
    "resize2fs": _Package("e2fsprogs", "e2fsprogs"),
    "rsync": _Package("rsync", "rsync"),
    "setpriv": _Package("util-linux", "util-linux"),
    "setsid": _Package("util-linux", "util-linux"),
    "ssh": _Package("openssh-client", "openssh-clients"),
    "ssh-keyscan": _Package("openssh-client", "openssh-clients"),
    "sshd": _Package("openssh-server", "openssh-server"),
    "umount": _Package("mount", "util-linux"),
    "useradd": _Package("passwd", "shadow-utils"),
    "xfs_growfs": _Package("xfsprogs", "xfsprogs"),
}


def install_hint(program: str) -> str:
    """Return advice on installing a program on this machine."""
    try:
        return install_hint_for(program, platform.freedesktop_os_release())
    except OSError:
        return install_hint_for(program, {})


def install_hint_for(program: str, os_release: Mapping[str, str]) -> str:
    """Return advice for the system with these fields of os-release(5), which may be unknown."""
    if (package := _PACKAGES.get(program.rpartition("/")[2])) is None:
        return f"install the package that provides {program}"
    systems = f"{os_release.get('ID', '')} {os_release.get('ID_LIKE', '')}".split()
    if {"debian", "ubuntu"}.intersection(systems):
        return f"run `apt install {package.deb}`"
    if {"rhel", "centos", "fedora"}.intersection(systems):
        return f"run `dnf install {package.rpm}`"
    if package.deb == package.rpm:
        return f"install the package {package.deb}"
    return f"install the package {package.deb} (Debian) or {package.rpm} (RHEL)"
