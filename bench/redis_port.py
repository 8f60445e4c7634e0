#!/usr/bin/env python3
"""The Redis port beside Valkey and Kvrocks, which sync each write. valkey-benchmark makes the load.

Three Valkeys are a primary and two replicas, and each write waits for one replica's sync."""

import argparse
import itertools
import os
import random
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import peers
from harness import ROOT, free_port, until
from lib.resp.deployments import Context  # type: ignore[import-not-found]
from lib.resp.valkey import valkey_program  # type: ignore[import-not-found]
from lib.resp.wire import Resp  # type: ignore[import-not-found]

KEY = "key:__rand_int__"
SCRIPT = "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], 60000) return n"


class Store(NamedTuple):
    port: int
    pids: list[int]
    after_write: tuple[str, ...] = ()  # A client sends that to make its write safe.

    def cpu_s(self) -> float:
        """It includes the children that run scripts."""
        lists = [path for pid in self.pids for path in Path(f"/proc/{pid}/task").glob("*/children")]
        children = [int(pid) for path in lists for pid in path.read_text().split()]
        stats = [Path(f"/proc/{pid}/stat").read_text() for pid in self.pids + children]
        ticks = [int(n) for stat in stats for n in stat.rpartition(") ")[2].split()[11:15]]
        return sum(ticks) / os.sysconf("SC_CLK_TCK")

    def memory_mib(self) -> float:
        status = Path(f"/proc/{self.pids[0]}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) / 1024


class Row(NamedTuple):
    name: str
    words: tuple[str, ...]
    servers: int = 1
    pipeline: int = 1
    size: int = 100
    keys: int = 10_000
    fill: tuple[str, ...] = ()  # It runs once for each key first.


def collection_rows(elements: int) -> list[Row]:
    push, add = ("RPUSH", "q", "__data__"), ("ZADD", "z", "__rand_int__", "m__rand_int__")
    return [
        Row(f"RPUSH, {elements:,} elements", push, keys=elements, fill=push),
        Row(f"RPUSH and LPOP, {elements:,}", (*push, ";", "LPOP", "q"), keys=elements, fill=push),
        Row(f"ZADD at random, {elements:,}", add, keys=elements, fill=add),
    ]


SET, GET, INCR = ("SET", KEY, "__data__"), ("GET", KEY), ("INCR", KEY)
ROWS = [
    Row("SET, three replicas", SET, servers=3),
    Row("INCR, three replicas", INCR, servers=3),
    Row("GET, three replicas", GET, servers=3, fill=SET),
    Row("SET", SET),
    Row("GET", GET, fill=SET),
    Row("INCR", INCR),
    Row("SET, 10 KB", SET, size=10_000),
    Row("SET in pipelines", SET, pipeline=32),
    Row("GET in pipelines", GET, pipeline=32, fill=SET),
    Row("GET in pipelines, a million keys", GET, pipeline=32, keys=1_000_000, fill=SET),
    Row("INCR in pipelines", INCR, pipeline=32),
    Row("a script of two calls", ("EVAL", SCRIPT, "1", KEY)),
    Row("HSET, ten fields", ("HSET", KEY, "f__rand_1st__", "__data__"), keys=10),
    *collection_rows(1_000),
    *collection_rows(1_000_000),
]


@contextmanager
def holdwater(binary: str, count: int, conf: str = "") -> Iterator[Store]:
    with Context(binary, count).start(conf=conf, jetstream="max_file: 60GB") as servers:
        with Resp(servers[0].redis_port) as client:
            client.ok("SET", "first", "v")
        leader = servers[servers.leader()] if count > 1 else servers[0]
        yield Store(leader.redis_port, [member.process.pid for member in servers])


@contextmanager
def valkey(count: int) -> Iterator[Store]:
    with ExitStack() as stack:
        program = valkey_program("valkey-server")
        primary, *replicas = (
            stack.enter_context(peers.valkey(program, 1))[0] for _ in range(count)
        )
        with Resp(primary.port) as client:
            client.ok("CONFIG", "SET", "repl-diskless-sync-delay", 0)
            for replica in replicas:
                with Resp(replica.port) as other:
                    other.ok("REPLICAOF", "127.0.0.1", primary.port)
            client.ok("SET", "first", "v")
            until(lambda: client.call("WAITAOF", 1, count - 1, 1000)[1] == count - 1, "replicas")
        pids = [peer.process.pid for peer in (primary, *replicas)]
        yield Store(primary.port, pids, (";", "WAITAOF", "1", "1", "0") if replicas else ())


@contextmanager
def kvrocks(program: str) -> Iterator[Store]:
    port = free_port()
    words = [program, "--bind", "127.0.0.1", "--port", str(port), "--dir", "."]
    with peers.running([*words, "--rocksdb.write_options.sync", "yes"], port) as peer:
        yield Store(port, [peer.process.pid])


def benchmark(store: Store, row: Row, count: int, *words: str) -> None:
    address = ["-h", "127.0.0.1", "-p", str(store.port)]
    sizes = ["-n", str(count), "-r", str(row.keys), "-d", str(row.size)]
    command = [valkey_program("valkey-benchmark"), "-q", *address, *sizes, *words]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def measure(store: Store, row: Row, options: argparse.Namespace) -> tuple[float, float]:
    """The result has the operations a second, and the servers' microseconds of CPU for each."""
    if row.fill:
        benchmark(store, row, row.keys, "--sequential", "-c", "4", "-P", "250", *row.fill)
    count = round(options.scale * (800_000 if row.pipeline > 1 else 80_000))
    waits = store.after_write if row.words != GET else ()
    commands = count * (2 if waits else 1)  # The tool counts WAITAOF as a request.
    runs = []
    for _ in range(options.rounds):
        cpu_s, began = store.cpu_s(), time.monotonic()
        benchmark(store, row, commands, "-c", "50", "-P", str(row.pipeline), *row.words, *waits)
        runs.append((count / (time.monotonic() - began), (store.cpu_s() - cpu_s) / count * 1e6))
    rates, costs = zip(*runs, strict=True)
    return statistics.median(rates), statistics.median(costs)


def commands(options: argparse.Namespace) -> None:
    print("| 50 clients | Holdwater | µs | Valkey | µs | Kvrocks | µs |\n|---" + "|--:" * 6 + "|")
    for row in (row for row in ROWS if re.search(options.only, row.name)):
        stores: list[AbstractContextManager[Store]] = [
            holdwater(options.binary, row.servers),
            valkey(row.servers),
        ]
        if options.kvrocks and row.servers == 1:
            stores.append(kvrocks(options.kvrocks))
        cells = []
        for starting in stores:
            with starting as store:
                rate, cost = measure(store, row, options)
            cells.append(f"{float(f'{rate:.3g}'):,.0f} | {cost:.1f}")
        print(f"| {row.name} | {' | '.join([*cells, '|'][:3])} |", flush=True)


def memory(options: argparse.Namespace) -> None:
    row = Row("", SET, keys=round(10_000_000 * options.scale))
    for name, starting in ("Holdwater", holdwater(options.binary, 1)), ("Valkey", valkey(1)):
        with starting as store:
            benchmark(store, row, row.keys, "--sequential", "-c", "4", "-P", "250", *SET)
            print(f"{name}: {row.keys:,} keys of 100 bytes in {store.memory_mib():.0f} MiB")


def count_hits(client: Resp, keys: list[int]) -> float:
    """A client gets 20 keys at a time, and sets the missing ones. The first half warms up."""
    hits = []
    for batch in itertools.batched(keys, 20, strict=False):
        values = client.pipeline(("GET", f"k{key:06}") for key in batch)
        missed = [key for key, value in zip(batch, values, strict=True) if value is None]
        client.pipeline(("SET", f"k{key:06}", "v" * 1000) for key in missed)
        hits.append(1 - len(missed) / len(batch))
    return 100 * statistics.mean(hits[len(hits) // 2 :])


def cache(options: argparse.Namespace) -> None:
    """Valkey gets the memory for as many keys as the bucket has held."""
    count, gets = 100_000, round(400_000 * options.scale)
    conf = "buckets: [{name: redis0, kind: kv, max_bytes: 10800KB, evict: true}]"
    for exponent in 0.8, 1.0:
        weights = [rank**-exponent for rank in range(1, count + 1)]
        keys = random.Random(1).choices(range(count), weights, k=gets)
        with holdwater(options.binary, 1, conf) as store, Resp(store.port) as client:
            ours, held = count_hits(client, keys), client.call("DBSIZE")
        with valkey(1) as store, Resp(store.port) as client:
            client.pipeline(("SET", f"f{key:06}", "v" * 1000) for key in range(held))
            used = re.findall(rb"used_memory:(\d+)", client.call("INFO", "memory"))[0]
            client.ok("CONFIG", "SET", "maxmemory", used, "maxmemory-policy", "allkeys-lru")
            theirs, their_keys = count_hits(client, keys), client.call("DBSIZE")
        print(
            f"Zipf {exponent}: {ours:.1f} % of {held} keys; Valkey {theirs:.1f} % of {their_keys}"
        )


def beside(options: argparse.Namespace) -> None:
    """The rate of NATS puts, 30 at a time on three replicas, alone and beside 50 Redis clients."""
    with Context(options.binary, 3).start(conf="") as servers:
        with Resp(servers[0].redis_port) as client:
            assert client.pipeline([SET, ("SELECT", 1), SET]) == ["OK"] * 3
        member = servers[servers.leader()]
        puts = [str(options.generator), "--port", str(member.port), "--streams", "1000"]
        puts += ["--subject", "$KV.redis0.*", "--stream", "KV_redis0", "--outstanding", "30"]
        load = [valkey_program("valkey-benchmark"), "-h", "127.0.0.1", "-p", str(member.redis_port)]
        for name, database in ("alone", None), ("beside another bucket", 1), ("in that bucket", 0):
            words = ["cat"] if database is None else [*load, "-l", "--dbnum", str(database), *SET]
            with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL) as busy:
                try:
                    print(name, subprocess.check_output(puts, text=True), end="")
                finally:
                    busy.kill()


PARTS: dict[str, Callable[[argparse.Namespace], None]] = {
    part.__name__: part for part in (commands, memory, cache, beside)
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", choices=PARTS, help="all by default")
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--kvrocks", type=os.path.abspath, help="its program")
    parser.add_argument("--generator", type=Path, default=ROOT / "build/bench/many_puts")
    parser.add_argument("--only", default="", help="a pattern for the names of commands")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1)
    options = parser.parse_args()
    for name in options.parts or PARTS:
        PARTS[name](options)


if __name__ == "__main__":
    main()
