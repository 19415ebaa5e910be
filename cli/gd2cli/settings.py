"""The settings of one run: endpoints, credentials, timeout and output format.

They are validated once, from the options and the environment, and trusted afterwards.
"""

import codecs
import contextlib
import os
from collections.abc import Mapping
from typing import NamedTuple

from gd2cli.problems import Problem
from gd2cli.transport.wire import PORT, BadEndpoint, Endpoint, Tls, is_listening, parse_endpoint
lazy from gd2cli.transport.token import API_TOKEN

OWN_HOST = "127.0.0.1"
DEFAULT_ENDPOINT = f"{OWN_HOST}:{PORT}"
API_SOCKET = "/run/gd2raft/api.socket"
"""Where the daemon serves root on a peer, without TLS or a token."""
DEFAULT_SECRET_FILE = "/var/lib/gd2raft/auth"
POOL_CA = "/var/lib/gd2raft/tls/services/ca.pem"
"""The pool's CA certificate on a peer, for users who can read the state directory."""
PUBLIC_CA = "/run/gd2raft/ca.pem"
"""A copy of that certificate for all other users of the peer."""
ENDPOINTS_MAX = 64
SECRET_BYTES_MAX = 4096


class Settings(NamedTuple):
    """The validated global options.

    A `timeout_s` of 0 selects the default for each kind of request. With an empty `secret`,
    requests carry no token. `secret_source` is used in error messages. `context` names the
    saved context that the settings came from, if any.
    """

    endpoints: tuple[Endpoint, ...]
    user: str = "gd2"
    secret: bytes = b""
    secret_source: str = ""
    timeout_s: float = 0.0
    output: str = "table"
    tls: Tls = Tls()
    script: bool = False
    secret_file: str = ""
    context: str = ""
    dry_run: bool = False
    previews_dialog: bool = False
    """`script` is set only because of `dry_run`."""
    socket: str = ""
    """The path of the daemon's socket, if requests go there instead of to the endpoints."""

    @property
    def api_token(self) -> str:
        """The secret if it is an API token, and otherwise ""."""
        text = self.secret.decode(errors="replace")
        return text if text.startswith(API_TOKEN) and text.isascii() and text.isprintable() else ""

    def secret_now(self) -> bytes:
        """Return the secret, rereading its file, because a detach can rotate it during a
        command.
        """
        if os.path.isfile(self.secret_file):  # A pipe can be read only once.
            with contextlib.suppress(Problem):
                return _bare(_read(self.secret_file)) or self.secret
        return self.secret


def pool_ca() -> str:
    return POOL_CA if os.access(POOL_CA, os.R_OK) else PUBLIC_CA


def own_socket() -> str:
    """Return the path of the socket if this is root on a peer whose daemon listens there, or ""."""
    return API_SOCKET if os.geteuid() == 0 and is_listening(API_SOCKET) else ""


def own_endpoints(tried: tuple[str, ...]) -> tuple[Endpoint, ...]:
    """Return the endpoints of the daemon on this machine. `tried` is the result of `schemes`."""
    return tuple(Endpoint(scheme, OWN_HOST, PORT, fallback=scheme != tried[0]) for scheme in tried)


def schemes(tls: Tls) -> tuple[str, ...]:
    """Return the schemes to try for an endpoint that does not specify one.

    HTTPS is used if the certificate can be verified. On a peer, HTTP is the fallback for daemons
    that are older or not in a pool yet.
    """
    if tls.cacert:
        return ("https",)
    return ("https", "http") if tls.insecure or os.access(tls.pool_ca, os.R_OK) else ("http",)


def read_endpoints(text: str, tried: tuple[str, ...] = ("http",)) -> tuple[Endpoint, ...]:
    """Parse a comma-separated list, or raise BadEndpoint. `tried` is the result of `schemes`."""
    parts = [p for p in (part.strip() for part in text.split(",")) if p]
    if not parts:
        raise BadEndpoint("no endpoint is given; name a peer with --endpoints or GD2_ENDPOINTS")
    if len(parts) > ENDPOINTS_MAX:
        raise BadEndpoint(
            f"too many endpoints: {len(parts)}, and the limit is {ENDPOINTS_MAX}; name fewer peers"
        )
    first = [parse_endpoint(p, tried[0]) for p in parts]
    every = dict.fromkeys(parse_endpoint(p, scheme) for scheme in tried for p in parts)
    return tuple(endpoint._replace(fallback=endpoint not in first) for endpoint in every)


def find_secret(
    secret: str | None, secret_file: str | None, environ: Mapping[str, str]
) -> tuple[bytes, str]:
    """Return the secret and its source, or raise Problem.

    The options take precedence, followed by the environment and then the local daemon's file.
    """
    if secret is not None:
        return _checked(secret.encode(errors="surrogateescape"), "--secret")
    if secret_file is not None:
        return _checked(_read(secret_file), f"--secret-file {secret_file}")
    if environ.get("GD2_AUTH_SECRET"):
        return _checked(
            environ["GD2_AUTH_SECRET"].encode(errors="surrogateescape"), "GD2_AUTH_SECRET"
        )
    try:
        return _checked(_read(DEFAULT_SECRET_FILE), DEFAULT_SECRET_FILE)
    except Problem as problem:  # The daemon might not require a secret.
        return b"", f"none ({problem.message})"


def _read(path: str) -> bytes:
    try:
        with open(path, "rb") as file:
            return file.read(SECRET_BYTES_MAX + 1)
    except (OSError, ValueError) as error:
        reason = getattr(error, "strerror", None) or str(error)
        raise Problem(
            f"cannot read the secret from {path}: {reason}",
            hint="check that the path is correct and that you have permission to read the file",
        ) from None


def _bare(data: bytes) -> bytes:
    """Remove the white space and the byte order mark that an editor or a shell may have added."""
    if data.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        data = data.decode("utf-16", errors="replace").encode()
    return data.removeprefix(codecs.BOM_UTF8).strip()


def _checked(data: bytes, source: str) -> tuple[bytes, str]:
    secret = _bare(data)
    if not secret or len(secret) > SECRET_BYTES_MAX:
        raise Problem(
            f"the secret ({source}) is {'empty' if not secret else 'too long'}",
            hint="the pool's secret is in the file `auth` in the daemon's state directory",
        )
    return secret, source
