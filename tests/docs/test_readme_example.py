"""The README's example works when it is pasted into a shell, and leaves nothing behind."""

import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest
from docs_console import ROOT

from bench import clean, demo

README = ROOT / "README.md"
NET = "127.77.0"
WORDS_MAX = 1200


def example() -> str:
    return "".join(re.findall(r"<!-- example -->\n```sh\n(.*?)```", README.read_text(), re.S))


@pytest.mark.fast
def test_the_readme_stays_short() -> None:
    assert len(README.read_text().split()) < WORDS_MAX


@pytest.mark.real
@pytest.mark.skipif(not shutil.which("curl"), reason="the example needs curl")
@pytest.mark.timeout(300)
def test_the_example_creates_a_volume_and_outlives_its_leader() -> None:
    assert NET in example()
    script = example().replace(NET, f"127.{demo.free_net(3)}.0")
    place = Path(tempfile.mkdtemp(prefix="gd2-"))  # The path is short because it contains sockets.
    log = place / "output"
    try:
        with log.open("w") as output:
            done = subprocess.run(
                ["bash", "-e", "-c", script],
                cwd=ROOT,
                env=os.environ | {"TMPDIR": str(place), "no_proxy": "*"},
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=output,
                timeout=240,
            )
        text = log.read_text()
        assert done.returncode == 0, text
        before, _, after = text.partition("volume set: success")
        volume, status = first_object(before), first_object(after)
        killed = volume["subvols"][0]["bricks"][0]["peer-id"]
        assert volume["name"] == "data"
        assert status["term"] > 1 and status["leader"] not in ("", killed)
        assert not clean.processes_of(place)
        assert list(place.iterdir()) == [log]
    finally:
        clean.end_all(place)
        shutil.rmtree(place)


def first_object(text: str) -> dict:
    return json.JSONDecoder().raw_decode(text, text.index("{"))[0]
