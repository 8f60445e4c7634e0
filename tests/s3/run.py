#!/usr/bin/env python3
"""The S3 port, on one server and on three.

  run.py --binary PATH [--layer libfaults.so] [--servers N] [--brief] [--jobs N] [WORD ...]"""

import argparse
import os
import sys
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib import runner
from lib.runner import Skip  # noqa: F401
from lib.s3.deployments import SESSION, Context


def test(servers=(1, 3), brief=None):
    """The function runs once for each number of servers, with a Context. It may be a coroutine.
    brief: the one number that --brief keeps, if the other run mostly repeats that one."""

    def add(function):
        for count in servers:

            def call(options, count=count):
                return function(Context(options.binary, count, options.layer))

            traits = {"servers": count, "is_repeat": brief not in (None, count)}
            runner.add(f"{runner.name_of(function)} ({count})", call, function.__module__, **traits)
        return function

    return add


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--layer", type=os.path.abspath, help="for the tests that cut the power")
    parser.add_argument("--servers", type=int, help="only the runs with so many")
    parser.add_argument("--brief", action="store_true", help="slow programs meet one server or three, not both")
    options = runner.parse(parser, jobs=4)
    runner.load(HERE)
    # boto3 parses its description of S3 for the first client: once here, and not in each test.
    SESSION.client("s3", "us-east-1", endpoint_url="http://127.0.0.1", aws_access_key_id="-", aws_secret_access_key="-")
    return runner.run(options, lambda test: options.servers in (None, test.traits["servers"]) and not (options.brief and test.traits["is_repeat"]))


if __name__ == "__main__":
    sys.exit(main())
