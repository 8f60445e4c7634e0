"""What all commands have in common: help, mistakes and completion."""

import re
import subprocess

from lib.server import HANG_S
from run import test


def run(context, *words):
    return subprocess.run([context.binary, *words], capture_output=True, text=True, timeout=HANG_S)


@test()
def each_command_has_help_and_names_a_wrong_flag(context):
    commands = run(context, "--help").stdout.split("Server Options")[0]
    forms = [form.split() for form in re.findall(r"^    (\S+(?: \S+)?) ", commands, re.MULTILINE)]
    assert ["restore", "--stream"] in forms and ["check-store"] in forms
    for name, *selector in forms:
        done = run(context, name, "--help", *selector)
        assert (done.returncode, done.stderr) == (0, "")
        assert done.stdout.startswith(" ".join(["usage: holdwater", name, *selector]))
        done = run(context, name, "--bogus=hunter2", *selector)
        assert (done.returncode, done.stdout) == (1 if name == "healthcheck" else 2, "")
        assert "-bogus" in done.stderr and "hunter2" not in done.stderr


@test()
def help_takes_a_command_and_a_mistake_does_not_scroll_away(context):
    assert run(context, "help", "restore").stdout == run(context, "restore", "--help").stdout
    for mistake in "stauts", "--prot":
        done = run(context, mistake)
        assert (done.returncode, done.stdout) == (2, "") and "--help" in done.stderr and done.stderr.count("\n") < 4


@test()
def completion_knows_the_flags_of_each_form(context):
    for line, offered in {
        "restore --sta": "--standalone",
        "restore --str": "--stream",
        "restore --stream S --s": "--s3-region",
        "backup --cluster --reg": "--region",
        "backup --reg": "",
        "backup ": "",
        "key cr": "create",
        "export": "",
        "-D --jet": "--jetstream",
        "--signal re": "reload reopen",
    }.items():
        assert run(context, "complete", "--", "holdwater", *line.split(" ")).stdout.split() == offered.split(), line
