"""Field types for messages. Each has a limit, which docs/rpc/codegen requires of every field.

Limits are checked when a message is decoded. A later version may raise a limit but never lower it,
and an older peer still refuses values beyond its own limit. A message whose fields are all at their
limits fits into a frame, unless it has long lists of long items.

This module does not depend on any message.
"""

from typing import Annotated

from msgspec import Meta

PAYLOAD_BYTES_MAX = 3840 * 1024  # The frame limit (limits.py), minus room for the other fields.
TEXT_CHARS_MAX = 8192
PEERS_MAX = 16_384
NOTICES_MAX = 64

Name = Annotated[str, Meta(max_length=255)]
"""An id, a volume name, a kind or an address."""
Label = Annotated[str, Meta(max_length=1024)]
"""A value that a client chose, such as a request id or a user name."""
Key = Annotated[str, Meta(max_length=8192)]
"""A key in the store."""
Text = Annotated[str, Meta(max_length=TEXT_CHARS_MAX)]
"""Text for people, such as an error, a hint or a warning."""
Count = Annotated[int, Meta(ge=0, le=0xFFFFFFFF)]
Index = Annotated[int, Meta(ge=0, le=0x7FFFFFFFFFFFFFFF)]
"""A log index, a term or a revision."""
Millis = Annotated[int, Meta(ge=0, le=0xFFFFFFFF)]
Port = Annotated[int, Meta(ge=0, le=65535)]
Payload = Annotated[bytes, Meta(max_length=PAYLOAD_BYTES_MAX)]
"""Bytes in their own format, such as JSON or a log entry."""
Secret = Annotated[bytes, Meta(max_length=1024)]
PeerNames = Annotated[list[Name], Meta(max_length=PEERS_MAX)]
"""Ids or addresses, at most one for each peer."""
Names = Annotated[list[Name], Meta(max_length=1024)]


def cut(text: str) -> str:
    """Truncate `text` to the limit of a Text field."""
    return text[:TEXT_CHARS_MAX]
