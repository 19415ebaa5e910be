"""Validates the text that ends up in Samba's, CTDB's and systemd's files.

smb.conf has no way to quote `%` or a line break, and it collapses repeated spaces. Text that it
would not keep as it is gets refused.
"""

import ipaddress
import posixpath
import re
import unicodedata

from gd2raft.core.plan import Refused

ITEMS_MAX, PATH_BYTES_MAX, COMMENT_CHARS_MAX, PASSWORD_CHARS_MAX = 200, 900, 200, 127
GROUP_CHARS_MAX = 28
SHARE = re.compile(r"\w(?:[\w .-]{0,62}\w)?")
USER = re.compile(r"[a-z][a-z0-9_.-]{0,30}[a-z0-9]|[a-z]")
INTERFACE = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,14}")
RESERVED_SHARES = ("global", "globals", "homes", "printers")
RESERVED_USERS = ("root", "nobody", "guest", "all")


def _is_kept(text: str, forbidden: str) -> bool:
    return text.isprintable() and " ".join(text.split()) == text and not {*text} & {*forbidden}


def _invisible(text: str) -> str:
    """Name the first character that is refused although the user cannot see it, or return ""."""
    for character in text:
        if not character.isprintable():
            name = unicodedata.name(character, "control character").lower()
            return f": it contains U+{ord(character):04X} ({name})"
    return ""


def check_share_name(name: str) -> None:
    # Samba also ignores spaces when it compares the names of sections.
    if (
        not (SHARE.fullmatch(name) and _is_kept(name, ""))
        or name.lower().replace(" ", "") in RESERVED_SHARES
    ):
        raise Refused(
            f"{name[:80]!r} cannot be the name of a share{_invisible(name)}",
            hint="use up to 64 letters and digits, with spaces, dots or dashes only between them. "
            "Samba reserves global, homes and printers",
            code="bad-name",
        )


def check_user_name(name: str) -> None:
    if not USER.fullmatch(name) or name in RESERVED_USERS:
        raise Refused(
            f"{name[:80]!r} cannot be the name of a share user",
            hint="use up to 32 lower-case letters and digits, with dots, dashes or underscores "
            f"only between them. These names are reserved: {', '.join(RESERVED_USERS)}",
            code="bad-name",
        )


def check_group_name(name: str) -> None:
    if not USER.fullmatch(name) or len(name) > GROUP_CHARS_MAX or name == "all":
        raise Refused(
            f"{name[:80]!r} cannot be the name of a share group",
            hint=f"use up to {GROUP_CHARS_MAX} lower-case letters and digits, with dots, dashes or "
            "underscores only between them. The group `all` is built in",
            code="bad-name",
        )


def check_password(password: str) -> None:
    if not (0 < len(password) <= PASSWORD_CHARS_MAX and password.isprintable()):
        raise Refused(
            f"a password must have 1 to {PASSWORD_CHARS_MAX} printable characters",
            code="bad-password",
        )


def check_comment(comment: str) -> None:
    if why := _invisible(comment):
        raise Refused(
            f"the comment cannot be used{why}",
            hint="remove that character, or replace it with an ordinary space",
            code="bad-comment",
        )
    if len(comment) > COMMENT_CHARS_MAX or not _is_kept(comment, '%\\"'):
        raise Refused(
            f"a comment is one line of up to {COMMENT_CHARS_MAX} characters, without %, "
            "backslashes, double quotes or repeated spaces",
            code="bad-comment",
        )


def check_interface(name: str) -> None:
    if name and not INTERFACE.fullmatch(name):
        raise Refused(f"{name[:80]!r} is not the name of a network interface", code="bad-interface")


def directory(path: str) -> str:
    """Return the path of a directory in a volume without extra slashes. Raises Refused."""
    parts = [part for part in path.split("/") if part]
    normal = posixpath.join("/", *parts)
    is_plain = _is_kept(normal, "%\\\"'`$") and len(normal.encode()) <= PATH_BYTES_MAX
    if not (path.startswith("/") and is_plain) or {".", ".."} & {*parts}:
        raise Refused(
            f"{path[:80]!r} cannot be shared{_invisible(path)}",
            hint="give a directory from the volume's root, such as /office, without `..`, %, $, "
            "quotes, backslashes or repeated spaces",
            code="bad-path",
        )
    return normal


def floating_address(text: str) -> str:
    """Return ADDRESS/PREFIX in its usual spelling. Raises Refused."""
    try:
        found = ipaddress.ip_interface(text)
    except ValueError:
        found = None
    if found is None or "/" not in text or "%" in text or not _is_of_a_host(found):
        raise Refused(
            f"{text[:80]!r} is not a host's address with the length of its network prefix",
            hint="give an unused address of the clients' network, such as 192.0.2.50/24",
            code="bad-address",
        )
    return str(found)


def _is_of_a_host(address: ipaddress.IPv4Interface | ipaddress.IPv6Interface) -> bool:
    ip, network = address.ip, address.network
    ends = (network.network_address, network.broadcast_address) if network.num_addresses > 2 else ()
    return not (ip.is_loopback or ip.is_multicast or ip.is_unspecified or ip in ends)


def network(text: str) -> str:
    """Return a network in its usual spelling. Raises Refused."""
    try:
        if "%" not in text:
            return str(ipaddress.ip_network(text, strict=False))
    except ValueError:
        pass
    raise Refused(
        f"{text[:80]!r} is not a network", hint="write it as 192.0.2.0/24", code="bad-network"
    )


def check_count(what: str, items: list[str] | None) -> None:
    if items and len(items) > ITEMS_MAX:
        raise Refused(f"give at most {ITEMS_MAX} {what}", code="too-many")
