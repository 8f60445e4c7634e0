"""What a cluster moves by itself: replicas of dead and evacuated servers, read replicas, leaders."""

import re
from collections import Counter

from lib.cluster.disks import fill, refusal, until_counted
from lib.cluster.monitoring import groups
from lib.cluster.read_replicas import IN_WEST, until_current
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import (
    administer,
    as_operator,
    configure,
    create_filled,
    lead_catalog_from,
    lead_from,
    messages_of,
    peers_of,
    until_meta,
    until_on,
    writing,
)
from lib.cluster.rig import SYSTEM, ask, healthy_cluster
from lib.server import until
from run import test


def until_empty(wire, *names):
    def peers():
        return [peers_of(info) for info in groups(wire).values()]

    until(lambda: all(each and not set(each) & set(names) for each in peers()), peers)


@test(only_ours=True)
def evacuated_servers_stay_empty_until_that_is_undone(context):
    with healthy_cluster(context.binary, 5) as cluster:
        with cluster["n5"].wire() as wire:
            streams = {f"S{at}": create_filled(wire, f"S{at}", 3 if at < 4 else 1) for at in range(9)}
            for evacuated in ["n1"], ["n1", "n2"]:
                administer(cluster["n5"], "SERVER.EVACUATE", {"peer": evacuated[-1]})
                until_empty(wire, *evacuated)
        for member in cluster:
            member.stop()
        for member in cluster:
            member.start()
        cluster.until_healthy()
        with cluster["n5"].wire() as wire:
            configure(wire, "CREATE", "NEW", 3)
            assert until_on(wire, "NEW", 3) == ["n3", "n4", "n5"]
            assert "peer evacuated" in refusal(wire, "STREAM.CREATE.X", {"name": "X", "placement": {"tags": ["on:n1"]}})
            administer(cluster["n5"], "SERVER.EVACUATE", {"peer": "n3"})
            assert cluster["n5"].health("?js-settled=true")[0] == 503
            administer(cluster["n5"], "SERVER.EVACUATE", {"peer": "n1", "undo": True})
            until_empty(wire, "n2", "n3")
            assert until_on(wire, "NEW", 3) == ["n1", "n4", "n5"]
            assert {name: messages_of(wire, name) for name in streams} == streams


@test(only_ours=True)
def an_evacuated_server_hands_over_the_meta_leadership(context):
    with healthy_cluster(context.binary) as cluster:
        lead_catalog_from(cluster["n1"])
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n1"})
        until(lambda: cluster["n1"].get("/jsz")["meta_cluster"].get("leader") in ("n2", "n3"), "another meta leader")


@test(only_ours=True)
def a_cluster_at_level_10_evacuates_as_that_release_did(context):
    with healthy_cluster(context.binary, room="max_cluster_level: 10") as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n2"})
        until_on(wire, "S", "n1 n3")
        with cluster["n1"].wire(**SYSTEM) as system:
            assert "level 11" in refusal(system, "SERVER.EVACUATE", {"peer": "n2", "undo": True})
        configure(wire, "UPDATE", "S", 3)
        until_on(wire, "S", "n1 n2 n3")


@test(only_ours=True)
def a_replacement_with_a_new_name_gets_the_replicas_of_a_dead_server(context):
    with healthy_cluster(context.binary, room="heal_after: off") as cluster, cluster["n1"].wire() as wire:
        messages, only = create_filled(wire, "S", 3), create_filled(wire, "ONLY", 1, ["on:n3"])
        configure(wire, "UPDATE", "ONLY", 1)
        cluster["n3"].kill()
        cluster.add("n4").start()
        until_meta(cluster["n1"], 4, 3)
        assert not any("replica moves" in member.log_text() for member in cluster)
        cluster.room = "heal_after: 15m"
        cluster["n1"].reload()
        cluster["n1"].until_logged("heal_after needs a duration in quotes")
        cluster.room = 'heal_after: "2s"'
        with writing(cluster["n1"], "S", messages):
            for member in cluster.running():
                member.reload()
            until_on(wire, "S", "n1 n2 n4")
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n3"})
        until_meta(cluster["n1"], 4, 3)
        assert "offline" in refusal(wire, "STREAM.INFO.ONLY", None)
        cluster["n3"].start()
        until_empty(wire, "n3")
        until(lambda: cluster["n3"].get("/jsz")["streams"] == 0, "n3 drops its replicas")
        assert messages_of(wire, "ONLY") == only
        lead_from(wire, "S", "n4")
        assert messages_of(wire, "S") == messages


@test(only_ours=True)
def three_replicas_are_granted_beside_a_server_that_nobody_has_heard(context):
    with healthy_cluster(context.binary) as cluster:
        for member in cluster:
            member.stop()
        cluster["n1"].start(), cluster["n2"].start()
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "NEW", 3)
            create_filled(wire, "SCALED", 1), configure(wire, "UPDATE", "SCALED", 3)
            assert "no suitable peers" in refusal(wire, "STREAM.CREATE.X", {"name": "X", "num_replicas": 4})
            cluster["n3"].start()
            for name in "NEW", "SCALED":
                until_on(wire, name, "n1 n2 n3")
                assert messages_of(wire, name) == messages


@test(only_ours=True)
def new_streams_avoid_a_full_server(context):
    with healthy_cluster(context.binary, room="max_file: 2MB") as cluster, cluster["n1"].wire() as wire:
        full = cluster["n1"]
        full.reload(more=full.more.replace("on:n1", "n1"))
        configure(wire, "CREATE", "BIG", 1, ["n1"])
        fill(wire, "BIG", 1000)
        until_counted(full, 1000)
        leaders = Counter(configure(wire, "CREATE", f"S{at}", 1)["cluster"]["leader"] for at in range(10))
        assert leaders == {"n2": 5, "n3": 5}


@test(only_ours=True)
def leaders_even_out_after_a_restart(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:

        def leaders():
            return Counter(info["cluster"].get("leader") for info in groups(wire).values())

        for at in range(12):
            configure(wire, "CREATE", f"S{at}", 3)
        cluster["n1"].stop()
        until(lambda: set(leaders()) == {"n2", "n3"}, leaders)
        cluster["n1"].start()
        until(lambda: leaders() == {"n1": 4, "n2": 4, "n3": 4}, leaders)


@test(only_ours=True)
def read_replicas_spread_when_a_server_arrives(context):
    """The link is so slow that the meta leader plans again before its moves are committed."""
    with SuperCluster(context, {"east": 1, "west": 2}, jetstream=True, rtt_s=0.2) as regions, regions["east"][0].wire() as wire:

        def readers():
            return Counter(until_current(wire, name) for name in "ABCD")

        regions.until_healthy()
        regions["west"][1].stop()
        for name in "ABCD":
            create_filled(wire, name, 1, **IN_WEST)
        assert readers() == {"west-1": 4}
        lead_catalog_from(regions["east"][0])
        regions["west"][1].start()
        until(lambda: readers() == {"west-1": 2, "west-2": 2}, readers)
        moved = {name for server in regions for name in re.findall(r"stream=(\w) .* reason=spread", server.log_text())}
        assert len(moved) == 2
        former = until_current(wire, "A")
        ask(wire, "STREAM.PEER.EVACUATE.A", {"peer": former})
        until(lambda: until_current(wire, "A") != former and readers()[former] == 2, readers)


@test(only_ours=True)
def a_planned_failover_is_done_when_the_old_region_has_a_copy(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions, regions["east"][0].wire() as wire:
        east, west = regions
        regions.until_healthy()
        messages = create_filled(wire, "S", 1, **IN_WEST)
        until_current(wire, "S")
        administer(west, "SERVER.EVACUATE", {"peer": east.name})

        def lacks_its_copy(answer):
            assert "done" not in [stream["state"] for stream in answer.get("streams", [])]
            return "no read replica in east yet: the servers there are evacuated" in str(answer)

        with west.wire(**SYSTEM) as system:
            ask(system, "META.FAILOVER", {"from": "east", "to": "west", "action": "move"}, lacks_its_copy)
        administer(west, "SERVER.EVACUATE", {"peer": east.name, "undo": True})
        assert "Done" in as_operator(west, "failover", "--from", "east", "--to", "west")
        west.kill()
        as_operator(east, "failover", "--from", "west", "--to", "east", "--force")
        assert messages_of(wire, "S") == messages
