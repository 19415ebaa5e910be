"""Checks the options of the nufa and switch xlators, whose values name subvolumes.

With a wrong name, no client can mount the volume. Like glusterd, we accept any value while the
xlator is turned off.
"""

from collections.abc import Mapping

from gd2raft.core.model import Volume
from gd2raft.core.options.option_values import truth
from gd2raft.core.plan import Refused
from gd2raft.core.wording import some

NUFA, LOCAL_VOLUME = "cluster.nufa", "cluster.local-volume-name"
SWITCH, PATTERN = "cluster.switch", "cluster.switch-pattern"
PATTERN_CHARS_MAX = 255


def check(volume: Volume, changed: Mapping[str, str]) -> None:
    """Raise Refused if the change leaves one of the two xlators with a value that it refuses."""
    after = {**volume.options, **changed}
    for switch, name, check_value in (
        (NUFA, LOCAL_VOLUME, _check_local),
        (SWITCH, PATTERN, _check_pattern),
    ):
        is_concerned = switch in changed or name in changed
        if is_concerned and name in after and truth(after.get(switch, "off")):
            check_value(volume, after[name])


def clients(volume: Volume) -> list[str]:
    return [f"{volume.name}-client-{brick.index}" for brick in volume.bricks()]


def subvolumes(volume: Volume) -> list[str]:
    """Return the names of the xlators over which files are distributed."""
    if volume.kind == "distribute":
        return clients(volume)
    return [f"{volume.name}-{volume.kind}-{number}" for number in range(len(volume.subvols))]


def _check_local(volume: Volume, name: str) -> None:
    known = list(dict.fromkeys([*subvolumes(volume), *clients(volume)]))
    if name not in known:
        raise _refusal(LOCAL_VOLUME, f"{name[:300]!r} is not a subvolume of {volume.name}", known)


def _check_pattern(volume: Volume, value: str) -> None:
    """Check a value such as `*.jpg:v-client-0,v-client-1;*.mpg:v-client-2`."""
    known = subvolumes(volume)
    unused = set(known)
    for rule in filter(None, value.split(";")):
        pattern, *rest = [part for part in rule.split(":") if part] or [""]
        if pattern == "*":
            continue
        names = [name for name in rest[0].split(",") if name] if rest else []
        if not names or len(pattern) > PATTERN_CHARS_MAX:
            raise _refusal(PATTERN, f"{rule[:300]!r} is not PATTERN:SUBVOLUME[,SUBVOLUME]", known)
        for name in names:
            if name not in known:
                raise _refusal(
                    PATTERN, f"{name[:300]!r} is not a subvolume of {volume.name}", known
                )
        unused -= set(names)
    if not unused:
        raise _refusal(PATTERN, "one subvolume must remain for the files that match nothing", known)


def _refusal(option: str, why: str, known: list[str]) -> Refused:
    hint = f"the subvolumes are {some(known, 6)}"
    return Refused(f"option {option}: {why}", hint=hint, code="bad-option")
