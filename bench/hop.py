#!/usr/bin/env python3
"""Messages over one hop of a cluster: who publishes is at one server, who subscribes at another.

  hop.py --binary PATH --other NATS_SERVER --generator LOAD [--pairs 3] [--seconds 2]

LOAD is the load generator of bench.py. CPU is that of both servers, user and system, for each
message or answer that arrived; they share one core, and the generator has the other."""

import argparse
import json
import os
import statistics
import subprocess
import sys
from pathlib import Path
from typing import Any, NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.cluster.rig import Cluster  # type: ignore[import-not-found]  # noqa: E402
from lib.server import until  # type: ignore[import-not-found]  # noqa: E402
from lib.wire import Msg, Wire  # type: ignore[import-not-found]  # noqa: E402


class Shape(NamedTuple):
    """A workload of the generator, and the subscription that it makes at a server."""

    load: list[str]
    subject: str
    queue: str | None
    server: int


SHAPES = {
    "publish 128 B": Shape(["-w", "pubsub", "--size", "128"], "bb.00000", None, 1),
    "publish 16 KiB": Shape(["-w", "pubsub", "--size", "16384"], "bb.00000", None, 1),
    "request-reply, 64 outstanding": Shape(["-w", "reqrep", "--window", "64"], "svc.echo", "q", 0),
}


def stand_in(early: Wire, running: subprocess.Popen[bytes]) -> bytes:
    """Subscribed before the generator was, as its first message does not wait until the other
    server has heard of it. Leaves when that one comes; what it got is answered."""
    came = [early.take(lambda op: isinstance(op, Msg) and op.data)]
    early.send("UNSUB 1\r\n")
    came += [op for op in early.flush() if isinstance(op, Msg)]
    for op in came:
        if op.reply:
            early.pub(op.reply, op.data)
    early.flush()
    return running.communicate()[0]


def measure(binary: str, options: argparse.Namespace, shape: Shape) -> float:
    """µs of server CPU a message."""
    with Cluster(binary, size=2) as cluster:
        cluster.until_whole()
        members = list(cluster)
        ports = ",".join(f"127.0.0.1:{member.client_port}" for member in members)
        load = [options.generator, *shape.load, "--time", str(options.seconds)]
        load += ["--spread", "-s", ports, "--pid", ",".join(str(m.process.pid) for m in members)]
        with members[shape.server].wire() as early, members[1 - shape.server].wire() as probe:
            early.sub(shape.subject, shape.queue)
            until(lambda: "503" not in str(probe.request(shape.subject, timeout=0.1)), "known")
            early.flush()
            running = subprocess.Popen(["taskset", "-c", "1", *load], stdout=subprocess.PIPE)
            out = stand_in(early, running)
        result: dict[str, Any] = json.loads(out.splitlines()[-1])
        assert result["errors"] == 0, result
        return float(result["cpu_us_op"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other", required=True)
    parser.add_argument("--generator", required=True)
    parser.add_argument("--pairs", type=int, default=3)
    parser.add_argument("--seconds", type=float, default=2)
    options = parser.parse_args()
    os.sched_setaffinity(0, {0})
    for name, shape in SHAPES.items():
        ours, theirs = [], []
        for _ in range(options.pairs):
            ours.append(measure(options.binary, options, shape))
            theirs.append(measure(options.other, options, shape))
        a, b = statistics.median(ours), statistics.median(theirs)
        print(f"{name}: {a:.2f} µs, other {b:.2f} µs, ratio {a / b:.2f}", flush=True)


if __name__ == "__main__":
    main()
