"""Runs commands, several at a time, and ends what they leave behind."""

import contextlib
import os
import re
import shlex
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from checking import progress

ROOT = Path(__file__).resolve().parents[2]
DEPS = ROOT / ".deps"
PYTHON = str(DEPS / "venv/bin/python")
ENV = {
    **os.environ,
    "PATH": f"{DEPS / 'venv/bin'}:{os.environ['PATH']}:/usr/sbin:/sbin",
    "PYTHONDONTWRITEBYTECODE": "1",
    # Checkouts share compiled files, and a miss does not run the preprocessor twice.
    "CCACHE_NOHASHDIR": "1",
    "CCACHE_DEPEND": "1",
}
# Ends what hangs. No slow machine reaches it.
LIMIT_S = 3 * 3600
# CI gives up before that limit, so a command that runs this long is named.
REPORT_AFTER_S = 25 * 60
COUNT = re.compile(rb"^\[? *(\d+)/(\d+)[] ]", re.M)  # as ninja and meson begin their lines
COUNT_TAIL_BYTES = 4000
# Nice values. Tests with real servers have time limits and come first, then the builds that they
# wait for. What only computes fills the rest.
NICE_BUILD, NICE_COMPUTE = 5, 15

_running: set[int] = set()
_lock = threading.Lock()


@dataclass
class Done:
    """A command that has ended."""

    code: int
    output: str
    cpu_s: float

    def tail(self, lines: int) -> str:
        return "\n".join(self.output.splitlines()[-lines:])


@dataclass(frozen=True)
class CpuBudget:
    """Once a command has used this much CPU, the file is written. The command looks for it."""

    cpu_s: float
    stop_file: Path


def say(*lines: str) -> None:
    """In one piece, whatever other threads print."""
    print("".join(f"{line}\n" for line in lines), end="", flush=True)


def _count_in(output: int) -> str:
    begin = max(0, os.fstat(output).st_size - COUNT_TAIL_BYTES)
    counts = COUNT.findall(os.pread(output, COUNT_TAIL_BYTES, begin))
    return b" of ".join(counts[-1]).decode() if counts else ""


def _kill(group: int) -> None:
    try:
        os.killpg(group, signal.SIGKILL)
    except ProcessLookupError:
        pass


def _stop_after(pid: int, budget: CpuBudget) -> None:
    """Returns when the child has ended, or was asked to stop."""
    while not os.waitid(os.P_PID, pid, os.WEXITED | os.WNOHANG | os.WNOWAIT):
        user, system = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        if int(user) + int(system) >= budget.cpu_s * os.sysconf("SC_CLK_TCK"):
            budget.stop_file.write_text("stop")  # libFuzzer ignores an empty file
            return
        time.sleep(0.1)


def run(
    command: Sequence[str],
    env: Mapping[str, str] | None = None,
    nice: int = 0,
    budget: CpuBudget | None = None,
    shown_as: str = "",
) -> Done:
    """From the project's folder, in a process group of its own, of which nothing survives.
    shown_as: the name under which the lines of progress show how far ninja or meson has got."""
    began = time.monotonic()
    with tempfile.TemporaryFile() as output, contextlib.ExitStack() as stack:
        if shown_as:
            stack.enter_context(progress.shown(shown_as, lambda: _count_in(output.fileno())))
        child = subprocess.Popen(
            ["nice", f"-n{nice}", *command],
            cwd=ROOT,
            env={**ENV, **(env or {})},
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        if nice:
            with contextlib.suppress(OSError):  # where Linux shares the CPU between sessions first
                Path(f"/proc/{child.pid}/autogroup").write_text(str(nice))
        with _lock:
            _running.add(child.pid)
        report = f"still running after {REPORT_AFTER_S} s: {shlex.join(command)}"
        timers = (
            threading.Timer(REPORT_AFTER_S, say, [report]),
            threading.Timer(LIMIT_S, _kill, [child.pid]),
        )
        for timer in timers:
            timer.daemon = True
            timer.start()
        if budget:
            _stop_after(child.pid, budget)
        _, status, usage = os.wait4(child.pid, 0)
        for timer in timers:
            timer.cancel()
            timer.join()
        child.returncode = os.waitstatus_to_exitcode(status)
        _kill(child.pid)
        with _lock:
            _running.discard(child.pid)
        output.seek(0)
        text = output.read().decode(errors="replace")
    if time.monotonic() - began >= LIMIT_S:
        text += f"\nended after {LIMIT_S} s\n"
    return Done(child.returncode, text, usage.ru_utime + usage.ru_stime)


def end_all() -> None:
    """Of what still runs when the whole is given up."""
    with _lock:
        for group in _running:
            _kill(group)
