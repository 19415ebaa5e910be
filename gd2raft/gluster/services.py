"""The processes and volfiles that features add on this peer."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial

import msgspec
import structlog

from gd2raft.core import model
from gd2raft.core.volumes import volume_services
from gd2raft.feature_context import FeatureContext
from gd2raft.process import BrickSpec, ProgramSpec, ServiceSpec
from gd2raft.sunrpc.backend import ClientInfo, GetspecReply, ServedLookup

Spec = BrickSpec | ServiceSpec | ProgramSpec

log = structlog.get_logger("gluster")


class Lookup(msgspec.Struct, frozen=True, kw_only=True):
    """A procedure of GlusterFS's handshake program, through which a service queries its daemon."""

    name: str
    procedure: int
    answer: Callable[[FeatureContext, Mapping[str, str]], Mapping[str, str]]
    """Receives the request's dictionary from a process on this machine, and returns the reply's."""
    callback: int
    """The callback procedure that makes the process query again when the answer has changed."""
    watches: tuple[str, ...] = ()
    """The key prefixes that `answer` depends on."""


class Service(volume_services.VolumeService, frozen=True, kw_only=True):
    """A row of the table of services, with the function that decides what runs on this peer."""

    processes: Callable[[FeatureContext], Iterable[Spec]]
    """Returns the processes that should run now. The daemon starts, adopts, restarts and stops them.

    The name of a process is the service's `key`, with a suffix if a volume has several. A
    `BrickSpec` serves a directory that is not a volume's brick, and is named by its path. The
    function is called often and must not block. On a peer with bricks it is called after every change of
    a volume.
    """
    watches: tuple[str, ...] = ()
    """Other key prefixes that `processes` depends on. A service that also runs on peers without
    bricks must list "volumes/" if it depends on volumes.
    """
    lookups: tuple[Lookup, ...] = ()


class Volfiles(msgspec.Struct, frozen=True, kw_only=True):
    """Serves the volfiles whose id starts with `prefix`, which must contain a slash."""

    prefix: str
    render: Callable[[FeatureContext, str, bool], str | None]
    """Receives the volfile id and whether the client is on this machine. Returns the volfile, or
    None if there is none. Only a client on this machine may be given the volume's password.
    """
    remote: bool = False
    """Whether clients on other machines may fetch these volfiles."""
    volume_of: Callable[[FeatureContext, str], model.Volume | None] = lambda _context, _key: None
    """Returns the volume whose clients may fetch a volfile. Without one, any listed client may."""
    watches: tuple[str, ...] = ()
    """The key prefixes, besides volumes and peers, after whose change clients are notified."""


class FeatureServices:
    """Combines the services and volfiles of all features for the reconciler and the volfile server."""

    def __init__(
        self, context: FeatureContext, services: Sequence[Service], volfiles: Sequence[Volfiles]
    ) -> None:
        self._context = context
        self._services = services
        self._volfiles = sorted(volfiles, key=lambda each: -len(each.prefix))
        self._prefixes = tuple(each.prefix for each in volfiles)
        self._specs: dict[str, list[Spec]] = {}
        lookups = [lookup for service in services for lookup in service.lookups]
        self.lookups = [
            ServedLookup(each.name, each.procedure, each.callback, partial(each.answer, context))
            for each in lookups
        ]
        self.watches = tuple(
            {prefix for each in services for prefix in each.watches}
            | {prefix for each in volfiles for prefix in each.watches}
            | {prefix for each in lookups for prefix in each.watches}
        )

    def specs(self) -> list[Spec]:
        """Return the wanted processes. A feature that raises keeps those that it wanted last."""
        for service in self._services:
            try:
                specs, own = list(service.processes(self._context)), service.key.partition("{")[0]
                if not own or not all(
                    isinstance(spec, BrickSpec) or spec.name.startswith(own) for spec in specs
                ):
                    raise ValueError(f"the names of a service's processes must start with {own!r}")
                self._specs[service.key] = specs
            except Exception:  # the bricks must start regardless
                log.exception(
                    "internal error while determining which processes a service needs; "
                    "please report this bug (see `gd2 support-bundle --help`)",
                    service=service.name,
                )
        return list({spec.name: spec for specs in self._specs.values() for spec in specs}.values())

    def keys_of(self, volume: model.Volume) -> list[str]:
        """Return the keys of the processes that a change of this volume may start or stop."""
        return [
            service.key_for(volume)
            for service in self._services
            if not service.is_shared or service.option in volume.options
        ]

    def is_service(self, client_name: str) -> bool:
        return volume_services.is_service(client_name, self._context.services)

    def serves(self, key: str) -> bool:
        return key.startswith(self._prefixes)

    def volume_of(self, key: str) -> model.Volume | None:
        """Return the volume whose list of clients applies to a key that `serves` accepts."""
        return self._volfiles_of(key).volume_of(self._context, key)

    def listed_for(self, client: ClientInfo) -> str:
        """Return the name of the volume whose list admits a client of a feature's volfile, or ""."""
        if client.of_root or not client.spec_sha256 or not self.serves(client.group):
            return ""
        volume = self.volume_of(client.group)
        return volume.name if volume else ""

    def _volfiles_of(self, key: str) -> Volfiles:
        return next(each for each in self._volfiles if key.startswith(each.prefix))

    def volfile(self, key: str, *, is_local: bool) -> GetspecReply | None:
        """Return the volfile for a key that `serves` accepts, or None if this client gets none."""
        volfiles = self._volfiles_of(key)
        if not (is_local or volfiles.remote):
            return None
        text = volfiles.render(self._context, key, is_local)
        return GetspecReply(text, {}, key) if text else None
