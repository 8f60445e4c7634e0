#!/usr/bin/env python3
"""What table.py does not say of the Redis port: its memory and the hits of a cache, beside Valkey,
and what its clients cost those of NATS."""

import argparse
import itertools
import os
import random
import re
import statistics
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import peers
from harness import ROOT
from lib.resp.deployments import Context  # type: ignore[import-not-found]
from lib.resp.valkey import valkey_program  # type: ignore[import-not-found]
from lib.resp.wire import Resp  # type: ignore[import-not-found]

SET = ("SET", "key:__rand_int__", "__data__")  # as valkey-benchmark takes it


class Store(NamedTuple):
    port: int
    pid: int

    def memory_mib(self) -> float:
        status = Path(f"/proc/{self.pid}/status").read_text()
        return int(status.partition("VmRSS:")[2].split()[0]) / 1024


@contextmanager
def holdwater(binary: str, conf: str = "") -> Iterator[Store]:
    with Context(binary, 1).start(conf=conf, jetstream="max_file: 60GB") as servers:
        yield Store(servers[0].redis_port, servers[0].process.pid)


@contextmanager
def valkey() -> Iterator[Store]:
    with peers.valkey(valkey_program("valkey-server"), 1) as [peer]:
        yield Store(peer.port, peer.process.pid)


def memory(options: argparse.Namespace) -> None:
    keys = round(10_000_000 * options.scale)
    load = f"-h 127.0.0.1 -n {keys} -r {keys} -d 100 --sequential -c 4 -P 250".split()
    for name, starting in ("Holdwater", holdwater(options.binary)), ("Valkey", valkey()):
        with starting as store:
            command = [valkey_program("valkey-benchmark"), *load, "-p", str(store.port), *SET]
            subprocess.run(command, check=True, capture_output=True)
            print(f"{name}: {keys:,} keys of 100 bytes in {store.memory_mib():.0f} MiB")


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
        with holdwater(options.binary, conf) as store, Resp(store.port) as client:
            ours, held = count_hits(client, keys), client.call("DBSIZE")
        with valkey() as store, Resp(store.port) as client:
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
    part.__name__: part for part in (memory, cache, beside)
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("parts", nargs="*", choices=PARTS, help="all by default")
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--generator", type=Path, default=ROOT / "build/bench/many_puts")
    parser.add_argument("--scale", type=float, default=1)
    options = parser.parse_args()
    for name in options.parts or PARTS:
        PARTS[name](options)


if __name__ == "__main__":
    main()
