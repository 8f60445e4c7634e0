#!/usr/bin/env python3
"""The Redis port, on one server and on three.

  run.py --binary PATH [--layer libfaults.so] [--servers N] [--jobs N] [WORD ...]"""

import argparse
import os
import sys
from pathlib import Path

# This folder must not get an __init__.py: with tests/ in the path, it would hide the package redis.
HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib import runner
from lib.resp.deployments import Context


def test(servers=(1, 3), heavy=False):
    """The function runs once for each number of servers, with a Context. It may be a coroutine.
    heavy: it takes long, so it starts first."""

    def add(function):
        for count in servers:

            def call(options, count=count):
                return function(Context(options.binary, count, options.layer))

            runner.add(f"{runner.name_of(function)} ({count})", call, function.__module__, servers=count, heavy=heavy)
        return function

    return add


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--layer", type=os.path.abspath, help="for the tests that cut the power")
    parser.add_argument("--servers", type=int, help="only the runs with so many")
    options = runner.parse(parser, jobs=3)
    runner.load(HERE)
    return runner.run(options, lambda test: options.servers in (None, test.traits["servers"]))


if __name__ == "__main__":
    sys.exit(main())
