"""The parts of the CSI driver that need no gRPC: volume handles and the command's settings."""

import pytest

from gd2cli.csi import handles
from gd2cli.main import main

pytestmark = pytest.mark.fast


@pytest.mark.parametrize(
    "text", ["", "/v", "v/", "v//a", "v/csi/..", "v/./a", "-o", "a,b", "v/a\0", "v/" + "é" * 64]
)
def test_a_malformed_handle_is_refused(text: str) -> None:
    with pytest.raises(handles.BadHandle):
        handles.parse(text)


def test_only_a_directory_directly_below_csi_is_a_claim() -> None:
    texts = ["v", "csi/a", "v/csi", "v/csi/a", "v/csi/a/b", "v/a/csi/b"]
    assert [text for text in texts if handles.parse(text).is_claim] == ["v/csi/a"]


def test_every_name_gets_its_own_directory() -> None:
    names = ["..", "a/b", "a b", "x" * 127, "x" * 128, handles.of_claim("v", "..").parts[-1]]
    claims = {handles.of_claim("v", name) for name in names}
    assert len(claims) == len(names) and all(claim.is_claim for claim in claims)


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ("--kubelet-dir kubelet", "absolute path"),
        ("--endpoints a.invalid:1,b.invalid:2", "same port"),
        ("--endpoints http://a.invalid", "always uses HTTPS"),
    ],
)
def test_bad_settings_are_usage_errors(
    arguments: str, error: str, capsys: pytest.CaptureFixture[str]
) -> None:
    assert main(["csi", "serve", *arguments.split()]) == 2
    assert error in capsys.readouterr().err
