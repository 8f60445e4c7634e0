#!/usr/bin/env python3
"""Many replicated streams on three servers: idle CPU, memory, failover, restart.

  groups.py --binary PATH [--streams 30000]

Each phase ends when every stream has answered. CPU is that of all running servers together."""

import argparse
import json
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.cluster.rig import Cluster, Member  # type: ignore[import-not-found]  # noqa: E402
from lib.wire import Msg  # type: ignore[import-not-found]  # noqa: E402

WINDOW = 2000
PHASE_S_MAX = 300
IDLE_S = 5

Request = Callable[[int], tuple[str, str]]


def create(n: int) -> tuple[str, str]:
    config = {"name": f"S{n}", "subjects": [f"s.{n}"], "num_replicas": 3}
    return f"$JS.API.STREAM.CREATE.S{n}", json.dumps(config)


def publish(n: int) -> tuple[str, str]:
    return f"s.{n}", "x"


def ask_all(member: Member, count: int, request: Request) -> None:
    """Repeats the requests that fail or get no answer."""
    left = set(range(count))
    end = time.monotonic() + PHASE_S_MAX
    with member.wire() as wire:
        wire.sub("r.*")
        while left:
            if time.monotonic() > end:
                raise TimeoutError(f"{len(left)} streams do not answer")
            batch = [(n, *request(n)) for n in sorted(left)[:WINDOW]]
            wire.send("".join(f"PUB {to} r.{n} {len(text)}\r\n{text}\r\n" for n, to, text in batch))
            waiting = {n for n, _, _ in batch}
            try:
                while waiting:
                    answer = wire.next(5 if request is create else 1)
                    if isinstance(answer, Msg):
                        waiting.discard(n := int(answer.subject[2:]))
                        if answer.data and b'"error"' not in answer.data:
                            left.discard(n)
            except TimeoutError:
                continue
            if any(n in left for n, _, _ in batch):
                time.sleep(0.05)


def cpu_s(cluster: Cluster) -> dict[int, float]:
    def of(pid: int) -> float:
        """Its CPU clock, as clock_getcpuclockid names it, counts threads that have ended too."""
        return time.clock_gettime(~pid << 3 | 2)

    return {member.process.pid: of(member.process.pid) for member in cluster.running()}


@contextmanager
def phase(cluster: Cluster, name: str) -> Iterator[None]:
    began, before = time.monotonic(), cpu_s(cluster)
    yield
    seconds = time.monotonic() - began
    cpu = sum(now - before.get(pid, 0) for pid, now in cpu_s(cluster).items())
    memory = max(member.get("/varz")["mem"] for member in cluster.running()) / 1e6
    load = f"CPU {cpu:6.2f} s ({cpu / seconds:6.1%})"
    print(f"{name:28}{seconds:6.1f} s  {load}  {memory:4.0f} MB each", flush=True)


def idle(cluster: Cluster, name: str) -> None:
    """After the checkpoints that follow the writes."""
    time.sleep(IDLE_S)
    for member in cluster.running():
        member.until_at_rest()
    with phase(cluster, name):
        time.sleep(IDLE_S)


def measure(cluster: Cluster, count: int) -> None:
    first, second = cluster["n1"], cluster["n2"]
    ask_all(first, 1, create)
    with phase(cluster, "create"):
        ask_all(first, count, create)
    with phase(cluster, "publish to each"):
        ask_all(first, count, publish)
    idle(cluster, "idle")
    with phase(cluster, "one killed, publish to each"):
        first.kill()
        ask_all(second, count, publish)
    idle(cluster, "idle without it")
    with phase(cluster, "it is back, publish to each"):
        first.start()
        ask_all(first, count, publish)
    for member in cluster:
        member.kill()
    with phase(cluster, "all killed, publish to each"):
        with ThreadPoolExecutor() as pool:
            list(pool.map(Member.start, cluster))
        ask_all(first, count, publish)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=Path)
    parser.add_argument("--streams", type=int, default=30000)
    options = parser.parse_args()
    with Cluster(str(options.binary.resolve()), jetstream=True) as cluster:
        cluster.until_whole()
        measure(cluster, options.streams)


if __name__ == "__main__":
    main()
