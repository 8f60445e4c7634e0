#!/usr/bin/env python3
"""Server CPU for each S3 request, beside MinIO: the median of rounds that alternate."""

import argparse
import os
import statistics
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

from s3_client import MIB, Endpoint, Request, endpoint_of, holdwater, minio

SMALL_OBJECTS, LARGE_OBJECTS, LISTINGS = 2000, 4, 20
Workload = Callable[[Endpoint, int], list[Request]]


def objects(method: str, size: int, count: int) -> Workload:
    """Each round has keys of its own, and no two bodies are equal."""

    def make(server: Endpoint, round: int) -> list[Request]:
        targets = (f"/bench/{size}/{round}/{number:06}" for number in range(count))
        return [server.sign(method, t, os.urandom(size if method == "PUT" else 0)) for t in targets]

    return make


def listings(server: Endpoint, round: int) -> list[Request]:
    return [server.sign("GET", f"/bench?list-type=2&prefix=4096%2F{round}%2F")] * LISTINGS


def cost_us(server: Endpoint, requests: list[Request], connections: int) -> float:
    before = server.cpu_us()
    with ThreadPoolExecutor(connections) as pool:
        list(pool.map(server.send, (requests[at::connections] for at in range(connections))))
    return (server.cpu_us() - before) / len(requests)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--minio", help="its program; without it, only Holdwater is measured")
    parser.add_argument("--servers", type=int, default=1, help="of Holdwater, and replicas")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--connections", type=int, default=16, help="for small objects")
    options = parser.parse_args()
    workloads: list[tuple[str, Workload, int]] = [
        ("PUT 4 KiB", objects("PUT", 4096, SMALL_OBJECTS), options.connections),
        ("GET 4 KiB", objects("GET", 4096, SMALL_OBJECTS), options.connections),
        ("list 1,000", listings, 1),
        ("PUT 64 MiB", objects("PUT", 64 * MIB, LARGE_OBJECTS), 1),
        ("GET 64 MiB", objects("GET", 64 * MIB, LARGE_OBJECTS), 1),
    ]
    with ExitStack() as stack:
        servers = [endpoint_of(stack.enter_context(holdwater(options.binary, options.servers)))]
        if options.minio:
            servers.append(stack.enter_context(minio(options.minio)))
        for server in servers:
            server.send([server.sign("PUT", "/bench")])
        print("CPU, us       Holdwater", "     MinIO  ratio" if options.minio else "")
        for name, workload, connections in workloads:
            rounds = [
                [cost_us(server, workload(server, round), connections) for server in servers]
                for round in range(options.rounds)
            ]
            costs = [statistics.median(column) for column in zip(*rounds, strict=True)]
            ratio = f"{costs[0] / costs[1]:6.2f}" if options.minio else ""
            print(f"{name:12}", *(f"{cost:10.0f}" for cost in costs), ratio, flush=True)
        print(f"{'peak MB':12}", *(f"{server.peak_mb():10.0f}" for server in servers))


if __name__ == "__main__":
    main()
