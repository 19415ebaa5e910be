"""Parses volume option values (booleans, numbers, sizes, percentages, times) and checks ranges.

The syntax is GlusterFS's own, so its xlators accept any value that passes here. This module knows
no option by name.
"""

import re
from collections.abc import Callable, Sequence

TRUE_WORDS = frozenset({"on", "yes", "true", "enable", "1"})
FALSE_WORDS = frozenset({"off", "no", "false", "disable", "0"})

SIZE_UNITS = {
    "": 1,
    "b": 1,
    "kb": 1 << 10,
    "mb": 1 << 20,
    "gb": 1 << 30,
    "tb": 1 << 40,
    "pb": 1 << 50,
}
TIME_UNITS_S = {
    "": 1,
    "s": 1,
    "sec": 1,
    "m": 60,
    "min": 60,
    "h": 3600,
    "hr": 3600,
    "d": 86400,
    "days": 86400,
    "w": 604800,
    "wk": 604800,
}

INTEGER_CHARS_MAX = 40
SIZE_MAX = 2.0**64
INT32_MAX = 2**31 - 1

_NUMBER = r"[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)"
_REAL = rf"(?:{_NUMBER}(?:e[+-]?[0-9]{{1,3}})?|[+-]?0x[0-9a-f]+)"
_PERCENT = re.compile(_REAL, re.IGNORECASE)
_PERCENT_OR_SIZE = re.compile(rf"({_REAL})\s*([a-z]*)", re.IGNORECASE)
_INTEGER = re.compile(r"[+-]?(?:0x[0-9a-f]+|0[0-7]*|[1-9][0-9]*)", re.IGNORECASE)
_SIZE = re.compile(rf"({_NUMBER})\s*([a-z]*)", re.IGNORECASE)
_TIME = re.compile(rf"\+?({_INTEGER.pattern.removeprefix('[+-]?')})\s*([a-z]*)", re.IGNORECASE)

Range = tuple[float | None, float | None]


class ValueRefused(ValueError):
    """A value is malformed. The message is written to follow the value, as in "is not a ..."."""


def truth(value: str) -> bool | None:
    """Parse a boolean. Return None if `value` is not one."""
    word = value.strip().lower()
    return True if word in TRUE_WORDS else False if word in FALSE_WORDS else None


def check_value(
    kind: str, value: str, values: Sequence[str], low: float | None, high: float | None
) -> None:
    """Raise ValueRefused if `value` is of the wrong kind, out of range or not among `values`.

    An empty `values` imposes no restriction.
    """
    if value in values:
        return  # The match must be exact, because xlators compare case-sensitively.
    if kind == "str-or-int" and value.lower() in values:
        return  # This kind is case-insensitive.
    if values and kind != "str-or-int":
        raise ValueRefused(f"is not valid, allowed are {', '.join(values)}")
    if values and not value.strip().isdecimal():
        raise ValueRefused(f"is not valid, allowed are {', '.join(values)} or a number")
    if kind in _READERS:
        _READERS[kind](value, (low, high))
    elif kind in _FORMS and not re.fullmatch(_FORMS[kind][0], value):
        raise ValueRefused(_FORMS[kind][1])


def size_bytes(value: str) -> float:
    """Parse a size such as 64MB or 4096 into whole bytes, or raise ValueRefused."""
    match = _SIZE.fullmatch(value.strip()) if len(value) <= INTEGER_CHARS_MAX else None
    unit = SIZE_UNITS.get(match[2].lower()) if match else None
    if match is None or unit is None or not 0 <= (number := _real(match[1])) < SIZE_MAX / unit:
        raise ValueRefused("is not a valid size: give a number followed by KB, MB, GB, TB or PB")
    return float(int(number * unit))


def _real(text: str) -> float:
    """Parse a number as C does, allowing an exponent or hexadecimal notation."""
    return float(int(text, 16)) if "x" in text.lower() else float(text)


def _bool(value: str, _: Range) -> None:
    if truth(value) is None:
        raise ValueRefused(
            "is not a valid boolean, allowed are on, yes, true, enable, 1, off, no, false, "
            "disable, 0"
        )


def integer(value: str) -> int:
    """Parse a decimal, hexadecimal (0x) or octal (0) integer as C does, or raise ValueRefused."""
    text = value.strip()
    if not _INTEGER.fullmatch(text) or len(value) > INTEGER_CHARS_MAX:
        raise ValueRefused("is not a valid integer")
    digits = text.lstrip("+-")
    return int(text, 16 if "x" in text.lower() else 8 if digits.startswith("0") else 10)


def _int(value: str, allowed: Range) -> None:
    try:
        number = integer(value)
    except ValueRefused as error:
        raise ValueRefused(f"{error}{_range_text(allowed)}") from None
    if number == 0 and value.strip().startswith("-"):  # GlusterFS cannot parse this.
        raise ValueRefused("is not a valid integer: write 0 without a sign")
    _in_range(number, allowed)
    low, high = allowed  # An option without bounds of its own is read into 32 bits.
    _in_range(number, (-INT32_MAX if low is None else low, INT32_MAX if high is None else high))


def _double(value: str, allowed: Range) -> None:
    if not re.fullmatch(_NUMBER, value.strip()):
        raise ValueRefused(f"is not a valid number{_range_text(allowed)}")
    _in_range(float(value), allowed)


def percentage(value: str) -> float:
    """Parse a number from 0 to 100 with an optional % sign, or raise ValueRefused."""
    text = value.strip().removesuffix("%")
    if len(text) > INTEGER_CHARS_MAX or not _PERCENT.fullmatch(text) or not 0 <= _real(text) <= 100:
        raise ValueRefused("is not a valid percentage, allowed is 0% to 100%")
    return _real(text)


def _percent_or_size(value: str, allowed: Range) -> None:
    """Check a percentage or size. GlusterFS reads a number from 100 up as bytes, even with a %."""
    text = value.strip()
    if text.endswith("%"):
        if percentage(text) == 100:
            raise ValueRefused("would be read by GlusterFS as 100 bytes: give less than 100%")
        return None
    match = _PERCENT_OR_SIZE.fullmatch(text) if len(text) <= INTEGER_CHARS_MAX else None
    number, unit = (_real(match[1]), match[2].lower()) if match else (-1.0, "")
    if number.is_integer() and 0 <= number <= 100 and not unit:
        return None
    if match and (unit == "b" or (unit and "." in match[1]) or not number.is_integer()):
        raise ValueRefused(
            "is neither a percentage below 100% nor a size: give a whole number followed by KB, "
            "MB, GB, TB or PB"
        )
    try:
        return _in_range(size_bytes(text), allowed)
    except ValueRefused as error:
        raise ValueRefused(
            f"is neither a percentage below 100% nor a size in its range (as a size it {error})"
        ) from None


def seconds(value: str) -> int:
    """Parse a time such as 90 or 2min into seconds, or raise ValueRefused."""
    match = _TIME.fullmatch(value.strip()) if len(value) <= INTEGER_CHARS_MAX else None
    if match is None or match[2] not in TIME_UNITS_S:
        raise ValueRefused(
            "is not a valid time: give a number followed by s, m, h, d or w in lower case"
        )
    return integer(match[1]) * TIME_UNITS_S[match[2]]


def in_seconds(value: str) -> str:
    """Convert a time with a unit to whole seconds. Return any other value unchanged.

    >>> [in_seconds(value) for value in ("30s", "1.5m", "0x10", "0.5s", "1M")]
    ['30', '90', '0x10', '0.5s', '1M']
    """
    match = re.fullmatch(r"\+?([0-9]{1,12}(?:\.[0-9]+)?|0x[0-9a-fA-F]{1,8}+)([a-z]+)", value)
    if match is None or match[2] not in TIME_UNITS_S:
        return value
    total = round(_real(match[1]) * TIME_UNITS_S[match[2]], 6)
    return str(int(total)) if total.is_integer() else value


def _in_range(number: float, allowed: Range) -> None:
    low, high = allowed
    if (low is not None and number < low) or (high is not None and number > high):
        raise ValueRefused(f"is out of range{_range_text(allowed)}")


def _range_text(allowed: Range) -> str:
    low, high = (
        None if bound is None else int(bound) if bound == int(bound) else bound for bound in allowed
    )
    if low is None and high is None:
        return ""
    if high is None:
        return f", allowed is {low} or more"
    return f", allowed is {low} to {high}" if low is not None else f", allowed is at most {high}"


def as_meant(kind: str, value: str) -> str:
    """Rewrite a number so that GlusterFS reads it as the user intended.

    GlusterFS treats a leading zero as octal. That is right only for file modes, which users often
    write without the zero.

    >>> as_meant("mode", "644"), as_meant("time", "010"), as_meant("int", "0x10")
    ('0644', '10', '0x10')
    """
    if kind == "mode" and re.fullmatch(r"[0-7]{3}", value):
        return f"0{value}"
    if kind == "percent-or-size" and re.fullmatch(r"[1-9][0-9]{0,9}e([3-9]|1[0-8])", value):
        return str(int(float(value)))
    if kind in ("int", "time", "str-or-int"):
        return re.sub(r"^([+-]?)0+(?=[0-9])", r"\1", value)
    return value


_READERS: dict[str, Callable[[str, Range], object]] = {
    "bool": _bool,
    "int": _int,
    "str-or-int": _int,
    "double": _double,
    "percent": lambda value, _: percentage(value),
    "percent-or-size": _percent_or_size,
    "size": lambda value, allowed: _in_range(size_bytes(value), allowed),
    "time": lambda value, allowed: _int(str(seconds(value)), allowed),
}
_FORMS = {
    "path": (r"(?s)(?!.*\.\./)/.*", "is not an absolute path without ../ in it"),
    "dot-name": (
        r"(?!\.\.$)\.[^/\s]+",
        "is not valid: it must start with a dot, and contain no slash or space",
    ),
    "mode": (r"0*[0-7]{1,3}", "is not a valid file mode, allowed is 0000 to 0777"),
    "priority-list": (
        r"(?:[^:,]+:[0-9]{1,4}(?:,|$))+",
        "is not a valid list of PATTERN:PRIORITY, as in *.jpg:2,*.html:1",
    ),
}
"""The kinds that a regular expression validates, each with the message for a mismatch."""
