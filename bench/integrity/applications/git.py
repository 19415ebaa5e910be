"""git, whose commits consist of new names: links, renames and deleted lock files."""

from pathlib import Path

from bench.integrity.applications.base import Application
from bench.integrity.applications.programs import Failed

SETTINGS = ("core.fsync=all", "maintenance.auto=false", "user.name=bench", "user.email=bench")
LOCKS = ("index.lock", "HEAD.lock", "refs/heads/main.lock")


class Git(Application):
    name, pace_s = "git", 4.0
    _interrupted = False

    def create(self) -> None:
        self.directory.mkdir()
        self._git(self.directory, "init", "--template=", "--initial-branch=main")
        self.commit(0)

    def commit(self, number: int) -> None:
        if self._interrupted:  # git tells its user to do this after a commit has failed.
            for lock in LOCKS:
                (self.directory / ".git" / lock).unlink(missing_ok=True)
        self._interrupted = True
        with (self.directory / "file").open("w") as file:
            file.write(f"{number}\n" * (1 + number))
        self._git(self.directory, "add", "file")  # `commit --all` never syncs the index.
        said = self._git(self.directory, "commit", "--quiet", f"--message={number}", warnings=True)
        self._interrupted = "unable to unlink" in said  # The commit itself has succeeded then.

    def close(self) -> None:
        """git has no file open between two commits."""

    def verify(self, copy: Path) -> set[int]:
        if not (copy / ".git").is_dir():
            raise Failed("the repository is missing")
        self._git(copy, "fsck", "--full", "--strict")
        return set(map(int, self._git(copy, "log", "--format=%s").split()))

    def leftovers(self) -> list[str]:
        return [] if self._interrupted else [f"{self.name}/.git/{lock}" for lock in LOCKS]

    def _git(self, directory: Path, *arguments: str, warnings: bool = False) -> str:
        settings = [word for setting in SETTINGS for word in ("-c", setting)]
        command = ("git", "-C", str(directory), *settings, *arguments)
        return self._programs.run(*command, warnings=warnings)
