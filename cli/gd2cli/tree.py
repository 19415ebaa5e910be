"""The click command tree, which lists each command and the module that implements it.

A command's module is imported only to run it or show its help, which keeps `gd2 --help` fast.
"""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from typing import TYPE_CHECKING, Any, NamedTuple

import click

from gd2cli.problems import BROKEN_PIPE, Problem
from gd2cli.words import Parsed, WordError, encodable, parse, suggestion, words_of

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem

    from gd2cli.spec import Spec

EPILOG = "Global options (gd2 --help) can be given here too. `--` ends options and words."


class Leaf(NamedTuple):
    """A command. `place` is MODULE:KEY, where KEY is its name in the module's COMMANDS table."""

    place: str
    short: str


class Branch(NamedTuple):
    short: str
    leaves: dict[str, Leaf]
    aliases: dict[str, str] = {}


TREE = {
    "peer": Branch(
        "The peers of the pool.",
        {
            "probe": Leaf("peer_commands:probe", "Let a peer join the pool (also: add)."),
            "invite": Leaf("peer_commands:invite", "Print a token for a new machine."),
            "join": Leaf("peer_commands:join", "Typed on the new machine: join by its token."),
            "detach": Leaf("peer_commands:detach", "Let a peer leave the pool (also: remove)."),
            "replace": Leaf(
                "peer_commands:replace", "Let a fresh daemon take the place of a lost peer."
            ),
            "edit": Leaf("peer_commands:edit", "Change its address or zone."),
            "status": Leaf("peer_commands:status", "How many are online, and who is not."),
            "list": Leaf("peer_commands:list", "All peers."),
        },
        {"add": "probe", "remove": "detach"},
    ),
    "pool": Branch("The pool.", {"list": Leaf("peer_commands:list", "All peers, as peer list.")}),
    "volume": Branch(
        "Volumes: create, start, look, change.",
        {
            "create": Leaf("volume_commands:create", "Create a volume from bricks, or by size."),
            "clone": Leaf(
                "volume_commands:clone", "Make a volume with what another one has at this moment."
            ),
            "start": Leaf("volume_commands:start", "Start a volume."),
            "stop": Leaf("volume_commands:stop", "Stop a volume."),
            "delete": Leaf("volume_commands:delete", "Delete a stopped volume."),
            "info": Leaf("volume_commands:info", "What volumes are made of."),
            "list": Leaf("volume_commands:list", "Names of all volumes."),
            "status": Leaf("volume_commands:status", "Which bricks are online."),
            "replace-brick": Leaf(
                "repair_commands:replace-brick", "Put an empty brick in the place of another."
            ),
            "reset-brick": Leaf(
                "repair_commands:reset-brick",
                "Take a brick away to work on its disk, and bring it back.",
            ),
            "add-brick": Leaf(
                "brick_commands:add-brick", "Add bricks to a volume, or a size (also: expand)."
            ),
            "remove-brick": Leaf("brick_commands:remove-brick", "Take bricks out of a volume."),
            "rebalance": Leaf(
                "brick_commands:rebalance", "Move files to where the layout wants them."
            ),
            "heal": Leaf(
                "heal_commands:heal", "What waits to be healed; begin to heal; settle split-brain."
            ),
            "profile": Leaf("inspect_commands:profile", "Count calls and latencies on the bricks."),
            "top": Leaf("inspect_commands:top", "The busiest files of each brick."),
            "statedump": Leaf(
                "inspect_commands:statedump", "Let processes write down their state."
            ),
            "clear-locks": Leaf("upkeep_commands:clear-locks", "Give up locks on a path."),
            "log": Leaf("upkeep_commands:log", "Let bricks begin new logs."),
            "barrier": Leaf(
                "inspect_commands:barrier", "Hold back acknowledgements of the bricks."
            ),
            "bitrot": Leaf("bitrot_commands:bitrot", "Sign files, and find those that went bad."),
            "quota": Leaf("quota_commands:quota", "Limits of directories."),
            "inode-quota": Leaf("quota_commands:inode-quota", "Count files and directories too."),
            "tls": Leaf("tls_commands:tls", "Encrypt what clients and bricks say."),
            "rekey": Leaf("tls_commands:rekey-volume", "A password that no former peer knows."),
            "set": Leaf("option_commands:set", "Set options."),
            "get": Leaf("option_commands:get", "Show options."),
            "reset": Leaf("option_commands:reset", "Give options their defaults again."),
            "group": Leaf("option_commands:group", "Groups of options that are set at once."),
        },
        {"expand": "add-brick"},
    ),
    "device": Branch(
        "Disks and folders for volumes by size.",
        {
            "add": Leaf("device_commands:add", "Add a disk or a folder of a peer."),
            "list": Leaf("device_commands:list", "All devices, and what is free."),
            "info": Leaf("device_commands:info", "A device and its bricks."),
            "remove": Leaf("device_commands:remove", "Remove a device without bricks."),
            "set": Leaf(
                "device_commands:set", "online, offline or failed (moves its bricks away)."
            ),
            "resync": Leaf("device_commands:resync", "Look again how large it is."),
            "tags": Leaf("device_commands:tags", "Change its tags."),
        },
    ),
    "job": Branch(
        "Long work: rebalance, remove-brick.",
        {
            "list": Leaf("brick_commands:list", "The latest of each volume."),
            "show": Leaf("brick_commands:show", "How far one is."),
        },
    ),
    "transaction": Branch(
        "Commands that hang, or could not be undone.",
        {
            "list": Leaf("transaction_commands:list", "Commands that haven't ended."),
            "show": Leaf("transaction_commands:show", "Where one is, and what went wrong."),
            "resume": Leaf("transaction_commands:resume", "Try again to undo a stuck one."),
            "abort": Leaf(
                "transaction_commands:abort", "Free its locks without waiting for dead peers."
            ),
            "forget": Leaf(
                "transaction_commands:forget", "Give up what an ended one left to be undone."
            ),
        },
    ),
    "webhook": Branch(
        "URLs that events are sent to.",
        {
            "add": Leaf("webhook_commands:add", "Send events to a URL."),
            "remove": Leaf("webhook_commands:remove", "Send nothing to it any more."),
            "list": Leaf("webhook_commands:list", "All of them."),
            "test": Leaf("webhook_commands:test", "Send a test event."),
        },
    ),
    "user": Branch(
        "Who may do what.",
        {
            "add": Leaf("user_commands:add", "Give somebody a role and a secret."),
            "list": Leaf("user_commands:list", "All of them."),
            "renew": Leaf("user_commands:renew", "Give a user another secret."),
            "remove": Leaf("user_commands:remove", "Take it all away."),
        },
    ),
    "client": Branch(
        "Machines that mount volumes.",
        {
            "certificate": Leaf("tls_commands:certificate", "Files for volumes that talk TLS."),
            "rekey": Leaf("tls_commands:rekey-clients", "Replace the files of all machines."),
        },
    ),
    "cluster": Branch(
        "The state store below it all.",
        {
            "status": Leaf(
                "cluster_commands:status", "Quorum, leader, roles: when something is wrong."
            ),
            "openapi": Leaf("cluster_commands:openapi", "What REST offers, as OpenAPI."),
            "voters": Leaf("cluster_commands:voters", "How many peers vote, and who."),
            "upgrade": Leaf(
                "upgrade_commands:upgrade", "Versions of all peers; hold or finish an upgrade."
            ),
            "set": Leaf("option_commands:set-pool", "Set options of the whole pool."),
            "rekey": Leaf("tls_commands:rekey-pool", "Change the pool's secret."),
            "export": Leaf("recovery_commands:export", "The pool's state in a file."),
            "verify": Leaf("recovery_commands:verify", "Check such a file."),
            "restore": Leaf("recovery_commands:restore", "A new pool of one from such a file."),
            "recover": Leaf(
                "recovery_commands:recover", "Go on after the quorum is lost for good."
            ),
        },
    ),
    "takeover": Branch(
        "From glusterd to gd2raft, and back.",
        {
            "check": Leaf("takeover_commands:check", "What stands against it, if anything does."),
            "run": Leaf("takeover_commands:run", "Take this peer over."),
            "status": Leaf("takeover_commands:status", "Which peers are over."),
            "finish": Leaf("takeover_commands:finish", "Give up the way back."),
            "undo": Leaf("takeover_commands:undo", "Give this peer back to glusterd."),
        },
    ),
}
ALONE = {
    "health": Leaf("health_commands:health", "What is wrong, and what to do, on one screen."),
    "events": Leaf("event_commands:events", "What changed, when, and who did it."),
}
"""Top-level commands that have no subcommands."""

FOREIGN = Branch("Commands of another package.", {})


class WordsCommand(click.Command):
    """A command whose arguments are parsed by gd2cli.words instead of click."""

    def __init__(self, name: str, what: str, spec: Spec) -> None:
        super().__init__(name, help=spec.help, epilog=EPILOG, add_help_option=False)
        self.what = what
        self.spec = spec

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        before_end = args[: args.index("--")] if "--" in args else args
        # Parsing is resilient during shell completion.
        if not ctx.resilient_parsing and ("--help" in before_end or "-h" in before_end):
            click.echo(ctx.get_help())
            ctx.exit()
        ctx.args = list(args)
        return []

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Complete the command's keywords that have not been typed yet.

        Volume and brick names are not completed, so that Tab never waits for a daemon.
        """
        from click.shell_completion import CompletionItem

        dashes = "--" if incomplete.startswith("-") else ""
        spelt = [
            *words_of(self.spec.grammar.usage),
            *(w.name for w in self.spec.grammar.words if dashes and w.name),
        ]
        possible = dict.fromkeys(f"{dashes}{word}" for word in spelt)
        return [
            CompletionItem(word)
            for word in possible
            if word.startswith(incomplete) and word not in ctx.args
        ]

    def collect_usage_pieces(self, ctx: click.Context) -> list[str]:
        return [self.spec.grammar.usage]

    def invoke(self, ctx: click.Context) -> Any:
        try:
            words = parse(self.spec.grammar, ctx.args)
            self.run(ctx, words)
        except WordError as error:
            hint = f" ({error.hint})" if error.hint else ""
            raise click.UsageError(f"{error.message}{hint}", ctx) from None
        except BrokenPipeError:  # click would call sys.exit here.
            raise click.exceptions.Exit(BROKEN_PIPE) from None

    def run(self, ctx: click.Context, words: Parsed) -> None:
        from gd2cli.session import Session

        try:
            with Session(ctx.obj(), self.what) as session:
                self.spec.run(session, words)
        except Problem as problem:
            problem.what = self.what
            raise


class LazyGroup(click.Group):
    """The `gd2` command itself (if `branch` is None) or one of its command groups.

    Like gluster, it accepts unambiguous prefixes, as in `vol info`.
    """

    def __init__(self, name: str, branch: Branch | None = None, **settings: Any) -> None:
        super().__init__(name, **settings)
        self.branch = branch
        self.own: Mapping[str, Branch | Leaf] = branch.leaves if branch else {**TREE, **ALONE}

    def choices(self) -> dict[str, str]:
        """Return the short help of each built-in command, by name."""
        return {name: found.short for name, found in self.own.items()}

    def aliases(self) -> dict[str, str]:
        return self.branch.aliases if self.branch else {}

    def others(self) -> dict[str, str]:
        """Return the short help of each extension command, by name."""
        from gd2cli import plugins

        if self.branch is None:
            return {name: FOREIGN.short for name in plugins.found() if name not in self.own}
        theirs = plugins.found().get(self.name or "", {})
        return {
            word: plugins.short(entry) for word, entry in theirs.items() if word not in self.own
        }

    def load(self, name: str) -> click.Command:
        """Load a command that is listed in `choices` or `others`."""
        found = self.own.get(name, None if self.branch else FOREIGN)
        if isinstance(found, Branch):
            return LazyGroup(name, found, help=found.short, epilog=EPILOG)
        what = f"{self.name} {name}" if self.branch else name
        if found is None:
            from gd2cli import plugins

            return WordsCommand(name, what, plugins.load(plugins.found()[self.name or ""][name]))
        module, _, key = found.place.partition(":")
        return WordsCommand(name, what, import_module(f"gd2cli.{module}").COMMANDS[key])

    def list_commands(self, ctx: click.Context) -> list[str]:
        return [*self.choices(), *self.others()]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        name = self.aliases().get(cmd_name, cmd_name)
        return self.load(name) if name in self.own or name in self.others() else None

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        given = args[0]
        if given == "help":
            click.echo(ctx.get_help())
            ctx.exit()
        if not encodable(given):
            raise click.UsageError(f"{given!r} is not valid UTF-8", ctx)
        known = [*self.choices(), *self.aliases()]
        if not any(name.startswith(given) for name in known):
            known += self.others()
        possible = [given] if given in known else [name for name in known if name.startswith(given)]
        if len(possible) != 1:
            hint = "it could be " + ", ".join(possible) if possible else suggestion(given, known)
            raise click.UsageError(
                f"{'ambiguous' if possible else 'unknown'} command {given!r} ({hint})", ctx
            )
        return possible[0], self.get_command(ctx, possible[0]), args[1:]

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        with formatter.section("Commands"):
            formatter.write_dl([*self.choices().items(), *self.others().items()])
