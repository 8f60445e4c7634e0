"""Streams go by the time of the cluster when the clock of one server is wrong."""

from lib.cluster.clocks import give_clock, set_clock
from lib.cluster.monitoring import gauges
from lib.cluster.read_replicas import KEY, until_current
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure
from lib.cluster.replicated import call, create, lead, publish
from lib.cluster.rig import Cluster, ask, store
from lib.server import until
from run import Skip, test

DAY_S = 24 * 3600


@test(only_ours=True)
def a_leader_with_a_wrong_clock_expires_nothing_and_says_so(context):
    if not context.layer:
        raise Skip("needs --layer")
    cluster = Cluster(context.binary, jetstream=True)
    leader = cluster["n1"]
    give_clock(leader, context.layer)
    with cluster:
        cluster.until_healthy()
        create(cluster, "S", max_age=DAY_S * 10**9)
        for days, restarts in ((0, False), (30, False), (-30, False), (30, True), (0, False)):
            set_clock(leader, days * DAY_S)
            if restarts:
                leader.kill()
                leader.start()
                lead(leader, "S")
            with leader.wire() as wire:
                publish(wire, "S.x")
                state = call(wire, "STREAM.INFO.S")["state"]
            assert state["messages"] == state["last_seq"], (days, state)
            until(lambda days=days: round(gauges(leader)["clock_skew_seconds"] / DAY_S) == days)
            cluster.until_healthy()
            until(lambda days=days: ("clock" in leader.get("/healthz").get("warning", "")) == bool(days))
        leader.until_logged("clock differs from the cluster's time")
        leader.until_logged("clock agrees with the cluster's time again")


@test(only_ours=True)
def an_only_voter_that_starts_alone_with_a_fast_clock_expires_nothing(context):
    if not context.layer:
        raise Skip("needs --layer")
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions:
        east, west = regions["east"][0], regions["west"][0]
        config = {"subjects": ["s"], "max_age": DAY_S * 10**9, "metadata": {KEY: "west"}}
        with east.wire() as wire:
            configure(wire, "CREATE", "S", 1, **config)
            store(wire, "s", "kept")
            until_current(wire, "S")
        west.kill()
        east.kill()
        give_clock(east, context.layer)
        set_clock(east, 30 * DAY_S)
        with east.start().wire() as wire:
            ask(wire, "STREAM.INFO.S", wanted=lambda info: "have not failed over" in str(info))
            assert not wire.request("s", "refused").data
            west.start()
            assert store(wire, "s", "more")["seq"] == 2
            assert ask(wire, "STREAM.INFO.S")["state"]["messages"] == 2
