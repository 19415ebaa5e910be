"""`bench observe --peers N`: measures what monitoring costs an idle pool.

It measures the CPU time of all daemons in windows of 2 s, which is one heartbeat. A round has four
windows: without, with, with and without scrapes, so that a drifting machine favours neither. Each
peer is scraped once in 15 s, as by Prometheus. All scrapes fall into half of the windows, so the
cost is half of those windows' extra time. A few bare servers are scraped too, and show the cost of
only waking up, reading and writing.

A dashboard is open in Chromium throughout. Its cost is what its peer uses beyond the median peer,
plus the cost of opening it, spread over the 15 minutes between its health requests. At the end,
peers are killed, and the time until a webhook is notified is measured.
"""

from __future__ import annotations

import argparse
import contextlib
import functools
import http.client
import itertools
import json
import os
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from statistics import fmean, median, quantiles
from typing import Any, NamedTuple

from bench.common import arguments, browser, report
from bench.common.browser import Page
from bench.common.ending import ended_by_signals
from bench.crowd import crowd, traces
from bench.crowd.crowd import Crowd
from bench.observe.scrapes import Target, bare_server
from bench.peers.experiments import AFTER_FORMING_S, Experiments
from bench.rig.ours import CLIENT_PORT
from bench.rig.sides import NotDone

INTERVAL_S = 15.0
RELOAD_S = 900.0
"""AT_REST_MS of the dashboard's live.js."""
WINDOW_S = 2.0
ROUNDS, ROUNDS_LEAST = 12, 4
WARM_UP_RATE = 3
BARE_SERVERS = 8
KILLED = 3
GOAL_PERCENT = 5.0
PAGES = {"peers": ".squares i", "volumes": "td a", "overview": ".verdict"}
"""The selector that appears when each page has loaded."""


class Window(NamedTuple):
    """`cpu_s` has one value for each target. `scraped` holds the numbers of the scraped targets."""

    seconds: float
    cpu_s: list[float]
    scraped: list[int]


def middle_mean(values: Iterable[float]) -> float:
    """Without the lowest and the highest quarter.

    >>> middle_mean([90, 2, 3, -50])
    2.5
    """
    ranked = sorted(values)
    return fmean(ranked[len(ranked) // 4 : len(ranked) - len(ranked) // 4])


class Watched(Experiments):
    def measure(self, stack: contextlib.ExitStack) -> None:
        self.start()
        self.form()
        at_rest = time.monotonic() + self.options.settle
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))  # the browser would inherit it
        self.host = max(set(self.alive()) - self.feeders() or set(self.alive()) - {self.leader()})
        self.connect(stack)
        page = stack.enter_context(browser.open_page())
        page.log_in(self.crowd.address(self.host), self.crowd.secret())
        self.say("until the pool is at rest")
        while time.monotonic() < at_rest:
            self.window(WARM_UP_RATE)
        self.say(f"{self.options.rounds} rounds")
        rounds = [self.round(first_rate=number % 2) for number in range(self.options.rounds)]
        self.sum_up(rounds, self.opening(page))
        if self.options.pictures is not None:
            self.take_pictures(page, self.options.pictures)
        self.time_events()

    def connect(self, stack: contextlib.ExitStack) -> None:
        """The targets are the peers, then the bare servers."""
        peers = (
            Target(self.crowd.pids[n], self.crowd.address(n), CLIENT_PORT) for n in range(self.size)
        )
        self.targets = [stack.enter_context(contextlib.closing(peer)) for peer in peers]
        body = self.targets[self.host].scrape()
        self.targets += [stack.enter_context(bare_server(body)) for _ in range(BARE_SERVERS)]
        self.turns = itertools.cycle(self.rng.sample(range(len(self.targets)), len(self.targets)))
        self.due = 0.0

    def round(self, first_rate: int) -> list[Window]:
        """Return four windows in the order without, with, with and without scrapes.

        Every other round runs in the opposite order, because the daemons' timers may be in step
        with the rounds.
        """
        a, b, c, d = (self.window(2 * (rate ^ first_rate)) for rate in (0, 1, 1, 0))
        return [b, a, d, c] if first_rate else [a, b, c, d]

    def window(self, rate: int) -> Window:
        """`rate`: scrapes of each target in an interval."""
        count, self.due = divmod(self.due + rate * len(self.targets) * WINDOW_S / INTERVAL_S, 1)
        scraped = list(itertools.islice(self.turns, int(count)))

        def scrape(began: float) -> None:
            for done, number in enumerate(scraped):
                time.sleep(max(0.0, began + WINDOW_S * (done + 0.5) / count - time.monotonic()))
                self.targets[number].scrape()
            time.sleep(max(0.0, began + WINDOW_S - time.monotonic()))

        return self.during(scrape)._replace(scraped=scraped)

    def opening(self, page: Page) -> Window:
        def open_again(_: float) -> None:
            page.browser.refresh()
            page.find(".verdict")
            time.sleep(WINDOW_S)

        return self.during(open_again)

    def during(self, work: Callable[[float], None]) -> Window:
        began, before = time.monotonic(), [target.cpu_s() for target in self.targets]
        work(began)
        took = time.monotonic() - began
        return Window(took, [t.cpu_s() - s for t, s in zip(self.targets, before, strict=True)], [])

    def cores(self, *windows: Window) -> float:
        return sum(sum(w.cpu_s[: self.size]) for w in windows) / sum(w.seconds for w in windows)

    def sum_up(self, rounds: list[list[Window]], opening: Window) -> None:
        """In a small pool the voters are most of the sum; a large one is like its median peer."""
        windows = [window for each in rounds for window in each]
        rest = [
            fmean(w.cpu_s[n] / w.seconds for w in windows if n not in w.scraped)
            for n in range(self.size)
        ]
        pings = max(0.0, rest[self.host] - median(rest))
        without = middle_mean(self.cores(a, d) for a, _, _, d in rounds) - pings
        dashboard = pings + max(0.0, self.cores(opening) - without) * opening.seconds / RELOAD_S
        more = [
            100 * ((self.cores(a, b, c, d) - pings + dashboard) / (self.cores(a, d) - pings) - 1)
            for a, b, c, d in rounds
        ]
        scrapes = [(n, w) for w in windows for n in w.scraped]
        scrape_s = middle_mean(
            w.cpu_s[n] - rest[n] * w.seconds for n, w in scrapes if n < self.size
        )
        bare_s = middle_mean(w.cpu_s[n] for n, w in scrapes if n >= self.size)
        self.note(
            cores_without=without,
            more_percent=middle_mean(more),
            more_percent_quartiles=[round(each, 1) for each in quantiles(more)],
            rounds=len(rounds),
            goal_percent=GOAL_PERCENT,
            dashboard_percent=100 * dashboard / without,
            bare_percent=100 * bare_s * self.size / INTERVAL_S / without,
            median_peer_ms_per_s=1000 * median(rest),
            scrape_ms=1000 * scrape_s,
            bare_scrape_ms=1000 * bare_s,
        )

    def time_events(self) -> None:
        """Time SIGKILL to the webhook's PEER_DISCONNECT, for the leader and the slowest of some
        learners.
        """
        learners = sorted(set(self.alive()) - self.feeders())
        victims = [*self.rng.sample(learners, min(len(learners), KILLED)), self.leader()]
        self.feeders_first()  # and the receiver, which would wait behind all peers that the news wake
        with offline_hosts() as (url, reported_at):
            self.crowd.ask(self.host, "POST", "/v1/events/webhook", {"url": url})
            took = []
            for victim in victims:
                time.sleep(WINDOW_S)
                began, host = time.monotonic(), self.crowd.address(victim)
                self.crowd.kill([victim])
                self.crowd.until(
                    f"{host} is reported offline", functools.partial(reported_at.get, host)
                )
                took.append(reported_at[host] - began)
            self.note(
                killed_leader_told_s=took.pop(),
                killed_learner_told_s=max(took, default=0.0),
                false_alarms=sum(
                    self.crowd.address(number) in reported_at for number in self.alive()
                ),
            )

    def create_volumes(self) -> None:
        """Create the volumes, and start only the first."""
        for number in range(self.options.volumes):
            life = self.life_of(f"volume-{number}", self.rng.sample(self.alive(), 3), 3)
            for _, method, path, body in life[: 1 if number else 2]:
                self.crowd.ask(0, method, path, body)

    def take_pictures(self, page: Page, directory: Path) -> None:
        """Take pictures of a healthy pool, and of one with a few dead peers."""
        directory.mkdir(parents=True, exist_ok=True)
        page.picture(directory / "well.png")
        self.create_volumes()
        doomed = sorted(set(self.alive()) - self.feeders() - {self.host})
        self.crowd.kill(self.rng.sample(doomed, min(len(doomed), 8)))
        page.find(".tile", f"{len(self.alive()):,} of {self.size:,}")
        for name, shown in PAGES.items():
            began = time.monotonic()
            page.click("header nav a", name.title())
            page.find(shown)
            self.note(**{f"{name}_page_s": time.monotonic() - began})
            page.picture(directory / f"{name}-phone-dark.png", browser.PHONE, "dark")
            page.picture(directory / f"{name}.png")


@contextlib.contextmanager
def offline_hosts() -> Iterator[tuple[str, dict[str, float]]]:
    """Yield a webhook receiver's URL, and the times at which hosts were reported offline."""
    reported_at: dict[str, float] = {}

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            if body["event"] == "PEER_DISCONNECT":
                reported_at.update(
                    dict.fromkeys(body["message"]["host"].split(", "), time.monotonic())
                )
            self.send_response_only(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/", reported_at
        finally:
            server.shutdown()


def write_docs(found: dict[str, Any]) -> None:
    names = {
        "cores_without": "cores used by all daemons without monitoring",
        "more_percent": "additional CPU with monitoring, %",
        "dashboard_percent": "the dashboard's part of that, percentage points",
        "bare_percent": "the part that minimal HTTP servers would need too, percentage points",
        "scrape_ms": "CPU time of one scrape, ms",
        "bare_scrape_ms": "the same for a minimal HTTP server, ms",
        "killed_learner_told_s": f"from killing a learner until the webhook is called, slowest of {KILLED}, s",
        "killed_leader_told_s": "the same for the leader, s",
    }
    rows = [
        ["", f"{found['peers']} peers"],
        *([text, f"{found[name]:.3g}"] for name, text in names.items()),
    ]
    facts = [
        f"An idle pool runs with and without an open dashboard in Chromium and a scrape of each peer every {INTERVAL_S:g} s.",
        f"The figures are means of the middle half of {found['rounds']} rounds, "
        f"each with four alternating windows of {WINDOW_S:g} s (quartiles {', '.join(map(str, found['more_percent_quartiles']))} %).",
    ]
    repeat = f"observe --peers {found['peers']}"
    report.write_section(
        "observe", "The cost of monitoring", facts, report.markdown(rows), repeat=repeat
    )


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench observe", description=__doc__)
    parser.add_argument("--peers", type=int, default=30, help="how many (default: %(default)s)")
    parser.add_argument(
        "--rounds",
        type=arguments.count,
        default=ROUNDS,
        help="of 8 s each (default: %(default)s)",
    )
    parser.add_argument(
        "--settle",
        type=arguments.positive,
        default=AFTER_FORMING_S,
        help="seconds between forming the pool and measuring (default: %(default)s)",
    )
    parser.add_argument(
        "--pictures", type=Path, help="save pictures of the dashboard in this directory"
    )
    parser.add_argument(
        "--volumes",
        type=arguments.count,
        default=3,
        help="made for the pictures, after measuring (default: %(default)s)",
    )
    parser.add_argument(
        "--folder", dest="directory", type=Path, help="where the daemons' directories go"
    )
    parser.set_defaults(seed=1)
    arguments.output(parser)
    options = parser.parse_args(words)
    if options.peers < 3:
        parser.error("--peers: 3 or more")
    if options.rounds < ROUNDS_LEAST:
        parser.error(f"--rounds: {ROUNDS_LEAST} or more, so that every peer is scraped")
    return options


def main(words: list[str]) -> int:
    options = parse(words)
    no_browser = None if browser.DRIVER.exists() else "needs chromium-driver: ./dev setup, as root"
    if reason := crowd.why_not(options.peers) or no_browser:
        print(f"bench observe: {reason}", file=sys.stderr)
        return 2
    try:
        with ended_by_signals(), contextlib.ExitStack() as stack:
            temporary = tempfile.TemporaryDirectory(prefix="gd2-peers-", dir=options.directory)
            directory = Path(stack.enter_context(temporary))
            stack.enter_context(traces.noted(directory, crowd.limits(options.peers)))
            pool = Watched(stack.enter_context(Crowd(options.peers, directory / "p")), options)
            pool.measure(stack)
    except (NotDone, OSError, http.client.HTTPException) as error:
        print(f"bench observe: {error}", file=sys.stderr)
        return 1
    found = {name: value for name, value in pool.found.items() if "join" not in name}
    found |= {"name": "observe", "commit": report.commit(), "machine": report.machine()}
    rows = [[k, f"{v:.4g}" if isinstance(v, float) else str(v)] for k, v in found.items()]
    report.show([["what", "measured"], *rows])
    if options.write_docs:
        write_docs(found)
    if options.json:
        print(json.dumps(found))
    return 0
