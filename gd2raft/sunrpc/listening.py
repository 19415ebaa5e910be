"""Finds out whether a process listens on a port, without sending it a call."""

import asyncio


async def accepts_connection(host: str, port: int, timeout_s: float) -> bool:
    """Return whether a TCP connection succeeds in time. It is closed again at once."""
    try:
        async with asyncio.timeout(timeout_s):
            _, writer = await asyncio.open_connection(host, port)
    except OSError:
        return False
    writer.close()
    return True
