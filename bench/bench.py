#!/usr/bin/env python3
"""Runs workloads against server A and server B in turn, each time on a new store, and prints the
medians and the ratios of A to B as a Markdown table. bench/README.md explains the figures."""

import argparse
import re
import statistics
import sys
from pathlib import Path
from typing import NamedTuple

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Figures, Generator, add_generator_options, expand, started


class Variant(NamedTuple):
    jetstream: str | None = ""
    storage: str = "file"
    servers: int = 1


VARIANTS = {
    "core": Variant(None),
    "mem": Variant(storage="memory"),
    "file": Variant(),
    "interval": Variant('sync_interval: "2m"'),
    "sync": Variant("sync_interval: always"),
    "r3": Variant(servers=3),
}
WRITES = "mem file interval sync r3"
SPEED = "cpu_us_op ops_s p50_us p99_us p999_us mb_s"


class Workload(NamedTuple):
    load: str  # before expand
    variants: str
    figures: str = SPEED
    before: str = ""  # a load that is not measured


UPLOAD = "objput --n {4000} --window 16"
WORKLOADS = {
    "pub_1_1_128B": Workload("pubsub {time}", "core"),
    "pub_1_1_64KiB": Workload("pubsub --size 65536 {time}", "core"),
    "pub_1_16_128B": Workload("pubsub --subs 16 {time}", "core"),
    "pub_16_1_128B": Workload("pubsub --pubs 16 {time}", "core"),
    "pub_1000subj_128B": Workload("pubsub --subjects 1000 {time}", "core"),
    "pub_latency": Workload("pubsub --rate 5000 {time}", "core"),
    "reqrep_w1": Workload("reqrep {time}", "core"),
    "reqrep_w64": Workload("reqrep --window 64 {time}", "core"),
    "jspub_w1": Workload("jspub {time}", WRITES),
    "jspub_w64": Workload("jspub --window 64 {time}", WRITES),
    "jspub_w1024": Workload("jspub --window 1024 {time}", "mem file r3"),
    "kvput_w1": Workload("kvput --keys {10000} {time}", WRITES),
    "kvput_w64": Workload("kvput --keys {100000} --seqkeys --window 64 {time}", WRITES),
    "kvget_w1": Workload("kvget --keys {10000} {time}", "mem file"),
    "kvget_w64": Workload("kvget --keys {10000} --window 64 {time}", "mem file r3"),
    "kvcas_8x1key": Workload("kvcas --conns 8 --keys 1 {time}", "file r3"),
    "kvcas_8x100keys": Workload("kvcas --conns 8 --keys 100 {time}", "mem file"),
    "streaminfo_w1": Workload("info --keys {1000} {time}", "file"),
    "watch_50": Workload("kvwatch --watchers 50 --updates {200}", "mem file r3"),
    "watch_1000": Workload("kvwatch --watchers {1000} --updates 40", "file"),
    "watch_5000": Workload("kvwatch --watchers {5000} --updates 20", "file"),
    "pull_b100_ack": Workload("pull --n {300000} --batch 100 --window 2", "mem file r3"),
    "push_noack": Workload("push --n {600000} --ack none", "mem file"),
    "push_ack": Workload("push --n {200000}", "file"),
    "replay_100k": Workload("replay --keys {100000}", "file"),
    "objput": Workload(UPLOAD, "mem file r3"),
    "objput_again": Workload(UPLOAD, "file", before=f"{UPLOAD} --name first"),
    "objget": Workload("objget --n {4000}", "mem file"),
    "connect": Workload("storm --conns 16 {time}", "core"),
    "memory_idle": Workload("idle", "file", "rss_kb"),
    "memory_connections": Workload("idle --conns {10000} --hold {4}", "core", "bytes_per_conn"),
    "memory_subscriptions": Workload("submem --n {1000000} --conns 10", "core", "bytes_per_sub"),
    "memory_watchers": Workload("kvwatch --watchers {5000} --updates 1", "file", "watcher_bytes"),
}


def measure(
    options: argparse.Namespace, generator: Generator, workload: Workload, variant: Variant
) -> tuple[list[Figures], list[Figures]]:
    """The runs of A, and those of B."""
    a: list[Figures] = []
    b: list[Figures] = []
    sides = [(options.a, options.a_jetstream, a)]
    if options.b:
        sides.append((options.b, options.b_jetstream, b))
    for binary, more, runs in sides * options.pairs:
        jetstream = None if variant.jetstream is None else f"{variant.jetstream}\n{more}"
        with started(binary, variant.servers, jetstream) as servers:
            if workload.before:
                generator.run(servers, expand(workload.before, options), variant.storage)
            runs.append(generator.run(servers, expand(workload.load, options), variant.storage))
    return a, b


def median(values: list[float]) -> str:
    if not values:
        return ""
    value = statistics.median(values)
    return f"{value:,.0f}" if value >= 100 else f"{value:.2f}"


def cells(a: list[float], b: list[float]) -> str:
    ratios = [x / y for x, y in zip(a, b, strict=False) if y]
    spread = f" ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else ""
    return f"{median(a)} | {median(b)} | {median(ratios)}{spread}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, epilog=" ".join(WORKLOADS))
    for side in "ab":
        parser.add_argument(f"--{side}", required=side == "a", metavar="BINARY")
        parser.add_argument(f"--{side}-jetstream", default="", help="added to its jetstream block")
    parser.add_argument("--only", default="", help="a regular expression for the workloads below")
    parser.add_argument("--variants", default=",".join(VARIANTS), help="default: %(default)s")
    parser.add_argument("--pairs", type=int, default=3)
    parser.add_argument("--time", type=float, default=2, help="seconds of a timed run")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the counts")
    add_generator_options(parser)
    options = parser.parse_args()
    variants = set(options.variants.split(","))
    chosen = [
        (name, workload, variant)
        for name, workload in WORKLOADS.items()
        for variant in workload.variants.split()
        if variant in variants and re.search(options.only, name)
    ]
    if not chosen or variants - set(VARIANTS):
        parser.error("no such workload or variant; --help lists them")
    if options.pairs < 1 or options.time <= 0 or options.scale < 0.001:
        parser.error("--pairs and --time must be positive, and --scale at least 0.001")
    generator = Generator(options)
    code = 0
    print("| workload | variant | figure | A | B | ratio (range) |\n|---|---|---|---|---|---|")
    for name, workload, variant in chosen:
        try:
            runs = measure(options, generator, workload, VARIANTS[variant])
        except RuntimeError as error:
            print(f"FAILED {name}, {variant}: {error}", file=sys.stderr)
            code = 1
            continue
        for figure in workload.figures.split():
            a, b = ([run.get(figure, 0) for run in side] for side in runs)
            if any(a + b):
                print(f"| {name} | {variant} | {figure} | {cells(a, b)} |", flush=True)
    return code


if __name__ == "__main__":
    sys.exit(main())
