"""Encodes data as one word that a user copies between machines. A checksum detects truncation."""

import base64
import binascii
import zlib

SUM_BYTES = 4


class CutOff(ValueError):
    """The word is incomplete or was mistyped."""


def encoded(data: bytes) -> str:
    """
    >>> encoded(b"join me")
    'am9pbiBtZdEVIos'
    """
    return base64.urlsafe_b64encode(data + _sum(data)).decode().rstrip("=")


def decoded(word: str) -> bytes:
    """Decode a word, or raise CutOff.

    >>> decoded(encoded(b"join me"))
    b'join me'
    """
    text = "".join(word.split())  # A terminal may have wrapped the line.
    try:
        data = base64.urlsafe_b64decode(text + "=" * (-len(text) % 4))
    except (binascii.Error, ValueError) as error:
        raise CutOff(str(error)) from None
    if len(data) <= SUM_BYTES or _sum(data[:-SUM_BYTES]) != data[-SUM_BYTES:]:
        raise CutOff("some of its characters are missing or wrong")
    return data[:-SUM_BYTES]


def _sum(data: bytes) -> bytes:
    return zlib.crc32(data).to_bytes(SUM_BYTES, "big")
