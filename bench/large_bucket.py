#!/usr/bin/env python3
"""One bucket with many keys: loading, restarts, gets and replay; of Holdwater also key listings and
disk space."""

import argparse
import ctypes
import random
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Figures, Generator, Server, Wire, add_generator_options, until

COLD_TIMES = 5  # The first random gets take so many times --time.


def show(what: str, figures: Figures) -> None:
    memory = figures["rss_kb"] / 1024
    print(f"{what}: {figures['cpu_us_op']:.2f} µs of CPU each, then {memory:.0f} MB", flush=True)


def state(server: Server) -> dict[str, int]:
    """Of the bucket's stream, as soon as the server answers."""
    with Wire(server.port) as wire:

        def ask() -> Any:
            info = wire.api("STREAM.INFO.KV_b", timeout=2)
            return isinstance(info, dict) and info.get("state")

        return dict(until(ask, "stream info"))


def restart(server: Server, after: str, keys: int) -> None:
    began = time.monotonic()
    found = state(server.start())["messages"]
    print(f"start to first answer after {after}: {time.monotonic() - began:.2f} s")
    assert found >= keys, f"only {found} of {keys} keys are left"


def list_keys(server: Server, what: str, requests: list[dict[str, Any]]) -> None:
    clock = ctypes.c_int()
    ctypes.CDLL(None).clock_getcpuclockid(server.process.pid, ctypes.byref(clock))
    with Wire(server.port) as wire:
        began = time.clock_gettime(clock.value)
        for request in requests:
            page = wire.api("HW.KEYS.KV_b", request)
            assert "error" not in page, page
        spent = time.clock_gettime(clock.value) - began
    print(f"HW.KEYS, {what}: {spent / len(requests) * 1000:.2f} ms of CPU")


def listings(server: Server, keys: int) -> None:
    list_keys(server, "first page", [{"limit": 100}])
    list_keys(server, "count", [{"count_only": True}])
    for what in ("keys", "revisions", "values"):
        page = {"limit": 100, "revisions": what == "revisions", "values": what == "values"}
        starts = [f"$KV.b.cfg.{random.randrange(keys):08}" for _ in range(100)]
        list_keys(server, f"100 {what}", [{**page, "from": start} for start in starts])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, help="Holdwater or nats-server")
    parser.add_argument("--keys", type=int, default=10_000_000)
    parser.add_argument("--time", type=float, default=2, help="seconds of each kind of get")
    add_generator_options(parser)
    options = parser.parse_args()
    generator, keys = Generator(options), options.keys
    put = f"kvput --keys {keys} --seqkeys --window 1024"
    get = f"kvget --reuse --keys {keys}"

    with Server(options.binary, monitor=True) as server:
        show("put", generator.run([server], f"{put} --n {keys}"))
        began = time.monotonic()
        server.stop()
        print(f"stop: {time.monotonic() - began:.2f} s")
        restart(server, "a stop", keys)
        show("first get", generator.run([server], f"{get} --n 1"))
        # Meanwhile Holdwater reads its log into the page cache and builds its filters, once.
        cold = f"{get} --window 64 --time {options.time * COLD_TIMES}"
        show("first random gets, 64 outstanding", generator.run([server], cold))
        for window in (1, 64):
            figures = generator.run([server], f"{get} --window {window} --time {options.time}")
            show(f"random get, {window} outstanding", figures)
        show("replay", generator.run([server], f"replay --reuse --keys {keys}"))
        server.kill()
        restart(server, "kill -9 at rest", keys)
        if "hw_store" in server.get("/jsz"):
            listings(server, keys)
            generator.run([server], f"{put} --reuse --n {(keys + 1) // 2}")
            print("disk after half of the keys were put again:", server.until_at_rest())

    with Server(options.binary) as server:
        command = generator.command([server], f"{put} --n {keys}")
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as loading:
            until(lambda: state(server)["messages"] >= keys // 2, "half of the keys")
            server.kill()
            loading.kill()
        restart(server, "kill -9 while loading", 1)


if __name__ == "__main__":
    main()
