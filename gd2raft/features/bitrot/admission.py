"""Warns about the changes that GlusterFS's scrubber takes for corruption."""

from collections.abc import Iterator

from gd2raft.core import model
from gd2raft.extension.admission import Admission
from gd2raft.features.bitrot.commands.enable import BitrotEnable
from gd2raft.features.bitrot.records import SIGNING, Signing


def cautions(view: model.View, request: BitrotEnable) -> Iterator[str]:
    yield (
        "the scrubber makes a file unreadable if a program only punches holes in it or allocates "
        "space, as a virtual machine with discard can; see the manual's page on bitrot detection"
    )
    signing = model.read(view.reader, SIGNING + request.volume, Signing)
    if signing and signing.interrupted:
        yield "it does the same to signed files that were changed while bitrot detection was off"


ADMISSION = Admission(requests=(BitrotEnable,), cautions=cautions)
