"""What each command needs on this machine."""

from __future__ import annotations

from typing import NamedTuple

# These tables map each required program to the Debian package that provides it.
GLUSTERFS = {"glusterfsd": "glusterfs-server", "mount.glusterfs": "glusterfs-client"}
FOR_FIRST_TIER = {**GLUSTERFS, "git": "git", "kill": "procps"}
FOR_PACKAGING = {"git": "git", "strip": "binutils"}
FOR_RPM = {"rpmbuild": "rpm"}
FOR_SIGNING = {"gpg": "gpg", "gpg-agent": "gpg-agent"}
FOR_SYSTEM_TIER = {
    **FOR_FIRST_TIER,
    **FOR_PACKAGING,
    **FOR_SIGNING,
    "getfattr": "attr",
    "ip": "iproute2",
    "nft": "nftables",
    "iptables": "iptables",  # recognizes the login of a self-heal daemon in bench integrity
    "etcd": "etcd-server",
    "gcc": "gcc",
    "make": "make",  # builds the example in C of the peer RPC
    "mkfs.xfs": "xfsprogs",  # bricks in files on loop devices
    "mkfs.btrfs": "btrfs-progs",  # snapshots of bricks on btrfs
    "bindfs": "bindfs",  # a disk that hangs while this process is stopped
    "chromium": "chromium",  # tests of the dashboard
    "chromedriver": "chromium-driver",
    "gencat": "libc6-dev",  # what gcc needs to build with; chaos builds its faulty disk
    "linux.uml": "user-mode-linux",  # a guest kernel with device-mapper, for the tests of LVM
    "lvm": "lvm2",
    "thin_check": "thin-provisioning-tools",
    "modprobe": "kmod",
    "mkfs.ext4": "e2fsprogs",
    "debootstrap": "debootstrap",  # other releases of Debian: bench/debian.py
    "promtool": "prometheus",  # checks the alert rules of docs/deploy
    "nginx": "nginx-light",  # tests the reverse proxy configuration of docs/deploy
    "gnutls-cli": "gnutls-bin",  # a TLS client that validates chains strictly
    "certutil": "libnss3-tools",  # the certificate store of Firefox and Chromium
    "curl": "curl",  # the examples of docs/scripting.md
    "jq": "jq",
    "xxhsum": "xxhash",  # the baseline of bench check
    "fio": "fio",  # the large and the synced writes of bench files
    "qemu-io": "qemu-utils",  # holds a locked image, as a virtual machine does
    "rsync": "rsync",  # geo-replication copies files with it
    "sshd": "openssh-server",
}
# Additional Debian packages for tests that run whole servers. These machines use this machine's
# programs and cannot reach a Debian mirror.
FOR_SERVERS = (
    "logrotate",
    "openssh-client",
    "openssh-server",
    "postgresql",  # an application in bench integrity
    "python3-apt",
    "python3-pyxattr",  # glusterfind needs it, but its package does not depend on it
    "python3-venv",
    "xfsprogs",
)


class Needs(NamedTuple):
    """What a command needs on this machine."""

    programs: dict[str, str]
    extra: str = ""  # An extra of pyproject.toml. The daemon's own dependencies are always needed.
    packages: tuple[str, ...] = ()  # Debian packages that have no program to look for.


DEMO = Needs(GLUSTERFS | {"curl": "curl"})  # The demo ends by suggesting a curl command.
FIRST_TIER = Needs(FOR_FIRST_TIER, "test")
EVERYTHING = Needs(FOR_SYSTEM_TIER, "dev", FOR_SERVERS)
LONG_TOOLS = Needs(FOR_RPM | {name: name for name in ("podman", "runc", "rpmlint", "dnf")})
"""A long run installs these first, because a test's machine would inherit a half-done installation."""


def of_benchmark(words: list[str]) -> Needs:
    """Return what `./dev bench` needs for these arguments."""
    if "-h" in words or "--help" in words:
        return Needs({}, "test" if words[0] == "peers" else "dev")
    if words[0] != "peers":
        return EVERYTHING
    # argparse also accepts the beginning of an option, and a value after an equals sign.
    options = [word.partition("=")[0] for word in words if word.startswith("--")]
    programs = dict(GLUSTERFS)
    if any("--glusterd".startswith(option) for option in options):
        programs |= {"ip": "iproute2", "nft": "nftables"}
    if any("--against".startswith(option) for option in options):
        programs |= {"git": "git"}
    draws_plot = any("--write-docs".startswith(option) for option in options)
    return Needs(programs, "dev" if draws_plot else "test")
