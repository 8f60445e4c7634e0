#!/usr/bin/env python3
"""How fast a server that missed a whole stream gets its replica, and what that costs both sides.

  fill.py --binary PATH [--megabytes 3000] [--size 16384] [--checkpoint 256MB] [--wiped]
          [--sparse]

The stream must be larger than 8 checkpoints of log, or the leader sends entries instead."""

import argparse
import os
import re
import shutil
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from lib.cluster.replicated import create, three  # type: ignore[import-not-found]  # noqa: E402
from lib.server import until  # type: ignore[import-not-found]  # noqa: E402

WINDOW_BYTES = 2_000_000
WINDOWS_PER_TIDY = 32


def cpu_seconds(member: Any) -> float:
    fields = Path(f"/proc/{member.process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def peak_megabytes(member: Any) -> int:
    status = Path(f"/proc/{member.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) // 1024


def dig_holes(cluster: Any, done: set[Path]) -> None:
    """Frees the pages of zeros in the segments that were closed since the last call."""
    for member in cluster:
        segments = Path(member.dir).glob("store/jetstream/log/*.log")
        for path in sorted(segments, key=lambda path: int(path.stem))[:-1]:
            if path not in done:  # it fails for one that was recycled just now
                subprocess.run(["fallocate", "--dig-holes", path], check=False)
                done.add(path)


def write(member: Any, megabytes: int, payload: bytes, tidy: Callable[[], None]) -> None:
    window = b"PUB S.x %d\r\n%s\r\n" % (len(payload), payload) * (WINDOW_BYTES // len(payload))
    with member.wire() as wire:
        for count in range(megabytes * 10**6 // WINDOW_BYTES):
            wire.send(window)
            wire.request("S.x", timeout=5)
            if count % WINDOWS_PER_TIDY == 0:
                tidy()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--megabytes", type=int, default=3000)
    parser.add_argument("--size", type=int, default=16384)
    parser.add_argument("--checkpoint", default="256MB")
    parser.add_argument("--wiped", action="store_true", help="the server has lost its store")
    parser.add_argument(
        "--sparse",
        action="store_true",
        help="payloads of zeros, which take no space in closed segments if they fill many pages",
    )
    options = parser.parse_args()
    payload = bytes(options.size) if options.sparse else os.urandom(options.size)
    dug: set[Path] = set()
    with three(options, f"checkpoint_bytes: {options.checkpoint}") as cluster:
        *others, late = cluster

        def tidy() -> None:
            if options.sparse:
                dig_holes(cluster, dug)

        def filled() -> list[tuple[str, str]]:
            tidy()
            finished = r"snapshot transfer finished .* bytes=(\d+) ms=(\d+)"
            return re.findall(finished, late.log_text())

        create(cluster, "S")
        late.kill()
        if options.wiped:
            shutil.rmtree(f"{late.dir}/store")
        write(others[0], options.megabytes, payload, tidy)
        before = sum(map(cpu_seconds, others))
        began = time.monotonic()
        late.start()
        size, ms = map(int, until(filled, "the fill", 600)[0])
        until(lambda: late.health()[0] == 200, "its health")
        print(f"healthy {time.monotonic() - began:.1f} s after its start")
        print(f"{size / 1e6:.0f} MB in {ms / 1e3:.1f} s: {size / ms / 1e3:.0f} MB/s")
        print(f"leader: {(sum(map(cpu_seconds, others)) - before) / size * 1e9:.2f} s of CPU a GB")
        print(f"follower: {cpu_seconds(late) / size * 1e9:.2f} s, {peak_megabytes(late)} MB of RAM")


if __name__ == "__main__":
    main()
