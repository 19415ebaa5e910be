"""`bench options`: finds values that only glusterd accepts, or that make a volume unusable."""

import argparse
import re
import sys

from bench.options import in_use, values
from bench.rig import ours, theirs
from bench.rig.glusterd_rpc import GlusterdBroken, GlusterdRefused
from bench.rig.namespaces import why_not
from gd2raft.core.options.options import Option
from gd2volgen.tables import option_table


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="bench options", description=__doc__)
    parser.add_argument("part", choices=("glusterd", "use"))
    parser.add_argument("--only", default="", metavar="REGEX", help="options with such a name")
    asked = parser.parse_args(words)
    if why := why_not() or ours.why_not() or theirs.why_not():
        print(f"bench options: {why}", file=sys.stderr)
        return 2
    options = [
        option
        for option in option_table().options.values()
        if option.scope == "volume"
        and not option.set_by
        and not option.name.startswith("nfs.")
        and re.search(asked.only, option.name)
    ]
    if asked.part == "use":
        return 1 if use(options) else 0
    compare(options)
    return 0


def use(options: list[Option]) -> int:
    """Print the failures, and return their number."""
    tried = failed = 0
    with ours.Gd2raft(1) as pool:
        trials = in_use.Trials(pool)
        for option in options:
            if option.name in in_use.MEANT_TO_HINDER + in_use.NEED_MORE:
                continue
            for value in values.extremes(option):
                with trials.volume(option) as volume:
                    if trials.refusal(volume, option.name, value):
                        continue
                    tried += 1
                    if how := trials.failure(volume):
                        failed += 1
                        print(f"{option.name} {value}: {how}", flush=True)
    print(f"{tried} values in use, {failed} failures")
    return failed


def compare(options: list[Option]) -> None:
    """Prints where the two differ, with the reason of the one that refuses."""
    tried = stricter = laxer = 0
    with theirs.RealGlusterd(1, hooks=False) as glusterd, ours.Gd2raft(1) as pool:
        trials = in_use.Trials(pool)
        for option in options:
            with trials.volume(option) as volume:
                _create(glusterd, volume, option)
                for value in values.spellings(option):
                    tried += 1
                    why = trials.refusal(volume, option.name, value)
                    their_why = _refusal(glusterd, volume, option.name, value)
                    if why and not their_why:
                        stricter += 1
                        print(f"only glusterd takes {value}: {why}", flush=True)
                    elif their_why and not why:
                        laxer += 1
                        print(f"only gd2raft takes {option.name} {value}: {their_why}", flush=True)
                glusterd.delete(volume)
    print(f"{tried} values: only glusterd takes {stricter}, only gd2raft {laxer}")


def _create(glusterd: theirs.RealGlusterd, volume: str, option: Option) -> None:
    host, kind = glusterd.hosts[0], in_use.kind_of(option)
    (host.directory / volume).mkdir()
    shape = [str(word) for pair in in_use.SHAPES[kind].items() for word in pair]
    words = ["volume", "create", volume, *shape, *in_use.bricks(host, volume, kind), "force"]
    host.run(["gluster", "--mode=script", *words])
    for name, value in in_use.switches(option).items():
        _refusal(glusterd, volume, name, value)


def _refusal(pool: theirs.RealGlusterd, volume: str, name: str, value: str) -> str:
    try:
        pool.connection.set_many(volume, [(name, value)])
    except GlusterdRefused as error:
        return " ".join(str(error).split())
    except GlusterdBroken, OSError:
        pool.revive()
        return "glusterd crashes"
    return ""
