"""The click command tree, which lists each command and the module that implements it.

A command's module is imported only to run it or show its help, which keeps `gd2 --help` fast.
"""

from collections.abc import Mapping
from importlib import import_module
from typing import Any, NamedTuple

import click
lazy from click.shell_completion import CompletionItem

from gd2cli.problems import BROKEN_PIPE, Problem
from gd2cli.words import Parsed, WordError, encodable, parse, spelling, suggestion
lazy from gd2cli import plugins
lazy from gd2cli.completion import candidates, expects_file
lazy from gd2cli.dry_run import previewing
lazy from gd2cli.session import Session
lazy from gd2cli.settings import Settings
lazy from gd2cli.spec import Spec

EPILOG = (
    "Global options and the words accept-HARM (see gd2 --help) also apply. Arguments after `--` are never treated "
    "as options or keywords."
)


class Leaf(NamedTuple):
    """A command. `place` is MODULE:KEY, where KEY is its name in the module's COMMANDS table."""

    place: str
    short: str


class Branch(NamedTuple):
    short: str
    leaves: dict[str, Leaf]
    aliases: dict[str, str] = {}


SYNONYMS = {
    "ls": ("list",),
    "rm": ("delete", "remove", "detach"),
    "show": ("info", "status"),
    "new": ("create", "add"),
}
"""Words that are familiar from other programs, with the commands that a user may mean."""
TREE = {
    "peer": Branch(
        "Add, remove and list the peers of the pool.",
        {
            "probe": Leaf("peer_commands:probe", "Add a peer to the pool (also: add)."),
            "invite": Leaf("peer_commands:invite", "Print a join token for a new machine."),
            "join": Leaf(
                "peer_commands:join", "Join a pool with a token (run on the new machine)."
            ),
            "detach": Leaf("peer_commands:detach", "Remove a peer from the pool (also: remove)."),
            "replace": Leaf(
                "peer_commands:replace", "Replace a lost peer with a newly installed daemon."
            ),
            "edit": Leaf("peer_commands:edit", "Change the address or zone of a peer."),
            "ok-to-stop": Leaf(
                "maintenance_commands:ok-to-stop", "Check whether peers or a zone can be stopped."
            ),
            "maintenance": Leaf(
                "maintenance_commands:maintenance", "Take a peer or zone out of service, or back."
            ),
            "drain": Leaf("drain_commands:drain", "Move all bricks off peers, to retire them."),
            "status": Leaf("peer_commands:status", "Show which peers are online and offline."),
            "list": Leaf("peer_commands:list", "List all peers."),
            "disks": Leaf("disk_commands:disks", "Show the health of each brick's disks."),
        },
        {"add": "probe", "remove": "detach"},
    ),
    "zone": Branch(
        "Show the groups of peers that can fail together.",
        {"list": Leaf("zone_commands:list", "List the zones, and what the loss of each stops.")},
    ),
    "pool": Branch(
        "Commands for compatibility with `gluster pool`.",
        {"list": Leaf("peer_commands:list", "List all peers (same as peer list).")},
    ),
    "volume": Branch(
        "Create, start, inspect and change volumes.",
        {
            "create": Leaf("volume_commands:create", "Create a volume from bricks, or by size."),
            "clone": Leaf("volume_commands:clone", "Create a point-in-time copy of a volume."),
            "start": Leaf("volume_commands:start", "Start a volume."),
            "stop": Leaf("volume_commands:stop", "Stop a volume."),
            "delete": Leaf("volume_commands:delete", "Delete a stopped volume."),
            "info": Leaf("volume_commands:info", "Show the bricks and options of volumes."),
            "list": Leaf("volume_commands:list", "List the names of all volumes."),
            "status": Leaf("volume_commands:status", "Show which bricks are online."),
            "replace-brick": Leaf(
                "repair_commands:replace-brick", "Replace a brick with an empty one."
            ),
            "reset-brick": Leaf(
                "repair_commands:reset-brick",
                "Take a brick out of service, or bring it back.",
            ),
            "adopt-brick": Leaf(
                "repair_commands:adopt-brick", "Serve a brick from where its disk has moved."
            ),
            "restore-bricks": Leaf(
                "repair_commands:restore-bricks", "Find a volume's bricks after an old export."
            ),
            "isolate-brick": Leaf(
                "repair_commands:isolate-brick", "Make clients continue without a hung brick."
            ),
            "resize": Leaf("resize_commands:resize", "Grow a volume that was created by size."),
            "move": Leaf("resize_commands:move", "Move a volume to devices with other tags."),
            "add-brick": Leaf(
                "brick_commands:add-brick", "Add bricks or capacity to a volume (also: expand)."
            ),
            "remove-brick": Leaf("brick_commands:remove-brick", "Remove bricks from a volume."),
            "rebalance": Leaf("brick_commands:rebalance", "Redistribute files over the bricks."),
            "heal": Leaf(
                "heal_commands:heal", "Start or inspect self-heal, or resolve split-brain."
            ),
            "check": Leaf("check_commands:check", "Compare the bricks, and list what is damaged."),
            "repair": Leaf("check_commands:repair", "Repair the problems that a check has found."),
            "kept": Leaf("kept_commands:kept", "List, restore or purge what repairs have kept."),
            "diagnose": Leaf("diagnose_commands:diagnose", "Find out why a volume is slow."),
            "profile": Leaf(
                "inspect_commands:profile", "Record call counts and latencies on the bricks."
            ),
            "top": Leaf("inspect_commands:top", "Show the busiest files on each brick."),
            "statedump": Leaf(
                "inspect_commands:statedump", "Dump the internal state of a volume's processes."
            ),
            "clear-locks": Leaf("upkeep_commands:clear-locks", "Release the locks on a path."),
            "log": Leaf("upkeep_commands:log", "Rotate the log files of the bricks."),
            "barrier": Leaf(
                "inspect_commands:barrier",
                "Delay or resume the bricks' replies to fsync and unlink.",
            ),
            "bitrot": Leaf("bitrot_commands:bitrot", "Detect silent data corruption."),
            "quota": Leaf("quota_commands:quota", "Limit the size and file count of directories."),
            "inode-quota": Leaf(
                "quota_commands:inode-quota", "Enable counting of files and directories."
            ),
            "tls": Leaf("tls_commands:tls", "Encrypt traffic between clients and bricks."),
            "rekey": Leaf("tls_commands:rekey-volume", "Rotate the volume's internal password."),
            "mount-line": Leaf("defaults_commands:mount-line", "Print how to mount a volume."),
            "upgrade": Leaf(
                "defaults_commands:upgrade", "Give an older volume the safe defaults of a new one."
            ),
            "set": Leaf("option_commands:set", "Set volume options."),
            "get": Leaf("option_commands:get", "Show volume options."),
            "reset": Leaf("option_commands:reset", "Reset volume options to their defaults."),
            "group": Leaf("option_commands:group", "Manage named groups of volume options."),
        },
        {"expand": "add-brick"},
    ),
    "snapshot": Branch(
        "Take, mount, restore and schedule volume snapshots.",
        {
            "create": Leaf("snapshot_commands:create", "Take a snapshot of a volume."),
            "list": Leaf("snapshot_commands:list", "List snapshots."),
            "info": Leaf("snapshot_commands:info", "Show the details of snapshots."),
            "status": Leaf("snapshot_commands:status", "Show the bricks and storage of snapshots."),
            "activate": Leaf("snapshot_commands:activate", "Let clients read a snapshot."),
            "deactivate": Leaf("snapshot_commands:deactivate", "Stop serving a snapshot."),
            "clone": Leaf("snapshot_commands:clone", "Create a volume from a snapshot."),
            "restore": Leaf("snapshot_commands:restore", "Return a volume to a snapshot."),
            "delete": Leaf("snapshot_commands:delete", "Delete snapshots."),
            "config": Leaf("snapshot_commands:config", "Show or change limits and settings."),
            "schedule": Leaf("snapshot_commands:schedule", "Take snapshots regularly."),
        },
    ),
    "device": Branch(
        "Manage storage for volumes that are created by size.",
        {
            "add": Leaf("device_commands:add", "Add a disk or directory of a peer."),
            "list": Leaf("device_commands:list", "List devices and their free space."),
            "info": Leaf("device_commands:info", "Show a device and its bricks."),
            "remove": Leaf("device_commands:remove", "Remove a device without bricks."),
            "set": Leaf("device_commands:set", "Set a device to online, offline or failed."),
            "resync": Leaf("device_commands:resync", "Measure the size of a device again."),
            "adopt": Leaf("device_adopt_command:adopt", "Use a device where its disk has moved."),
            "tags": Leaf("device_commands:tags", "Change the tags of a device."),
        },
    ),
    "job": Branch(
        "Monitor rebalance and remove-brick jobs.",
        {
            "list": Leaf("brick_commands:list", "List the latest job of each volume."),
            "show": Leaf("brick_commands:show", "Show the progress of a job."),
        },
    ),
    "worker": Branch(
        "Show what the daemons do in the background.",
        {"list": Leaf("worker_commands:list", "List each peer's background tasks.")},
    ),
    "transaction": Branch(
        "Resolve commands that hang or could not be undone.",
        {
            "list": Leaf("transaction_commands:list", "List unfinished commands."),
            "show": Leaf("transaction_commands:show", "Show the phase and errors of a command."),
            "resume": Leaf("transaction_commands:resume", "Try again to undo a stuck command."),
            "abort": Leaf(
                "transaction_commands:abort",
                "Release a command's locks without waiting for dead peers.",
            ),
            "forget": Leaf(
                "transaction_commands:forget", "Cancel the remaining cleanup of a failed command."
            ),
        },
    ),
    "alert": Branch(
        "Notify people of problems by mail or chat.",
        {
            "add": Leaf("alert_commands:add", "Send alerts to a URL."),
            "remove": Leaf("alert_commands:remove", "Stop sending alerts to a receiver."),
            "list": Leaf("alert_commands:list", "List the receivers."),
            "test": Leaf("alert_commands:test", "Send a test message."),
            "heartbeat": Leaf("alert_commands:heartbeat", "Request a URL while all is well."),
        },
    ),
    "webhook": Branch(
        "Manage the URLs that events are sent to.",
        {
            "add": Leaf("webhook_commands:add", "Send events to a URL."),
            "remove": Leaf("webhook_commands:remove", "Stop sending events to a URL."),
            "list": Leaf("webhook_commands:list", "List all webhooks."),
            "test": Leaf("webhook_commands:test", "Send a test event."),
        },
    ),
    "user": Branch(
        "Manage users and their roles.",
        {
            "add": Leaf("user_commands:add", "Create a user with a role and a secret."),
            "set": Leaf("user_commands:set", "Change a user's role or volume."),
            "list": Leaf("user_commands:list", "List all users."),
            "renew": Leaf("user_commands:renew", "Issue a new secret for a user."),
            "remove": Leaf("user_commands:remove", "Remove a user."),
        },
    ),
    "token": Branch(
        "Manage API tokens for curl, Prometheus and other programs.",
        {
            "create": Leaf("token_commands:create", "Create an API token for a user."),
            "list": Leaf("token_commands:list", "List all API tokens."),
            "revoke": Leaf("token_commands:revoke", "Revoke an API token."),
        },
    ),
    "context": Branch(
        "Choose among the pools that `gd2 login` has saved.",
        {
            "list": Leaf("context_commands:list", "List the saved contexts."),
            "use": Leaf("context_commands:use", "Select the context for later commands."),
            "remove": Leaf("context_commands:remove", "Delete a context and its credentials."),
        },
    ),
    "client": Branch(
        "Admit and list client machines, and manage their certificates.",
        {
            "allow": Leaf("client_commands:allow", "Let machines mount the volumes."),
            "remove": Leaf("client_commands:remove", "Remove entries from a list of clients."),
            "list": Leaf("client_commands:list", "Show the mounts and the refused machines."),
            "certificate": Leaf(
                "tls_commands:certificate", "Create certificate files for a client machine."
            ),
            "rekey": Leaf(
                "tls_commands:rekey-clients", "Replace the certificates of all client machines."
            ),
        },
    ),
    "cluster": Branch(
        "Inspect, upgrade, back up and recover the pool's state.",
        {
            "status": Leaf(
                "cluster_commands:status", "Show the quorum, the leader and each peer's role."
            ),
            "openapi": Leaf(
                "cluster_commands:openapi", "Print the OpenAPI description of the REST API."
            ),
            "voters": Leaf("cluster_commands:voters", "Show the voters, or set their number."),
            "upgrade": Leaf(
                "upgrade_commands:upgrade", "Show peer versions, or hold or finish an upgrade."
            ),
            "set": Leaf("option_commands:set-pool", "Set pool-wide options."),
            "rekey": Leaf("tls_commands:rekey-pool", "Rotate the pool's secret."),
            "export": Leaf(
                "recovery_commands:export", "Write the pool's configuration to a backup file."
            ),
            "verify": Leaf("recovery_commands:verify", "Check a backup file that export wrote."),
            "restore": Leaf(
                "recovery_commands:restore", "Create a single-peer pool from an exported file."
            ),
            "recover": Leaf(
                "recovery_commands:recover", "Recover a pool that has permanently lost its quorum."
            ),
        },
    ),
    "georep": Branch(
        "Replicate volumes to a second site.",
        {
            "invite": Leaf(
                "georep_commands:invite", "Make a volume a secondary, and print a token."
            ),
            "create": Leaf(
                "georep_commands:create", "Replicate a volume, using the secondary's token."
            ),
            "status": Leaf("georep_commands:status", "Show the state and lag of sessions."),
            "start": Leaf("georep_commands:start", "Start a session."),
            "stop": Leaf("georep_commands:stop", "Stop a session."),
            "pause": Leaf("georep_commands:pause", "Suspend a session."),
            "resume": Leaf("georep_commands:resume", "Continue a paused session."),
            "config": Leaf("georep_commands:config", "List or change the settings of a session."),
            "unsent": Leaf("georep_commands:unsent", "List the changes that have not been sent."),
            "check": Leaf("georep_check_commands:check", "Compare a primary with its secondary."),
            "repair": Leaf("georep_check_commands:repair", "Make a secondary equal its primary."),
            "delete": Leaf("georep_commands:delete", "Delete a stopped session."),
            "revoke": Leaf("georep_commands:revoke", "Withdraw a primary's access to a secondary."),
            "failover": Leaf("georep_commands:failover", "Make the secondary the primary."),
            "failback": Leaf(
                "georep_commands:failback", "Make a former primary the primary again."
            ),
        },
    ),
    "share": Branch(
        "Share directories with Windows and other SMB clients.",
        {
            "setup": Leaf("share_commands:setup", "Serve SMB at a floating address."),
            "user": Leaf("share_commands:user", "Manage the users of shares."),
            "add": Leaf("share_commands:add", "Share a directory of a volume."),
            "set": Leaf("share_commands:set", "Change the settings of a share."),
            "group": Leaf("share_commands:group", "Manage the groups of share users."),
            "list": Leaf("share_commands:list", "List the shares."),
            "status": Leaf("share_commands:status", "Show addresses, peers and clients."),
            "remove": Leaf("share_commands:remove", "Stop sharing a directory."),
            "teardown": Leaf("share_commands:teardown", "Stop serving SMB."),
        },
    ),
    "csi": Branch(
        "Provide volumes to Kubernetes.",
        {"serve": Leaf("csi_commands:serve", "Run the CSI driver on a Kubernetes node.")},
    ),
    "takeover": Branch(
        "Switch from glusterd to gd2raft, or back.",
        {
            "check": Leaf(
                "takeover_commands:check", "Check whether anything prevents the takeover."
            ),
            "run": Leaf("takeover_commands:run", "Switch this peer from glusterd to gd2raft."),
            "status": Leaf("takeover_commands:status", "Show which peers have been taken over."),
            "finish": Leaf("takeover_commands:finish", "Make the takeover final."),
            "undo": Leaf("takeover_commands:undo", "Return this peer to glusterd."),
        },
    ),
}
ALONE = {
    "status": Leaf(
        "status_commands:status", "Show health, peers, volumes and space on one screen."
    ),
    "health": Leaf("health_commands:health", "Show problems in the pool and how to fix them."),
    "events": Leaf("event_commands:events", "Show what changed, when, and who changed it."),
    "audit": Leaf("audit_commands:audit", "Show who ran which command, and from where."),
    "usage": Leaf("usage_commands:usage", "Show each volume's space, growth, snapshots and check."),
    "spec": Leaf("apply_commands:spec", "Print the pool's configuration as a pool file."),
    "diff": Leaf("apply_commands:diff", "Show what applying a pool file would change."),
    "apply": Leaf("apply_commands:apply", "Make the pool match a pool file."),
    "support-bundle": Leaf(
        "support_commands:support-bundle", "Collect versions, health and logs into one archive."
    ),
    "login": Leaf("context_commands:login", "Save a pool's endpoints and your credentials."),
}
"""Top-level commands that have no subcommands."""

EVERYDAY = ("status", "health", "volume", "peer", "snapshot", "apply", "events")
"""The commands that `gd2 --help` lists first."""

FOREIGN = Branch("Commands from an extension package.", {})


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
        if expects_file(self.spec.grammar, ctx.args):
            return [CompletionItem(incomplete, type="file")]
        found = candidates(self.spec.grammar, ctx.args, incomplete, lambda: self.settings(ctx))
        return [CompletionItem(word) for word in found]

    def settings(self, ctx: click.Context) -> Settings:
        """Build the settings only now, because help and usage errors need no secret."""
        found: Settings = ctx.obj(ctx.find_root().params, self.spec.local)
        return found

    def options(self) -> list[tuple[str, str]]:
        """Return the spelling and the description of each keyword."""
        grammar = self.spec.grammar
        return [(spelling(grammar, word), word.help) for word in grammar.words]

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        if options := self.options():
            with formatter.section("Options"):
                formatter.write_dl(options)
        if self.spec.examples:
            with formatter.section("Examples"):
                formatter.write("".join(f"  {line}\n" for line in self.spec.examples))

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
        try:
            with Session(self.settings(ctx), self.what) as session:
                session.client.accepted.update(words.accepted)
                if not session.settings.dry_run:
                    self.spec.run(session, words)
                    return
                with previewing(session):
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
            return WordsCommand(name, what, plugins.load(plugins.found()[self.name or ""][name]))
        module, _, key = found.place.partition(":")
        return WordsCommand(name, what, import_module(f"gd2cli.commands.{module}").COMMANDS[key])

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
            hint = "it could be " + ", ".join(possible) if possible else self._suggest(ctx, given)
            raise click.UsageError(
                f"{'ambiguous' if possible else 'unknown'} command {given!r} ({hint})", ctx
            )
        return possible[0], self.get_command(ctx, possible[0]), args[1:]

    def _suggest(self, ctx: click.Context, given: str) -> str:
        """Return a hint for an unknown command. Aliases are not suggested."""
        names = self.list_commands(ctx)
        options = [name for parameter in self.params for name in parameter.opts]
        meant = [name for name in SYNONYMS.get(given, ()) if name in names]
        meant += [name for name in options if name == f"--{given}"]
        return f"did you mean {meant[0]!r}?" if meant else suggestion(given, names)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """List the commands before the options, and the everyday commands before the others."""
        commands = self.choices() | self.others()
        first = {} if self.branch else {name: commands.pop(name) for name in EVERYDAY}
        for title, rows in (("Everyday commands", first), ("Commands", commands)):
            if rows:
                with formatter.section(title):
                    formatter.write_dl(list(rows.items()))
        click.Command.format_options(self, ctx, formatter)
