#!/usr/bin/env python3
"""How fast a server that missed a whole stream gets its replica, and what that costs both sides.

  fill.py --binary PATH [--megabytes 3000] [--size 16384] [--checkpoint 256MB] [--wiped]

The stream must be larger than 8 checkpoints of log, or the leader sends entries instead."""

import argparse
import os
import re
import shutil
import sys
import time
from pathlib import Path
from typing import Any

TESTS = Path(__file__).resolve().parent.parent / "tests"
sys.path[:0] = [str(TESTS / "lib"), str(TESTS / "cluster")]
from replicated import create, three  # type: ignore[import-not-found]  # noqa: E402

from server import until  # type: ignore[import-not-found]  # noqa: E402

WINDOW_BYTES = 2_000_000


def cpu_seconds(member: Any) -> float:
    fields = Path(f"/proc/{member.process.pid}/stat").read_text().split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def peak_megabytes(member: Any) -> int:
    status = Path(f"/proc/{member.process.pid}/status").read_text()
    return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) // 1024


def write(member: Any, megabytes: int, size: int) -> None:
    window = b"PUB S.x %d\r\n%s\r\n" % (size, os.urandom(size)) * (WINDOW_BYTES // size)
    with member.wire() as wire:
        for _ in range(megabytes * 10**6 // WINDOW_BYTES):
            wire.send(window)
            wire.request("S.x", timeout=5)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--megabytes", type=int, default=3000)
    parser.add_argument("--size", type=int, default=16384)
    parser.add_argument("--checkpoint", default="256MB")
    parser.add_argument("--wiped", action="store_true", help="the server has lost its store")
    options = parser.parse_args()
    with three(options, f"checkpoint_bytes: {options.checkpoint}") as cluster:
        *others, late = cluster
        create(cluster, "S")
        late.kill()
        if options.wiped:
            shutil.rmtree(f"{late.dir}/store")
        write(others[0], options.megabytes, options.size)
        before = sum(map(cpu_seconds, others))
        began = time.monotonic()
        late.start()
        line = r"replica is filled .* bytes=(\d+) ms=(\d+)"
        size, ms = map(int, until(lambda: re.findall(line, late.log_text()), "the fill", 600)[0])
        until(lambda: late.health()[0] == 200, "its health")
        print(f"healthy {time.monotonic() - began:.1f} s after its start")
        print(f"{size / 1e6:.0f} MB in {ms / 1e3:.1f} s: {size / ms / 1e3:.0f} MB/s")
        print(f"leader: {(sum(map(cpu_seconds, others)) - before) / size * 1e9:.2f} s of CPU a GB")
        print(f"follower: {cpu_seconds(late) / size * 1e9:.2f} s, {peak_megabytes(late)} MB of RAM")


if __name__ == "__main__":
    main()
