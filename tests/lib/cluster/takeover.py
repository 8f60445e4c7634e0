"""A cluster of nats-server, whose members are replaced by ours."""

from lib.cluster.rig import ask
from lib.runner import Skip
from lib.server import until


def genuine(context):
    if "genuine" not in context.binaries:
        raise Skip("needs nats-server")
    return context.binaries["genuine"]


def add_consumer(wire, stream, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": 3600 * 10**9, **config}
    ask(wire, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def deliver(wire, stream, name):
    ask(wire, f"CONSUMER.INFO.{stream}.{name}")
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", "1", reply=wire.new_inbox())
    return wire.take(lambda op: (getattr(op, "reply", None) or "").startswith("$JS.ACK."))


def swap(cluster, binary, end="stop"):
    for member in cluster.running():
        getattr(member, end)()
    for member in cluster:
        member.binary = binary


def until_unhealthy(member, words):
    until(lambda: words in member.health()[1].get("error", ""), member.health)
