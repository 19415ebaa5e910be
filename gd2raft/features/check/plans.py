"""Shows the plan of a repair. The repair computes the same plan from the same check."""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.check_results import CheckProblem
from gd2raft.core.copies.entries import readable
from gd2raft.core.findings import brick_name
from gd2raft.core.monitoring import conditions
from gd2raft.core.monitoring.bricks.codes import BRICK_LINKS_BROKEN
from gd2raft.core.volumes.brick_layout import KEPT_DAYS
from gd2raft.features.check import explanations
from gd2raft.features.check.cases import Finding
from gd2raft.features.check.records import Earlier, Run, summary_of
from gd2raft.features.check.rules import plan
from gd2raft.features.check.rules.judge import FULL
from gd2raft.features.check.rules.plan import Step, Wish
from gd2raft.rest.schemas import Shape

UNPLANNED = "Check the volume again, because the last check has stored no plan for it."


class RepairAction(
    Shape,
    frozen=True,
    kw_only=True,
    rename={"old_path": "from", "gives_up": "gives-up", "may_delete": "may-delete"},
):
    """One action of a repair, which changes the `bricks`.

    `path` is the user's file, and `place` is its path on the bricks, which differs for a shard.
    `below` means that the action also copies or moves what is in this directory, and `from` is the
    name that a directory loses. `gives-up` means that something leaves the volume which exists
    nowhere else, and `may-delete` that a brick is too full to be sure to keep it. `retry` means
    that a repair has already tried or skipped this place.
    """

    path: str
    place: str
    kind: str
    action: str
    bricks: list[str]
    below: bool
    old_path: str
    gives_up: bool
    may_delete: bool
    retry: bool
    text: str


class RepairPlan(Shape, frozen=True, kw_only=True):
    """What a repair will do, in order, and the problems that it leaves `open`.

    `check` identifies the check that the plan comes from. Pass it to the repair as `check-id`.
    `current` means that this check covered the volume, and that no other damage is known since.
    `given-up` has the paths of all actions that give something up. The rest of what a repair
    replaces is kept for `kept-days`. If a check has ended at its limit of problems, `recheck` is
    quick or deep, and a check of that depth finds the rest.
    """

    volume: str
    check: str
    current: bool = False
    recheck: str = ""
    actions: list[RepairAction]
    given_up: list[str]
    open: list[CheckProblem]
    kept_days: int = KEPT_DAYS


def wish(
    volume: model.Volume, check: Earlier, paths: tuple[str, ...], source: str, proven_only: bool
) -> Wish:
    """`source` has the ids of the chosen bricks, separated by commas."""
    chosen = (n for n, brick in enumerate(volume.bricks()) if brick.id in source.split(","))
    return Wish(paths=paths, source=frozenset(chosen), proven_only=proven_only, whole=check.whole)


def wish_of(volume: model.Volume, repair: Run) -> Wish:
    """Return what a repair may do."""
    assert repair.earlier is not None
    wanted = wish(volume, repair.earlier, repair.paths, repair.source, repair.proven_only)
    return replace(wanted, unasked=True, paths=()) if repair.cause else wanted


def is_current(
    view: model.View, volume: model.Volume, check: Earlier, findings: Sequence[Finding]
) -> bool:
    """Return whether a check lists everything that health could have sent an administrator for."""
    stored = (each for peer in volume.peer_ids() for each in conditions.stored(view, peer).found)
    broken = any(c.code == BRICK_LINKS_BROKEN.name and c.volume == volume.name for c in stored)
    return check.whole and (not broken or any(f.problem.kind == "gfid-link" for f in findings))


def recheck(check: Earlier) -> str:
    depths = {each.cut_short.deep for each in summary_of(check).sets if each.cut_short}
    return "deep" if True in depths else "quick" if depths else ""


def shown(
    view: model.View, volume: model.Volume, check: str, findings: Sequence[Finding], wanted: Wish
) -> RepairPlan:
    names = [brick_name(view, brick) for brick in volume.bricks()]
    sites = {finding.place: finding.site for finding in findings if finding.site}
    made = plan.make(list(sites.values()), wanted)
    actions = [action for step in made.steps for action in _actions(step, names)]
    steps = {step.site.place: step for step in made.steps}
    left = []
    for finding in findings:
        if not wanted.includes(finding.problem.path, finding.place):
            continue
        step = steps.get(finding.place)
        problem = finding.problem
        why = made.postponed.get(finding.place)
        if not why and finding.place not in sites:
            why = UNPLANNED
        if why:
            left.append(
                replace(
                    problem,
                    repairable=False,
                    plan=f"{why} {problem.plan}" if why == plan.NO_EFFECT else why,
                )
            )
        elif step is None or (
            not problem.repairable and set(step.actions) <= set(step.site.actions)
        ):
            left.append(problem)
    given_up = list(dict.fromkeys(action.path for action in actions if action.gives_up))
    return RepairPlan(
        volume=volume.name, check=check, actions=actions, given_up=given_up, open=left
    )


def _actions(step: Step, names: Sequence[str]) -> Iterator[RepairAction]:
    for action in step.actions:
        old, moved, new = readable(action.target).partition("\0")
        named = new if moved else old
        yield RepairAction(
            path=named or step.site.path,
            place=named or readable(step.site.place),
            kind=explanations.public_kind(action.kind),
            action=action.remedy,
            bricks=list(names) if action.remedy == "import" else [names[b] for b in action.bad],
            below=action.directory
            and action.remedy in ("move", "merge", "create", "adopt", "index"),
            old_path=old if moved else "",
            gives_up=bool(action.loss),
            may_delete=action.doubt == FULL,
            retry=step.site.failed,
            text=explanations.describe_action(action, names),
        )
