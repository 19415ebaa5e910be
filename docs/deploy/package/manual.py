"""Generate man pages and shell completion from `gd2`'s command tree and the daemon's key table.

There is one page for `gd2`, one for each command group, and one for the daemon. This module runs
when a wheel is built and is not installed. It must not name any command or configuration key.
"""

import re

import click
from click.shell_completion import BashComplete, FishComplete, ZshComplete

from gd2cli import main
from gd2cli.tree import WordsCommand
from gd2raft import __version__, config

COMPLETIONS = {
    "bash-completion/completions/gd2": BashComplete,
    "zsh/site-functions/_gd2": ZshComplete,
    "fish/vendor_completions.d/gd2.fish": FishComplete,
}
COMPLETE_VARIABLE = "_GD2_COMPLETE"
"""The variable that click uses. When it is set, `gd2` answers the completion scripts."""
DAEMON_STATUS = (
    "0 after a normal stop, 1 if the daemon could not start or its disk failed, and 2 for a "
    "usage or configuration error."
)


def files() -> dict[str, str]:
    """Return the text of every generated file, by its path below the prefix's share/."""
    tree = main.command()
    found = {f"man/man1/{name}.1": page for name, page in pages(tree).items()}
    found["man/man8/gd2raft.8"] = daemon_page()
    found["man/man8/gd2raft-glusterd.8"] = entry_point_page()
    for path, kind in COMPLETIONS.items():
        made = kind(tree, {}, "gd2", COMPLETE_VARIABLE)
        # Avoid source(), which checks the bash version of the build machine.
        found[path] = made.source_template % made.source_vars()
    return found


def pages(tree: click.Group) -> dict[str, str]:
    """Return the man pages of `gd2` and of each top-level command, by page name."""
    context = click.Context(tree, info_name="gd2")
    children = {
        name: child
        for name in tree.list_commands(context)
        if (child := tree.get_command(context, name)) is not None
    }
    found = {"gd2": root_page(tree, children)}
    for name, child in children.items():
        found[f"gd2-{name}"] = (
            group_page(name, child) if isinstance(child, click.Group) else command_page(name, child)
        )
    return found


def root_page(tree: click.Group, children: dict[str, click.Command]) -> str:
    first, _, rest = (tree.help or "").partition("\n")
    listed = [
        (f"gd2 {name}", child.get_short_help_str(limit=200)) for name, child in children.items()
    ]
    options = [
        record
        for parameter in tree.params
        if (record := parameter.get_help_record(click.Context(tree))) is not None
    ]
    also = [f"gd2-{name}(1)" for name in children]
    return page(
        "gd2", 1, first_sentence(tree), "gd2 [OPTION...] COMMAND [WORD...]",
        {"DESCRIPTION": paragraphs(first + "\n" + rest), "COMMANDS": table(listed), "OPTIONS": table(options), "SEE ALSO": text(", ".join([*also, "gd2raft(8)"]))},
    )  # fmt: skip


def group_page(name: str, group: click.Group) -> str:
    context = click.Context(group, info_name=f"gd2 {name}")
    commands = [
        (word, child)
        for word in group.list_commands(context)
        if (child := group.get_command(context, word)) is not None
    ]
    body = "".join(
        f".SS {text(word)}{synopsis(usage(f'gd2 {name} {word}', child))}{description(child)}"
        for word, child in commands
    )
    sections = {
        "COMMANDS": body,
        "SEE ALSO": text("gd2(1) for the global options and exit codes, gd2raft(8)"),
    }
    return page(f"gd2-{name}", 1, group.help or "", f"gd2 {name} COMMAND [WORD...]", sections)


def command_page(name: str, command: click.Command) -> str:
    sections = {
        "DESCRIPTION": description(command),
        "SEE ALSO": text("gd2(1), gd2raft(8)"),
    }
    return page(f"gd2-{name}", 1, first_sentence(command), usage(f"gd2 {name}", command), sections)


def daemon_page() -> str:
    keys = [(key, f"{what} [{config.default_of(key)}]") for key, what in config.HELP.items()]
    description = (
        "gd2raft is the management daemon of a GlusterFS pool. It runs in the foreground on "
        "every peer, in place of glusterd(8). SIGTERM and SIGINT stop it. Bricks and self-heal "
        "daemons keep running, and the daemon adopts them when it starts again. `gd2raft stop-processes` "
        "stops them, and gd2raft-shutdown.service runs that command at shutdown.\n\n"
        "`gd2raft check-extensions` names the extensions that must be reinstalled after an upgrade.\n\n"
        "`gd2raft container` takes the same flags and runs as process 1 of a container. It restarts "
        "the daemon after a crash, and SIGTERM stops the bricks too.\n\n"
        "Each configuration key can be set in FILE, which is in TOML format, or as a "
        "command-line flag. A flag overrides the file."
    )
    also = "gd2(1), glusterfsd(8). The manual begins at /usr/share/doc/gd2raft/README.md."
    return page(
        "gd2raft", 8, config.parser().description or "", "gd2raft [--config FILE] [--KEY VALUE "
        "...]",
        {"DESCRIPTION": paragraphs(description), "KEYS": table(keys), "EXIT STATUS": text(DAEMON_STATUS), "SEE ALSO": text(also)},
    )  # fmt: skip


def entry_point_page() -> str:
    description = (
        "gd2raft-glusterd starts gd2raft(8) with the command line of glusterd(8), for init scripts "
        "and containers. It reads glusterd.vol, moves to the background, and returns when the "
        "daemon serves requests. If /etc/gd2raft/gd2raft.toml exists, the daemon reads it too. "
        "Otherwise, it keeps its state in the directory gd2raft of glusterd's working directory.\n\n"
        "glusterd's other options are accepted, and the log lists them as having no effect."
    )
    options = [
        ("-N, --no-daemon", "Stay in the foreground."),
        ("--debug", "Stay in the foreground and log everything to standard error."),
        ("-p, --pid-file FILE", "Write the pid to FILE. The default is /run/glusterd.pid."),
        ("-f, --volfile FILE", "Read FILE in place of /etc/glusterfs/glusterd.vol."),
        ("-l, --log-file FILE", "Write the daemon's log to FILE."),
        ("-L, --log-level LEVEL", "Log at the level DEBUG, INFO, WARNING or ERROR."),
        ("--xlator-option management.OPTION=VALUE", "Override an option of the volfile."),
    ]
    sections = {
        "DESCRIPTION": paragraphs(description),
        "OPTIONS": table(options),
        "EXIT STATUS": text(
            "0 when the daemon is ready, 1 if it cannot start, and 2 for a usage or configuration error."
        ),
        "SEE ALSO": text("gd2raft(8), gd2(1)."),
    }
    what = "start gd2raft with glusterd's command line"
    return page("gd2raft-glusterd", 8, what, "gd2raft-glusterd [OPTION...]", sections)


def description(command: click.Command) -> str:
    """Format a command's help, followed by its options and examples."""
    assert isinstance(command, WordsCommand)
    examples = "".join(f"{text(line)}\n" for line in command.spec.examples)
    return (
        paragraphs(command.help or "")
        + table(command.options())
        + (f".PP\nExamples:\n.RS\n.EX\n{examples}.EE\n.RE\n" if examples else "")
    )


def first_sentence(command: click.Command) -> str:
    return re.split(r"(?<=[.:])\s", (command.help or "").strip(), maxsplit=1)[0].rstrip(".:")


def usage(words: str, command: click.Command) -> str:
    return " ".join([words, *command.collect_usage_pieces(click.Context(command))])


# roff


def page(name: str, section: int, what: str, words: str, sections: dict[str, str]) -> str:
    """Build a man page. Hyphenation and justification are off, so commands appear as typed."""
    head = (
        f'.TH "{text(name.upper())}" "{section}" "" "gd2raft {__version__}" "GlusterFS"\n.nh\n.ad '
        "l\n"
    )
    head += f".SH NAME\n{text(name)} \\- {text(what.rstrip('.'))}\n.SH SYNOPSIS{synopsis(words)}"
    return head + "".join(f".SH {title}\n{body.strip()}\n" for title, body in sections.items())


def synopsis(line: str) -> str:
    return f"\n{text(line)}\n"


def paragraphs(words: str) -> str:
    return "".join(
        f".PP\n{text(' '.join(part.split()))}\n" for part in re.split(r"\n\s*\n", words.strip())
    )


def table(rows: list[tuple[str, str]]) -> str:
    return "".join(f".TP\n.B {text(key)}\n{text(' '.join(what.split()))}\n" for key, what in rows)


def text(words: str) -> str:
    r"""Escape text so that roff prints it literally.

    >>> text(".a-b \\ 'c'")
    "\\&.a\\-b \\e 'c'"
    """
    escaped = words.replace("\\", "\\e").replace("-", "\\-").replace('"', "\\(dq")
    return f"\\&{escaped}" if escaped.startswith((".", "'")) else escaped
