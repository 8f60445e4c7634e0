"""The three builds: what users get, and two whose sanitizers watch."""

import json
import os
import shutil
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from checking.command import ROOT, run
from checking.tally import Tally, repeat

SANITIZE = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=1",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1",
}
# Lines of code suffice in what a sanitizer prints, and -O1 builds in half the time.
SANITIZED = (
    "--buildtype=debug",
    "-Doptimization=1",
    "-Dc_args=-g1",
    "-Db_lundef=false",
    "-Db_lto=false",
)
# Meson finds ccache itself only for a compiler that it chose.
CLANG = "ccache clang-14" if shutil.which("ccache") else "clang-14"
SERVER = "src/server/holdwater"
SERVER_WITHOUT_LTO = "tests/lib/holdwater"


@dataclass
class Build:
    """A build folder. One thread builds at a time: ninja uses all cores itself."""

    tally: Tally
    name: str
    options: tuple[str, ...]
    env: dict[str, str] = field(default_factory=dict)
    server_target: str = SERVER
    _done: dict[tuple[str, ...], bool] = field(default_factory=dict)

    turn = threading.Lock()

    @property
    def folder(self) -> Path:
        return ROOT / self.name

    def make(self, *targets: str) -> bool:
        """All by default. What was made before is not looked at again; a failure is told once."""
        with Build.turn:
            if targets not in self._done:
                self._done[targets] = self._set_up() and self._make(targets)
            return self._done[targets]

    def _run(self, what: str, command: list[str]) -> bool:
        done = run(command, env=self.env)
        self.tally.spend(self.name, done.cpu_s)
        if done.code:
            self.tally.fail(self.name, what, done.output, repeat(command, self.env))
        return done.code == 0

    def _set_up(self) -> bool:
        if (self.folder / "build.ninja").exists():
            return True
        return self._run("set up", ["meson", "setup", self.name, *self.options])

    def _make(self, targets: tuple[str, ...]) -> bool:
        return self._run("build", ["ninja", "-k", "0", "-C", self.name, *targets])

    def tests(self, wanted: Callable[[set[str]], bool]) -> list[str]:
        """Targets of the tests whose suites are wanted."""
        with Build.turn:
            if not self._set_up():
                return []
        told = run(["meson", "introspect", "--tests", self.name], env=self.env)
        return [
            os.path.relpath(test["cmd"][0], self.folder)
            for test in json.loads(told.output)
            if wanted({suite.split(":")[-1] for suite in test["suite"]})
        ]

    def server(self) -> str | None:
        """The binary, made when it is not there."""
        return str(self.folder / self.server_target) if self.make(self.server_target) else None


@dataclass
class Builds:
    release: Build
    asan: Build
    tsan: Build


def sanitized(tally: Tally, name: str, sanitizers: str, *options: str) -> Build:
    return Build(tally, name, (*SANITIZED, f"-Db_sanitize={sanitizers}", *options), {"CC": CLANG})


def builds(tally: Tally) -> Builds:
    return Builds(
        release=Build(
            tally, "build", ("--buildtype=release", "-Db_lto=true", "-Dclusters=enabled")
        ),
        asan=sanitized(tally, "build-asan", "address,undefined", "-Dfuzz=true"),
        tsan=sanitized(tally, "build-tsan", "thread"),
    )
