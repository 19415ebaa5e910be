"""The volume types, which are the columns of the table."""

from dataclasses import dataclass, replace


@dataclass(frozen=True)
class VolumeType:
    name: str
    """It is also the name of the volume."""
    arguments: str = ""
    """The arguments of `volume create`."""
    width: int = 1
    """The number of bricks in a set."""
    sets: int = 1
    data_bricks: int = 0
    """The number of fragments that a dispersed volume needs to read a file."""
    arbiter: bool = False
    sharded: bool = False

    @property
    def redundant(self) -> bool:
        return self.width > 1


TYPES = {
    kind.name: kind
    for kind in (
        VolumeType("distribute", sets=3),
        VolumeType("replica2", "replica 2", 2),
        VolumeType("replica3", "replica 3", 3),
        VolumeType("arbiter", "replica 3 arbiter 1", 3, arbiter=True),
        VolumeType("replica2x3", "replica 3", 3, sets=2),
        VolumeType("disperse21", "disperse 3 redundancy 1", 3, data_bricks=2),
        VolumeType("disperse42", "disperse 6 redundancy 2", 6, data_bricks=4),
        VolumeType("sharded", "replica 3", 3, sharded=True),
    )
}
SHARDED_TYPES = {
    f"{kind.name}-sharded": replace(kind, name=f"{kind.name}-sharded", sharded=True)
    for kind in TYPES.values()
    if kind.name not in ("replica3", "sharded")
}
"""The other types with shards. Only the operations that add an empty brick or set have them."""
ALL_TYPES = TYPES | SHARDED_TYPES
