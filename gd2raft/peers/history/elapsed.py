"""Measures elapsed time so that a pause of the whole machine is included.

The monotonic clock stands still while a machine is suspended. While a virtual machine is paused,
all of its kernel's clocks may stand still, and only the hardware clock follows the host's time.
"""

import time
from pathlib import Path
from typing import NamedTuple

HARDWARE_CLOCK = Path("/sys/class/rtc/rtc0/since_epoch")
HARDWARE_TICK_S = 1


class Moment(NamedTuple):
    """The readings of all clocks, in seconds. `hardware` is None if there is no such clock."""

    boot: float
    wall: float
    hardware: int | None

    @classmethod
    def now(cls) -> Moment:
        try:
            hardware = int(HARDWARE_CLOCK.read_text())
        except OSError, ValueError:
            hardware = None
        return cls(time.clock_gettime(time.CLOCK_BOOTTIME), time.time(), hardware)

    def since(self, earlier: Moment) -> float:
        """Return the longest time that any clock shows. Setting a clock back counts as a pause."""
        spans = [self.boot - earlier.boot, abs(self.wall - earlier.wall)]
        if self.hardware is not None and earlier.hardware is not None:
            spans.append(abs(self.hardware - earlier.hardware) - HARDWARE_TICK_S)
        return max(spans)
