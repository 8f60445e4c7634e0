#!/usr/bin/env python3
"""Lives the life of a cluster for each seed: upgrades, kills, full volumes, bad sectors, new disks,
new keys and restores, while clients work. README.md in this folder describes it."""

import argparse
import contextlib
import functools
import json
import os
import shutil
import sys
import tempfile
import traceback
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib import processes, runner
from lib.network import INSIDE, enter_namespaces, isolate
from life import volume
from life.events import EVENTS
from life.life import Life
from life.plan import FIXED, SETTINGS, plan_of, spell
from life.releases import CURRENT, RELEASES, STOPOVER, has, is_before


def live(options, plan, obstacle):
    binaries = {name: os.path.abspath(path) for name, path in (*options.release, (CURRENT, options.binary))}
    first = plan.settings.release
    needed = [first] if plan.settings.servers == 1 or has(first, "links to the current release") else [first, STOPOVER]
    missing = [release for release in needed if release not in binaries]
    if obstacle or missing:
        raise runner.Skip(obstacle or f"no server of release {missing[0]}")
    isolate()
    folder = tempfile.mkdtemp(prefix=f"hw-life-{plan.seed}-")
    life = Life(plan, binaries, options.layer, options.cli, folder, options.verbose)
    try:
        life.tell(spell(vars(plan.settings)))
        life.begin()
        for at, (name, choices) in enumerate(plan.steps):
            if at not in options.without:
                life.tell(f"{at} {name} {spell(choices)}")
                life.chance.seed(f"{plan.seed} {at}")
                life.may_have_lost |= EVENTS[name].may_lose
                EVENTS[name].happen(life, **choices)
                life.check()
        life.end()
    except Exception:
        failure = traceback.format_exc()
        life.keep(options.keep)
    else:
        failure = None
        shutil.rmtree(folder)
    for node in list(life.site.hosts):
        with contextlib.suppress(processes.ProcessFault):  # the runner reports it
            node.close()
    assert not failure, "\n".join((f"the logs are in {folder}", *life.story, failure))


def pair(text):
    name, value = text.split("=", 1)
    return name, value


def setting(text):
    name, value = pair(text)
    if name not in (*SETTINGS, "release"):
        raise ValueError(name)
    with contextlib.suppress(ValueError):
        value = json.loads(value.lower().replace("none", "null"))
    return name, value


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary")
    parser.add_argument("--release", action="append", default=[], type=pair, metavar="NAME=PATH", help="a released server")
    parser.add_argument("--layer", type=os.path.abspath, default=str(ROOT / "build-dev/tests/faults/libfaults.so"), help="for read errors")
    parser.add_argument("--cli", default=ROOT / ".deps/nats", help="the nats tool")
    parser.add_argument("--seed", action="append", default=[], type=int, help="may be repeated")
    parser.add_argument("--lives", type=int, default=1, help="so many seeds in a row from each --seed")
    parser.add_argument("--fixed", action="store_true", help="the lives that need no seed")
    parser.add_argument("--since", choices=RELEASES, default=RELEASES[0], help="no life begins with an older release")
    parser.add_argument("--events", type=int, default=7, help="in each life, besides the upgrade")
    parser.add_argument("--plan", action="store_true", help="print the plans, and run nothing")
    parser.add_argument("--set", action="append", default=[], type=setting, metavar="NAME=VALUE", help="instead of the seed's choice")
    parser.add_argument("--without", nargs="+", default=[], type=int, metavar="N", help="leave out the events with these numbers")
    parser.add_argument("--keep", action="store_true", help="after a failure keep stores and backups, not only logs")
    parser.add_argument("--verbose", action="store_true", help="print each event as it happens")
    parser.add_argument(INSIDE, action="store_true", help=argparse.SUPPRESS)
    options = runner.parse(parser, jobs=1)
    seeds = [first + at for first in options.seed for at in range(options.lives)]
    plans = {f"life {seed}": plan_of(seed, options.events, dict(options.set), options.since) for seed in seeds}
    plans |= {name: plan for name, plan in FIXED.items() if options.fixed and not is_before(plan.settings.release, options.since)}
    if not plans or not (options.plan or options.binary):
        parser.error("give --seed or --fixed, and --binary or --plan")
    if options.plan:
        print("\n".join(f"{name}: {plan}" for name, plan in plans.items()))
        return 0
    obstacle = enter_namespaces() or volume.obstacle()
    for name, plan in plans.items():
        runner.add(name, functools.partial(live, plan=plan, obstacle=obstacle))
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
