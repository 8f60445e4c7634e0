#!/usr/bin/env python3
"""Hours of ordinary use of the cluster of `holdwater init`. Needs root and cgroups.

Clients overwrite keys, upload objects and run the recipes, the servers back up, and each round ends
with a restart of the last server. With --earlier, the cluster begins on that release, and the first
three restarts upgrade it. Exits with 0 if nothing is lost, `holdwater status` has no complaint
between the restarts, and memory, disk, descriptors and latency level off."""

import argparse
import json
import os
import random
import re
import signal
import statistics
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path
from threading import Event

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import ROOT, Figures, Wire, ask, until
from lib.wire import Closed  # type: ignore[import-not-found]
from little_memory import HOSTS, PATIENCE_S, RECIPES, Host, Run

OVERWRITES, OVERWRITE_PAUSE_S = 100, 0.1
FLAG_PAUSE_S, FLAG_TIMEOUT_S = 0.05, 5
STATUS_PAUSE_S = 10
# The last third of the rounds may exceed the middle third by this factor, and by so much more.
GROWTH = 1.2
SLACK = {"MiB": 10, "store": 100, "files": 10, "p50": 2, "p99": 20}


def measure(host: Host) -> Figures:
    pid = host.process.pid
    anonymous = re.findall(r"RssAnon:\s*(\d+)", Path(f"/proc/{pid}/status").read_text())[0]
    stored = 0
    for file in host.store.rglob("*"):
        with suppress(FileNotFoundError):
            stored += file.stat().st_blocks * 512
    return {
        "MiB": int(anonymous) >> 10,
        "store": stored >> 20,
        "files": len(os.listdir(f"/proc/{pid}/fd")),
    }


class Soak(Run):
    def __init__(self, stack: ExitStack, options: argparse.Namespace):
        self.binary = options.binary
        first = argparse.Namespace(**vars(options) | {"binary": options.earlier or options.binary})
        super().__init__(stack, first)
        self.stop = Event()
        self.flag_ms: list[float] = []
        self.rounds: list[Figures] = []
        self.complaints: list[str] = []

    def wire(self, host: str = HOSTS[0]) -> Wire:
        def connect() -> Wire | None:
            with suppress(OSError, Closed):
                return Run.wire(self, host)
            return None

        return until(connect, f"a connection to {host}", PATIENCE_S)

    def overwrite(self) -> str:
        rand = random.Random(1)

        def batches() -> Iterator[list[int]]:
            while not self.stop.wait(OVERWRITE_PAUSE_S):
                yield rand.sample(range(self.options.keys), OVERWRITES)

        self.repeats, self.longest_s = 0, 0.0
        return self.put_all(batches())

    def put_flags(self) -> str:
        wire, failed = self.wire(HOSTS[1]), 0
        config = {"name": "KV_flags", "subjects": ["$KV.flags.>"], "max_msgs_per_subject": 5}
        ask(wire, "STREAM.CREATE.KV_flags", config | {"num_replicas": 3})
        while not self.stop.wait(FLAG_PAUSE_S):
            sent = time.monotonic()
            try:
                answer = wire.request("$KV.flags.a", "on", timeout=FLAG_TIMEOUT_S)
                failed += not answer or not answer.data or "error" in json.loads(answer.data)
            except (OSError, Closed):
                failed += 1
                wire.close()
                wire = self.wire(HOSTS[1])
            self.flag_ms.append((time.monotonic() - sent) * 1e3)
        wire.close()
        return f"{failed} puts of a flag failed"

    def run_recipes(self) -> str:
        urls = ",".join(f"tls://{host}:{self.ports['']}" for host in HOSTS)
        words = [f"NATS_URL={urls}", "NATS_USER=app", f"NATS_PASSWORD={self.password}"]
        count = 0
        while not self.stop.wait(1):
            recipe = ROOT / f"examples/python/{RECIPES[count % len(RECIPES)]}.py"
            if (done := self.as_operator(*words, sys.executable, recipe)).returncode:
                self.complain(f"{recipe.name} failed:\n{done.stdout}{done.stderr}")
            count += 1
        return f"{count} runs of recipes"

    def complain(self, text: str) -> None:
        self.complaints.append(text)
        print(time.strftime("%T"), text, flush=True)

    def check_command(self, *words: str) -> None:
        if (done := self.as_operator(self.binary, *words)).returncode:
            self.complain(f"{' '.join(words)}: {done.returncode}\n{done.stdout}{done.stderr}")

    def watch(self, clients: list[Future[str]]) -> None:
        end = time.monotonic() + self.options.round_s
        while time.monotonic() < end:
            time.sleep(STATUS_PAUSE_S)
            self.peaks()
            for client in clients:
                if client.done():
                    sys.exit(f"a client has ended: {client.result()}")
            self.check_command("status")

    def note_round(self) -> None:
        times, self.flag_ms = self.flag_ms, []
        percentiles = statistics.quantiles(times, n=100)
        figures = {"p50": round(percentiles[49], 1), "p99": round(percentiles[98], 1)}
        for number, host in enumerate(self.hosts, 1):
            figures |= {f"{name} {number}": value for name, value in measure(host).items()}
        if not self.rounds:
            print("| round |", " | ".join(figures), "|")
        self.rounds.append(figures)
        print(f"| {len(self.rounds)} |", " | ".join(map(str, figures.values())), "|", flush=True)

    def restart(self) -> None:
        host = next((host for host in self.hosts if host.words[0] != self.binary), self.hosts[-1])
        host.process.terminate()
        if code := host.process.wait():
            self.complain(f"{host.name} stopped with {code}")
        host.words[0] = self.binary
        host.start()
        self.settle()

    def serve(self) -> str:
        jobs: list[Callable[[], str]] = [self.overwrite, self.put_flags, self.run_recipes]
        jobs.append(lambda: f"{self.upload(self.stop)} uploads")
        with ThreadPoolExecutor(len(jobs)) as pool:
            clients = [pool.submit(job) for job in jobs]
            try:
                for _ in range(self.options.rounds):
                    self.watch(clients)
                    self.note_round()
                    self.restart()
            finally:
                self.stop.set()
            return "; ".join(client.result() for client in clients)

    def check_growth(self) -> None:
        third = len(self.rounds) // 3
        for name in self.rounds[0] if third else ():
            values = [figures[name] for figures in self.rounds]
            before, after = max(values[-2 * third : -third]), statistics.median(values[-third:])
            if after > before * GROWTH + SLACK[name.split()[0]]:
                self.complain(f"{name} grows: {values}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--earlier", type=os.path.abspath, help="the server of an earlier release")
    parser.add_argument("--memory-mb", type=int, default=512, help="with the page cache")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=12)
    parser.add_argument("--round-s", type=int, default=600)
    parser.add_argument("--backup-every", default="15m")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        soak = Soak(stack, parser.parse_args())
        for step in soak.load, soak.serve, soak.compare:
            print(step(), flush=True)
        soak.check_command("backup", "--cluster")
        soak.check_command("backup", "--drill")
        soak.check_growth()
    sys.exit(f"{len(soak.complaints)} complaints" if soak.complaints else 0)


if __name__ == "__main__":
    main()
