"""Check 5: ordinary commands delete everything, and nothing is left that the manual does not keep."""

import contextlib
import os
import re
from collections.abc import Iterator
from pathlib import Path

from bench.admin.administrator import Administrator
from bench.admin.events import SECOND_SITE
from bench.admin.failures import HOLDS_DISK, Check, Failure
from bench.admin.servers import BTRFS_BRICKS, DEVICE, Servers
from bench.admin.state import SHARED_STORAGE, is_started
from bench.integrity.disks import STATE
from bench.rig.waiting import NotDone, wait_for
from gd2raft.core import model
from gd2raft.core.restored_bricks.restored_copies import RESTORED_COPIES
from gd2raft.core.security import volume_authority
from gd2raft.features.georep import records as georep
from gd2raft.features.snapshot.records import SCHEDULES

CLEAN_UP_S = 40.0
RUN_DIRECTORIES = ("/run/gd2raft", "/run/gluster")
PLACES = (
    *(STATE, "/var/lib/gd2raft-georep", "/var/lib/glusterd", *RUN_DIRECTORIES),
    *(DEVICE, f"{BTRFS_BRICKS}/.gd2-copies"),
)
KEPT = {
    r"key (audit|events|results|secret-changes)/": "the pool's recent history",
    r"key (peers|options/global|cluster|secret-due|health/mutes/)": ("the pool and its settings"),
    r"key (volumes|devices|quota|(bricks|leftovers|space|copies|features)/[^/]+)$": "guard keys",
    r"key former-peers/": "the addresses of the latest peers that have left",
    rf"file {STATE}/former-connections.json": "it says whose connections have been ended",
    r"key invitations/": "they are deleted by age",
    r"key features/(snapshot/settings|smart/)": "settings, and the peers' disks",
    rf"file {STATE}/raft/": "the store",
    rf"file {STATE}/check-after-crash": "it tells the peer whether it has crashed",
    rf"file {STATE}/alerts.json": "the peer's own record of alerts, which is empty now",
    rf"file {STATE}/brick-usage.json": "the daily samples, which forget a brick within an hour",
    rf"file {STATE}/checks/": "lists of problems, which are deleted by age",
    r"file /run/gluster/quotad\.socket ": "quotad serves all volumes, and leaves its socket",
    r"file /var/lib/glusterd/geo-replication/gsyncd_template": "gsyncd creates this empty file",
    r"file /run/gluster/.*\.dump\.": "the administrator has asked for these statedumps",
    r"mount /proc/sys/kernel/random/boot_id": "the rig gives a server a new boot id in this way",
    r"file /var/lib/glusterd/ss_brick": "shared storage keeps the files on its bricks",
}
"""What may exist in an empty pool although it did not in the new one, with the reason."""
_KEPT = re.compile("|".join(f"(?:{pattern})" for pattern in KEPT))
_VARYING = re.compile(r"[0-9a-f-]{12,}|\d+")
_OF_VOLUME = re.compile(rf"^(v\d+|{SHARED_STORAGE})(?![a-z])|[0-9a-f]{{32}}")
_LOG_IN = "gd2geo-"


def inventory(servers: Servers) -> set[str]:
    """Describe each key of the pool, and each process, mount, file and login of its servers."""
    state = servers.read_state()
    empty = {key for key, item in state.items.items() if item.value == b"{}"}
    unused = {
        key for key in empty if key.startswith(RESTORED_COPIES)
    }  # Each peer keeps its record.
    found = {f"key {key}" for key in state.items.keys() - unused}
    for at, host in enumerate(servers.hosts):
        own = [f"mount {mount.point}" for mount in servers.mounts(at)]
        own += [f"process {' '.join(argv)[:150]}" for argv in host.processes().values()]
        own += [f"file {path}" for place in PLACES for path in _files(host.path(place), place)]
        for place in RUN_DIRECTORIES:
            own += [f"directory {path}" for path in _volume_directories(host.path(place), place)]
        users = host.path("/etc/passwd").read_text().splitlines()
        own += [f"user {line.partition(':')[0]}" for line in users if line.startswith(_LOG_IN)]
        found.update(f"{item} on {host.name}" for item in own)
    # Only `volume tls off` ends the authority. Until then, the clients' certificates stay valid.
    if authority := volume_authority.find(state.view):
        of_authority = (volume_authority.KEY, volume_authority.CLIENTS, authority.name)
        found = {item for item in found if not any(part in item for part in of_authority)}
    return found


def _files(root: Path, name: str) -> Iterator[str]:
    for directory, _, files in os.walk(root):
        yield from (f"{name}{directory.removeprefix(str(root))}/{file}" for file in files)


def _volume_directories(root: Path, name: str) -> Iterator[str]:
    """Yield the directories, even empty ones, that are named after a volume or a snapshot's id."""
    for directory, _, _ in os.walk(root):
        if _OF_VOLUME.search(os.path.basename(directory)):
            yield f"{name}{directory.removeprefix(str(root))}"


def leftovers(before: set[str], after: set[str]) -> list[str]:
    """Return one example of each kind of thing that is new and has no reason to stay.

    >>> leftovers({"key cluster"}, {"key events/7", "file /j/v1.json on peer1", "file /j/v2.json on peer3"})
    ['file /j/v1.json on peer1']
    """
    known = {_VARYING.sub("", item) for item in before}
    kinds: dict[str, str] = {}
    for item in sorted(after):
        kind = _VARYING.sub("", item)
        if kind not in known and not _KEPT.match(item):
            kinds.setdefault(kind, item)
    return list(kinds.values())


class Ending:
    """It must be created while the pools are new."""

    def __init__(self, administrator: Administrator) -> None:
        self._administrator = administrator
        self._when_new = self._inventory()

    def _inventory(self) -> set[str]:
        sites = self._administrator.sites
        return inventory(sites.first) | inventory(sites.second)

    def expose_everything(self) -> bool:
        """Let the last judgement read every volume and snapshot. Return whether it is needed."""
        state = self._administrator.state
        stopped = [volume.name for volume in state.volumes() if not is_started(volume)]
        inactive = [snapshot.name for snapshot in state.snapshots() if not snapshot.active]
        for name in stopped:
            self._require("volume start", name)
        for name in inactive:
            self._require("snapshot activate", name)
        return bool(stopped or inactive)

    def run(self) -> None:
        for contents in self._administrator.model.volumes.values():
            contents.unmount()
        self._delete_first_site()
        self._delete_second_site()
        left: list[str] = []

        def is_clean() -> bool:
            left[:] = leftovers(self._when_new, self._inventory())
            return not left

        with contextlib.suppress(NotDone):
            wait_for("the daemons have cleaned up", is_clean, CLEAN_UP_S, every=2.0)
        for item in left:
            self._administrator.report(Failure(Check.LEFTOVERS, f"left over: {item}"))
        for text in self._administrator.kept_files.faults():
            self._administrator.report(Failure(Check.LEFTOVERS, text))

    def _require(self, command: str, *arguments: str, at: int = 0) -> None:
        done = self._administrator.type(command, *arguments, at=at)
        is_known = done and self._administrator.has_used_bitrot and HOLDS_DISK.search(done.stderr)
        if done and done.returncode and not is_known:
            text = f"gd2 {command} fails at the end: {' '.join(done.stderr.split())[:300]}"
            self._administrator.report(Failure(Check.LEFTOVERS, text))

    def delete_failed_volumes(self) -> None:
        """Keep a volume that has failed from holding up the rest of the run."""
        for contents in list(self._administrator.model.volumes.values()):
            if contents.is_wrong:
                self._delete_volume(contents.record)

    def _delete_volume(self, record: model.Volume) -> None:
        state = self._administrator.state
        for session in state.sessions(record.name):
            if session.state in ("Started", "Paused"):
                self._require("georep stop", record.name)
            self._require("georep delete", record.name)
        if record.name in state.names_below(SCHEDULES):
            self._require("snapshot schedule", record.name, "off")
        if self._administrator.state.view.snapshot_names(record.name):
            self._require("snapshot delete volume", record.name)
        if is_started(record):
            self._require("volume stop", record.name, "force")
        self._require("volume delete", record.name)

    def _delete_first_site(self) -> None:
        administrator = self._administrator
        state = administrator.observe()
        for record in state.volumes():
            self._delete_volume(record)
        if state.view.volume(SHARED_STORAGE):
            self._require("cluster set cluster.enable-shared-storage disable")
        with contextlib.suppress(NotDone):  # The refusal of `device remove` says what remains.
            wait_for("the devices are empty", self._are_devices_empty, CLEAN_UP_S, every=1.0)
        for device in administrator.state.devices():
            self._require("device remove", device)
        self._delete_settings()

    def _are_devices_empty(self) -> bool:
        return not any("/" in name for name in self._administrator.observe().names_below("space/"))

    def _delete_settings(self) -> None:
        administrator = self._administrator
        state = administrator.state
        for name in state.names_below("options/groups/"):
            self._require("volume group delete", name)
        for user in administrator.servers.rest("GET", "/v1/users") or ():
            self._require("user remove", user["name"])
        for url in administrator.servers.rest("GET", "/v1/events/webhook") or ():
            self._require("webhook remove", url)
        for name in state.names_below("features/alerts/receivers/"):
            self._require("alert remove", name)
        if "features/alerts/heartbeat" in state.items:
            self._require("alert heartbeat off")

    def _delete_second_site(self) -> None:
        state = self._administrator.sites.second.read_state()
        for record in state.volumes():
            if georep.secondary(state.view, record.name):
                self._require("georep revoke", record.name, at=SECOND_SITE)
            if is_started(record):
                self._require("volume stop", record.name, "force", at=SECOND_SITE)
            self._require("volume delete", record.name, at=SECOND_SITE)
