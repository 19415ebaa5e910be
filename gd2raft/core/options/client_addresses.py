"""Validates auth.allow and auth.reject, and translates them into lists that GlusterFS can read.

GlusterFS 9 to 11 compares a client's address with each entry of a list. Entries that it reads
correctly are left unchanged. It handles IPv4 networks only with a prefix length of 8, 16 or 24. For
other lengths it compares the wrong bits, so that 10.0.0.4/32 admits everyone. It compares IPv6
addresses as text and does not support IPv6 networks. Such entries are rewritten as patterns, in
which `*` matches any text, including several groups of an address:

    10.0.0.4/32       10.0.0.4
    10.0.0.0/23       10.0.0.*,10.0.1.*
    10.0.0.4-5        10.0.0.4,10.0.0.5
    2001:db8::/32     2001:db8:*
"""

import re
from collections.abc import Collection, Mapping
from fnmatch import fnmatchcase
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address, ip_network
from typing import NamedTuple

ALLOW, REJECT = "auth.allow", "auth.reject"
LOOPBACK = "127.0.0.1"
SSL_ALLOW = "auth.ssl-allow"
PATTERNS_MAX = 256
"""The most patterns for one network. A brick compares and logs each one for every new client."""
GROUPS = 8
"""The number of 16-bit groups in an IPv6 address."""
HOST_CHARS_MAX = 255
EVERYBODY = frozenset({"all", "any", "anybody", "anyone", "anywhere", "everybody", "everyone"})
"""Words that users write when they mean `*`."""

_LABEL = r"[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?"
_HOST = re.compile(rf"\.?{_LABEL}(\.{_LABEL})*")
_NUMBERS = re.compile(r"(.*\.)?([0-9]+|0[xX][0-9a-fA-F]*)")
_OCTET = r"(25[0-5]|2[0-4][0-9]|1?[0-9]{1,2}|\*)"
_IPV4_PATTERN = re.compile(rf"({_OCTET}\.){{1,3}}{_OCTET}")
_IPV4_RANGE = re.compile(r"((?:[0-9]{1,3}\.){3})([0-9]{1,3})-([0-9]{1,3})")
_IPV6_PATTERN = re.compile(r"(?!.*:::|.*::.*::)(([0-9a-fA-F]{0,4}|\*):){1,7}\*")
_OF_DIRECTORY = re.compile(r"(/[^()|,]*)\(([^()]*)\)")


class AddressRefused(ValueError):
    """An entry cannot be expressed for GlusterFS. The message names it and gives the reason."""


class _Reading(NamedTuple):
    """The translation of one entry for GlusterFS.

    `patterns` match all intended clients. For IPv6 they can also match unintended ones.
    `exceptions` then match those, and all of them lie within the larger network `around`.
    """

    patterns: tuple[str, ...]
    network: IPv6Network | None = None
    exceptions: tuple[str, ...] = ()
    around: IPv6Network | None = None


def check(value: str, rejects: bool = False) -> None:
    """Raise AddressRefused if the list cannot be expressed for GlusterFS, even with patterns.

    `rejects` means that the list is auth.reject, which cannot have exceptions.
    """
    if excepted := re.search(r"![^,|()]*", value):  # GlusterFS ignores other entries next to `*`.
        raise AddressRefused(
            f"has {excepted[0]!r}, but a list has no exceptions: put the clients to exclude in "
            f"{REJECT}, or list only the permitted clients in {ALLOW}"
        )
    if word := next((name for name in host_names(value) if name.lower() in EVERYBODY), None):
        raise AddressRefused(
            f"has {word!r}, which GlusterFS treats as a host name: to match every client, write '*'"
        )
    _, exceptions = _written(value)
    if rejects and exceptions:
        raise AddressRefused(
            "has a network that GlusterFS's address patterns cannot match without also matching "
            "nearby networks: reject a larger network or single addresses"
        )


def as_glusterfs_reads(options: Mapping[str, str]) -> Mapping[str, str]:
    """Return a volume's options with auth.allow and auth.reject translated for its bricks.

    A value that an earlier release accepted but that cannot be translated is left unchanged.
    """
    if ALLOW not in options and REJECT not in options:
        return options
    found = dict(options)
    exceptions: tuple[str, ...] = ()
    for name in (ALLOW, REJECT):
        try:
            if name in options:
                found[name], more = _written(options[name])
                exceptions += more
        except AddressRefused:
            found[name] = options[name]
    if exceptions:
        found[REJECT] = ",".join([*([found[REJECT]] if REJECT in found else []), *exceptions])
    return found


def with_loopback(options: Mapping[str, str], hosts: Collection[str]) -> str:
    """Return auth.allow with 127.0.0.1 added wherever it admits the machine known as `hosts`."""
    value = options[ALLOW]
    if _lists(options.get(REJECT, ""), hosts):
        return value

    def extended(entries: str, separator: str) -> str:
        lacks = _lists(entries, hosts) and not _lists(entries, [LOOPBACK])
        return f"{entries}{separator}{LOOPBACK}" if lacks else entries

    if "(" in value:
        return _OF_DIRECTORY.sub(lambda m: f"{m[1]}({extended(m[2], '|')})", value)
    return extended(value, ",")


def with_addresses(value: str, addresses: Collection[str]) -> str:
    """Add addresses to a list. If it has directories, add them for each one and for the root.

    >>> with_addresses("", ["::1"]), with_addresses("/a(web)", ["10.0.0.1", "fd00::"])
    ('::1', '/a(web),/(10.0.0.1),/a(10.0.0.1)')
    """
    # A brick does not start with an address that ends in "::".
    more = [address for address in addresses if not address.endswith("::")]
    if more and "(" in value:
        directories = dict.fromkeys(["/", *(m[1] for m in _OF_DIRECTORY.finditer(value))])
        more = [f"{directory}({'|'.join(more)})" for directory in directories]
    return ",".join(filter(None, [value, *more]))


def rejected(options: Mapping[str, str], hosts: Collection[str]) -> bool:
    """Return whether auth.reject bars the machine known as `hosts` from the volume's root.

    >>> [rejected({REJECT: v}, ["10.0.0.1"]) for v in ("10.0.0.0/23", "/a(*)", "/a(b),/(10.*)")]
    [True, False, True]
    """
    return _lists_for_root(options.get(REJECT, ""), hosts)


def allowed(options: Mapping[str, str], address: str) -> bool:
    """Return whether auth.allow lets an address mount the volume's root. Names are not resolved."""
    return _lists_for_root(options.get(ALLOW, "*"), [address])


def allowed_anywhere(options: Mapping[str, str], address: str) -> bool:
    """Return whether auth.allow lets an address mount any directory. Names are not resolved."""
    return _lists(options.get(ALLOW, "*"), [address])


def directories_for(options: Mapping[str, str], hosts: Collection[str]) -> set[str]:
    """Return the directories that the machine known as `hosts` may mount. "*" stands for all.

    >>> directories_for({ALLOW: "/a(web),/b(db|web)", REJECT: "/b(10.*)"}, ["web", "10.0.0.1"])
    {'/a'}
    >>> directories_for({}, ["10.0.0.1"]), directories_for({REJECT: "/b(10.*)"}, ["10.0.0.1"])
    ({'*'}, {'* but /b'})
    """

    def listing(value: str) -> set[str]:
        if "(" not in value:
            return {"*"} if _lists(value, hosts) else set()
        entries = _OF_DIRECTORY.finditer(value)
        return {"/" + entry[1].strip("/") for entry in entries if _lists(entry[2], hosts)}

    admitted = listing(options.get(ALLOW, "*"))
    barred = listing(options.get(REJECT, ""))
    if "*" in barred:
        return set()
    if "*" in admitted and barred:
        return {f"* but {' '.join(sorted(barred))}"}
    return admitted - barred


def may_admit(value: str, address: str) -> bool:
    """Return whether auth.allow lists the address for any directory, or has any host name."""
    return bool(host_names(value)) or _lists(value, [address])


def _lists_for_root(value: str, hosts: Collection[str]) -> bool:
    if "(" in value:
        value = ",".join(m[2] for m in _OF_DIRECTORY.finditer(value) if not m[1].strip("/"))
    return _lists(value, hosts)


def host_names(value: str) -> list[str]:
    """Return the entries that are host names, which bricks resolve.

    >>> host_names("/a(web1|10.0.0.1-9|10.*),/(db|::1|10.0.0.4)")
    ['web1', 'db']
    """
    entries = re.split(r"[|,()]", value)
    return [e for e in entries if _HOST.fullmatch(e) and re.search("[A-Za-z]", e)]


def _lists(entries: str, hosts: Collection[str]) -> bool:
    return any(_means(e, host) for e in re.split(r"[|,()]", entries) for host in hosts)


def _means(entry: str, host: str) -> bool:
    try:
        return ip_address(host) in ip_network(entry, strict=False)
    except ValueError:
        if ends := _IPV4_RANGE.fullmatch(entry):
            return host in (f"{ends[1]}{n}" for n in range(int(ends[2]), int(ends[3]) + 1))
        return fnmatchcase(host, entry.lower())


def _written(value: str) -> tuple[str, tuple[str, ...]]:
    """Return the list for GlusterFS, and patterns for the clients that it would wrongly admit."""
    parts = [part for part in re.split(r",(?![^(]*\))", value) if part]
    if not parts:
        raise AddressRefused("has no address: give at least one address, network or host name")
    if "(" in value or value.startswith("/"):
        return ",".join(map(_of_directory, parts)), ()
    text, exceptions = _addresses(parts, ",")
    return value if text == ",".join(parts) else text, exceptions


def _of_directory(part: str) -> str:
    """Translate /DIR(ADDRESS|ADDRESS), which lists the clients that may mount a directory."""
    match = _OF_DIRECTORY.fullmatch(part)
    if match is None:
        raise AddressRefused(
            f"mixes {part!r} with per-directory entries: write /DIR(ADDRESS|ADDRESS) for a "
            "directory and /(ADDRESS|ADDRESS) for the whole volume"
        )
    text, exceptions = _addresses([a for a in re.split(r"[|,]", match[2]) if a], "|")
    if not text:
        raise AddressRefused(
            f"has no address for {match[1]}: put at least one address between the parentheses"
        )
    if exceptions:
        raise AddressRefused(
            f"has a network for {match[1]} that GlusterFS's address patterns cannot match without "
            "also matching nearby networks: use a larger network or single addresses"
        )
    directory = "/" + "/".join(filter(None, match[1].split("/")))
    return f"{directory}({text})"


def _addresses(entries: list[str], separator: str) -> tuple[str, tuple[str, ...]]:
    if "*" in entries:
        return "*", ()
    readings = [_read(entry) for entry in entries]
    for entry, reading in zip(entries, readings, strict=True):
        if any(pattern.partition("%")[0].endswith("::") for pattern in reading.patterns):
            raise AddressRefused(
                f"has {entry!r}, but a brick cannot start with an address that ends in '::': use a "
                "network of /112 or larger, such as fd00::/64, or other single addresses"
            )
        _check_exceptions(reading, readings)
    patterns = dict.fromkeys(p for reading in readings for p in reading.patterns)
    exceptions = dict.fromkeys(e for reading in readings for e in reading.exceptions)
    return separator.join(patterns), tuple(exceptions)


def _check_exceptions(reading: _Reading, others: list[_Reading]) -> None:
    """Refuse a list in which the exceptions for one network would exclude another entry."""
    if reading.network is None or reading.around is None:
        return
    for other in others:
        if other.network is not None and (
            other.network.overlaps(reading.around) and not other.network.subnet_of(reading.network)
        ):
            raise AddressRefused(
                f"has {reading.network}, which GlusterFS's address patterns cannot match without "
                f"also matching {other.network}: use a larger network or single addresses"
            )


def _read(entry: str) -> _Reading:
    """Translate one entry, or raise AddressRefused."""
    if "/" in entry:
        network = _network(entry)
        if isinstance(network, IPv6Network):
            if mapped := network.network_address.ipv4_mapped:
                return _read(f"{mapped}/{network.prefixlen - 96}")
            return _network_v6(network)
        return _Reading(_network_v4(network, entry))
    try:
        address = ip_address(entry)
    except ValueError:
        return _pattern_or_name(entry)
    if isinstance(address, IPv6Address) and (mapped := address.ipv4_mapped):
        return _Reading((str(mapped),))  # Bricks see such a client's IPv4 address.
    return (
        _Reading((str(address),), IPv6Network(address))
        if address.version == 6
        else _Reading((entry,))
    )


def _network(entry: str) -> IPv4Network | IPv6Network:
    try:
        return ip_network(entry, strict=False)
    except ValueError:
        raise AddressRefused(
            f"has {entry!r}, which is not a network: write 10.0.0.0/24, 10.0.0.0/255.255.255.0 or "
            "fd00::/64"
        ) from None


def _pattern_or_name(entry: str) -> _Reading:
    if "*" in entry and _IPV4_PATTERN.fullmatch(entry):
        return _Reading((re.sub(r"\b0+(?=[0-9])", "", entry),))
    if (ends := _IPV4_RANGE.fullmatch(entry)) and int(ends[2]) <= int(ends[3]) <= 255:
        return _Reading(tuple(f"{ends[1]}{n}" for n in range(int(ends[2]), int(ends[3]) + 1)))
    if _IPV6_PATTERN.fullmatch(entry):
        return _pattern_v6(entry)
    if len(entry) <= HOST_CHARS_MAX and _HOST.fullmatch(entry) and not _NUMBERS.fullmatch(entry):
        return _Reading((entry,))
    raise AddressRefused(
        f"has {entry!r}, which is not an address, a network, "
        "a host name or a pattern such as 10.0.*"
    )


def _network_v4(network: IPv4Network, entry: str) -> tuple[str, ...]:
    """Return an IPv4 network as patterns of whole bytes, or unchanged if GlusterFS can read it."""
    bits = network.prefixlen
    if entry.endswith(("/8", "/16", "/24")):
        return (entry,)
    if bits == 0:
        return ("*.*.*.*",)
    whole = -(-bits // 8)
    return tuple(
        ".".join([*str(part.network_address).split(".")[:whole], *(["*"] if whole < 4 else [])])
        for part in network.subnets(new_prefix=8 * whole)
    )


def _network_v6(network: IPv6Network) -> _Reading:
    if network.prefixlen == 0:
        return _Reading(("*:*",), network)
    whole = -(-network.prefixlen // 16)
    if 1 << (16 * whole - network.prefixlen) > PATTERNS_MAX:
        raise AddressRefused(
            f"has {network}, for which GlusterFS would need more than {PATTERNS_MAX} patterns: "
            "use a prefix length that is a multiple of 16"
        )
    parts = [_whole_groups(part, whole) for part in network.subnets(new_prefix=16 * whole)]
    if len(parts) == 1:
        return parts[0]
    if any(part.exceptions for part in parts):
        raise AddressRefused(
            f"has {network}, which GlusterFS's address patterns cannot match without also "
            "matching nearby networks: use a prefix length that is a multiple of 16"
        )
    return _Reading(tuple(p for part in parts for p in part.patterns), network)


def _whole_groups(network: IPv6Network, whole: int) -> _Reading:
    """Return patterns for all spellings of the addresses in a network of `whole` groups.

    The longest run of zero groups is written `::`, and it may begin inside the prefix. A pattern
    can require a minimum number of groups after `::`, but not a maximum. So if `::` replaces three
    or more groups of the prefix, the pattern also matches addresses with fewer zeros there.
    """
    groups = [f"{int(g, 16):x}" for g in network.network_address.exploded.split(":")][:whole]
    if whole == GROUPS:
        return _Reading((str(network.network_address),), network)
    rest = GROUPS - whole
    patterns = [":".join([*groups, "*"])]
    exceptions, around = [], None
    for row in re.finditer(r"(?<![0-9a-f])0(:0)*(?![0-9a-f])", ":".join(groups)):
        start = row.string[: row.start()].count(":")
        zeros = row[0].count("0")
        before, after = ":".join(groups[:start]), groups[start + zeros :]
        if after and zeros == 1:
            continue  # A single zero group is not abbreviated.
        patterns.append(f"{before}::{':'.join([*after, *['*'] * (rest if after else 1)])}")
        if zeros > 2:
            exceptions.append(f"{before}::{':'.join([*after, *['*'] * (rest + 1)])}")
            around = around or network.supernet(new_prefix=16 * (start + 2))
    return _Reading(tuple(patterns), network, tuple(exceptions), around)


def _pattern_v6(entry: str) -> _Reading:
    """Translate an IPv6 pattern. `fd00:1:*` means a network, but one with `::` is kept as text."""
    groups = entry.split(":")[:-1]
    try:
        if "*" in groups or "" in groups:
            return _Reading((entry.lower(),))
        return _network_v6(IPv6Network((IPv6Address(":".join(groups) + "::"), 16 * len(groups))))
    except ValueError:
        raise AddressRefused(
            f"has {entry!r}, which is not a valid address pattern: write one such as 10.0.*"
        ) from None
