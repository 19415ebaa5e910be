"""The files of Samba, CTDB and systemd on a serving peer, as a pure function of the state."""

import re
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.volumes import previous_versions
from gd2raft.core.volumes.shared_storage import CLUSTER_LOCK, LOCK_DIRECTORY
from gd2raft.core.volumes.shared_storage import NAME as LOCK_VOLUME
from gd2raft.features.share import records
from gd2raft.features.share.records import Share, User
from gd2raft.process import mount_commands

SMB_CONF = Path("/etc/samba/smb.conf")
INCLUDED = Path("/etc/samba/local.conf")
PASSWORDS = Path("/etc/samba/gd2raft.smbpasswd")
CTDB_CONF, NODES, ADDRESSES, TUNABLES = OF_CTDB = tuple(
    Path("/etc/ctdb", name) for name in ("ctdb.conf", "nodes", "public_addresses", "ctdb.tunables")
)
SCRIPT = Path("/etc/ctdb/events/legacy/50.gd2raft.script")
INTERFACE_OPTIONS = SCRIPT.with_name("10.interface.options")
UNITS = Path("/etc/systemd/system")
CTDB_UNIT = "ctdb.service"
FENCE_UNIT = UNITS / "share-fence.service"
MOUNT_UNIT = "share-mount-{}.service"
"""The name does not start with gd2raft, so that `systemctl restart 'gd2raft*'` spares it."""
MOUNTS = "/run/gluster/shares"
OF_VERSIONS = ":versions"
LOCK_FILE = f"{MOUNTS}/{LOCK_VOLUME}{CLUSTER_LOCK}"
MARK = "# Written by gd2raft, which overwrites changes."

UNCACHED = (
    "--attribute-timeout=0",
    "--entry-timeout=0",
    "--direct-io-mode=enable",
    *(f"--xlator-option=*-{x}.pass-through=true" for x in ("md-cache", "nl-cache", "open-behind")),
    "--xlator-option=*-quick-read.max-file-size=0",
)
"""Samba assumes that a peer sees another peer's changes at once."""
_FOR_USERS = (
    "--acl",
    *UNCACHED,
    # Samba searches a directory for each new name, and needs no attributes for that.
    "--use-readdirp=no",
    # No name contains a slash, so this hides `.snaps`, which ignores ACLs.
    "--xlator-option=*-snapview-client.snapshot-directory=./",
    "--xlator-option=*-snapview-client.show-snapshot-directory=off",
)
FIXED_GLOBALLY = {"clustering": "yes"}
FIXED_IN_SHARES = {"fileid:algorithm": "fsname", "locking": "yes", "strict sync": "yes"}
"""Without these settings, clients could overwrite each other's files or lose synced writes."""
_NOBODY = "gd2raft/nobody"
"""No user has this name. An empty list of valid users would admit everyone."""

_TUNABLES = {
    # A silent peer is dropped at about the time at which its bricks and its lock are.
    "KeepaliveInterval": 2,
    "KeepaliveLimit": 4,
    "MonitorInterval": 5,
    # Clients wait while a recovery is due, and a hand-over causes two of them.
    "RerecoveryTimeout": 1,
    # A peer that finds no leader gives up its addresses, and returns soon after the network does.
    "RecoveryDropAllIPs": 10,
    "RecoveryBanPeriod": 30,
}


class Machine(NamedTuple):
    """What differs between peers. The mounts fetch their volfiles from `host` and `port`.

    `modules` are the VFS modules that the administrator has listed in INCLUDED.
    """

    peer_id: str
    smbd_unit: str
    glusterfs: str
    host: str
    port: int
    logdir: Path
    modules: tuple[str, ...] = ()


class _Mount(NamedTuple):
    """`directory` is relative to MOUNTS."""

    directory: str
    volfile: str
    options: tuple[str, ...]
    shares: tuple[str, ...] = ()
    is_version: bool = False

    @property
    def unit(self) -> Path:
        return UNITS / MOUNT_UNIT.format(self.directory.replace("/@", ":"))


def render(view: model.View, machine: Machine, users: Iterable[User]) -> dict[Path, str]:
    """Return the content of each file. Only `users` can log in."""
    setup = records.setup(view)
    shares = [share for share in records.shares(view) if records.is_served(view, share)]
    assert setup is not None
    interfaces = records.node(view, machine.peer_id).interfaces
    volumes = sorted({share.volume for share in shares})
    mounts = {mount.unit: _mount_unit(mount, machine) for mount in _mounts(view, shares)}
    return {
        CTDB_CONF: _lines(MARK, _CTDB_CONF),
        ADDRESSES: _lines(*(f"{each} {interfaces[each]}" for each in setup.addresses)),
        TUNABLES: _lines(MARK, *(f"{name}={value}" for name, value in _TUNABLES.items())),
        NODES: _lines(*(records.node(view, peer_id).address for peer_id in setup.peers)),
        SCRIPT: _script(volumes, machine.smbd_unit),
        INTERFACE_OPTIONS: _lines(MARK, _INTERFACE_OPTIONS),
        PASSWORDS: _lines(*(_password_line(user) for user in users if user.nt_hash)),
        SMB_CONF: _smb_conf(view, shares, machine.modules),
        drop_in(CTDB_UNIT): _lines(MARK, _CTDB_DROP_IN),
        drop_in(machine.smbd_unit): _lines(MARK, _SMBD_DROP_IN),
        FENCE_UNIT: _lines(MARK, _FENCE),
        **mounts,
    }


def mode_of(path: Path) -> int:
    return {PASSWORDS: 0o600, SCRIPT: 0o755}.get(path, 0o644)


def drop_in(unit: str) -> Path:
    return UNITS / f"{unit}.d" / "gd2raft.conf"


def directory_of(share: Share) -> str:
    return f"{MOUNTS}/{share.volume}{share.path}".rstrip("/")


def sections(smb_conf: str) -> dict[str, str]:
    """Return the text of each share in a file that `render` has made."""
    found = dict(re.findall(r"^\[(.+)\]\n((?:\t.*\n)*)", smb_conf, re.MULTILINE))
    return {name: text for name, text in found.items() if name != "global"}


def needs_remount(old_unit: str, new_unit: str) -> bool:
    """Return whether a running mount differs from its new unit in how Samba identifies its files."""
    old, new = (re.findall(r"--fs-display-name=\S+", text) for text in (old_unit, new_unit))
    return bool(old_unit) and old != new


def _lines(*lines: str) -> str:
    return "".join(f"{line}\n" for line in lines)


def _section(name: str, parameters: Mapping[str, str]) -> str:
    given = (f"\t{key} = {value}" for key, value in parameters.items() if value)
    return _lines("", f"[{name}]", *given)


def _smb_conf(view: model.View, shares: list[Share], modules: tuple[str, ...]) -> str:
    removed = [user.name for user in records.all_users(view) if user.removed]
    general = {
        "netbios name": "GD2RAFT",  # The peers are one server to their clients.
        "disable netbios": "yes",
        "smb ports": "445",
        "server multi channel support": "no",  # It would tell clients the peers' own addresses.
        "passdb backend": f"smbpasswd:{PASSWORDS}",
        "map to guest": "bad user" if any(share.guests for share in shares) else "never",
        "load printers": "no",
        "disable spoolss": "yes",
        "vfs objects": "fileid",
        # Macs would otherwise set the mode bits of new files, and lock their colleagues out.
        "fruit:nfs_aces": "no",
        "force group": records.GROUP,
        # Without the execute bit, Samba refuses a client that opens a file with full access.
        "create mask": "0770",
        "force create mode": "0770",
        "directory mask": "0770",
        "force directory mode": "0770",
        "include": str(INCLUDED),
    }
    return "".join(
        (
            _lines(MARK, f"# Put your own settings in {INCLUDED}."),
            _section("global", general),
            _section("global", FIXED_GLOBALLY),
            *(_section(share.name, _parameters(view, share, removed, modules)) for share in shares),
        )
    )


def _parameters(
    view: model.View, share: Share, removed: list[str], modules: tuple[str, ...]
) -> dict[str, str]:
    # Groups are spelled out, so that a share's section changes whenever someone's access does.
    admitted = records.members(view, share.admitted) or {_NOBODY}
    readers = records.members(view, share.readers) - records.members(view, share.writers)
    return {
        "path": directory_of(share),
        "comment": share.comment,
        "read only": "yes" if share.read_only else "no",
        "guest ok": "yes" if share.guests else "no",
        "valid users": " ".join(sorted(admitted)) if share.admitted else "",
        "read list": " ".join(sorted(readers)),
        "invalid users": " ".join(removed),  # This ends the connections that they still have.
        "hosts allow": " ".join(share.networks),
        "root preexec": f"{SCRIPT} check-directory '{directory_of(share)}'",
        "root preexec close": "yes",
        "vfs objects": " ".join(_modules(share, modules)),
        # The module would otherwise look at every mount of the peer, and wait for one that hangs.
        "fileid:mntdir allow": f"{MOUNTS}/{share.volume}",
        **FIXED_IN_SHARES,
        **(_previous_versions(share) if share.previous_versions else {}),
    }


def _modules(share: Share, added: tuple[str, ...]) -> list[str]:
    """Return the administrator's modules, followed by ours.

    `fileid` gives a file the same identity on all peers. `glusterfs_fuse` would do that too, but it
    ignores the case of ASCII letters only.
    """
    ours = []
    if share.streams:
        ours += ["fruit", "streams_xattr"]
    if share.previous_versions:
        ours.append("shadow_copy2")
    ours.append("fileid")
    return [*(name for name in added if name not in (*ours, "glusterfs_fuse")), *ours]


def _previous_versions(share: Share) -> dict[str, str]:
    return {
        "shadow:mountpoint": f"{MOUNTS}/{share.volume}",
        "shadow:snapdir": f"{MOUNTS}/{share.volume}{OF_VERSIONS}",
        "shadow:format": "@GMT-%Y.%m.%d-%H.%M.%S",
        "shadow:sort": "desc",
        # Samba would otherwise take an old version for the open file, which has the same inode.
        "shadow:fixinodes": "yes",
    }


def _password_line(user: User) -> str:
    """Format a line of smbpasswd(5), for a password that does not expire."""
    return f"{user.name}:{user.uid}:{'X' * 32}:{user.nt_hash}:[UX         ]:LCT-00000001:"


def _mounts(view: model.View, shares: list[Share]) -> Iterator[_Mount]:
    yield _Mount(LOCK_VOLUME, LOCK_VOLUME, UNCACHED)
    for volume in sorted({share.volume for share in shares}):
        own = [share for share in shares if share.volume == volume]
        yield _Mount(volume, volume, _FOR_USERS, tuple(share.name for share in own))
        if any(share.previous_versions for share in own):
            for stamp, snapshot in previous_versions.of_volume(view, volume).items():
                directory, volfile = f"{volume}{OF_VERSIONS}/@{stamp}", f"snaps/{snapshot}/{volume}"
                yield _Mount(directory, volfile, ("--read-only", *_FOR_USERS), is_version=True)


def _mount_unit(mount: _Mount, machine: Machine) -> str:
    point, names = f"{MOUNTS}/{mount.directory}", mount.shares
    log = f"{machine.logdir}/share-{mount.directory.partition('/')[0]}.log"
    # Samba identifies a file by its mount's source. With this name, `fileid` agrees with the module
    # `glusterfs_fuse` on a peer that still runs 1.0.0.
    options = ("--process-name=fuse", f"--fs-display-name=/{mount.volfile}", *mount.options)
    command = mount_commands.of_volume(
        machine.host, machine.port, f"/{mount.volfile}", log, options, program=machine.glusterfs
    )
    client = [f'"{word}"' if " " in word else word for word in (*command, point)]
    return _lines(
        MARK,
        "[Unit]",
        f"Description=Mount of {mount.volfile} for SMB shares",
        "After=network-online.target gd2raft.service gd2raft-shutdown.service",
        *([] if mount.is_version else [f"Before={CTDB_UNIT} {machine.smbd_unit}"]),
        "StartLimitIntervalSec=0",
        "[Service]",
        "Type=forking",
        "# Nobody can write below the mount point, and it exists only while it is needed.",
        f"ExecStartPre=/bin/mkdir --parents --mode=0 {point}",
        "ExecStart=" + " \\\n  ".join(client),
        "# Connections from before a restart would keep using the dead mount.",
        *(f'ExecStartPost=-/usr/bin/timeout 10 {SCRIPT} disconnect "{n}"' for n in names),
        f"ExecStopPost=-/bin/umount --quiet --lazy --no-canonicalize {point}",
        f"ExecStopPost=-/bin/rmdir {point}",
        "Restart=always",
        f"RestartSec={5 if mount.is_version else 1}",
        "LimitNOFILE=1048576",
    )


_CTDB_CONF = f"""\
[logging]
\tlocation = syslog
\tlog level = NOTICE
[cluster]
\tcluster lock = {LOCK_FILE}
[legacy]
\trealtime scheduling = false"""

_INTERFACE_OPTIONS = """\
# CTDB would reset only Samba's end of each connection, and then forget the connection. A client that
# waits for a reply would hang until its timeout. Without this step, Samba exits when the address
# has gone, and the next peer prompts the client to reconnect.
kill_tcp_connections() { :; }

# Linux would use a floating IPv6 address as the source of this peer's own connections, which would
# then hang when the address moves. A deprecated address still accepts the clients' connections.
ip() {
    case "$1 $2 $3" in
    "addr add "*:*) command ip "$@" preferred_lft 0 ;;
    *) command ip "$@" ;;
    esac
}"""

_CTDB_DROP_IN = f"""\
[Unit]
# At shutdown, the addresses move before the daemon and the bricks stop.
After=gd2raft.service gd2raft-shutdown.service
Wants={FENCE_UNIT.name}
StartLimitIntervalSec=0
[Service]
ExecStartPre={SCRIPT} prepare-lock
ExecStop=
ExecStop=-{SCRIPT} hand-over
ExecStop=-/usr/bin/ctdb shutdown
ExecStopPost=-{SCRIPT} drop-addresses
Restart=always
RestartSec=2"""

_FENCE = f"""\
[Unit]
Description=Stop CTDB while this peer cannot reach the cluster lock
PartOf={CTDB_UNIT}
After={CTDB_UNIT}
StartLimitIntervalSec=0
[Service]
ExecStart={SCRIPT} fence
Restart=always"""

_SMBD_DROP_IN = f"""\
[Unit]
# CTDB starts Samba. Samba stops after CTDB has moved the addresses.
PartOf={CTDB_UNIT}
Before={CTDB_UNIT}
StartLimitIntervalSec=0
[Service]
Restart=always
RestartSec=1"""


def _script(volumes: list[str], smbd_unit: str) -> str:
    return f"""\
#!/bin/sh
{MARK}
# CTDB calls this for its events. Samba and systemd call it for the other cases.

enter() {{
    # Fails unless the path is on a working FUSE mount and contains no symbolic link.
    cd -P -- "$1" && [ "$PWD" = "$1" ] && [ "$(stat -f -c %t .)" = 65735546 ] && stat . >/dev/null
}}
works() {{ timeout 20 "$0" check-directory "{MOUNTS}/$1" 2>/dev/null; }}
fail() {{ echo "$1"; exit 1; }}

case "$1" in
startup)
    # Samba cannot start during a recovery, and a recovery waits until this event has finished.
    # The peer stays unhealthy until `monitor` finds that Samba listens.
    systemctl restart --no-block {smbd_unit} ;;
monitor)
    ctdb checktcpport 445 >/dev/null 2>&1 && fail "Samba does not listen on port 445"
    # One broken volume must not take the shares of the others down.
    set -- {" ".join(volumes)}
    for volume; do works "$volume" && exit 0; done
    [ $# = 0 ] || fail "no shared volume is available on this peer" ;;
check-directory)
    enter "$2" ;;
disconnect)
    # Linux's client reconnects automatically, but not after `smbcontrol close-share`.
    node=$(ctdb pnn 2>/dev/null) || exit 0
    smbstatus --shares | sed -n "s/^$2  *$node:\\([0-9]*\\) .*/\\1/p" | xargs -r kill ;;
log-out)
    node=$(ctdb pnn 2>/dev/null) || exit 0
    smbstatus --processes --numeric | sed -n "s/^$node:\\([0-9]*\\)  *$2 .*/\\1/p" | xargs -r kill ;;
prepare-lock)
    enter {MOUNTS}/{LOCK_VOLUME} && mkdir -p {LOCK_DIRECTORY} ;;
fence)
    # A leader that is cut off would keep its addresses. CTDB starts again when the lock is back.
    while sleep 2; do
        (enter {MOUNTS}/{LOCK_VOLUME}) || systemctl kill --signal=KILL {CTDB_UNIT}
    done ;;
hand-over)
    # The others need seconds to notice that the leader is gone. Until then clients would wait.
    timeout 10 ctdb disable && ctdb setleaderrole off && timeout 15 "$0" await-leader ;;
await-leader)
    until ctdb status | grep -q 'mode:NORMAL' && ctdb leader | grep -qvx -e UNKNOWN -e "$(ctdb pnn)"
    do sleep 0.5; done
    sleep 2 ;; # Let the clients work before this peer's exit causes another recovery.
drop-addresses)
    # CTDB leaves them on the interface if it is killed.
    while read -r address interface; do
        ip address delete "$address" dev "$interface" 2>/dev/null || :
    done < {ADDRESSES} ;;
esac
"""
