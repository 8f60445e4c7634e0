"""The code blocks of a page of the manual."""

import re
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"^```(\w+)\n((?s:.*?))^```$|(?<=\n\n)((?: {4}.*\n|\n(?= {4}))+)", re.M)


def blocks(path):
    """(language, code) in their order. An indented block is for the shell."""
    return [
        (language, fenced) if language else ("sh", textwrap.dedent(indented))
        for language, fenced, indented in BLOCK.findall(Path(path).read_text())
    ]
