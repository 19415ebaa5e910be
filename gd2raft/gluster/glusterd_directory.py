"""Parsing of glusterd's working directory (/var/lib/glusterd): this peer, other peers, volumes.

The files consist of KEY=VALUE lines, and glusterd 9 to 11 differ only in their keys. Reading and
writing preserve unknown keys. This module must not interpret the keys.
"""

from collections.abc import Mapping
from pathlib import Path

import msgspec

Values = dict[str, str]

UPGRADE = "glusterd.upgrade"
"""If this file is missing from its directory, glusterd regenerates all volfiles at startup."""


class DirectoryError(Exception):
    """glusterd's working directory cannot be read. The message names the file."""


class GlusterdVolume(msgspec.Struct, frozen=True, kw_only=True):
    """The files of one volume.

    `bricks` is keyed by file name. `quota` is the content of quota.conf, or b"" if there is none.
    `quota_sum` holds the values of quota.cksum.
    """

    name: str
    info: Values
    bricks: dict[str, Values]
    node_state: Values = {}
    quota: bytes = b""
    quota_sum: Values = {}

    def listed_bricks(self) -> list[Values]:
        """Return the bricks in order, without the thin arbiter or leftover brick files."""
        names = (self.info[f"brick-{number}"] for number in range(int(self.info["count"])))
        return [self.bricks[name] for name in names]


class GlusterdSnapshot(msgspec.Struct, frozen=True, kw_only=True):
    """The files of one snapshot. `volume` is the hidden volume that serves it."""

    name: str
    info: Values
    volume: GlusterdVolume


class GlusterdDirectory(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of glusterd's working directory.

    `peers` holds the other peers, keyed by file name. `options` holds the global options.
    `op_version_max` is that of the installed GlusterFS, or 0 if glusterd has not recorded it.
    `missed_snapshot_work` means that a peer has yet to create, delete or restore a snapshot.
    """

    own: Values
    peers: dict[str, Values]
    options: Values
    volumes: tuple[GlusterdVolume, ...]
    snapshots: tuple[GlusterdSnapshot, ...] = ()
    missed_snapshot_work: bool = False
    op_version_max: int = 0

    @property
    def op_version(self) -> int:
        return int(self.own.get("operating-version", "0"))

    def own_bricks(self, volume: GlusterdVolume) -> list[str]:
        """Return the paths of the volume's bricks on this peer."""
        listed = [name for key, name in volume.info.items() if key.startswith("brick-")]
        bricks = [volume.bricks.get(name, {}) for name in listed]
        return [brick.get("path", "") for brick in bricks if brick.get("uuid") == self.own["UUID"]]


def parse(text: str) -> Values:
    """
    >>> parse("type=2\\nauth.allow=a=b,c\\n")
    {'type': '2', 'auth.allow': 'a=b,c'}
    """
    pairs = (line.partition("=") for line in text.splitlines())
    return {key: value for key, equals, value in pairs if equals}


def text_of(values: Mapping[str, str]) -> str:
    return "".join(f"{key}={value}\n" for key, value in values.items())


def volume_infos(workdir: Path) -> list[Path]:
    """Return the `info` files of glusterd's volumes. Like glusterd, this ignores gd2raft's links."""
    return sorted(info for info in workdir.glob("vols/*/info") if not info.parent.is_symlink())


def is_in_use(workdir: Path) -> bool:
    """Return whether the directory holds the peers or volumes of a real glusterd."""
    return any(workdir.glob("peers/*")) or bool(volume_infos(workdir))


def read(workdir: Path) -> GlusterdDirectory:
    """Read glusterd's working directory. Raises DirectoryError."""
    try:
        return GlusterdDirectory(
            own=parse((workdir / "glusterd.info").read_text()),
            op_version_max=int(_values(workdir / UPGRADE).get("maximum-operating-version", "0")),
            peers=_all(workdir / "peers"),
            options=_values(workdir / "options"),
            volumes=tuple(_volume(info.parent) for info in volume_infos(workdir)),
            snapshots=tuple(_snapshot(info) for info in sorted(workdir.glob("snaps/*/info"))),
            missed_snapshot_work=_has_missed_work(workdir / "snaps/missed_snaps_list"),
        )
    except FileNotFoundError as error:
        raise DirectoryError(
            f"{error.filename} is missing: has glusterd ever run on this machine?"
        ) from error
    except (OSError, ValueError) as error:
        raise DirectoryError(
            f"glusterd's directory {workdir} can't be read: {error}; check its files and their "
            "permissions, and run the command as root"
        ) from error


def _volume(directory: Path) -> GlusterdVolume:
    quota = directory / "quota.conf"
    return GlusterdVolume(
        name=directory.name,
        info=parse((directory / "info").read_text()),
        bricks=_all(directory / "bricks"),
        node_state=_values(directory / "node_state.info"),
        quota=quota.read_bytes() if quota.exists() else b"",
        quota_sum=_values(directory / "quota.cksum"),
    )


def _snapshot(info: Path) -> GlusterdSnapshot:
    hidden = [_volume(file.parent) for file in info.parent.glob("*/info")]
    volume = hidden[0] if hidden else GlusterdVolume(name="", info={}, bricks={})
    return GlusterdSnapshot(name=info.parent.name, info=parse(info.read_text()), volume=volume)


def _has_missed_work(file: Path) -> bool:
    """Each line ends with the state of one operation, and 1 means that it is pending."""
    return file.exists() and any(line.endswith(":1") for line in file.read_text().splitlines())


def _all(directory: Path) -> dict[str, Values]:
    """Parse a directory's files, except the temporary ones of glusterd and write_durably."""
    files = sorted(directory.iterdir()) if directory.is_dir() else []
    files = [file for file in files if file.suffix != ".tmp" and not file.name.startswith(".")]
    return {file.name: parse(file.read_text()) for file in files}


def _values(file: Path) -> Values:
    return parse(file.read_text()) if file.exists() else {}
