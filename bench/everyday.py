#!/usr/bin/env python3
"""What applications call all day, by the Go client on three replicas, beside nats-server. Needs Go.

nats-server runs twice: with its defaults, where it acknowledges messages without a sync, and at
equal safety, with sync_interval: always."""

import argparse
import json
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import ROOT, Figures, Server, Wire, ask, build_go, started, stretched, until

# So long that the rest of a call's time is small beside one sync, or one round trip.
COUNTING_DELAY_US = 100_000
COUNTING_WORDS = ("-time", "0s", "-least", "7")
NO_SYNC, SYNC = "nats-server", "nats-server with syncs"
PEER_SETTINGS = {NO_SYNC: "", SYNC: "sync_interval: always"}

Calls = dict[str, Figures]  # by their names


class Bench:
    def __init__(self, options: argparse.Namespace, generator: Path) -> None:
        self.options = options
        self.generator = generator
        self.has_failed = False

    def call(self, servers: list[Server], *words: str) -> Calls:
        urls = ",".join(f"nats://127.0.0.1:{server.port}" for server in servers)
        command = [str(self.generator), "-servers", urls, "-only", self.options.only, *words]
        done = subprocess.run(command, stdout=subprocess.PIPE, text=True)
        self.has_failed |= done.returncode != 0
        rows = map(json.loads, done.stdout.splitlines())
        return {row.pop("name"): row for row in rows}

    def run(self, binary: str, delay_us: int, *words: str, jetstream: str = "") -> Calls:
        env = {}
        if delay_us:
            library = str(self.options.slow_disk.resolve())
            env = {"LD_PRELOAD": library, "DISK_DELAY_US": str(delay_us)}
        with started(binary, 3, jetstream, env=env) as servers:
            return self.call(servers, *words)

    def run_far_apart(self) -> Calls:
        """The client's server leads the catalog and the streams."""
        with stretched(self.options.binary, COUNTING_DELAY_US / 1e6) as (cluster, _):
            leader = cluster[cluster["n1"].get("/jsz")["meta_cluster"]["leader"]]
            self.call([leader], "-only", "^$")  # creates the streams
            with leader.wire() as wire:
                for stream in ask(wire, "STREAM.NAMES")["streams"]:
                    until(partial(move_leader, wire, stream, leader.name), f"the lead of {stream}")
            return self.call([leader], *COUNTING_WORDS)

    def compare(self, clients: int) -> None:
        """The servers take turns, so that a busy moment of the machine does not decide."""
        words = ["-clients", str(clients), "-time", f"{self.options.time}s"]
        peer = Bench(self.options, self.generator)  # its failures do not decide the exit code
        delays = self.options.delay_us
        # The delay cannot be added to a program in Go, so only the plain disk has equal safety.
        peers = [NO_SYNC, *[SYNC] * (0 in delays)] if self.options.other else []
        their_runs: dict[str, list[Calls]] = {name: [] for name in peers}
        our_runs: dict[int, list[Calls]] = {delay_us: [] for delay_us in delays}
        for _ in range(self.options.rounds):
            for name, runs in their_runs.items():
                runs.append(peer.run(self.options.other, 0, *words, jetstream=PEER_SETTINGS[name]))
            for delay_us, runs in our_runs.items():
                runs.append(self.run(self.options.binary, delay_us, *words))
        for delay_us, runs in our_runs.items():
            print(f"\nClients: {clients}. Added to each sync of Holdwater: {delay_us} µs.\n")
            shown = [name for name in peers if name == NO_SYNC or not delay_us]
            print_table(medians(runs), {name: medians(their_runs[name]) for name in shown})

    def count(self) -> None:
        slow = self.run(self.options.binary, COUNTING_DELAY_US, *COUNTING_WORDS)
        far = self.run_far_apart()
        print("| Call | Messages of the client | Syncs in a row | Round trips between servers |")
        print("|---" + "|--:" * 3 + "|")
        for name in filter(far.__contains__, slow):
            syncs, trips = (run[name]["min_ms"] * 1000 / COUNTING_DELAY_US for run in (slow, far))
            print(f"| {name} | {slow[name]['sent']:.0f} | {syncs:.1f} | {trips:.1f} |")


def move_leader(wire: Wire, stream: str, server: str) -> bool:
    """Returns whether that server leads the stream already."""
    if ask(wire, f"STREAM.INFO.{stream}")["cluster"].get("leader") == server:
        return True
    wire.api(f"STREAM.LEADER.STEPDOWN.{stream}", {"placement": {"preferred": server}})
    return False


def medians(runs: list[Calls]) -> Calls:
    """For each call, its run with the median rate, and the failures of all its runs."""
    result = {}
    for name in dict.fromkeys(name for run in runs for name in run):
        found = sorted((run[name] for run in runs if name in run), key=lambda one: one["ops_s"])
        result[name] = found[len(found) // 2] | {"failed": sum(one["failed"] for one in found)}
    return result


def cells(figures: Figures) -> str:
    failed = f" ({figures['failed']} failed)" if figures["failed"] else ""
    return f"{figures['ops_s']:.0f}{failed} | {figures['p50_ms']:.2f} / {figures['p99_ms']:.1f}"


def print_table(ours: Calls, peers: dict[str, Calls]) -> None:
    heads = "".join(f" {peer}, per second | p50 / p99, ms | Ratio |" for peer in peers)
    print(f"| Call | Holdwater, per second | p50 / p99, ms |{heads}")
    print("|---" + "|--:" * (2 + 3 * len(peers)) + "|")
    for name, figures in ours.items():
        beside = "".join(
            f" {cells(calls[name])} | {figures['ops_s'] / calls[name]['ops_s']:.2f} |"
            if name in calls
            else " | | |"
            for calls in peers.values()
        )
        print(f"| {name} | {cells(figures)} |{beside}", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other", help="nats-server")
    parser.add_argument("--clients", type=int, nargs="+", default=[1, 30])
    parser.add_argument(
        "--delay-us", type=int, nargs="+", default=[0, 1000], help="added to each of our syncs"
    )
    parser.add_argument("--slow-disk", type=Path, default=ROOT / "build/bench/libslow_disk.so")
    parser.add_argument("--time", type=float, default=1, help="seconds for each call")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--only", default="", help="a pattern for the names of calls")
    parser.add_argument("--count", action="store_true", help="count syncs and round trips instead")
    options = parser.parse_args()
    if (options.count or any(options.delay_us)) and not options.slow_disk.is_file():
        sys.exit(f"{options.slow_disk} is missing: ninja -C build bench/libslow_disk.so")
    with tempfile.TemporaryDirectory() as folder:
        bench = Bench(options, build_go("everyday", Path(folder)))
        if options.count:
            bench.count()
        else:
            for clients in options.clients:
                bench.compare(clients)
    sys.exit(bench.has_failed)


if __name__ == "__main__":
    main()
