"""auth.allow and auth.reject admit exactly the intended clients, even where GlusterFS misreads
lists.
"""

import ctypes
import functools
from collections.abc import Callable, Mapping
from fnmatch import fnmatchcase
from ipaddress import IPv4Address, IPv6Address, ip_address, ip_network
from pathlib import Path

import pytest
from hypothesis import example, given
from hypothesis import strategies as st
from searches import sample_of

from gd2raft.core.options.client_addresses import (
    AddressRefused,
    as_glusterfs_reads,
    check,
    with_loopback,
)

ADDR = sorted(Path("/usr/lib").glob("*/glusterfs/*/auth/addr.so"))
ACCEPT, REJECT, DONT_CARE = range(3)
Address = IPv4Address | IPv6Address


def glusterfs_10(entries: str, client: str, directory: str) -> bool:
    """Model how xlators/protocol/auth/addr of GlusterFS 9 to 11 evaluates a list."""
    if entries.startswith("/"):
        of = {part.split("(")[0]: part.split("(")[1] for part in entries.split(",")}
        return directory in of and compared(of[directory].rstrip(")").split("|"), client)
    return compared(entries.split(","), client)


def compared(entries: list[str], client: str) -> bool:
    for entry in entries:
        if "/" in entry:
            network, bits = entry.split("/")
            assert bits in ("8", "16", "24"), f"{entry} is read wrongly"
            whole = int(bits) // 8
            if client.split(".")[:whole] == network.split(".")[:whole]:
                return True
        elif fnmatchcase(client, entry):
            return True
    return False


@functools.cache
def real_glusterfs() -> Callable[[str, str, str], bool]:
    """Load the real module into this process."""
    library = ctypes.CDLL("libglusterfs.so.0", mode=ctypes.RTLD_GLOBAL)
    library.glusterfs_ctx_new.restype = ctypes.c_void_p
    library.glusterfs_globals_init(ctypes.c_void_p(library.glusterfs_ctx_new()))
    module = ctypes.CDLL(str(ADDR[0]))

    def lists(entries: str, client: str, directory: str) -> bool:
        result = ctypes.c_int(DONT_CARE)
        text = entries.encode()
        for entry in text.replace(b"(", b",").replace(b")", b"").replace(b"|", b",").split(b","):
            assert entry[:1] in (b"/", b"") or library.valid_internet_address(entry, 1, 1) & 255, (
                f"no brick starts with {entry!r}"
            )
        module.parse_entries_and_compare(
            ctypes.create_string_buffer(text),
            ctypes.create_string_buffer(client.encode()),
            b"brick",
            directory.encode(),
            ctypes.byref(result),
            REJECT,
        )
        return result.value == REJECT

    return lists


@functools.lru_cache(maxsize=2)
def written_for(*options: tuple[str, str]) -> Mapping[str, str]:
    return as_glusterfs_reads(dict(options))


def lets_in(
    options: dict[str, str],
    client: Address | str,
    directory: str = "/",
    lists: Callable[[str, str, str], bool] = glusterfs_10,
) -> bool:
    """Return whether a brick admits a client without a password."""
    written = written_for(*options.items())
    if "auth.reject" in written and lists(written["auth.reject"], str(client), directory):
        return False
    return lists(written.get("auth.allow", "*"), str(client), directory)


def around(address: Address, bits: int) -> list[Address]:
    """Return addresses that share ever longer prefixes with this one, and some with runs of zeros."""
    width = address.max_prefixlen
    near = [int(address) ^ (1 << bit) for bit in range(width)]
    zeros = [
        int(address) & ~(((1 << high) - 1) ^ ((1 << low) - 1))
        for high in range(16, width + 1, 16)
        for low in range(0, high, 16)
    ]
    network = ip_network((address, bits), strict=False)
    ends = [int(network[0]), int(network[-1])]
    outside = [int(network[0]) - 1, int(network[-1]) + 1]
    return [
        type(address)(number)
        for number in (int(address), *near, *zeros, *(n ^ 1 for n in zeros), *ends, *outside)
        if 0 <= number < 1 << width
    ]


@pytest.mark.fast
@sample_of(100)
@given(st.ip_addresses(v=4), st.integers(0, 32), st.booleans())
@example(ip_address("10.0.0.4"), 32, False)
@example(ip_address("10.0.0.128"), 25, True)
@example(ip_address("0.0.0.0"), 0, False)
def test_an_ipv4_network_admits_the_clients_inside_it(
    address: IPv4Address, bits: int, netmask: bool
) -> None:
    network = ip_network((address, bits), strict=False)
    value = f"{address}/{network.netmask if netmask else bits}"
    for client in around(address, bits):
        assert lets_in({"auth.allow": value}, client) == (client in network), client
        assert lets_in({"auth.reject": value}, client) == (client not in network), client


SPARSE = st.lists(st.sampled_from([0, 0, 0, 1, 0xA, 0xFD00, 0x2001]), min_size=8, max_size=8).map(
    lambda groups: IPv6Address(sum(group << 16 * n for n, group in enumerate(groups)))
)


@pytest.mark.fast
@sample_of(30)
@given(SPARSE | st.ip_addresses(v=6), st.sampled_from([16, 32, 48, 64, 80, 96, 112, 128, 62, 47]))
@example(ip_address("fd00::5"), 64)
@example(ip_address("fd00:0:0:1::5"), 64)
@example(ip_address("2001:db8::"), 32)
@example(ip_address("fe80::"), 10)
def test_an_ipv6_network_admits_the_clients_inside_it_or_is_refused(
    address: IPv6Address, bits: int
) -> None:
    network = ip_network((address, bits), strict=False)
    try:
        check(f"{address}/{bits}")
    except AddressRefused:
        unreadable = bits == 128 and str(address).endswith("::")
        assert bits % 16 or unreadable, "networks of whole groups can be expressed"
        return
    for client in around(address, bits):
        if client.ipv4_mapped is None and int(client) >> 32:  # written in another form
            assert lets_in({"auth.allow": f"{address}/{bits}"}, client) == (client in network)


@pytest.mark.fast
@pytest.mark.parametrize(
    ("value", "clients", "outsiders"),
    [
        ("10.0.0.1,10.0.0.5", "10.0.0.1 10.0.0.5", "10.0.0.2 10.0.0.15"),
        ("10.0.0.*,10.1.0.0/255.255.0.0", "10.0.0.9 10.1.2.3", "10.0.1.9 10.2.0.1"),
        ("10.0.0.9-11", "10.0.0.9 10.0.0.11", "10.0.0.8 10.0.0.12"),
        ("10.00.01.*,::ffff:10.0.0.3", "10.0.1.7 10.0.0.3", "10.0.0.7"),
        ("::ffff:10.0.0.0/121", "10.0.0.127", "10.0.0.128"),
        ("FD00::0:5", "fd00::5", "fd00::6"),
        ("fd00:0:0:1:*", "fd00:0:0:1::5 fd00::1:2:3:4:5", "fd00::1 fd00::1:5"),
        ("fd00::/64,10.0.0.0/25", "fd00::5 10.0.0.127", "fd00::1:2:3:4:5 10.0.0.128"),
        ("10.0.0.0/31,*", "10.0.0.1 1.2.3.4 ::1", ""),
    ],
)
def test_lists_admit_the_clients_that_they_name(value: str, clients: str, outsiders: str) -> None:
    check(value)
    assert [c for c in clients.split() if not lets_in({"auth.allow": value}, c)] == []
    assert [c for c in outsiders.split() if lets_in({"auth.allow": value}, c)] == []


@pytest.mark.fast
def test_a_directory_has_its_own_client_list() -> None:
    options = {"auth.allow": "/(10.0.0.1),/a/(10.0.0.0/30,10.0.0.9/32)"}
    assert lets_in(options, "10.0.0.1") and not lets_in(options, "10.0.0.2")
    assert lets_in(options, "10.0.0.2", "/a") and lets_in(options, "10.0.0.9", "/a")
    assert not lets_in(options, "10.0.0.4", "/a") and not lets_in(options, "10.0.0.1", "/b")


@pytest.mark.fast
@pytest.mark.parametrize(
    ("value", "why"),
    [
        ("10.0.0.0/33", "not a network"),
        ("10.0.0.0/255.0.255.0", "not a network"),
        ("010.0.0.1", "not an address"),
        ("10.0.0", "not an address"),
        ("10.300.*", "not an address"),
        ("*,!10.0.0.4", "'!10.0.0.4', but a list has no exceptions"),
        ("/a(*|!web)", "'!web', but a list has no exceptions"),
        ("fd00::", "ends in '::'"),
        ("fd00::/120", "ends in '::'"),
        ("fd000::*", "not an address"),
        ("fd00::1*:*", "not an address"),
        ("fd00::/17", "multiple of 16"),
        ("fd00::/64,fd00:0:0:1::/64", "cannot match without also matching"),
        ("10.0.0.1,/a(10.0.0.2)", "for the whole volume"),
        ("/a(fd00::/64)", "for /a"),
        ("all", "'all', which GlusterFS treats as a host name"),
        ("10.0.0.1,ALL", r"to match every client, write '\*'"),
        ("/a(web|any)", "'any'"),
    ],
)
def test_a_list_that_glusterfs_would_misread_is_refused_with_the_reason(
    value: str, why: str
) -> None:
    with pytest.raises(AddressRefused, match=why):
        check(value)


@pytest.mark.fast
def test_a_stored_word_for_everybody_admits_no_more_clients_than_before() -> None:
    check("all.example.com,ally")
    assert as_glusterfs_reads({"auth.allow": "all"}) == {"auth.allow": "all"}


@pytest.mark.fast
def test_a_rejected_network_must_be_expressed_exactly() -> None:
    check("fd00::/48", rejects=True)
    with pytest.raises(AddressRefused, match="reject a larger network"):
        check("fd00::/64", rejects=True)


@pytest.mark.fast
@pytest.mark.parametrize(
    "value", ["10.0.0.0/24", "10.*", "node1,10.0.0.1", "fe80::1", "10.0.0.0/8,"]
)
def test_a_list_that_glusterfs_reads_correctly_is_unchanged(value: str) -> None:
    assert as_glusterfs_reads({"auth.allow": value}) == {"auth.allow": value}


@pytest.mark.real
@pytest.mark.parametrize(
    "value",
    [
        *("10.0.0.4/32", "10.0.0.128/25", "10.0.0.0/255.255.254.0", "0.0.0.0/0", "10.0.0.0/24"),
        *("10.0.0.4,10.0.0.128", "10.0.*", "fd00::/64", "2001:db8::/32", "fd00:0:0:1::/64"),
        *("::ffff:10.0.0.4", "::ffff:10.0.0.0/120", "fd00::*"),
        *("FD00::5", "*", "/a(10.0.0.0/29|fd00::5),/(10.0.0.4)"),
    ],
)
def test_the_real_module_agrees(value: str) -> None:
    clients = [
        *("10.0.0.4", "10.0.0.5", "10.0.0.128", "10.0.0.129", "10.0.1.4", "1.2.3.4", "127.0.0.1"),
        *("fd00::5", "fd00:0:0:1::5", "fd00::1:2:3:4:5", "2001:db8::1", "2001:db9::1", "::1"),
    ]
    for directory in ("/", "/a", "/b"):
        for name in ("auth.allow", "auth.reject"):
            options = {name: value}
            assert [c for c in clients if lets_in(options, c, directory, real_glusterfs())] == [
                c for c in clients if lets_in(options, c, directory)
            ]


@pytest.mark.parametrize(
    ("allow", "reject", "wanted"),
    [
        ("10.0.0.0/255.255.255.0", "", "10.0.0.0/255.255.255.0,127.0.0.1"),
        ("NODE3", "", "NODE3,127.0.0.1"),
        ("/a(10.0.*),/(10.1.*)", "", "/a(10.0.*|127.0.0.1),/(10.1.*)"),
        ("10.0.*", "10.0.0.3", "10.0.*"),
        ("10.0.0.4", "", "10.0.0.4"),
        ("*", "", "*"),
    ],
)
def test_loopback_is_allowed_only_where_its_machine_is(
    allow: str, reject: str, wanted: str
) -> None:
    options = {"auth.allow": allow, "auth.reject": reject}
    assert with_loopback(options, ["node3", "10.0.0.3"]) == wanted
