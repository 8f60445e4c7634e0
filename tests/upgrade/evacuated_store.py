"""Stores of a cluster with evacuated servers. The checkpoints have n1 and n2 as evacuated. Behind
them the log evacuates n3, and takes that back for n1."""

from pathlib import Path

import cluster_store
from lib.cluster.replicas import administer, configure, until_on
from lib.cluster.rig import Cluster

SYSTEM_ONLY = "accounts { $SYS { users: [{user: sys, password: sys}] } }\n"


def new_cluster(binary, name):
    return Cluster(binary, jetstream=True, conf=SYSTEM_ONLY, room='key: "upgrade"' if "-key-" in name else "")


def make(name, binary, folder, steps, look):
    cluster = new_cluster(binary, name)

    def evacuate(peer, undo=False):
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": peer, "undo": undo})

    def fill(wire):
        steps[0](wire)
        evacuate("n1"), evacuate("n2")
        until_on(wire, "ONE", "n3")

    def go_on(wire):
        evacuate("n3"), evacuate("n1", undo=True)
        until_on(wire, "ONE", "n1")
        steps[1](wire)

    answers = cluster_store.make(binary, folder, [fill, go_on], look, cluster=cluster)
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued
        witness.unlink()
    return answers


def check(binary, fixture, look, differences):
    cluster = new_cluster(binary, Path(fixture).name)

    def only_n1_gets_streams():
        servers = administer(cluster["n1"], "META.BALANCE.PLAN")["servers"]
        assert {server["name"] for server in servers if server.get("evacuated")} == {"n2", "n3"}, servers
        with cluster["n2"].wire() as wire:
            assert configure(wire, "CREATE", "NEW", 1)["cluster"]["leader"] == "n1"

    return cluster_store.check(binary, fixture, look, differences, cluster, only_n1_gets_streams)
