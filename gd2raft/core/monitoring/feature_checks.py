"""`HealthCheck`, the one way in which the core and the features report problems.

The codes of features join the catalog, so they are listed, muted and counted like the others.
"""

import traceback
from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from gd2raft.core.findings import About, Code, Finding, catalog
from gd2raft.core.monitoring.observations import ObservedView
from gd2raft.core.monitoring.operations.codes import HEALTH_CHECK_FAILED
from gd2raft.core.plan import BadExtension

FRAMES_MAX = 3


class HealthCheck(NamedTuple):
    """A function that finds problems, and the code that it reports.

    `find` must be pure, so let a controller store what only one peer can see. It runs in a thread,
    on a view that cannot change. If the same work also yields other codes of the catalog, `code` is
    the one that says most about a volume's state, because a failure makes that state unknown.
    """

    code: Code
    find: Callable[[ObservedView], Iterable[Finding]]

    def run(self, view: ObservedView) -> Iterator[Finding]:
        """Yield the findings with `Code` objects, and raise if they cannot be shown."""
        tried: set[Code] = set()
        for found in self.find(view):
            # A check may pass the name of its own code, as the porting guide allows.
            finding = found if isinstance(found.code, Code) else found._replace(code=self.code)
            if finding.code not in tried:
                tried.add(finding.code)
                _check_code(finding)
            _check_texts(finding)
            yield finding


def _check_code(finding: Finding) -> None:
    if catalog().get(finding.code.name) is not finding.code:
        raise LookupError(f"no health check has registered the code {finding.code.name}")
    _ = finding.command  # This raises if the code's command has an unknown placeholder.


def _check_texts(finding: Finding) -> None:
    """Raise for a field that is not Unicode text, because the whole reply could not be encoded."""
    texts = (finding.what, finding.name, finding.peer_id, finding.volume, finding.do, finding.run)
    "".join(texts).encode()


_CHECKS: dict[str, HealthCheck] = {}


def register(checks: Iterable[HealthCheck]) -> None:
    """Add the checks of features while the daemon starts. Raises BadExtension if a code is taken."""
    for check in checks:
        name = check.code.name
        if name in catalog() and _CHECKS.get(name) != check:
            raise BadExtension(
                f"the health code {name} is defined twice; rename one, or uninstall its package"
            )
        _CHECKS[name] = check
        catalog()[name] = check.code


def registered() -> tuple[HealthCheck, ...]:
    return tuple(_CHECKS.values())


def describe_failure(part: str, error: Exception) -> str:
    """Say where a part of health has raised. The error's message is left out, as it may be secret."""
    frames = list(traceback.walk_tb(error.__traceback__))[-FRAMES_MAX:]
    places = [f"{frame.f_globals.get('__name__')}:{line}" for frame, line in reversed(frames)]
    return f"{part} raised {type(error).__name__} in {', called from '.join(places)}"


def failure(part: str, error: Exception, volumes: Iterable[str] = ()) -> Finding:
    """Report a part of health that has raised, and the volumes whose state is therefore unknown."""
    what = describe_failure(part, error)
    return Finding(HEALTH_CHECK_FAILED, what, About.POOL, part, volumes=tuple(volumes))
