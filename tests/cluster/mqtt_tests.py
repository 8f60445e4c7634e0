"""MQTT sessions and messages belong to the cluster, not to one of its servers."""

import signal

from lib.cluster.messages import MQTT, connected
from lib.cluster.replicas import administer, lead_from, until_meta
from lib.cluster.rig import ask, healthy_cluster
from lib.mqtt_wire import PUBCOMP, PUBREC, PUBREL, Publish
from run import test


def until_it_has(one, messages):
    """Acknowledges nothing. An election may repeat messages."""
    missing = set(messages)
    while missing:
        missing.discard(one.next()[:3])


@test()
def an_mqtt_session_moves_to_the_server_that_its_client_connects_to(context):
    with healthy_cluster(context.binary, conf=MQTT) as cluster:
        first = connected(cluster["n1"], "one", clean=False, present=None, then=lambda one: one.subscribe(("a/#", 2)) == [2])
        second = connected(cluster["n2"], "one", clean=False, present=True)
        assert first.until_closed() == []
        connected(cluster["n3"], then=lambda one: one.publish("a/b", "moved", 2))
        assert second.receive()[:3] == ("a/b", b"moved", 2)
        with cluster["n1"].wire() as wire:
            assert [one["config"]["num_replicas"] for one in ask(wire, "STREAM.LIST")["streams"]] == [3] * 5


@test(only_ours=True)
def an_mqtt_session_that_moves_gets_at_once_what_it_has_not_acknowledged(context):
    with healthy_cluster(context.binary, conf=MQTT.replace("2s", "1h")) as cluster:
        one = connected(cluster["n1"], "one", clean=False, present=None, then=lambda one: one.subscribe(("a", 2)) == [2])
        sent = []
        for name, qos in (("n2", 1), ("n3", 2), ("n1", 1)):
            connected(cluster[name], then=lambda sender, name=name, qos=qos: sender.publish("a", name, qos))
            sent.append(("a", name.encode(), qos))
            until_it_has(one, sent[-1:])
            one = connected(cluster[name], "one", clean=False, present=True)
            until_it_has(one, sent)


@test(only_ours=True)
def what_mqtt_has_acknowledged_survives_the_leader(context):
    with healthy_cluster(context.binary, conf=MQTT) as cluster:
        connected(cluster["n1"], "one", clean=False, present=None, then=lambda one: one.subscribe(("a", 1)) == [1]).disconnect()
        with cluster["n1"].wire() as wire:
            leader = cluster[ask(wire, "STREAM.INFO.$MQTT_msgs")["cluster"]["leader"]]
        connected(leader, then=lambda one: [one.publish("a", str(at), 1, retain=True) for at in range(20)])
        leader.kill()
        one, missing = connected(cluster.running()[0], "one", clean=False, present=True), set(range(20))
        while missing:
            missing.discard(int(one.receive().payload))
        other = connected(cluster.running()[1], then=lambda one: one.subscribe(("#", 0)))
        assert other.next() == Publish("a", b"19", retain=True)


@test(only_ours=True)
def a_message_of_qos_2_comes_once_although_its_ack_died_with_the_leader(context):
    with healthy_cluster(context.binary, conf=MQTT.replace("2s", "1h")) as cluster:
        one = connected(cluster["n1"], "one", then=lambda one: one.subscribe(("a", 2)) == [2])
        with cluster["n1"].wire() as wire:
            for stream in ask(wire, "STREAM.NAMES")["streams"]:
                lead_from(wire, stream, "n3" if stream == "$MQTT_msgs" else "n1")
        connected(cluster["n1"], then=lambda sender: sender.publish("a", "first", 2))
        first = one.next()
        cluster["n3"].signal(signal.SIGSTOP)
        try:
            one.ack(PUBREC, first.id)
            one.answer(PUBREL)
            one.ack(PUBCOMP, first.id)
        finally:
            cluster["n3"].kill()
        connected(cluster["n1"], then=lambda sender: sender.publish("a", "second", 1))
        assert one.receive().payload == b"second"


@test(only_ours=True)
def mqtt_asks_for_no_replica_on_a_removed_server(context):
    with healthy_cluster(context.binary, conf=MQTT) as cluster, cluster["n1"].wire() as wire:
        administer(cluster["n1"], "SERVER.REMOVE", {"peer": "n3"})
        until_meta(cluster["n1"], 2, 2)
        connected(cluster["n1"])
        assert [one["config"]["num_replicas"] for one in ask(wire, "STREAM.LIST")["streams"]] == [2] * 5
