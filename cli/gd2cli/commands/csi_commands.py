"""gd2 csi serve. Its help must work without the libraries of the extra `csi`."""

import os
from pathlib import Path

from gd2cli.problems import USAGE, Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError
lazy from gd2cli.session import Session

KUBELET = "/var/lib/kubelet"
KUBELET_HELP = f"The kubelet's root directory. The default is {KUBELET}."


def serve(session: Session, words: Parsed) -> None:
    kubelet = Path(words.text("kubelet-dir") or KUBELET)
    peers = tuple(peer for peer in session.settings.endpoints if not peer.fallback)
    if not kubelet.is_absolute():
        raise WordError("--kubelet-dir must be an absolute path")
    if len({peer.port for peer in peers}) > 1:
        raise WordError("all endpoints must have the same port, because a mount can use only one")
    if any(peer.typed and peer.scheme == "http" for peer in peers):
        raise WordError("the driver always uses HTTPS, so no endpoint may begin with http://")
    if os.geteuid() != 0:
        raise Problem("the driver mounts volumes, so it must run as root", exit_code=USAGE)
    try:
        from gd2cli.csi import server
    except ModuleNotFoundError as error:
        hint = "install the gd2raft package, or in a checkout run: pip install '.[csi]'"
        message = f"the Python module {error.name} is missing"
        raise Problem(message, hint=hint, exit_code=USAGE) from None
    try:
        server.run(tuple(peer._replace(scheme="https") for peer in peers), kubelet)
    except OSError as error:
        raise Problem(f"cannot start: {error}", hint="check --kubelet-dir") from None


COMMANDS = {
    "serve": Spec(
        Grammar(
            "[--kubelet-dir DIRECTORY]",
            words=(Word("kubelet-dir", "text", flag_only=True, help=KUBELET_HELP),),
        ),
        "Run the Kubernetes CSI driver on this machine, as gd2raft-csi.service does.\n\n"
        "Name the pool's peers with --endpoints. The credentials come from a Kubernetes Secret.",
        serve,
        examples=("gd2 --endpoints node1,node2,node3 csi serve",),
        local=True,
    )
}
