"""Decodes text files that users have edited.

A file may have a byte order mark, or be UTF-16 as written by Windows PowerShell. Other encodings
cannot be identified and are rejected.
"""

import codecs

MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


class NotText(ValueError):
    """A file cannot be decoded. The message is written to follow the file's name."""


def without_mark(data: bytes) -> bytes:
    """Convert data with a byte order mark to UTF-8 without one. Return other data unchanged.

    Raise UnicodeDecodeError if the data does not match its mark.
    """
    for mark, encoding in MARKS:
        if data.startswith(mark):
            return data[len(mark) :].decode(encoding).encode()
    return data


def decoded(data: bytes) -> str:
    r"""Decode a file, dropping its byte order mark and ending all lines with \n, or raise NotText.

    >>> decoded(b"\xef\xbb\xbfa = 1\r\n"), decoded("b\r".encode("utf-16"))
    ('a = 1\n', 'b\n')
    """
    try:
        data = without_mark(data)
        text = data.decode()
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise NotText(f"is not UTF-8 in line {line}: save it as UTF-8") from None
    return text.replace("\r\n", "\n").replace("\r", "\n")
