"""Stores of a super-cluster that has lost two clusters in forced failovers to C1: C2 before the
checkpoints, and C3 behind them. Their stores are kept too, so a check is also their return."""

import cluster_store
from lib.cluster.replicas import as_operator
from lib.cluster.rig import ask, store
from lib.server import until
from regions_store import Regions, with_clusters

SYSTEM_ACCOUNT = 'accounts { "$SYS" { users: [{user: sys, password: sys}] } }\n'


def new_regions(binary):
    cluster = Regions(binary)
    for member in cluster:
        member.more += SYSTEM_ACCOUNT
    return cluster


def lose(cluster, name):
    """Its cluster has two streams that share a transaction."""
    member, streams = cluster[name], (f"A_{name}", f"B_{name}")
    transaction = {"ops": [{"stream": stream, "subject": stream, "text": "shared"} for stream in streams]}
    with member.wire() as wire:
        for stream in streams:
            cluster_store.create(wire, stream, [stream], 1, metadata={"holdwater.read_replicas": "C1"})
        ask(wire, "HW.TXN", transaction)
        for stream in streams:
            ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info: any(one["current"] and not one["lag"] for one in info.get("cluster", {}).get("read_replicas", [])))
    member.kill()
    until(lambda: f"{member.cluster_name} cannot be reached" in str(cluster["n1"].health("?details=true")), "the loss")
    as_operator(cluster["n1"], "failover", "--from", member.cluster_name, "--to", "C1", "--force")
    with cluster["n1"].wire() as wire:
        ask(wire, "HW.TXN", transaction)
        store(wire, streams[0], "later")
    member.start = lambda: member


def make(binary, folder, steps, look):
    cluster = new_regions(binary)

    def then_lose(step, name):
        return lambda wire: (step(wire), lose(cluster, name))

    return cluster_store.make(binary, folder, [then_lose(steps[0], "n4"), then_lose(steps[1], "n5")], with_clusters(look), cluster=cluster)


def check(binary, fixture, look, differences):
    cluster = new_regions(binary)

    def look_when_all_are_back(wire):
        cluster.until_healthy()
        return with_clusters(look)(wire)

    return cluster_store.check(binary, fixture, look_when_all_are_back, differences, cluster)
