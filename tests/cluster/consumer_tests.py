"""Consumers of replicated streams."""

from replicas import configure, lead_from
from rig import ask, healthy_cluster, store
from run import test


def create(wire, stream, name, action="", **config):
    body = {"stream_name": stream, "action": action, "config": {"name": name, **config}}
    return ask(wire, f"CONSUMER.CREATE.{stream}.{name}", body)


@test()
def a_repeated_create_finds_its_ephemeral_consumer(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        first = create(wire, "S", "C", "create")
        assert create(wire, "S", "C", "create")["created"] == first["created"]


@test(only_ours=True)
def the_times_of_the_last_delivery_and_ack_outlive_the_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        create(wire, "S", "C", durable_name="C", ack_policy="explicit")
        store(wire, "S", "one")
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", wire.new_inbox())
        assert wire.request(wire.take(lambda op: getattr(op, "subject", "") == "S").reply)
        for member in cluster:
            lead_from(wire, "S", member.name)
            info = ask(wire, "CONSUMER.INFO.S.C")
            assert "last_active" in info["delivered"] and "last_active" in info["ack_floor"], info
