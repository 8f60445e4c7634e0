#!/usr/bin/env python3
"""Feature flags beside bulk work, on three small cloud machines. Needs root.

A client on each server puts and gets a flag 40 times a second, without waiting for earlier answers.
Exits with 1 if one of these fails, or a p99 is over --bound-ms."""

import argparse
import asyncio
import json
import os
import shutil
import sys
import time
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import nats
from harness import ROOT, Generator, add_generator_options, until
from s3_client import MIB, PASSWORD, USER, Endpoint
from small_machine import add_machine_options, run, small_machine

# isort: split
from lib.cluster.replicated import call, create, lead  # type: ignore[import-not-found]
from lib.s3.deployments import ACCOUNTS, Context, running  # type: ignore[import-not-found]

CHUNK_BYTES = 128 * 1024
WITHOUT_FLAGS = ("lone-upload", "floor")
WITHOUT_THIRD_SERVER = ("restart", "rebuild")


class Bench:
    """Each phase blocks, and returns its result as text."""

    def __init__(self, stack: ExitStack, options: argparse.Namespace) -> None:
        self.options, self.generator = options, Generator(options)
        self.chunks, self.keys = int(6000 * options.scale), int(5_000_000 * options.scale)
        self.upload_mb_per_s = options.mb_per_s * 2 / 3
        self.machines = [small_machine(stack, options) for _ in range(3)]
        binary = os.path.abspath(options.binary)
        conf = f"{ACCOUNTS}no_auth_user: {USER}\n"
        self.servers = Context(binary, 3).prepare(conf, jetstream="max_mem: 100MB")
        for server, machine in zip(self.servers, self.machines, strict=True):
            server.binary = machine.wrap(binary)
            Path(server.dir, "store").symlink_to(machine.volume)
        stack.enter_context(running(self.servers))
        create(self.servers.cluster, "KV_flags", subjects=["$KV.flags.>"], max_msgs_per_subject=1)
        for server in self.servers[1], self.servers[0]:  # a chosen leader stays
            lead(server, "KV_flags")

    def load(self, workload: str) -> float:
        return self.generator.run(list(self.servers), workload)["ops_s"]

    def upload(self) -> str:
        rate = self.load(f"jspub --size {CHUNK_BYTES} --n {self.chunks} --window 32")
        self.upload_mb_per_s = rate * CHUNK_BYTES / 1e6
        return f"{self.upload_mb_per_s:.0f} MB/s"

    def floor(self) -> str:
        machine, rate = self.machines[0], f"{self.upload_mb_per_s:.0f}"
        ms = run(machine.wrap(sys.executable), ROOT / "bench/disk_floor.py", machine.volume, rate)
        return f"a bare write beside {rate} MB/s: {ms}"

    def s3_upload(self) -> str:
        endpoint, size = Endpoint(self.servers[1].s3_port), 16 * MIB
        endpoint.send([endpoint.sign("PUT", "/files")])
        lead(self.servers[0], "OBJ_files")
        count = max(1, self.chunks * CHUNK_BYTES // size)
        puts = [endpoint.sign("PUT", f"/files/{n}", os.urandom(size)) for n in range(count)]
        return f"{count * size / sum(us for _, us in endpoint.timed(puts)):.0f} MB/s"

    def use_bucket(self, workload: str) -> str:
        limit = f"--time {15 * self.options.scale}" if "--reuse" in workload else f"--n {self.keys}"
        return (
            f"{self.load(f'{workload} {limit} --name large --keys {self.keys} --size 200'):.0f}/s"
        )

    def download_third(self, at: int) -> None:
        count = self.chunks // 3
        config = {"deliver_policy": "by_start_sequence", "opt_start_seq": 1 + at * count}
        body = {"stream_name": "BENCH", "config": config | {"ack_policy": "none"}}
        with self.servers.wire(at) as wire:
            name, inbox = call(wire, "CONSUMER.CREATE.BENCH", body)["name"], wire.new_inbox()
            for number in range(count):
                if number % 16 == 0:
                    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.BENCH.{name}", "16", inbox)
                assert len(wire.take().data) == CHUNK_BYTES

    def download(self) -> str:
        began = time.monotonic()
        with ThreadPoolExecutor() as pool:
            list(pool.map(self.download_third, range(3)))
        return f"{self.chunks * CHUNK_BYTES / (time.monotonic() - began) / 1e6:.0f} MB/s"

    def backup(self) -> str:
        """Of the flags' leader, to a folder outside its volume."""
        server = self.servers[0]
        before = server.more
        server.reload(more=f'{before}backup {{ to: "{server.dir}/backup", every: "24h" }}\n')
        with server.wire(**{"user": "sys", "pass": "sys"}) as wire:
            answer = wire.request(f"$SYS.REQ.SERVER.{server.get('/varz')['server_id']}.BACKUP")
            assert "error" not in json.loads(answer.data), answer
        until(lambda: server.get("/jsz")["backup"].get("last_success"), "the backup")
        server.reload(more=before)
        files = Path(server.dir, "backup").rglob("*")
        return f"{sum(file.stat().st_size for file in files) / 1e6:.0f} MB"

    def restart(self, *, is_wiped: bool) -> str:
        server = self.servers[2]
        server.kill()
        if is_wiped:
            shutil.rmtree(self.machines[2].volume / "jetstream")
        server.start()
        until(lambda: server.health()[0] == 200, "a healthy server")
        return "healthy"

    def purge(self) -> str:
        body = {"seq": self.keys // 2}
        with self.servers.wire() as wire:
            before = call(wire, "STREAM.INFO.KV_large")["state"]["messages"]
            # A change of leader ends a purge with an error.
            until(lambda: "error" not in wire.api("STREAM.PURGE.KV_large", body), "the purge")
            purged = before - call(wire, "STREAM.INFO.KV_large")["state"]["messages"]
        self.rest()
        return f"{purged} keys"

    def rest(self) -> str:
        time.sleep(10 * self.options.scale)
        return ""


RANDOM = "--reuse --conns 6 --spread"
PHASES: dict[str, Callable[[Bench], str]] = {
    "alone": Bench.rest,
    "upload": Bench.upload,
    "floor": Bench.floor,
    "lone-upload": Bench.upload,
    "s3-upload": Bench.s3_upload,
    "fill": partial(Bench.use_bucket, workload="kvput --seqkeys --window 256"),
    "rest": Bench.rest,
    "download": Bench.download,
    "cold-gets": partial(Bench.use_bucket, workload=f"kvget {RANDOM} --window 4"),
    "overwrites": partial(Bench.use_bucket, workload=f"kvput {RANDOM} --window 16"),
    "backup": Bench.backup,
    "restart": partial(Bench.restart, is_wiped=False),
    "rebuild": partial(Bench.restart, is_wiped=True),
    "purge": Bench.purge,
}


async def measure(bench: Bench, phase: str) -> bool:
    """Prints the phase's row. Returns whether the flags have kept their bound."""
    count = 0 if phase in WITHOUT_FLAGS else 2 if phase in WITHOUT_THIRD_SERVER else 3
    urls = [server.url for server in bench.servers][:count]
    clients = [await nats.connect(url, user=USER, password=PASSWORD) for url in urls]
    buckets = [await client.jetstream().key_value("flags") for client in clients]
    puts: list[float] = []
    gets: list[float] = []
    failures: list[Exception] = []

    async def timed(times: list[float], request: Awaitable[Any]) -> None:
        asked = time.monotonic()
        try:
            await request
        except nats.errors.Error as error:
            failures.append(error)
        times.append((time.monotonic() - asked) * 1e3)

    for bucket in buckets:
        await bucket.put("read", b"on")
    began = time.monotonic()
    async with asyncio.TaskGroup() as tasks:
        job = tasks.create_task(asyncio.to_thread(PHASES[phase], bench))
        while buckets and not job.done():
            for bucket in buckets:
                tasks.create_task(timed(puts, bucket.put("written", b"on")))
                tasks.create_task(timed(gets, bucket.get("read")))
                await asyncio.sleep(0.025 / count)
    for client in clients:
        await client.close()
    ms = [[sorted(t)[int(q * (len(t) - 1))] for q in (0.5, 0.99, 1) if t] for t in (puts, gets)]
    cells = " | ".join(" / ".join(f"{one:.1f}" for one in kind) for kind in ms)
    took = time.monotonic() - began
    print(f"| {phase} | {took:.0f} | {job.result()} | {cells} | {len(failures)} |", flush=True)
    return not failures and all(kind[1] <= bench.options.bound_ms for kind in ms if kind)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--scale", type=float, default=1, help="of sizes and times")
    parser.add_argument("--bound-ms", type=float, default=25)
    parser.add_argument("phases", nargs="*", default=list(PHASES), help=" ".join(PHASES))
    add_machine_options(parser)
    add_generator_options(parser, can_pin=False)
    options = parser.parse_args()
    if unknown := set(options.phases) - set(PHASES):
        parser.error(f"no such phase: {', '.join(unknown)}")
    if os.geteuid() != 0:
        parser.error("mounts and cgroups need root")
    with ExitStack() as stack:
        bench = Bench(stack, options)
        print("| Phase | Seconds | Result | Put: p50 / p99 / max, ms | Get: the same | Failed |")
        print("|---" * 6 + "|")
        slow = [phase for phase in options.phases if not asyncio.run(measure(bench, phase))]
    print(f"\nFailures, or a p99 over {options.bound_ms:g} ms, in:", ", ".join(slow) or "no phase")
    return 1 if slow else 0


if __name__ == "__main__":
    sys.exit(main())
