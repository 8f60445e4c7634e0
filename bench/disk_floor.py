#!/usr/bin/env python3
"""A bare write and sync of 4 KiB, beside bulk writes at a fixed rate."""

import argparse
import mmap
import os
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor

BULK_BYTES, SECONDS = 256 * 1024, 8


def write_steadily(folder: str, size: int, per_second: float) -> list[float]:
    """Returns the ms from when each write was due to its end, sorted."""
    with tempfile.NamedTemporaryFile(dir=folder) as file, mmap.mmap(-1, size) as block:
        fd = os.open(file.name, os.O_WRONLY | os.O_DIRECT | os.O_DSYNC)
        began, times = time.monotonic(), []
        for number in range(int(SECONDS * per_second)):
            due = began + number / per_second
            time.sleep(max(0, due - time.monotonic()))
            os.pwrite(fd, block, 0)
            times.append((time.monotonic() - due) * 1e3)
        os.close(fd)
    return sorted(times)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder")
    parser.add_argument("mb_per_s", type=float)
    options = parser.parse_args()
    with ThreadPoolExecutor() as pool:
        rate = options.mb_per_s * 1e6 / BULK_BYTES
        bulk = pool.submit(write_steadily, options.folder, BULK_BYTES, rate)
        ms = write_steadily(options.folder, 4096, 120)
        bulk.result()
    print(f"{ms[len(ms) // 2]:.1f} / {ms[len(ms) * 99 // 100]:.1f} / {ms[-1]:.1f}")


if __name__ == "__main__":
    main()
