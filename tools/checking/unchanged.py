"""Remembers which C files have passed an analysis, as a compiler cache remembers objects."""

import functools
import hashlib
import re
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path

INCLUDE = re.compile(rb'^ *# *include *"(?:[^"\n]*/)?([^"\n]+)"', re.M)
RECORD_BYTES_MAX = 4_000_000


class Sources:
    """An include stands for each file of that name. The system's headers do not count."""

    def __init__(self, files: Iterable[Path]) -> None:
        self._by_name: dict[str, list[Path]] = defaultdict(list)
        for file in files:
            self._by_name[file.name].append(file)
        self._read = functools.cache(self._digest_and_includes)

    def _digest_and_includes(self, file: Path) -> tuple[bytes, list[Path]]:
        text = file.read_bytes()
        included = [one for name in INCLUDE.findall(text) for one in self._by_name[name.decode()]]
        return hashlib.sha256(text).digest(), included

    def digest(self, file: Path, settings: str) -> str:
        """Of the file, all that it includes, and the analysis's own settings."""
        seen, waiting = {file}, [file]
        while waiting:
            new = set(self._read(waiting.pop())[1]) - seen
            seen |= new
            waiting += new
        digests = b"".join(self._read(one)[0] for one in sorted(seen))
        return hashlib.sha256(settings.encode() + digests).hexdigest()


def passed_before(record: Path) -> set[str]:
    return set(record.read_text().split()) if record.exists() else set()


def note_passed(record: Path, digests: Iterable[str]) -> None:
    """A record that has grown too long starts again."""
    record.parent.mkdir(parents=True, exist_ok=True)
    is_full = record.exists() and record.stat().st_size > RECORD_BYTES_MAX
    with record.open("w" if is_full else "a") as file:
        file.write("".join(f"{digest}\n" for digest in digests))
