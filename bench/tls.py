#!/usr/bin/env python3
"""Server CPU and memory with TLS 1.3, beside nats-server. Needs Go, for tls_load.go.

The floor is what OpenSSL and the kernel alone take, in tls_floor.c."""

import argparse
import os
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.certs import Certs  # type: ignore[import-not-found]  # noqa: E402
from lib.server import Server  # type: ignore[import-not-found]  # noqa: E402


class Workload(NamedTuple):
    load: str
    operations: int
    key: str = "ec"


WORKLOADS = {
    "publish, 1 subscriber, µs": Workload("publish", 1_000_000),
    "request-reply, 64 outstanding, µs": Workload("request", 128_000),
    "connect, P-256 certificate, µs": Workload("connect", 600),
    "connect, RSA 2048 certificate, µs": Workload("connect", 400, "rsa"),
    "connect, P-256, any key exchange, µs": Workload("connect-any", 600),
    "idle connection, KB": Workload("idle", 10_000),
}


def cpu_us(pid: int) -> float:
    threads = Path(f"/proc/{pid}/task").glob("*/schedstat")
    return sum(int(thread.read_text().split()[0]) for thread in threads) / 1000


def resident_kb(pid: int) -> float:
    pages = int(Path(f"/proc/{pid}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") / 1000


def measure(pid: int, port: int, certs: Certs, workload: Workload) -> float:
    gauge = resident_kb if workload.load == "idle" else cpu_us
    words = ["taskset", "-c", "1", certs["load"], f"127.0.0.1:{port}", certs["ca.pem"]]
    words += [workload.load, str(workload.operations)]
    before = gauge(pid)
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as load:
        assert load.stdout and load.stdout.readline()
        return (gauge(pid) - before) / workload.operations


def measure_server(binary: str, certs: Certs, workload: Workload) -> float:
    with Server(binary, f"tls {{ {certs.block(workload.key)} }}", jetstream=False) as server:
        return measure(server.process.pid, server.port, certs, workload)


def measure_floor(certs: Certs, workload: Workload) -> float:
    files = [certs[workload.key + ending] for ending in (".pem", ".key")]
    with subprocess.Popen([certs["floor"], *files, workload.load], stdout=subprocess.PIPE) as floor:
        try:
            assert floor.stdout
            return measure(floor.pid, int(floor.stdout.readline()), certs, workload)
        finally:
            floor.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other", required=True)
    parser.add_argument("--pairs", type=int, default=3)
    parser.add_argument("words", nargs="*", help="only workloads with one of them in their name")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("ec").make("rsa", kind="rsa")
        subprocess.run(["go", "build", "-o", certs["load"], HERE / "tls_load.go"], check=True)
        subprocess.run(
            ["cc", "-O2", "-o", certs["floor"], HERE / "tls_floor.c", "-lssl"], check=True
        )
        os.sched_setaffinity(0, {0})
        for name, workload in WORKLOADS.items():
            if options.words and not any(word in name for word in options.words):
                continue
            ours, theirs, floors = [], [], []
            for _ in range(options.pairs):
                ours.append(measure_server(options.binary, certs, workload))
                theirs.append(measure_server(options.other, certs, workload))
                if workload.load in ("connect", "idle"):
                    floors.append(measure_floor(certs, workload))
            a, b = statistics.median(ours), statistics.median(theirs)
            floor = f", floor {statistics.median(floors):.2f}" if floors else ""
            print(f"{name}: {a:.2f}, other {b:.2f}, ratio {a / b:.2f}{floor}", flush=True)


if __name__ == "__main__":
    main()
