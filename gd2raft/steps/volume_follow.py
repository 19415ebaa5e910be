"""volume.follow: bring this peer's processes in line with the volume's committed state."""

from gd2raft.commands.step_kinds import FOLLOW_VOLUME, FollowVolume
from gd2raft.steps.step import Facts, StepCode, StepContext, StepFailed
from gd2raft.timeouts import scaled


async def do(context: StepContext, arguments: FollowVolume) -> Facts:
    problems = await context.follow_volume(
        arguments.volume, scaled(FOLLOW_VOLUME.timeout_s - 5), arguments.bricks
    )
    if problems:
        raise StepFailed(
            "; ".join(problems[:5]),
            hint="fix the cause, and the daemon retries automatically; `gd2 volume start "
            f"{arguments.volume} force` retries immediately, and `gd2 volume status` shows what "
            "is running",
        )
    return {}


STEP = StepCode(FOLLOW_VOLUME, do)
