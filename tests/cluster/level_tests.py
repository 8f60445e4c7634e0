"""A cluster commits a level before it uses it, unless a server holds it back; then it refuses servers
below it. A server with max_cluster_level stands in for one of an earlier release."""

import os
import shutil

from lib.cluster.disks import blobs_of, until_blobs
from lib.cluster.levels import OWN_LEVEL, level_of, lift_pin, pin, until_level, until_refused
from lib.cluster.replicas import configure, create_filled, messages_of, until_on
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster
from run import test

TRANSACTION = {"ops": [{"stream": "S", "subject": "S", "text": "together"}]}


def pinned_cluster(binary):
    """n2 holds it at level 7."""
    cluster = Cluster(binary, jetstream=True, conf=ACCOUNTS)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    pin(cluster["n2"], 7)
    return cluster


@test(only_ours=True)
def one_server_pins_the_level_until_a_reload_lifts_it(context):
    with pinned_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        pinned, payload = cluster["n2"], os.urandom(40_000)
        cluster.until_healthy()
        configure(wire, "CREATE", "S", 3)
        for _ in range(2):
            assert b'"seq"' in wire.request("S", payload).data
        until_level(cluster, 7)
        for member in cluster:
            with member.wire() as other:
                error = other.api("HW.TXN", TRANSACTION)["error"]
            assert error["description"].endswith("max_cluster_level, on: n2"), error
        pinned.stop()  # it counts while it is away
        for member in cluster.running():
            member.until_at_rest()
            assert (level_of(member), blobs_of(member)) == (7, (0, 0))
        pinned.start()
        lift_pin(pinned)
        until_level(cluster, OWN_LEVEL)
        ask(wire, "HW.TXN", TRANSACTION)
        until_blobs(cluster, 2, 1)


@test(only_ours=True)
def a_committed_level_survives_restarts_and_a_late_pin(context):
    with healthy_cluster(context.binary) as cluster:
        until_level(cluster, OWN_LEVEL)
        first = cluster["n1"]
        for member in cluster:
            member.kill()
        pin(first, 7)
        for _ in ("from the log", "from a checkpoint"):
            first.stop()
            first.start()
            assert level_of(first) == OWN_LEVEL
        first.until_logged("max_cluster_level has no effect")
        cluster["n2"].start()
        cluster["n3"].start()
        cluster.until_healthy()


@test(only_ours=True)
def a_server_below_the_level_does_not_join(context):
    with healthy_cluster(context.binary) as cluster:
        members = list(cluster)
        until_level(members, OWN_LEVEL)
        late = cluster.add("n4")
        pin(late, 7)
        late.start()
        until_refused(members, "n4", 7)
        assert all(member.get("/jsz")["meta_cluster"]["cluster_size"] == 3 for member in members)
        lift_pin(late)
        until_level([late], OWN_LEVEL)


@test(only_ours=True)
def a_member_that_returns_below_the_level_is_not_heard(context):
    with pinned_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        late, others = cluster["n2"], [cluster["n1"], cluster["n3"]]
        cluster.until_healthy()
        messages = create_filled(wire, "S", 3)
        until_on(wire, "S", 3)
        late.stop()
        shutil.copytree(f"{late.dir}/store", f"{late.dir}/earlier")
        pin(late, None)
        late.start()
        until_level(cluster, OWN_LEVEL)
        late.stop()
        shutil.rmtree(f"{late.dir}/store")
        os.rename(f"{late.dir}/earlier", f"{late.dir}/store")
        pin(late, 7)
        late.start()
        until_refused(others, "n2", 7)

        def is_offline(info):
            return any(peer["name"] == "n2" and peer.get("offline") for peer in info.get("cluster", {}).get("replicas", []))

        ask(wire, "STREAM.INFO.S", wanted=is_offline)
        assert late.health()[0] == 503
        lift_pin(late)
        cluster.until_healthy()
        until_on(wire, "S", 3)
        assert messages_of(wire, "S") == messages
