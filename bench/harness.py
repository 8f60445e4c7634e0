"""Starts servers and runs the load generator against them."""

import argparse
import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from lib.cluster.regions import SuperCluster  # type: ignore[import-not-found]
from lib.cluster.rig import Cluster, ask  # type: ignore[import-not-found]
from lib.cluster.stretched import stretched  # type: ignore[import-not-found]
from lib.server import Server, free_port, until  # type: ignore[import-not-found]
from lib.wire import Wire  # type: ignore[import-not-found]

ROOT = Path(__file__).resolve().parent.parent

__all__ = [
    "Cluster",
    "Figures",
    "Generator",
    "Server",
    "SuperCluster",
    "Wire",
    "add_generator_options",
    "ask",
    "build_go",
    "cpu_us",
    "expand",
    "free_port",
    "started",
    "stretched",
    "until",
]

Figures = dict[str, float]


def cpu_us(pids: Iterable[int]) -> float:
    """It reads the clocks that clock_getcpuclockid names, also of children, which run scripts."""
    total = 0.0
    for pid in pids:
        total += time.clock_gettime_ns(~pid << 3 | 2) / 1000
        for path in Path(f"/proc/{pid}/task").glob("*/children"):
            with suppress(FileNotFoundError, ProcessLookupError):  # The thread has ended.
                total += cpu_us(map(int, path.read_text().split()))
    return total


def build_go(name: str, folder: Path) -> Path:
    """Builds the program in bench/NAME into that folder."""
    words = ["go", "build", "-buildvcs=false", "-o", str(folder / name)]
    subprocess.run(words, cwd=ROOT / "bench" / name, check=True)
    return folder / name


def add_generator_options(parser: argparse.ArgumentParser, *, can_pin: bool = True) -> None:
    parser.add_argument("--generator", type=Path, default=ROOT / "build/bench/loadgen")
    if can_pin:
        parser.add_argument("--no-pin", action="store_true", help="let the servers use all cores")
    else:
        parser.set_defaults(no_pin=True)


def expand(load: str, options: argparse.Namespace) -> str:
    """{time} stands for --time, and --scale multiplies a number in braces."""
    load = load.replace("{time}", f"--time {options.time}")
    return re.sub(r"\{(\d+)\}", lambda n: str(max(1, round(int(n[1]) * options.scale))), load)


class Generator:
    """Takes the last core, and leaves the first to this process and the servers that it starts."""

    def __init__(self, options: argparse.Namespace) -> None:
        if not options.generator.is_file():
            sys.exit(f"{options.generator} is missing: ninja -C build bench/loadgen")
        self.program = [str(options.generator.resolve())]
        if not options.no_pin:
            cores = os.sched_getaffinity(0)
            os.sched_setaffinity(0, {min(cores)})
            self.program[:0] = ["taskset", "-c", str(max(cores))]

    def command(self, servers: list[Server], workload: str, storage: str = "file") -> list[str]:
        return [
            *self.program,
            *("-s", ",".join(f"127.0.0.1:{server.port}" for server in servers)),
            *("--pid", ",".join(str(server.process.pid) for server in servers)),
            *("--storage", storage, "--replicas", str(len(servers))),
            *("-w", *workload.split()),
        ]

    def run(self, servers: list[Server], workload: str, storage: str = "file") -> Figures:
        """Raises RuntimeError if the generator gets a wrong answer, or none."""
        command = self.command(servers, workload, storage)
        done = subprocess.run(command, capture_output=True, text=True)
        if done.returncode:
            raise RuntimeError(f"{servers[0].binary}, {workload}: {done.stdout}{done.stderr}")
        result = json.loads(done.stdout)
        return {name: value for name, value in result.items() if not isinstance(value, str)}


@contextmanager
def started(
    binary: str,
    count: int,
    jetstream: str | None,
    conf: str = "",
    env: dict[str, str] | None = None,
) -> Iterator[list[Server]]:
    """jetstream: more lines for that block of the configuration; None turns JetStream off."""
    if count == 1:
        block = jetstream is not None and f"{jetstream}\n"
        with Server(binary, conf, jetstream=block, env=env) as server:
            yield [server]
        return
    cluster = Cluster(binary, count, conf=conf, jetstream=True, room=jetstream)
    for member in cluster:
        member.routes = [other.route for other in cluster]
        member.env.update(env or {})
    with cluster:
        cluster.until_healthy()
        yield list(cluster)
