#!/usr/bin/env python3
"""Runs the example programs (real clients), one after the other, against a server of ours, and
those about replicas against a cluster of three."""

import argparse
import contextlib
import os
import subprocess
import sys
import threading

from lib import processes
from lib.cluster.rig import Cluster
from lib.results import Results, add_options, is_chosen
from lib.server import Server

TOUR = "cli-tour.sh"
# One of them reserves 50 GiB, which is refused where less than that is three quarters of the free disk.
ROOM = "max_file_store: 100G\n"


def programs(examples):
    for folder in ("js", "js-v3", "py"):
        for name in sorted(os.listdir(os.path.join(examples, folder))):
            if not name.startswith("lib_"):
                yield f"{folder}/{name}"


def run(options, name, env):
    """(outcome, what it said)"""
    words = [os.path.join(options.examples, TOUR)]
    if name != TOUR:
        words = [os.path.join(options.examples, "run-all.sh"), name]
    done = subprocess.run(["bash", *words], env=env, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode == 0:
        return "passed", ""
    return "skipped" if "0 passed, 0 failed, 1 skipped" in done.stdout else "failed", done.stdout


def run_all(options, names, servers, results):
    env = dict(os.environ, EXAMPLES_HOME=options.home, EXAMPLES_SLACK="1000", NATS_CLUSTER=str(int(len(servers) > 1)))
    if options.cli:
        env["NATS_CLI"] = options.cli
    for name in names:
        env.update(NATS_URL=",".join(server.url for server in servers), NATS_MONITOR=servers[0].monitor)
        with killing_leaders(servers, options.kill if len(servers) > 1 else None):
            results.add(name, *run(options, name, env))
        processes.check()


@contextlib.contextmanager
def killing_leaders(members, seconds):
    is_over = threading.Event()

    def kill():
        while not is_over.wait(seconds):
            leader = max(members, key=lambda member: member.get("/jsz?raft=1").get("streams_leader", 0))
            leader.kill()
            leader.start()
            leader.cluster.until_healthy()

    (killer := threading.Thread(target=kill)).start()
    try:
        yield
    finally:
        is_over.set()
        killer.join()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--examples", required=True)
    parser.add_argument("--home", required=True)
    parser.add_argument("--cli")
    parser.add_argument("--cluster", action="store_true", help="all of them against the cluster")
    parser.add_argument("--kill", type=float, metavar="SECONDS", help="so often its busiest leader is killed")
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    results = Results(options.results)
    names = [name for name in [*programs(options.examples), *([TOUR] if options.cli else [])] if is_chosen(options, name)]
    clustered = [name for name in names if options.cluster or "replicas" in name]
    with Server(options.binary, monitor=True, jetstream=ROOM) as server:
        run_all(options, [name for name in names if name not in clustered], [server], results)
    if clustered:
        with Cluster(options.binary, jetstream=True, room=ROOM) as cluster:
            cluster.until_healthy()
            run_all(options, clustered, list(cluster), results)
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
