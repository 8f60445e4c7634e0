"""Stores of a super-cluster: n1 to n3 are the cluster C1, n4 founds with them as C2, and n5 joins
later as C3."""

import json

import cluster_store
from lib.cluster.rig import Cluster, hold_port
from lib.server import until


class Regions(Cluster):
    def __init__(self, binary):
        super().__init__(binary, jetstream=True)
        self.add("n4", cluster_name="C2", routes=[])
        self.add("n5", cluster_name="C3", routes=[])
        urls = {}
        for member in self:
            member.held.append(hold_port())
            urls[member.name] = f"127.0.0.1:{member.held[-1].getsockname()[1]}"
        named = json.dumps([{"name": "C1", "url": f"nats://{urls['n1']}"}, {"name": "C2", "url": f"nats://{urls['n4']}"}])
        for member in self:
            member.more += f'gateway {{ name: {member.cluster_name}, listen: "{urls[member.name]}", gateways: {named} }}\n'

    def until_whole(self, members=None):
        self.until_healthy()


def with_clusters(look):
    """Adds the cluster of each stream to the answers."""

    def run(wire):
        return {name: {**found, "cluster": wire.api(f"STREAM.INFO.{name}")["cluster"]["name"]} for name, found in look(wire).items()}

    return run


def make(binary, folder, steps, look):
    """As cluster_store.make. A client of C2 creates a stream before the checkpoints, and one of C3
    behind them."""
    cluster = Regions(binary)
    late = cluster.members.pop("n5")

    def create_through(member, name):
        with member.wire() as wire:
            cluster_store.create(wire, name, [name], 1)

    def first(wire):
        steps[0](wire)
        create_through(cluster["n4"], "SAVED")

    def second(wire):
        cluster.members["n5"] = late
        late.start()
        cluster.until_healthy()
        create_through(late, "LOGGED")
        steps[1](wire)

    return cluster_store.make(binary, folder, [first, second], with_clusters(look), cluster=cluster)


def check(binary, fixture, look, differences):
    cluster = Regions(binary)

    def look_when_all_serve(wire):
        until(lambda: all(cluster_store.is_done(wire, f"STREAM.INFO.{name}") for name in ("SAVED", "LOGGED")), "the far streams")
        return with_clusters(look)(wire)

    return cluster_store.check(binary, fixture, look_when_all_serve, differences, cluster)
