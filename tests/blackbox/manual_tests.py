"""The manual's links lead somewhere, and its configuration reference matches the option tables."""

import re
import subprocess
import sys

from lib.paths import ROOT
from run import test

TABLE = re.compile(r"const Directive (\w+)\[\] = \{(.*?)\};", re.S)
# A row is a macro or braces. Its names, "a|b", come first or after the type of its struct.
ROW = re.compile(r'(?:[A-Z]\(|\{)\s*(?:\w+,\s*)?"([a-z0-9_|]+)"')
WITHOUT_EFFECT = "Options without effect"
# The sections that document the tables of options_<file>.c, by "file" or "file.table".
SECTIONS = {
    "tables.top_rows": ["Server", "Operators"],
    "tables": ["JetStream"],
    "accounts": ["Users and accounts"],
    "callout": ["Users and accounts"],
    "exports": ["Users and accounts"],
    "cluster": ["Cluster"],
    "console": ["Server"],
    "compression": ["Leafnodes"],
    "leafnodes": ["Leafnodes"],
    "backup": ["Backup"],
    "buckets": ["Buckets"],
    "gateway": ["Gateway"],
    "logins.login_rows": ["WebSocket", "MQTT", "Redis"],
    "logins": ["Server"],
    "mqtt": ["MQTT"],
    "ocsp": ["OCSP"],
    "operator": ["Operators"],
    "redis": ["Redis"],
    "s3": ["S3"],
    "tls": ["TLS"],
    "websocket": ["WebSocket"],
}


def options():
    """For each row of the server's tables: its spellings, and the sections that may have it."""
    for path in sorted(ROOT.glob("src/config/**/options_*.c")):
        file = path.stem.removeprefix("options_")
        for table, body in TABLE.findall(path.read_text("utf-8")):
            rows = ROW.findall(body)
            assert rows, (path, table)
            sections = SECTIONS.get(f"{file}.{table}", SECTIONS[file])
            for names in rows:
                yield set(names.split("|")), [*sections, WITHOUT_EFFECT]


def documented():
    """For each section of the reference, the names in the first column of its tables."""
    page = (ROOT / "docs/reference/configuration.md").read_text("utf-8")
    names = {}
    for section in page.split("\n## ")[1:]:
        cells = " ".join(re.findall(r"^\| (`[^|]*)\|", section, re.M))
        code = " ".join(re.findall(r"`([^`]*)`", cells))
        names[section.split("\n")[0]] = set(re.findall(r"\w+", code))
    return names


@test()
def the_reference_has_every_option(context):
    page = documented()
    missing = [
        (sections[0], names)
        for names, sections in options()
        if not any(names & page[section] for section in sections)
    ]
    assert not missing, missing


@test()
def the_reference_has_only_options_that_exist(context):
    unknown = documented()
    for names, sections in options():
        for section in sections:
            unknown[section] -= names
    assert not any(unknown.values()), unknown


@test()
def links_and_page_names_lead_to_existing_pages(context):
    command = [sys.executable, ROOT / "tools/check_links.py"]
    done = subprocess.run(command, check=False, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr


@test()
def each_claim_names_tests_that_exist(context):
    table = (ROOT / "tests/claims.md").read_text("utf-8")
    guarantees = (ROOT / "docs/reference/guarantees.md").read_text("utf-8")
    assert not [title for title in re.findall(r"^##+ (.*)", guarantees, re.M) if f"\n| {title} |" not in table]
    names = set(re.findall(r"`(\w+)`", table))
    for pattern in "tests/*/*.py", "tests/sim/*.c", "src/**/*_test.c":
        for path in ROOT.glob(pattern):
            names -= set(re.findall(r"(?:def |void |\[)(\w+)", path.read_text("utf-8")))
    assert not names, names


@test()
def the_manual_names_every_alert_and_source_folder(context):
    alerts = re.findall(r"alert: Holdwater(\w+)", (ROOT / "packaging/prometheus/alerts.yml").read_text("utf-8"))
    page = (ROOT / "docs/operations/monitoring.md").read_text("utf-8")
    assert alerts and not [name for name in alerts if f"`{name}`" not in page]
    page = (ROOT / "docs/internals/architecture.md").read_text("utf-8").partition("## Folders")[2]
    for folder in {path.parent for path in ROOT.glob("src/**/*.c") if "target" not in path.parts}:
        if folder.parent in (ROOT / "src", ROOT / "src/front"):
            assert re.search(rf"[`/]{folder.name}/?`", page), folder
        elif (folder / "meson.build").exists():
            assert (folder / "meson.build").read_text("utf-8").startswith("# "), folder
        else:
            assert f"# {folder.name}/: " in (folder.parent / "meson.build").read_text("utf-8"), folder
