"""Stores of a cluster that has committed level 12. n3 has that in its checkpoint, and the others in
the log behind theirs."""

from pathlib import Path

import cluster_store
from lib.cluster.levels import level_of, pin, until_level
from lib.cluster.rig import Cluster
from lib.server import until

LEVEL = 12


def pin_all(cluster, name, level):
    for member in cluster:
        pin(member, level, 'key: "upgrade",' if "-key-" in name else "")
    return cluster


def make(name, binary, folder, steps, look):
    cluster = pin_all(Cluster(binary, jetstream=True), name, LEVEL - 1)

    def go_on(wire):
        for member in pin_all(cluster, name, LEVEL):
            member.reload()
        until_level(cluster, LEVEL)
        steps[1](wire)
        cluster["n3"].stop()
        until(lambda: cluster_store.is_led(wire), "the streams have leaders")

    answers = cluster_store.make(binary, folder, [steps[0], go_on], look, cluster=cluster)
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued
        witness.unlink()
    return answers


def check(binary, fixture, look, differences):
    """The pin keeps the cluster from committing the level anew."""
    cluster = pin_all(Cluster(binary, jetstream=True), Path(fixture).name, LEVEL - 1)

    def has_its_level():
        assert [level_of(member) for member in cluster] == [LEVEL] * 3

    return cluster_store.check(binary, fixture, look, differences, cluster, has_its_level)
