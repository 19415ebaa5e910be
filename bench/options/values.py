"""Which values of an option are worth trying, by its type."""

from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import Option, default_of

SPELLINGS = {
    "bool": ("Enable", "2"),
    "int": ("-1", "0", "+30", "30s", "2147483648", "4294967296"),
    "time": ("0", "1m", "1M", "60sec", "1.5m", "4294967296"),
    "size": ("0", "8mb", "64KB", "0.5MB", "8MiB", "8m", "10%", "1TB", "9000PB", "1e7", "0x800000"),
    "percent": ("0", "7.5%", "100%", "101", "1e1"),
    "percent-or-size": ("0", "0.5", "0.5%", "100", "100%", "1GB", "1.5GB", "1GiB", "50B", "1e3"),
    "mode": ("644", "0644", "2775"),
    "priority-list": ("*.jpg:2,*.h:1", "*.jpg", "*.jpg:high"),
    "path": ("/run/a#b", "/run/é'", "/run/a b", "relative"),
    "address-list": (
        *("10.0.0.*", "10.*", "10.0.0.?", "10.0.0.1,", "10.0.0.0/8", "10.0.0.0/33", "!10.0.0.1"),
        *("10.0.0.256", "fd00::1", "fd00::*", "fd00::/64", "*.example.org", "web_1", "/d(10.*)"),
    ),
}
TEXTS = ("nonsense", "a#b", "it's", "é")
LARGE = {"int": "2147483647", "time": "2147483647", "size": "1GB"}


def spellings(option: Option) -> tuple[str, ...]:
    """Return valid and invalid values, as users may type them."""
    words = SPELLINGS.get(option.type, TEXTS)
    if option.values:
        words = (*option.values, option.values[-1].swapcase(), "on", "false", "0", "nonsense")
    bounds = ((option.min, -1), (option.max, 1))
    beyond = (str(int(bound) + step) for bound, step in bounds if bound is not None)
    return tuple(dict.fromkeys((*words, *beyond)))


def extremes(option: Option) -> list[str]:
    """Return the values that are farthest from the default."""
    default = default_of(option, "replicate", 2)
    if option.type == "bool":
        values = ["off" if truth(default) else "on", *(["off"] if truth(default) is None else [])]
    elif option.values:
        values = [value for value in option.values if truth(value) is None]
    elif option.type in LARGE:
        values = ["-1", "0"] if option.min is None else [str(int(option.min))]
        values.append(LARGE[option.type] if option.max is None else str(int(option.max)))
    else:
        values = list(SPELLINGS.get(option.type, TEXTS[:1]))[:2]
    return [value for value in values if value != default]
