"""The manual's site builds without a warning, and works in a browser that has no network."""

from __future__ import annotations

import subprocess

import pytest
from docs_console import ROOT

from bench.common.browser import open_page

pytestmark = [pytest.mark.system, pytest.mark.timeout(600)]

FIRST_RESULT = ".md-search-result__item:first-child > a"
# Neighbours have different answers, so the result of the previous search cannot pass for the next.
ANSWERS = {
    "a disk died": "replace",
    "the volume is full": "full",
    "a server died": "replace",
    "No space left on device": "full",
    "Stale file handle": "known-issues",
    "hard drive failed": "replace",
    "how do I upgrade": "upgrade",
    "server is dead": "replace",
    "how to upgrade": "upgrade",
}


def test_the_first_result_of_a_search_answers_each_common_question() -> None:
    built = subprocess.run([ROOT / "dev", "docs", "--site"], capture_output=True, text=True)
    assert built.returncode == 0, built.stderr
    with open_page() as page:
        page.browser.get((ROOT / "dist/site/index.html").as_uri())
        page.click("[name=query]")
        page.find(".md-search-result__meta", "Type to start")
        for question, name in ANSWERS.items():
            page.type("query", question)
            page.find(f"{FIRST_RESULT}[href*='/operate/{name}.html']")
        page.click(FIRST_RESULT)
        page.find(".md-content h1", "Upgrade gd2raft")
        # The browser resolves no host names, so it would log any use of the network as an error.
        assert page.browser.get_log("browser") == []
