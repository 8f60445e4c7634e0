"""The saved runs of table.py. The file has a line of JSON for the versions and for each run."""

import json
import statistics
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple, Self

from harness import Figures


class Run(NamedTuple):
    row: str
    server: str
    size: int
    figures: Figures
    error: str = ""


@dataclass
class Runs:
    versions: dict[str, str] = field(default_factory=dict)
    runs: list[Run] = field(default_factory=list)

    @classmethod
    def read(cls, path: Path) -> Self:
        try:
            versions, *runs = map(json.loads, path.read_text().splitlines() or ["{}"])
            return cls(versions, [Run(**run) for run in runs])
        except (ValueError, TypeError) as error:
            raise SystemExit(f"{path} is no file of saved runs: {error}") from error

    def write(self, path: Path) -> None:
        lines = [self.versions, *(run._asdict() for run in self.runs)]
        path.write_text("".join(f"{json.dumps(line)}\n" for line in lines))

    def replace(self, new: list[Run]) -> None:
        """Drops the earlier runs of the same rows and servers."""
        measured = {(run.row, run.server) for run in new}
        self.runs = [run for run in self.runs if (run.row, run.server) not in measured] + new

    def medians(self, row: str, server: str, size: int) -> Figures | None:
        """The result is None if there is no run, and empty if any has failed."""
        found = [run for run in self.runs if (run.row, run.server, run.size) == (row, server, size)]
        if not found:
            return None
        if any(run.error for run in found):
            return {}
        names = set.intersection(*(set(run.figures) for run in found))
        return {name: statistics.median(run.figures[name] for run in found) for name in names}
