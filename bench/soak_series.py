"""The figures of each round of the soak, and whether they level off."""

import os
import re
import statistics
from contextlib import suppress
from pathlib import Path

from harness import Figures
from soak_cluster import Cluster
from soak_record import Record

TIMED = ("put", "session", "cache", "job")
# The last third of the rounds may exceed the middle third by this factor, and by so much more.
GROWTH = 1.2
SLACK = {"memory": 10, "store": 100, "backups": 100, "files": 10, "p50": 2, "p99": 20}


def disk_mb(folder: Path) -> int:
    stored = 0
    for file in folder.rglob("*"):
        with suppress(FileNotFoundError):
            stored += file.stat().st_blocks * 512
    return stored >> 20


class Series:
    """Sizes are in MiB, as the mean of a round's samples. Times are in ms, and leave out faults."""

    def __init__(self, cluster: Cluster, record: Record):
        self.cluster, self.record = cluster, record
        self.samples: list[Figures] = []
        self.rounds: list[Figures] = []

    def sample(self) -> None:
        figures: Figures = {"backups": disk_mb(self.cluster.backups)}
        for number, host in enumerate(self.cluster.hosts, 1):
            process = Path(f"/proc/{host.process.pid}")
            anonymous = re.findall(r"RssAnon:\s*(\d+)", (process / "status").read_text())[0]
            figures[f"memory {number}"] = int(anonymous) >> 10
            figures[f"store {number}"] = disk_mb(host.store)
            figures[f"files {number}"] = len(os.listdir(process / "fd"))
        self.samples.append(figures)

    def end_round(self, names: tuple[str, ...] = TIMED) -> Figures:
        samples, self.samples = self.samples, []
        figures: Figures = {
            name: round(statistics.mean(sample[name] for sample in samples))
            for name in sorted(samples[0])
        }
        times = self.record.take_times()
        for name in names:
            if len(times[name]) < 2:
                self.record.complain(f"{name}: the client has made no progress in this round")
                times[name] = [float("inf")] * 2
            percentiles = statistics.quantiles(times[name], n=100, method="inclusive")
            figures[f"p50 {name}"] = round(percentiles[49], 1)
            figures[f"p99 {name}"] = round(percentiles[98], 1)
        return figures

    def check_growth(self) -> None:
        third = len(self.rounds) // 3
        print("| Figure | Each round | Middle third, highest | Last third, median |")
        print("|---|---|---|---|")
        growing = []
        for name in self.rounds[0]:
            values = [figures[name] for figures in self.rounds]
            before, after = max(values[-2 * third : -third]), statistics.median(values[-third:])
            print(f"| {name} | {' '.join(map(str, values))} | {before} | {after:g} |")
            if after > before * GROWTH + SLACK[name.split()[0]]:
                growing.append(name)
        if growing:
            self.record.complain(f"these do not level off: {', '.join(growing)}")
