#!/usr/bin/env python3
"""Runs the client projects' own test suites against a server of ours and counts.

  suites.py --binary PATH --conformance DIR --lab DIR [--quick] [--jobs N] [SUITE ...]     suites: nats.go jsm.go cli

Counted is what passes with nats-server 2.15.1 and is neither flaky there nor runs without a server. Of a test that fails, the log
says why: one whose server has an option that is not supported yet is skipped, and its option named."""
import argparse, os, re, subprocess, sys, tempfile

from lib.results import Results, add_options

OPTION = re.compile(r'option "([a-z_.0-9]+)" is not supported yet')
# Flaky with nats-server too, though the baseline does not say so. Its handler cancels the context
# that its own call of Subscribe still uses.
FLAKY = {"test::TestJetStreamSubscribeContextCancel"}


def rows(path):
    with open(path) as file:
        for line in file:
            cells = line.rstrip("\n").split("\t") + [""] * 5
            yield cells[1], cells[2], cells[4]


def missing_option(name, logs):
    path = os.path.join(logs, re.sub(r"[^A-Za-z0-9_.-]+", "_", name) + ".log")
    try:
        with open(path, errors="replace") as file:
            found = OPTION.search(file.read())
        return found and found.group(1)
    except OSError:
        return None


def run(options, suite, results, logs, *words):
    command = ["bash", os.path.join(options.conformance, "run.sh"), suite, options.binary, results, "--logs", logs, "--jobs", str(options.jobs), *words]
    subprocess.run(command, env=dict(os.environ, LAB=options.lab), stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    return list(rows(results))


def listed(options, suite, words):
    """The tests that these words choose."""
    command = [sys.executable, os.path.join(options.conformance, "harness.py"), "list", suite, *words]
    return subprocess.check_output(command, env=dict(os.environ, LAB=options.lab), text=True).splitlines()


def judge(options, suite, folder):
    """(name, outcome, why) of each test that counts."""
    counted = {name for name, outcome, flags in rows(os.path.join(options.conformance, "baseline", suite + ".tsv")) if outcome == "pass" and not flags}
    counted -= FLAKY
    results, logs = os.path.join(folder, suite + ".tsv"), os.path.join(folder, suite)
    only = [name.removeprefix(f"{suite}: ") for name in options.only if name.startswith(f"{suite}: ")]
    words = ["--quick"] if options.quick else []
    if only:
        words = ["--only", os.path.join(folder, "only")]
        with open(words[1], "w") as file:
            file.writelines(name + "\n" for name in only)
    done = [(name, outcome) for name, outcome, _ in run(options, suite, results, logs, *words) if name in counted]
    due = counted & set(listed(options, suite, words)) if words else counted
    done += [(name, "missing") for name in sorted(due - {name for name, _ in done})]  # such as those behind a panic
    if not done:
        yield "all tests", "failed", "none has run"
    for name, outcome in done:
        option = outcome != "pass" and missing_option(name, logs)
        if outcome == "pass":
            yield name, "passed", ""
        elif option:
            yield name, "skipped", f"{option} is not supported yet"
        else:
            yield name, "failed", said(name, logs) or outcome


def said(name, logs):
    """The lines of a test's log that tell why it failed."""
    path = os.path.join(logs, re.sub(r"[^A-Za-z0-9_.-]+", "_", name) + ".log")
    if not os.path.exists(path):
        return ""
    with open(path, errors="replace") as file:
        return "\n".join("    " + line for line in file.read().splitlines() if re.search(r"_test\.go:\d+:|panic:|^FAIL", line))


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--conformance", required=True)
    parser.add_argument("--lab", required=True)
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--jobs", type=int, default=3)
    parser.add_argument("suites", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    options.binary, options.lab, options.conformance = (os.path.abspath(path) for path in (options.binary, options.lab, options.conformance))
    results = Results(options.results)
    wanted = [suite for suite in options.suites or ["nats.go", "jsm.go", "cli"] if not options.only or any(name.startswith(f"{suite}: ") for name in options.only)]
    with tempfile.TemporaryDirectory() as folder:
        for suite in wanted:
            try:
                subprocess.run(["bash", os.path.join(options.conformance, "setup.sh"), suite], env=dict(os.environ, LAB=options.lab), check=True,
                               stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)
            except subprocess.CalledProcessError as error:
                results.skipped(suite, f"cannot be installed here: {error}")
                continue
            for name, outcome, why in judge(options, suite, folder):
                results.add(f"{suite}: {name}", outcome, why)
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
