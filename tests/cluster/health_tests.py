"""/healthz answers 200 only when the cluster can count on the server, and with js-settled only when
a server may be taken away."""

import signal
import socket

from deployment import Deployment
from lib.cluster.replicas import administer, configure, create_filled, messages_of, until_on, wipe
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
from run import test

SETTLED = "?js-settled=true"


def replace_all_and_count(deployment, replicas):
    with deployment["n1"].wire() as wire:
        messages = create_filled(wire, "S", replicas)
    for host in deployment:
        until(lambda: held_in(deployment) == replicas * len(messages), "each replica has all messages")
        host.stop()
        host.lose_disk()
        host.start()
        host.until_healthy()
        assert held_in(deployment) == replicas * len(messages), host.name
    with deployment["n1"].wire() as wire:
        assert messages_of(wire, "S") == messages


def held_in(cluster):
    return sum(member.get("/jsz")["messages"] for member in cluster)


def until_unhealthy(member, text, query=""):
    until(lambda: text in member.health(query)[1].get("error", ""), lambda: member.health(query))
    assert member.health(query)[0] == 503


@test(only_ours=True)
def a_replaced_server_is_healthy_when_it_has_the_replicas_of_a_jwt_account(context):
    with Deployment(context.binary, login="jwt") as deployment:
        replace_all_and_count(deployment, 3)


@test(only_ours=True)
def a_replaced_server_is_healthy_when_a_stream_has_both_replicas_again(context):
    with Deployment(context.binary) as deployment:
        replace_all_and_count(deployment, 2)


@test(only_ours=True)
def a_replaced_server_that_cannot_take_its_replicas_says_why(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        n1, usual = cluster["n1"], cluster["n1"].more
        messages = create_filled(wire, "S", 3, ["!slow"])
        wipe(n1)
        n1.more = usual.replace("on:n1", "slow")
        n1.start()
        until_unhealthy(n1, "'A > S' is not current: it lacks a replica")
        until(lambda: cluster["n2"].health()[0] == 200, cluster["n2"].health)
        n1.stop()
        n1.more = usual.replace("jetstream: enabled, ", "")
        n1.start()
        for query in ("", "?account=A&stream=S"):
            until_unhealthy(n1, "'A > S' is not current: its account is unknown on this server", query)
        n1.reload(more=usual)
        until(lambda: n1.health()[0] == 200, n1.health)
        assert n1.get("/jsz")["messages"] == len(messages)


@test(only_ours=True)
def a_memory_stream_begins_empty_each_time_that_its_server_loses_its_disk(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "M", 1, ["on:n1"], storage="memory")
        for data in ("first", "second"):
            store(wire, "M", "lost")
            wipe(cluster["n1"])
            cluster["n1"].start()
            until_on(wire, "M", "n1")
            assert store(wire, "M", data)["seq"] == 1
        assert ask(wire, "STREAM.INFO.M")["config"]["storage"] == "memory"


@test(only_ours=True)
def a_removal_is_not_over_when_its_server_dies_during_the_handover(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, _, n3 = cluster
        create_filled(wire, "S", 1, ["on:n3"])  # it has nowhere to go
        administer(n1, "SERVER.REMOVE", {"peer": "n3"})
        n3.kill()
        until_unhealthy(n1, "repeat `nats server cluster peer-remove`")
        cluster.until_whole()
        administer(n1, "SERVER.REMOVE", {"peer": "n3"})
        cluster.until_healthy()


def until_settled(*members):
    for member in members:
        until(lambda m=member: m.health(SETTLED) == (200, {"status": "ok"}), lambda m=member: m.health(SETTLED))


def refuses_beside_an_absent_server(context, **options):
    with healthy_cluster(context.binary, **options) as cluster, cluster["n1"].wire() as wire:
        n1, n2, n3 = cluster
        create_filled(wire, "S", 3)
        until_settled(*cluster)
        assert n1.health(SETTLED + "&js-server-only=true")[0] == 400

        n3.signal(signal.SIGSTOP)  # the others take seconds to notice
        try:
            assert n1.health(SETTLED)[0] == 503
            with socket.create_connection(("127.0.0.1", n2.get("/varz")["http_port"])) as waiting:
                waiting.sendall(b"GET /clusterz HTTP/1.0\r\n\r\n")
                n2.get("/varz")
                assert n2.stop() == 0
        finally:
            n3.kill()
        n2.start()
        until(lambda: n2.health()[0] == 200, n2.health)
        assert n2.health(SETTLED)[0] == 503
        until_unhealthy(n2, "n3 is offline", SETTLED)
        n3.start()
        until_settled(*cluster)


@test(only_ours=True)
def no_server_may_go_while_another_is_silent_or_down(context):
    refuses_beside_an_absent_server(context)


@test(only_ours=True)
def no_server_may_go_while_another_is_silent_or_down_at_level_9(context):
    refuses_beside_an_absent_server(context, room="max_cluster_level: 9")


@test(only_ours=True)
def no_server_may_go_until_a_removal_has_ended(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, n2, _ = cluster
        create_filled(wire, "S", 1, ["on:n3"])  # it has nowhere to go
        until_settled(n2)
        administer(n1, "SERVER.REMOVE", {"peer": "n3"})
        assert n2.health(SETTLED)[0] == 503
        assert n2.get("/clusterz")["cluster"]["status"] != "ok"
        until(lambda: "is removing a server" in n2.get("/clusterz")["cluster"]["summary"], lambda: n2.get("/clusterz"))
        configure(wire, "UPDATE", "S", 1)
        until_settled(n2)
        assert n2.get("/jsz")["meta_cluster"]["hw_voters"] == ["n1", "n2"]
