"""A request received over HTTP. Its body is read with limits on size and time."""

import asyncio
from typing import cast

from aiohttp import web
from aiohttp.http import HttpVersion10

from gd2raft.core.addresses import is_loopback
from gd2raft.core.plan import Refused
from gd2raft.rest.backend import Api, Limits
from gd2raft.rest.call import Call
from gd2raft.rest.protocol import Protocol
from gd2raft.rest.proxies import Sender, sender_of
from gd2raft.rest.reply import TooBig, TooOld, TooSlow, WrongMediaType


class HttpCall(Call):
    def __init__(self, request: web.BaseRequest, api: Api, limits: Limits) -> None:
        target = request.raw_path.encode("utf-8", "replace").decode()
        # aiohttp represents bytes that are not valid UTF-8 as lone surrogates.
        self._target_is_text = target == request.raw_path
        self._sender = _sender(request)
        super().__init__(
            api,
            limits,
            method=request.method,
            target=target,
            headers=request.headers,
            remote=self._sender.address,
        )
        self.request = request
        self._body: bytes | None = None

    @property
    def private(self) -> bool:
        """Whether the client used TLS or runs on this machine."""
        return self._sender.private

    @property
    def encrypted(self) -> bool:
        return self._sender.encrypted

    @property
    def is_abandoned(self) -> bool:
        protocol = cast(Protocol, self.request.protocol)
        return protocol.has_eof or protocol.gone.is_set()

    @property
    def forwarded(self) -> bool:
        return self._sender.forwarded

    @property
    def is_of_root(self) -> bool:
        """Whether root on this peer sent the request. A proxy that runs as root lends no rights."""
        return cast(Protocol, self.request.protocol).is_of_root and not self.forwarded

    def note_user(self) -> None:
        if self.user:
            cast(Protocol, self.request.protocol).trust()

    def check(self) -> None:
        """Refuse an obsolete HTTP version, a target that is not UTF-8, and an oversized body."""
        if self.request.version < HttpVersion10:
            raise TooOld("HTTP versions before 1.0 are not supported")
        if not self._target_is_text:
            raise Refused(
                "the path or the query is not UTF-8; encode them as percent-encoded UTF-8",
                code="bad-path",
            )
        _check_size(self.request.content_length or 0, self.limits.body_bytes_max)

    async def body(self, *, any_type: bool = False) -> bytes:
        if not self.request.body_exists:
            return b""
        if not any_type:
            self._check_media_type()
        if self._body is not None:
            return self._body
        limit = self.limits.body_bytes_max if self.user else self.limits.public_body_bytes_max
        _check_size(self.request.content_length or 0, limit)
        await self._continue()
        try:
            async with asyncio.timeout(self.limits.body_s):
                self._body = await self._read(limit)
                return self._body
        except TimeoutError:
            raise TooSlow(
                f"the body did not arrive within {self.limits.body_s:g} s",
                hint="check the network, and send the request again",
            ) from None
        except web.RequestPayloadError:
            raise Refused(
                "the body is truncated or incorrectly encoded",
                hint="check its Content-Length or chunked encoding, and send the request again",
                code="bad-request",
            ) from None

    async def _read(self, limit: int) -> bytes:
        body = bytearray()
        while chunk := await self.request.content.readany():
            _check_size(len(body) + len(chunk), limit)
            body += chunk
        return bytes(body)

    def _check_media_type(self) -> None:
        headers = self.request.headers
        if headers.get("Content-Encoding", "identity").lower() != "identity":
            raise WrongMediaType(
                "compressed bodies are not accepted", hint="send the body uncompressed"
            )
        if "Content-Type" in headers and self.request.content_type != "application/json":
            raise WrongMediaType(
                f"a body of type {self.request.content_type[:60]!r} is not accepted",
                hint="send Content-Type: application/json",
            )
        if (self.request.charset or "utf-8").lower() not in ("utf-8", "utf8"):
            raise WrongMediaType(
                "only UTF-8 is accepted", hint="send Content-Type: application/json"
            )

    async def _continue(self) -> None:
        """Answer `Expect: 100-continue`, which curl sends before a large body."""
        if self.request.headers.get("Expect", "").lower() == "100-continue":
            await self.request.writer.write(b"HTTP/1.1 100 Continue\r\n\r\n")
            self.request.writer.output_size = 0


def _check_size(size: int, limit: int) -> None:
    if size > limit:
        raise TooBig(
            f"the body is too large: the limit is {limit} bytes",
            hint="split the request into smaller ones",
        )


def _sender(request: web.BaseRequest) -> Sender:
    here = request.get_extra_info("sockname")
    own = here[0] if isinstance(here, tuple) else ""
    local = request.remote == own or is_loopback(request.remote or "")
    # The API's socket is as safe as TLS, so it is not affected by rest.plain-http.
    encrypted = request.secure or cast(Protocol, request.protocol).is_of_root
    hop = Sender(request.remote, encrypted=encrypted, private=encrypted or local)
    return sender_of(hop, request.headers, local=local, http_1_0=request.version == HttpVersion10)
