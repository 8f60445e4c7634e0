"""Runs the programs in tests/redis/libraries on a RedisCluster. They find its servers in REDIS_URLS.

A counter runs until it is ended, and prints a line for each step:
"step SECONDS count NUMBER SERVER" or "step SECONDS error TEXT". If it counts with several clients, each line
begins with the name of one and a blank."""

import collections
import contextlib
import os
import re
import subprocess
import sys
import tempfile
import urllib.parse
from dataclasses import dataclass
from pathlib import Path

from lib.paths import ROOT
from lib.processes import Process
from lib.server import HANG_S, until

FOLDER = ROOT / "tests/redis/libraries"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-cp", ROOT / ".deps/redis-java/*"]
INTERPRETERS = {".py": [sys.executable], ".mjs": ["node"], ".rb": ["ruby"], ".php": ["php"], ".java": JAVA}
# The libraries keep their default time limits, of a second or more, which a busy machine can exceed.
TIMED_OUT = re.compile(r"TimeoutError|i/o timeout|timeout reached|timed out", re.IGNORECASE)
ATTEMPTS_MAX = 4
STEP = re.compile(r"^(?:(\S+) )?step (\S+) (?:count (\d+)|error) (.*)$", re.MULTILINE)


def environment(cluster, members):
    login = f"{cluster.user}:{urllib.parse.quote(cluster.password, safe='')}"
    urls = " ".join(f"rediss://{login}@{member.host}:{cluster.redis_port}" for member in members)
    trust = dict.fromkeys(("REDIS_CA", "SSL_CERT_FILE", "NODE_EXTRA_CA_CERTS"), cluster.ca)
    return {"PATH": os.environ["PATH"], "HOME": cluster.folder, "LANG": "C.UTF-8", "REDIS_URLS": urls} | trust


def command(cluster, program):
    """program: a file in FOLDER or "go", and its arguments."""
    name, *arguments = program.split()
    if name != "go":
        return [*INTERPRETERS[Path(name).suffix], FOLDER / name, *arguments]
    binary = Path(cluster.folder, "go-libraries")
    if not binary.exists():
        subprocess.run(["go", "build", "-buildvcs=false", "-o", binary], cwd=FOLDER / "go", check=True)
    return [binary, *arguments]


def failure_of(cluster, program):
    """Its output if it fails. It starts with an empty database, and again if a library's own time limit has ended it."""
    words, pipes = command(cluster, program), {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    for _ in range(ATTEMPTS_MAX):
        with cluster.client() as client:
            client.ok("FLUSHDB")
        done = subprocess.run(words, env=environment(cluster, cluster), text=True, errors="replace", timeout=HANG_S, **pipes)
        if done.returncode == 0:
            return None
        if not TIMED_OUT.search(done.stdout):
            break
        print(f"{program} has reached a time limit of its library", flush=True)
    return f"{program} ended with {done.returncode}:\n{done.stdout[-3000:]}"


def run_all(cluster, *programs):
    failures = [failure for program in programs if (failure := failure_of(cluster, program))]
    if failures:
        raise AssertionError("\n".join(failures))


@dataclass
class Step:
    seconds: float
    count: int | None
    text: str  # the server's address, or the error


class Counter(contextlib.AbstractContextManager):
    """members: the servers that it is told of. Only a client of Sentinel uses more than the first. env: more variables."""

    def __init__(self, cluster, program, members, **env):
        self.program, self.log = program, Path(tempfile.mkdtemp(dir=cluster.folder), "log")
        self.read_bytes, self.read_steps = 0, collections.defaultdict(list)
        self.process = Process(command(cluster, program), self.log, env=environment(cluster, members) | env, stdin=subprocess.DEVNULL)

    def steps(self, name=""):
        with self.log.open("rb") as file:
            file.seek(self.read_bytes)
            lines = b"".join(file.read().rpartition(b"\n")[:2])
        self.read_bytes += len(lines)
        for client, seconds, count, text in STEP.findall(lines.decode(errors="replace")):
            self.read_steps[client].append(Step(float(seconds), int(count) if count else None, text))
        return list(self.read_steps[name])

    def until_counting(self):
        """Waits for five more steps in a row without an error, and returns all steps so far."""
        before = len(self.steps())

        def is_counting():
            steps = self.steps()
            return len(steps) > before + 5 and all(step.count for step in steps[-5:]) and steps

        return until(is_counting, lambda: f"{self.program} does not count:\n{self.log.read_text()[-2000:]}")

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()
