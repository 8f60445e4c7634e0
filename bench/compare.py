#!/usr/bin/env python3
"""Runs the same workloads on Holdwater, nats-server, Valkey, etcd and MinIO, and prints rate,
latency and CPU as Markdown tables. Without --binary it only draws saved results again."""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import NamedTuple, TextIO

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import compare_report as report
import peers
import s3
from compare_report import ETCD, MINIO, NATS, NATS_SYNC, OURS, OURS_NO_SYNC, VALKEY
from harness import (
    ROOT,
    Figures,
    Generator,
    Server,
    Wire,
    add_generator_options,
    expand,
    started,
    until,
)
from s3_client import endpoint_of, holdwater, minio

PROGRAMS = {"nats": "nats-server", "valkey": "valkey-server", "etcd": "etcd", "minio": "minio"}
KEPT_FIGURES = ("ops_s", "p50_us", "p99_us", "cpu_us_op", "load_us_op", "hwm_kb")


class Workload(NamedTuple):
    load: str  # before expand
    servers: tuple[str, ...]
    counts: tuple[int, ...] = (1, 3)


WRITERS = (OURS, NATS, NATS_SYNC, VALKEY, ETCD)
READERS = (OURS, NATS, VALKEY, ETCD)
WORKLOADS = {
    report.PUT_1: Workload("kvput --keys {10000} {time}", (OURS, OURS_NO_SYNC, *WRITERS[1:])),
    report.PUT_64: Workload("kvput --keys {10000} --window 64 {time}", WRITERS),
    "get, one at a time": Workload("kvget --keys {10000} {time}", READERS, (1,)),
    report.GET_64: Workload("kvget --keys {10000} --window 64 {time}", READERS),
    "compare-and-swap": Workload("kvcas --conns 8 --keys 100 {time}", WRITERS),
    "publish, 64 outstanding": Workload("jspub --window 64 {time}", WRITERS[:-1]),
    "pull and ack": Workload("pull --n {200000} --batch 100 --window 2", READERS[:-1]),
}


def leader_first(servers: list[Server], stream: str) -> list[Server]:
    with Wire(servers[0].port) as wire:

        def leader() -> object:
            info = wire.api(f"STREAM.INFO.{stream}", timeout=2)
            return isinstance(info, dict) and info.get("cluster", {}).get("leader")

        name = until(leader, f"a leader of {stream}")
    return sorted(servers, key=lambda server: server.name != name)


class Comparison:
    def __init__(self, options: argparse.Namespace, peer_load: Path) -> None:
        self.options = options
        cores = os.sched_getaffinity(0)
        self.load_cores = cores if options.no_pin else {max(cores)}
        self.generator = Generator(options)
        self.peer_load = [*self.generator.program[:-1], str(peer_load)]
        self.runners: dict[str, Callable[[int, str], Figures]] = {
            OURS: partial(self.run_nats, options.binary, ""),
            OURS_NO_SYNC: partial(self.run_nats, options.binary, 'sync_interval: "2m"'),
            NATS: partial(self.run_nats, options.nats, ""),
            NATS_SYNC: partial(self.run_nats, options.nats, "sync_interval: always"),
            VALKEY: partial(self.run_peer, "valkey"),
            ETCD: partial(self.run_peer, "etcd"),
        }

    def run_nats(self, binary: str, jetstream: str, count: int, load: str) -> Figures:
        """A first load makes the stream, so that the measured one can connect to its leader."""
        stream, first = (
            ("KV_b", "kvput --n 1") if load.startswith("kv") else ("BENCH", "jspub --n 1")
        )
        if pull := re.match(r"pull (--n \d+)", load):
            first, load = f"jspub --window 1024 {pull[1]}", f"{load} --reuse"
        with started(binary, count, jetstream) as servers:
            self.generator.run(servers, first)
            if count > 1:
                servers = leader_first(servers, stream)
            return self.generator.run(servers, load)

    def run_peer(self, name: str, count: int, load: str) -> Figures:
        start = {"valkey": peers.valkey, "etcd": peers.etcd}[name]
        with start(getattr(self.options, name), count) as servers:
            command = [
                *(*self.peer_load, "-server", name),
                *("-s", ",".join(f"127.0.0.1:{server.port}" for server in servers)),
                *("--pid", ",".join(str(server.process.pid) for server in servers)),
                *("-w", *load.split()),
            ]
            done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"{name}, {load}: {done.stderr}")
        return dict(json.loads(done.stdout))

    def run_s3(self, server: str) -> dict[str, Figures]:
        run = partial(s3.run, scale=self.options.scale, cores=self.load_cores)
        if server == MINIO:
            with minio(self.options.minio) as endpoint:
                return run(endpoint)
        with holdwater(self.options.binary, 1 if server == OURS else 3) as servers:
            return run(endpoint_of(servers))

    def run_one(self, name: str, server: str, count: int) -> dict[str, Figures]:
        return {name: self.runners[server](count, expand(WORKLOADS[name].load, self.options))}

    def round(self) -> Iterator[tuple[str, str, Callable[[], dict[str, Figures]]]]:
        """The table, the server, and what measures it on a new store."""
        for count, table in (1, report.ONE), (3, report.THREE):
            for name, workload in WORKLOADS.items():
                if count in workload.counts and re.search(self.options.only, f"{table}: {name}"):
                    for server in workload.servers:
                        if count == 1 or server not in (OURS_NO_SYNC, VALKEY):
                            yield table, server, partial(self.run_one, name, server, count)
        if re.search(self.options.only, report.S3):
            for server in OURS, MINIO, report.OURS_THREE:
                yield report.S3, server, partial(self.run_s3, server)

    def run(self, results: TextIO) -> bool:
        """Returns whether every check passed."""
        has_passed = True
        for number in range(self.options.rounds):
            print(f"round {number + 1} of {self.options.rounds}", file=sys.stderr)
            for table, server, measure in self.round():
                os.sync()  # so that no run pays for the one before it
                try:
                    measured = measure()
                except RuntimeError as error:
                    print(f"FAILED {table}, {server}: {error}", file=sys.stderr)
                    has_passed = False
                    continue
                for name, figures in measured.items():
                    kept = {key: round(figures[key], 2) for key in KEPT_FIGURES if figures.get(key)}
                    line = {"table": table, "workload": name, "server": server, **kept}
                    print(json.dumps(line), file=results, flush=True)
        return has_passed


def find_programs(options: argparse.Namespace) -> None:
    """Makes their paths absolute, or exits with a list of those that are missing."""
    missing = [] if shutil.which("go") else ["go, which builds the load for Valkey and etcd"]
    for option in "binary", *PROGRAMS:
        if path := shutil.which(getattr(options, option)):
            setattr(options, option, os.path.abspath(path))
        else:
            missing.append(f"{getattr(options, option)}: put it on PATH, or name it by --{option}")
    if missing:
        sys.exit("\n  ".join(["Missing (bench/README.md says how to install them):", *missing]))


def conditions(options: argparse.Namespace) -> dict[str, object]:
    versions = []
    for option in "binary", *PROGRAMS:
        answer = subprocess.check_output([getattr(options, option), "--version"], text=True)
        versions.append(answer.splitlines()[0])
    cpu = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text())
    settings = {name: getattr(options, name) for name in ("rounds", "time", "scale", "no_pin")}
    return {"versions": versions, "cpu": cpu and cpu[1], "cores": os.cpu_count(), **settings}


def measure(options: argparse.Namespace) -> bool:
    find_programs(options)
    with tempfile.TemporaryDirectory() as folder:
        peer_load = Path(folder, "peer_load")
        build = ["go", "build", "-buildvcs=false", "-o", str(peer_load)]
        subprocess.run(build, cwd=ROOT / "bench/peer_load", check=True)
        comparison = Comparison(options, peer_load)
        if not any(comparison.round()):
            sys.exit(f"--only {options.only} matches no workload")
        with options.results.open("w") as results:
            print(json.dumps(conditions(options)), file=results)
            return comparison.run(results)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path, help="a file with one line of JSON for each run")
    parser.add_argument("--chart", type=Path, help="an SVG file to write")
    parser.add_argument("--binary", help="Holdwater: measures, and overwrites the results")
    for option, program in PROGRAMS.items():
        parser.add_argument(f"--{option}", default=program, help="default: %(default)s, on PATH")
    parser.add_argument("--only", default="", help='a regular expression for "table: workload"')
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--time", type=float, default=2, help="seconds of a timed run")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the counts")
    add_generator_options(parser)
    options = parser.parse_args()
    if options.rounds < 1 or options.time <= 0 or options.scale < 0.001:
        parser.error("--rounds and --time must be positive, and --scale at least 0.001")
    if not options.binary and not options.results.is_file():
        parser.error(f"{options.results} does not exist: measure with --binary")
    has_passed = not options.binary or measure(options)
    tables = report.read(options.results)
    print(report.markdown(tables))
    if options.chart:
        options.chart.write_text(report.chart(tables))
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
