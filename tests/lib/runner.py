"""Runs tests side by side, each in a process of its own, and judges how they ended."""

import asyncio
import gc
import importlib
import multiprocessing
import multiprocessing.connection
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from lib import asserts, processes, results
from lib.server import HANG_S

CLEANUP_S = 5  # for a test to notice a faulty process by itself
SLOWEST = 5
TIMEOUTS = (TimeoutError, subprocess.TimeoutExpired)


class Skip(Exception):
    pass


@dataclass
class Test:
    name: str
    call: Callable  # takes the options; may return a coroutine
    file: str
    traits: dict

    def words(self):
        return [*self.file.split("_"), *set(self.name.split())]

    def source(self):
        """Its file, from the top of the project."""
        module = self.file if self.file.endswith("_tests") else "__main__"
        return os.path.relpath(sys.modules[module].__file__, Path(__file__).resolve().parents[2])


TESTS = []


def add(name, call, file="", **traits):
    """file: the module of a test that load() finds."""
    TESTS.append(Test(name, call, file, traits))


def name_of(function):
    return function.__name__.replace("_", " ")


def load(folder):
    """Imports its *_tests.py, which know the main program as `run`."""
    sys.modules["run"] = sys.modules["__main__"]
    for path in sorted(Path(folder).glob("*_tests.py")):
        importlib.import_module(path.stem)


def parse(parser, jobs):
    parser.add_argument("--jobs", type=int, default=jobs, help="tests at a time: they mostly wait")
    parser.add_argument("--limit", type=float, default=max(720, 3 * HANG_S), help="seconds after which a test counts as stuck")
    parser.add_argument("words", nargs="*", help="only tests whose names have one of them")
    parser.add_argument("--part", type=int, nargs=2, default=(0, 1), metavar=("K", "N"), help="every Nth test, from K < N on")
    parser.add_argument("--slow", action="append", default=[], metavar="NAME", help="leave this test out, unless it shares a word with FIRST_WORDS or CHANGED_TESTS has its file")
    parser.add_argument("--slow-part", type=int, nargs=2, metavar=("K", "N"), help="of those tests, run every Nth, from K < N on")
    results.add_options(parser)
    return parser.parse_args()


def run(options, wanted=lambda test: True):
    """Runs the added tests that the options choose, first those that share most words with FIRST_WORDS in the
    environment, then those with the trait `heavy`. Returns the exit code."""
    waiting = [test for test in TESTS if wanted(test) and results.is_chosen(options, test.name, test.file)]
    if not options.only:
        waiting = waiting[options.part[0] :: options.part[1]]
    first = set(os.environ.get("FIRST_WORDS", "").split())
    changed = os.environ.get("CHANGED_TESTS", "").split()
    slow = [test.name for test in waiting if test.name in options.slow and not options.only]
    if options.slow_part:
        del slow[options.slow_part[0] :: options.slow_part[1]]
    waiting = [test for test in waiting if test.name not in slow or first.intersection(test.words()) or test.source() in changed]
    waiting.sort(key=lambda test: (-sum(word in first for word in test.words()), not test.traits.get("heavy")))
    asserts.show_values()
    gc.freeze()  # or each test's process copies the pages of all that is imported
    told, running, times, displaced = results.Results(options.results), {}, [], set()
    for name in set(options.only) - {test.name for test in waiting}:
        told.failed(name, "there is no such test")
    while waiting or running:
        while waiting and len(running) < max(1, options.jobs):
            attempt = Attempt(waiting.pop(0), options)
            running[attempt.pipe] = attempt
        for pipe in multiprocessing.connection.wait(running):
            attempt = running.pop(pipe)
            outcome, why, logs, cpu_s = attempt.finish()
            if attempt.was_port_taken and outcome in ("failed", "timeout") and attempt.test.name not in displaced:
                displaced.add(attempt.test.name)
                waiting.insert(0, attempt.test)  # it chooses other ports
                continue
            told.add(attempt.test.name, "repeated" if outcome == "passed" and attempt.test.name in displaced else outcome, why, logs, cpu_s)
            times.append((cpu_s, time.monotonic() - attempt.began, attempt.test.name))
    for cpu_s, seconds, name in sorted(times, key=lambda spent: -spent[0] - spent[1] / max(1, options.jobs))[:SLOWEST]:
        print(f"slowest: {seconds:.0f} s, {cpu_s:.0f} s of CPU, {name}")
    return told.end()


class Attempt:
    """One test while it runs."""

    def __init__(self, test, options):
        self.test, self.began, self.was_port_taken = test, time.monotonic(), False
        self.reports = Path(tempfile.mkdtemp(prefix="hw-reports-"))
        self.pipe, theirs = multiprocessing.Pipe(duplex=False)
        self.child = multiprocessing.get_context("fork").Process(target=self.in_child, args=(options, theirs))
        self.child.start()
        theirs.close()

    def finish(self):
        """(outcome, why, the logs of its processes, seconds of CPU)"""
        with self.pipe:
            try:
                outcome, why, logs, cpu_s, self.was_port_taken = self.pipe.recv()
            except EOFError:
                outcome, why, logs, cpu_s = "failed", "the test's own process ended without a result", "", 0
        self.child.join()
        reports = "".join(path.read_text(errors="replace") for path in self.reports.iterdir())
        shutil.rmtree(self.reports)
        if processes.SANITIZER_REPORT.search(reports):
            outcome, self.was_port_taken = "failed", False
        return outcome, why + (reports[: processes.SHOWN_CHARS] if outcome == "failed" else ""), logs, cpu_s

    def in_child(self, options, pipe):
        # Also a command that is meant to fail, and whose output nobody reads, leaves its report there.
        for name in ("ASAN_OPTIONS", "UBSAN_OPTIONS", "TSAN_OPTIONS"):
            os.environ[name] = f"{os.environ.get(name, '')}:log_path={self.reports}/report"
        once = threading.Lock()

        def end(outcome, why):
            with once:
                processes.kill_all()
                faults = [process.fault for process in processes.faulty()]
                why += "".join(fault for fault in faults if fault not in why)
                sys.stdout.flush()
                pipe.send(("failed" if faults else outcome, why, processes.logs(), sum(os.times()[:4]), processes.was_port_taken()))
                os._exit(0)  # without waiting for the test's threads

        def watch():
            while not processes.faulty() and time.monotonic() < self.began + options.limit:
                time.sleep(0.25)
            time.sleep(CLEANUP_S)
            end("failed", where_it_waits())

        threading.Thread(target=watch, daemon=True).start()
        end(*self.outcome(options))

    def outcome(self, options):
        try:
            result = self.test.call(options)
            if asyncio.iscoroutine(result):
                asyncio.run(result)
            return "passed", ""
        except Skip as why:
            return "skipped", str(why)
        except (Exception, SystemExit, asyncio.CancelledError) as error:
            # What did not come within HANG_S is lost or stuck. Only a shorter limit says that the machine was busy.
            is_late = is_only_timeout(error) and time.monotonic() - self.began < HANG_S
            return "timeout" if is_late else "failed", traceback.format_exc()


def where_it_waits():
    """The test's stack, and then the same on one line for the summary."""
    stack = traceback.extract_stack(sys._current_frames()[threading.main_thread().ident])
    own = stack[max(at for at, frame in enumerate(stack) if frame.filename == __file__) + 1 :]
    calls = " > ".join(f"{frame.name}:{frame.lineno}" for frame in own)
    return "".join(traceback.format_list(own)) + f"stuck in {calls}\n"


def is_only_timeout(error):
    """Not one in the cleanup after another error."""
    earlier = error.__context__
    while isinstance(earlier, (*TIMEOUTS, asyncio.CancelledError)):
        earlier = earlier.__context__
    return isinstance(error, TIMEOUTS) and earlier is None
