"""The health checks for certificates, keys and unencrypted traffic."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.core.findings import (
    About,
    Finding,
)
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.monitoring.per_volume import for_each
from gd2raft.core.monitoring.security.codes import (
    CERTIFICATE_ENDS,
    CLIENT_KEYS_OLD,
    KEYS_RESTORED,
    PASSWORD_IN_CLEAR,
    PLAIN_HTTP,
    TLS_PENDING,
    TOKEN_EXPIRES,
    VOLUME_KEYS_KNOWN,
)
from gd2raft.core.security import api_tokens, exposure, rest_options, volume_authority, volume_tls
from gd2raft.core.volumes.shared_storage import REKEY_COMMAND, is_for_peers_only
from gd2raft.core.wording import duration


def _of_certificates(view: ObservedView) -> Iterator[Finding]:
    for peer_id, condition in view.with_owners(CERTIFICATE_ENDS):
        name, host = condition.volume, view.host(peer_id)
        what = f"the certificate of volume {name} on peer {host}: {condition.why}"
        yield Finding(CERTIFICATE_ENDS, what, About.VOLUME, name, peer_id, name, condition.since)


def _of_tokens(view: ObservedView) -> Iterator[Finding]:
    """Name only the id, because viewers may not read users or tokens."""
    now = view.seen.now
    for token in api_tokens.all_tokens(view):
        if token.needs_renewal(now) and api_tokens.owner(view, token):
            span = duration(abs(token.expires - now))
            when = f"expires in {span}" if now < token.expires else f"expired {span} ago"
            yield Finding(TOKEN_EXPIRES, f"API token {token.id} {when}", About.POOL, token.id)


def _of_keys(view: model.View) -> Iterator[Finding]:
    for name in exposure.known_passwords(view):
        what = f"a former peer knows the password of volume {name}"
        found = Finding(VOLUME_KEYS_KNOWN, what, About.VOLUME, name, volume=name)
        if is_for_peers_only(name):
            do = f"Run `{REKEY_COMMAND}`, which remounts it on all peers and interrupts SMB shares."
            found = found._replace(do=do, run=REKEY_COMMAND)
        yield found
    if what := exposure.known_authority(view):
        renewing = (authority := volume_authority.find(view)) is not None and authority.renewing
        do = (
            "Install new files from `gd2 client certificate NAME` on each client, then run "
            "`gd2 client rekey commit`."
        )
        yield Finding(CLIENT_KEYS_OLD, what, About.POOL, do=do if renewing else "")
    if what := exposure.restored(view):
        yield Finding(KEYS_RESTORED, what, About.POOL)
    if view.global_options().get(rest_options.PLAIN_HTTP) == "on":  # POOL_OPEN covers the default.
        yield Finding(PLAIN_HTTP, "the API accepts plain HTTP from the whole network", About.POOL)


def _of_volume_tls(view: ObservedView) -> Iterator[Finding]:
    return for_each(view, _tls_of, view.started)


def _tls_of(_: model.View, volume: model.Volume) -> Iterator[Finding]:
    if what := exposure.overheard(volume):
        yield Finding(PASSWORD_IN_CLEAR, what, About.VOLUME, volume.name, volume=volume.name)
    if what := volume_tls.pending(volume):
        yield Finding(TLS_PENDING, what, About.VOLUME, volume.name, volume=volume.name)


CHECKS = (
    HealthCheck(CERTIFICATE_ENDS, _of_certificates),
    HealthCheck(VOLUME_KEYS_KNOWN, _of_keys),
    HealthCheck(TOKEN_EXPIRES, _of_tokens),
    HealthCheck(TLS_PENDING, _of_volume_tls),
)
