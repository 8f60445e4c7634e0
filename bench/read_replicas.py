#!/usr/bin/env python3
"""What a read replica costs a put, how soon far watchers have the value, and what crosses the link.

  read_replicas.py BINARY [--rtt-ms 80]

Two regions of three servers, with a proxy between them that delays and counts their traffic.
Values are random, so compression does not shrink them. Idle traffic is subtracted."""

import argparse
import os
import statistics
import sys
import time
import types
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import SuperCluster, ask

WATCHERS = 50


def create(regions: Any, name: str, read_replicas: str) -> Any:
    """Returns a connection to its leader."""

    def is_ready(info: dict[str, Any]) -> bool:
        cluster = info.get("cluster", {})
        return "leader" in cluster and all(r["current"] for r in cluster.get("read_replicas", []))

    metadata = {"holdwater.read_replicas": read_replicas}
    with regions["east"][0].wire() as wire:
        ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": 3, "metadata": metadata})
        leader = ask(wire, f"STREAM.INFO.{name}", wanted=is_ready)["cluster"]["leader"]
    return regions.server(leader).wire()


def put_ms(wire: Any, name: str, size: int = 1024) -> float:
    data, began = os.urandom(size), time.monotonic()
    assert b'"error"' not in wire.request(name, data).data
    return 1000 * (time.monotonic() - began)


def compare_puts(plain: Any, far: Any) -> None:
    without: list[float] = []
    beside: list[float] = []
    for _ in range(10):
        without += [put_ms(plain, "PLAIN") for _ in range(200)]
        beside += [put_ms(far, "FAR") for _ in range(200)]
        time.sleep(0.2)
    print(f"median put, no read replica: {statistics.median(without):.3f} ms")
    print(f"median put, with one: {statistics.median(beside):.3f} ms")


def count_bytes(line: Any, wire: Any) -> None:
    before = line.carried
    time.sleep(4)
    idle_per_s = (line.carried - before) / 4
    for size in (128, 1024, 16384):
        before, began, count = line.carried, time.monotonic(), 1000
        for _ in range(count):
            put_ms(wire, "FAR", size)
        ask(wire, "STREAM.INFO.FAR", wanted=lambda i: not i["cluster"]["read_replicas"][0]["lag"])
        crossed = line.carried - before - idle_per_s * (time.monotonic() - began)
        print(f"link bytes per byte put, {size} B one at a time: {crossed / count / size:.2f}")


def time_watchers(regions: Any, wire: Any) -> None:
    watchers = [regions["west"][n % 3].wire() for n in range(WATCHERS)]
    config = {"ack_policy": "none", "mem_storage": True, "deliver_policy": "new"}
    for n, watcher in enumerate(watchers):
        watcher.sub(f"w{n}")
        body = {"stream_name": "FAR", "config": config | {"deliver_subject": f"w{n}"}}
        ask(watcher, "CONSUMER.CREATE.FAR", body)
    times = []
    for _ in range(50):
        began = time.monotonic()
        put_ms(wire, "FAR")
        for watcher in watchers:
            watcher.take()
        times.append(1000 * (time.monotonic() - began))
    print(f"median, put to the last of {WATCHERS} watchers: {statistics.median(times):.1f} ms")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary")
    parser.add_argument("--rtt-ms", type=float, default=80)
    options = parser.parse_args()
    ours = types.SimpleNamespace(binary=os.path.abspath(options.binary), is_ours=True)
    sizes = {"east": 3, "west": 3}
    with SuperCluster(ours, sizes, jetstream=True, rtt_s=options.rtt_ms / 1000) as regions:
        far = create(regions, "FAR", "west")
        compare_puts(create(regions, "PLAIN", "none"), far)
        count_bytes(regions.line("east", "west"), far)
        time_watchers(regions, far)


if __name__ == "__main__":
    main()
