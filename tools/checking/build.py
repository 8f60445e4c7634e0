"""The builds: the test programs, the server of ./run, two with sanitizers, the previous release."""

import json
import os
import shutil
import tempfile
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from checking.command import NICE_BUILD, ROOT, run
from checking.tally import Tally, say

SANITIZE = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=1",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1",
}
# Lines of code suffice in a backtrace, and -O1 builds in half the time of a release.
QUICK = ("--buildtype=debug", "-Doptimization=1", "-Dc_args=-g1", "-Dwerror=true")
SERVER = "src/server/holdwater"
LAYER = "tests/faults/libfaults.so"
# The release that upgrades are tested from, and its cluster level.
PREVIOUS_COMMIT, PREVIOUS_LEVEL = "2de2281e49a294712c1cc060d43780c7a144d9c5", 9


def llvm(tool: str) -> str:
    """Version 14, which CI has, or else the system's."""
    return f"{tool}-14" if shutil.which(f"{tool}-14") else tool


@dataclass
class Build:
    """A build folder, in which one thread builds at a time."""

    tally: Tally
    name: str
    options: tuple[str, ...]
    _done: dict[tuple[str, ...], bool] = field(default_factory=dict)
    _turn: threading.Lock = field(default_factory=threading.Lock)

    @property
    def folder(self) -> Path:
        return ROOT / self.name

    def make(self, *targets: str) -> bool:
        """All by default. What was made before is not looked at again; a failure is told once."""
        if targets not in self._done:  # or else it need not wait for another thread's targets
            with self._turn:
                if not self._done:
                    say(f"building in {self.name}")
                if targets not in self._done:
                    self._done[targets] = self._make(targets)
        return self._done[targets]

    def _run(self, what: str, command: list[str], env: dict[str, str] | None = None) -> bool:
        done = run(command, env, NICE_BUILD)
        self.tally.spend(self.name, done.cpu_s)
        if done.code:
            lines = [line for line in done.output.splitlines() if not line.startswith("[")]
            self.tally.fail(self.name, what, "\n".join(lines))
        return done.code == 0

    def _compiler(self) -> str:
        return os.environ.get("CC", "cc")

    def _set_up(self) -> bool:
        if (self.folder / "build.ninja").exists():
            return True
        compiler = self._compiler()
        # Meson finds ccache itself only for a compiler that it chose.
        adds_ccache = shutil.which("ccache") and "ccache" not in compiler
        env = {"CC": f"ccache {compiler}" if adds_ccache else compiler}
        if run([*compiler.split(), "-fuse-ld=mold", "-Wl,--version"]).code == 0:
            env["CC_LD"] = "mold"
        words = ["meson", "setup", self.name, *self.options, "-Dclusters=enabled"]
        return self._run("set up", words, env)

    def set_up(self) -> bool:
        with self._turn:
            return self._set_up()

    def _make(self, targets: tuple[str, ...]) -> bool:
        command = ["ninja", "-k", "0", "-C", self.name, *targets]
        return self._set_up() and self._run("build", command)

    def tests(self, wanted: Callable[[set[str]], bool]) -> list[str]:
        """Targets of the tests whose suites are wanted."""
        if not self.set_up():
            return []
        told = run(["meson", "introspect", "--tests", self.name])
        return [
            os.path.relpath(test["cmd"][0], self.folder)
            for test in json.loads(told.output)
            if wanted({suite.split(":")[-1] for suite in test["suite"]})
        ]

    def server(self) -> str | None:
        """The binary, made when it is not there."""
        return str(self.folder / SERVER) if self.make(SERVER) else None


class PlainBuild(Build):
    """Its server comes with the layer of faults."""

    def server(self) -> str | None:
        return str(self.folder / SERVER) if self.make(SERVER, LAYER) else None


class ClangBuild(Build):
    def _compiler(self) -> str:
        return llvm("clang")


class PreviousBuild(Build):
    """Of sources from the git history. Its first option is the folder for them."""

    def is_possible(self) -> bool:
        return run(["git", "cat-file", "-e", PREVIOUS_COMMIT]).code == 0

    def _set_up(self) -> bool:
        return (self.folder / "build.ninja").exists() or (self._unpack() and super()._set_up())

    def _unpack(self) -> bool:
        sources = ROOT / self.options[0]
        sources.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile(suffix=".tar") as tar:
            pack = ["git", "archive", "-o", tar.name, PREVIOUS_COMMIT]
            # With their old times, cargo would take the engine that it built last for theirs.
            unpack = ["tar", "--touch", "-xf", tar.name, "-C", str(sources)]
            return self._run("git archive", pack) and self._run("tar", unpack)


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
    previous: PreviousBuild


def builds(tally: Tally) -> Builds:
    def sanitized(name: str, sanitizers: str, *more: str) -> Build:
        options = (*QUICK, "-Db_lundef=false", f"-Db_sanitize={sanitizers}", *more)
        return ClangBuild(tally, name, options)

    sources = f"build-previous/{PREVIOUS_COMMIT[:8]}"
    cheapest = ("--buildtype=debug", "-Dc_args=-g1", "-Dconsole=disabled")
    return Builds(
        plain=PlainBuild(tally, "build-check", QUICK),
        release=ReleaseBuild(tally, "build", ("-Dclusters=enabled",)),
        asan=sanitized("build-asan", "address,undefined", "-Dfuzz=true"),
        tsan=sanitized("build-tsan", "thread"),
        previous=PreviousBuild(tally, f"{sources}/build", (sources, *cheapest)),
    )
