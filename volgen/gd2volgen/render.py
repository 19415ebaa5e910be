"""Render graphs as text, with one function for each kind of volfile.

The output depends only on the description and the tables. Options are sorted, so the same
description always gives the same bytes.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from functools import cache
from importlib import resources

lazy import jinja2

from gd2raft.core.options.options import is_on
from gd2raft.core.volumes.shared_storage import is_for_peers_only
from gd2volgen import graph
from gd2volgen.description import BrickDescription, Description
from gd2volgen.tables import option_table


@cache
def template() -> jinja2.Template:
    """Compile the template, with undefined names as errors and without HTML escaping."""
    source = resources.files("gd2volgen").joinpath("templates/volfile.j2").read_text()
    environment = jinja2.Environment(
        undefined=jinja2.StrictUndefined,
        autoescape=False,
        trim_blocks=True,
        keep_trailing_newline=True,
    )
    return environment.from_string(source)


def text_of(blocks: Sequence[graph.Block]) -> str:
    """Return the volfile text of a graph."""
    # Jinja's filters and its attribute look-ups are much slower than doing this here.
    rows = [
        (block.name, block.type, sorted(block.options.items()), " ".join(block.subvolumes))
        for block in blocks
    ]
    return template().render(blocks=rows)


def client_volfile(description: Description, trusted: bool) -> str:
    """Render the volfile with the key NAME.

    A `trusted` volfile includes the credentials, and is only for the peers' own processes.
    """
    return text_of(graph.client_graph(description, trusted))


def rebalance_volfile(description: Description) -> str:
    """Render the volfile with the key rebalance/NAME."""
    return text_of(graph.rebalance_graph(description))


def shd_volfile(
    description: Description,
    sets: Collection[int] | None = None,
    defaults: Mapping[int, Mapping[str, str]] | None = None,
) -> str:
    """Render the volfile with the key shd/NAME, for all sets or these. See also needs_shd.

    `defaults` has volume options for single sets, by number. The volume's own options win.
    """
    return text_of(graph.shd_graph(description, sets, defaults))


def snapd_volfile(description: Description) -> str:
    """Render the volfile with the key snapd/NAME. See also needs_snapd."""
    return text_of(graph.snapd_graph(description))


def brick_volfile(description: Description, brick: int | BrickDescription) -> str:
    """Render the volfile with the key NAME.HOST.PATH, where PATH has - in place of /.

    `brick` is the brick or its `index`. Raises KeyError if the volume has no such brick.
    """
    for subvol, own in description.bricks:
        if own is brick or own == brick or own.index == brick:
            return text_of(graph.brick_graph(description, subvol, own))
    raise KeyError(f"volume {description.name} has no brick {brick}")


def quota_client_volfile(description: Description, brick: BrickDescription) -> str:
    """Render the quota crawl's volfile, with the key client_per_brick/NAME.client.HOST.PATH.vol."""
    return text_of(graph.quota_client_graph(description, brick))


def quotad_volfile(descriptions: Sequence[Description]) -> str:
    """Render the volfile with the key gluster/quotad, for those volumes that have quota."""
    return text_of(graph.quotad_graph(_served(descriptions, needs_quotad)))


def bitd_volfile(descriptions: Sequence[Description]) -> str:
    """Render the volfile with the key gluster/bitd, for the bricks of the descriptions' peer."""
    return text_of(graph.bit_rot_graph("bitd", _served(descriptions, needs_bitd)))


def scrub_volfile(descriptions: Sequence[Description]) -> str:
    """Render the volfile with the key gluster/scrub, for the bricks of the descriptions' peer."""
    return text_of(graph.bit_rot_graph("scrub", _served(descriptions, needs_bitd)))


def needs_shd(description: Description) -> bool:
    """Return whether the volume has redundancy that self-heal can use."""
    return any(subvol.type != "distribute" for subvol in description.subvols)


def needs_rebalance(description: Description) -> bool:
    """Return whether files are distributed over more than one subvolume."""
    return (
        sum(
            len(subvol.bricks) if subvol.type == "distribute" else 1
            for subvol in description.subvols
        )
        > 1
    )


def needs_snapd(description: Description) -> bool:
    """Return whether the volume shows snapshots to users (USS) and has ever been started."""
    return _on(description, "features.uss") and description.state != "Created"


def needs_quotad(description: Description) -> bool:
    return _on(description, "features.quota") and description.state != "Created"


def needs_bitd(description: Description) -> bool:
    """Return whether the volume's bricks are signed and scrubbed."""
    return _on(description, "features.bitrot") and description.state != "Created"


def _served(
    descriptions: Sequence[Description], needs: Callable[[Description], bool]
) -> list[Description]:
    """Return the started volumes that need a service.

    If none is started, return the stopped ones, because glusterd leaves the service's file as is.
    """
    needing = [description for description in descriptions if needs(description)]
    return [description for description in needing if description.state == "Started"] or needing


def _on(description: Description, option: str) -> bool:
    return is_on(option_table(), description.options, option)


def brick_file_stem(host: str, path: str) -> str:
    """Return HOST.PATH as it appears in file names and volfile keys, with - in place of /."""
    return f"{host}.{path.strip('/').replace('/', '-')}"


def volume_volfiles(description: Description) -> dict[str, str]:
    """Return the text of each of the volume's volfiles, by file name."""
    name, files = description.name, common_volfiles(description)
    for subvol, brick in description.bricks:
        stem = brick_file_stem(brick.host, brick.path)
        files[f"{name}.{stem}.vol"] = text_of(graph.brick_graph(description, subvol, brick))
        if needs_quotad(description):
            files[f"{name}.client.{stem}.vol"] = quota_client_volfile(description, brick)
    return files


def common_volfiles(description: Description) -> dict[str, str]:
    """Return the text of the volume's volfiles that do not belong to one brick, by file name."""
    name = description.name
    files: dict[str, str] = {}
    if not is_for_peers_only(name):
        files[f"{name}.tcp-fuse.vol"] = client_volfile(description, False)
    files[f"trusted-{name}.tcp-fuse.vol"] = client_volfile(description, True)
    own: list[tuple[str, Callable[[Description], bool], Callable[[Description], str]]] = [
        (f"{name}-shd.vol", needs_shd, shd_volfile),
        (f"{name}-rebalance.vol", needs_rebalance, rebalance_volfile),
        (f"{name}-snapd.vol", needs_snapd, snapd_volfile),
    ]
    return files | {file: make(description) for file, needed, make in own if needed(description)}


def all_volfiles(descriptions: Sequence[Description]) -> dict[str, str]:
    """Return the text of all volfiles of these volumes, by glusterd's file names."""
    files: dict[str, str] = {}
    for description in descriptions:
        files |= volume_volfiles(description)
    if any(map(needs_quotad, descriptions)):
        files["quotad.vol"] = quotad_volfile(descriptions)
    for file, make in (("bitd-server.vol", bitd_volfile), ("scrub-server.vol", scrub_volfile)):
        text = make(descriptions)
        if text:
            files[file] = text
    return files
