#!/usr/bin/env python3
"""notices.py BUILD [LIBRARY ...]: prints the licences of the third-party code in the programs of a
build, and of the shared libraries that are shipped with them."""

import gzip
import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
COMMON = Path("/usr/share/common-licenses")
Notice = tuple[str, str]  # name, text


def output(*words: str) -> str:
    return subprocess.check_output(words, text=True, cwd=ROOT / "src/consensus")


def debian_package(file: str) -> Notice:
    # dpkg knows a file under /lib or under /usr/lib.
    pattern = "*" + str(Path(file).resolve()).removeprefix("/usr")
    package = output("dpkg-query", "--search", pattern).split(": ")[0]
    source = output("dpkg-query", "-Wf", "${source:Package} ${source:Version}", package)
    text = Path("/usr/share/doc", package.split(":")[0], "copyright").read_text()
    return f"{Path(file).name} (Debian source package {source})", text


def crates() -> Iterator[Notice]:
    tree = output("cargo", "tree", "-q", "--locked", "-e", "normal,no-proc-macro", "--prefix=none")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    host = output("rustc", "--print=host-tuple").strip()
    options = ["--locked", "--format-version=1", f"--filter-platform={host}"]
    for crate in json.loads(output("cargo", "metadata", "-q", *options))["packages"]:
        if crate["source"] and (crate["name"], f"v{crate['version']}") in linked:
            files = sorted(Path(crate["manifest_path"]).parent.iterdir())
            texts = [f.read_text() for f in files if re.match("LICEN|NOTICE|COPY", f.name)]
            stated = f"By {', '.join(crate['authors'])}, under {crate['license']}."
            yield f"{crate['name']} {crate['version']}", "\n".join(texts) or stated
    yield "Rust's standard library", f"By the Rust Project Developers; see {COMMON}/Apache-2.0."


def console(build: Path) -> Notice:
    """The page that the server has of them."""
    table = (build / "console/console_files.c").read_text()
    row = table.split('"/console/licences.txt"')[1].split("}")[0]
    packed = bytes.fromhex("".join(re.findall(r"\\x(..)", row)))
    return "The web console", gzip.decompress(packed).decode()


def main() -> None:
    build, files = Path(sys.argv[1]), [*sys.argv[2:], "/usr/include/xxhash.h"]
    if (build / "src/front/http/libllhttp.a").exists():
        files.append("/usr/share/llhttp/llhttp.c")
    names_by_text: dict[str, list[str]] = {}
    for name, text in [*map(debian_package, files), *crates(), console(build)]:
        names_by_text.setdefault(text, []).append(name)
    for path in sorted(COMMON.iterdir()):
        if any(str(path) in text for text in names_by_text):
            names_by_text.setdefault(path.read_text(), []).append(str(path))
    print("Holdwater is shipped with the following software.")
    print("The sources of Debian's packages are in Debian's snapshot archive.")
    for text, names in names_by_text.items():
        print("", "=" * 80, *names, "=" * 80, text.strip(), sep="\n")


if __name__ == "__main__":
    main()
