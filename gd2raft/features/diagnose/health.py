"""The health findings about a brick or a link that stays far slower than its partners."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.bricks.codes import BRICK_HANGS, BRICK_OFFLINE
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.pool.codes import PEER_OFFLINE
from gd2raft.features.diagnose import records

_MEASURED = "A volume is measured once a minute while it is in use."
_COMMAND = "gd2 volume diagnose {volume}"
BRICK_SLOW = Code(
    "BRICK_SLOW",
    Severity.WARNING,
    "A brick has been far slower than its partners for at least two minutes. Every write to its "
    f"set waits for it. {_MEASURED}",
    "Run `gd2 volume diagnose VOLUME` for the present figures. Check the brick's disk, and look "
    "for other load on its peer. If the disks differ on purpose, mute the finding.",
    _COMMAND,
    caused_by=(BRICK_HANGS, BRICK_OFFLINE, PEER_OFFLINE),
)
LINK_SLOW = Code(
    "LINK_SLOW",
    Severity.WARNING,
    "The network link of a peer has been far slower than the other links of a volume, or has lost "
    "packets, for at least two minutes. The links of clients and of a distant arbiter are not "
    f"reported. {_MEASURED}",
    "Run `gd2 volume diagnose VOLUME` for the present figures. Check the peer's negotiated speed, "
    "cable and switch port. If the peer is distant on purpose, mute the finding.",
    _COMMAND,
    caused_by=(PEER_OFFLINE,),
)


def _find(view: model.View, code: Code, kind: str, about: About) -> Iterator[Finding]:
    """Yield one finding for each subject, because a link may slow down many volumes."""
    found: dict[str, tuple[records.Outlier, list[str]]] = {}
    names = (key.removeprefix(records.SLOW) for key, _ in view.reader.list(records.SLOW))
    for volume in filter(None, map(view.volume, names)):
        for each in records.outliers(view, volume):
            if each.kind == kind:
                found.setdefault(each.subject, (each, []))[1].append(volume.name)
    for subject, (each, volumes) in found.items():
        host = subject.partition(":/")[0].partition(" ")[0]
        peer, is_brick = view.find_peer(host), about is About.BRICK
        yield Finding(
            code,
            each.what[:1].lower() + each.what[1:].removesuffix("."),
            about,
            subject if is_brick else host,
            peer.id if peer else "",
            volumes[0] if is_brick else "",
            since=each.since,
            do=each.do,
            run=_COMMAND.format(volume=volumes[0]),
            volumes=() if is_brick else tuple(volumes),
        )


CHECKS = (
    HealthCheck(BRICK_SLOW, lambda view: _find(view, BRICK_SLOW, "slow-brick", About.BRICK)),
    HealthCheck(LINK_SLOW, lambda view: _find(view, LINK_SLOW, "slow-link", About.PEER)),
)
