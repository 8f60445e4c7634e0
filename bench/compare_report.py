"""Turns the results of compare.py into Markdown tables and an SVG chart."""

import json
import statistics
from collections import defaultdict
from pathlib import Path

from harness import Figures

ONE, THREE, S3 = "One server", "Three replicas", "S3"
OURS, OURS_NO_SYNC, OURS_THREE = "Holdwater", "Holdwater, no sync", "Holdwater, three replicas"
NATS, NATS_SYNC = "nats-server, no sync", "nats-server, sync"
VALKEY, ETCD, MINIO = "Valkey", "etcd", "MinIO"
PUT_1, PUT_64, GET_64 = "put, one at a time", "put, 64 outstanding", "get, 64 outstanding"
COLUMNS = {"ops_s": "per second", "p50_us": "p50", "p99_us": "p99", "cpu_us_op": "CPU"}
BUSY_CLIENT = 0.9  # of its core: then the client may be what limits the rate

Tables = dict[str, dict[str, dict[str, Figures]]]  # by table, workload and server


def read(path: Path) -> Tables:
    """The median of each figure."""
    runs = defaultdict(list)
    for line in path.read_text().splitlines()[1:]:  # the first has the conditions
        run = json.loads(line)
        runs[run.pop("table"), run.pop("workload"), run.pop("server")].append(run)
    tables: Tables = {}
    for (table, workload, server), some in runs.items():
        medians = {name: statistics.median(run[name] for run in some) for name in some[0]}
        tables.setdefault(table, {}).setdefault(workload, {})[server] = medians
    return tables


def number(value: float) -> str:
    """Three digits, and two below 10."""
    if value < 10:
        return f"{value:.{1 if value >= 1 else 2}f}"
    return f"{float(f'{value:.3g}'):,.0f}"


def cell(servers: dict[str, Figures], server: str, column: str) -> str:
    figures = servers[server]
    if column not in figures:
        return ""
    text = number(figures[column])
    best = (max if column == "ops_s" else min)(other[column] for other in servers.values())
    if text == number(best):
        text = f"**{text}**"
    if column == "ops_s" and figures["ops_s"] * figures["load_us_op"] > BUSY_CLIENT * 1e6:
        text += "†"
    return text


def markdown(tables: Tables) -> str:
    lines = ["Times are in µs, and the best figure is bold. †: the client's core was busy."]
    for table, workloads in tables.items():
        lines += ["", f"### {table}", f"| workload | server | {' | '.join(COLUMNS.values())} |"]
        lines.append("|---|---|" + "--:|" * len(COLUMNS))
        for workload, servers in workloads.items():
            for at, server in enumerate(servers):
                cells = ["" if at else workload, server]
                cells += [cell(servers, server, column) for column in COLUMNS]
                lines.append("|" + "".join(f" {text} |" if text else " |" for text in cells))
    if S3 in tables:
        last = list(tables[S3].values())[-1]
        peaks = (f"{server}: {run['hwm_kb'] / 1024:.0f} MiB" for server, run in last.items())
        lines += ["", f"Peak memory of one server. {'; '.join(peaks)}."]
    return "\n".join(lines)


MARGIN, LABELS_WIDTH, PANEL_WIDTH, VALUE_WIDTH, ROW_HEIGHT = 16, 148, 232, 76, 22
INK, FAINT_INK, OUR_COLOR, PEER_COLOR = "#1f2328", "#59636e", "#0969da", "#8c959f"
CHARTED = (PUT_64, PUT_1, GET_64)


def text(x: float, y: float, words: str, color: str = INK, is_bold: bool = False) -> str:
    weight = ' font-weight="bold"' if is_bold else ""
    return f'<text x="{x:.0f}" y="{y:.0f}" fill="{color}"{weight}>{words}</text>'


def panel(x: int, y: int, workload: str, servers: dict[str, Figures], rows: list[str]) -> list[str]:
    """Each has its own scale, from zero. A put that is not synced has a hollow bar."""
    shapes = [text(x, y, workload.capitalize(), is_bold=True)]
    rates = {server: servers[server]["ops_s"] for server in rows if server in servers}
    for server, rate in rates.items():
        line = y + ROW_HEIGHT * (rows.index(server) + 1)
        width = max(1, rate / max(rates.values()) * (PANEL_WIDTH - VALUE_WIDTH))
        color = OUR_COLOR if server == OURS else PEER_COLOR
        fill = "none" if server == NATS and workload != GET_64 else color
        shapes += [
            f'<rect x="{x}" y="{line - 11}" width="{width:.1f}" height="13" fill="{fill}" '
            f'stroke="{color}"/>',
            text(x + width + 6, line, number(rate), is_bold=server == OURS),
        ]
    return shapes


def chart(tables: Tables) -> str:
    """It has its own background, so that it reads the same on a light page and on a dark one."""
    title = "Key-value operations a second: longer is better"
    shapes, y = [text(MARGIN, 28, title, is_bold=True)], 62
    for table in ONE, THREE:
        workloads = {name: tables[table][name] for name in CHARTED if name in tables.get(table, {})}
        measured = {server for servers in workloads.values() for server in servers}
        rows = [server for server in (OURS, VALKEY, ETCD, NATS_SYNC, NATS) if server in measured]
        shapes.append(text(MARGIN, y, table, is_bold=True))
        for at, server in enumerate(rows, 1):
            shapes.append(text(MARGIN, y + ROW_HEIGHT * at, server))
        for at, (workload, servers) in enumerate(workloads.items()):
            shapes += panel(MARGIN + LABELS_WIDTH + at * PANEL_WIDTH, y, workload, servers, rows)
        y += ROW_HEIGHT * (len(rows) + 1) + 14
    note = "Hollow bars: acknowledged before the write is on disk. Each panel has its own scale."
    shapes.append(text(MARGIN, y - 4, note, FAINT_INK))
    width, height = 2 * MARGIN + LABELS_WIDTH + len(CHARTED) * PANEL_WIDTH, y + 12
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="Helvetica, Arial, sans-serif" font-size="13">'
        f'\n<title>{title}</title>\n<rect x="0.5" y="0.5" width="{width - 1}" '
        f'height="{height - 1}" rx="6" fill="#ffffff" stroke="#d1d9e0"/>'
    )
    return "\n".join([head, *shapes, "</svg>\n"])
