"""Notes about the faults of GlusterFS that can lose a change and that gd2raft cannot prevent.

A command prints a note when it exposes data to the fault. docs/operate/known-issues.md leads to
every fault, and bench/integrity/limits.py defines the ones that the benchmark meets.
"""

PAGE = "/usr/share/doc/gd2raft/docs/operate/known-issues.md"
_BY_TYPE = {
    "Disperse": (
        "A file that is being written can be damaged if all peers lose power or a disk fills up.",
        "A file's time can revert if it is set back while a brick is offline.",
    ),
}


def of_volume_type(volume_type: str) -> tuple[str, ...]:
    """Return the faults that affect a volume, given its type as the REST API names it."""
    return _BY_TYPE.get(volume_type.removeprefix("Dist-"), ())


def note(faults: tuple[str, ...]) -> str:
    """Return the lines to append to a command's output."""
    heading = f"\nnote: GlusterFS has these limits (see {PAGE}):"
    return "\n  ".join((heading, *faults)) if faults else ""
