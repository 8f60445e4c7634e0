"""A server's memory limit: a cgroup, as in a container."""

import contextlib
import os
import tempfile
from pathlib import Path

from lib.server import until


class MemoryLimit:
    """prefix: the words before a command that shall have it. Without cgroups the server is only told the limit."""

    def __init__(self, size):
        self.size, self.group, self.prefix = size, None, ["prlimit", f"--rss={size}"]
        own = [line.split(":")[2] for line in Path("/proc/self/cgroup").read_text().splitlines() if line.split(":")[1] == "memory"]
        with contextlib.suppress(OSError, IndexError):
            self.group = Path(tempfile.mkdtemp(prefix="hw-life-", dir=f"/sys/fs/cgroup/memory{own[0]}"))
            (self.group / "memory.limit_in_bytes").write_text(str(size))
            self.prefix = ["sh", "-c", f'echo 0 > {self.group}/cgroup.procs && exec "$@"', "sh"]

    def check_peak(self, server):
        if not self.group:
            status = dict(line.split(":", 1) for line in Path(f"/proc/{server.process.pid}/status").read_text().splitlines())
            assert int(status["VmHWM"].split()[0]) << 10 <= self.size, f"{server.name} has taken {status['VmHWM'].strip()}"

    def close(self):
        if self.group:
            until(lambda: not (self.group / "cgroup.procs").read_text(), "the end of the process for scripts, which follows the server's")
            os.rmdir(self.group)
