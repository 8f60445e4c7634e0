"""The steps of ./check. Each tells the tally what became of its tests, and how a failed one is run
again."""

import json
import os
import platform
import re
import shlex
import sys
import sysconfig
import tempfile
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from checking.build import SANITIZE, SERVER, Build, Builds, llvm
from checking.command import DEPS, PYTHON, ROOT, run
from checking.tally import Tally, repeat

JOBS = os.cpu_count() or 1
SHARED = Path(os.environ.get("HOLDWATER_SHARED", ROOT.parent / "shared"))
SIM_SEEDS = int(os.environ.get("SIM_SEEDS", "20000"))
FUZZ_SECONDS = int(os.environ.get("FUZZ_SECONDS", "8"))
ROUNDS_OF_A_CHANGE = 4  # of kills and flipped bits, where five minutes must do
ASAN_SEEDS = {"whole": 150, "delivery": 150, "timed": 150, "jetstream": 150}
ASAN_S3_FILES = "api auth bucket http listing multipart read write"
TOTALS = re.compile(r"^(\d+) passed, (\d+) failed(?:, (\d+) skipped)?", re.M)


@dataclass
class Context:
    tally: Tally
    builds: Builds
    is_brief: bool  # one build, and few seeds
    changed: list[str] = field(default_factory=list)  # files that count; empty: all
    parts: dict[str, list[str]] = field(default_factory=dict)  # by step: files of tests that count

    def server(self) -> str | None:
        """The binary under test; None if it does not build."""
        return (self.builds.plain if self.is_brief else self.builds.release).server()


# ---- kinds of tests ----


def command(
    context: Context, step: str, name: str, words: Sequence[str], env: Mapping[str, str] = {}
) -> bool:
    """One test, which is one command."""
    done = run(words, env)
    context.tally.spend(step, done.cpu_s)
    if done.code:
        context.tally.fail(step, name, done.output, repeat(words, env))
    else:
        context.tally.count(1)
    return done.code == 0


def commands(
    context: Context, step: str, named: Mapping[str, Sequence[str]], env: Mapping[str, str] = {}
) -> None:
    """As many at a time as there are cores."""
    with ThreadPoolExecutor(JOBS) as pool:
        good = list(pool.map(lambda name: command(context, step, name, named[name], env), named))
    print(f"{step}: {sum(good)} of {len(good)} commands passed", flush=True)


def rounds(context: Context, step: str, name: str, words: Sequence[str]) -> None:
    """A runner that only tells its totals: it fails as a whole."""
    done = run(words)
    context.tally.spend(step, done.cpu_s)
    totals = TOTALS.findall(done.output)
    if done.code or not totals:
        context.tally.fail(step, name, done.output, repeat(words))
        return
    context.tally.count(int(totals[-1][0]))
    print(f"{step}, {name}: {totals[-1][0]} passed", flush=True)


def runner(context: Context, step: str, words: Sequence[str], env: Mapping[str, str] = {}) -> None:
    """One of tests/ that keeps what became of each test (tests/lib/results.py)."""
    tally = context.tally
    words = [*words, *(f"--file={part}" for part in context.parts.get(step, []))]
    with tempfile.NamedTemporaryFile("r", suffix=".jsonl") as file:
        done = run([*words, "--results", file.name], env)
        results = [json.loads(line) for line in file]
    tally.spend(step, done.cpu_s)
    counts = {"passed": 0, "failed": 0, "skipped": 0}
    for result in results:
        kind = result["outcome"]
        result["outcome"] = {"timeout": "failed", "repeated": "passed"}.get(kind, kind)
        counts[result["outcome"]] += 1
        if result["outcome"] == "failed":
            name = result["name"]
            tally.fail(step, name, result["text"], repeat([*words, "--only", name], env))
    if done.code and not counts["failed"]:
        tally.fail(step, "the run", done.output, repeat(words, env))
    tally.count(counts["passed"], counts["skipped"])
    print(f"{step}: " + ", ".join(f"{n} {what}" for what, n in counts.items()), flush=True)


def meson(
    context: Context, step: str, build: Build, options: Sequence[str], env: Mapping[str, str] = {}
) -> None:
    words = ["meson", "test", "-C", build.name, "--no-rebuild", "--logbase", f"{step}-log"]
    log = build.folder / "meson-logs" / f"{step}-log.json"
    log.unlink(missing_ok=True)
    done = run([*words, *options], env)
    context.tally.spend(step, done.cpu_s)
    good = skipped = 0
    tests = [json.loads(line) for line in log.read_text().splitlines()] if log.exists() else []
    for test in tests:
        name = test["name"].split(" / ")[-1]
        good += test["result"] == "OK"
        skipped += test["result"] == "SKIP"
        if test["result"] not in ("OK", "SKIP"):
            output = f"{test['result']}\n{test.get('stdout', '')}\n{test.get('stderr', '')}"
            again = [*words[:-1], f"{step}-again-log", "--print-errorlogs", name]
            context.tally.fail(step, name, output, repeat(again, env))
    if not tests:
        context.tally.fail(step, "meson test", done.output)
    context.tally.count(good, skipped)
    print(f"{step}: {good} of {len(tests)} programs passed", flush=True)


# ---- the steps ----


def tidy(context: Context) -> None:
    command(context, "tidy", "tidy.py", [sys.executable, "tools/tidy.py"])


def c_files(*suffixes: str) -> list[str]:
    return [
        str(path.relative_to(ROOT))
        for top in ("src", "fuzz", "tests")
        for path in sorted((ROOT / top).rglob("*"))
        if path.suffix in suffixes
    ]


def _only_changed(context: Context, files: list[str]) -> list[str]:
    return [file for file in files if file in context.changed] if context.changed else files


def format(context: Context) -> None:
    files = _only_changed(context, c_files(".c", ".h"))
    if files:
        words = [llvm("clang-format"), "--dry-run", "--Werror", *files]
        command(context, "format", "clang-format", words)


def _ours(pattern: str) -> list[str]:
    """Files that are neither built nor installed."""
    tops = [top for top in ROOT.iterdir() if not top.name.startswith((".", "build"))]
    found = [path for top in tops if top.is_dir() for path in top.rglob(pattern)]
    foreign = {"target", "node_modules"}
    return sorted(str(path.relative_to(ROOT)) for path in found if foreign.isdisjoint(path.parts))


def lint(context: Context) -> None:
    """Python that is not in tools/untyped.txt, TypeScript and Rust."""
    old = set((ROOT / "tools/untyped.txt").read_text().split())
    new = [file for file in _ours("*.py") if file not in old]
    command(context, "lint", "ruff", ["ruff", "check", "--quiet", *new])
    typed = [file for file in new if not file.startswith("tests/")]
    command(context, "lint", "mypy", ["mypy", "--no-error-summary", *typed])
    command(context, "lint", "tsc and prettier", ["npm", "--prefix", "console", "run", "lint"])
    for manifest in _ours("Cargo.toml"):
        where = ["--manifest-path", manifest]
        form = ["cargo", "fmt", "--check", *where]
        command(context, "lint", f"rustfmt {manifest}", form)
        words = ["cargo", "clippy", "--quiet", "--locked", "--all-targets", *where]
        target = {"CARGO_TARGET_DIR": str(ROOT / "build/clippy")}
        command(context, "lint", f"clippy {manifest}", [*words, "--", "-Dwarnings"], target)


def alerts(context: Context) -> None:
    words = [str(DEPS / "promtool"), "test", "rules", "packaging/prometheus/alerts_test.yml"]
    command(context, "alerts", "promtool", words)


def analyse(context: Context) -> None:
    """clang-tidy on the product's files; .clang-tidy has the checks."""
    build = context.builds.plain
    if not build.set_up():
        return
    files = [file for file in _only_changed(context, c_files(".c")) if file.startswith("src/")]
    files = [file for file in files if not file.endswith("_test.c")]
    share = max(1, -(-len(files) // (4 * JOBS)))
    words = [
        llvm("clang-tidy"),
        "--quiet",
        "-p",
        build.name,
        "--extra-arg=-Wno-ignored-optimization-argument",
        "--warnings-as-errors=*",
    ]
    groups = [files[at : at + share] for at in range(0, len(files), share)]
    named = {f"clang-tidy from {group[0]}": [*words, *group] for group in groups}
    commands(context, "analyse", named)


def arm64(context: Context) -> None:
    """Checks the syntax of the product for arm64, with this machine's headers of the libraries."""
    build = context.builds.plain
    if platform.machine() == "aarch64" or not build.set_up():
        return
    wanted = set(_only_changed(context, c_files(".c")))
    by_flags: dict[tuple[str, ...], list[str]] = {}
    for entry in json.loads((build.folder / "compile_commands.json").read_text()):
        file = entry["file"].removeprefix("../")
        if file in wanted and file.startswith("src/") and not file.endswith("_test.c"):
            wanted.remove(file)
            kept = ("-D", "-W", "-std", "-isystem")
            flags = tuple(word for word in shlex.split(entry["command"]) if word.startswith(kept))
            by_flags.setdefault(flags, []).append(file)
    words = ["aarch64-linux-gnu-gcc", "-fsyntax-only", "-fsigned-char", "-O1", "-Isrc"]
    for folder in ("", sysconfig.get_config_var("MULTIARCH")):
        words.append(f"-idirafter/usr/include/{folder}")
    named = {f"from {files[0]}": [*words, *flags, *files] for flags, files in by_flags.items()}
    commands(context, "arm64", named)


def _make_tests(context: Context) -> bool:
    """A brief run builds only the test programs; any other builds everything."""
    build = context.builds.plain
    if not context.is_brief:
        return build.make()
    mutations = ["tests/sim/mutation_sim_test"] if context.changed else []
    return build.make(SERVER, *mutations, *build.tests(lambda suites: True))


def unit(context: Context) -> None:
    if _make_tests(context):
        meson(context, "unit", context.builds.plain, ["--no-suite", "sim"])


def _seeds(build: Build, sims: Mapping[str, Sequence[tuple[int, int]]]) -> dict[str, list[str]]:
    """Commands by name: of each simulation, so many seeds from the first."""
    return {
        f"{sim}, {count} seeds from {first}": [
            str(build.folder / f"tests/sim/{sim}_sim_test"),
            str(first),
            str(count),
        ]
        for sim, parts in sims.items()
        for first, count in parts
    }


def sim(context: Context) -> None:
    build = context.builds.plain
    if not _make_tests(context):
        return
    meson(context, "sim", build, ["--suite", "sim"])
    if context.is_brief:  # the few hundred seeds of each program must do
        return
    half = SIM_SEEDS // 2
    seeds = _seeds(
        build,
        {
            "whole": [(1001, half), (1001 + half, half)],
            "jetstream": [(1001, half // 4), (1001 + half, half // 4)],
            "delivery": [(1001, 1500), (2501, 1500)],
            "timed": [(1001, 1500), (2501, 1500)],
            "consensus": [(1001, 5000)],
            "cluster": [(101, half // 20), (101 + half, half // 20)],
        },
    )
    mutations = {
        "mutations": [str(build.folder / "tests/sim/mutation_sim_test")],
        "mutations of clusters": [str(build.folder / "tests/sim/cluster_sim_test"), "mutations"],
    }
    commands(context, "sim", {**mutations, **seeds})


def _server_step(context: Context, step: str, *words: str) -> None:
    """A runner that is given the binary last."""
    binary = context.server()
    if binary:
        runner(context, step, [PYTHON, *words, binary])


def _as_genuine(path: str) -> str:
    """The binary under its other name."""
    link = Path(path).with_name("nats-server")
    if not link.is_symlink():
        link.symlink_to(Path(path).name)
    return str(link)


def blackbox(context: Context) -> None:
    _server_step(context, "blackbox", "tests/blackbox/run.py", "--binary")


def console(context: Context) -> None:
    binary = context.server()
    if binary:
        runner(context, "console", ["node", "console/tests/run.js", "--binary", binary])


def oracle(context: Context) -> None:
    binary = context.server()
    if binary:
        words = [PYTHON, "tests/oracle/oracle.py", "--jobs", "6", "--ours", _as_genuine(binary)]
        runner(context, "oracle", words)


def interop(context: Context) -> None:
    genuine = str(Path(PYTHON).with_name("nats-server"))
    _server_step(context, "interop", "tests/interop/leafnodes.py", "--genuine", genuine, "--ours")


def logins(context: Context) -> None:
    words = ["tests/interop/logins/run.py", "--cli", ".deps/nats"]
    _server_step(context, "logins", *words, "--binary")


def cluster(context: Context) -> None:
    genuine = str(Path(PYTHON).with_name("nats-server"))
    build = context.builds.plain
    if build.make("tests/faults/libfaults.so"):
        layer = str(build.folder / "tests/faults/libfaults.so")
        words = ["tests/cluster/run.py", "--genuine", genuine, "--layer", layer]
        _server_step(context, "cluster", *words, "--ours")


def s3(context: Context) -> None:
    """The S3 port with real tools, and copy-redis."""
    build = context.builds.plain
    if build.make("tests/faults/libfaults.so"):
        layer = str(build.folder / "tests/faults/libfaults.so")
        _server_step(context, "s3", "tests/s3/run.py", "--layer", layer, "--binary")


def operations(context: Context) -> None:
    _server_step(context, "operations", "tests/cluster/operations.py", "--binary")


def _rounds(context: Context, variable: str, usual: int) -> str:
    return os.environ.get(variable, str(ROUNDS_OF_A_CHANGE if context.changed else usual))


def crash(context: Context) -> None:
    binary = context.server()
    if not binary:
        return
    kills = [PYTHON, "tests/crash/crash.py", "--binary", binary, "--rounds"]
    flips = [PYTHON, "tests/crash/flip.py", "--binary", binary]
    often = ["--checkpoint-bytes", "1000000"]
    usual = _rounds(context, "CRASH_ROUNDS", 50)
    fewer = _rounds(context, "CRASH_ROUNDS", 30)
    few = _rounds(context, "CRASH_ROUNDS", 12)
    small = ["--segment-bytes", "1048576", *often]
    named = {
        "kills": [*kills, usual],
        "kills, small segments": [*kills, fewer, *small],
        "kills, compressed": [*kills, few, *small, "--compressed"],
        "kills, encrypted": [*kills, few, *often, "--key"],
        "flipped bits": [*flips, "--rounds", _rounds(context, "CRASH_ROUNDS", 40)],
        "flipped bits, compressed": [*flips, "--rounds", few, "--compressed"],
        "flipped bits, encrypted": [*flips, "--rounds", few, "--key"],
    }
    with ThreadPoolExecutor(2) as pool:  # they wait for the disk
        list(pool.map(lambda name: rounds(context, "crash", name, named[name]), named))


def upgrade(context: Context) -> None:
    _server_step(context, "upgrade", "tests/upgrade/upgrade.py", "--binary")


def faults(context: Context) -> None:
    build = context.builds.plain
    if build.make("tests/faults/libfaults.so"):
        layer = str(build.folder / "tests/faults/libfaults.so")
        words = ["tests/faults/faults.py", "--layer", layer, "--rounds"]
        count = _rounds(context, "FAULT_ROUNDS", 15)
        _server_step(context, "faults", *words, count, "--binary")


def chaos(context: Context) -> None:
    """A few faults once; with CHAOS_ROUNDS all of them, so many times."""
    build = context.builds.plain
    if build.make("tests/faults/libfaults.so"):
        layer = str(build.folder / "tests/faults/libfaults.so")
        count = os.environ.get("CHAOS_ROUNDS")
        few = ["kill", "power cut and pause", "failing disk", "rolling restart"]
        words = ["tests/chaos/chaos.py", *(["--rounds", count] if count else few)]
        _server_step(context, "chaos", *words, "--layer", layer, "--binary")


def _shared(context: Context, step: str, folder: str) -> Path | None:
    path = SHARED / folder
    if path.is_dir():
        return path
    print(f"{step}: {folder} is not beside this checkout, skipped")
    context.tally.count(0, 1)
    return None


def examples(context: Context) -> None:
    _server_step(context, "examples", "tests/examples/run.py", "--binary")


def outside(context: Context) -> None:
    """Example programs that are kept outside this repository."""
    folder = _shared(context, "outside", "examples")
    if folder:
        words = ["tests/examples.py", "--examples", str(folder), "--home", str(DEPS / "examples")]
        _server_step(context, "outside", *words, "--cli", str(DEPS / "nats"), "--binary")


def _client_suites(context: Context, step: str, *more: str) -> None:
    folder = _shared(context, step, "conformance")
    binary = context.server() if folder else None
    if binary:
        words = [PYTHON, "tests/suites.py", "--binary", _as_genuine(binary)]
        labs = ["--conformance", str(folder), "--lab", str(DEPS / "conformance")]
        runner(context, step, [*words, *labs, *more])


def quick(context: Context) -> None:
    _client_suites(context, "quick", "--quick")


def suites(context: Context) -> None:
    _client_suites(context, "suites")


def _sanitized(
    context: Context, step: str, build: Build, options: Sequence[str], s3_files: str
) -> None:
    binary = ["--binary", str(build.folder / SERVER)]
    meson(context, step, build, options, SANITIZE)
    words = [PYTHON, "tests/blackbox/run.py", "--tolerant", *binary]
    runner(context, f"{step} blackbox", words, SANITIZE)
    files = [f"--file={name}_tests" for name in s3_files.split()]
    words = [PYTHON, "tests/s3/run.py", "--servers=1", *files, *binary]
    runner(context, f"{step} s3", words, SANITIZE)


def asan(context: Context) -> None:
    build = context.builds.asan
    sims = [f"tests/sim/{name}_sim_test" for name in ASAN_SEEDS]
    units = build.tests(lambda suites: "sim" not in suites)
    if not build.make(SERVER, *units, *sims):
        return
    seeds = _seeds(build, {name: [(1, count)] for name, count in ASAN_SEEDS.items()})
    no_leaks = SANITIZE["ASAN_OPTIONS"].replace("detect_leaks=1", "detect_leaks=0")
    commands(context, "asan", seeds, {**SANITIZE, "ASAN_OPTIONS": no_leaks})
    _sanitized(context, "asan", build, ["--no-suite", "sim"], ASAN_S3_FILES)


def tsan(context: Context) -> None:
    build = context.builds.tsan
    if build.make(SERVER, *build.tests(lambda suites: "threads" in suites)):
        _sanitized(context, "tsan", build, ["--suite", "threads"], "write read")


def _fuzzer(build: Build, name: str) -> list[str]:
    corpus, fresh = ROOT / "fuzz/corpus" / name, build.folder / f"corpus-{name}"
    fresh.mkdir(exist_ok=True)
    limits = [f"-max_total_time={FUZZ_SECONDS}", "-max_len=65536", "-rss_limit_mb=2048"]
    words = [str(build.folder / "fuzz" / name), *limits, "-timeout=600"]
    known = [str(corpus)] if corpus.is_dir() else []
    return [*words, f"-artifact_prefix={build.folder}/", str(fresh), *known]


def fuzz(context: Context) -> None:
    build = context.builds.asan
    if build.make("fuzzers"):
        names = sorted(path.stem for path in (ROOT / "fuzz").glob("*_fuzz.c"))
        commands(context, "fuzz", {name: _fuzzer(build, name) for name in names}, SANITIZE)


Step = Callable[[Context], None]
BASIC = ("unit", "sim", "blackbox", "cluster", "upgrade", "examples")  # of a plain ./check
# Those that mostly wait and those that mostly compute run side by side, each in this order.
# The lane that ends first takes steps from the end of the other.
WAITING: dict[str, Step] = {
    "quick": quick,
    "crash": crash,
    "faults": faults,
    "oracle": oracle,
    "interop": interop,
    "logins": logins,
    "cluster": cluster,
    "s3": s3,
    "operations": operations,
    "chaos": chaos,
    "examples": examples,
    "outside": outside,
    "upgrade": upgrade,
    "blackbox": blackbox,
    "console": console,
}
COMPUTING: dict[str, Step] = {
    "tidy": tidy,
    "format": format,
    "lint": lint,
    "alerts": alerts,
    "analyse": analyse,
    "arm64": arm64,
    "unit": unit,
    "sim": sim,
    "asan": asan,
    "tsan": tsan,
    "fuzz": fuzz,
}
