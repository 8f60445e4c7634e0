#!/usr/bin/env python3
"""Times `holdwater import` of a store that nats-server wrote, and a plain copy of the same files.
Needs three times the store's size in $TMPDIR."""

import argparse
import os
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Generator, Server, add_generator_options


def timed(what: str, *commands: list[str]) -> None:
    before = os.times()
    for command in commands:
        subprocess.run(command, check=True)
    after = os.times()
    user = after.children_user - before.children_user
    system = after.children_system - before.children_system
    print(f"{what}: {after.elapsed - before.elapsed:.1f} s, {user + system:.1f} s of CPU")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--other", required=True, help="nats-server")
    parser.add_argument("--megabytes", type=int, default=10_000)
    add_generator_options(parser)
    options = parser.parse_args()
    if options.megabytes < 1:
        parser.error("--megabytes must be positive")
    generator = Generator(options)
    with Server(options.other) as server:
        generator.run([server], f"jspub --size 500000 --window 16 --n {options.megabytes * 2}")
        server.stop()
        store, sync = f"{server.dir}/store", ["sync", "--file-system", server.dir]
        subprocess.run(sync, check=True)
        timed("import", [options.binary, "import", store, "-sd", f"{server.dir}/imported"])
        timed("copy", ["cp", "-r", "--reflink=never", store, f"{server.dir}/copy"], sync)


if __name__ == "__main__":
    main()
