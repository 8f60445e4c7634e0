"""The replicas of a stream change while it serves: scaling, moves, peers and servers that go."""

import signal

from lib.cluster.commands import until_pulls_arrive
from lib.cluster.replicas import administer, configure, create_filled, error_of, lead_catalog_from, lead_from, messages_of, until_meta, until_on, writing
from lib.cluster.rig import SYSTEM, Cluster, ask, healthy_cluster, store
from lib.cluster.streams import add_consumer
from lib.server import until
from run import test


def consume(wire, name):
    """The next message of consumer C, acknowledged."""
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{name}.C", "1", wire.new_inbox())
    message = wire.take(lambda op: getattr(op, "subject", None) == name)
    wire.request(message.reply, "+ACK")
    return message.data.decode()


def restart(cluster, end):
    for member in cluster:
        getattr(member, end)()
    for member in cluster:
        member.start()
    cluster.until_healthy()


@test(only_ours=True)
def streams_scale_from_1_to_3_to_5_to_1_while_they_serve(context):
    kinds = ("file", "memory")
    with healthy_cluster(context.binary, 5) as cluster, cluster["n1"].wire() as wire:
        messages = {kind: create_filled(wire, kind, 1, storage=kind) for kind in kinds}
        first = {kind: until_on(wire, kind, 1)[0] for kind in kinds}
        for kind in kinds:
            add_consumer(wire, kind)
            assert consume(wire, kind) == "first 0"
        with writing(cluster["n2"], "file", messages["file"]), writing(cluster["n3"], "memory", messages["memory"]):
            for replicas in (3, 5, 1):
                for kind in kinds:
                    answer = configure(wire, "UPDATE", kind, replicas, storage=kind)
                    assert answer["config"]["num_replicas"] == replicas
                for kind in kinds:
                    peers = until_on(wire, kind, replicas)
                    if replicas == 5:  # so that the one that stays is one that was filled
                        lead_from(wire, kind, next(p for p in peers if p != first[kind]))
        for kind in kinds:
            assert messages_of(wire, kind) == messages[kind]
            assert consume(wire, kind) == "first 1"
        assert sum(member.get("/jsz")["streams"] for member in cluster) == 2


@test(only_ours=True)
def a_stream_that_moved_away_and_back_survives_restarts(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n3"].wire() as wire:
            messages = create_filled(wire, "S", 1, ["on:n1"])
            messages.append("large " * 10000)  # stored as a blob
            wire.request("S", messages[-1])
            with writing(cluster["n3"], "S", messages):
                for server in ("n2", "n1"):
                    configure(wire, "UPDATE", "S", 1, [f"on:{server}"])
                    until_on(wire, "S", server)
        for end in ("kill", "stop"):
            restart(cluster, end)
            with cluster["n2"].wire() as wire:
                store(wire, "S", end)
                messages.append(end)
                assert messages_of(wire, "S") == messages
            assert [member.get("/jsz")["streams"] for member in cluster] == [1, 0, 0]


@test(only_ours=True)
def a_move_that_cannot_end_is_shown_and_cancelled(context):
    with healthy_cluster(context.binary) as cluster:
        names = [m.name for m in cluster]
        names.remove(here := cluster["n1"].get("/jsz")["meta_cluster"]["leader"])
        there = names[0]
        with cluster[here].wire() as wire:
            messages = create_filled(wire, "S", 1, [f"on:{here}"])
            cluster[there].signal(signal.SIGSTOP)
            try:
                configure(wire, "UPDATE", "S", 1, [f"on:{there}"])
                info = ask(wire, "STREAM.INFO.S", wanted=lambda i: "replicas" in i.get("cluster", {}))
                desired = info["cluster"]["desired"]
                assert [peer["name"] for peer in desired["replicas"]] == [there]
                assert desired["origin"] == {"replicas": 1, "placement": {"tags": [f"on:{here}"]}}
                assert error_of(wire, "ACCOUNT.STREAM.MOVE.A.S") == 10124
                assert error_of(wire, "STREAM.UPDATE.S", {**info["config"], "num_replicas": 2}) == 10124
                answer = ask(wire, "STREAM.CANCEL_MOVE.S")
                assert answer["config"]["placement"] == {"tags": [f"on:{here}"]}
                until_on(wire, "S", here)
            finally:
                cluster[there].signal(signal.SIGCONT)
            assert messages_of(wire, "S") == messages


@test()
def changes_of_replicas_that_cannot_be_are_refused(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, max_bytes=600 << 20)
        add_consumer(wire, "S")
        for subject, body, code in (
            ("STREAM.CREATE.T", {"name": "T", "max_bytes": 2 << 30}, 10005),
            ("STREAM.UPDATE.S", {"name": "S", "num_replicas": 5}, 10005),
            ("STREAM.UPDATE.S", {"name": "S", "placement": {"tags": ["on:n1"]}}, 10123),
            ("STREAM.CANCEL_MOVE.S", None, 10129),
            ("STREAM.PEER.REMOVE.S", None, 10003),
            ("STREAM.PEER.REMOVE.T", {"peer": "n2"}, 10059),
            ("STREAM.PEER.REMOVE.S", {"peer": "zz"}, 10040),
            ("STREAM.PEER.REMOVE.S", {"peer": "n2"}, 10075),
            ("STREAM.PEER.EVACUATE.S", {"peer": "44jzkV9D"}, 10075),
            ("CONSUMER.PEER.REMOVE.S.C", {"peer": "n2"}, 10075),
            ("CONSUMER.PEER.REMOVE.S.C", {"peer": "zz"}, 10040),
            ("CONSUMER.PEER.EVACUATE.S.D", {"peer": "n2"}, 10014),
        ):
            assert error_of(wire, subject, body) == code, (subject, body)
        with cluster["n2"].wire(**SYSTEM) as system:
            for subject, body, code in (
                ("ACCOUNT.STREAM.MOVE.A.S", {}, 10005),
                ("ACCOUNT.STREAM.MOVE.A.S", {"server": "zz"}, 10044),
                ("ACCOUNT.STREAM.MOVE.B.S", {}, 10035),
                ("ACCOUNT.STREAM.CANCEL_MOVE.A.S", None, 10129),
                ("SERVER.REMOVE", {"peer": "zz"}, 10044),
                ("SERVER.EVACUATE", None, 10003),
                ("META.RESCUE", {"quorum_needed": 1}, 10224),
            ):
                assert error_of(system, subject, body) == code, (subject, body)


@test(only_ours=True)
def peers_are_moved_evacuated_and_removed(context):
    with healthy_cluster(context.binary, 4) as cluster, cluster["n1"].wire() as wire:
        messages = create_filled(wire, "S", 3, ["!on:n4"])
        configure(wire, "UPDATE", "S", 3)
        with writing(cluster["n1"], "S", messages):
            assert "config" in administer(cluster["n2"], "ACCOUNT.STREAM.MOVE.A.S", {"server": "n1"})
            until_on(wire, "S", "n2 n3 n4")
            ask(wire, "STREAM.PEER.EVACUATE.S", {"peer": "n2"})
            until_on(wire, "S", "n1 n3 n4")
            cluster["n3"].kill()
            ask(wire, "STREAM.PEER.REMOVE.S", {"peer": "n3"})
            until_on(wire, "S", "n1 n2 n4")
        assert messages_of(wire, "S") == messages


@test(only_ours=True)
def a_server_that_is_removed_hands_its_streams_over_and_a_new_one_fills_the_gap(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        messages = create_filled(wire, "ALL", 3)
        create_filled(wire, "ONE", 1, ["on:n1"])
        configure(wire, "UPDATE", "ONE", 1)
        with cluster["n2"].wire(**SYSTEM) as system:
            system.sub("$JS.EVENT.ADVISORY.SERVER.REMOVED")
            ask(system, "SERVER.REMOVE", {"peer": "n1"})
            assert b'"server":"n1"' in system.take(lambda op: "REMOVED" in getattr(op, "subject", "")).data
        cluster["n1"].stop()
        until_meta(cluster["n2"], 2, 2)
        until_on(wire, "ALL", "n2 n3")
        cluster.add("n4", routes=[cluster["n2"].route]).start()
        until_on(wire, "ALL", "n2 n3 n4")
        assert messages_of(wire, "ALL") == messages_of(wire, "ONE") == messages
        assert administer(cluster["n4"], "ACCOUNT.PURGE.A")["initiated"]
        assert ask(wire, "STREAM.NAMES")["total"] == 0


@test()
def clients_of_a_server_that_was_removed_still_reach_the_api(context):
    with healthy_cluster(context.binary, 4) as cluster, cluster["n4"].wire() as wire:
        removed = cluster["n4"]
        messages = create_filled(wire, "S", 3, ["!on:n4"])
        add_consumer(wire, "S")
        if not context.is_ours:  # a meta leader that removes itself may neither answer nor leave
            lead_catalog_from(cluster["n1"])
            until_pulls_arrive(wire, "S")
        administer(cluster["n1"], "SERVER.REMOVE", {"peer": "n4"})
        until(lambda: removed.get("/jsz").get("disabled"), "n4 has heard of it")
        status, health = removed.health()
        assert status == 503 and "meta leader" not in health["error"], health
        assert ask(wire, "INFO")["streams"] == 1
        assert consume(wire, "S") == messages[0]
        create_filled(wire, "LATER", 3)
        assert messages_of(wire, "LATER") == messages
        assert ask(wire, "STREAM.NAMES")["streams"] == ["LATER", "S"]
        assert administer(removed, "SERVER.EVACUATE", {"peer": "n3"})["success"]


@test(only_ours=True)
def each_server_reserves_for_its_own_replicas(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for name in "ABC":  # each server has 1 GB
            configure(wire, "CREATE", name, 1, max_bytes=600 << 20)
        assert error_of(wire, "STREAM.CREATE.D", {"name": "D", "max_bytes": 600 << 20}) == 10005
        assert error_of(wire, "STREAM.UPDATE.A", {"name": "A", "max_bytes": 1200 << 20}) == 10047
        twice = {"name": "A", "max_bytes": 600 << 20, "num_replicas": 2}
        assert error_of(wire, "STREAM.UPDATE.A", twice) == 10005
        ask(wire, "STREAM.DELETE.B")
        ask(wire, "STREAM.UPDATE.A", twice)
        until_on(wire, "A", 2)


@test(only_ours=True)
def a_single_server_grows_into_a_cluster_with_its_streams(context):
    with Cluster(context.binary, 1, jetstream=True) as cluster, cluster["n1"].wire() as wire:
        messages = create_filled(wire, "S", 1)
        for name in ("n2", "n3"):
            cluster.add(name).start()
        until_meta(cluster["n3"], 3, 2)
        configure(wire, "UPDATE", "S", 3)
        until_on(wire, "S", 3)
        cluster.until_healthy()
        cluster["n1"].kill()
        with cluster["n3"].wire() as other:
            assert messages_of(other, "S") == messages
