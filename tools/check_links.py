#!/usr/bin/env python3
"""Checks that relative links in Markdown pages, and the pages that other files name, exist with
their anchors, and that the manual's index lists every page."""

import os
import re
import sys
from collections.abc import Iterator
from functools import cache
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
INDEX = ROOT / "docs/README.md"
GENERATED = re.compile(r"\..*|build(-.*)?|node_modules|target|dist|data|__pycache__")
FENCED = re.compile(r"^```.*?^```", re.M | re.S)
LINK = re.compile(r"\]\((?!\w+:)([^)\s]+)\)")
PAGE_NAME = re.compile(r"\bdocs/[\w/-]+\.md(?:#[\w-]+)?")
TEXT_BYTES_MAX = 1024 * 1024


def source_files() -> Iterator[Path]:
    for folder, children, names in os.walk(ROOT):
        children[:] = sorted(child for child in children if not GENERATED.fullmatch(child))
        for name in sorted(names):
            path = Path(folder, name)
            if path.is_file() and path.stat().st_size <= TEXT_BYTES_MAX:
                yield path


def prose(page: Path) -> str:
    """The page without its fenced code. Lines keep their numbers."""
    return FENCED.sub(lambda code: "\n" * code[0].count("\n"), page.read_text("utf-8"))


@cache
def anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.*)", prose(page), re.M)
    return {re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken(path: Path, text: str, pattern: re.Pattern[str], base: Path) -> Iterator[str]:
    for number, line in enumerate(text.split("\n"), 1):
        for reference in pattern.findall(line):
            name, _, anchor = reference.partition("#")
            target = base / name if name else path
            where = f"{path.relative_to(ROOT)}:{number}"
            if not target.exists():
                yield f"{where}: no such file: {reference}"
            elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                yield f"{where}: no such heading: {reference}"


def findings() -> Iterator[str]:
    for path in source_files():
        yield from broken(path, path.read_text("utf-8", errors="replace"), PAGE_NAME, ROOT)
        if path.suffix == ".md":
            yield from broken(path, prose(path), LINK, path.parent)
    listed = {INDEX, *(INDEX.parent / link for link in LINK.findall(prose(INDEX)))}
    for page in sorted(INDEX.parent.rglob("*.md")):
        if page not in listed and page.parent not in listed:
            yield f"{page.relative_to(ROOT)}:1: not listed in {INDEX.relative_to(ROOT)}"


if __name__ == "__main__":
    sys.exit("\n".join(findings()) or 0)
