#!/usr/bin/env python3
"""Server CPU for MQTT, user and system, in microseconds.

  mqtt.py BINARY [BINARY ...] [--runs 3]

Messages have 128 bytes and go from one publisher to one subscriber, 500 at a time."""

import argparse
import statistics
import sys
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib import mqtt_wire as mq  # type: ignore[import-not-found]  # noqa: E402
from lib.server import Server  # type: ignore[import-not-found]  # noqa: E402

IDS = range(1, 501)
PAYLOAD = bytes(128)

Round = Callable[[], int]  # does some work, and returns how many operations that was


def acks(kind: int, ids: range | list[int]) -> bytes:
    return b"".join(mq.packet(kind, mq.number(one)) for one in ids)


def messages(qos: int, server: Any) -> Round:
    sender, receiver = mq.device(server), mq.device(server)
    receiver.subscribe(("plant/7/heat", qos))
    batch = b"".join(mq.publish_packet("plant/7/heat", PAYLOAD, qos, one) for one in IDS)

    def one_round() -> int:
        sender.send(batch)
        if qos == 0:
            receiver.file.read(len(batch))
            return len(IDS)
        if qos == 2:
            sender.file.read(4 * len(IDS))
            sender.send(acks(mq.PUBREL, IDS))
        sender.file.read(4 * len(IDS))
        ids = [receiver.next().id for _ in IDS]
        if qos == 2:
            receiver.send(acks(mq.PUBREC, ids))
            receiver.file.read(4 * len(IDS))
        receiver.send(acks(mq.PUBACK if qos == 1 else mq.PUBCOMP, ids))
        return len(IDS)

    return one_round


def retained(server: Any) -> Round:
    client = mq.device(server)
    client.send(b"".join(mq.publish_packet(f"r/{one}", PAYLOAD, retain=True) for one in IDS))
    client.flush()

    def one_round() -> int:
        client.subscribe(("r/+", 0))
        return len(client.flush())

    return one_round


def sessions(server: Any) -> Round:
    port = mq.mqtt_port(server)
    subscribe = mq.packet(mq.SUBSCRIBE, mq.number(1) + mq.string("a/+") + b"\1")

    def one_round() -> int:
        clients = [mq.MqttWire(port) for _ in range(50)]
        for client in clients:
            client.send(mq.connect_packet() + subscribe + mq.packet(mq.DISCONNECT))
        for client in clients:
            client.until_closed()
        return len(clients)

    return one_round


LOADS: list[tuple[str, Callable[[Any], Round], int]] = [
    ("message, QoS 0", partial(messages, 0), 1000),
    ("message, QoS 1", partial(messages, 1), 60),
    ("message, QoS 2", partial(messages, 2), 10),
    ("retained message to a new subscriber", retained, 40),
    ("connect, subscribe with QoS 1, leave", sessions, 10),
]


def measure(binary: str, load: Callable[[Any], Round], rounds: int) -> float:
    with Server(binary, conf=mq.mqtt_block()) as server:
        cpu_clock = ~server.process.pid << 3 | 2  # what clock_getcpuclockid(3) returns
        one_round = load(server)
        one_round()
        before = time.clock_gettime(cpu_clock)
        count = sum(one_round() for _ in range(rounds))
        return (time.clock_gettime(cpu_clock) - before) * 1e6 / count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--runs", type=int, default=3)
    options = parser.parse_args()
    for name, load, rounds in LOADS:
        medians = [
            statistics.median(measure(binary, load, rounds) for _ in range(options.runs))
            for binary in options.binaries
        ]
        print(f"{name:40}", *(f"{median:10.2f}" for median in medians), flush=True)


if __name__ == "__main__":
    main()
