"""`bench observe --peers N`: what it costs a pool at rest to be watched.

Processor time of all daemons, without and with an open dashboard (a real Chromium) and a scrape of
every peer every 15 s; alternating, the median of three. Scrapes are made as Prometheus makes them:
its headers, one kept connection a peer, spread evenly over the interval. They are sent from here,
so that they begin and end with a round. At rest the dashboard asks for health every 15 minutes,
which no round is long enough to see: the cost of opening it is measured and spread over that time.
"""

from __future__ import annotations

import argparse
import contextlib
import http.client
import json
import os
import sys
import tempfile
import time
from pathlib import Path
from statistics import median
from typing import Any

from bench import arguments, browser, crowd, report, traces
from bench.browser import Page
from bench.crowd import Crowd
from bench.ending import ended_by_signals
from bench.ours import CLIENT_PORT
from bench.peers_experiments import AFTER_FORMING_S, Experiments
from bench.sides import NotDone

INTERVAL_S = 15.0
RELOAD_S = 900.0
"""AT_REST_MS of the dashboard's live.js."""
ROUNDS = 3
PAUSE_S = 1.5
GOAL_PERCENT = 5.0
PAGES = {"peers": ".squares i", "volumes": "td a", "overview": ".verdict"}
"""And what is there when each has loaded."""
HEADERS = {
    "User-Agent": "Prometheus/2.42.0",
    "Accept": "application/openmetrics-text;version=1.0.0,text/plain;version=0.0.4;q=0.5,*/*;q=0.1",
    "Accept-Encoding": "gzip",
    "X-Prometheus-Scrape-Timeout-Seconds": "10",
}


Round = list[float]
"""Cores that each daemon used."""


def scrape(connection: http.client.HTTPConnection) -> bytes:
    with contextlib.suppress(ConnectionError):  # the daemon closes it when it is idle for a minute
        connection.request("GET", "/metrics", headers=HEADERS)
        return connection.getresponse().read()
    connection.close()
    connection.request("GET", "/metrics", headers=HEADERS)
    return connection.getresponse().read()


class Watched(Experiments):
    def measure(self, stack: contextlib.ExitStack) -> None:
        self.start()
        self.form()
        at_rest = time.monotonic() + self.options.settle
        os.sched_setscheduler(0, os.SCHED_OTHER, os.sched_param(0))  # the browser would inherit it
        self.host = self.size - 1
        self.openings: list[tuple[float, float]] = []  # seconds: on the clock, of processors
        self.scrapers = [
            http.client.HTTPConnection(self.crowd.address(number), CLIENT_PORT, timeout=30)
            for number in range(self.size)
        ]
        for connection in self.scrapers:
            stack.callback(connection.close)
        page = stack.enter_context(browser.open_page())
        page.log_in(self.crowd.address(self.host), self.crowd.secret())
        self.say("until the pool is at rest")
        while time.monotonic() + INTERVAL_S / 3 < at_rest:
            self.scrape_all(INTERVAL_S / 3)
        rounds = [(self.unwatched(page), self.watched(page)) for _ in range(ROUNDS)]
        self.sum_up(rounds)
        if self.options.pictures is not None:
            self.take_pictures(page, self.options.pictures)

    def scrape_all(self, seconds: float) -> None:
        began = time.monotonic()
        for number, connection in enumerate(self.scrapers):
            if b"gd2raft_quorum" not in scrape(connection):
                raise NotDone(f"peer {number} tells no metrics")
            time.sleep(max(0.0, began + seconds * (number + 1) / self.size - time.monotonic()))

    def unwatched(self, page: Page) -> Round:
        page.browser.get("about:blank")
        time.sleep(PAUSE_S)
        return self.round(None)

    def watched(self, page: Page) -> Round:
        if self.options.intervals > 1:  # the daemons may have closed the idle connections
            self.scrape_all(PAUSE_S)
        began, before = time.monotonic(), self.crowd.cpu_s()
        page.open(self.crowd.address(self.host))
        time.sleep(PAUSE_S)
        self.openings.append((time.monotonic() - began, self.crowd.cpu_s() - before))
        return self.round(page)

    def round(self, page: Page | None) -> Round:
        began, before = time.monotonic(), self.cpu_s()
        for _ in range(self.options.intervals):
            (time.sleep if page is None else self.scrape_all)(INTERVAL_S)
        took = time.monotonic() - began
        used = [(b - a) / took for a, b in zip(before, self.cpu_s(), strict=True)]
        self.say(f"{'without' if page is None else 'with'}: {sum(used):.5f} cores")
        return used

    def cpu_s(self) -> list[float]:
        return [self.crowd.cpu_s([number]) for number in range(self.size)]

    def sum_up(self, rounds: list[tuple[Round, Round]]) -> None:
        """In a small pool the voters are most of the sum; a large one is like its median peer."""
        without = median(sum(off) for off, _ in rounds)
        opening_s = max(0.0, *(cpu_s - without * took for took, cpu_s in self.openings))
        more = [100 * ((sum(on) + opening_s / RELOAD_S) / sum(off) - 1) for off, on in rounds]
        added_ms = [1000 * median(on[n] - off[n] for off, on in rounds) for n in range(self.size)]
        self.note(
            cores_without=without,
            cores_with=median(sum(on) for _, on in rounds) + opening_s / RELOAD_S,
            opening_cpu_ms=1000 * opening_s,
            more_percent=median(more),
            more_percent_each=[round(each, 1) for each in more],
            goal_percent=GOAL_PERCENT,
            median_peer_ms_per_s=1000 * median(median(off) for off, _ in rounds),
            median_peer_added_ms_per_interval=INTERVAL_S * median(added_ms),
            dashboard_peer_added_ms_per_interval=INTERVAL_S * added_ms[self.host],
        )

    def create_volumes(self) -> None:
        """Of which only the first is started."""
        for number in range(self.options.volumes):
            life = self.life_of(f"volume-{number}", self.rng.sample(self.alive(), 3), 3)
            for _, method, path, body in life[: 1 if number else 2]:
                self.crowd.ask(0, method, path, body)

    def take_pictures(self, page: Page, folder: Path) -> None:
        """All well, and with a few peers dead."""
        folder.mkdir(parents=True, exist_ok=True)
        page.picture(folder / "well.png")
        self.create_volumes()
        doomed = sorted(set(self.alive()) - self.feeders() - {self.host})
        if doomed:
            self.crowd.kill(self.rng.sample(doomed, min(len(doomed), 8)))
            page.find(".finding", "PEER_OFFLINE")
        for name, shown in PAGES.items():
            began = time.monotonic()
            page.click("header nav a", name.title())
            page.find(shown)
            self.note(**{f"{name}_page_s": time.monotonic() - began})
            page.picture(folder / f"{name}-phone-dark.png", browser.PHONE, "dark")
            page.picture(folder / f"{name}.png")


def write_docs(found: dict[str, Any]) -> None:
    names = {
        "cores_without": "cores of all daemons, unwatched",
        "cores_with": "watched",
        "more_percent": f"more, % (goal: below {GOAL_PERCENT:g})",
        "median_peer_added_ms_per_interval": "a scrape costs the median peer, ms",
    }
    rows = [
        ["", f"{found['peers']} peers"],
        *([text, f"{found[name]:.3g}"] for name, text in names.items()),
    ]
    facts = [
        f"A pool at rest, without and with an open dashboard in Chromium and a scrape of each peer every {INTERVAL_S:g} s, sent as Prometheus sends it.",
        f"Median of {ROUNDS} alternating rounds ({', '.join(map(str, found['more_percent_each']))} %).",
    ]
    repeat = f"observe --peers {found['peers']}"
    report.write_section("observe", "Being watched", facts, report.markdown(rows), repeat=repeat)


def parse(words: list[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="bench observe", description=__doc__)
    parser.add_argument("--peers", type=int, default=30, help="how many (default: %(default)s)")
    parser.add_argument(
        "--intervals",
        type=arguments.count,
        default=1,
        help="length of a round, in scrape intervals (default: %(default)s)",
    )
    parser.add_argument(
        "--settle",
        type=arguments.positive,
        default=AFTER_FORMING_S,
        help="seconds between forming the pool and measuring (default: %(default)s)",
    )
    parser.add_argument(
        "--pictures", type=Path, help="save pictures of the dashboard in this folder"
    )
    parser.add_argument(
        "--volumes",
        type=arguments.count,
        default=3,
        help="made for the pictures, after measuring (default: %(default)s)",
    )
    parser.add_argument("--folder", type=Path, help="where the daemons' folders go")
    parser.set_defaults(seed=1)
    arguments.output(parser)
    options = parser.parse_args(words)
    if options.peers < 3:
        parser.error("--peers: 3 or more")
    return options


def main(words: list[str]) -> int:
    options = parse(words)
    no_browser = None if browser.DRIVER.exists() else "needs chromium-driver: ./dev setup, as root"
    if reason := crowd.why_not(options.peers) or no_browser:
        print(f"bench observe: {reason}", file=sys.stderr)
        return 2
    try:
        with ended_by_signals(), contextlib.ExitStack() as stack:
            temporary = tempfile.TemporaryDirectory(prefix="gd2-peers-", dir=options.folder)
            folder = Path(stack.enter_context(temporary))
            stack.enter_context(traces.noted(folder, crowd.limits(options.peers)))
            pool = Watched(stack.enter_context(Crowd(options.peers, folder / "p")), options)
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
