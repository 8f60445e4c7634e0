#!/usr/bin/env python3
"""The memory of an idle server, and of each connection, subscription and watcher."""

import argparse
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Generator, add_generator_options, expand, started

# Each has a load, the figure that it prints, and whether the server has JetStream.
ROWS = {
    "idle server, KiB": ("idle", "rss_kb", True),
    "connection, bytes": ("idle --conns {10000} --hold {4}", "bytes_per_conn", False),
    "subscription, bytes": ("submem --n {1000000} --conns 10", "bytes_per_sub", False),
    "watcher with its connection, bytes": (
        "kvwatch --watchers {5000} --updates 1",
        "watcher_bytes",
        True,
    ),
}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, help="Holdwater or nats-server")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the counts")
    parser.set_defaults(time=None)
    add_generator_options(parser)
    options = parser.parse_args()
    generator = Generator(options)
    for name, (load, figure, has_jetstream) in ROWS.items():
        with started(options.binary, 1, "" if has_jetstream else None) as servers:
            print(f"{name}: {generator.run(servers, expand(load, options))[figure]:,.0f}")


if __name__ == "__main__":
    main()
