#!/usr/bin/env python3
"""A cluster over three regions: round trips, link bytes, uploads and failovers.

  regions.py BINARY [BINARY ...] [--rtt-ms 80 250] [--mbit 40] [--only WORD ...]

A proxy between any two servers delays, limits and counts their traffic. It loses no packet and has
no slow start. All buckets have three replicas and are led by n1; compression is s2_auto."""

import argparse
import asyncio
import contextlib
import json
import os
import signal
import statistics
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import nats
from beside_upload import PIECE_BYTES, upload
from harness import Figures, limit, stretched
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.kv import KeyValue

WATCHERS = 50
PATIENCE_S = 60
PUT_TIMEOUT_S = 8  # a put that takes longer has failed
ALL = ("n1", "n2", "n3")


class Regions:
    """A cluster, with a client at each server."""

    def __init__(self, cluster: Any, lines: Any, rtt_s: float, bytes_per_s: int) -> None:
        self.cluster, self.lines, self.rtt_s, self.bytes_per_s = cluster, lines, rtt_s, bytes_per_s
        self.clients: dict[str, Client] = {}
        self.tasks: list[asyncio.Task[None]] = []

    def carried(self) -> int:
        """Bytes between the leader and n3."""
        return int(self.lines[frozenset(("n1", "n3"))].carried)

    async def api(self, subject: str, body: object = None) -> dict[str, Any]:
        """Repeats the call until it succeeds."""
        data = b"" if body is None else json.dumps(body).encode()
        async with asyncio.timeout(PATIENCE_S):
            while True:
                with contextlib.suppress(nats.errors.Error):
                    reply = await self.clients["n1"].request(f"$JS.API.{subject}", data, 5)
                    if "error" not in (answer := json.loads(reply.data)):
                        return dict(answer)
                await asyncio.sleep(0.2)

    async def create(self, name: str, subjects: str, **more: object) -> None:
        config = {"name": name, "subjects": [subjects], "num_replicas": 3, "allow_direct": True}
        await self.api(f"STREAM.CREATE.{name}", config | {"allow_rollup_hdrs": True} | more)
        async with asyncio.timeout(PATIENCE_S):
            while (
                leader := (await self.api(f"STREAM.INFO.{name}"))["cluster"].get("leader")
            ) != "n1":
                if leader:
                    await self.api(
                        f"STREAM.LEADER.STEPDOWN.{name}", {"placement": {"preferred": "n1"}}
                    )
                await asyncio.sleep(1 + 4 * self.rtt_s)

    async def bucket(self, name: str) -> dict[str, KeyValue]:
        await self.create(f"KV_{name}", f"$KV.{name}.>", max_msgs_per_subject=1)
        return {at: await client.jetstream().key_value(name) for at, client in self.clients.items()}

    async def put(self, at: str, bucket: str, timeout_s: float = PUT_TIMEOUT_S) -> float | None:
        """Seconds until the acknowledgement; None if the put fails. It is not repeated."""
        began = time.monotonic()
        with contextlib.suppress(nats.errors.Error):
            reply = await self.clients[at].request(f"$KV.{bucket}.flag", b"on", timeout_s)
            if "error" not in json.loads(reply.data):
                return time.monotonic() - began
        return None

    async def puts_during(
        self, work: Awaitable[object], at: str, bucket: str
    ) -> list[float | None]:
        """Twenty puts a second, none of which waits for another."""
        working, puts = asyncio.ensure_future(work), []
        while not working.done():
            puts.append(asyncio.create_task(self.put(at, bucket)))
            await asyncio.sleep(0.05)
        await working
        return await asyncio.gather(*puts)

    async def upload(self, at: str, stream: int, size: int) -> bool:
        """Far ahead of the acknowledgements, as `nats object put` does. False: it has failed."""
        with contextlib.suppress(AssertionError, TimeoutError, ValueError):
            await asyncio.to_thread(
                upload, self.cluster[at].client_port, stream, size // PIECE_BYTES, 0
            )
            return True
        return False


class Watchers:
    """Knows the newest revision that each has got."""

    def __init__(self) -> None:
        self.revisions = [0] * WATCHERS
        self.changed = asyncio.Event()

    async def start(self, regions: Regions, buckets: list[KeyValue]) -> None:
        async def follow(number: int, watcher: KeyValue.KeyWatcher) -> None:
            while True:
                with contextlib.suppress(nats.errors.TimeoutError):
                    if entry := await watcher.updates(PATIENCE_S):  # type: ignore[no-untyped-call]
                        self.revisions[number] = entry.revision or 0
                        self.changed.set()

        async def watch(number: int) -> None:
            watcher = await buckets[number % len(buckets)].watch(">")
            regions.tasks.append(asyncio.create_task(follow(number, watcher)))

        await asyncio.gather(*map(watch, range(WATCHERS)))
        await self.until(await buckets[0].put("first", b""))

    async def until(self, revision: int) -> None:
        async with asyncio.timeout(PATIENCE_S):
            while min(self.revisions) < revision:
                self.changed.clear()
                await self.changed.wait()


def put_figures(name: str, times: list[float | None]) -> Figures:
    good = [one for one in times if one is not None] or [float("nan")]
    return {
        f"{name}: median, s": statistics.median(good),
        f"{name}: slowest, s": max(good),
        f"{name}: failed, %": 100 * times.count(None) / len(times),
    }


async def puts(regions: Regions) -> Figures:
    await regions.bucket("puts")
    figures = {}
    for at, name in (("n1", "the leader"), ("n3", "a follower")):
        times = [await regions.put(at, "puts") or PUT_TIMEOUT_S for _ in range(7)]
        figures[f"put at {name}, round trips"] = statistics.median(times) / regions.rtt_s
    return figures


async def far_watchers(regions: Regions) -> Figures:
    buckets, watchers, values = await regions.bucket("far"), Watchers(), 20
    await watchers.start(regions, [buckets["n3"]])
    before, size = regions.carried(), 10_000
    revisions = await asyncio.gather(
        *(buckets["n1"].put(f"k{n}", os.urandom(size)) for n in range(values))
    )
    await watchers.until(max(revisions))
    return {
        "50 watchers at a follower: link bytes per byte put": (regions.carried() - before)
        / (values * size)
    }


async def flag(regions: Regions) -> Figures:
    buckets, watchers, times = await regions.bucket("flag"), Watchers(), []
    await watchers.start(regions, list(buckets.values()))
    for _ in range(9):
        began = time.monotonic()
        await watchers.until(await buckets["n1"].put("flag", b"on"))
        times.append(time.monotonic() - began)
    return {"a flag reaches 50 watchers in three regions, ms": 1000 * statistics.median(times)}


async def objects(regions: Regions) -> Figures:
    await regions.create("OBJ_things", "$O.things.>")
    near, far = [
        await regions.clients[at].jetstream().object_store("things") for at in ("n1", "n3")
    ]
    orders = [
        {"order": n, "customer": f"c{n * n % 977}", "state": "shipped", "total": n * 37 % 10_000}
        for n in range(30_000)
    ]
    text, noise, figures = json.dumps(orders).encode(), os.urandom(2 << 20), {}
    for name, data in (("JSON", text), ("random", noise)):
        before = regions.carried()
        await near.put(name, data)
        await asyncio.sleep(1 + 2 * regions.rtt_s)  # n3 may not have been in the majority
        figures[f"put of a {name} object: link bytes per byte"] = (
            regions.carried() - before
        ) / len(data)
    if (await regions.api("STREAM.INFO.OBJ_things"))["cluster"].get("leader") != "n1":
        raise TimeoutError("the leader has changed, so the counts mean nothing")
    before = regions.carried()
    assert (await far.get("random")).data == noise
    return figures | {
        "object get at a follower: link bytes per byte": (regions.carried() - before) / len(noise)
    }


async def eight_uploads(regions: Regions) -> Figures:
    await asyncio.gather(
        regions.bucket("beside"), *(regions.create(f"OBJ_{n}", f"$O.{n}.>") for n in range(8))
    )
    elections: set[bytes] = set()

    async def count(advisory: Msg) -> None:
        elections.add(advisory.data)

    for client in regions.clients.values():
        await client.subscribe("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.>", cb=count)
    size, began = regions.bytes_per_s, time.monotonic()  # each upload needs the link for a second

    async def share_of_link() -> float:
        ends = await asyncio.gather(*(regions.upload("n1", n, size) for n in range(8)))
        return 8 / (time.monotonic() - began) if all(ends) else float("nan")

    uploads = asyncio.create_task(share_of_link())
    times = await regions.puts_during(uploads, "n3", "beside")
    return put_figures("far puts beside eight uploads", times) | {
        "eight uploads: share of the link": uploads.result(),
        "eight uploads: elections": len(elections),
    }


async def step_down(regions: Regions) -> Figures:
    await regions.bucket("step")

    async def hand_over() -> None:
        await regions.api("STREAM.LEADER.STEPDOWN.KV_step", {"placement": {"preferred": "n2"}})
        await asyncio.sleep(1 + 8 * regions.rtt_s)

    return {
        "step-down: far puts that fail": (
            await regions.puts_during(hand_over(), "n3", "step")
        ).count(None)
    }


async def leader_kill(regions: Regions) -> Figures:
    buckets, watchers = await regions.bucket("kill"), Watchers()
    await watchers.start(regions, [buckets["n2"], buckets["n3"]])
    revision, began = watchers.revisions[0] + 1, time.monotonic()
    regions.cluster["n1"].signal(signal.SIGKILL)
    figure = "leader killed: next update at 50 watchers, s"

    async def watch() -> None:
        with contextlib.suppress(TimeoutError):
            await watchers.until(revision)
            figures[figure] = time.monotonic() - began

    figures = {figure: float("inf")}
    await regions.puts_during(watch(), "n3", "kill")
    return figures


async def upload_near(regions: Regions) -> Figures:
    """n1 and n2 commit the upload at once, and n3 lags for eight seconds."""
    await asyncio.gather(regions.bucket("lag"), regions.create("OBJ_0", "$O.0.>"))
    work = asyncio.gather(regions.upload("n1", 0, 8 * regions.bytes_per_s), asyncio.sleep(8))
    return put_figures(
        "only n3 is far: its puts beside an upload at n1",
        await regions.puts_during(work, "n3", "lag"),
    )


async def upload_far(regions: Regions) -> Figures:
    await asyncio.gather(regions.bucket("own"), regions.create("OBJ_1", "$O.1.>"))
    work = regions.upload("n3", 1, 8 * regions.bytes_per_s)
    return put_figures(
        "only n3 is far: its puts beside an upload at n3",
        await regions.puts_during(work, "n3", "own"),
    )


# The servers that are far, and what runs on one such cluster, in this order.
PLANS: list[tuple[tuple[str, ...], list[Callable[[Regions], Awaitable[Figures]]]]] = [
    (ALL, [puts, far_watchers, flag, objects, step_down, leader_kill]),
    (ALL, [eight_uploads]),
    (("n3",), [upload_far, upload_near]),
]


@contextlib.asynccontextmanager
async def started(
    binary: str, far: tuple[str, ...], rtt_s: float, bytes_per_s: int
) -> AsyncIterator[Regions]:
    async def ignore(_: Exception) -> None:
        pass

    with stretched(binary, rtt_s, far=far, block="compression: s2_auto") as (cluster, lines):
        limit(lines, bytes_per_s)
        regions = Regions(cluster, lines, rtt_s, bytes_per_s)
        for name in ALL:
            url = f"nats://{cluster[name].client_url}"
            regions.clients[name] = await nats.connect(url, allow_reconnect=False, error_cb=ignore)
        try:
            yield regions
        finally:
            for task in regions.tasks:
                task.cancel()
            for client in regions.clients.values():
                await client.close()


async def measure(binary: str, rtt_ms: int, options: argparse.Namespace) -> Figures:
    figures: Figures = {}
    for far, steps in PLANS:
        chosen = [step for step in steps if any(word in step.__name__ for word in options.only)]
        if not chosen:
            continue
        async with started(binary, far, rtt_ms / 1000, options.mbit * 125_000) as regions:
            for step in chosen:
                try:
                    figures |= await step(regions)
                except (TimeoutError, nats.errors.Error) as error:
                    print(
                        f"{binary}, {rtt_ms} ms: {step.__name__} has failed: {error!r}", flush=True
                    )
    return figures


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--rtt-ms", type=int, nargs="+", default=[80, 250])
    parser.add_argument("--mbit", type=int, default=40, help="between two servers, each way")
    names = [step.__name__ for _, steps in PLANS for step in steps]
    parser.add_argument("--only", nargs="+", default=[""], metavar="WORD", help=", ".join(names))
    options = parser.parse_args()
    columns = {
        f"{os.path.basename(binary)} {rtt_ms} ms": asyncio.run(
            measure(os.path.abspath(binary), rtt_ms, options)
        )
        for binary in options.binaries
        for rtt_ms in options.rtt_ms
    }
    print("| |", " | ".join(columns), "|")
    for row in dict.fromkeys(row for figures in columns.values() for row in figures):
        print(
            f"| {row} |",
            " | ".join(f"{figures.get(row, float('nan')):.3g}" for figures in columns.values()),
            "|",
        )


if __name__ == "__main__":
    main()
