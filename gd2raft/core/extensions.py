"""Loads what other packages offer through entry points (docs/porting-guide.md)."""

from importlib.metadata import entry_points

from gd2raft.core.plan import BadExtension


def load_all[T](group: str, type_: type[T]) -> list[T]:
    """Import the entry points of a group. Raises BadExtension with the name of a broken package."""
    found = []
    for entry in sorted(entry_points(group=group), key=lambda e: e.name):
        package = entry.dist.name if entry.dist else "?"
        what = f"{entry.value} (entry point {entry.name!r} of {group}, package {package})"
        try:
            thing = entry.load()
        except (Exception, SystemExit) as error:  # sys.exit() would stop the daemon silently
            raise BadExtension(
                f"{what} cannot be imported: {type(error).__name__}: {error}; "
                "fix or uninstall the package"
            ) from error
        if not isinstance(thing, type_):
            raise BadExtension(
                f"{what} is not a {type_.__name__} but a {type(thing).__name__}; "
                "fix or uninstall the package"
            )
        found.append(thing)
    return found
