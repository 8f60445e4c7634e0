#!/usr/bin/env python3
"""Clusters of three servers: ours, and the genuine ones, which must do the same.

  run.py --ours PATH [--genuine PATH] [--layer libfaults.so] [--jobs N] [WORD ...]"""

import argparse
import asyncio
import glob
import importlib
import multiprocessing
import os
import sys
import traceback
from concurrent.futures import ProcessPoolExecutor

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path[:0] = [os.path.join(HERE, "..", "lib"), HERE]
from results import Results, add_options, is_chosen

TESTS = []


def test(only_ours=False):
    """only_ours: of what the genuine server does not do, or says in other words. The function gets
    a Context; it may be a coroutine."""

    def add(function):
        kinds = ("ours",) if only_ours else ("ours", "genuine")
        name = function.__name__.replace("_", " ")
        TESTS.extend((f"{name} ({kind})", kind, function) for kind in kinds)
        return function

    return add


class Skip(Exception):
    pass


class Context:
    def __init__(self, binaries, kind):
        self.binaries, self.binary, self.is_ours = binaries, binaries[kind], kind == "ours"
        self.layer = binaries["layer"]


def run_one(binaries, at):
    """(outcome, why); TESTS came along with the fork."""
    _, kind, function = TESTS[at]
    try:
        result = function(Context(binaries, kind))
        if asyncio.iscoroutine(result):
            asyncio.run(result)
        return "passed", ""
    except Skip as why:
        return "skipped", str(why)
    except Exception:
        return "failed", traceback.format_exc()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ours", required=True)
    parser.add_argument("--genuine")
    parser.add_argument("--layer", help="for the tests that set clocks")
    parser.add_argument("--jobs", type=int, default=3, help="tests at a time: they mostly wait")
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    sys.modules["run"] = sys.modules["__main__"]
    for path in sorted(glob.glob(os.path.join(HERE, "*_tests.py"))):
        importlib.import_module(os.path.basename(path)[:-3])
    binaries = {"ours": os.path.abspath(options.ours), "layer": options.layer}
    if options.genuine:
        binaries["genuine"] = os.path.abspath(options.genuine)
    chosen = [
        at
        for at, (name, kind, function) in enumerate(TESTS)
        if kind in binaries and is_chosen(options, name, function.__module__)
    ]
    results = Results(options.results)
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork")) as pool:
        ends = [pool.submit(run_one, binaries, at) for at in chosen]
        for at, end in zip(chosen, ends, strict=True):
            results.add(TESTS[at][0], *end.result())
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
