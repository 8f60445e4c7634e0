#!/usr/bin/env python3
"""Real servers in network namespaces suffer one fault after the other while clients work. In the
end all replicas must be equal, and hold what the clients were told.

  chaos.py --binary PATH --layer libfaults.so [--rounds N] [--servers 5 [--replicas 5]] [--seed N] [FAULT ...]
  chaos.py --binary PATH --layer libfaults.so --kill-leader-for SECONDS"""

import argparse
import itertools
import json
import subprocess
import sys
import time
import traceback
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from lib.network import INSIDE, enter_namespaces
from lib.results import Results, add_options
from lib.server import until
from nemesis import FAULTS, strike
from nodes import Node, Nodes
from workloads import Bucket, Clients, Ledger, Queue, header

NAME = "nothing acknowledged is lost"
KILL_EVERY_S = 5


def read_stream(wire, stream):
    messages = {}
    while True:
        inbox = wire.new_inbox()
        request = {"seq": max(messages, default=0) + 1, "batch": 500, "next_by_subj": ">"}
        wire.pub(f"$JS.API.DIRECT.GET.{stream}", json.dumps(request), inbox)
        while (message := wire.take(lambda op, inbox=inbox: getattr(op, "subject", "") == inbox)).data:
            messages[int(header(message, "Nats-Sequence"))] = header(message, "Nats-Subject"), message.data.decode()
        if message.headers.startswith("NATS/1.0 404"):
            return messages
        assert message.headers.startswith("NATS/1.0 204"), message


def read_replica(nodes, node, stream):
    nodes.lead(node, stream)
    with node.wire() as wire:
        return read_stream(wire, stream)


def verify(nodes, workload):
    stream = workload.config["name"]
    # Requests that clients gave up may still wait for a leader.
    nodes.ask(f"STREAM.UPDATE.{stream}", config_of(nodes, workload, subjects=[f"closed.{stream}"], deny_delete=True))
    first, *others = (read_replica(nodes, node, stream) for node in nodes.group(stream))
    for other in others:
        assert other == first, f"replicas of {stream} differ at {sorted(dict(first.items() ^ other.items()))}"
    workload.check(first)
    print(f"{stream}: {len(workload.acknowledged)} writes acknowledged, replicas equal", flush=True)


def config_of(nodes, workload, **changes):
    return {**workload.config, "num_replicas": nodes.replicas, "allow_direct": True, **changes}


def longest_wait(ledger, since):
    return max(b - a for a, b in itertools.pairwise(ledger.times[since:]))


def kill_leaders(nodes, ledger, work, seconds):
    """The leader of the ledger dies at a steady beat, and is started again when another one serves."""
    waits, began = [], time.monotonic()
    while time.monotonic() < began + seconds:
        victim, before = nodes.group(ledger.config["name"])[0], len(ledger.times) - 1
        victim.end(Node.kill)
        work()
        waits.append(longest_wait(ledger, before))
        nodes.heal()
        time.sleep(max(0, began + len(waits) * KILL_EVERY_S - time.monotonic()))
    waits.sort()
    median, p99 = waits[len(waits) // 2], waits[len(waits) * 99 // 100]
    print(f"{len(waits)} leaders killed; waits: median {median:.2f} s, p99 {p99:.2f} s, longest {waits[-1]:.2f} s")


def suffer(nodes, options):
    ledger, *_ = workloads = Ledger(), Queue(), Bucket()
    nodes.heal()
    for workload in workloads:
        nodes.ask("STREAM.CREATE." + workload.config["name"], config_of(nodes, workload))
    nodes.ask("CONSUMER.CREATE.QUEUE.worker", {"stream_name": "QUEUE", "config": Queue.consumer})
    clients = Clients(nodes, workloads, 1 / options.rate)

    def work(writes=options.writes):
        goals = {workload: len(workload.acknowledged) + writes for workload in workloads}

        def stalled():
            assert not clients.errors, clients.errors[0]
            for node in nodes:
                node.check_alive()
            return [each.config["name"] for each, goal in goals.items() if len(each.acknowledged) < goal]

        until(lambda: not stalled(), lambda: f"acknowledgements of {stalled()}")

    work()
    if options.kill_leader_for:
        kill_leaders(nodes, ledger, work, options.kill_leader_for)
    plan = (options.faults or ([] if options.kill_leader_for else list(FAULTS))) * options.rounds
    nodes.chance.shuffle(plan)
    for name in plan:
        groups = [nodes.group(workload.config["name"]) for workload in workloads]
        victim = nodes.chance.choice([groups[0][0], nodes.chance.choice(groups)[0], nodes.chance.choice(nodes)])
        print(f"{time.strftime('%T')} {name}, {victim.name}: ", end="", flush=True)
        before = len(ledger.times) - 1
        strike(name, nodes, victim, work)
        nodes.heal()
        work(3)
        print(f"longest wait for an acknowledgement {longest_wait(ledger, before):.2f} s", flush=True)
    clients.stop()
    for workload in workloads:
        verify(nodes, workload)
    for node, alarm in itertools.product(nodes, ("replicas differ", "snapshot does not fit")):
        assert alarm not in node.log_text(), f"{node.name}: {alarm}"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=lambda path: str(Path(path).absolute()))
    parser.add_argument("--layer", required=True, type=lambda path: str(Path(path).absolute()))
    parser.add_argument("--rounds", type=int, default=1, help="of each fault")
    parser.add_argument("--servers", type=int, default=3, choices=(3, 4, 5))
    parser.add_argument("--replicas", type=int, default=3, choices=(3, 5), help="with 5, faults hit two servers")
    parser.add_argument("--kill-leader-for", type=float, metavar="SECONDS", help=f"every {KILL_EVERY_S} s")
    parser.add_argument("--seed", type=int, default=1, help="of the order of faults and their victims")
    parser.add_argument("--rate", type=float, default=20, help="operations a second of each client")
    parser.add_argument("--writes", type=int, default=10, help="of each workload while a fault lasts")
    parser.add_argument(INSIDE, action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("faults", nargs="*", metavar="FAULT", help="all of: " + ", ".join(FAULTS))
    add_options(parser)
    options = parser.parse_args()
    if unknown := set(options.faults) - set(FAULTS):
        parser.error(f"no such fault: {unknown.pop()}")
    if options.replicas > options.servers:
        parser.error("more replicas than servers")
    if not options.inside:  # the namespaces reach no registry
        subprocess.run(["go", "mod", "download"], cwd=Path(__file__).with_name("linearizable"), check=True)
    obstacle = enter_namespaces()
    results = Results(options.results)
    if obstacle:
        results.skipped(NAME, obstacle)
        return results.end()
    servers = (Node(options.binary, options.layer, at + 1, options.seed + at) for at in range(options.servers))
    nodes = Nodes(servers, options.replicas, options.seed)
    try:
        suffer(nodes, options)
    except Exception:
        logs = "".join(f"--- {node.name}, kept in {node.dir}\n{node.log_text()[-1500:]}" for node in nodes)
        results.failed(NAME, traceback.format_exc() + logs)
    else:
        for node in nodes:
            node.close()
        results.passed(NAME)
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
