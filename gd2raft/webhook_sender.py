"""Delivers events to a webhook's receiver over HTTP."""

import asyncio
import functools
import ssl
import time
import urllib.request
from datetime import UTC, datetime
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import jwt
import msgspec

from gd2raft import late_imports, tls_clients
from gd2raft.core.addresses import is_loopback
from gd2raft.core.monitoring.events.webhooks import Webhook

SEND_S = 10.0
TOKEN_S = 60
TEMPORARY = (407, 408, 425, 429)
"""The 4xx statuses that say nothing about the event, so that it is sent again."""


class NotTaken(Exception):
    """A receiver did not accept an event. The message gives the reason."""


class Rejected(NotTaken):
    """A receiver refused an event, and would refuse the same event again."""


class Untrusted(NotTaken):
    """A receiver's certificate could not be verified."""


class Sender:
    """Sends events to one webhook. Use it as `async with Sender(webhook) as sender`."""

    def __init__(self, webhook: Webhook) -> None:
        self._webhook = webhook

    @functools.cached_property
    def _tls(self) -> ssl.SSLContext:
        if self._webhook.ca:
            return tls_clients.verifying_context(cadata=self._webhook.ca)
        return _trusting_the_system()

    async def __aenter__(self) -> Sender:
        await late_imports.load("aiohttp.client")
        if not _trusting_the_system.cache_info().currsize:
            await asyncio.to_thread(_trusting_the_system)
        self._session = aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=SEND_S))
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._session.close()

    async def send(self, message: dict[str, Any]) -> None:
        """Send one event. Raises NotTaken."""
        headers = {"Content-Type": "application/json", "X-Gluster-Event-Id": str(message["id"])}
        if token := token_for(self._webhook, message):
            headers["Authorization"] = f"Bearer {token}"
        data, url = msgspec.json.encode(for_glusterd2(message), order="sorted"), self._webhook.url
        try:
            async with self._session.post(
                url,
                data=data,
                headers=headers,
                allow_redirects=False,
                ssl=self._tls,
                proxy=proxy_for(url),
            ) as response:
                if not 200 <= (status := response.status) < 300:
                    final = 400 <= status < 500 and status not in TEMPORARY
                    kind = Rejected if final else NotTaken
                    raise kind(f"the receiver responded with HTTP {status}")
        except aiohttp.ClientHttpProxyError as error:  # Its text may contain the proxy's password.
            raise NotTaken(f"the proxy responded with HTTP {error.status}") from None
        except aiohttp.ClientConnectorCertificateError as error:
            why = getattr(error.certificate_error, "verify_message", error.certificate_error)
            raise Untrusted(
                f"the receiver's certificate is not trusted ({why}); for a self-signed "
                "certificate or a private CA, give the webhook `ca FILE`"
            ) from None
        except TimeoutError:
            raise NotTaken(f"no response within {SEND_S:g} s") from None
        except (aiohttp.ClientError, OSError, ValueError) as error:
            raise NotTaken(str(error) or type(error).__name__) from None


@functools.cache
def _trusting_the_system() -> ssl.SSLContext:
    """Return the context of all webhooks without a CA. The first call reads the system disk."""
    context = tls_clients.verifying_context()
    context.set_alpn_protocols(["http/1.1"])
    return context


def proxy_for(url: str) -> str | None:
    """Return the proxy that http_proxy, https_proxy and no_proxy select for the URL.

    aiohttp's `trust_env` is not used, because it also sends credentials from root's .netrc.
    """
    parts = urlsplit(url)
    host = parts.hostname or ""
    if host == "localhost" or is_loopback(host) or urllib.request.proxy_bypass(parts.netloc):
        return None
    proxy = urllib.request.getproxies().get(parts.scheme)
    return proxy if proxy is None or "://" in proxy else f"http://{proxy}"


def for_glusterd2(message: dict[str, Any]) -> dict[str, Any]:
    """Return the message with its fields repeated under the names that GlusterD2 uses."""
    return message | {
        "name": message["event"],
        "data": message["message"],
        "origin": message["nodeid"],
        "timestamp": datetime.fromtimestamp(message["ts"], UTC),
    }


def token_for(webhook: Webhook, message: dict[str, Any]) -> str:
    """Return the webhook's fixed token, or a JWT signed the way glustereventsd signs it."""
    if not webhook.secret:
        return webhook.token
    claims = {
        "iss": "gluster",
        "sub": message["event"],
        "iat": message["ts"],
        "exp": int(time.time()) + TOKEN_S,
    }
    return jwt.encode(claims, jwt.Key.from_secret(webhook.secret))
