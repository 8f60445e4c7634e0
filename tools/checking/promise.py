"""The tests of an earlier release, for today's server: what worked then has to work now."""

import os
import shutil
import tomllib
from pathlib import Path

from checking.build import RELEASES, Release, unpack
from checking.command import ROOT
from checking.kinds import Context, KnownFailure

CORRECTIONS = ROOT / "tests/upgrade/corrections.toml"
INSTALLED = (".deps", "examples/javascript/node_modules", "tests/s3/javascript/node_modules")
# The first stands for an outside service, of which today's server may use more. The second makes
# certificates that today's Python accepts, and the third packs what today's compiler has built.
OF_TODAY = ("tests/lib/fake_s3.py", "tests/lib/certs.py", "packaging/assemble")


def chosen_release() -> Release:
    """The last one, unless PROMISE_OF names another."""
    return {one.name: one for one in RELEASES}[os.environ.get("PROMISE_OF", RELEASES[-1].name)]


def check_out(context: Context, step: str, release: Release) -> Path | None:
    """The release's files, with today's clients and tools. They stay, for repeats of its tests."""
    tree = ROOT / "build-promise" / step
    shutil.rmtree(tree, ignore_errors=True)
    done = unpack(release, tree)
    if done.code:
        context.tally.fail(step, f"the files of {release.name}", done.output)
        return None
    for folder in INSTALLED:
        if (tree / folder).parent.is_dir():
            (tree / folder).symlink_to(ROOT / folder)
    for file in OF_TODAY:
        shutil.copy(ROOT / file, tree / file)
    return tree


def known_failures(release: Release, suite: str, path: Path = CORRECTIONS) -> list[KnownFailure]:
    """The tests of that release which expect a result that has been corrected since."""
    return [
        KnownFailure(name, text, entry["why"])
        for entry in tomllib.loads(path.read_text())["correction"]
        if release.name in entry["releases"]
        for name, text in entry.get(suite, {}).items()
    ]
