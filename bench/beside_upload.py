#!/usr/bin/env python3
"""How long small durable puts take while other clients upload objects.

  beside_upload.py BINARY [BINARY ...] [--uploads 1] [--megabytes 400] [--rounds 3] [--rate MB/s]

Each server syncs before it acknowledges. One client puts 128 bytes into a bucket, one put at a
time with a pause of 1 ms. Each upload sends new content in pieces of 128 KiB to a bucket of its
own, and like `nats object put` runs far ahead of the acknowledgements. --rate compares servers
under the same load: else the one that stores faster has more to do."""

import argparse
import json
import multiprocessing
import os
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.server import Server  # type: ignore[import-not-found]  # noqa: E402
from lib.wire import Wire  # type: ignore[import-not-found]  # noqa: E402

PIECE_BYTES = 128 * 1024
PIECES_AHEAD = 512
PAUSE_S = 0.001


def upload(port: int, bucket: int, pieces: int, piece_s: float) -> None:
    content, began = os.urandom(PIECE_BYTES - 8), time.monotonic()
    with Wire(port) as wire:
        reply = wire.new_inbox()
        for number in range(pieces + PIECES_AHEAD):
            if number >= PIECES_AHEAD:
                answer = json.loads(wire.next().data)
                assert "error" not in answer, answer
            if number < pieces:
                if (early_s := began + number * piece_s - time.monotonic()) > 0:
                    time.sleep(early_s)
                wire.pub(f"$O.{bucket}.C.object", number.to_bytes(8, "big") + content, reply)


def measure(binary: str, uploads: int, megabytes: int, rate: float) -> tuple[list[float], float]:
    """The times of the puts in ms, and the MB/s of all uploads together."""
    with Server(binary, jetstream=" sync_interval: always\n") as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.KV", {"name": "KV", "subjects": ["key"], "max_msgs_per_subject": 1})
        for i in range(uploads):
            wire.api(f"STREAM.CREATE.OBJ_{i}", {"name": f"OBJ_{i}", "subjects": [f"$O.{i}.>"]})
        pieces = megabytes * 10**6 // PIECE_BYTES // uploads
        piece_s = PIECE_BYTES * uploads / (rate * 10**6)
        forking = multiprocessing.get_context("fork")  # a new interpreter would start late
        senders = [
            forking.Process(target=upload, args=(server.port, i, pieces, piece_s))
            for i in range(uploads)
        ]
        for sender in senders:
            sender.start()
        times, began = [], time.monotonic()
        while any(sender.is_alive() for sender in senders):
            sent = time.monotonic()
            assert b"error" not in wire.request("key", b"x" * 128).data
            times.append((time.monotonic() - sent) * 1000)
            time.sleep(PAUSE_S)
        assert all(sender.exitcode == 0 for sender in senders)
        return times, megabytes / (time.monotonic() - began)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", nargs="+")
    parser.add_argument("--uploads", type=int, default=1)
    parser.add_argument("--megabytes", type=int, default=400, help="of all uploads together")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rate", type=float, default=float("inf"), help="MB/s of all at most")
    options = parser.parse_args()
    times: dict[str, list[float]] = {binary: [] for binary in options.binaries}
    rates: dict[str, list[float]] = {binary: [] for binary in options.binaries}
    for _ in range(options.rounds):
        for binary in options.binaries:
            taken, rate = measure(binary, options.uploads, options.megabytes, options.rate)
            times[binary] += taken
            rates[binary].append(rate)
    for binary, taken in times.items():
        percentiles = statistics.quantiles(taken, n=100, method="inclusive")
        print(
            f"{binary}: {len(taken)} puts, p50 {percentiles[49]:.1f} ms, "
            f"p99 {percentiles[98]:.1f} ms, at most {max(taken):.1f} ms; "
            f"uploads {statistics.median(rates[binary]):.0f} MB/s"
        )


if __name__ == "__main__":
    main()
