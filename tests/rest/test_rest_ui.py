"""The dashboard: who gets a session, what a session permits, and what a browser may do."""

import re

import pytest
from rest_kit import SECRET, HttpAnswer, Rest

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


def test_every_page_of_the_manual_that_the_dashboard_links_to_is_served(rest):
    scripts = b"".join(file.body for file in files.files().values()).decode()
    pages = set(re.findall(r'"(docs/[\w/-]+\.md)', scripts))
    assert len(pages) > 5
    for page in pages:
        answer = rest.get(f"/ui/manual?page={page}")
        assert answer.status == 200 and b"# " in answer.body, page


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
