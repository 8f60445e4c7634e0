"""The tests with servers that take over a second of CPU. A plain ./check leaves them out."""

from collections.abc import Collection, Mapping

from checking.command import ROOT

LISTED = ROOT / "tests/slow.txt"
MEASURED = ROOT / "build/slow.txt"
CPU_S_MAX = 1.0


def listed(step: str) -> list[str]:
    lines = (line.partition(": ") for line in LISTED.read_text().splitlines())
    return [name for its_step, _, name in lines if its_step == step]


def write_measured(cpu_s: Mapping[tuple[str, str], float], steps: Collection[str]) -> None:
    """Writes the list as this run has found it, for a developer to copy."""
    slow = sorted(test for test, spent in cpu_s.items() if spent > CPU_S_MAX and test[0] in steps)
    MEASURED.parent.mkdir(exist_ok=True)
    MEASURED.write_text("".join(f"{step}: {name}\n" for step, name in slow))
