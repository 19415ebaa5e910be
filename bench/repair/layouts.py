"""The volume types that the rounds take in turn."""

from bench.integrity.volume_types import VolumeType

SHARD_BYTES = 4 << 20

LAYOUTS = {
    layout.name: layout
    for layout in (
        VolumeType("replica3", width=3),
        VolumeType("replica2", width=2),
        VolumeType("arbiter", width=3, arbiter=True),
        VolumeType("replica2x3", width=3, sets=2),
        VolumeType("disperse21", width=3, data_bricks=2),
        VolumeType("disperse42", width=6, data_bricks=4),
        VolumeType("sharded", width=3, sharded=True),
        VolumeType("sharded-arbiter", width=3, arbiter=True, sharded=True),
        VolumeType("sharded-2x2", width=2, sets=2, sharded=True),
        VolumeType("sharded-disperse21", width=3, data_bricks=2, sharded=True),
        VolumeType("distribute", sets=2),
    )
}
IN_USE = VolumeType("in-use", width=3, sets=2, sharded=True)
