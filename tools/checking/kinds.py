"""The kinds of programs that steps run, and how their results reach the tally."""

import json
import os
import re
import shlex
import tempfile
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

from checking import progress, slow
from checking.build import Build, Builds
from checking.command import NICE_COMPUTE, CpuBudget, Done, run, say
from checking.sources import code_checksum
from checking.tally import Tally

JOBS = os.cpu_count() or 1
TOTALS = re.compile(r"^(\d+) passed, (\d+) failed", re.M)
OUTSIDE_SUITES = ("quick", "suites", "outside", "redis-py")


@dataclass
class Context:
    tally: Tally
    builds: Builds
    seed: int  # of all tests that have no fixed ones
    is_long: bool = False  # --all: more seeds, rounds and tests than a step has by itself
    is_ci: bool = False  # --ci: of the costly tests, a part that follows from the code
    is_quick: bool = False  # without the slow tests and most seeds
    unreleased: list[str] = field(default_factory=list)  # --ci: files that differ from the release
    changed: list[str] = field(default_factory=list)  # files that count; empty: all
    first_words: list[str] = field(default_factory=list)  # tests that have them run first
    parts: dict[str, list[str]] = field(default_factory=dict)  # by step: files of tests that count


@dataclass(frozen=True)
class KnownFailure:
    name: str  # of the test
    text: str  # a part of its report, so that another failure of the test still counts
    why: str


def command(
    context: Context,
    step: str,
    name: str,
    words: Sequence[str],
    env: Mapping[str, str] = {},
    budget: CpuBudget | None = None,
) -> bool:
    """One test, which is one command that only computes."""
    done = run(words, env, NICE_COMPUTE, budget)
    context.tally.spend(step, done.cpu_s)
    if done.code:
        context.tally.fail(step, name, done.output)
    else:
        context.tally.count(step)
    return done.code == 0


def commands(
    context: Context, step: str, named: Mapping[str, Sequence[str]], env: Mapping[str, str] = {}
) -> None:
    """As many at a time as there are cores."""
    with ThreadPoolExecutor(JOBS) as pool:
        list(pool.map(lambda name: command(context, step, name, named[name], env), named))


def rounds(context: Context, step: str, name: str, words: Sequence[str]) -> None:
    """A runner that takes a seed and only prints its totals: it fails as a whole."""
    words = [*words, f"--seed={context.seed}"]
    done = run(words)
    context.tally.spend(step, done.cpu_s)
    totals = TOTALS.findall(done.output)
    if done.code or not totals:
        context.tally.fail(step, name, f"{done.output}\n{shlex.join(words)}")
    else:
        context.tally.count(step, int(totals[-1][0]))


def _results(
    step: str, words: Sequence[str], env: Mapping[str, str]
) -> tuple[Done, list[dict[str, str]]]:
    def state() -> str:
        ended = Path(file.name).read_bytes().count(b"\n")
        return f"{ended} done"

    with tempfile.NamedTemporaryFile("r", suffix=".jsonl") as file, progress.shown(step, state):
        done = run([*words, "--results", file.name], env)
        return done, [json.loads(line) for line in file]


def _slow_options(context: Context, step: str) -> list[str]:
    options = [f"--slow={name}" for name in slow.listed(step)]
    if options and context.is_ci and step not in slow.WHOLE_IN_CI:
        return [*options, "--slow-part", str(code_checksum() % slow.CI_PARTS), str(slow.CI_PARTS)]
    return options if context.is_quick else []


def runner(
    context: Context,
    step: str,
    words: Sequence[str],
    env: Mapping[str, str] = {},
    known: Sequence[KnownFailure] = (),
) -> None:
    """One of tests/ that keeps what became of each test (tests/lib/results.py)."""
    tally = context.tally
    words = [*words, *(f"--file={part}" for part in context.parts.get(step, []))]
    words += _slow_options(context, step)
    env = {
        **env,
        "FIRST_WORDS": " ".join(context.first_words),
        "CHANGED_TESTS": " ".join(file for file in context.unreleased if file.endswith(".py")),
    }

    def reason_for(result: dict[str, str]) -> str | None:
        listed = (one for one in known if one.name == result["name"])
        return next((one.why for one in listed if one.text in result["text"]), None)

    def repeat(name: str) -> bool:
        same = [word for word in words if not word.startswith("--only=")]
        again, results = _results(step, [*same, "--only", name], env)
        has_passed = again.code == 0 and {result["outcome"] for result in results} == {"passed"}
        if len(results) == 1 and reason_for(results[0]):
            return True
        if not has_passed:
            tally.show(f"{step}: {name}", "".join(one["text"] for one in results) or again.output)
        return has_passed

    done, results = _results(step, words, env)
    tally.spend(step, done.cpu_s)
    has_failure = False
    for result in results:
        name, outcome, text = result["name"], result["outcome"], result["text"]
        if outcome == "passed":
            tally.count(step)
            tally.test_cpu_s[step, name] = float(result.get("cpu_s", 0))
        elif outcome == "repeated":
            tally.count_repeated(step, name)
        elif outcome == "skipped":
            tally.skip(step, name, text)
        elif why := reason_for(result):
            has_failure = True
            tally.excuse(step, name, why)
        else:
            has_failure = True
            may_repeat = outcome == "timeout" or step in OUTSIDE_SUITES
            tally.fail(step, name, text, partial(repeat, name) if may_repeat else None)
    # A repeat that passes must not hide the tests that a broken runner never reached.
    if not results or (done.code and not (has_failure and TOTALS.match(done.tail(1)))):
        tally.fail(step, "the run", done.output)
    elif step not in context.parts:
        for name in sorted({one.name for one in known} - {result["name"] for result in results}):
            tally.fail(step, name, "it is listed as a known failure, but there is no such test")
    say(*(f"   {step}, {line}" for line in re.findall(r"^slowest: .*", done.output, re.M)))


def meson(
    context: Context, step: str, build: Build, options: Sequence[str], env: Mapping[str, str] = {}
) -> None:
    words = ["meson", "test", "-C", build.name, "--no-rebuild", "--logbase", f"{step}-log"]
    log = build.folder / "meson-logs" / f"{step}-log.json"
    log.unlink(missing_ok=True)
    done = run([*words, *options], env, shown_as=step)
    context.tally.spend(step, done.cpu_s)
    tests = [json.loads(line) for line in log.read_text().splitlines()] if log.exists() else []
    for test in tests:
        name = test["name"].split(" / ")[-1]
        output = f"{test['result']}\n{test.get('stdout', '')}\n{test.get('stderr', '')}"
        if test["result"] == "OK":
            context.tally.count(step)
        elif test["result"] == "SKIP":
            context.tally.skip(step, name, output)
        else:
            context.tally.fail(step, name, output)
    if not tests or (done.code and all(test["result"] in ("OK", "SKIP") for test in tests)):
        context.tally.fail(step, "meson test", done.output)
