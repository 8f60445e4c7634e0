"""A leader that steps down loses no publish, whichever way it comes and on whichever worker."""

import contextlib
import json
import time

from lib.cluster.replicas import configure
from lib.cluster.rig import Cluster, ask
from lib.mqtt_wire import PUBACK, device, number, publish_packet
from lib.wire import Msg
from run import test

CONF = """workers: 4
mqtt { listen: "127.0.0.1:-1" }
accounts {
  A { jetstream: enabled, users: [{user: a, password: a}], exports: [{service: S}] }
  B { users: [{user: b, password: b}], imports: [{service: {account: A, subject: S}, to: theirs}] }
}
no_auth_user: a
"""
CLIENTS_PER_SERVER, STEP_DOWNS, BURST = 3, 20, 100
WAIT_S = 1  # a publish waits so long for the next leader


@contextlib.contextmanager
def cluster_with_imports(context, jetstream=""):
    cluster = Cluster(context.binary, jetstream=True, conf=CONF)
    cluster.room += jetstream
    with cluster:
        cluster.until_healthy()
        yield cluster


def during_step_downs(cluster, stream, publish):
    """Calls publish, with the time at which the step-down began, until the next leader is elected."""
    with cluster["n1"].wire() as wire:
        elected = wire.sub(f"$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.{stream}")
        for _ in range(STEP_DOWNS):
            ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info: info.get("cluster", {}).get("leader"))
            inbox, began, heard = wire.new_inbox(), time.monotonic(), []
            wire.pub(f"$JS.API.STREAM.LEADER.STEPDOWN.{stream}", "", inbox)
            while not any(op.sid == elected or op.subject == inbox for op in heard if isinstance(op, Msg)):
                publish(began)
                heard += wire.flush()


def check_each_is_stored_in_order(context, subject, jetstream="", **login):
    def publish(began):
        inboxes = [[wire.new_inbox() for _ in range(BURST)] for wire in wires]
        for at in range(BURST):
            for wire, own in zip(wires, inboxes, strict=True):
                wire.pub(subject, "x", own[at])
        for wire, own in zip(wires, inboxes, strict=True):
            answers = [wire.take(lambda op, inbox=inbox: getattr(op, "subject", "") == inbox) for inbox in own]
            assert None not in answers, "no answer"
            seqs = [json.loads(answer.data)["seq"] for answer in answers if answer.data]
            assert seqs == sorted(seqs), seqs
            if len(seqs) < BURST:
                assert time.monotonic() > began + WAIT_S, "refused before it had waited"
                wires[wires.index(wire)] = stack.enter_context(cluster["n1"].wire(**login))  # that one waits no more
            stored.extend(seqs)

    with cluster_with_imports(context, jetstream) as cluster, contextlib.ExitStack() as stack:
        own, stored = stack.enter_context(cluster["n1"].wire()), []
        configure(own, "CREATE", "S", 3)
        wires = [stack.enter_context(member.wire(**login)) for member in cluster for _ in range(CLIENTS_PER_SERVER)]
        during_step_downs(cluster, "S", publish)
        assert sorted(stored) == list(range(1, ask(own, "STREAM.INFO.S")["state"]["messages"] + 1))


@test(only_ours=True)
def step_downs_store_each_publish_of_a_client(context):
    check_each_is_stored_in_order(context, "S")


@test(only_ours=True)
def step_downs_store_each_publish_of_a_client_at_level_9(context):
    check_each_is_stored_in_order(context, "S", ", max_cluster_level: 9")


@test(only_ours=True)
def step_downs_store_each_publish_that_comes_by_a_service_import(context):
    check_each_is_stored_in_order(context, "theirs", **{"user": "b", "pass": "b"})


@test(only_ours=True)
def step_downs_store_each_publish_of_an_mqtt_client(context):
    def publish(_):
        for packet_id in range(1, BURST + 1):
            for one in devices:
                one.send(publish_packet("a", b"x", 1, packet_id))
        for one in devices:
            assert [one.answer(PUBACK) for _ in range(BURST)] == [number(at + 1) for at in range(BURST)]

    with cluster_with_imports(context) as cluster:
        devices = [device(member, f"{member.name}-{at}") for member in cluster for at in range(CLIENTS_PER_SERVER)]
        during_step_downs(cluster, "$MQTT_msgs", publish)
