"""The S3 workloads of compare.py. Each reads what those before it have stored."""

import json
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

from harness import Figures
from s3_client import MIB, Endpoint, Request

SMALL_OBJECTS, LARGE_OBJECTS, LISTINGS, CONNECTIONS = 2000, 4, 20, 16
SAMPLES_FOR_P99 = 100


def measure(
    server: Endpoint, requests: list[Request], connections: int, cores: set[int]
) -> tuple[Figures, list[bytes]]:
    """Also returns the bodies of the answers, in the order of the requests."""

    def client(at: int) -> list[tuple[bytes, float]]:
        os.sched_setaffinity(0, cores)
        return list(server.timed(requests[at::connections]))

    count, cpu_us, own, began = (
        len(requests),
        server.cpu_us(),
        time.process_time(),
        time.monotonic(),
    )
    with ThreadPoolExecutor(connections) as pool:
        shares = list(pool.map(client, range(connections)))
    figures = {
        "ops_s": count / (time.monotonic() - began),
        "cpu_us_op": (server.cpu_us() - cpu_us) / count,
        "load_us_op": (time.process_time() - own) * 1e6 / count,
        "hwm_kb": server.peak_mb() * 1e6 / 1024,
    }
    answers = [shares[at % connections][at // connections] for at in range(count)]
    took_us = sorted(us for _, us in answers)
    figures["p50_us"] = took_us[count // 2]
    if count >= SAMPLES_FOR_P99:
        figures["p99_us"] = took_us[count * 99 // 100]
    return figures, [body for body, _ in answers]


def public_gets(server: Endpoint, count: int, cores: set[int]) -> Figures:
    """Unsigned, from a bucket of their own, so that the other workloads have no policy."""
    objects = {f"/public/{at:06}": random.randbytes(4096) for at in range(count)}
    statement = {
        "Effect": "Allow",
        "Principal": {"AWS": ["*"]},
        "Action": ["s3:GetObject"],
        "Resource": ["arn:aws:s3:::public/*"],
    }
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    server.send([server.sign("PUT", "/public"), server.sign("PUT", "/public?policy", policy)])
    puts = [server.sign("PUT", target, body) for target, body in objects.items()]
    measure(server, puts, CONNECTIONS, cores)
    gets = [Request("GET", target, b"", {}) for target in objects]
    figures, bodies = measure(server, gets, CONNECTIONS, cores)
    if bodies != list(objects.values()):
        raise RuntimeError("a public object came back changed")
    return figures


def overwrite_versioned(server: Endpoint, count: int, cores: set[int]) -> Figures:
    """Each measured PUT makes the key's previous version noncurrent."""
    enabled = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
    server.send([server.sign("PUT", "/kept"), server.sign("PUT", "/kept?versioning", enabled)])
    for _round in range(2):
        puts = [server.sign("PUT", f"/kept/{at:06}", random.randbytes(4096)) for at in range(count)]
        figures, _ = measure(server, puts, CONNECTIONS, cores)
    [(page, _)] = server.timed([server.sign("GET", "/kept?prefix=000000&versions")])
    if page.count(b"<Version>") != 2:
        raise RuntimeError("an overwritten object does not have two versions")
    return figures


def run(server: Endpoint, scale: float, cores: set[int]) -> dict[str, Figures]:
    """cores: those of the client. Raises RuntimeError on a wrong answer."""
    results = {}
    server.send([server.sign("PUT", "/bench")])
    small, large = (max(1, round(count * scale)) for count in (SMALL_OBJECTS, LARGE_OBJECTS))
    for name, size, count, connections in (
        ("4 KiB", 4096, small, CONNECTIONS),
        ("64 MiB", 64 * MIB, large, 1),
    ):
        objects = {f"/bench/{size}/{at:06}": random.randbytes(size) for at in range(count)}
        puts = [server.sign("PUT", target, body) for target, body in objects.items()]
        results[f"PUT {name}"], _ = measure(server, puts, connections, cores)
        gets = [server.sign("GET", target) for target in objects]
        results[f"GET {name}"], bodies = measure(server, gets, connections, cores)
        if bodies != list(objects.values()):
            raise RuntimeError(f"an object of {name} came back changed")
    results["public GET 4 KiB"] = public_gets(server, small, cores)
    listings = [server.sign("GET", "/bench?list-type=2&prefix=4096%2F")] * LISTINGS
    results["list 1,000 keys"], pages = measure(server, listings, 1, cores)
    if any(page.count(b"<Key>") != min(small, 1000) for page in pages):
        raise RuntimeError("a listing has the wrong number of keys")
    results["versioned PUT 4 KiB"] = overwrite_versioned(server, small, cores)
    return results
