#!/usr/bin/env python3
"""The S3 port, on one server and on three.

  run.py --binary PATH [--layer libfaults.so] [--servers N] [--jobs N] [WORD ...]"""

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
sys.path[:0] = [HERE, os.path.join(HERE, "..", "lib"), os.path.join(HERE, "..", "cluster")]
from deployments import Context, Skip
from results import Results, add_options, is_chosen

TESTS = []


def test(servers=(1, 3)):
    """The function runs once for each number of servers, with a Context. It may be a coroutine."""

    def add(function):
        name = function.__name__.replace("_", " ")
        TESTS.extend((f"{name} ({count})", count, function) for count in servers)
        return function

    return add


def run_one(binary, layer, at):
    """(outcome, why); TESTS came along with the fork."""
    _, servers, function = TESTS[at]
    try:
        result = function(Context(binary, servers, layer))
        if asyncio.iscoroutine(result):
            asyncio.run(result)
        return "passed", ""
    except Skip as why:
        return "skipped", str(why)
    except Exception:
        return "failed", traceback.format_exc()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--layer", help="for the tests that cut the power")
    parser.add_argument("--servers", type=int, help="only the runs with so many")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    sys.modules["run"] = sys.modules["__main__"]
    for path in sorted(glob.glob(os.path.join(HERE, "*_tests.py"))):
        importlib.import_module(os.path.basename(path)[:-3])
    chosen = [
        at
        for at, (name, servers, function) in enumerate(TESTS)
        if options.servers in (None, servers) and is_chosen(options, name, function.__module__)
    ]
    binary, layer = os.path.abspath(options.binary), options.layer and os.path.abspath(options.layer)
    results = Results(options.results)
    with ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork")) as pool:
        ends = [pool.submit(run_one, binary, layer, at) for at in chosen]
        for at, end in zip(chosen, ends, strict=True):
            results.add(TESTS[at][0], *end.result())
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
