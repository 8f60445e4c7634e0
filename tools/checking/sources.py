"""The project's C files."""

import zlib
from pathlib import Path

from checking.command import ROOT


def c_files(*suffixes: str) -> list[str]:
    return [
        str(path.relative_to(ROOT))
        for top in ("src", "fuzz", "tests")
        for path in sorted((ROOT / top).rglob("*"))
        if path.suffix in suffixes
    ]


def code_checksum() -> int:
    """Chooses seeds and tests anew after each change of the C code. The same code gets the same
    ones, so CI finds what a developer's run finds, and a repeat hides nothing."""
    return zlib.crc32(b"".join((ROOT / file).read_bytes() for file in c_files(".c", ".h")))


def _includers(headers: list[str]) -> dict[str, list[str]]:
    """By header: the C files that include one of its name."""
    texts = {file: (ROOT / file).read_text() for file in c_files(".c")}
    return {
        header: [file for file, text in texts.items() if f'{Path(header).name}"' in text]
        for header in headers
    }


def with_includers(changed: list[str], most: int | None = None) -> list[str]:
    """The C files among them, and for each header up to `most` files that include it."""
    files = set(c_files(".c")).intersection(changed)
    for includers in _includers([file for file in changed if file.endswith(".h")]).values():
        files.update(sorted(includers, key=lambda file: file not in files)[:most])
    return sorted(files)
