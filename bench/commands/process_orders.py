"""The commands that `bench commands --processes` starts, in the words of each interface.

V stands for the started volume, NEW for one that does not exist yet, and BRICKS for its bricks.
"""

from typing import NamedTuple

from bench.commands.rounds import OPTION, VALUES


class Typed(NamedTuple):
    """A command. `words` are the arguments of `gd2`, and of `gluster` if it `is_stock`.

    `rest` is "METHOD PATH [BODY]" if a single request does the same. After a change, `leaves` is
    the volume, an option and the value that every peer must show. An empty option stands for the
    volume's state, and an empty value for its absence.
    """

    words: str
    rest: str = ""
    is_stock: bool = True
    leaves: tuple[str, str, str] | None = None


INFO = Typed("volume info V", "GET /v1/volumes/V")
COMMON_READS = (
    INFO,
    Typed("volume list", "GET /v1/volumes"),
    Typed("volume info", "GET /v1/volumes"),
    Typed("peer status", "GET /v1/peers"),
    Typed("pool list"),
    Typed("volume status V"),
    Typed("volume status V detail", "GET /v1/volumes/V/bricks"),
    Typed("volume status V clients", "GET /v1/volumes/V/status/clients"),
    Typed("volume get V all", "GET /v1/volumes/V/options"),
    Typed(f"volume get V {OPTION}", f"GET /v1/volumes/V/options/{OPTION}"),
    Typed("volume heal V info"),
    Typed("volume heal V statistics heal-count", "GET /v1/volumes/V/heal-count"),
    Typed("snapshot list"),
    Typed("status", is_stock=False),
    Typed("health", "GET /v1/health", is_stock=False),
    Typed("events", is_stock=False),
    Typed("usage", "GET /v1/usage", is_stock=False),
    Typed("cluster status", is_stock=False),
    Typed("client list", is_stock=False),
)
FEATURE_READS = (
    Typed("snapshot config", "GET /v1/snapshots/config"),
    Typed("volume top V open", "GET /v1/volumes/V/top/open"),
    Typed("zone list", "GET /v1/zones", is_stock=False),
    Typed("device list", "GET /v1/devices", is_stock=False),
    Typed("peer disks", "GET /v1/disks", is_stock=False),
    Typed("peer drain status", "GET /v1/drain", is_stock=False),
    Typed("volume check V status", is_stock=False),
    Typed("volume kept V", is_stock=False),
    Typed("job list", "GET /v1/jobs", is_stock=False),
    Typed("alert list", "GET /v1/alerts", is_stock=False),
    Typed("georep status", "GET /v1/geo-replication", is_stock=False),
    Typed("share list", "GET /v1/smb/shares", is_stock=False),
    Typed("audit", "GET /v1/audit", is_stock=False),
    Typed("spec", "GET /v1/pool-file", is_stock=False),
)
"""One read of each further feature that needs no set-up. Only the larger pool runs them."""
READS = (*COMMON_READS, *FEATURE_READS)
SET = Typed(
    f"volume set V {OPTION} {VALUES[0]}",
    f'POST /v1/volumes/V/options {{"options": {{"{OPTION}": "{VALUES[0]}"}}}}',
    leaves=("V", OPTION, VALUES[0]),
)
CHANGES = (
    SET,
    Typed(
        f"volume reset V {OPTION}",
        f'DELETE /v1/volumes/V/options {{"options": ["{OPTION}"]}}',
        leaves=("V", OPTION, ""),
    ),
    Typed("volume create NEW replica 3 BRICKS force", leaves=("NEW", "", "Created")),
    Typed("volume delete NEW", leaves=("NEW", "", "")),
)
"""In this order, the changes leave the pool as they found it."""
