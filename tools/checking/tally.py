"""What passed, failed or was skipped, and the verdict."""

import os
import re
import threading
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from checking.command import ROOT, say
from checking.excerpt import cause_of, excerpt

KEPT = ROOT / "build" / "failed"
# So many timeouts are no matter of a busy machine: none is repeated.
REPEATS_MAX = 20
TAIL_LINES = 150
SUMMARY_LINES = 58  # a log that is cut to its last 60 lines has the whole summary

# The skips that --ci and --all accept, as patterns of "step: test: reason".
ALLOWED_SKIPS = (
    # It is about a build without Rust.
    r"(promise-)?cluster: without the engine .*: it was built with the engine",
    # These suites are not part of the repository.
    r"(quick|suites|outside): \w+: not beside this checkout",
    # Not every kernel has them.
    r"[\w-]+: .*: this machine cannot mount (btrfs|that file system)",
    # Not every machine can have a Kubernetes of its own.
    r"kubernetes: the sandbox: it needs .*",
    # These tests run in other steps, without a sanitizer.
    r"[at]san-servers: .*: .*(sanitizer|--layer).*",
)
# A shallow clone or a tarball cannot build the releases. CI has to fetch the whole history.
# Nor can a user without root mount a volume.
ALLOWED_OUTSIDE_CI = (
    r"[\w-]+: release \S+: not in the git history",
    r"(search-)?lives: .*: (no server of release|needs root).*",
)


@dataclass
class Failure:
    step: str
    name: str
    output: str
    repeat: Callable[[], bool] | None  # runs it again, and says whether it passed

    @property
    def title(self) -> str:
        return f"{self.step}: {self.name}"


@dataclass
class Tally:
    allows_any_skip: bool = True
    kept: Path = KEPT
    passed: Counter[str] = field(default_factory=Counter)  # by step, as are the next two
    skipped: Counter[str] = field(default_factory=Counter)
    cpu_s: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    test_cpu_s: dict[tuple[str, str], float] = field(default_factory=dict)  # by step and name
    failures: list[Failure] = field(default_factory=list)
    repeated: list[str] = field(default_factory=list)  # passed at the second attempt
    _lock: threading.Lock = field(default_factory=threading.Lock)

    def count(self, step: str, passed: int = 1) -> None:
        with self._lock:
            self.passed[step] += passed

    def count_repeated(self, step: str, name: str) -> None:
        self.count(step)
        self.repeated.append(f"{step}: {name}")

    def spend(self, step: str, cpu_s: float) -> None:
        with self._lock:
            self.cpu_s[step] += cpu_s

    def skip(self, step: str, name: str, why: str) -> None:
        line = f"{step}: {name}: {why}"
        allowed = (*ALLOWED_SKIPS, *(() if os.environ.get("CI") else ALLOWED_OUTSIDE_CI))
        if self.allows_any_skip or any(re.fullmatch(pattern, line) for pattern in allowed):
            self.excuse(step, name, why)
        else:
            self.fail(step, name, f"skipped, but not listed in tools/checking/tally.py: {why}")

    def excuse(self, step: str, name: str, why: str) -> None:
        """A test that has not passed, and need not. It counts as skipped."""
        say(f"skipped {step}: {name}: {why}")
        with self._lock:
            self.skipped[step] += 1

    def fail(
        self, step: str, name: str, output: str, repeat: Callable[[], bool] | None = None
    ) -> None:
        """repeat: only for a timeout, or a test of an outside suite."""
        failure = Failure(step, name, output, repeat)
        self.failures.append(failure)
        self.show(f"{failure.title} (first attempt)" if repeat else failure.title, output)

    def show(self, title: str, output: str) -> None:
        say(f"FAILED {title}", *output.splitlines()[-TAIL_LINES:])
        self.kept.mkdir(parents=True, exist_ok=True)
        (self.kept / re.sub(r"[^A-Za-z0-9.-]+", "_", title)[:200]).write_text(output)

    def summary(self, step: str) -> str:
        failed = sum(failure.step == step for failure in self.failures)
        return f"passed {self.passed[step]}, failed {failed}, skipped {self.skipped[step]}"

    def _excerpts(self, most: int) -> list[str]:
        """The failures share so many lines. What one leaves goes to the next."""
        lines: list[str] = []
        for at, failure in enumerate(self.failures):
            share = (most - len(lines)) // (len(self.failures) - at)
            if share > 1:
                lines += [f"---- {failure.title}", *excerpt(failure.output, share - 1)]
        return lines

    def repeat(self) -> None:
        """What may be repeated."""
        repeats = [(failure, failure.repeat) for failure in self.failures if failure.repeat]
        for failure, repeat in repeats if len(repeats) <= REPEATS_MAX else ():
            if repeat():
                self.failures.remove(failure)
                self.count_repeated(failure.step, failure.name)

    def finish(self) -> int:
        """Prints the summary, and returns the exit code."""
        lines = []
        if self.repeated:
            lines += ["Passed only when repeated:", *(f"  {title}" for title in self.repeated)]
        if self.failures:
            lines += [f"The whole output of each failure is in {self.kept}.", "Failed:"]
        for failure in self.failures:
            lines += [f"  {failure.title}", f"    {cause_of(failure.output)}"]
        say(*self._excerpts(SUMMARY_LINES - len(lines)), *lines)
        passed = self.passed.total()
        say(f"{passed} passed, {len(self.failures)} failed, {self.skipped.total()} skipped")
        return 1 if self.failures or not passed else 0
