#!/usr/bin/env python3
"""What ten copies of an object take on each of three servers, also after a snapshot transfer; and
what deduplication costs payloads that are unique."""

import argparse
import os
import shutil
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Server, Wire, started, until
from transactions import cpu_us

CHUNK = 128 * 1024
COPIES = 10
WINDOW = 16


def create(wire: Wire, name: str, dedup: str) -> None:
    config = {"name": name, "num_replicas": 3, "metadata": {"_holdwater.dedup": dedup}}
    if "error" in (answer := wire.api(f"STREAM.CREATE.{name}", config)):
        raise RuntimeError(answer)


def put(wire: Wire, stream: str, data: bytes) -> None:
    for start in range(0, len(data), WINDOW * CHUNK):
        chunks = range(start, min(start + WINDOW * CHUNK, len(data)), CHUNK)
        for at in chunks:
            wire.pub(stream, data[at : at + CHUNK], wire.new_inbox())
        for _ in chunks:
            if b'"seq"' not in (answer := wire.take().data) or b"error" in answer:
                raise RuntimeError(answer)


def report_space(servers: list[Server], what: str, wait_s: int) -> None:
    time.sleep(wait_s)
    for server in servers:
        store = server.get("/jsz")["hw_store"]
        live, log = store["live_bytes"] / 1e6, store["log_bytes"] / 1e6
        print(f"{server.name}, {wait_s} s after {what}: {live:.0f} MB live, {log:.0f} MB of log")


def measure_copies(servers: list[Server], wire: Wire, megabytes: int, wait_s: int) -> None:
    data, late = os.urandom(megabytes * 1_000_000), servers[-1]
    create(wire, "COPIES", "on")
    for _ in range(COPIES):
        put(wire, "COPIES", data)
    report_space(servers, "the last put", wait_s)
    late.kill()
    shutil.rmtree(f"{late.dir}/store")
    late.start()
    until(lambda: "filled account=$G stream=COPIES" in late.log_text(), "the snapshot", 600)
    report_space([late], "its snapshot", wait_s)


def measure_unique(servers: list[Server], wire: Wire, rounds: int) -> None:
    spent = {"on": 0.0, "off": 0.0}
    for dedup in spent:
        create(wire, dedup, dedup)
    for _ in range(rounds):
        for dedup in spent:
            data, before = os.urandom(WINDOW * CHUNK), cpu_us(servers)
            put(wire, dedup, data)
            spent[dedup] += cpu_us(servers) - before
    for dedup, total in spent.items():
        print(f"unique chunks, dedup {dedup}: {total / rounds / WINDOW:.0f} us of CPU each")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--megabytes", type=int, default=100)
    parser.add_argument("--wait", type=int, default=60, help="seconds")
    parser.add_argument("--rounds", type=int, default=100)
    options = parser.parse_args()
    with started(options.binary, 3, "") as servers, Wire(servers[0].port) as wire:
        measure_copies(servers, wire, options.megabytes, options.wait)
    with started(options.binary, 3, "") as servers, Wire(servers[0].port) as wire:
        measure_unique(servers, wire, options.rounds)


if __name__ == "__main__":
    main()
