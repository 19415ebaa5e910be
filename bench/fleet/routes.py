"""Turns every GET route of the OpenAPI document into requests about things that a fleet has."""

import itertools
import re
from collections.abc import Iterator, Mapping
from typing import Any

from bench.fleet.state import ZONES, Fleet

ABSENT = "absent"
"""Names a snapshot, a job or anything else of which the fleet has none."""
WATCHES = {"/v1/volumes/{volume}/diagnose": "?seconds=3"}
"""These routes watch a volume for a requested time, which is not their cost."""
STREAMS = ("/v1/watch",)
"""These routes never end, so only their headers are read."""


def reads(document: Mapping[str, Any], fleet: Fleet) -> Iterator[tuple[str, str]]:
    """Yield each route with a path for it. A field with a fixed set of values gets each of them."""
    volume = fleet.volumes[1]  # One of its bricks is in the zone that goes offline.
    brick = next(volume.bricks())
    known = {
        "volume": volume.name,
        "peer": brick.peer_id,
        "zone": ZONES[0],
        "device": brick.device,
        "option": "performance.io-cache",
    }
    for route, operations in document["paths"].items():
        if "get" not in operations:
            continue
        parameters = operations["get"].get("parameters", ())
        listed = {each.get("name"): each.get("schema", {}).get("enum") for each in parameters}
        fields = re.findall(r"{(.+?)}", route)
        choices = [listed.get(field) or [known.get(field, ABSENT)] for field in fields]
        for values in itertools.product(*choices):
            path = route.format(**dict(zip(fields, values, strict=True)))
            yield route, path + WATCHES.get(route, "")
