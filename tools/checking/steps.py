"""The steps of ./check. Each tells the tally what became of its tests."""

import contextlib
import json
import os
import platform
import re
import shlex
import sys
import sysconfig
import tempfile
import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from checking import promise, slow, unchanged
from checking.build import CACHE, LAYER, RELEASES, SANITIZE, Build, Release, is_in_history, llvm
from checking.command import DEPS, PYTHON, ROOT, CpuBudget, run, say
from checking.kinds import JOBS, Context, command, commands, meson, rounds, runner
from checking.sources import c_files, code_checksum, with_includers

GENUINE = str(Path(PYTHON).with_name("nats-server"))
SHARED = Path(os.environ.get("HOLDWATER_SHARED", ROOT.parent / "shared"))
ASAN_PARTS_OF_CI = 8
SEARCH_BATCH = 20
FAILED_SEEDS = ROOT / "tests/sim/failed_seeds.txt"
# Each seed of a cluster is a new process. Huge pages and larger malloc caches save a quarter of it.
SIM_ENV = {"GLIBC_TUNABLES": "glibc.malloc.tcache_count=500:glibc.malloc.hugetlb=1"}
LIFE_SEEDS = (59, 98, 37, 86, 159)  # together they have each event, and one, three and five servers
ROLLING_FROM = RELEASES[-3:]
ROUNDS_OF_A_CHANGE = 4  # of kills and flipped bits
ASAN_SEEDS = {"whole": 150, "delivery": 150, "timed": 150, "jetstream": 150}
ASAN_S3_FILES = "api auth bucket http listing multipart read write"
# Older files in which clang-tidy has harmless findings. Add none.
NOT_ANALYSED = """base/assert.h base/list.h call/api_error.h config/consumer_config.h
    config/stream_config.h sim/replica_sim_test.c sim/whole_look.c"""
ANALYSE_BATCH = 100
SLOW_UNDER_TSAN = ("checkpointer_test", "scrubber_test")  # only in --all
# A plain ./check leaves these out. They take almost half of the unit tests' time.
SLOW_UNIT_TESTS = """backup_race_test backup_test index_file_test large_expiry_test log_test
    stream_model_test"""


def tidy(context: Context) -> None:
    command(context, "tidy", "tidy.py", [sys.executable, "tools/tidy.py"])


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
        crate = Path(manifest).parent
        if context.is_ci and not any(crate in Path(file).parents for file in context.unreleased):
            continue  # clippy compiles all that the crate uses
        words = ["cargo", "clippy", "--quiet", "--locked", "--all-targets", *where]
        target = {"CARGO_TARGET_DIR": str(ROOT / "build/clippy")}
        command(context, "lint", f"clippy {manifest}", [*words, "--", "-Dwarnings"], target)


def alerts(context: Context) -> None:
    words = [str(DEPS / "promtool"), "test", "rules", "packaging/prometheus/alerts_test.yml"]
    command(context, "alerts", "promtool", words)


def clang_tidy() -> list[str]:
    """.clang-tidy has the checks. Of the line filter, the first name that ends a path counts."""
    exempt = [{"name": file, "lines": [[1, 1]]} for file in NOT_ANALYSED.split()]
    return [
        llvm("clang-tidy"),
        "--quiet",
        "--config-file=.clang-tidy",
        "--header-filter=(^|/)(src|tests|fuzz)/",
        f"--line-filter={json.dumps([*exempt, {'name': '.c'}, {'name': '.h'}])}",
        "--extra-arg=-Wno-ignored-optimization-argument",
        "--extra-arg=-Wno-enum-float-conversion",
        "--warnings-as-errors=*",
    ]


def _files_to_analyse(context: Context) -> list[str]:
    if context.is_ci:
        return with_includers(context.unreleased, most=1)
    return with_includers(context.changed) if context.changed else c_files(".c")


def _analyse_files(context: Context, step: str, words: list[str], flags: Mapping[str, str]) -> None:
    """Runs words on batches of files. flags has each file with its compiler's command. A file that
    has passed with the same tool, flags and headers is left out, unless the run is long."""
    sources = unchanged.Sources(ROOT / file for file in c_files(".c", ".h", ".def"))
    version = run([words[0], "--version"]).output
    tool = f"{words} {version} {(ROOT / '.clang-tidy').read_text()}"
    record, files = CACHE / "analysed", list(flags)
    digests = {file: sources.digest(ROOT / file, tool + flags[file]) for file in files}
    passed = set() if context.is_long else unchanged.passed_before(record)

    def run_batch(at: int) -> None:
        batch = [file for file in files[at : at + ANALYSE_BATCH] if digests[file] not in passed]
        if not batch:
            context.tally.count(step)
        elif command(context, step, f"{words[0]} from {batch[0]}", [*words, *batch]):
            unchanged.note_passed(record, (digests[file] for file in batch))

    with ThreadPoolExecutor(JOBS) as pool:
        list(pool.map(run_batch, range(0, len(files), ANALYSE_BATCH)))


def _compile_commands(build: Build) -> dict[str, str]:
    """By file; the first, if it is compiled several times."""
    entries = json.loads((build.folder / "compile_commands.json").read_text())
    return {entry["file"].removeprefix("../"): entry["command"] for entry in reversed(entries)}


def analyse(context: Context) -> None:
    """clang-tidy on the product, the tests and their headers."""
    files = _files_to_analyse(context)
    fuzzers = {file for file in files if file.startswith("fuzz/")}
    tests = {file for file in files if file.startswith("tests/") or file.endswith("_test.c")}
    # Tests may run a shell, scan numbers that they expect, and include the file that they mutate.
    allowed = ("command-processor", "unchecked-string-to-number-conversion", "suspicious-include")
    of_tests = [",".join(["--checks=-cert-env33-c", *(f"-bugprone-{name}" for name in allowed)])]
    for kind, build, options in (
        (sorted(set(files) - tests - fuzzers), context.builds.plain, []),
        (sorted(tests), context.builds.plain, of_tests),
        (sorted(fuzzers), context.builds.asan, of_tests),
    ):
        if kind and build.set_up():
            words = [*clang_tidy(), "-p", build.name, *options]
            known = _compile_commands(build)
            _analyse_files(context, "analyse", words, {file: known.get(file, "") for file in kind})


def arm64(context: Context) -> None:
    """Checks the syntax of the product for arm64, with this machine's headers of the libraries."""
    build = context.builds.plain
    if platform.machine() == "aarch64" or not build.set_up():
        return
    wanted = set(_files_to_analyse(context))
    by_flags: dict[tuple[str, ...], list[str]] = {}
    for file, compiler in sorted(_compile_commands(build).items()):
        if file in wanted and file.startswith("src/") and not file.endswith("_test.c"):
            kept = ("-D", "-W", "-std", "-isystem")
            flags = tuple(word for word in shlex.split(compiler) if word.startswith(kept))
            by_flags.setdefault(flags, []).append(file)
    words = [llvm("clang"), "--target=aarch64-linux-gnu", "-fsyntax-only", "-fsigned-char", "-Isrc"]
    words += ["-O1", f"-I{build.name}/src/command", "-isystem/usr/aarch64-linux-gnu/include"]
    for folder in ("", sysconfig.get_config_var("MULTIARCH")):
        words.append(f"-idirafter/usr/include/{folder}")
    for flags, files in by_flags.items():
        compile_words = [*words, *flags, "-Wno-enum-float-conversion"]
        _analyse_files(context, "arm64", compile_words, dict.fromkeys(files, ""))


def _make_tests(context: Context) -> bool:
    """The server first: other steps wait for it."""
    build = context.builds.plain
    mutations = ["tests/sim/mutation_sim_test"] if context.changed else []
    return bool(build.server()) and build.make(*mutations, *build.tests(lambda _: True).values())


def unit(context: Context) -> None:
    build = context.builds.plain
    if _make_tests(context):
        slow = SLOW_UNIT_TESTS.split() if context.is_quick and not context.changed else []
        tests = build.tests(lambda suites: "sim" not in suites)
        meson(context, "unit", build, [name for name in tests if name not in slow])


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
    if _make_tests(context):
        few = {"FEW_SEEDS": "1"} if context.is_quick else {}
        meson(context, "sim", context.builds.plain, ["--suite", "sim"], SIM_ENV | few)


def _count(context: Context, usual: int, long: int) -> int:
    return long if context.is_long else usual


def sim_seeds(context: Context) -> None:
    """The mutations, and in a long run more seeds than each program runs by itself."""
    build = context.builds.plain
    if not (_make_tests(context) and build.make()):
        return
    sims = {"space": [(101, 100)]}
    if half := int(os.environ.get("SIM_SEEDS", _count(context, 0, 20_000))) // 2:
        sims |= {
            "whole": [(1001, half), (1001 + half, half)],
            "jetstream": [(1001, half // 2)],
            "delivery": [(1001, half // 3)],
            "timed": [(1001, half // 3)],
            "consensus": [(1001, half // 2)],
            "cluster": [(101, half // 20), (101 + half, half // 20)],
        }
    seeds = _seeds(build, sims) | _seeds(build, {"cluster": [(11, 90)]})
    if context.is_long:
        seeds["cluster scenarios"] = [str(build.folder / "tests/sim/cluster_sim_test"), "scenarios"]
    mutations = {
        "mutations": [str(build.folder / "tests/sim/mutation_sim_test")],
        "mutations of clusters": [str(build.folder / "tests/sim/cluster_sim_test"), "mutations"],
        "mutations of space": [str(build.folder / "tests/sim/space_sim_test"), "mutations"],
    }
    commands(context, "sim-seeds", {**mutations, **seeds}, SIM_ENV)


def _failed_seeds() -> list[int]:
    lines = (line.partition("#")[0].strip() for line in FAILED_SEEDS.read_text().splitlines())
    return [int(line) for line in lines if line]


def _keep_failed_seeds(context: Context, step: str) -> None:
    """The next edit chooses other seeds, which would hide the failure."""
    told = "\n".join(one.output for one in context.tally.failures if one.step == step)
    failed = {int(seed) for seed in re.findall(r"(?m)^cluster_sim_test +(\d+): ", told)}
    if new := sorted(failed - set(_failed_seeds())):
        with FAILED_SEEDS.open("a") as file:
            file.write("".join(f"{seed}\n" for seed in new))
        say(f"{step}: added to {FAILED_SEEDS}: {' '.join(map(str, new))}")


def sim_search(context: Context) -> None:
    """Seeds of the cluster simulation: those that have failed, and fresh ones for up to two minutes
    of CPU, unless the run is long."""
    build = context.builds.plain
    if not build.make("tests/sim/cluster_sim_test"):
        return
    first = code_checksum() * 1_000_000
    starts = range(first, first + _count(context, 300, 10_000), SEARCH_BATCH)
    batches = [(seed, 1) for seed in _failed_seeds()] + [(start, SEARCH_BATCH) for start in starts]
    commands(context, "sim-search", _seeds(build, {"cluster": batches}), SIM_ENV)
    _keep_failed_seeds(context, "sim-search")


def search(context: Context) -> None:
    """Fresh seeds of the cluster simulation, in a row, until the time is over or one fails."""
    build, program = context.builds.plain, "tests/sim/cluster_sim_test"
    if not build.make(program):
        return
    end = time.monotonic() + float(os.environ.get("SEARCH_SECONDS", "600"))
    first, most = context.seed * 1_000_000, int(os.environ.get("SEARCH_SEEDS", "1000000"))
    batches = iter(range(first, first + most, SEARCH_BATCH))
    done: list[int] = []

    def work(_: int) -> None:
        for seed in batches:
            words = [str(build.folder / program), str(seed), str(SEARCH_BATCH)]
            command(context, "search", f"{SEARCH_BATCH} seeds from {seed}", words, SIM_ENV)
            done.append(seed)
            if context.tally.failures or time.monotonic() > end:
                return

    with ThreadPoolExecutor(JOBS) as pool:
        list(pool.map(work, range(JOBS)))
    _keep_failed_seeds(context, "search")
    count = len(done) * SEARCH_BATCH
    say(f"search: ran {count} seeds, from {first} to {first + count - 1}")


def _server(context: Context, step: str) -> str | None:
    """The binary under test; None if it does not build."""
    is_release = context.is_long and step not in (*BASIC, "genuine")
    return (context.builds.release if is_release else context.builds.plain).server()


def _layer(context: Context) -> str:
    context.builds.plain.server()
    return f"--layer={context.builds.plain.folder / LAYER}"


def _server_step(context: Context, step: str, *words: str) -> None:
    """A runner that is given the binary last."""
    binary = _server(context, step)
    if binary:
        runner(context, step, [PYTHON, *words, binary])


def _as_genuine(path: str) -> str:
    """The binary under its other name."""
    link = Path(path).with_name("nats-server")
    with contextlib.suppress(FileExistsError):
        link.symlink_to(Path(path).name)
    return str(link)


def blackbox(context: Context) -> None:
    _server_step(context, "blackbox", "tests/blackbox/run.py", "--binary")


def console(context: Context) -> None:
    """Each test in Chromium is slow, so CI chooses among whole files."""
    if context.is_ci:
        files = sorted(ROOT.glob("console/tests/*.test.js"))
        chosen = set(files[code_checksum() % slow.CI_PARTS :: slow.CI_PARTS])
        chosen |= {ROOT / file for file in context.unreleased}.intersection(files)
        context.parts["console"] = sorted(file.name for file in chosen)
    binary = _server(context, "console")
    if binary:
        runner(context, "console", ["node", "console/tests/run.js", "--binary", binary])


def console_findings(context: Context) -> None:
    """The table of findings once more, with Chromium as a further reader."""
    words = ["tests/cluster/run.py", "each finding is shown", "--console", _layer(context)]
    _server_step(context, "console-findings", *words, "--ours")


def oracle(context: Context) -> None:
    binary = _server(context, "oracle")
    if binary:
        words = [PYTHON, "tests/oracle/oracle.py", "--jobs", "6", "--ours", _as_genuine(binary)]
        runner(context, "oracle", words)


def interop(context: Context) -> None:
    _server_step(context, "interop", "tests/interop/leafnodes.py", "--genuine", GENUINE, "--ours")


def logins(context: Context) -> None:
    words = ["tests/interop/logins/run.py", "--cli", ".deps/nats"]
    _server_step(context, "logins", *words, "--binary")


def cluster(context: Context) -> None:
    words = ["tests/cluster/run.py", "--kind=ours", "--genuine", GENUINE, _layer(context)]
    _server_step(context, "cluster", *words, "--ours")


def genuine(context: Context) -> None:
    """The cluster tests on nats-server: it tests the tests."""
    words = ["tests/cluster/run.py", "--kind=genuine", "--genuine", GENUINE, _layer(context)]
    _server_step(context, "genuine", *words, "--ours")


def s3(context: Context) -> None:
    """The S3 port with real tools, and copy-redis."""
    brief = [] if context.is_long else ["--brief"]
    _server_step(context, "s3", "tests/s3/run.py", _layer(context), *brief, "--binary")


def redis(context: Context) -> None:
    """The Redis port with real libraries, and beside Valkey."""
    _server_step(context, "redis", "tests/redis/run.py", _layer(context), "--binary")


def chart(context: Context) -> None:
    """The Helm chart, without a cluster."""
    if binary := context.builds.plain.server():
        runner(context, "chart", [PYTHON, "tests/kubernetes/chart.py", "--binary", binary])


def kubernetes(context: Context) -> None:
    """The image, Compose and the chart in a real Docker and a real Kubernetes."""
    if binary := context.builds.plain.server():
        runner(context, "kubernetes", [PYTHON, "tests/kubernetes/run.py", "--binary", binary])


def _released(context: Context, step: str, wanted: Sequence[Release]) -> dict[Release, str]:
    """Their servers, and in CI only the last. The tally is told of each one that is missing."""
    servers = {}
    for release in wanted[-1:] if context.is_ci else wanted:
        build = context.builds.earlier[release]
        if not build.is_possible():
            context.tally.skip(step, f"release {release.name}", "not in the git history")
        elif server := build.server():
            servers[release] = server
    return servers


def releases(context: Context) -> None:
    """Builds the released servers, and says where they are."""
    for release, server in _released(context, "releases", RELEASES).items():
        say(f"   {release.name}: {server}")
        context.tally.count("releases")


def operations(context: Context) -> None:
    servers = _released(context, "operations", ROLLING_FROM).values()
    words = ["tests/cluster/operations.py", *(f"--previous={server}" for server in servers)]
    _server_step(context, "operations", *words, "--binary")


def rolling(context: Context) -> None:
    servers = _released(context, "rolling", ROLLING_FROM)
    words = [f"--earlier={release.level}={server}" for release, server in servers.items()]
    if servers:
        _server_step(context, "rolling", "tests/upgrade/rolling.py", *words, "--binary")


def _promise(context: Context, suite: str, *words: str) -> None:
    """That suite as an earlier release had it. It is given today's binary last."""
    step, release = f"promise-{suite}", promise.chosen_release()
    if not is_in_history(release):
        context.tally.skip(step, f"release {release.name}", "not in the git history")
        return
    binary = _server(context, suite)
    if binary and (tree := promise.check_out(context, step, release)):
        program = [PYTHON, str(tree / f"tests/{suite}/run.py"), *words, binary]
        runner(context, step, program, known=promise.known_failures(release, suite))


def promise_blackbox(context: Context) -> None:
    _promise(context, "blackbox", "--binary")


def promise_cluster(context: Context) -> None:
    _promise(context, "cluster", "--kind=ours", "--genuine", GENUINE, _layer(context), "--ours")


def promise_s3(context: Context) -> None:
    _promise(context, "s3", _layer(context), "--binary")


def _rounds(context: Context, variable: str, most: int) -> str:
    count = ROUNDS_OF_A_CHANGE if context.changed else most if context.is_long else most * 2 // 5
    return os.environ.get(variable, str(count))


def crash(context: Context) -> None:
    binary = _server(context, "crash")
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
    words = ["tests/faults/faults.py", _layer(context), f"--seed={context.seed}", "--rounds"]
    _server_step(context, "faults", *words, _rounds(context, "FAULT_ROUNDS", 15), "--binary")


def chaos(context: Context) -> None:
    """A few faults once; with CHAOS_ROUNDS all of them, so many times."""
    count = os.environ.get("CHAOS_ROUNDS")
    few = ["kill", "power cut and pause", "failing disk", "rolling restart"]
    words = ["tests/chaos/chaos.py", *(["--rounds", count] if count else few)]
    _server_step(context, "chaos", *words, _layer(context), "--binary")


def _lives(context: Context, step: str, *which: str) -> None:
    servers = _released(context, step, RELEASES)
    earlier = [f"--release={release.name}={server}" for release, server in servers.items()]
    words = ["tests/chaos/lives.py", "--jobs=2", "--limit=1800", _layer(context), *which, *earlier]
    _server_step(context, step, *words, "--binary")


def lives(context: Context) -> None:
    """The fixed lives of a cluster, and a few seeds."""
    seeds = () if context.changed else LIFE_SEEDS[: _count(context, 2, len(LIFE_SEEDS))]
    since = [f"--since={RELEASES[-1].name}"] if context.is_ci else []
    _lives(context, "lives", "--fixed", *since, *(f"--seed={seed}" for seed in seeds))


def search_lives(context: Context) -> None:
    """LIVES fresh seeds in a row."""
    first, count = context.seed * 1000, int(os.environ.get("LIVES", "6"))
    say(f"search-lives: seeds {first} to {first + count - 1}")
    _lives(context, "search-lives", f"--seed={first}", f"--lives={count}")


def _shared(context: Context, step: str, folder: str) -> Path | None:
    path = SHARED / folder
    if path.is_dir():
        return path
    context.tally.skip(step, folder, "not beside this checkout")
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
    binary = _server(context, step) if folder else None
    if binary:
        words = [PYTHON, "tests/suites.py", "--binary", _as_genuine(binary)]
        labs = ["--conformance", str(folder), "--lab", str(DEPS / "conformance")]
        runner(context, step, [*words, *labs, *more])


def quick(context: Context) -> None:
    _client_suites(context, "quick", "--quick")


def suites(context: Context) -> None:
    _client_suites(context, "suites")


def redis_py(context: Context) -> None:
    """The tests of redis-py, on the Redis port."""
    _server_step(context, "redis-py", "tests/redis/redis_py_suite.py", "--binary")


def _asan_parts(context: Context) -> int:
    """One of these parts of the tests runs under ASan."""
    return ASAN_PARTS_OF_CI if context.is_ci else 1


def asan(context: Context) -> None:
    build = context.builds.asan
    parts = _asan_parts(context)
    tests = build.tests(lambda suites: "sim" not in suites)
    names = sorted(tests)[code_checksum() % parts :: parts]
    if build.server() and build.make(*(tests[name] for name in names)):
        seeds = dict.fromkeys(("SEEDS", "STREAM_SEEDS"), str(_count(context, 300, 1500)))
        meson(context, "asan", build, names, {**SANITIZE, **seeds})


def asan_sim(context: Context) -> None:
    build = context.builds.asan
    if not build.make(*(f"tests/sim/{name}_sim_test" for name in (*ASAN_SEEDS, "cluster"))):
        return
    scenarios = [str(build.folder / "tests/sim/cluster_sim_test"), "scenarios", "1"]
    seeds = _seeds(build, {name: [(1, count)] for name, count in ASAN_SEEDS.items()})
    no_leaks = SANITIZE["ASAN_OPTIONS"].replace("detect_leaks=1", "detect_leaks=0")
    env = {**SANITIZE, "ASAN_OPTIONS": no_leaks}
    commands(context, "asan-sim", {"cluster scenarios": scenarios, **seeds}, env)


def tsan(context: Context) -> None:
    """The unit tests of what threads share. They need only the lower layers, and no server."""
    build = context.builds.tsan
    tests = build.tests(lambda suites: "threads" in suites)
    names = [name for name in tests if context.is_long or name not in SLOW_UNDER_TSAN]
    if names and build.make(*(tests[name] for name in names)):
        meson(context, "tsan", build, names, SANITIZE)


def _sanitized_servers(
    context: Context, step: str, build: Build, s3_files: str, parts: int = 1
) -> None:
    binary = build.server()
    if not binary:
        return
    lines = (ROOT / "tests/sanitized.txt").read_text().splitlines()
    files = [f"--file={name}_tests" for name in s3_files.split()]
    redis_files = [f"--file={name}_tests" for name in ("port", "oracle", "channel", "rights")]
    part = ["--part", str(code_checksum() % parts), str(parts)]

    def listed(ending: str) -> list[str]:
        return [f"--only={line}" for line in lines if line.endswith(ending)]

    for words in (
        ["tests/cluster/run.py", "--jobs=3", *listed("(ours)"), "--ours"],
        ["tests/s3/run.py", "--jobs=2", *listed("(3)"), "--binary"],
        ["tests/s3/run.py", "--jobs=3", "--servers=1", *files, *part, "--binary"],
        ["tests/redis/run.py", "--jobs=3", *redis_files, *part, "--binary"],
        ["tests/blackbox/run.py", "--jobs=4", "--tolerant", *part, "--binary"],
    ):
        runner(context, step, [PYTHON, *words, binary], SANITIZE)


def asan_servers(context: Context) -> None:
    build = context.builds.asan
    _sanitized_servers(context, "asan-servers", build, ASAN_S3_FILES, _asan_parts(context))


def tsan_servers(context: Context) -> None:
    _sanitized_servers(context, "tsan-servers", context.builds.tsan, "write read")


def run_fuzzers(context: Context, programs: Sequence[Path], cpu_s: float) -> None:
    """Each begins with its corpus. An input that fails is kept beside the program."""
    options = [f"-seed={context.seed}", "-max_len=65536", "-rss_limit_mb=2048", "-timeout=600"]

    def run_one(program: Path) -> None:
        with tempfile.TemporaryDirectory() as found:
            # Not SIGUSR1: libFuzzer prints in its handler, which can deadlock.
            budget = CpuBudget(cpu_s, Path(found, "stop"))
            files = [f"-artifact_prefix={program}-", f"-stop_file={budget.stop_file}"]
            words = [str(program), *files, *options, found, f"fuzz/corpus/{program.name}"]
            command(context, "fuzz", program.name, words, SANITIZE, budget)

    with ThreadPoolExecutor(JOBS) as pool:
        list(pool.map(run_one, programs))


def replay_fuzzers(context: Context, programs: Sequence[Path]) -> None:
    """Each runs the files of its corpus once."""
    named = {
        program.name: [str(program), *map(str, (ROOT / "fuzz/corpus" / program.name).iterdir())]
        for program in programs
    }
    commands(context, "fuzz", named, SANITIZE)


def fuzz(context: Context) -> None:
    build = context.builds.asan if context.is_ci else context.builds.fuzz
    if not build.make("fuzzers"):
        return
    sources = sorted((ROOT / "fuzz").glob("*_fuzz.c"))
    programs = [build.folder / "fuzz" / source.stem for source in sources]
    if context.is_ci:
        replay_fuzzers(context, programs)
    else:
        cpu_s = float(os.environ.get("FUZZ_SECONDS", _count(context, 1, 5)))  # for each
        run_fuzzers(context, programs, cpu_s)


def planted(context: Context) -> None:
    """Does ./check fail when it should?"""
    builds = {"--replay-build": context.builds.asan}
    builds |= {} if context.is_ci else {"--fuzz-build": context.builds.fuzz}
    if all(build.make("fuzzers") for build in builds.values()):
        words = [f"{flag}={build.folder}" for flag, build in builds.items()]
        _server_step(context, "planted", "tests/planted/run.py", *words, "--binary")


Step = Callable[[Context], None]


def _by_name(*steps: Step) -> dict[str, Step]:
    return {step.__name__.replace("_", "-"): step for step in steps}


# Three queues run side by side, each in its order. The steps of a plain ./check come first, then
# those that need no further tools, so that the cores have work while these are installed.
WITH_SERVERS = _by_name(
    *(cluster, blackbox, upgrade, examples),
    *(genuine, oracle, crash, faults, interop, operations, rolling, chaos, lives, search_lives),
    *(s3, redis, asan_servers, console, console_findings, quick, suites, outside, tsan_servers),
    *(redis_py, logins, planted, chart, promise_cluster, promise_blackbox, promise_s3, kubernetes),
)
TEST_PROGRAMS = _by_name(unit, sim, releases, asan, tsan, asan_sim)
COMPUTING = _by_name(
    tidy, sim_seeds, sim_search, search, format, lint, alerts, analyse, arm64, fuzz
)
STEPS = {**TEST_PROGRAMS, **WITH_SERVERS, **COMPUTING}

BASIC = ("unit", "sim", "blackbox", "cluster", "upgrade", "examples")  # of a plain ./check
NEED_NO_MORE_TOOLS = (
    *BASIC,
    *("genuine", "oracle", "crash", "faults", "interop", "operations", "rolling", "chaos"),
    *("tidy", "sim-seeds", "sim-search", "search", "releases", "lives", "search-lives"),
    *("promise-cluster", "promise-blackbox"),
)
ON_REQUEST = ("genuine", "search", "search-lives")  # not part of --ci or --all
ONLY_IN_CI = ("quick",)  # an eighth of "suites"
ONLY_IN_ALL = (
    *("suites", "asan-sim", "tsan-servers", "redis-py", "kubernetes"),
    *("promise-cluster", "promise-blackbox", "promise-s3"),
)
