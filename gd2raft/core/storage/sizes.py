"""Parses sizes such as 20GiB, 512MB or 1.5T. As in gluster, all units are powers of 1024."""

import re

UNITS = ("", "K", "M", "G", "T", "P")
SIZE_MAX = 909 << 40
"""The API accepts numbers of up to 15 digits."""


def bytes_of(text: str) -> int:
    """Return a size in bytes, or 0 if the text is not a size.

    >>> bytes_of("20GiB"), bytes_of("1.5 k"), bytes_of("7"), bytes_of("large")
    (21474836480, 1536, 7, 0)
    """
    pattern = r"(\d{1,15}(?:\.\d{1,6})?)\s?([KMGTP]?)(?:I?B)?"
    match = re.fullmatch(pattern, text, re.IGNORECASE | re.ASCII)
    return int(float(match[1]) * 1024 ** UNITS.index(match[2].upper())) if match else 0
