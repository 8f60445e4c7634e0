#!/usr/bin/env python3
"""Installs what is missing, builds and runs the tests: ./check.

  ./check                 one build, then: {basic},
                          without the slow tests, and with a tenth of the seeds
  ./check --ci            what CI runs: those and most other steps, with more tools. Of the slow
                          tests it has a quarter, and those whose files have changed since the
                          last release
  ./check --all           everything: all tests, also under ASan and TSan, from all releases, with
                          more seeds, rounds and lives, the client projects' whole suites, promise
                          and kubernetes
  ./check STEP ...        only these; "asan" includes "asan-sim" and "asan-servers", and so on.
                          With --ci or --all, they run as they do there
  ./check --changed       what can have broken since the upstream branch, or else by the last commit
  ./check kubernetes      the commands of docs/operations/containers.md, in a Docker and a
                          Kubernetes of its own. It needs root and cgroups of version 1
  ./check promise         the black-box, cluster and S3 tests of the last release, or of PROMISE_OF,
                          on today's server. tests/upgrade/corrections.toml lists what may fail
  ./check genuine         the cluster tests on nats-server; each --flag above runs the changed ones
  ./check search          fresh seeds of the cluster simulation, on all cores, for SEARCH_SECONDS
                          (600) or until SEARCH_SEEDS have run. --ci has sim-search instead: 300
                          seeds that change with the C code
  ./check search-lives    LIVES (6) fresh lives of a cluster. ./check search runs them too

Steps: {steps}.

A failure is final. Only a timeout or a test of an outside suite is repeated, once, and the summary
names it. CHECK_SEED=N uses the seed that an earlier run printed. The output of failed tests is in
build/failed. The last line is "N passed, N failed, N skipped"."""

import os
import random
import shutil
import subprocess
import sys
import threading
import time
import traceback
from collections.abc import Iterator

from checking import changes, progress, slow, steps
from checking.build import builds
from checking.command import ROOT, end_all, say
from checking.kinds import Context
from checking.steps import BASIC, STEPS
from checking.tally import KEPT, Tally

FLAGS = ("--ci", "--all", "--changed")
SEED_MAX = 1_000_000
PROGRESS_S = 50  # a line each minute, also when the machine is busy
PLAIN_PLAN = """\
./check installs what is missing (system packages with apt, the tests' clients into .deps), builds
the server and its tests in build-dev, and runs these steps side by side:
  {steps}
The first run takes up to 15 minutes on two cores. A line each minute shows how far it has got.
./check STEP runs one step, and ./check --help names the others."""


def show_progress(tally: Tally, has_ended: threading.Event) -> None:
    began = time.monotonic()
    while not has_ended.wait(PROGRESS_S):
        minutes, seconds = divmod(round(time.monotonic() - began), 60)
        failed = f"; {len(tally.failures)} failed" if tally.failures else ""
        say(f"[{minutes}:{seconds:02}] {progress.line() or 'waiting'}{failed}")


def install(what: str) -> bool:
    began = time.monotonic()
    with progress.shown("installing tools"):
        code = subprocess.run([ROOT / "tools/install", what]).returncode
    say(f"tools/install {what}: {time.monotonic() - began:.0f} s")
    return code == 0


def run_step(context: Context, name: str) -> None:
    began, passed = time.monotonic(), context.tally.passed
    try:
        with progress.shown(name, lambda: f"{passed[name]} done"):
            STEPS[name](context)
    except Exception:
        context.tally.fail(name, "the step itself", traceback.format_exc())
    spent = f"{time.monotonic() - began:.0f} s, {context.tally.cpu_s[name]:.0f} s of CPU"
    say(f"== {name}: {context.tally.summary(name)} ({spent})")


def run_side_by_side(context: Context, names: list[str]) -> None:
    """The steps that need no further tools begin while these are installed."""
    ended = {name: threading.Event() for name in (*names, "install")}
    has_tools = False

    def work(queue: Iterator[str]) -> None:
        for name in queue:
            try:
                if name in steps.NEED_NO_MORE_TOOLS or (ended["install"].wait() and has_tools):
                    run_step(context, name)
            finally:
                ended[name].set()

    servers, programs, computing = (
        iter([name for name in queue if name in names])
        for queue in (steps.WITH_SERVERS, steps.TEST_PROGRAMS, steps.COMPUTING)
    )

    def compute() -> None:
        """Tests with servers often wait. When nothing else fills the cores, a third step does."""
        work(computing)
        for name in set(names) & set(steps.TEST_PROGRAMS):
            ended[name].wait()
        work(servers)

    for queue in servers, servers, programs:
        threading.Thread(target=work, args=(queue,), daemon=True).start()
    threading.Thread(target=compute, daemon=True).start()
    if waiting := [name for name in names if name not in steps.NEED_NO_MORE_TOOLS]:
        has_tools = install("all")
        if not has_tools:
            context.tally.fail("install", "tools/install all", f"not run: {' '.join(waiting)}")
    ended["install"].set()
    for name in names:
        ended[name].wait()


def choose(context: Context, words: list[str]) -> list[str]:
    names = [name for name in STEPS if name in words or name.partition("-")[0] in words]
    if "--changed" in words:
        names += changes.select(context)
    elif words in (["--ci"], ["--all"]):
        left_out = steps.ON_REQUEST + (steps.ONLY_IN_ALL if context.is_ci else steps.ONLY_IN_CI)
        names += [name for name in STEPS if name not in left_out]
    if "genuine" not in names and words and all(word in FLAGS for word in words):
        context.parts["genuine"] = changes.genuine_files(changes.files())
        names += ["genuine"] if context.parts["genuine"] else []
    return names if words else list(BASIC)


def run_steps(tally: Tally, words: list[str], began: float) -> None:
    shutil.rmtree(KEPT, ignore_errors=True)
    seed = int(os.environ.get("CHECK_SEED") or random.randrange(1, SEED_MAX))
    context = Context(tally, builds(tally), seed, is_long="--all" in words, is_ci="--ci" in words)
    context.unreleased = changes.unreleased() if context.is_ci else []
    context.is_quick = words in ([], ["--changed"])
    names = choose(context, words)
    say(f"CHECK_SEED={seed}", *([f"steps: {' '.join(names)}"] if words else []))
    run_side_by_side(context, names)
    tally.repeat()
    slow.write_measured(tally.test_cpu_s, is_whole=words == ["--all"] and not tally.failures)
    spent = ", ".join(f"{name} {cpu_s:.0f}" for name, cpu_s in tally.cpu_s.items())
    say(f"{time.monotonic() - began:.0f} s in all, CHECK_SEED={seed}; seconds of CPU: {spent}")


def main() -> int:
    words = sys.argv[1:]
    groups = {name.partition("-")[0] for name in STEPS}
    unknown = [w for w in words if w not in (*STEPS, *groups, *FLAGS)]
    if unknown:
        print((__doc__ or "").format(basic=" ".join(BASIC), steps=" ".join(STEPS)))
        if unknown[0] not in ("-h", "--help"):
            print(f"\nnot a step: {unknown[0]}", file=sys.stderr)
            return 2
        return 0
    if len(set(words).intersection(FLAGS)) > 1:
        print(f"give only one of {', '.join(FLAGS)}", file=sys.stderr)
        return 2
    if not words:
        say(PLAIN_PLAN.format(steps=" ".join(BASIC)))
    tally = Tally(allows_any_skip={"--ci", "--all"}.isdisjoint(words))
    began, has_ended = time.monotonic(), threading.Event()
    teller = threading.Thread(target=show_progress, args=(tally, has_ended))
    teller.start()
    try:
        if not install("test"):
            return 1
        run_steps(tally, words, began)
    finally:
        has_ended.set()
        teller.join()  # nothing follows the summary
        end_all()
    return tally.finish()


if __name__ == "__main__":
    sys.exit(main())
