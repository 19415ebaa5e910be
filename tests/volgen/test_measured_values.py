"""Each option accepts and refuses the same values as glusterd 10.3.

measured_values.json records the results of setting them on a replicate volume or on `all`.
"""

import json
from pathlib import Path

import pytest

from gd2raft.core.options.options import OptionRefused, default_of, resolve
from gd2volgen.tables import option_table

pytestmark = pytest.mark.fast
TABLE = option_table()
VALUES: dict[str, dict[str, list[str]]] = json.loads(
    (Path(__file__).parent / "measured_values.json").read_text()
)


REFUSED_HERE = {
    "transport.address-family": ["inet-sdp"],
    "performance.cache-priority": ["nonsense", "-1"],
    "transport.keepalive": ["1000", "137"],
    "client.keepalive-count": ["1000", "137"],
    "server.keepalive-count": ["1000", "137"],
    "ssl.certificate-depth": ["on", "off"],
    "network.compression.window-size": ["0", "1000", "137"],
    "network.compression.mem-level": ["0", "1000", "137"],
    "network.compression.compression-level": ["1000", "137"],
}
"""glusterd accepts these, but then the volume is unusable or GlusterFS uses another value."""


def taken(name: str, value: str) -> bool:
    kind = None if TABLE.options[name].scope == "pool" else "replicate"
    mode = TABLE.options[name].type == "mode"  # octal, even without a leading 0
    meant = f"0{value}" if mode and len(value) == 3 else value
    try:
        return resolve(TABLE, name, value, kind, op_version=100000, replicas=3) == (name, meant)  # type: ignore[arg-type]
    except OptionRefused:
        return False


def test_nearly_every_option_was_measured() -> None:
    assert len(VALUES) > 380 and VALUES.keys() <= TABLE.options.keys()
    assert sum(1 for row in VALUES.values() if row["accepted"]) > 300
    assert sum(1 for row in VALUES.values() if row["refused"]) > 200


@pytest.mark.parametrize("name", VALUES)
def test_an_option_accepts_and_refuses_the_same_values_as_glusterd(name: str) -> None:
    refused = [value for value in VALUES[name]["accepted"] if not taken(name, value)]
    assert refused == REFUSED_HERE.get(name, [])
    assert [value for value in VALUES[name]["refused"] if taken(name, value)] == []
    assert isinstance(default_of(TABLE.options[name]), str)


@pytest.mark.parametrize(
    ("name", "read", "misread"),
    [
        ("client.keepalive-interval", "-1", "-2"),  # -1 means the kernel's setting
        ("server.keepalive-time", "32767", "32768"),
        ("client.tcp-user-timeout", "-2", "2147484"),  # milliseconds in 32 bits
        ("delay-gen.delay-duration", str(2**32 - 1), str(2**32)),
        ("performance.qr-cache-timeout", str(2**63 - 1), str(2**63)),
        ("performance.rda-cache-limit", "9000PB", "16384PB"),
    ],
)
def test_a_range_excludes_values_that_glusterfs_misreads(
    name: str, read: str, misread: str
) -> None:
    assert taken(name, read) and not taken(name, misread)
