"""Parse the sizes on a command line."""

from gd2cli.words import WordError
lazy from gd2raft.core.storage.sizes import SIZE_MAX, bytes_of


def parse_size(what: str, text: str) -> int:
    """Return a size in bytes, which must be at least 1, or raise WordError.

    >>> parse_size("size", "20GiB"), parse_size("size", "1.5k"), parse_size("size", "7")
    (21474836480, 1536, 7)
    """
    if (number := bytes_of(text)) < 1:
        raise WordError(
            f"{what} {text!r} is not a size", "give a number with a unit, for example 20GiB"
        )
    if number > SIZE_MAX:
        raise WordError(f"{what} {text!r} is too large", "use at most 909TiB")
    return number
