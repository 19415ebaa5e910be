"""Every list comes in pages."""

import pytest
from rest_kit import PEER, Rest

from gd2raft.queries.kind import Answered


def pages(rest: Rest, path: str, limit: int):
    path = f"{path}?limit={limit}"
    while path:
        answer = rest.get(path)
        assert answer.status == 200, answer.body
        yield answer.json
        path = answer.headers.get("link", "").partition("<")[2].partition(">")[0]


def started(rest: Rest, name: str = "v1"):
    rest.create(name, f"/{name}/b1", f"/{name}/b2", f"/{name}/b3", replica=3, force=True)
    assert rest.ask("POST", f"/v1/volumes/{name}/start").status == 200


def test_every_route_that_reads_a_list_takes_a_limit(rest: Rest):
    lists = {}
    for path, route in rest.get("/openapi.json").json["paths"].items():
        content = route.get("get", {}).get("responses", {}).get("200", {}).get("content", {})
        if any(each["schema"].get("type") == "array" for each in content.values()):
            lists[path] = [p.get("name") for p in route["get"]["parameters"]]
    assert len(lists) > 20
    assert [path for path, names in lists.items() if "limit" not in names] == []


@pytest.mark.parametrize("path", ["/v1/volumes/v1/bricks", "/v1/health/codes", "/v1/users"])
def test_pages_keep_the_order_of_the_list(rest: Rest, path):
    started(rest)
    for name in ("cy", "al", "bo"):
        assert rest.ask("POST", "/v1/users", {"name": name, "role": "viewer"}).status == 201
    found = list(pages(rest, path, 2))
    assert len(found) > 1 and max(map(len, found)) == 2
    assert [item for page in found for item in page] == rest.get(path).json


@pytest.mark.parametrize("query", ["limit=0", "limit=x", "cursor=-1", "cursor=x"])
def test_an_invalid_page_is_refused(rest: Rest, query):
    assert rest.get(f"/v1/health/codes?{query}").status == 400


def test_each_page_of_health_has_the_overall_verdict(rest: Rest):
    started(rest)
    rest.api.pids = {PEER: 1}
    whole, found = rest.get("/v1/health").json["findings"], list(pages(rest, "/v1/health", 1))
    assert len(found) == len(whole) > 1 and not any(page["healthy"] for page in found)
    paged = [page["findings"][0] for page in found]
    assert [f["severity"] for f in paged] == [f["severity"] for f in whole]
    assert sorted(f["what"] for f in paged) == sorted(f["what"] for f in whole)


def test_no_entry_is_skipped_while_others_are_healed(rest: Rest):
    started(rest)
    paths = ["/a", "/café\nX-Header: 1", "/c", "/d", "/e"]
    entries = [{"path": path, "state": "heal-pending"} for path in paths]
    brick = {"brick": "node1:/v1/b1", "connected": True, "status": "", "entries": entries}
    rest.api.answers[PEER] = Answered(value={"bricks": [brick]})
    seen = []
    for (page,) in pages(rest, "/v1/volumes/v1/heal-info", 2):
        assert len(page["entries"]) <= 2
        seen += [entry["path"] for entry in page["entries"]]
        entries.remove(page["entries"][-1])
    assert sorted(seen) == sorted(paths)


def test_the_status_of_the_pool_has_its_peers_in_pages(rest: Rest):
    whole = rest.get("/v1/cluster/status").json
    found = list(pages(rest, "/v1/cluster/status", 1))
    assert [page["peers"] for page in found] == [[peer] for peer in whole["peers"]]
    assert [peer for page in found for peer in page["learners"]] == whole["learners"]
