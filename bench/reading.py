"""Requests to a large stream on three replicas: their CPU, and how long they hold up others.

The servers have one worker each. Waits are given in the CPU time that the worker spends meanwhile,
so that neither the disk nor other programs count."""

import json
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from typing import Any

from harness import Server, Wire, cpu_us, until

GROUPS = 10  # the generator's subjects are js.GROUP.NUMBER
PROBE_GAP_S = 0.01


def cpu_ms(servers: list[Server]) -> float:
    return cpu_us(server.process.pid for server in servers) / 1000


def longest_ms(server: Server, probe: Callable[[Wire], Any], is_over: threading.Event) -> float:
    tasks = Path(f"/proc/{server.process.pid}/task").iterdir()
    worker = next(task for task in tasks if "worker" in (task / "comm").read_text())

    def spent_ms() -> float:
        return int((worker / "schedstat").read_text().split()[0]) / 1e6

    longest = 0.0
    with Wire(server.port) as wire:
        while not is_over.wait(PROBE_GAP_S):
            before = spent_ms()
            probe(wire)
            longest = max(longest, spent_ms() - before)
    return longest


def measure(servers: list[Server], request: Callable[[], Any]) -> str:
    """The first server leads the stream."""
    is_over = threading.Event()
    with ThreadPoolExecutor(len(servers) + 1) as pool:
        pings = [pool.submit(longest_ms, server, Wire.flush, is_over) for server in servers]
        publishes = pool.submit(longest_ms, servers[0], publish, is_over)
        try:
            began, before = time.monotonic(), cpu_ms(servers)
            request()
            seconds = time.monotonic() - began
            until(lambda: is_idle(servers), "the followers")
        finally:
            is_over.set()
    return (
        f"{seconds * 1000:6.0f} ms, CPU {cpu_ms(servers) - before:6.0f} ms, a ping waits "
        f"{max(ping.result() for ping in pings):4.0f} ms, a publish {publishes.result():4.0f} ms"
    )


def is_idle(servers: list[Server]) -> bool:
    before = cpu_ms(servers)
    time.sleep(0.05)
    return cpu_ms(servers) - before < 10


def publish(wire: Wire) -> None:
    wire.request("js.probe.0", "x")


def api(wire: Wire, subject: str, body: dict[str, Any] | None = None) -> Any:
    answer = wire.api(subject, body)
    if not isinstance(answer, dict) or "error" in answer:
        raise RuntimeError(f"{subject}: {answer}")
    return answer


def replicate(wire: Wire) -> None:
    def is_current() -> bool:
        info = wire.api("STREAM.INFO.BENCH", timeout=5)
        replicas = info.get("cluster", {}).get("replicas", []) if isinstance(info, dict) else []
        time.sleep(0.1)
        return sum(replica["current"] for replica in replicas) == 2

    config = api(wire, "STREAM.INFO.BENCH")["config"]
    api(wire, "STREAM.UPDATE.BENCH", config | {"num_replicas": 3})
    until(is_current, "the replicas", 3600)


def consume(wire: Wire, config: dict[str, Any]) -> None:
    """A new durable consumer, and up to 100 of its messages."""
    config = config | {"durable_name": "c", "ack_policy": "explicit"}
    info = api(wire, "CONSUMER.CREATE.BENCH.c", {"stream_name": "BENCH", "config": config})
    count = min(100, info["num_pending"])
    wire.pub("$JS.API.CONSUMER.MSG.NEXT.BENCH.c", json.dumps({"batch": count}), wire.new_inbox())
    if not count or not all(wire.take(lambda message: message.reply) for _ in range(count)):
        raise RuntimeError(f"{config}: not {count} messages")
    api(wire, "CONSUMER.DELETE.BENCH.c")


def requests(wire: Wire, count: int) -> Iterator[tuple[str, Callable[[], Any]]]:
    yield "two new replicas", partial(replicate, wire)
    yield "nothing", lambda: None
    middle = api(wire, "STREAM.MSG.GET.BENCH", {"seq": count // 2})["message"]
    starts = {
        "a sequence": {"deliver_policy": "by_start_sequence", "opt_start_seq": middle["seq"]},
        "a time": {"deliver_policy": "by_start_time", "opt_start_time": middle["time"]},
        "the start": {},
        "the last of each": {"deliver_policy": "last_per_subject"},
    }
    for name, start in starts.items():
        for subject in "js.>", "js.7.7", "js.7.*", "js.*.7":
            config = start | {"filter_subject": subject}
            yield f"consumer from {name}, {subject}", partial(consume, wire, config)
    calls: list[tuple[str, dict[str, Any]]] = [
        ("INFO", {}),
        ("INFO", {"subjects_filter": "js.*.7"}),
        ("INFO", {"subjects_filter": "js.7.*"}),
        ("MSG.GET", {"last_by_subj": "js.*.7"}),
        ("MSG.GET", {"seq": count // 2, "next_by_subj": "js.7.7"}),
        ("PURGE", {"filter": "js.7.7"}),
        ("INFO", {"deleted_details": True}),
        ("PURGE", {"filter": "js.8.*"}),
        ("PURGE", {"seq": count // 2}),
        ("PURGE", {"keep": 1000}),
        ("PURGE", {}),
    ]
    for verb, body in calls:
        yield f"{verb} {json.dumps(body)}", partial(api, wire, f"STREAM.{verb}.BENCH", body)
