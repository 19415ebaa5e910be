"""The check and the repair of one volume, as a client of the REST API sees them."""

import time
from collections.abc import Callable
from typing import NamedTuple

from bench.rig.damage.bricks import is_within
from bench.rig.rest import Json, RestFailed

POLL_S, RUN_DEADLINE_S = 0.7, 300.0


class Stuck(RuntimeError):
    """A check or a repair did not end."""


class Choice(NamedTuple):
    path: str
    source: str


class Problem(NamedTuple):
    path: str
    kind: str
    bricks: tuple[str, ...]
    advice: str

    @classmethod
    def parse(cls, shown: Json) -> Problem:
        return cls(shown["path"], shown["kind"], tuple(shown["bricks"]), shown["plan"])

    @property
    def wants_choice(self) -> bool:
        return "--source" in self.advice

    @property
    def sources_wanted(self) -> int:
        """The number of bricks that the advice asks for, which can be several for fragments."""
        return 1 + self.advice.count(",BRICK")


class Action(NamedTuple):
    path: str
    place: str
    """It is empty if the release does not show places, and then stands for all shards."""
    bricks: tuple[str, ...]
    below: bool = False
    former: str = ""
    text: str = ""

    @classmethod
    def parse(cls, shown: Json) -> Action:
        text = f"{shown['kind']}, {shown['action']}: {shown['text']}"
        bricks = tuple(shown["bricks"])
        return cls(shown["path"], shown["place"], bricks, shown["below"], shown["from"], text)

    def may_change(self, brick: str) -> bool:
        """0.9.0 shows neither places nor, after a choice, the bricks that it changes."""
        return brick in self.bricks or not (self.place or self.bricks)


class Plan(NamedTuple):
    actions: list[Action]
    given_up: list[str]
    open: list[Problem]
    request: Json
    """The body of the request that carries the plan out."""


class Repairs:
    def __init__(self, call: Callable[..., Json], volume: str) -> None:
        self._call = call
        self._url = f"/v1/volumes/{volume}"
        self.report: Json = None

    def check(self) -> None:
        self._run("check", {"deep": True, "rate-limit": 0})

    def carry_out(self, plan: Plan) -> None:
        self._run("repair", plan.request)

    def plan(self, choice: Choice | None = None) -> Plan:
        paths, source = ([choice.path], choice.source) if choice else ([], "")
        request = {"paths": paths, "source": source, "rate-limit": 0}
        try:
            shown = self._call(
                "POST", f"{self._url}/repair/plan", {"paths": paths, "source": source}
            )
        except RestFailed as error:
            if error.status not in (404, 405):
                raise
            return self._plan_of_report(choice, request)
        return Plan(
            [Action.parse(each) for each in shown["actions"]],
            shown["given-up"],
            [Problem.parse(each) for each in shown["open"]],
            request | {"check-id": shown["check"]},
        )

    def _plan_of_report(self, choice: Choice | None, request: Json) -> Plan:
        """Return what 0.9.0 shows in place of a plan. It names nothing as given up."""
        actions, left = [], []
        for shown in self.report["problems"]:
            problem = Problem.parse(shown)
            if choice and not is_within(problem.path, choice.path):
                continue
            if shown["repairable"] or choice:
                bricks = problem.bricks if shown["repairable"] else ()
                text = f"{problem.kind}: {problem.advice}"
                actions.append(Action(problem.path, "", bricks, below=True, text=text))
            else:
                left.append(problem)
        return Plan(actions, [], left, request)

    def _run(self, what: str, body: Json) -> None:
        self._call("POST", f"{self._url}/{what}", body)
        began = time.monotonic()
        while (elapsed_s := time.monotonic() - began) < RUN_DEADLINE_S:
            time.sleep(max(POLL_S, elapsed_s / 8))
            self.report = self._call("GET", f"{self._url}/check")
            if self.report["result"] != "running":
                return
        raise Stuck(f"the {what} did not end within {RUN_DEADLINE_S:g} s")
