"""/healthz answers 200 only when the next server may be taken away."""

from deployment import Deployment
from replicas import administer, configure, create_filled, messages_of, until_on, wipe
from rig import ask, healthy_cluster, store
from run import test
from server import until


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
