"""The manual's site builds without a warning, and works in a browser that has no network."""

import subprocess

import pytest
from docs_console import ROOT, blocks

from bench.common.browser import Page, open_page
from bench.rig.waiting import wait_for

pytestmark = [pytest.mark.system, pytest.mark.timeout(600)]

SITE = ROOT / "dist/site"
FIRST_RESULT = ".md-search-result__item:first-child > a"
# Neighbours have different answers, so the result of the previous search cannot pass for the next.
ANSWERS = {
    "a disk died": "replace",
    "the volume is full": "full",
    "add a server": "pool",
    "requirements": "planning",
    "a server died": "replace",
    "No space left on device": "full",
    "Stale file handle": "known-issues",
    "hard drive failed": "replace",
    "how do I upgrade": "upgrade",
    "server is dead": "replace",
    "how to upgrade": "upgrade",
}


def test_the_site_works_without_a_network() -> None:
    built = subprocess.run([ROOT / "dev", "docs", "--site"], capture_output=True, text=True)
    assert built.returncode == 0, built.stderr
    with open_page() as page:
        check_search(page)
        check_copy_buttons(page)
        check_colour_switch(page)
        check_diagrams(page)
        # The browser resolves no host names, so it would log any use of the network as an error.
        assert page.browser.get_log("browser") == []


def check_search(page: Page) -> None:
    """The first result answers each common question."""
    page.browser.get((SITE / "index.html").as_uri())
    page.click("[name=query]")
    page.find(".md-search-result__meta", "Type to start")
    for question, name in ANSWERS.items():
        page.type("query", question)
        page.find(f"{FIRST_RESULT}[href*='/{name}.html']")
    page.click(FIRST_RESULT)
    page.find(".md-content h1", "Upgrade gd2raft")


def check_copy_buttons(page: Page) -> None:
    """A button copies the commands of its block, without prompts and output."""
    page.browser.get((SITE / "docs/quickstart.html").as_uri())
    page.run(
        "document.addEventListener('copy', () => window.copied = document.activeElement.value)"
    )
    page.click("button[data-clipboard-target]")
    first = blocks(ROOT / "docs/quickstart.md")[0]
    assert page.run("return window.copied") == "\n".join(step.command for step in first.steps)


def check_colour_switch(page: Page) -> None:
    for title, scheme in (
        ("Switch to light colours", "default"),
        ("Switch to dark colours", "slate"),
    ):
        page.click(f"label[title='{title}']:not([hidden])")
        page.find(f"body[data-md-color-scheme={scheme}]")


def check_diagrams(page: Page) -> None:
    is_drawn = "return document.querySelector('article img').naturalWidth > 0"
    for name in ("architecture", "many-peers", "transactions"):
        page.browser.get((SITE / f"docs/design/{name}.html").as_uri())
        wait_for(f"the diagram of {name} is drawn", lambda: page.run(is_drawn))
