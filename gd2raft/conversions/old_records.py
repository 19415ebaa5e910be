"""Lists the records that a conversion examines."""

import contextlib
from collections.abc import Iterator

from gd2raft.core import model


def readable[R: model.Record](
    view: model.View, prefix: str, type_: type[R]
) -> Iterator[tuple[str, R]]:
    """Yield keys with their records. Neither a guard key nor a damaged record may stop a daemon."""
    for key, item in view.reader.list(prefix):
        with contextlib.suppress(model.BadRecord):
            yield key, model.load(key, item.value, type_)
