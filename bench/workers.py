"""What an operation costs the threads of a server, with one worker and with eight."""

import contextlib
import os
import re
import shutil
import subprocess
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from harness import Figures, Server, started

Load = Callable[[list[Server], str], Figures]

WORKLOADS = {
    "request-reply, 16 clients": ["reqrep --conns 16 --responders 16 --window 16"],
    "gets of one bucket, 16 clients": ["kvget --keys 10000 --conns 16 --window 16"],
    "puts to one bucket, 1 client": ["kvput --keys 10000 --window 64"],
    "puts to 16 buckets": [
        f"kvput --name b{i} --keys 10000 --conns 3 --window 32" for i in range(16)
    ],
}
COUNT_CALLS = ["perf", "stat", "-x,", "-e", "raw_syscalls:sys_enter"]


class Cost(NamedTuple):
    """For each operation, of all servers."""

    cpu_us: float
    wake_ups: float
    busiest_share: float  # of its server's CPU
    system_calls: float | None


def thread_counts(server: Server) -> tuple[Counter[Path], Counter[Path]]:
    """The nanoseconds of CPU of each thread, and how often it has slept."""
    spent: Counter[Path] = Counter()
    slept: Counter[Path] = Counter()
    for task in Path(f"/proc/{server.process.pid}/task").iterdir():
        with contextlib.suppress(OSError):  # the thread has ended
            spent[task] = int((task / "schedstat").read_text().split()[0])
            status = (task / "status").read_text()
            slept[task] = int(re.findall(r"\nvoluntary_ctxt_switches:\s+(\d+)", status)[0])
    return spent, slept


def can_count_calls() -> bool:
    """That needs perf, and the right to use tracepoints."""
    if not shutil.which("perf"):
        return False
    done = subprocess.run([*COUNT_CALLS, "true"], capture_output=True, text=True)
    return done.returncode == 0 and calls_in(done.stderr) is not None


def calls_in(report: str) -> int | None:
    found = re.search(r"^(\d+),.*raw_syscalls", report, re.MULTILINE)
    return int(found[1]) if found else None


def calls_per_operation(servers: list[Server], run: Callable[[], float]) -> float | None:
    """perf counts while cat runs: from its echo until its input ends."""
    pids = ",".join(str(server.process.pid) for server in servers)
    pipe = subprocess.PIPE
    command = [*COUNT_CALLS, "-p", pids, "cat"]
    with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True) as perf:
        assert perf.stdin and perf.stdout
        os.write(perf.stdin.fileno(), b"\n")
        perf.stdout.readline()
        operations = run()
        calls = calls_in(perf.communicate()[1])
    return None if calls is None else calls / operations


def measure(servers: list[Server], run: Callable[[], float], counts_calls: bool) -> Cost:
    """Counting system calls costs CPU, so that has a second run."""
    before = [thread_counts(server) for server in servers]
    operations = run()
    pairs = list(zip(before, map(thread_counts, servers), strict=True))
    spent = [new[0] - old[0] for old, new in pairs]
    busiest = max(spent, key=lambda threads: max(threads.values()))
    return Cost(
        sum(threads.total() for threads in spent) / 1000 / operations,
        sum((new[1] - old[1]).total() for old, new in pairs) / operations,
        max(busiest.values()) / busiest.total(),
        calls_per_operation(servers, run) if counts_calls else None,
    )


def compare_workers(binary: str, load: Load, seconds: float) -> Iterator[str]:
    """A line for each workload and number of servers."""
    counts_calls = can_count_calls()

    def cost(count: int, workers: int, loads: list[str]) -> Cost:
        more = f" --time {seconds}" + (" --spread" if count > 1 else "")
        with started(binary, count, "", f"workers: {workers}\n") as servers:

            def run() -> float:
                with ThreadPoolExecutor(len(loads)) as pool:
                    return sum(pool.map(lambda one: load(servers, one + more)["ops"], loads))

            return measure(servers, run, counts_calls)

    for name, loads in WORKLOADS.items():
        for count in 1, 3:
            one, eight = cost(count, 1, loads), cost(count, 8, loads)
            calls = ""
            if one.system_calls and eight.system_calls:
                calls = f", {one.system_calls:.2f}; {eight.system_calls:.2f} system calls"
            yield (
                f"{name}, {count} server(s), with one worker; eight: {one.cpu_us:.2f}; "
                f"{eight.cpu_us:.2f} µs of CPU ({eight.cpu_us / one.cpu_us:.1f} times), "
                f"{one.wake_ups:.3f}; {eight.wake_ups:.3f} wake-ups{calls}. "
                f"With eight, one thread has {eight.busiest_share:.0%}"
            )
