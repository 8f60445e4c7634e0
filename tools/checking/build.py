"""The builds: one with the test programs, the server of ./run, and two with sanitizers."""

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
SERVER = "src/server/holdwater"


def llvm(tool: str) -> str:
    """Version 14, which CI has, or else the system's."""
    return f"{tool}-14" if shutil.which(f"{tool}-14") else tool


@dataclass
class Build:
    """A build folder. One thread builds at a time: ninja uses all cores itself."""

    tally: Tally
    name: str
    options: tuple[str, ...]
    env: dict[str, str] = field(default_factory=dict)
    _done: dict[tuple[str, ...], bool] = field(default_factory=dict)

    turn = threading.Lock()

    @property
    def folder(self) -> Path:
        return ROOT / self.name

    def make(self, *targets: str) -> bool:
        """All by default. What was made before is not looked at again; a failure is told once."""
        with Build.turn:
            if not self._done:
                print(f"building in {self.name}", flush=True)
            if targets not in self._done:
                self._done[targets] = self._make(targets)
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
        always = ["-Dwerror=true", "-Dclusters=enabled"]
        return self._run("set up", ["meson", "setup", self.name, *always, *self.options])

    def set_up(self) -> bool:
        with Build.turn:
            return self._set_up()

    def _make(self, targets: tuple[str, ...]) -> bool:
        command = ["ninja", "-k", "0", "-C", self.name, *targets]
        return self._set_up() and self._run("build", command)

    def tests(self, wanted: Callable[[set[str]], bool]) -> list[str]:
        """Targets of the tests whose suites are wanted."""
        if not self.set_up():
            return []
        told = run(["meson", "introspect", "--tests", self.name], env=self.env)
        return [
            os.path.relpath(test["cmd"][0], self.folder)
            for test in json.loads(told.output)
            if wanted({suite.split(":")[-1] for suite in test["suite"]})
        ]

    def server(self) -> str | None:
        """The binary, made when it is not there."""
        return str(self.folder / SERVER) if self.make(SERVER) else None


class ReleaseBuild(Build):
    """Only the server, with link-time optimisation, as ./run makes it."""

    def _make(self, targets: tuple[str, ...]) -> bool:
        assert targets == (SERVER,)
        return self._run("build", ["tools/build", self.name, *self.options])


@dataclass
class Builds:
    plain: Build
    release: Build
    asan: Build
    tsan: Build


def sanitized(tally: Tally, name: str, sanitizers: str, *options: str) -> Build:
    # Meson finds ccache itself only for a compiler that it chose.
    clang = f"ccache {llvm('clang')}" if shutil.which("ccache") else llvm("clang")
    return Build(tally, name, (*SANITIZED, f"-Db_sanitize={sanitizers}", *options), {"CC": clang})


def builds(tally: Tally) -> Builds:
    return Builds(
        plain=Build(tally, "build-check", ("--buildtype=release", "-Dc_args=-g1")),
        release=ReleaseBuild(tally, "build", ("-Dclusters=enabled",)),
        asan=sanitized(tally, "build-asan", "address,undefined", "-Dfuzz=true"),
        tsan=sanitized(tally, "build-tsan", "thread"),
    )
