"""What a change can have broken: the files that it touches select whole steps."""

import re
from pathlib import Path

from checking.build import RELEASES, is_in_history
from checking.command import ROOT, run
from checking.kinds import Context
from checking.sources import c_files
from checking.steps import BASIC, STEPS

OF_THE_SERVER = (*BASIC, "s3", "redis", "oracle")
OF_THE_MANUAL = ("blackbox", "cluster", "s3", "examples")  # these run its commands
# Every rule that fits a file counts. A folder of tests/ also selects the step of its name.
RULES: dict[str, tuple[str, ...]] = {
    r".*": ("tidy",),
    r".*\.(py|rs|toml)|.*Cargo\.lock|console/.*": ("lint",),
    r".*\.[ch]": ("format", "analyse", "arm64"),
    r"(src|tests/(lib|rig|sim|takeover))/.*|meson.*": OF_THE_SERVER,
    r"src/(io/.*|base/(shared|log)\..)": ("tsan",),
    r"src/(io|store|journal)/.*|tests/lib/layer\.py": ("crash", "faults"),
    r"(src/(consensus|cluster|journal|store|catalog)|tests/(upgrade|cluster))/.*": (
        "rolling",
        "operations",
    ),
    r"tests/lib/cluster/.*": ("cluster", "rolling", "operations"),
    r"(src/(auth|tls|leafnode|compression)|tests/interop)/.*": ("interop", "logins"),
    r"src/(front/http|monitor)/.*|.*console.*": ("console", "blackbox"),
    r"(examples|packaging|tools)/.*|.*\.md|run|package": (*OF_THE_MANUAL, "alerts"),
    r"packaging/helm/.*|tests/kubernetes/(chart.*|rendering)\.py": ("chart",),
    r"tools/check.*|tests/lib/.*": ("planted",),
    r"tests/(suites|examples)\.py": ("quick", "outside"),
    r"tests/(chaos/.*|lib/network\.py)": ("lives",),
    r"(fuzz|src/proto)/.*": ("fuzz",),
}


def _since(commit: str) -> list[str]:
    """Committed or not."""
    listed = run(["git", "diff", "--name-only", commit]).output.split()
    return listed + run(["git", "ls-files", "-o", "--exclude-standard"]).output.split()


def files() -> list[str]:
    """Since the upstream branch; if there are none, those of the last commit."""
    base = run(["git", "merge-base", "HEAD", "@{upstream}"])
    return _since(base.output.strip() if base.code == 0 else "HEAD") or _since("HEAD~1")


def unreleased() -> list[str]:
    """Since the last release. Without its commit, any file may have changed."""
    if is_in_history(RELEASES[-1]):
        return _since(RELEASES[-1].commit)
    others = ("tests/*/*.py", "console/tests/*.js", "src/*/Cargo.toml")
    paths = [path for pattern in others for path in ROOT.glob(pattern)]
    return c_files(".c", ".h") + [str(path.relative_to(ROOT)) for path in paths]


def steps_of(changed: list[str]) -> set[str]:
    wanted = {name for name in STEPS if any(file.startswith(f"tests/{name}/") for file in changed)}
    for pattern, steps in RULES.items():
        if any(re.fullmatch(pattern, file) for file in changed):
            wanted.update(steps)
    return wanted


def words_of(changed: list[str]) -> list[str]:
    """Of their names, and of the folders that they are in."""
    names = " ".join(f"{path.parent.name} {path.stem}" for path in map(Path, changed))
    return sorted(set(re.findall(r"[a-z0-9]+", names)) - {"test", "tests"})


def genuine_files(changed: list[str]) -> list[str]:
    """The changed files of cluster tests that have a test for nats-server too."""
    paths = [
        path for path in ROOT.glob("tests/cluster/*_tests.py") if "@test()" in path.read_text()
    ]
    return sorted(path.stem for path in paths if str(path.relative_to(ROOT)) in changed)


def select(context: Context) -> list[str]:
    """Steps that the change can have broken; context is told which tests to run first."""
    context.changed = files()
    context.first_words = words_of(context.changed)
    wanted = steps_of(context.changed)
    steps = [name for name in STEPS if name in wanted]
    print(f"{len(context.changed)} files have changed: {' '.join(steps)}", flush=True)
    return steps
