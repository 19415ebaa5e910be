"""Turns the notices that peers send into findings, whichever subject their codes belong to.

The problems of a peer's own machine are detected in gluster/machine_notices.py and daemon/monitoring/machine.py.
"""

import re
from collections.abc import Iterable, Iterator

from gd2raft.core import model
from gd2raft.core.copies.brick_survey import started_volumes
from gd2raft.core.findings import About, Code, Finding, catalog
from gd2raft.core.monitoring.conditions import MACHINE
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.machine.codes import SERVER_QUORUM_LOST, TLS_UNUSABLE
from gd2raft.core.monitoring.observations import Notice, ObservedView, peer_name
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.monitoring.storage.codes import DEVICE_FAILED
from gd2raft.core.options.option_values import truth
from gd2raft.core.pool import server_quorum
from gd2raft.core.security import volume_tls
from gd2raft.core.storage import devices, disk_copies


def _of_notices(view: ObservedView) -> Iterator[Finding]:
    """Yield the notices that peers sent, and the stored notices of the peers that were not asked."""
    seen = view.seen
    sent = {(notice.code.name, notice.peer_id) for notice in seen.notices}
    stored = (
        Notice(catalog()[code], peer_id, condition.why)
        for (code, peer_id, name), condition in view.conditions.items()
        if name == MACHINE
        and peer_id not in seen.asked
        and (code, peer_id) not in sent
        and code in catalog()  # A newer daemon may have stored another code.
    )
    for code, peer_id, what, _ in (*seen.notices, *stored):
        if not peer_id:
            yield Finding(code, what, About.POOL)
            continue
        volumes = tuple(volume.name for volume in _affected(view, code, peer_id))
        name, names = peer_name(view, peer_id), _names(view, peer_id, what)
        found = Finding(code, what, About.PEER, name, peer_id, volumes=volumes, names=names)
        given_up = dict(names).get("DEVICE") in _failed_devices(view, peer_id)
        yield found._replace(caused_by=(DEVICE_FAILED,)) if given_up else found


def _failed_devices(view: model.View, peer_id: str) -> set[str]:
    failed = (d for d in devices.of_peer(view, peer_id) if d.state is devices.State.FAILED)
    return {f"{view.host(peer_id)}:{device.path}" for device in failed}


def _names(view: model.View, peer_id: str, what: str) -> tuple[tuple[str, str], ...]:
    """Return the names for the advice of a notice, which a peer sends only as text.

    A placeholder gets a value only if the text mentions exactly one such thing of that peer.
    """

    def mentioned(phrase: str) -> bool:
        if phrase not in what:
            return False  # Compiling a pattern for each brick would be slow.
        return re.search(rf"(?<!\S){re.escape(phrase)}(?![^\s,;:)])", what) is not None

    started = list(started_volumes(view, [peer_id]))
    owners = {copy.owner for copy in disk_copies.of_peer(view, peer_id)}
    candidates = {
        "VOLUME": [
            volume.name
            for volume in started
            if len(started) == 1
            or mentioned(f"volume {volume.name}")
            or any(mentioned(b.path) for b in volume.bricks() if b.peer_id == peer_id)
        ],
        "DEVICE": [
            f"{view.host(peer_id)}:{device.path}"
            for device in devices.of_peer(view, peer_id)
            if mentioned(f"device {device.path}")
        ],
        "SNAPSHOT": [
            owner.removeprefix("snapshot ")
            for owner in owners
            if owner.startswith("snapshot ") and mentioned(owner)
        ],
    }
    return tuple((word, found[0]) for word, found in candidates.items() if len(found) == 1)


def _affected(view: model.View, code: Code, peer_id: str) -> Iterable[model.Volume]:
    """Return the peer's volumes that a notice with this code concerns."""
    if code is HEALTH_CHECK_FAILED:
        return started_volumes(view, [peer_id])  # The failed part may have hidden TLS_UNUSABLE.
    concerns = {TLS_UNUSABLE: _needs_own_tls, SERVER_QUORUM_LOST: server_quorum.asks}
    if code not in concerns:
        return ()
    return filter(concerns[code], started_volumes(view, [peer_id]))


def _needs_own_tls(volume: model.Volume) -> bool:
    """Return whether the volume depends on TLS that the administrator has set up."""
    on = {bool(truth(volume_tls.running(volume).get(name, ""))) for name in volume_tls.OPTIONS}
    return any(on) and not (volume.tls and all(on))


CHECKS = (HealthCheck(TLS_UNUSABLE, _of_notices),)
