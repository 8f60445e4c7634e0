"""Draws a few rows of table.py, with their small inputs, as the SVG chart of the README."""

from rows import nats, redis, s3
from rows.row import Row
from rows.servers import OURS
from table_report import number
from table_runs import Runs

CHARTED = (
    "KV put, 30 clients",
    "KV put, one at a time",
    "KV get, 30 clients",
    "Redis SET",
    "Redis GET",
    "S3 put, 16 clients",
)
COLUMNS = 3
MARGIN, LABEL_WIDTH, BAR_WIDTH, PANEL_WIDTH, LINE_HEIGHT = 16, 84, 128, 282, 22
INK, FAINT_INK, OUR_COLOR, PEER_COLOR = "#1f2328", "#59636e", "#0969da", "#8c959f"
TITLE = "Operations a second on three servers: longer is better"
NOTE = "All servers are set to sync each write. Each panel has its own scale."


def text(x: float, y: float, words: str, color: str = INK, is_bold: bool = False) -> str:
    weight = ' font-weight="bold"' if is_bold else ""
    return f'<text x="{x:.0f}" y="{y:.0f}" fill="{color}"{weight}>{words}</text>'


def panel(x: int, y: int, row: Row, runs: Runs) -> list[str]:
    """Each has its own scale, from zero."""
    shapes = [text(x, y, row.name, is_bold=True)]
    medians = {server: runs.medians(row.name, server, row.small) for server in row.loads}
    rates = {server: figures["ops_s"] for server, figures in medians.items() if figures}
    for at, (server, rate) in enumerate(rates.items(), 1):
        line, left = y + LINE_HEIGHT * at, x + LABEL_WIDTH
        width = max(1, rate / max(rates.values()) * BAR_WIDTH)
        color = OUR_COLOR if server == OURS else PEER_COLOR
        shapes += [
            text(x, line, server),
            f'<rect x="{left}" y="{line - 11}" width="{width:.1f}" height="13" fill="{color}"/>',
            text(left + width + 6, line, number(rate), is_bold=server == OURS),
        ]
    return shapes


def chart(runs: Runs) -> str:
    """It has its own background, so that it reads the same on a light page and on a dark one."""
    rows = {row.name: row for row in (*nats.ROWS, *redis.ROWS, *s3.ROWS)}
    shapes, y = [text(MARGIN, 28, TITLE, is_bold=True)], 62
    for first in range(0, len(CHARTED), COLUMNS):
        beside = [rows[name] for name in CHARTED[first : first + COLUMNS]]
        for at, row in enumerate(beside):
            shapes += panel(MARGIN + at * PANEL_WIDTH, y, row, runs)
        y += LINE_HEIGHT * (max(len(row.loads) for row in beside) + 1) + 14
    shapes.append(text(MARGIN, y - 4, NOTE, FAINT_INK))
    width, height = 2 * MARGIN + COLUMNS * PANEL_WIDTH, y + 12
    head = (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" '
        f'viewBox="0 0 {width} {height}" font-family="Helvetica, Arial, sans-serif" font-size="13">'
        f'\n<title>{TITLE}</title>\n<rect x="0.5" y="0.5" width="{width - 1}" '
        f'height="{height - 1}" rx="6" fill="#ffffff" stroke="#d1d9e0"/>'
    )
    return "\n".join([head, *shapes, "</svg>\n"])
