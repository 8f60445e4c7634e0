"""The builds: that of ./run with the test programs, the release, sanitizers, earlier releases."""

import json
import os
import re
import shutil
import tempfile
import threading
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from checking.command import NICE_BUILD, ROOT, Done, run, say
from checking.tally import Tally

SANITIZE = {
    "ASAN_OPTIONS": "detect_leaks=1:abort_on_error=1:detect_stack_use_after_return=1",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
    "TSAN_OPTIONS": "halt_on_error=1",
}
CLUSTERS = "-Dclusters=enabled"
# Lines of code suffice in a backtrace, and -O1 builds in half the time of a release.
QUICK = ("--buildtype=debug", "-Doptimization=1", "-Dc_args=-g1", "-Dwerror=true", CLUSTERS)
SERVER = "src/server/holdwater"
LAYER = "tests/faults/libfaults.so"
CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "holdwater"


@dataclass(frozen=True)
class Release:
    name: str
    commit: str
    level: int  # of its clusters; 0: it has none


# The oldest first.
RELEASES = (
    Release("preview", "ecb7fcf1ed27d718a8c8691d5388258cd59e1e8e", 0),
    Release("0.1.0", "5313a7571088d508218d0b4e2d9dce514e292b04", 6),
    Release("0.2.0", "2de2281e49a294712c1cc060d43780c7a144d9c5", 9),
    Release("0.3.0", "527cd0160c2b9e9040d48932de987ab71125639d", 10),
    Release("0.4.0", "0b2c95ecfb4a6f04cbbe3f92db1491f0df80c781", 11),
    Release("0.5.0", "61527315df2b5b6925331dd393b64b7693d44ffa", 12),
    Release("0.6.0", "53d7c628ab3792b972f24cadb9c19ac16a7d9f96", 13),
)


def is_in_history(release: Release) -> bool:
    return run(["git", "cat-file", "-e", release.commit]).code == 0


def unpack(release: Release, folder: Path) -> Done:
    """Its files, from the git history."""
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.NamedTemporaryFile(suffix=".tar") as tar:
        packed = run(["git", "archive", "-o", tar.name, release.commit])
        return packed if packed.code else run(["tar", "-xf", tar.name, "-C", str(folder)])


def llvm(tool: str) -> str:
    return f"{tool}-22"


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
        done = run(command, env, NICE_BUILD, shown_as=f"compiling in {self.name}")
        self.tally.spend(self.name, done.cpu_s)
        if done.code:
            lines = [line for line in done.output.splitlines() if not line.startswith("[")]
            self.tally.fail(self.name, what, "\n".join(lines))
        elif warnings := re.findall(r"(?m)^\.\./\S+ warning: .*", done.output):
            say(*warnings)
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
        return self._run("set up", ["meson", "setup", self.name, *self.options], env)

    def set_up(self) -> bool:
        with self._turn:
            return self._set_up()

    def _make(self, targets: tuple[str, ...]) -> bool:
        command = ["ninja", "-k", "0", "-C", self.name, *targets]
        return self._set_up() and self._run("build", command)

    def tests(self, wanted: Callable[[set[str]], bool]) -> dict[str, str]:
        """Targets of the tests whose suites are wanted, by the tests' names."""
        if not self.set_up():
            return {}
        told = run(["meson", "introspect", "--tests", self.name])
        return {
            test["name"]: os.path.relpath(test["cmd"][0], self.folder)
            for test in json.loads(told.output)
            if wanted({suite.split(":")[-1] for suite in test["suite"]})
        }

    def server(self) -> str | None:
        """The binary, made when it is not there."""
        return str(self.folder / SERVER) if self.make(SERVER) else None


class PlainBuild(Build):
    """./run uses this build too. Its server comes with the layer of faults."""

    _is_set_up: bool | None = None

    def _set_up(self) -> bool:
        if self._is_set_up is None:
            words = ["tools/build", "--quick", self.name, *self.options]
            self._is_set_up = self._run("build", words)
        return self._is_set_up

    def server(self) -> str | None:
        return str(self.folder / SERVER) if self.make(SERVER, LAYER) else None


class ClangBuild(Build):
    def _compiler(self) -> str:
        return llvm("clang")


class EarlierBuild(Build):
    """A released server, from the git history. The user's cache folder keeps its programs."""

    def __init__(self, tally: Tally, release: Release) -> None:
        self._release = release
        self._sources = ROOT / f"build-{release.name}"
        self._kept = CACHE / "releases" / release.commit[:8] / "holdwater"
        # They were written for compilers whose {0} cleared a whole union. Only GCC has the flag.
        zeroing = "" if "clang" in self._compiler() else " -fzero-init-padding-bits=all"
        cheapest = ("--buildtype=plain", f"-Dc_args=-w{zeroing}", "-Dwerror=false")
        features = (CLUSTERS, "-Dconsole=disabled") if release.level else ()
        super().__init__(
            tally, f"{self._sources.name}/build", (str(self._sources), *cheapest, *features)
        )

    def is_possible(self) -> bool:
        return self._is_kept() or is_in_history(self._release)

    def server(self) -> str | None:
        return str(self._kept) if self._is_kept() or self.make(SERVER) else None

    def _is_kept(self) -> bool:
        """An upgrade of the system may have removed a library that it needs."""
        return run([str(self._kept), "--version"]).code == 0

    def _make(self, targets: tuple[str, ...]) -> bool:
        if not (self._unpack() and super()._make(targets)):
            return False
        self._kept.parent.mkdir(parents=True, exist_ok=True)
        # Another checkout may look at any moment, so the server appears whole, and last.
        helpers = [self.folder / f"{SERVER}-{name}" for name in ("client", "lua")]
        for program in (*filter(Path.exists, helpers), self.folder / SERVER):
            copy = shutil.copy(program, self._kept.with_name(f"new-{os.getpid()}"))
            os.replace(copy, self._kept.with_name(program.name))
        shutil.rmtree(self._sources)
        return True

    def _unpack(self) -> bool:
        done = unpack(self._release, self._sources)
        if done.code:
            self.tally.fail(self.name, "unpack", done.output)
            return False
        # With their own scripts, releases may take each other's engine from cargo's shared folder.
        script = "src/consensus/build.sh"
        if (self._sources / script).exists():
            shutil.copy(ROOT / script, self._sources / script)
        return True


class ReleaseBuild(Build):
    """Only the server, with link-time optimisation, as ./run --build-only makes it."""

    def _make(self, targets: tuple[str, ...]) -> bool:
        assert targets == (SERVER,)
        return self._run("build", ["tools/build", self.name, *self.options])


@dataclass
class Builds:
    plain: Build
    release: Build
    asan: Build
    fuzz: Build  # ASan with coverage counters
    tsan: Build
    earlier: dict[Release, EarlierBuild]


def builds(tally: Tally) -> Builds:
    def sanitized(name: str, sanitizers: str, *more: str) -> Build:
        options = (*QUICK, "-Db_lundef=false", f"-Db_sanitize={sanitizers}", *more)
        return ClangBuild(tally, name, options)

    return Builds(
        plain=PlainBuild(tally, "build-dev", (CLUSTERS,)),
        release=ReleaseBuild(tally, "build", (CLUSTERS,)),
        asan=sanitized("build-asan", "address,undefined", "-Dfuzz=replay"),
        fuzz=sanitized("build-fuzz", "address,undefined", "-Dfuzz=guided"),
        tsan=sanitized("build-tsan", "thread"),
        earlier={release: EarlierBuild(tally, release) for release in RELEASES},
    )
