#!/usr/bin/env python3
"""Black-box tests of the binary: what a user sees of ordering, limits, files, signals, restarts.

  run.py --binary PATH [--tolerant] [--jobs N] [WORD ...]    --tolerant: a sanitizer build: heavy tests are left out"""
import argparse, os, sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from lib import runner
from lib.runner import Skip  # noqa: F401


def test(heavy=False, workers=()):
    """workers: run once for each number, the configuration gets `workers: N`."""
    def add(function):
        for n in workers or (None,):
            def call(options, n=n):
                return function(Context(options.binary, options.tolerant), *([f"workers: {n}\n"] if n else []))
            runner.add(runner.name_of(function) + (f" ({n} workers)" if n else ""), call, function.__module__, heavy=heavy)
        return function
    return add


class Context:
    def __init__(self, binary, tolerant):
        self.binary, self.tolerant = os.path.abspath(binary), tolerant


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--tolerant", action="store_true")
    options = runner.parse(parser, jobs=6)
    runner.load(HERE)
    return runner.run(options, lambda test: not (test.traits["heavy"] and options.tolerant))


if __name__ == "__main__":
    sys.exit(main())
