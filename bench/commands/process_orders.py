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
READS = (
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
    *(
        Typed(words, is_stock=False)
        for words in ("status", "health", "events", "usage", "cluster status", "client list")
    ),
)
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
