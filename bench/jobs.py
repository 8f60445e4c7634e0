#!/usr/bin/env python3
"""BullMQ's jobs a second on three replicas, beside one Valkey with appendfsync always.

A producer adds jobs of 100 bytes, and one worker then finishes them. Needs tools/install all."""

import argparse
import json
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import ROOT, Figures
from lib.resp.deployments import PASSWORD, USER, Context  # type: ignore[import-not-found]
from lib.resp.valkey import Valkey  # type: ignore[import-not-found]

PROGRAM = ROOT / "tests/redis/jobs/javascript/rate.mjs"

Target = tuple[str, list[int]]  # the URL, and the servers' process ids


@contextmanager
def holdwater(binary: str, count: int) -> Iterator[Target]:
    """The client connects to the bucket's leader."""
    with Context(binary, count).start() as servers, servers.client() as client:
        client.ok("SET", "first", "write")
        url = f"redis://{USER}:{PASSWORD}@127.0.0.1:{servers[servers.leader()].redis_port}"
        yield url, [server.process.pid for server in servers.cluster]


@contextmanager
def valkey() -> Iterator[Target]:
    with Valkey("--appendonly", "yes", "--appendfsync", "always") as server:
        yield server.url, [server.process.pid]


def cpu_us(pids: list[int]) -> float:
    """Of these processes and of their children, which run the scripts."""
    lists = (path for pid in pids for path in Path(f"/proc/{pid}/task").glob("*/children"))
    children = [int(word) for path in lists for word in path.read_text().split()]
    return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in pids + children) / 1000


def measure(target: Target, jobs: int, concurrency: int) -> Figures:
    url, pids = target
    cpu_before = cpu_us(pids)
    words = ["node", str(PROGRAM), url, str(jobs), str(concurrency)]
    figures: Figures = json.loads(subprocess.check_output(words))
    figures["cpu_us"] = (cpu_us(pids) - cpu_before) / jobs
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=lambda path: str(Path(path).resolve()))
    parser.add_argument("--jobs", type=int, default=10_000)
    parser.add_argument("--concurrency", type=int, default=100, help="of adds, and of the worker")
    parser.add_argument("--runs", type=int, default=3, help="the table has their medians")
    options = parser.parse_args()
    setups: dict[str, Callable[[], AbstractContextManager[Target]]] = {
        "Holdwater, 3 replicas": partial(holdwater, options.binary, 3),
        "Holdwater, 1 server": partial(holdwater, options.binary, 1),
        "Valkey": valkey,
    }
    print(f"{'':22}   added/s  finished/s  CPU of all servers, us/job")
    for name, setup in setups.items():
        runs = []
        for _ in range(options.runs):
            with setup() as target:
                runs.append(measure(target, options.jobs, options.concurrency))
        adds, finishes, cpu = (
            statistics.median(run[key] for run in runs) for key in ("adds", "finishes", "cpu_us")
        )
        print(f"{name:22} {adds:9.0f} {finishes:11.0f} {cpu:27.0f}", flush=True)


if __name__ == "__main__":
    main()
