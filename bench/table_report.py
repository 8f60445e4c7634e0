"""Turns the runs of table.py into a Markdown table."""

import math
from collections.abc import Iterable

from harness import Figures
from rows.row import LARGE, Row
from rows.servers import OURS
from table_runs import Runs

GROWTH_MAX = 1.5  # A cost may grow by so much more than expected: runs vary, and caches are small.
LEGEND = f"""Cells have the small input / the large one. Rates are operations a second, and CPU
is in µs for each. The ratio is Holdwater's rate ÷ that of the fastest peer. ▲ marks a cost that
has grown over {GROWTH_MAX} times as much as the input explains."""

Pair = list[Figures | None]  # for both sizes, as Runs.medians returns them


def number(value: float) -> str:
    """It keeps three digits, and two below 10."""
    if value < 10:
        return f"{value:.{1 if value >= 1 else 2}f}"
    return f"{float(f'{value:.3g}'):,.0f}"


def pair_of(runs: Runs, row: Row, server: str) -> Pair:
    return [runs.medians(row.name, server, size) for size in row.sizes]


def cell(pair: Pair, figure: str) -> str:
    if all(figures is None for figures in pair):
        return ""
    return " / ".join(number(figures[figure]) if figures else "failed" for figures in pair)


def cost_cell(row: Row, pair: Pair) -> str:
    small, large = pair
    allowed = GROWTH_MAX * (LARGE if row.is_whole else 1)
    has_grown = small and large and large["cpu_us_op"] > small["cpu_us_op"] * allowed
    return cell(pair, "cpu_us_op") + (" ▲" if has_grown else "")


def ratios(ours: Pair, theirs: Pair) -> list[float]:
    """It is empty unless both have passed with both inputs."""
    found = [a["ops_s"] / b["ops_s"] for a, b in zip(ours, theirs, strict=True) if a and b]
    return found if len(found) == len(ours) else []


def ratio_cell(ours: Pair, theirs: Pair) -> str:
    return " / ".join(f"{ratio:.{2 if ratio < 10 else 0}f}" for ratio in ratios(ours, theirs))


def best_peer(row: Row, *sources: Runs) -> tuple[str, Pair]:
    """It has the highest product of its two rates, in the first source that has a peer."""
    for runs in sources:
        pairs = {server: pair_of(runs, row, server) for server in row.loads if server != OURS}
        if measured := [(name, pair) for name, pair in pairs.items() if pair != [None, None]]:
            return max(measured, key=lambda one: math.prod(f["ops_s"] if f else 0 for f in one[1]))
    return "", [None, None]


def line(cells: Iterable[str]) -> str:
    return "|" + "".join(f" {text} |" if text else " |" for text in cells)


def markdown(rows: list[Row], runs: Runs, before: Runs | None) -> str:
    """Rows where Holdwater has failed come first, and those without a peer last."""
    heads = ["Feature", "Servers", "Input", "Peer", "Ratio", "Rate", "Peer's", "CPU", "Peer's"]
    if before:
        heads += ["Ratio before", "Rate before", "CPU before"]
    ranked = []
    for row in rows:
        ours = pair_of(runs, row, OURS)
        if ours == [None, None]:
            continue
        peer, theirs = best_peer(row, runs, before or runs)
        sizes = " / ".join(f"{size:,}" for size in row.sizes)
        cells = [row.name, str(row.servers), f"{sizes} {row.unit}", peer, ratio_cell(ours, theirs)]
        cells += [cell(ours, "ops_s"), cell(theirs, "ops_s")]
        cells += [cost_cell(row, ours), cell(theirs, "cpu_us_op")]
        if before:
            earlier, their_earlier = pair_of(before, row, OURS), best_peer(row, before, runs)[1]
            cells += [ratio_cell(earlier, their_earlier), cell(earlier, "ops_s")]
            cells.append(cost_cell(row, earlier))
        rank = min(ratios(ours, theirs), default=math.inf) if all(ours) else 0
        ranked.append((rank, line(cells)))
    rule = "|---|--:|---|---|" + "--:|" * (len(heads) - 4)
    body = [text for _, text in sorted(ranked)]
    versions = "; ".join(runs.versions.values())
    return "\n".join([LEGEND, "", line(heads), rule, *body, "", f"Versions: {versions}"])
