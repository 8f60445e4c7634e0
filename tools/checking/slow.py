"""The tests with servers that take over a second of CPU. A plain ./check leaves them out, and --ci
runs a quarter of them."""

from collections.abc import Mapping

from checking.command import ROOT

LISTED = ROOT / "tests/slow.txt"
MEASURED = ROOT / "build/slow.txt"
CPU_S_MAX = 1.0
CI_PARTS = 4
# Their runners take --slow. The rolling upgrades are few, and stay whole.
STEPS = (
    *("blackbox", "cluster", "upgrade", "examples"),
    *("interop", "lives", "operations", "redis", "s3"),
)
WHOLE_IN_CI = ("upgrade",)


def _all_listed() -> set[tuple[str, str]]:
    lines = (line.partition(": ") for line in LISTED.read_text().splitlines())
    return {(step, name) for step, _, name in lines}


def listed(step: str) -> list[str]:
    return sorted(name for its_step, name in _all_listed() if its_step == step)


def write_measured(cpu_s: Mapping[tuple[str, str], float], is_whole: bool) -> None:
    """Writes the list as this run has found it, for a developer to copy. Unless the run had all
    tests, those that it lacked stay as they are."""
    slow = {test for test, spent in cpu_s.items() if spent > CPU_S_MAX and test[0] in STEPS}
    slow |= set() if is_whole else _all_listed() - set(cpu_s)
    MEASURED.parent.mkdir(exist_ok=True)
    MEASURED.write_text("".join(f"{step}: {name}\n" for step, name in sorted(slow)))
