"""The steps that check a peer before it serves, and that create the directory of a share."""

import asyncio
import contextlib
import errno
import ipaddress
import os
import socket
from pathlib import Path

import msgspec

from gd2raft.core import model
from gd2raft.features.share import files, programs, records
from gd2raft.features.share.commands import step_kinds
from gd2raft.features.share.commands.step_kinds import Account, CheckPeer, Directory
from gd2raft.steps.step import (
    Facts,
    StepCode,
    StepContext,
    StepFailed,
    StepRefused,
    nothing_to_undo,
)
from gd2raft.steps.threads import in_thread

SMB_PORT, CTDB_PORT, MOUNT_S = 445, 4379, 25.0
DISCARD_PORT, NEIGHBOUR_S = 9, 1.2
"""Linux repeats its request for a MAC address after a second."""
PACKAGED_SMB_CONF = Path("/usr/share/samba/smb.conf")


class _Address(msgspec.Struct):
    local: str
    prefixlen: int


class _Link(msgspec.Struct):
    """An entry in the output of `ip -json address`."""

    ifname: str
    addr_info: list[_Address] = []


def text_of(path: Path) -> str:
    return path.read_text(errors="replace") if path.exists() else ""


def is_ours(path: Path) -> bool:
    return files.MARK in text_of(path)


def check_machine() -> None:
    """Raise StepFailed unless Samba and CTDB are installed and have no other configuration."""
    if not Path("/run/systemd/system").is_dir():
        raise StepRefused("shares need systemd, which does not run on this peer")
    programs.check_packages()
    foreign = []
    if not is_ours(files.SMB_CONF) and text_of(files.SMB_CONF) not in (
        "",
        text_of(PACKAGED_SMB_CONF),
    ):
        foreign.append(files.SMB_CONF)
    if not is_ours(files.CTDB_CONF):
        foreign += [path for path in (files.NODES, files.ADDRESSES) if text_of(path).strip()]
    if foreign:
        raise StepRefused(
            f"Samba or CTDB is already configured in {', '.join(map(str, foreign))}",
            hint=f"move that aside. Settings that you still need can go to {files.INCLUDED}",
            kind="configured",
        )


async def _check_peer(context: StepContext, arguments: CheckPeer) -> Facts:
    if not context.features.has_glusterd_socket:
        raise StepRefused(
            "this daemon does not listen on glusterd's socket, so it may not configure Samba",
            hint="remove glusterdsocket from its configuration",
        )
    view = context.view()
    await in_thread(_check_accounts, records.users(view), records.groups(view))
    links = await _links()
    old = records.setup(view)
    floating = {each.partition("/")[0] for each in old.addresses} if old else set()
    interfaces = {
        address: _interface_for(address, arguments.interface, links, floating)
        for address in arguments.addresses
    }
    others = [view.host(peer_id) for peer_id in arguments.peers if peer_id != context.peer_id]
    address = await in_thread(_own_address, view.host(context.peer_id), others)
    await _check_port(SMB_PORT, "", programs.smbd_unit())
    await _check_port(CTDB_PORT, address, files.CTDB_UNIT)
    ips = {text.partition("/")[0]: interface for text, interface in interfaces.items()}
    new = () if arguments.force else ips.keys() - floating
    await asyncio.gather(*(_check_unused(ip, ips[ip]) for ip in new))
    return {"address": address, "interfaces": interfaces}


async def _links() -> list[_Link]:
    return msgspec.json.decode(await programs.run("ip", "-json", "address"), type=list[_Link])


async def locate(view: model.View, peer_id: str) -> records.Node:
    """Return this peer's current address and interfaces. Raises StepFailed.

    A new address restarts CTDB on all peers, so a link that is merely down must not change it.
    """
    setup, old, peer = records.setup(view), records.node(view, peer_id), view.peer(peer_id)
    assert setup is not None and peer is not None
    links, floating = await _links(), {each.partition("/")[0] for each in setup.addresses}
    own = {each.local for link in links for each in link.addr_info} - floating
    interfaces = dict(old.interfaces)
    for each in setup.addresses:
        try:
            interfaces[each] = _interface_for(each, setup.interface, links, floating)
        except StepFailed:
            if interfaces.get(each, "") not in (link.ifname for link in links):
                raise
    address = old.address
    if address not in (*own, *peer.own_names):
        others = [view.host(each) for each in step_kinds.serving_peers(view) if each != peer_id]
        address = await asyncio.to_thread(_own_address, view.host(peer_id), others)
        if address not in own:
            raise StepRefused(f"its name resolves to {address}, which is not one of its addresses")
    return records.Node(address=address, interfaces=interfaces)


def _check_accounts(users: list[records.User], groups: list[records.Group]) -> None:
    check_machine()
    programs.check_group()
    for user in users:
        programs.check_account(user.name, user.uid)
    for group in groups:
        programs.check_group(group.unix_name, group.gid)


def _interface_for(text: str, chosen: str, links: list[_Link], floating: set[str]) -> str:
    ip = ipaddress.ip_interface(text).ip
    own = [
        (link.ifname, ipaddress.ip_interface(f"{each.local}/{each.prefixlen}"))
        for link in links
        for each in link.addr_info
        if each.local not in floating
    ]
    if any(address.ip == ip for _, address in own):
        raise StepRefused(f"{ip} is its own address", hint="choose an unused address")
    if chosen and chosen not in (link.ifname for link in links):
        raise StepRefused(f"it has no interface {chosen}", hint="`ip link` lists them")
    if found := chosen or next((name for name, address in own if ip in address.network), ""):
        return found
    raise StepRefused(
        f"it has no interface in the network of {text}",
        hint="choose an address of the peers' networks, or add `interface NAME`",
    )


async def _check_unused(ip: str, interface: str) -> None:
    """Raise StepFailed if a machine answers when the kernel looks for the address's MAC address."""
    neighbour = ("to", ip, "dev", interface)
    await programs.attempt("ip", "neighbour", "flush", *neighbour)
    family = socket.AF_INET6 if ":" in ip else socket.AF_INET
    with contextlib.suppress(OSError), socket.socket(family, socket.SOCK_DGRAM) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_BINDTODEVICE, interface.encode())
        probe.sendto(b"", socket.MSG_DONTROUTE | socket.MSG_DONTWAIT, (ip, DISCARD_PORT))
    await asyncio.sleep(NEIGHBOUR_S)
    found = await programs.attempt("ip", "neighbour", "show", *neighbour, "nud", "reachable") or ""
    if owner := found.partition("lladdr")[2].split()[:1]:
        raise StepRefused(
            f"{ip} is another machine's own address (MAC {owner[0]})",
            hint="choose an unused address. If a router answers for unused addresses, add `force`",
            kind="address-in-use",
        )


def _own_address(own_name: str, others: list[str]) -> str:
    """Return the IP address at which the other peers reach this one.

    Debian resolves a machine's own name to a loopback address. The route to another peer then
    decides. Connecting a UDP socket sends nothing.
    """
    for name in (own_name, *others):
        try:
            family, kind, _, _, target = socket.getaddrinfo(name, 1, type=socket.SOCK_DGRAM)[0]
            with socket.socket(family, kind) as probe:
                probe.connect(target)
                source = str(probe.getsockname()[0])
        except OSError:
            continue
        if not ipaddress.ip_address(source).is_loopback:
            return str(target[0]) if name == own_name else source
    if not others:
        return "127.0.0.1"
    raise StepRefused(
        "cannot find the address at which the other peers reach this one",
        hint="check that this peer can resolve their names",
    )


async def _check_port(port: int, address: str, unit: str) -> None:
    """Raise StepFailed if a program other than the unit, which we take over, uses the port."""
    if await programs.attempt("systemctl", "is-active", unit):
        return
    with socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET) as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError as error:
            raise StepRefused(
                f"cannot listen on port {port}{address and f' of {address}'}: {error.strerror}",
                hint="`ss -ltnp` shows the programs that listen",
            ) from error


async def _check_account(context: StepContext, arguments: Account) -> Facts:
    await asyncio.to_thread(programs.check_account, arguments.name, arguments.uid)
    return {}


async def _make_directory(context: StepContext, arguments: Directory) -> Facts:
    async with context.mounted(arguments.volume, 0, MOUNT_S) as root:
        try:
            await in_thread(_make_below, root, arguments.path)
        except OSError as error:
            is_other = error.errno in (errno.ENOTDIR, errno.ELOOP)
            why = (
                "it is a file or a symbolic link, or lies below one" if is_other else error.strerror
            )
            failed = StepRefused if is_other else StepFailed
            raise failed(
                f"cannot share {arguments.path} of volume {arguments.volume}: {why}"
            ) from error
    return {}


def _make_below(root: Path, path: str) -> None:
    """Create the missing directories. An existing one keeps its owner and its mode."""
    names = [name for name in path.split("/") if name]
    parent = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
    try:
        for depth, name in enumerate(names, 1):
            if is_new := not os.access(name, os.F_OK, dir_fd=parent, follow_symlinks=False):
                os.mkdir(name, 0o755, dir_fd=parent)
            child = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=parent)
            os.close(parent)
            parent = child
            if is_new and depth == len(names):
                os.fchown(child, 0, records.GROUP_ID)
                os.fchmod(child, 0o2770)
    finally:
        os.close(parent)


STEPS = (
    StepCode(step_kinds.CHECK_PEER, _check_peer, nothing_to_undo),
    StepCode(step_kinds.CHECK_ACCOUNT, _check_account, nothing_to_undo),
    # The directory may already have received files from a mount, so it is never removed.
    StepCode(step_kinds.MAKE_DIRECTORY, _make_directory, nothing_to_undo),
)
