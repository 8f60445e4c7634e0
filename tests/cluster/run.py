#!/usr/bin/env python3
"""Clusters of three servers: ours, and the genuine ones, which must do the same.

  run.py --ours PATH [--genuine PATH [--kind ours|genuine]] [--layer libfaults.so] [--jobs N] [WORD ...]"""

import argparse
import os
import sys
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib import runner
from lib.runner import Skip  # noqa: F401


def test(only_ours=False):
    """only_ours: of what the genuine server does not do, or says in other words. The function gets
    a Context; it may be a coroutine."""

    def add(function):
        for kind in ("ours",) if only_ours else ("ours", "genuine"):
            name = f"{runner.name_of(function)} ({kind})"
            runner.add(name, lambda options, kind=kind: function(Context(options.binaries, kind)), function.__module__, kind=kind)
        return function

    return add


class Context:
    def __init__(self, binaries, kind):
        self.binaries, self.binary, self.is_ours = binaries, binaries[kind], kind == "ours"
        self.layer = binaries["layer"]
        self.has_console = binaries["console"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--ours", required=True)
    parser.add_argument("--genuine")
    parser.add_argument("--layer", help="for the tests that set clocks")
    parser.add_argument("--console", action="store_true", help="the table of findings looks at the console too, in Chromium")
    parser.add_argument("--kind", choices=("ours", "genuine"), help="only the runs with these servers")
    options = runner.parse(parser, jobs=6)
    options.binaries = {"ours": os.path.abspath(options.ours), "layer": options.layer, "console": options.console}
    if options.genuine:
        options.binaries["genuine"] = os.path.abspath(options.genuine)
    runner.load(HERE)
    kinds = [kind for kind in options.binaries if options.kind in (None, kind)]
    return runner.run(options, lambda test: test.traits["kind"] in kinds)


if __name__ == "__main__":
    sys.exit(main())
