"""What became of a runner's tests: told as they end, added up in the last line, and kept in a file
for tools/check.py."""

import json
import tempfile


class Results:
    """With a path, a line of JSON for each test: its name, outcome, CPU time and report. Outcomes are "passed", "failed",
    "skipped", "timeout" (a failure that ./check may repeat) and "repeated" (passed at the second attempt)."""

    def __init__(self, path=None):
        self.path = path
        self.counts = {"passed": 0, "failed": 0, "skipped": 0}
        if path:
            open(path, "w").close()

    def add(self, name, outcome, text="", logs="", cpu_s=0):
        """logs: of its processes. Only those of a failure are kept: before the text, or without a path in a file of their own."""
        logs = logs if outcome in ("failed", "timeout") else ""
        self.counts[{"timeout": "failed", "repeated": "passed"}.get(outcome, outcome)] += 1
        if outcome != "passed":
            print(f"{outcome.upper() if outcome in ('failed', 'timeout') else outcome} {name}", flush=True)
        if text:
            print(text.rstrip("\n"), flush=True)
        if self.path:
            with open(self.path, "a") as file:
                file.write(json.dumps({"name": name, "outcome": outcome, "text": logs + text, "cpu_s": cpu_s}) + "\n")
        elif logs:
            with tempfile.NamedTemporaryFile("w", prefix="hw-failed-", suffix=".log", delete=False) as file:
                file.write(logs)
            print(f"the logs are in {file.name}", flush=True)

    def passed(self, name):
        self.add(name, "passed")

    def failed(self, name, text=""):
        self.add(name, "failed", text)

    def skipped(self, name, why=""):
        self.add(name, "skipped", why)

    def end(self):
        """Prints the totals; the exit code."""
        print(", ".join(f"{count} {outcome}" for outcome, count in self.counts.items()), flush=True)
        return (
            1
            if self.counts["failed"] or not (self.counts["passed"] or self.counts["skipped"])
            else 0
        )


def add_options(parser):
    """Those that tools/check.py uses."""
    parser.add_argument(
        "--only",
        action="append",
        default=[],
        metavar="NAME",
        help="this test alone, by its whole name; may be repeated",
    )
    parser.add_argument(
        "--file",
        action="append",
        default=[],
        metavar="PART",
        help="only tests of files that are called so",
    )
    parser.add_argument("--results", metavar="FILE", help="keep what became of each test there")


def is_chosen(options, name, file=""):
    """file: the name of its module."""
    if options.only:
        return name in options.only
    if options.file and not any(part in file for part in options.file):
        return False
    return not options.words or any(word in name for word in options.words)
