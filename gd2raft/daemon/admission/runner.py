"""Runs a command with the admission entries that apply to its request."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence

import msgspec
import structlog

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.plan import Failed, Refused, Request
from gd2raft.daemon.admission.guards import Guards
from gd2raft.extension.admission import Admission
from gd2raft.extension.rule import Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.transaction.messages import Done

HOSTS_MAX = 1024
"""The most host names that are resolved for one request."""

Resolved = Mapping[str, tuple[str, ...]]
"""The addresses of each host name."""
Resolve = Callable[[Sequence[str]], Awaitable[Resolved]]

log = structlog.get_logger("admission")


def unknown_hosts(view: model.View, hosts: Iterable[str]) -> list[str]:
    """Return the hosts that must be resolved because they do not identify exactly one peer."""
    unknown = [model.host_of(host) for host in hosts if host and len(view.find_peers(host)) != 1]
    return unknown[:HOSTS_MAX]


class Outdated(Exception):
    """A volume with one of these locks has changed since admission looked at it."""

    def __init__(self, locks: tuple[str, ...]) -> None:
        super().__init__(locks)
        self.locks = locks


class MissingFact(Refused):
    """A rule has found something on the peers that the plan must know.

    `field` is the FOUND flag of a request that states it. The command is planned again with that
    flag, so only the rare command that needs the fact queries the peers twice.
    """

    def __init__(self, field: str, message: str, *, hint: str, code: str) -> None:
        super().__init__(message, hint=hint, code=code)
        self.field = field

    def added_to(self, request: Request) -> Request:
        """Return the request with the fact. Raises this refusal if that would change nothing."""
        if getattr(request, self.field, True):
            raise self
        return msgspec.structs.replace(request, **{self.field: True})


class AdmissionRunner:
    def __init__(
        self,
        context: FeatureContext,
        resolve: Resolve,
        entries: Iterable[Admission],
        rules: Iterable[Rule] = (),
    ) -> None:
        self.context = context
        self.guards = Guards(rules)
        self._resolve = resolve
        self._entries = tuple(entries)

    async def run(
        self,
        request: Request,
        execute: Callable[[Request, Resolved], Awaitable[Done]],
        *,
        timeout_s: float,
        shows_warnings: bool,
    ) -> Done:
        """Prepare the request, pass it to `execute`, and add warnings. Raises CommandError.

        `execute` raises Outdated to be called again with new look-ups.
        """
        context = self.context
        entries = [entry for entry in self._entries if entry.applies_to(request)]
        for entry in entries:
            if entry.prepare:
                request = await entry.prepare(context, request) or request
        warnings: list[str] = []
        for entry in entries:
            if entry.wait:
                warnings += await entry.wait(context, request, timeout_s)
        hosts = self._host_names(context, entries, request)
        resolved = await self._resolve(hosts) if hosts else {}
        done = None
        while done is None:
            try:
                done = await execute(request, resolved)
            except Outdated:
                request = await self._prepare_again(entries, request)
            except MissingFact as missing:
                request = missing.added_to(request)
            except (Failed, Refused) as error:
                for entry in entries:
                    if entry.failed:
                        await _run_final_hook(entry.failed(context, request, error))
                raise
        for entry in entries:
            if entry.finish:
                warnings += await _run_final_hook(entry.finish(context, request))
        for entry in entries:
            if entry.warnings and shows_warnings:
                warnings += await _run_final_hook(entry.warnings(context, request))
        return msgspec.structs.replace(done, warnings=(*done.warnings, *warnings))

    async def _prepare_again(self, entries: Iterable[Admission], request: Request) -> Request:
        """Repeat the look-ups. A hook that has a `preview` changes something, so it runs once."""
        for entry in entries:
            if entry.prepare and not entry.preview:
                request = await entry.prepare(self.context, request) or request
        return request

    async def preview(self, context: FeatureContext, request: Request) -> tuple[Request, Resolved]:
        """Prepare the request for a dry run on the state that `context` shows."""
        entries = [entry for entry in self._entries if entry.applies_to(request)]
        for entry in entries:
            if prepare := entry.preview or entry.prepare:
                request = await prepare(context, request) or request
        hosts = self._host_names(context, entries, request)
        return request, await self._resolve(hosts) if hosts else {}

    async def look_up(self, hosts: Sequence[str]) -> Resolved:
        """Resolve the hosts that do not identify exactly one peer."""
        unknown = unknown_hosts(self.context.view(), hosts)
        return await self._resolve(unknown) if unknown else {}

    def _host_names(
        self, context: FeatureContext, entries: Iterable[Admission], request: Request
    ) -> Sequence[str]:
        for entry in entries:
            if entry.host_names and (hosts := entry.host_names(context, request)) is not None:
                return hosts[:HOSTS_MAX]
        return unknown_hosts(context.view(), lookup.hosts_in(request))


async def _run_final_hook(hook: Awaitable[Iterable[str] | None]) -> list[str]:
    """Return the warnings of a hook. Its failure must not hide the outcome of the command."""
    try:
        return list(filter(None, await hook or ()))
    except Exception:
        log.exception(
            "internal error in a check that runs after a command; the command succeeded; "
            "please report this bug (see `gd2 support-bundle --help`)"
        )
        return ["the command succeeded, but a check after it failed: see the daemon's log"]
