"""The dashboard: who gets a session, what a session permits, and what a browser may do."""

import posixpath
import re

import pytest
from rest_kit import SECRET, HttpAnswer, Rest

from gd2raft.core import model
from gd2raft.core.findings import catalog
from gd2raft.core.plan import Unavailable
from gd2raft.core.security import logouts
from gd2raft.rest.ui import files, manual

pytestmark = pytest.mark.fast
SESSION = "/ui/session"


def log_in(rest: Rest, secret: str = SECRET.decode(), **headers: str) -> HttpAnswer:
    body = {"user": "gd2", "secret": secret}
    return rest.ask("POST", SESSION, body, token=None, headers=headers)


def cookie(rest: Rest) -> dict[str, str]:
    return {"Cookie": log_in(rest).headers["set-cookie"].partition(";")[0]}


def test_the_right_secret_gets_a_cookie_that_scripts_and_other_sites_cannot_use(rest):
    answer = log_in(rest)
    assert answer.status == 200 and answer.json["user"] == "gd2"
    assert {"HttpOnly", "SameSite=Strict"} <= set(answer.headers["set-cookie"].split("; "))
    headers = {"Cookie": answer.headers["set-cookie"].partition(";")[0]}
    assert rest.get("/v1/volumes", token=None, headers=headers).status == 200
    assert rest.get(SESSION, token=None, headers=headers).json["user"] == "gd2"
    assert rest.get(SESSION, token=None).json["user"] == ""


@pytest.mark.parametrize("secret", ["", "x", SECRET.decode()[:-1], "é"])
def test_a_wrong_secret_gets_no_cookie(rest, secret):
    answer = log_in(rest, secret)
    assert answer.status == 401 and "set-cookie" not in answer.headers


@pytest.mark.parametrize(
    "headers",
    [{"Origin": "http://evil.example"}, {"Origin": "null"}, {"Sec-Fetch-Site": "same-site"}],
)
def test_a_page_of_another_site_changes_nothing_through_a_logged_in_browser(rest, headers):
    session = cookie(rest)
    assert log_in(rest, **headers).status == 403
    answer = rest.ask("POST", "/v1/volumes", {}, token=None, headers=session | headers)
    assert answer.status == 403 and answer.error["fields"]["code"] == "other-site"


def test_a_session_ends_when_its_secret_changes(rest):
    session = cookie(rest)
    rest.api.secret = lambda: b"another" * 8
    assert rest.get("/v1/volumes", token=None, headers=session).status == 401


def test_a_logout_ends_that_session_and_no_other(rest):
    ended, other = cookie(rest), cookie(rest)
    answer = rest.ask("DELETE", SESSION, token=None, headers=ended)
    assert answer.status == 204 and "x-gluster-warning" not in answer.headers
    assert rest.ask("POST", "/v1/volumes", {}, token=None, headers=ended).status == 401
    assert rest.get(SESSION, token=None, headers=ended).json["user"] == ""
    for session in (other, cookie(rest)):
        assert rest.get("/v1/volumes", token=None, headers=session).status == 200


def test_a_logout_that_cannot_be_stored_removes_the_cookie_and_says_so(rest):
    async def without_quorum(*_):
        raise Unavailable("there is no quorum")

    rest.api.keep = without_quorum
    answer = rest.ask("DELETE", SESSION, token=None, headers=cookie(rest))
    assert answer.status == 204 and "Max-Age=0" in answer.headers["set-cookie"]
    assert re.search("stays valid for up to 12 h.*no quorum", answer.headers["x-gluster-warning"])


def test_a_logout_during_an_upgrade_says_that_old_peers_ignore_it(rest):
    rest.api.put(model.CLUSTER, model.Cluster(id=rest.api.cluster_id(), feature_level=11))
    session = cookie(rest)
    answer = rest.ask("DELETE", SESSION, token=None, headers=session)
    assert "upgrade is not finished" in answer.headers["x-gluster-warning"]
    assert rest.get("/v1/volumes", token=None, headers=session).status == 401


def test_the_record_of_logouts_is_bounded_and_revives_no_session():
    record, ended = logouts.Logouts(), [(1000 + number, f"id{number}") for number in range(250)]
    for expires, session_id in ended:
        record = record.including(expires, session_id, now=0)
    assert len(record.sessions) == logouts.REMEMBERED_MAX
    assert all(record.has_ended(*each) for each in ended)
    assert not record.has_ended(1249, "another")
    assert record.including(900_000, "late", now=800_000).sessions == ((900_000, "late"),)


def test_cookies_and_tokens_are_not_interchangeable(rest):
    value = cookie(rest)["Cookie"].partition("=")[2]
    assert rest.get("/v1/volumes", token=value).status == 401


def test_pages_load_nothing_from_elsewhere(rest):
    page = rest.get("/ui", token=None)
    assert page.status == 200 and "default-src 'none'" in page.headers["content-security-policy"]
    named = re.findall(r'(?:src|href)="([^"]+)"', page.body.decode())
    for path in named:  # the list grows during the loop
        file = rest.get(path, token=None)
        assert file.status == 200, path
        imported = [f"/ui/{name}" for name in re.findall(r'from "\./([\w.]+)"', file.body.decode())]
        named += set(imported) - set(named)
    assert rest.get("/ui/auth.py", token=None).status == 404


def test_every_link_into_the_manual_and_within_it_leads_to_a_page(rest):
    scripts = b"".join(file.body for file in files.files().values()).decode()
    links = [("a script", link) for link in re.findall(r'"(docs/[\w/-]+\.md[\w#-]*)"', scripts)]
    assert len(links) > 5
    links += [("a finding", f"docs/reference/health/{code}.md") for code in catalog()]
    anchors, broken = {}, []
    for source, link in links:  # The list grows during the loop.
        page, _, anchor = link.partition("#")
        if page not in anchors:
            answer = rest.get(f"/ui/manual?page={page}")
            text = answer.body.decode() if page.endswith(".md") else ""
            anchors[page] = anchors_in(text) if answer.status == 200 else set()
            links += [(page, target) for target in targets_in(page, text)]
        if anchor not in anchors[page]:
            broken.append((source, link))
    assert broken == [] and len(anchors) > 200


def anchors_in(text: str) -> set[str]:
    """Return the anchors that markdown.js gives a page, and "" for its top."""
    headings = re.findall(r"^#{1,6} (.+)", text, re.MULTILINE)
    return {"", *(re.sub(r"[^\w\- ]", "", each.lower()).replace(" ", "-") for each in headings)}


def targets_in(page: str, text: str) -> list[str]:
    """Return the pages and pictures that manual.js links to. It shows other targets as text."""
    found = []
    for picture, target in re.findall(r"(!?)\[[^]]*\]\((?!https?:)([^)\s]+)\)", text):
        file, _, anchor = target.partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(page), file)) if file else page
        if picture or path.endswith(".md"):
            found.append(f"{path}#{anchor}")
    return found


@pytest.mark.parametrize(
    "page",
    [
        "pyproject.toml",
        "docs/../README.md",
        "docs/%2e%2e/README.md",
        "/docs/README.md",
        "docs/no.md",
    ],
)
def test_nothing_but_the_manual_is_served_as_its_page(rest, page):
    assert rest.get(f"/ui/manual?page={page}").status == 404


def test_a_peer_without_the_manual_says_where_it_is(rest, monkeypatch, tmp_path):
    monkeypatch.setattr(manual, "ROOTS", (tmp_path,))
    answer = rest.get("/ui/manual")
    assert answer.status == 404 and "/usr/share/doc/gd2raft" in answer.error["fields"]["hint"]
