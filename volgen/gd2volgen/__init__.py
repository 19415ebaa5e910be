"""Generate volfiles as a pure function of a volume's description and the peer that needs them.

    tables.py       loads the option table and the graph tables from TOML
    description.py  defines and validates a volume's description (VOLUME.json)
    graph.py        turns a description into a list of blocks
    render.py       turns blocks into text, with one function for each kind of volfile

This package does not depend on the daemon's state, the network or the clock.
"""

from gd2volgen.description import Description, DescriptionError, decode
from gd2volgen.render import (
    all_volfiles,
    bitd_volfile,
    brick_file_stem,
    brick_volfile,
    client_volfile,
    common_volfiles,
    needs_bitd,
    needs_quotad,
    needs_rebalance,
    needs_shd,
    needs_snapd,
    quota_client_volfile,
    quotad_volfile,
    rebalance_volfile,
    scrub_volfile,
    shd_volfile,
    snapd_volfile,
)

__all__ = [
    "Description",
    "DescriptionError",
    "all_volfiles",
    "bitd_volfile",
    "brick_file_stem",
    "brick_volfile",
    "client_volfile",
    "common_volfiles",
    "decode",
    "needs_bitd",
    "needs_quotad",
    "needs_rebalance",
    "needs_shd",
    "needs_snapd",
    "quota_client_volfile",
    "quotad_volfile",
    "rebalance_volfile",
    "scrub_volfile",
    "shd_volfile",
    "snapd_volfile",
]
