"""The applications of `bench integrity` notice a lost commit and damaged files."""

import io

import pytest

from bench.integrity.applications.programs import Programs
from bench.integrity.tree import read_tree
from bench.integrity.workload import APPLICATIONS


@pytest.mark.parametrize(
    "name",
    ["sqlite", "git", pytest.param("postgres", marks=[pytest.mark.system, pytest.mark.root])],
)
def test_an_application_passes_only_with_its_acknowledged_commits_intact(name, tmp_path):
    tmp_path.chmod(0o755)
    application = APPLICATIONS[name](str(tmp_path), io.StringIO(), Programs())
    application.populate()

    def commit_twice():
        try:
            assert application.change() and application.change(), application.errors
        finally:
            application.close()
        return read_tree(str(tmp_path))[0], application.promise

    (old, old_promise), (new, promise) = commit_twice(), commit_twice()
    assert application.faults(new, promise) == []
    assert application.faults(old, promise) == [f"{name} has lost the acknowledged commits [3, 4]"]
    assert application.faults(new, old_promise) == [f"{name} has the later commits [3, 4]"]
    grown = [p for p in new if p not in old or len(new[p].content) > len(old[p].content)]
    cut = {p: new[p]._replace(content=new[p].content[: len(new[p].content) // 2]) for p in grown}
    for damaged in (new | cut, {}):
        (fault,) = application.faults(damaged, promise)
        assert "fails its own check" in fault
