"""Accept global options anywhere on the command line, as in `gd2 volume list --json`."""

from collections.abc import Mapping, Sequence

from gd2cli.words import WordError


def hoist(line: Sequence[str], takes_value: Mapping[str, bool]) -> list[str]:
    """Move global options to the front of the command line, where click expects them.

    Arguments after `--` are not moved. Raises WordError if an option lacks its value.

    >>> hoist(["volume", "list", "-o", "json", "--", "-y"], {"-o": True, "-y": False})
    ['-o', 'json', 'volume', 'list', '--', '-y']
    """
    first: list[str] = []
    rest: list[str] = []
    tokens = iter(line)
    for token in tokens:
        name, equals, _ = token.partition("=")
        if token == "--":
            rest += [token, *tokens]
        elif takes_value.get(token if not token.startswith("--") else name) is None or (
            equals and not takes_value[name]
        ):
            rest.append(token)
        else:
            first.append(token)
            if takes_value[name] and not equals:
                value = next(tokens, None)
                if value is None:
                    raise WordError(f"the option {token} needs a value after it")
                first.append(value)
    return first + rest
