"""Text files saved by Windows, editors or web pages are read as intended."""

from pathlib import Path

import pytest

from gd2raft.config import Config, ConfigError, load

pytestmark = pytest.mark.fast

TOML = '# café\nzone = "köln"\nloglevel = "warn"\n'


def loaded(path: Path, data: bytes) -> Config:
    path.write_bytes(data)
    return load(["--config", str(path)])[0]


@pytest.mark.parametrize(
    "data",
    [
        TOML.encode(),
        TOML.encode("utf-8-sig"),
        TOML.encode("utf-16"),
        TOML.replace("\n", "\r\n").encode("utf-8-sig"),
        TOML.replace(" = ", "\xa0= ").encode(),
    ],
)
def test_a_configuration_is_read_however_it_was_saved(tmp_path: Path, data: bytes) -> None:
    config = loaded(tmp_path / "gd2raft.toml", data)
    assert (config.zone, config.loglevel) == ("köln", "WARNING")


def test_undecodable_characters_are_refused_with_their_line(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"gd2raft\.toml is not UTF-8 in line 2: save it as"):
        loaded(tmp_path / "gd2raft.toml", b"# caf\xc3\xa9\n" + 'zone = "köln"'.encode("latin-1"))


def test_glusterd2s_log_levels_map_to_ours(tmp_path: Path) -> None:
    for given, meant in {"WARN": "WARNING", "panic": "ERROR", "Info": "INFO"}.items():
        text = f'loglevel = "{given}"'
        assert loaded(tmp_path / "a.toml", text.encode()).loglevel == meant
    with pytest.raises(ConfigError, match="must be one of DEBUG"):
        loaded(tmp_path / "a.toml", b'loglevel = "loud"')


def test_the_former_join_guard_is_accepted_in_both_spellings(tmp_path: Path) -> None:
    for key in ("join-needs-token", "joinneedstoken"):
        assert loaded(tmp_path / "a.toml", f"{key} = true".encode()).joinsecretfile == ""
        assert load([f"--{key}", "true"])[1] == [f"flag --{key} has no effect in gd2raft"]
