"""The list of workarounds for GlusterFS matches the code."""

import tomllib
from pathlib import Path

import pytest

pytestmark = pytest.mark.fast
ROOT = Path(__file__).parents[2]


def test_every_fault_has_its_own_id_and_names_code_and_tests_that_exist() -> None:
    faults = tomllib.loads((ROOT / "docs/reference/glusterfs-faults.toml").read_text())["fault"]
    assert len({fault["id"] for fault in faults}) == len(faults)
    for fault in faults:
        assert fault.keys() - {"upstream", "test", "fixed"} == {"id", "symptom", "seen", "code"}
        assert fault["code"] or fault.get("fixed"), fault["id"]
        assert all((ROOT / path).exists() for path in fault["code"]), fault["id"]
        if "test" in fault:
            file, function = fault["test"].split("::")
            assert f"def {function}(" in (ROOT / file).read_text(), fault["id"]
