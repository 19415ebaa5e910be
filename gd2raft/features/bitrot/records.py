"""The records of bitrot detection.

Keys:
    features/bitrot/signing/VOLUME              Signing
    features/bitrot/unsigned/VOLUME/BRICK-ID    Unsigned, written by the brick's peer
"""

from gd2raft.core import model
from gd2raft.core.keyspace import KeySpace

SIGNING = f"{model.FEATURES}bitrot/signing/"
UNSIGNED = f"{model.FEATURES}bitrot/unsigned/"


class Signing(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """`interrupted` means that bitrot detection has been off at some time since it was first on."""

    volume: str
    interrupted: bool = False


class Unsigned(model.Record, frozen=True, kw_only=True, omit_defaults=True):
    """A brick's new files get no signature. `handles` are the links of some of them in .glusterfs.

    The signer is restarted when the volume's `starts` differ from those in this record.
    """

    since: float
    starts: int
    handles: tuple[str, ...] = ()


def unsigned_key(volume: model.Volume, brick: model.Brick) -> str:
    return f"{UNSIGNED}{volume.name}/{brick.id}"


KEY_SPACES = (KeySpace(SIGNING, Signing), KeySpace(UNSIGNED, Unsigned))
