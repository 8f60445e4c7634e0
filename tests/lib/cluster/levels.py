"""Cluster levels, and clusters of several releases."""

import contextlib

from lib.cluster.rig import ACCOUNTS, Cluster, ask
from lib.server import until

OWN_LEVEL = 14


def pin(member, level, more=""):
    """For its next start or reload. None: no max_cluster_level. more: other options, each with its comma."""
    option = f"max_cluster_level: {level}" if level else ""
    member.store = lambda: f'jetstream {{ store_dir: "{member.dir}/store", {more} {option} }}\n'


def lift_pin(member):
    pin(member, None)
    member.reload()


def level_of(member):
    return member.get("/jsz").get("meta_cluster", {}).get("hw_level")


def until_level(members, level):
    until(lambda: all(level_of(m) == level for m in members), lambda: [level_of(m) for m in members])


def until_refused(members, name, level):
    line = f'"{name}" has level {level}, and the cluster has level {OWN_LEVEL}'
    for member in members:
        member.until_logged(line)


@contextlib.contextmanager
def mixed_cluster(binary, keepers, others, **options):
    """Servers j1, ... with JetStream and m1, ... without; all are in the routes of all."""
    cluster = Cluster(binary, 0, jetstream=True, conf=ACCOUNTS, **options)
    for at in range(keepers):
        cluster.add(f"j{at + 1}")
    for at in range(others):
        cluster.add(f"m{at + 1}").store = str
    for member in cluster:
        member.routes = [other.route for other in cluster]
    with cluster:
        with cluster["m1"].wire() as wire:
            ask(wire, "INFO")
        yield cluster
