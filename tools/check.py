#!/usr/bin/env python3
"""Installs what is missing, builds and runs the tests: ./check.

  ./check                 one build, then: {basic}
  ./check --all           all steps, with more seeds and on the binary of ./run; CI runs this
  ./check STEP ...        only these
  ./check --changed       what can have broken since the upstream branch, or else by the last commit
  ./check --suites        --all, with the client projects' whole suites instead of an eighth

Steps: {steps}.

A test that fails is run again when nothing else runs, and told either way. One that passes then is
counted as passed, but depends on how busy the machine is: mend it. What the failed ones said is in
build/failed. The last line is "N passed, N failed, N skipped"."""

import contextlib
import shutil
import subprocess
import sys
import threading
import time
import traceback
from collections import deque
from collections.abc import Iterator

from checking import changes
from checking.build import builds
from checking.command import ROOT, end_all
from checking.steps import BASIC, COMPUTING, WAITING, Context, Step, suites
from checking.tally import KEPT, Tally

STEPS = {**COMPUTING, **WAITING}


def take_steps(own: deque[str], other: deque[str]) -> Iterator[str]:
    """The steps of a lane in their order, then those that the other lane would reach last."""
    for take in (own.popleft, other.pop):
        with contextlib.suppress(IndexError):
            while True:
                yield take()


def run_steps(context: Context, steps: dict[str, Step], names: Iterator[str]) -> None:
    for name in names:
        began = time.monotonic()
        try:
            steps[name](context)
        except Exception:
            context.tally.fail(name, "the step itself", traceback.format_exc())
        print(f"== {name}: {time.monotonic() - began:.0f} s", flush=True)


def run_side_by_side(context: Context, steps: dict[str, Step]) -> None:
    computing = deque(name for name in steps if name in COMPUTING)
    waiting = deque(name for name in steps if name not in COMPUTING)
    lanes = take_steps(computing, waiting), take_steps(waiting, computing)
    threads = [threading.Thread(target=run_steps, args=(context, steps, lane)) for lane in lanes]
    for thread in threads:
        thread.daemon = True
        thread.start()
    for thread in threads:
        thread.join()


def finish(tally: Tally) -> int:
    """Runs again what failed, and says how all of it ended."""
    good, bad = tally.run_again()
    if bad:
        print("Failed:", *(failure.title for failure in bad), sep="\n  ")
    if good:
        print("FAILED, THEN PASSED ALONE. To be mended: a test waits for events, never for time.")
        print(*(f"  {failure.title}" for failure in good), sep="\n")
    passed = tally.passed + len(good)
    print(f"{passed} passed, {len(bad)} failed, {tally.skipped} skipped")
    return 1 if bad or not passed else 0


def main() -> int:
    words = sys.argv[1:]
    unknown = [w for w in words if w not in STEPS and w not in ("--all", "--changed", "--suites")]
    if unknown:
        print((__doc__ or "").format(basic=" ".join(BASIC), steps=" ".join(STEPS)))
        if unknown[0] not in ("-h", "--help"):
            print(f"\nnot a step: {unknown[0]}", file=sys.stderr)
            return 2
        return 0
    needs = "test" if set(words) <= set(BASIC) else "all"
    if subprocess.run([ROOT / "tools/install", needs]).returncode:
        return 1
    shutil.rmtree(KEPT, ignore_errors=True)
    tally, began = Tally(), time.monotonic()
    context = Context(tally, builds(tally), is_brief=not words or "--changed" in words)
    steps = {name: step for name, step in STEPS.items() if name in (words or BASIC)}
    if "--changed" in words:
        steps = changes.select(context)
    if "--suites" in words:
        steps = {name: s for name, s in (steps or STEPS).items() if name != "quick"}
        steps["suites"] = suites
    try:
        run_side_by_side(context, steps or STEPS)
        spent = ", ".join(f"{name} {cpu_s:.0f}" for name, cpu_s in tally.cpu_s.items())
        print(f"{time.monotonic() - began:.0f} s in all; seconds of CPU: {spent}", flush=True)
        code = finish(tally)
    finally:
        end_all()
    return code


if __name__ == "__main__":
    sys.exit(main())
