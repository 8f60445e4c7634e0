#!/usr/bin/env python3
"""What a transaction costs in a cluster of three, beside the same writes as plain puts."""

import argparse
import json
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Server, Wire, started

VALUE = "v" * 128
BUCKETS = ("a", "b")


def cpu_us(servers: list[Server]) -> float:
    """By the CPU clocks of the processes, as clock_getcpuclockid names them."""
    return sum(time.clock_gettime_ns(~server.process.pid << 3 | 2) for server in servers) / 1000


def request(wire: Wire, subject: str, body: str) -> str:
    return f"PUB {subject} {wire.new_inbox()} {len(body)}\r\n{body}\r\n"


def puts(wire: Wire, keys: list[tuple[str, str]]) -> list[str]:
    return [request(wire, f"$KV.{bucket}.{key}", VALUE) for bucket, key in keys]


def transaction(wire: Wire, keys: list[tuple[str, str]]) -> list[str]:
    ops = [{"bucket": bucket, "key": key, "text": VALUE} for bucket, key in keys]
    return [request(wire, "$JS.API.HW.TXN", json.dumps({"ops": ops}))]


def measure(servers: list[Server], wire: Wire, requests: list[str], rounds: int) -> float:
    """CPU time for sending the requests together and reading their answers."""
    data, before = "".join(requests).encode(), cpu_us(servers)
    for _ in range(rounds):
        wire.send(data)
        for _ in requests:
            if b"error" in (answer := wire.take().data):
                raise RuntimeError(answer)
    return (cpu_us(servers) - before) / rounds


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--rounds", type=int, default=300)
    options = parser.parse_args()
    with started(options.binary, 3, "") as servers, Wire(servers[0].port) as wire:
        for bucket in BUCKETS:
            config = {"name": f"KV_{bucket}", "subjects": [f"$KV.{bucket}.>"], "num_replicas": 3}
            wire.api(f"STREAM.CREATE.KV_{bucket}", config | {"max_msgs_per_subject": 1})
        print("buckets  keys  outstanding  puts, us  transaction, us  ratio")
        for buckets, count, window in (1, 2, 1), (1, 10, 1), (1, 2, 32), (1, 10, 32), (2, 2, 1):
            keys = [(BUCKETS[at % buckets], f"k{at}") for at in range(count)]
            plain, whole = (
                measure(servers, wire, way(wire, keys) * window, options.rounds) / window
                for way in (puts, transaction)
            )
            row = f"{buckets:7} {count:5} {window:12} {plain:9.1f} {whole:16.1f}"
            print(f"{row} {whole / plain:6.2f}")


if __name__ == "__main__":
    main()
