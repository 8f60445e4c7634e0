#!/usr/bin/env python3
"""Runs the tests of redis-py, from the source archive of the installed version, on the Redis port.

  redis_py_suite.py --binary PATH [WORD ...]

redis_py_failures.toml lists those that may fail. Some tests have a fixed address, so all run in a network namespace."""

import argparse
import fnmatch
import importlib.metadata
import os
import re
import subprocess
import sys
import tarfile
import tempfile
import tomllib
from collections import Counter
from pathlib import Path
from xml.etree import ElementTree

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib.paths import ROOT
from lib.resp.deployments import LISTENING
from lib.results import Results, add_options
from lib.server import Server, until

EXPECTED = tomllib.loads(Path(__file__).with_name("redis_py_failures.toml").read_text())
# The other files test Cluster, the modules, or the client alone.
TOPICS = "commands", "connection_pool", "encoding", "hash", "lock", "pipeline", "pubsub", "scripting"
FILES = [f"{folder}/test_{topic}.py" for folder in ("tests", "tests/test_asyncio") for topic in TOPICS]
MARKS = "not onlycluster and not redismod and not ssl and not replica and not cp_integration"
REFUSAL = re.compile(r"([A-Z][A-Z_. -]*[A-Z]) is not supported")


def fetch():
    name = f"redis-{importlib.metadata.version('redis')}"
    archive = ROOT / ".deps" / f"{name}.tar.gz"
    if not archive.exists():
        words = ["download", "--quiet", "--no-deps", "--no-binary", "redis", "--dest", archive.parent, name.replace("-", "==")]
        subprocess.run([sys.executable, "-m", "pip", *words], check=True)
    return archive


def run_pytest(options, source):
    """The elements of its report. A test's name is the one that pytest takes."""
    words = [sys.executable, "-m", "pytest", "-q", "--tb=native", "-m", MARKS, "--junit-xml=report.xml", "-o", "junit_family=xunit1"]
    words += ["--redis-url=redis://127.0.0.1:6379/0", "-k", " or ".join(options.words), *(options.only or FILES)]
    with Server(options.binary, 'redis { listen: "127.0.0.1:6379" }') as server:
        until(lambda: LISTENING in server.log_text(), server.log_text)
        done = subprocess.run(words, cwd=source, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
        assert server.process.poll() is None, server.log_text()
    assert done.returncode in (0, 1), done.stdout[-3000:] + done.stderr[-3000:]
    for case in ElementTree.parse(source / "report.xml").iter("testcase"):
        file = case.get("file")
        classes = case.get("classname").split(".")[file.count("/") + 1 :]
        yield "::".join([file, *classes, case.get("name")]), case


def kind_of(name, message):
    """Why that failure is expected, or None."""
    refusal = REFUSAL.search(message)
    if refusal and any(fnmatch.fnmatchcase(refusal[1], pattern) for pattern in EXPECTED["refused"]):
        return "a refused command"
    test = name.rpartition("::")[2].partition("[")[0]
    return next((kind for kind, tests in EXPECTED["kinds"].items() if test in tests), None)


def judge(options, source):
    results, others = Results(options.results), Counter()
    for name, case in run_pytest(options, source):
        failure = next((child for child in case if child.tag in ("failure", "error")), None)
        if failure is None and case.find("skipped") is None:
            results.passed(name)
        elif failure is None:
            others["skipped by redis-py"] += 1
        elif kind := kind_of(name, failure.get("message")):
            others[f"failed as expected, {kind}"] += 1
        else:
            results.failed(name, "\n".join(failure.text.splitlines()[-12:]))
    for what, count in sorted(others.items()):
        print(f"{count} {what}")
    return results.end()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--jobs", help="has no effect: the tests share a database")
    parser.add_argument("--archive", help=argparse.SUPPRESS)  # Only the process in the namespace has it.
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    if not options.archive:
        apart = ["unshare", "--net", *(["--map-root-user"] if os.geteuid() else [])]
        return subprocess.run([*apart, sys.executable, *sys.argv, "--archive", fetch()]).returncode
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory(prefix="hw-redis-py-") as folder, tarfile.open(options.archive) as archive:
        archive.extractall(folder)
        return judge(options, next(Path(folder).iterdir()))


if __name__ == "__main__":
    sys.exit(main())
