#!/usr/bin/env python3
"""Checks what a machine can check of the house rules: layers, sizes, banned calls, atomics, headers. Exit 1 with one line per finding."""
import functools, glob, os, re, sys

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..")
MAY_INCLUDE = {  # docs/internals/architecture.md has the same table with the reasons
    "base": [],
    "proto": ["base"],
    "io": ["base"],
    "tls": ["base", "io"],
    "http_client": ["base", "io", "tls"],
    "compression": ["base", "proto", "io"],
    "store": ["base", "proto", "io"],
    "bus": ["base", "proto", "io"],
    "journal": ["base", "proto", "io", "store"],
    "auth": ["base", "proto", "io", "tls", "bus"],
    "stream": ["base", "proto", "io", "store", "bus", "journal"],
    "catalog": ["base", "proto", "io", "store", "bus", "journal", "stream"],
    "object": ["base", "proto", "io", "store", "bus", "journal", "stream", "catalog"],
    "redis": ["base", "proto", "io", "store", "bus", "journal", "stream", "catalog", "object"],
    "jetstream": ["base", "proto", "io", "store", "bus", "journal", "stream", "catalog", "object", "redis"],
    "takeover": ["base", "proto", "io", "store", "bus", "journal", "stream", "catalog", "object", "jetstream"],
    "leafnode": ["base", "proto", "io", "tls", "compression", "store", "bus", "journal", "auth", "stream", "catalog", "object", "jetstream"],
    "cluster": ["base", "proto", "io", "tls", "compression", "store", "bus", "journal", "auth", "stream", "catalog", "object", "jetstream"],
    "monitor": ["base", "proto", "io", "tls", "store", "bus", "journal", "auth", "stream", "catalog", "object", "jetstream", "leafnode", "cluster"],
    "front/client": ["base", "proto", "io", "tls", "bus", "auth", "store", "journal", "stream", "catalog", "object", "jetstream", "leafnode", "cluster", "monitor"],
    "front/http": ["base", "proto", "io", "tls", "bus", "auth", "store", "journal", "stream", "catalog", "object", "jetstream", "monitor"],
    "front/mqtt": ["base", "proto", "io", "bus", "auth", "stream", "catalog", "object", "jetstream", "front/client"],
    "front/s3": ["base", "proto", "io", "tls", "bus", "auth", "store", "journal", "stream", "catalog", "object", "jetstream", "monitor", "front/client", "front/http"],
    "front/redis": ["base", "proto", "io", "tls", "bus", "auth", "journal", "stream", "catalog", "object", "redis", "jetstream", "monitor", "front/client"],
    "front/websocket": ["base", "proto", "io", "tls"],
    "cli": ["base"],
    "lua": ["base", "proto"],
    "admin": ["base", "cli", "proto", "io"],
    "config": ["base", "proto", "io", "tls", "compression", "store", "bus", "auth", "stream", "object", "leafnode", "cluster", "front/client", "front/s3", "cli"],
    "check": ["base", "proto", "io", "store", "stream", "catalog", "jetstream", "cli", "config"],
    "backup": ["base", "proto", "io", "http_client", "store", "journal", "catalog", "object", "monitor", "front/s3", "config", "check"],
    "command": ["base", "proto", "io", "tls", "http_client", "store", "stream", "catalog", "object", "takeover", "monitor", "cli", "config", "check", "backup"],
    "server": ["base", "cli", "proto", "io", "tls", "http_client", "compression", "store", "bus", "journal", "auth", "stream", "catalog", "object", "jetstream", "takeover", "leafnode", "cluster", "monitor", "front/client", "front/http", "redis", "front/mqtt", "front/redis", "front/s3", "front/websocket", "config", "check", "backup", "command"],
}
UPWARD = os.path.join(ROOT, "tools", "upward.txt")  # includes of a folder above, each with its reason; the list only shrinks
PRIVATE = ("_private.h", "/stream_parts.h")  # only files of the same folder, and tests, include these
BANNED = r"\b(strcpy|strcat|sprintf|vsprintf|strtok|atoi|atol|atof|alloca|gets|usleep|sleep|system|strdup)\s*\("
ATOMIC = r"\b(_Atomic|atomic_(?!count_)\w+|__atomic_\w+|pthread_\w+|volatile)\b"
ATOMIC_OK = ("src/io/", "src/base/shared.c", "src/base/log.c", "src/base/handoff.c")
# These take an error for "absent". io/path_check.h has path_state, with three outcomes.
FILE_PROBE = r"(?<![\w.>])(access|faccessat|stat|lstat|fstatat|opendir)\s*\(|(return|\w =) disk_(free_bytes|open)\([^;]*\) == OK;"
LITERALS = r'(?:"(?:\\.|[^"\\\n])*"\s*)+'
LOG_CALL = rf"\bLOG_(?:ERR|WARNING|INFO)\(\s*({LITERALS}),\s*({LITERALS})(?:,\s*(\"\w|status_text))?"
HEADER = r'(?:"|\\n)((?:Nats|HW)-[\w-]*\w)[":]'
KEY_HEADERS, HARMLESS_HEADERS = "src/front/client/key/key_headers.c", "tools/harmless-headers.txt"
FILE_LINES, FUNCTION_LINES = 1000, 70  # tests may hold longer tables
FOLDER_FILES = 45  # .c files of the product

findings = []


def report(path, line, text):
    findings.append(f"{path}:{line}: {text}")


def layer_of(path):
    part = path[len("src/"):].split("/")
    return "/".join(part[:2]) if part[0] == "front" else part[0]


@functools.cache
def subfolders_of(layer):
    """The subfolders that a folder's meson.build orders, lowest first: each includes only those before it."""
    with open(os.path.join(ROOT, "src", layer, "meson.build"), encoding="utf-8") as file:
        text = file.read()
    match = re.search(r"^foreach subfolder : \[(.*?)\]", text, re.M | re.S)
    return re.findall(r"'(\w+)'", match[1]) if match else []


def subfolder_of(path):
    """A subfolder that is not ordered belongs to the folder above it."""
    layer, subfolder = layer_of(path), path.split("/")[2]
    return (layer, subfolder if subfolder in subfolders_of(layer) else None)


def check_order(path, number, included):
    """A path right below its folder stands above all subfolders."""
    layer, subfolder = layer_of(path), path.split("/")[2]
    subfolders = subfolders_of(layer)
    other = included.split("/")[1]
    if subfolder not in subfolders or other in subfolders[:subfolders.index(subfolder) + 1]:
        return
    report(path, number, f"{layer}/{subfolder} must not include {layer}/{other}")


def read_upward():
    with open(UPWARD, encoding="utf-8") as file:
        return {tuple(line.split()[:2]): False for line in file if line.strip() and not line.startswith("#")}


def check_includes(path, lines, upward):
    layer = layer_of(path)
    allowed = MAY_INCLUDE.get(layer)
    if allowed is None:
        return report(path, 1, f"folder {layer} is not in the table of layers")
    for number, line in enumerate(lines, 1):
        match = re.match(r'#include "([^"]+/[^/"]+)"', line)
        if not match or path.endswith("_test.c"):
            continue
        other = layer_of("src/" + match[1])
        if match[1].endswith(PRIVATE) and subfolder_of("src/" + match[1]) != subfolder_of(path):
            report(path, number, f"{match[1]} is private to its folder")
        elif (path, match[1]) in upward:
            upward[path, match[1]] = True
        elif other == layer:
            check_order(path, number, match[1])
        elif other not in allowed:
            report(path, number, f"{layer} must not include {other}")


def strip(text):
    """Comments and literals blanked, so that words in them do not count."""
    def blank(match):
        return re.sub(r"[^\n]", " ", match[0])
    return re.sub(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', blank, text, flags=re.S)


def check_functions(path, code):
    lines = code.split("\n")
    start = None
    for number, line in enumerate(lines, 1):
        if start is None and re.match(r"^[A-Za-z_].*[^;]\{$|^\{$", line) and not re.match(r"^(typedef|struct|enum|union|static const|const|extern)", line):
            start = number
        elif start is not None and line.startswith("}"):
            if number - start - 1 > (2 * FUNCTION_LINES if path.endswith("_test.c") else FUNCTION_LINES):
                report(path, start, f"function of {number - start - 1} lines (at most {FUNCTION_LINES})")
            start = None
        elif re.match(r"^\}", line):
            start = None


def check_log_lines(path, text):
    """The log joins an event and its facts with a blank, and stream names repeat across accounts."""
    for call in re.finditer(LOG_CALL, text):
        event, facts = (re.sub(r'(?<!\\)"\s+"', "", part.strip())[1:-1] for part in call.group(1, 2))
        line = text.count("\n", 0, call.start()) + 1
        if re.search(r"\bstream=", facts) and "account=" not in facts:
            report(path, line, "a log line with stream= needs account=")
        follows_event = facts == "%s" and call[3] and event[-1].isalnum()
        if follows_event or re.search(r"=%[.*\w]+ (%s|[a-z]+ )", facts):
            report(path, line, 'text runs on in this log line: put a colon before it, or use next="..."')


@functools.cache
def judged_headers() -> set[str]:
    def read(path: str) -> str:
        with open(os.path.join(ROOT, path), encoding="utf-8") as file:
            return file.read()

    rules, restrictions = read(KEY_HEADERS), re.findall(r'#define (\w+) +LIT\("(.*?)"', read("src/stream/call/restriction.h"))
    return {*re.findall(r'\{LIT\("(.*?)"\), [A-Z]', rules), *(name for macro, name in restrictions if f"{{{macro}, " in rules),
            *re.sub(r"#.*", "", read(HARMLESS_HEADERS)).split()}


def check_message_headers(path: str, lines: list[str]) -> None:
    """A stored key may send any header that has no rule, so somebody must decide on each new one."""
    for number, line in enumerate(lines, 1):
        for name in set(re.findall(HEADER, line)) - judged_headers():
            report(path, number, f"stored keys can send {name}: give it a rule in {KEY_HEADERS}, or list it in {HARMLESS_HEADERS}")


def check_subfolders():
    """Each ordered subfolder says what lives there and what it may touch."""
    for layer in MAY_INCLUDE:
        for subfolder in subfolders_of(layer):
            path = f"src/{layer}/{subfolder}/meson.build"
            with open(os.path.join(ROOT, path), encoding="utf-8") as file:
                if not file.read().startswith("# "):
                    report(path, 1, "a subfolder begins with a comment that says what lives there and what it may touch")


def check(path, upward):
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        text = file.read()
    lines, code = text.split("\n"), strip(text)
    if path.startswith("src/"):
        check_includes(path, lines, upward)
        check_log_lines(path, text)
        if layer_of(path) != "admin" and not path.endswith("_test.c"):
            check_message_headers(path, lines)
    if len(lines) > FILE_LINES:
        report(path, 1, f"{len(lines)} lines (at most {FILE_LINES})")
    if path.endswith(".h"):
        if not text.lstrip().startswith("/*"):
            report(path, 1, "a header begins with a comment that says what the thing is")
        if "#pragma once" not in text:
            report(path, 1, "no #pragma once")
    if path.endswith(".c"):
        check_functions(path, code)
        has_header = path.endswith("_test.c") or os.path.exists(os.path.join(ROOT, path[:-1] + "h"))
        if path.startswith("src/") and not has_header and not text.startswith("/*"):
            report(path, 1, "a file without a header of its own begins with a line that says its job")
    for number, line in enumerate(code.split("\n"), 1):
        if re.search(BANNED, line) and not (path.endswith("_test.c") and "system(" in line):  # tests remove their folders
            report(path, number, "banned call: " + re.search(BANNED, line)[1])
        if path.startswith("src/") and not path.startswith(ATOMIC_OK) and not path.endswith("_test.c") and re.search(ATOMIC, line):
            report(path, number, "atomics and threads live in src/io: " + re.search(ATOMIC, line)[1])
        if path.startswith("src/") and not path.startswith("src/io/") and not path.endswith("_test.c") and re.search(FILE_PROBE, line):
            report(path, number, "ask path_state whether a file is there: an error is not absence")
    for number, line in enumerate(lines, 1):
        if re.search(r"\b(TODO|FIXME|XXX|HACK)\b", line):
            report(path, number, "unfinished work is not committed")
        if re.search(r"/[*/] (Of|The same|Likewise)\b", line):
            report(path, number, "a comment is a whole sentence, with a subject of its own")
        if line.rstrip() != line:
            report(path, number, "blanks at the end")


def check_python(path: str) -> None:
    """A test file is no library, and only a program says where its modules are."""
    with open(os.path.join(ROOT, path), encoding="utf-8") as file:
        text = file.read()
    is_program = text.startswith("#!") or '__name__ == "__main__"' in text
    for number, line in enumerate(text.split("\n"), 1):
        if re.match(r"\s*(from [\w.]*_tests import |(from [\w.]+ )?import ([\w., ]+, )?[\w.]*_tests\b)", line):
            report(path, number, "a test file is not imported: move the helper to tests/lib")
        if not is_program and re.match(r"\s*sys\.path\b", line):
            report(path, number, "only an entry point edits sys.path")


def main():
    upward = read_upward()
    check_subfolders()
    for top in ("src", "fuzz", "tests"):
        for folder, _, names in os.walk(os.path.join(ROOT, top)):
            count = sum(name.endswith(".c") and not name.endswith("_test.c") for name in names)
            if top == "src" and count > FOLDER_FILES:
                report(os.path.relpath(folder, ROOT), 1, f"{count} .c files (at most {FOLDER_FILES})")
            for name in sorted(names):
                if name.endswith((".c", ".h")):
                    check(os.path.relpath(os.path.join(folder, name), ROOT), upward)
    for top in ("bench", "tests", "tools"):
        for path in sorted(glob.glob(f"{top}/**/*.py", root_dir=ROOT, recursive=True)):
            if "node_modules" not in path:
                check_python(path)
    for (path, included), is_used in upward.items():
        if not is_used:
            report("tools/upward.txt", 1, f"{path} does not include {included} any more: take it off the list")
    fuzzed = set(os.listdir(os.path.join(ROOT, "fuzz"))) if os.path.isdir(os.path.join(ROOT, "fuzz")) else set()
    for name in sorted(os.listdir(os.path.join(ROOT, "src", "proto"))):
        plain = name[:-2]
        is_part = any(f"{plain[:i]}_fuzz.c" in fuzzed for i, c in enumerate(plain) if c == "_")  # json_scan.h is fuzzed as json
        if name.endswith(".h") and not is_part and f"{plain}_fuzz.c" not in fuzzed:
            report(f"src/proto/{name}", 1, f"a codec has a fuzz target: fuzz/{plain}_fuzz.c")
    print("\n".join(findings) if findings else "tidy: nothing found")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
