"""Finds out why a worker is faulty, because gsyncd's log rarely contains the cause."""

import asyncio
from typing import NamedTuple

from gd2raft.core.plan import Refused
from gd2raft.features.georep import link, tools
from gd2raft.features.georep.commands import settings
from gd2raft.features.georep.monitors import Monitor
from gd2raft.features.georep.programs.session_files import UNSUPPORTED_FILE
from gd2raft.features.georep.records import Host
from gd2raft.gluster.diagnostics.query import QueryFailed


class Fault(NamedTuple):
    cause: str
    remedy: str


class Diagnosis(NamedTuple):
    """`fault` is None if the secondary works. `broken` names its hosts that do not."""

    fault: Fault | None = None
    broken: frozenset[str] = frozenset()


def local_fault(monitor: Monitor) -> Fault | None:
    try:
        tools.check_installed(monitor.context, tools.FOR_PRIMARY)
    except QueryFailed as error:
        return Fault(str(error), error.hint)
    return None


def unsupported_gsyncd(monitor: Monitor) -> Fault | None:
    """Return what the monitor found missing in gsyncd at its last start, if anything."""
    try:
        cause = (monitor.directory / UNSUPPORTED_FILE).read_text()
    except OSError:
        return None
    return Fault(cause, "install GlusterFS 10 or 11 on this peer, or upgrade gd2raft")


async def diagnose(monitor: Monitor) -> Diagnosis:
    """Log in to every host of the secondary, as the workers do."""
    session = monitor.session
    hosts = [host for host in session.hosts if host.keys or not session.invited]
    hosts = hosts or [Host(name=session.host)]
    probe = _probe_daemon if session.invited else _probe_gluster
    faults = await asyncio.gather(*(probe(monitor, host) for host in hosts))
    broken = frozenset(host.name for host, fault in zip(hosts, faults, strict=True) if fault)
    return Diagnosis(faults[0] if all(faults) else None, broken)


async def _probe_daemon(monitor: Monitor, host: Host) -> Fault | None:
    try:
        login = link.Login.of(monitor.session)
        answer = await link.call_host(monitor.context, login, host, link.Describe())
    except Refused as error:
        return Fault(error.message, error.hint)
    return Fault(answer.fault[:500], answer.hint[:500]) if answer.fault else None


async def _probe_gluster(monitor: Monitor, host: Host) -> Fault | None:
    """Run the only command besides gsyncd and rsync that GlusterFS's forced command allows."""
    session, name = monitor.session, monitor.session.secondary_volume
    port = settings.number(session, "ssh-port")
    gluster = settings.value(session, "secondary-gluster-command-dir") + "/gluster"
    ran = await tools.run(
        settings.value(session, "ssh-command"),
        *(*monitor.configuration()["ssh-options"].split(), "-p", str(port)),
        *(f"{session.user}@{host.name}", gluster, "--xml", "--remote-host=localhost"),
        *("volume", "info", name),
        timeout_s=link.CALL_S,
    )
    if "Permission denied" in ran.errors:
        return Fault(
            f"{host.name} rejects this peer's ssh key for user {session.user}",
            "run `gluster system:: execute gsec_create`, and repeat the session's create command "
            "with `push-pem force`",
        )
    if ran.code in (None, 255):
        error = link.explain(host.name, port, session.user, ran)
        return Fault(error.message, error.hint)
    if session.secondary_id not in ran.output:
        return Fault(
            f"{host.name} does not report the secondary volume {name}",
            "check that its management daemon runs, and that the volume was not deleted",
        )
    if "<statusStr>Started" not in ran.output:
        return Fault(f"the secondary volume {name} is stopped", "start it on the secondary")
    return None
