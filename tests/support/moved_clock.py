"""A fake wall clock. moved_clock.c is preloaded into a program and offsets the real-time clock, but not the monotonic
one."""

import re
import struct
import subprocess
import time
from datetime import datetime, timedelta
from pathlib import Path


class MovedClock:
    """Applies to every program that is started with its environment variables."""

    def __init__(self, directory: Path) -> None:
        library, self.file = directory / "moved_clock.so", directory / "clock"
        subprocess.run(["gcc", "-shared", "-fPIC", "-o", library,
                        Path(__file__).with_name("moved_clock.c")], check=True)
        self.file.write_bytes(bytes(8))
        self.offset = 0
        self.variables = {"LD_PRELOAD": str(library), "MOVED_CLOCK": str(self.file)}

    def set(self, offset: int) -> None:
        """Sets the offset from the machine's clock, in seconds."""
        self.offset = offset
        with open(self.file, "r+b", buffering=0) as file:
            file.write(struct.pack("=q", offset))

    def shows(self, line: str) -> bool:
        """Whether a log line's time is about what this clock says."""
        stamp = re.match(r" *(\d+/\d+/\d+ \d+:\d+:\d+) ", line)[1]
        away = datetime.strptime(stamp, "%Y/%m/%d %H:%M:%S") - (
            datetime.utcfromtimestamp(time.time()) + timedelta(seconds=self.offset))
        return abs(away.total_seconds()) < 300
