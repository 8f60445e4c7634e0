"""What a change can have broken: the files that it touches lead to steps, and within a step to the
tests that would notice."""

import re

from checking.command import ROOT, run
from checking.kinds import Context
from checking.steps import STEPS

# Every rule that fits a file counts. Of runners: which files of tests, by parts of their names; ""
# means all.
RULES: list[tuple[str, dict[str, str]]] = [
    (r".*", {"tidy": ""}),
    (r".*\.py", {"lint": ""}),
    (r".*\.rs|.*Cargo\.\w+", {"lint": ""}),
    (r".*\.[ch]", {"format": "", "analyse": "", "arm64": ""}),
    (r"(src|tests/(sim|rig))/.*|.*meson.build", {"unit": ""}),
    (r"src/.*", {"blackbox": "process", "oracle": "core"}),
    (r"(src/(store|journal|jetstream|cluster|consensus)|tests/sim)/.*", {"sim": ""}),
    (r"src/(base|io)/.*", {"blackbox": "delivery recovery", "cluster": "message"}),
    (r"src/(store|journal)/.*", {"blackbox": "scrub check recovery", "upgrade": "", "crash": ""}),
    (r"src/io/disk.*|src/store/log/log_(commit|resume|segment).*", {"faults": ""}),
    (r"src/.*(cipher|key_file|options_keys).*", {"blackbox": "cipher"}),
    (r"src/journal/.*/clean.*|src/store/log/log_space.*", {"blackbox": "space"}),
    (r"src/(store/tool|server/backup)/.*", {"blackbox": "backup"}),
    (r"src/(journal|consensus)/.*", {"cluster": "stream lead heal"}),
    (r"src/journal/.*fill.*|src/jetstream/stream/replica/.*", {"cluster": "fill heal"}),
    (r"src/jetstream/.*", {"oracle": "stream kv", "upgrade": ""}),
    (r"src/jetstream/(api|call|config|catalog)/.*", {"oracle": "config error list change"}),
    (r"src/jetstream/(catalog|lifecycle)/.*", {"cluster": "catalog placement scale rescue"}),
    (r"src/jetstream/api/.*", {"cluster": "hub mixed"}),
    (r"src/jetstream/archive/.*", {"oracle": "snapshot", "blackbox": "backup"}),
    (r"src/jetstream/blob/.*", {"oracle": "chunk", "blackbox": "chunk"}),
    (r"src/jetstream/compact/.*", {"blackbox": "frame space"}),
    (r"src/jetstream/consumer/.*", {"oracle": "consumer restart", "cluster": "consumer watch"}),
    (r"src/jetstream/extension/.*", {"blackbox": "extension upload"}),
    (r"src/jetstream/source/.*", {"oracle": "copy", "cluster": "source"}),
    (r"src/jetstream/takeover/.*", {"blackbox": "takeover", "cluster": "takeover backup"}),
    (r"src/proto/filestore.*", {"blackbox": "takeover"}),
    (r"src/move/.*", {"cluster": "move backup", "s3": "redis guide"}),
    (r"(src/front/s3|src/jetstream/(stream/)?object|tests/s3)/.*|docs/.*s3\.md", {"s3": ""}),
    (r"run|tools/(local-cluster|s3-hint)", {"s3": "port_tests"}),
    (r"src/server/.*s3\.c|src/front/client/request_client.*", {"s3": "port_tests"}),
    (r"src/jetstream/stream/.*", {"oracle": "batch counter schedule", "blackbox": "schedule"}),
    (r"src/jetstream/(stream|message|index)/.*", {"oracle": "republish random"}),
    (r"src/(bus|auth|proto|front/client)/.*", {"oracle": "event trace", "blackbox": "delivery"}),
    (r"src/(auth|front/client)/.*", {"oracle": "door"}),
    (r"src/monitor/.*", {"oracle": "endpoint system"}),
    (r"src/monitor/.*|packaging/grafana/.*", {"blackbox": "monitor", "cluster": "monitor"}),
    (r"src/monitor/.*|src/.*/(diagnosis|server_summary).*", {"cluster": "diagnosis"}),
    (r"packaging/(Containerfile|compose/.*|helm/.*)|docs/guide/install.md", {"s3": "container"}),
    (r"src/move/(status/|admin|side).*|src/monitor/clusterz.c", {"cluster": "status"}),
    (r"packaging/prometheus/.*", {"alerts": "", "cluster": "diagnosis"}),
    (r"src/journal/.*(cleaner|checkpointer).*|src/store/log/log_space.*", {"cluster": "volume"}),
    (r"src/(front|proto)/mqtt.*", {"oracle": "mqtt", "blackbox": "mqtt", "cluster": "mqtt"}),
    (r"src/(server/init|front/http)/.*|packaging/holdwater\.conf", {"blackbox": "init"}),
    (r"src/server/init/.*|packaging/(assemble|debian/.*)|.*/production\.md", {"s3": "production"}),
    (r"src/front/websocket/.*", {"blackbox": "websocket"}),
    (r"console/.*", {"lint": ""}),
    (r"(console|src/front/http)/.*|src/.*console.*", {"console": "", "blackbox": "console http"}),
    (r"src/compression/.*", {"interop": "", "blackbox": "leafnode", "cluster": "compress"}),
    (r"src/leafnode/.*", {"interop": "", "blackbox": "leafnode", "cluster": "hub"}),
    (r"src/auth/.*", {"oracle": "identity login operator", "blackbox": "door identity login"}),
    (r"src/tls/.*", {"oracle": "login ocsp tls", "blackbox": "door tls", "cluster": "tls"}),
    (r"(src/(auth|tls)|tests/interop/logins)/.*", {"logins": ""}),
    (r"src/bus/.*", {"oracle": "account rights", "blackbox": "account"}),
    (r"src/bus/.*", {"cluster": "account message"}),
    (r"src/cluster/.*", {"cluster": ""}),
    (r"src/server/.*", {"oracle": "config flag", "blackbox": "config reload"}),
    (r"src/server/config/.*", {"blackbox": "mistake manual promise", "cluster": "option"}),
    (r"src/server/.*(reload|rearrange|cluster).*", {"cluster": "member reload"}),
    (r"src/server/ocsp/.*", {"oracle": "ocsp"}),
    (r"src/server/.*resolver.*", {"oracle": "account operator"}),
    (r"packaging/.*|tools/install|meson(.build|_options.txt)", {"blackbox": "install platform"}),
    (r"tools/train\.py", {"blackbox": "training"}),
    (r".*\.md|tools/check_links\.py", {"blackbox": "manual promise"}),
    (r"docs/guide/console.md", {"console": ""}),
    (r"tests/(blackbox|oracle|cluster)/(\w+)_(tests|scenarios)\.py", {r"\1": r"\2"}),
    (r"tests/cluster/.*", {"cluster": "option"}),  # so that a file that is gone leaves a test
    (r"tests/cluster/(?!\w+_tests\.py).*", {"cluster": ""}),
    (r"tests/(interop|chaos|upgrade|faults|crash)/.*", {r"\1": ""}),
    (r"tests/(lib|blackbox|oracle)/.*", {"blackbox": "process", "oracle": "core"}),
    (r"tests/takeover/.*", {"blackbox": "takeover"}),
    (r"(examples|tests/examples|docs/guide)/.*", {"examples": ""}),
    (r"examples/(README.md|.*/from_redis/.*)", {"s3": "redis_app guide"}),
    (r"tests/examples.py", {"outside": ""}),
    (r"tests/suites.py", {"quick": ""}),
    (r"tests/upgrade/(rolling|load)\.py", {"rolling": ""}),
    (r"tools/check(\.py|ing/.*)|tests/(planted/.*|lib/(runner|processes)\.py)", {"planted": ""}),
    (r"fuzz/.*", {"fuzz": ""}),
]


def files() -> list[str]:
    """Since the upstream branch, committed or not; if there are none, those of the last commit."""
    base = run(["git", "merge-base", "HEAD", "@{upstream}"])
    since = base.output.strip() if base.code == 0 else "HEAD"
    listed = run(["git", "diff", "--name-only", since]).output.split()
    listed += run(["git", "ls-files", "-o", "--exclude-standard"]).output.split()
    return listed or run(["git", "diff", "--name-only", "HEAD~1"]).output.split()


def tests_of(changed: list[str]) -> dict[str, set[str]]:
    """By step."""
    wanted: dict[str, set[str]] = {}
    for file in changed:
        for pattern, steps in RULES:
            match = re.fullmatch(pattern, file)
            for step, parts in steps.items() if match else ():
                assert match
                name, which = match.expand(step), match.expand(parts)
                wanted.setdefault(name, set()).update(which.split() or [""])
    return wanted


def genuine_files(changed: list[str]) -> list[str]:
    """The changed files of cluster tests that have a test for nats-server too."""
    paths = [
        path for path in ROOT.glob("tests/cluster/*_tests.py") if "@test()" in path.read_text()
    ]
    return sorted(path.stem for path in paths if str(path.relative_to(ROOT)) in changed)


def select(context: Context) -> list[str]:
    """Steps that the change can have broken; context is told of the tests within them."""
    context.changed = files()
    wanted = tests_of(context.changed)
    context.parts = {step: sorted(parts) for step, parts in wanted.items() if "" not in parts}
    steps = [name for name in STEPS if name in wanted]
    print(f"{len(context.changed)} files have changed:", flush=True)
    for name in steps:
        print(f"  {name} {' '.join(context.parts.get(name, []))}", flush=True)
    return steps
