"""Reports the machines that were refused, and a pool that still admits every machine."""

import shlex
from collections.abc import Iterator, Sequence

from gd2raft.core import model
from gd2raft.core.findings import About, Finding
from gd2raft.core.monitoring.clients.client_reports import (
    Refusal,
    Reports,
    addresses_in_use,
    can_close,
    is_inherited_open,
    is_peer,
    refusals,
    remedy,
    unlisted_holders,
)
from gd2raft.core.monitoring.clients.codes import CLIENT_REFUSED, POOL_OPEN
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.security import client_lists, rest_options
from gd2raft.core.wording import listed

NAMED_MAX = 5


def _of_refusals(view: ObservedView) -> Iterator[Finding]:
    if refused := refusals(view, view.seen.client_reports or {}):
        yield _refused(view, refused)


def _of_open_pool(view: ObservedView) -> Iterator[Finding]:
    reports = view.seen.client_reports
    if reports is not None and can_close(view):
        is_complete = all(
            peer.id in reports and reports[peer.id].is_complete for peer in view.peers()
        )
        yield from _open_pool(view, reports, is_complete)


def _refused(view: model.View, refused: Sequence[Refusal]) -> Finding:
    addresses = sorted({refusal.address for refusal in refused})
    volumes = sorted({refusal.volume for refusal in refused})
    what = f"{listed(addresses, NAMED_MAX)} may not mount volume {listed(volumes, NAMED_MAX)}"
    remedies = {remedy(view, refusal) for refusal in refused}
    if len(remedies) > 1:
        return Finding(CLIENT_REFUSED, what, About.POOL)
    ((why, command),) = remedies
    if refused[0].reason == "other-peer":
        return Finding(CLIENT_REFUSED, f"{what}: {why}", About.POOL)
    do = f"If that machine is a client of yours, run `{command}` and mount again."
    return Finding(CLIENT_REFUSED, f"{what}: {why}", About.POOL, do=do, run=command)


def _open_pool(view: model.View, reports: Reports, is_complete: bool) -> Iterator[Finding]:
    doors, advice, commands = [], [], []
    if is_inherited_open(view):
        doors.append("any machine can mount the volumes that have no auth.allow")
        stored = client_lists.of_pool(view)[1:]
        lacking = [a for a in addresses_in_use(view, reports) if not client_lists.lists(stored, a)]
        commands += [shlex.join(["gd2", "client", "allow", *lacking])] if lacking else []
        for volume, addresses in unlisted_holders(view, reports).items():
            commands.append(shlex.join(["gd2", "client", "allow", *addresses, "volume", volume]))
            lacking += [address for address in addresses if address not in lacking]
        commands.append("gd2 client remove '*'")
        advice.append(_about_mounts(view, commands, lacking, is_complete))
    set_by_hand = view.global_options()
    inherited = {
        name: closed
        for name, closed in rest_options.CLOSED.items()
        if name not in set_by_hand and rest_options.defaults(view)[name] != closed
    }
    if rest_options.PLAIN_HTTP in inherited:
        doors.append("the API accepts plain HTTP from the whole network")
    if rest_options.METRICS in inherited:
        doors.append("anyone can read the metrics")
    if inherited:
        pairs = (word for pair in inherited.items() for word in pair)
        commands.append(shlex.join(["gd2", "cluster", "set", *pairs]))
        advice.append(
            f"Once your remote scripts use HTTPS and Prometheus sends a token, run `{commands[-1]}`."
        )
    if doors:
        what = f"this pool lacks the closed settings of a new one: {'; '.join(doors)}"
        run = commands[0] if is_inherited_open(view) else ""
        yield Finding(POOL_OPEN, what, About.POOL, do=" ".join(advice), run=run)


def _about_mounts(
    view: model.View, commands: Sequence[str], lacking: Sequence[str], is_complete: bool
) -> str:
    admitting = " and ".join(f"`{command}`" for command in commands[:-1])
    text = f"Admit the addresses that are in use with {admitting}. " if lacking else ""
    if peers := [address for address in lacking if is_peer(view, address)]:
        text += (
            f"The entries for the peers {listed(peers, NAMED_MAX)} admit all of their users, so "
            "remove them after you have remounted there from localhost as root. "
        )
    if not is_complete:
        text += "Some peers or bricks have not reported, so compare that with `gd2 client list`. "
    return (
        f"{text}Add any client that is switched off with `gd2 client allow ADDRESS`. Then close "
        f"the pool with `{commands[-1]}`."
    )


CHECKS = (
    HealthCheck(CLIENT_REFUSED, _of_refusals),
    HealthCheck(POOL_OPEN, _of_open_pool),
)
