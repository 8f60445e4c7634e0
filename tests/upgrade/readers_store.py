"""Stores of a super-cluster whose streams have read replicas on n4 and n5."""

import cluster_store
from lib.cluster.rig import ask, store
from regions_store import Regions


def read_replicas_of(wire, name):
    def are_current(info):
        return all(one["current"] for one in info.get("cluster", {}).get("read_replicas", [{"current": False}]))

    return [one["name"] for one in ask(wire, f"STREAM.INFO.{name}", wanted=are_current)["cluster"]["read_replicas"]]


def with_read_replicas(look):
    def run(wire):
        found = {name: read_replicas_of(wire, name) for name in ("SAVED", "LOGGED")}
        return {**look(wire), "read replicas": found}

    return run


def make(binary, folder, steps, look):
    def adding(step, name, voters):
        def run(wire):
            step(wire)
            cluster_store.create(wire, name, [name], voters, allow_direct=True, metadata={"holdwater.read_replicas": "C2,C3"})
            store(wire, name, "before the read replicas")
            read_replicas_of(wire, name)
            store(wire, name, "after them")

        return run

    steps = [adding(steps[0], "SAVED", 3), adding(steps[1], "LOGGED", 1)]
    return cluster_store.make(binary, folder, steps, with_read_replicas(look), cluster=Regions(binary))


def check(binary, fixture, look, differences):
    return cluster_store.check(binary, fixture, with_read_replicas(look), differences, Regions(binary))
