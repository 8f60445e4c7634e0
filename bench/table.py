#!/usr/bin/env python3
"""Times each feature through each interface, with a small and a large input, beside the best peer
at equal safety. It prints one Markdown table, with the rows where Holdwater is slowest first.
Without --binary it only prints saved runs."""

import argparse
import os
import re
import shutil
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import closing, nullcontext, suppress
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import table_chart
import table_report
from harness import ROOT, add_generator_options, build_go
from lib.processes import ProcessFault, take_faulty  # type: ignore[import-not-found]
from rows import moving, mqtt, nats, redis, s3
from rows.row import Row
from rows.servers import OURS, PROGRAMS, Rig, run
from table_runs import Run, Runs

# The rows of a group share their servers.
GROUPS = (nats.ROWS, mqtt.ROWS, redis.ROWS, s3.ROWS, moving.ROWS)
TOOLS = {
    "nats": "nats-server",
    "valkey": "valkey-server",
    "etcd": "etcd",
    "minio": "minio",
    "nats_tool": "nats",
    "rclone": "rclone",
}
KEPT_FIGURES = ("ops_s", "cpu_us_op", "p50_us", "p99_us")


def measure(rig: Rig, row: Row, server: str, size: int) -> Iterator[Run]:
    """A load with a fixed count runs again while it has had less time than a timed one."""
    end = None
    while end is None or time.monotonic() < end:
        try:
            if row.is_fresh:
                starting = rig.fresh(server, row.servers)
            else:
                starting = nullcontext(rig.shared(server, row.servers))  # type: ignore[assignment]
            with starting as servers:
                end = end or time.monotonic() + rig.options.time
                figures = row.loads[server](servers, size)
                if not row.is_fresh:
                    servers.until_at_rest()
        except (RuntimeError, AssertionError, OSError, ProcessFault) as error:
            print(f"FAILED {row.name}, {size:,} {row.unit}, {server}: {error}", file=sys.stderr)
            yield Run(row.name, server, size, {}, str(error) or repr(error))
            with suppress(ProcessFault):  # A crash is what has made this run fail.
                rig.close()  # The next run gets new servers.
            take_faulty()
            return
        kept = {name: round(figures[name], 3) for name in KEPT_FIGURES if figures.get(name)}
        yield Run(row.name, server, size, kept)


def measure_row(rig: Rig, row: Row) -> list[Run]:
    """The servers take turns, so that a busy moment of the machine does not decide."""
    began, options = time.monotonic(), rig.options
    servers = [OURS] if options.no_peers else row.loads
    runs = [
        one
        for _ in range(options.rounds)
        for size in row.sizes
        for server in servers
        for one in measure(rig, row, server, size)
    ]
    print(f"{time.monotonic() - began:5.1f} s  {row.name}", file=sys.stderr)
    return runs


def find_programs(options: argparse.Namespace) -> None:
    """Makes their paths absolute, or exits with a list of those that are missing."""
    folders = [str(ROOT / folder) for folder in (".deps/venv/bin", ".deps/valkey/bin", ".deps")]
    search = os.pathsep.join([*folders, os.environ["PATH"]])
    missing = []
    for option in "binary", "generator", *TOOLS:
        if path := shutil.which(getattr(options, option), path=search):
            setattr(options, option, os.path.abspath(path))
        else:
            missing.append(f"{getattr(options, option)}, or --{option.replace('_', '-')} PROGRAM")
    if missing:
        sys.exit("\n  ".join(["Missing (bench/README.md says how to install them):", *missing]))


def measure_all(options: argparse.Namespace, chosen: list[Row], runs: Runs) -> bool:
    """Saves the runs after each row, and returns whether all have passed their checks."""
    find_programs(options)
    for server, option in PROGRAMS.items():
        if server == OURS or not options.no_peers:
            runs.versions[option] = run(getattr(options, option), "--version").splitlines()[0]
    has_passed = True
    go_load = build_go("go_load", Path(options.generator).parent)
    for group in GROUPS:
        with closing(Rig(options, go_load)) as rig:
            for row in filter(chosen.__contains__, group):
                measured = measure_row(rig, row)
                has_passed &= not any(one.error for one in measured)
                runs.replace(measured)
                runs.write(options.results)
    return has_passed


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("results", type=Path, help="the saved runs; new ones replace their rows")
    parser.add_argument("--binary", help="Holdwater")
    parser.add_argument("--only", default="", help="a regular expression for the names of rows")
    parser.add_argument("--before", type=Path, help="the saved runs of another build, to show too")
    parser.add_argument("--no-peers", action="store_true", help="keep the saved runs of the peers")
    parser.add_argument("--chart", type=Path, help="an SVG file to write")
    parser.add_argument("--time", type=float, default=0.8, help="seconds of a timed run")
    parser.add_argument("--rounds", type=int, default=1, help="the table has their medians")
    for option, program in TOOLS.items():
        name = f"--{option.replace('_', '-')}"
        parser.add_argument(name, default=program, help="default: %(default)s, in .deps or on PATH")
    add_generator_options(parser, can_pin=False)
    options = parser.parse_args()
    if options.rounds < 1 or options.time <= 0:
        parser.error("--rounds and --time must be positive")
    try:
        re.compile(options.only)
    except re.PatternError as error:
        parser.error(f"--only {options.only}: {error}")
    for path in options.before, None if options.binary else options.results:
        if path and not path.is_file():
            parser.error(f"{path} does not exist: measure with --binary")
    return options


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # The servers stop too.
    chosen = [row for group in GROUPS for row in group if re.search(options.only, row.name)]
    if not chosen:
        sys.exit(f"--only {options.only} matches no row")
    runs = Runs.read(options.results) if options.results.is_file() else Runs()
    has_passed = not options.binary or measure_all(options, chosen, runs)
    if not runs.runs:
        sys.exit(f"{options.results} has no runs: measure with --binary")
    print(table_report.markdown(chosen, runs, options.before and Runs.read(options.before)))
    if options.chart:
        options.chart.write_text(table_chart.chart(runs))
    return 0 if has_passed else 1


if __name__ == "__main__":
    sys.exit(main())
