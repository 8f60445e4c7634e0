#!/usr/bin/env python3
"""Plants faults under the code of ./check, and looks at its verdict. Most of them strike only once,
so that a check which repeated the test would pass.

  run.py --binary PATH --replay-build FOLDER [--fuzz-build FOLDER] [WORD ...]"""

import argparse
import contextlib
import io
import json
import os
import shlex
import subprocess
import sys
import tempfile
import types
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
sys.path.insert(1, str(Path(__file__).resolve().parents[2] / "tools"))
from checking import changes, command, kinds, progress, promise, slow, sources, steps, unchanged
from checking.build import EarlierBuild, Release, builds, llvm
from checking.tally import Tally
from lib import runner
from lib.server import until

# Before its second start, a stream loses its acknowledged messages.
FORGETFUL_SERVER = """#!/bin/sh
echo >>{folder}/starts
if [ "$(wc -l <{folder}/starts)" = 2 ]; then
    {python} {folder}/purge.py "$(dirname "$2")"
fi
exec {binary} "$@"
"""
PURGE = """
with Server(BINARY, directory=sys.argv[1]) as server, Wire(server.port) as wire:
    assert wire.api("STREAM.PURGE.P1")["purged"]
"""
PRELUDE = """
import os, signal, socket, subprocess, sys, threading
sys.path.insert(0, {lib!r})
from lib.server import Server, until
from lib.wire import Wire
BINARY = {binary!r}
"""
ONE_TEST = """
import argparse
from lib import runner
def planted(_):
    if not os.path.exists(__file__ + ".ran"):
        open(__file__ + ".ran", "w").close()
        {body}
runner.add("planted", planted)
runner.add("sound", lambda _: None)
sys.exit(runner.run(runner.parse(argparse.ArgumentParser(), jobs=1)))
"""
CORRECTION = """
[[correction]]
releases = ["0.0.0"]
why = "It was wrong"
s3.{name} = "{text}"
"""
# The corpus has a valid HPUB, but none whose subject is longer than 8 bytes.
FAULTY_PARSER = """
#define nats_parse sound_parse
#include "proto/nats_parser.c"
#undef nats_parse
NatsParse nats_parse(NatsParser *parser, char *data, size_t len, NatsOp *op, size_t *out_used);
NatsParse nats_parse(NatsParser *parser, char *data, size_t len, NatsOp *op, size_t *out_used) {
    NatsParse parse = sound_parse(parser, data, len, op, out_used);
    static char subject[SUBJECT_BYTES];
    char *volatile to = subject;
    if (parse == NATS_PARSE_OP && op->header.len)
        memcpy(to, op->subject.ptr, op->subject.len);
    return parse;
}
"""
FAULTY_SIMULATION = """#!/bin/sh
[ "$1" -le 1000007 ] && [ $(($1 + $2)) -gt 1000007 ] || exit 0
echo "cluster_sim_test  1000007: a write is lost"
echo "$2 seeds, 1 failed"
exit 1
"""
# No signal handler runs in this fuzzer. It ends by a CPU limit unless it is stopped another way.
FUZZER_WITHOUT_SIGNALS = """
#include <signal.h>
#include <stddef.h>
#include <sys/resource.h>
int LLVMFuzzerInitialize(int *argc, char ***argv) {
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    return setrlimit(RLIMIT_CPU, &(struct rlimit){10, 10});
}
int LLVMFuzzerTestOneInput(const char *bytes, size_t len) { return 0; }
"""


def test(function):
    def call(options):
        with tempfile.TemporaryDirectory() as folder:
            function(options, Path(folder))

    runner.add(runner.name_of(function), call)


def verdict(folder, step):
    """The exit code and output of a ./check --ci with this step, and one other test that passes."""
    tally = Tally(allows_any_skip=False, kept=folder / "failed")
    tally.count("other")
    with contextlib.redirect_stdout(io.StringIO()) as output:
        step(kinds.Context(tally, builds(tally), seed=1))
        tally.repeat()
        return tally.finish(), output.getvalue()


def assert_fails(ending, text):
    code, output = ending
    assert code == 1 and text in output and " 1 failed" in output.splitlines()[-1], output


def write_program(options, path, text):
    path.write_text(PRELUDE.format(lib=str(ROOT / "tests"), binary=options.binary) + text)


def verdict_of_test(options, folder, body, *flags):
    write_program(options, folder / "run.py", ONE_TEST.format(body=body))
    return verdict(folder, lambda context: kinds.runner(context, "step", [sys.executable, str(folder / "run.py"), *flags]))


@test
def a_loss_fails(options, folder):
    write_program(options, folder / "purge.py", PURGE)
    paths = {"folder": folder, "python": sys.executable, "binary": options.binary}
    server = folder / "server"
    server.write_text(FORGETFUL_SERVER.format(**{name: shlex.quote(str(path)) for name, path in paths.items()}))
    server.chmod(0o700)
    words = ["env", f"TMPDIR={folder}", sys.executable, "tests/crash/crash.py", "--binary", str(server), "--rounds=1"]
    assert_fails(verdict(folder, lambda context: kinds.rounds(context, "crash", "kills", words)), "round 0: Failure P1")


@test
def a_crash_fails_though_the_test_starts_the_server_again(options, folder):
    body = "with Server(BINARY) as server: os.kill(server.process.pid, signal.SIGKILL); server.process.wait(); server.start()"
    assert_fails(verdict_of_test(options, folder, body), "step: planted\n    ended with -9")


@test
def a_crash_ends_any_wait_and_shows_the_log(options, folder):
    start = f"Server(BINARY, directory={str(folder)!r}).start()"
    body = f"os.kill({start}.process.pid, signal.SIGKILL); threading.Event().wait()"
    assert_fails(verdict_of_test(options, folder, body), "[INF] Starting")


@test
def a_wrong_value_is_reported_with_the_right_one_and_the_logs(options, folder):
    body = "with Server(BINARY) as server: assert server.port and len('one') == 2 + 2"
    assert_fails(verdict_of_test(options, folder, body), "step: planted\n    AssertionError: len('one') is 3; 2 + 2 is 4\n")
    assert "Server is ready" in (folder / "failed/step_planted").read_text()


@test
def a_missing_release_fails_only_in_ci(options, folder):
    def step(context):
        gone = Release("0.0.0", "0" * 40, 1)
        context.builds.earlier[gone] = EarlierBuild(context.tally, gone)
        steps.ROLLING_FROM = [gone]
        steps.rolling(context)

    os.environ.pop("CI", None)
    assert verdict(folder, step)[0] == 0
    os.environ["CI"] = "true"
    assert_fails(verdict(folder, step), "not in the git history")


@test
def a_finding_in_a_header_fails(options, folder):
    (folder / "src").mkdir()
    (folder / "src/planted.h").write_text("#define TWICE(x) (2 * x)\n")
    (folder / "src/planted.c").write_text('#include "planted.h"\n')
    words = [*steps.clang_tidy(), str(folder / "src/planted.c"), "--"]
    assert_fails(verdict(folder, lambda context: kinds.command(context, "analyse", "planted", words)), "bugprone-macro-parentheses")


@test
def a_change_selects_whole_steps_and_its_own_tests_run_first(options, folder):
    for name in "failover_stream.c", "bucket_policy.c", "backup_thread.c":
        path = str(next((ROOT / "src").rglob(name)).relative_to(ROOT))
        assert changes.steps_of([path]) >= {"unit", "sim", "blackbox", "cluster", "s3"}
    write_program(options, folder / "run.py", ONE_TEST.format(body="pass"))
    os.environ["FIRST_WORDS"] = " ".join(changes.words_of(["src/io/sound_wave.c"]))
    subprocess.run([sys.executable, folder / "run.py", "--results", folder / "results"], check=True, capture_output=True)
    assert [json.loads(line)["name"] for line in (folder / "results").open()] == ["sound", "planted"]


@test
def ci_runs_each_slow_test_for_one_checksum_in_four_and_whenever_its_file_has_changed(options, folder):
    def has_run(checksum, unreleased):
        def step(context):
            context.is_ci, context.unreleased = True, unreleased
            kinds.runner(context, "step", [sys.executable, str(program)])

        kinds.code_checksum = lambda: checksum
        return verdict(folder, step)[0] == 1

    program = folder / "run.py"
    write_program(options, program, ONE_TEST.format(body="os.unlink(__file__ + '.ran'); raise ValueError"))
    slow.LISTED = folder / "slow.txt"
    slow.LISTED.write_text("step: planted\n")
    assert [has_run(checksum, ["tests/other.py"]) for checksum in range(4)] == [True, False, False, False]
    assert has_run(1, [os.path.relpath(program, ROOT)])


@test
def ci_analyses_a_changed_header_through_one_file(options, folder):
    changed = ["src/base/slice.h", "src/redis/round.c", "README.md"]
    header, source = (sources.with_includers([file], most=1) for file in changed[:2])
    assert source == ["src/redis/round.c"] and len(header) == 1
    assert 'slice.h"' in (ROOT / header[0]).read_text()
    assert sources.with_includers(changed, most=1) == sorted(header + source)


@test
def a_wait_in_vain_fails(options, folder):
    assert_fails(verdict_of_test(options, folder, "until(lambda: False, 'a message', seconds=0)"), "waited in vain")


@test
def the_summary_says_where_a_test_is_stuck(options, folder):
    body = "threading.Event().wait()"
    ending = verdict_of_test(options, folder, body, "--only=planted", "--limit=0")
    assert_fails(ending, "Failed:\n  step: planted\n    stuck in planted:")


@test
def the_summary_names_the_exception_though_logs_follow_it(options, folder):
    body = "error = ValueError('the cause'); error.add_note('n1:\\na line of its log'); raise error"
    assert_fails(verdict_of_test(options, folder, body), "Failed:\n  step: planted\n    ValueError: the cause\n")


@test
def a_skip_that_is_not_listed_fails(options, folder):
    assert_fails(verdict_of_test(options, folder, "raise runner.Skip('no tool')"), "not listed")


@test
def only_the_listed_failure_of_an_earlier_release_s_test_is_excused(options, folder):
    def ending(name, text):
        (folder / "run.py.ran").unlink(missing_ok=True)
        (folder / "list.toml").write_text(CORRECTION.format(name=name, text=text))
        known = promise.known_failures(Release("0.0.0", "", 1), "s3", folder / "list.toml")
        return verdict(folder, lambda context: kinds.runner(context, "step", [sys.executable, str(folder / "run.py")], known=known))

    write_program(options, folder / "run.py", ONE_TEST.format(body="raise ValueError('the old result')"))
    code, output = ending("planted", "the old result")
    assert code == 0 and "skipped step: planted: It was wrong" in output, output
    assert_fails(ending("planted", "another result"), "the old result")
    assert_fails(ending("sound", "the old result"), "the old result")
    assert "there is no such test" in ending("misspelt", "the old result")[1]


@test
def a_timeout_is_repeated_and_named(options, folder):
    code, output = verdict_of_test(options, folder, "raise TimeoutError")
    assert code == 0 and "Passed only when repeated:\n  step: planted\n" in output, output


@test
def a_first_start_whose_port_is_taken_gets_another_but_a_restart_does_not(options, folder):
    taken = "other = socket.create_server(('127.0.0.1', 0)); args = ['-p', str(other.getsockname()[1])]"
    server = f"server = Server(BINARY, directory={str(folder)!r})"
    code, output = verdict_of_test(options, folder, f"{taken}; {server}; server.args = args; server.start()")
    assert code == 0 and "Passed only when repeated:\n  step: planted\n" in output, output
    (folder / "run.py.ran").unlink()
    body = f"{taken}; {server}; server.start().stop(); server.args = args; server.start()"
    assert_fails(verdict_of_test(options, folder, body), "address already in use")


@test
def the_last_lines_tell_of_each_failure(options, folder):
    def step(context):
        for number in range(4):
            routine = "[INF] line {}\n".format
            log = "".join([*map(routine, range(200)), f"[ERR] the error of server {number}\n", *map(routine, range(200, 400))])
            said = repr("".join(map(routine, range(50))) + f"[FTL] the last words of command {number}\n")
            frame = f'  File "tests/some_tests.py", line {number}, in a_test\n    assert done.returncode == 0, done\n'
            context.tally.fail("step", f"test {number}", f"{log}Traceback (most recent call last):\n{frame}AssertionError: {said}\n")

    code, output = verdict(folder, step)
    last = "\n".join(output.splitlines()[-60:])
    assert code == 1 and last.endswith("\n1 passed, 4 failed, 0 skipped"), last
    for number in range(4):
        for text in f"the error of server {number}", f"line {number}, in a_test: assert done.returncode":
            assert text in last
        assert f"the last words of command {number}" in last.partition("Failed:")[2]


@test
def a_seed_that_has_failed_fails_again_after_an_edit(options, folder):
    def search(checksum):
        def step(context):
            context.builds.plain = types.SimpleNamespace(folder=folder, make=lambda _: True)
            steps.sim_search(context)

        steps.code_checksum = lambda: checksum
        return verdict(folder, step)

    program = folder / "tests/sim/cluster_sim_test"
    program.parent.mkdir(parents=True)
    program.write_text(FAULTY_SIMULATION)
    program.chmod(0o700)
    kinds.NICE_COMPUTE = 0
    steps.FAILED_SEEDS = folder / "seeds"
    steps.FAILED_SEEDS.write_text("# none\n")
    assert search(2)[0] == 0
    for checksum in 1, 2:
        assert_fails(search(checksum), "    cluster_sim_test  1000007: a write is lost\n")
    assert steps.FAILED_SEEDS.read_text() == "# none\n1000007\n"


@test
def progress_shows_how_far_a_build_has_got(options, folder):
    words = ["sh", "-c", 'echo "[1/7] a"; echo "[2/7] b"; until [ -e "$0" ]; do sleep 0.1; done', str(folder / "seen")]
    with ThreadPoolExecutor() as pool:
        pool.submit(command.run, words, shown_as="compiling")
        try:
            until(lambda: progress.line() == "compiling 2 of 7", progress.line)
        finally:
            (folder / "seen").touch()
    assert progress.line() == ""


@test
def a_file_is_analysed_again_when_a_header_of_its_header_changes(options, folder):
    def digest(settings="flags"):
        return unchanged.Sources(folder.iterdir()).digest(folder / "a.c", settings)

    for name, text in {"a.c": '#include "some/b.h"', "b.h": '#include "c.h"', "c.h": '#include "b.h"', "d.h": ""}.items():
        (folder / name).write_text(text)
    before = digest()
    (folder / "d.h").write_text("int d;")
    assert digest() == before != digest("other flags")
    (folder / "c.h").write_text('#include "b.h"\nint c;')
    assert digest() != before


def real_parser(build):
    entries = json.loads((build / "compile_commands.json").read_text())
    return next(entry for entry in entries if entry["file"].endswith("/nats_parser.c"))


def build_faulty_fuzzer(build, folder, subject_bytes):
    """With the flags of the real one."""
    (folder / "parser.c").write_text(FAULTY_PARSER.replace("SUBJECT_BYTES", str(subject_bytes)))
    words = shlex.split(real_parser(build)["command"])
    subprocess.run([*words[: words.index("-MD")], "-c", folder / "parser.c", "-o", folder / "parser.o"], cwd=build, check=True)
    words = shlex.split(subprocess.check_output(["ninja", "-t", "commands", "-s", "fuzz/nats_parser_fuzz"], cwd=build, text=True))
    at, program = words.index("-o") + 1, folder / "nats_parser_fuzz"
    subprocess.run([*words[:at], program, folder / "parser.o", *words[at + 1 :]], cwd=build, check=True)
    return program


@test
def a_parser_fault_that_the_corpus_reaches_fails_in_a_replay_and_in_a_command_whose_output_is_ignored(options, folder):
    program = build_faulty_fuzzer(options.replay_build, folder, subject_bytes=1)
    assert_fails(verdict(folder, lambda context: steps.replay_fuzzers(context, [program])), "global-buffer-overflow")
    words = [str(program), *map(str, (ROOT / "fuzz/corpus" / program.name).iterdir())]
    assert_fails(verdict_of_test(options, folder, f"subprocess.run({words}, capture_output=True)"), "global-buffer-overflow")


def a_parser_fault_fails_in_a_fuzzer_and_in_a_command_whose_output_is_ignored(options, folder):
    counted = (options.fuzz_build / real_parser(options.fuzz_build)["output"]).read_bytes()
    assert b"__sancov_cntrs" in counted, "the parser has no coverage counters"
    program = build_faulty_fuzzer(options.fuzz_build, folder, subject_bytes=8)
    assert_fails(verdict(folder, lambda context: steps.run_fuzzers(context, [program], cpu_s=120)), "global-buffer-overflow")
    words = [str(program), str(next(folder.glob("*-crash-*")))]
    assert_fails(verdict_of_test(options, folder, f"subprocess.run({words}, capture_output=True)"), "global-buffer-overflow")


@test
def a_fuzzer_is_stopped_without_a_signal_handler(options, folder):
    program = folder / "nats_parser_fuzz"
    subprocess.run([llvm("clang"), "-fsanitize=fuzzer", "-xc", "-", "-o", program], input=FUZZER_WITHOUT_SIGNALS, text=True, check=True)
    code, output = verdict(folder, lambda context: steps.run_fuzzers(context, [program], cpu_s=0.2))
    assert code == 0, output


@test
def a_command_that_hangs_is_named_while_it_runs(options, folder):
    command.REPORT_AFTER_S, command.LIMIT_S = 0, 60
    said = folder / "said"
    words = ["sh", "-c", 'until [ -s "$0" ]; do sleep 0.1; done', str(said)]
    with said.open("w") as file, contextlib.redirect_stdout(file):
        assert command.run(words).code == 0
    assert f"still running after 0 s: {shlex.join(words)}" in said.read_text()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--replay-build", required=True, type=Path, help="with fuzzers that have no coverage counters")
    parser.add_argument("--fuzz-build", type=Path, help="with guided fuzzers, for one more test")
    options = runner.parse(parser, jobs=3)
    if options.fuzz_build:
        test(a_parser_fault_fails_in_a_fuzzer_and_in_a_command_whose_output_is_ignored)
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
