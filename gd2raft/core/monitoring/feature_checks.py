"""The health checks of features.

Their codes join the one table of codes, so they are listed, muted and counted like the others.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

from gd2raft.core import model
from gd2raft.core.findings import About, Code, Finding, catalog
from gd2raft.core.plan import BadExtension


class HealthCheck(NamedTuple):
    code: Code
    find: Callable[[model.View], Iterable[Finding]]
    """Returns the findings with this code. It is a pure function of the state, so let a controller
    store what only one peer can see. It runs in a thread, on a view that cannot change.
    """


_CHECKS: dict[str, HealthCheck] = {}


def register(checks: Iterable[HealthCheck]) -> None:
    """Add the checks while the daemon starts. Raises BadExtension if a code is taken."""
    for check in checks:
        name = check.code.name
        if name in catalog() and _CHECKS.get(name) != check:
            raise BadExtension(
                f"the health code {name} is defined twice; rename one, or uninstall its package"
            )
        _CHECKS[name], catalog()[name] = check, check.code


def findings(view: model.View) -> Iterator[Finding]:
    """Run all checks. A broken check becomes a finding, so that it does not hide the others."""
    for name, check in _CHECKS.items():
        try:
            found = [finding._replace(code=name) for finding in check.find(view)]
        except Exception as error:
            what = f"the health check {name} raised {type(error).__name__}"
            found = [Finding("TASK_FAILING", what, About.POOL, name)]
        yield from found
