#!/usr/bin/env python3
"""Runs the commands of docs/operations/containers.md in a real Docker and a real Kubernetes, which have no route out.

A journey is a list of steps that build on each other. The first step that fails ends the run."""

import argparse
import os
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path

sys.path.insert(1, str(Path(__file__).resolve().parents[1]))
import node
import packages
import sandbox
import volumes
import with_chart
import with_docker
import with_mistakes
import with_old_values
from lib.certs import Certs
from lib.results import Results
from manual import Manual
from setting import Setting

JOURNEYS = {
    "compose": with_docker.STEPS,
    "chart": with_chart.STEPS,
    "shapes": with_chart.OTHER_SHAPES,
    "mistakes": with_mistakes.STEPS,
    "old-values": with_old_values.STEPS,
}
NO_COMMANDS = [("Memory", 0), ("Compose", 1)]  # these blocks are lines of files
EVIDENCE = """set +e; docker ps -a; for id in $(docker ps -aq); do docker logs --tail=20 $id; done
kubectl get pods,pvc -o wide; kubectl get events --sort-by=lastTimestamp | tail -n 30
for pod in $(kubectl get pods -o name); do echo "== $pod"; kubectl logs --all-containers --tail=40 $pod; done"""


def the_image_builds_and_runs(at: Setting, flag: str) -> None:
    """The compiling stage needs the network, so the flag replaces it. The server runs in the background."""
    at.manual.prelude = f"""docker() {{ case $1 in
        build) command docker "$@" {flag} ;;
        run) command docker run --detach --name=trial "${{@:2}}" ;;
    esac; }}"""
    at.manual.follow("Containers")
    at.manual.prelude = ""
    at.box.until("docker inspect --format '{{.State.Health.Status}}' trial | grep -x healthy")
    assert "Status: ok" in at.box.run("docker exec trial holdwater status; docker stop trial; docker rm trial")
    at.manual.follow("Kubernetes", 0)


def each_command_of_the_page_has_run(at: Setting) -> None:
    assert at.manual.left_out() == NO_COMMANDS, at.manual.left_out()


def passes(results: Results, at: Setting, steps: Sequence[Callable[[Setting], None]]) -> bool:
    at.written.clear()
    for step in steps:
        name, began = getattr(step, "func", step).__name__.replace("_", " "), time.monotonic()
        try:
            step(at)
        except Exception:
            results.add(name, "failed", traceback.format_exc(), at.box.attempt(f"exec 2>&1; {EVIDENCE}").stdout)
            return False
        results.passed(name)
        print(f"passed in {time.monotonic() - began:.0f} s: {name}", flush=True)
    return True


def travel(results: Results, server: Path, names: list[str]) -> None:
    root, base, programs = packages.node(), packages.base_image(), packages.programs()
    with sandbox.sandbox(root) as box, tempfile.TemporaryDirectory() as folder:
        at = Setting(box, Manual(box, "docs/operations/containers.md"), Certs(folder))
        node.start_docker(box)
        first = partial(the_image_builds_and_runs, flag=node.prepare_build(box, server, base))
        if not passes(results, at, [first, *(JOURNEYS["compose"] if "compose" in names else ())]) or names == ["compose"]:
            return
        node.start_kubernetes(box, programs)
        with volumes.provisioner(box):
            if all(passes(results, at, JOURNEYS[name]) for name in names if name != "compose") and set(names) == set(JOURNEYS):
                passes(results, at, [each_command_of_the_page_has_run])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("journeys", nargs="*", choices=JOURNEYS, help="all by default")
    parser.add_argument("--binary", type=Path, required=True, help="the server, with its other programs beside it")
    parser.add_argument("--results", metavar="FILE", help="keep what became of each step there")
    options = parser.parse_args()
    os.umask(0o022)
    results = Results(options.results)
    if reason := sandbox.obstacle():
        results.skipped("the sandbox", reason)
    else:
        travel(results, options.binary.absolute(), options.journeys or list(JOURNEYS))
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
