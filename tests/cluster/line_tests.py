"""Servers that a slow line joins."""

import os
import signal

from lib.cluster.links import put_behind
from lib.cluster.replicas import wipe
from lib.cluster.replicated import create, publish_many
from lib.cluster.rig import Cluster, hold_port
from lib.line import Line
from lib.server import until
from lib.wire import Msg
from run import test


@test(only_ours=True)
def fills_end_though_their_first_chunks_queue_for_seconds(context):
    cluster, streams = Cluster(context.binary, jetstream=True), [f"S{n}" for n in range(4)]
    with Line() as line, hold_port() as closed:
        put_behind(line, far := cluster["n3"], closed)
        with cluster, cluster["n1"].wire() as wire:
            cluster.until_healthy()
            for name in streams:
                create(cluster, name)
                publish_many(wire, [(f"{name}.x", os.urandom(20_000)) for _ in range(15)])
            wipe(far)
            line.bytes_per_s = 200_000
            far.start()
            until(lambda: far.get("/jsz").get("messages") == 15 * len(streams), far.log_text)


@test(only_ours=True)
def the_last_messages_of_a_server_arrive_after_its_control_link_has_ended(context):
    cluster = Cluster(context.binary, 2, block='ping_interval: "30s"')
    with Line() as line, hold_port() as closed:
        put_behind(line, far := cluster["n2"], closed)
        with cluster, cluster["n1"].wire() as sender, far.wire() as receiver:
            receiver.sub("a.*")
            until(lambda: sender.pub("a.first") or receiver.take(lambda op: isinstance(op, Msg), 0.1))
            line.lanes_flow.clear()
            sender.pub("a.last")
            sender.flush()
            cluster["n1"].stop()
            until(lambda: far.remotes() == 0)
            line.lanes_flow.set()
            assert receiver.take(lambda op: getattr(op, "subject", "") == "a.last")


@test(only_ours=True)
def lanes_that_never_end_give_way_to_those_of_the_next_start(context):
    cluster = Cluster(context.binary, 2, block='ping_interval: "30s"')
    with Line() as line, hold_port() as closed:
        put_behind(line, far := cluster["n2"], closed)
        with cluster:
            near = cluster["n1"]
            until(lambda: len(far.get("/routez")["routes"]) == 8)
            line.lanes_flow.clear()
            near.stop()
            until(lambda: far.remotes() == 0)
            near.start()
            until(lambda: far.remotes() == 1 and not far.get("/routez")["routes"])


@test(only_ours=True)
def a_follower_that_catches_up_does_not_overflow_its_link(context):
    cluster = Cluster(context.binary, jetstream=True, conf="max_pending: 28MB\n")
    with Line(delay_s=0.05) as line, hold_port() as closed:
        put_behind(line, far := cluster["n3"], closed)
        with cluster, cluster["n1"].wire() as wire:
            cluster.until_healthy()
            create(cluster, "S")
            far.stop()
            publish_many(wire, [("S.x", os.urandom(16_000))] * 9000)
            line.bytes_per_s = 10_000_000
            far.start()
            until(lambda: far.get("/jsz").get("messages") == 9000, far.log_text)
            assert not any("Slow Consumer" in member.log_text() for member in cluster)


@test(only_ours=True)
def a_follower_that_stalls_during_an_upload_keeps_its_links(context):
    """The upload is four times max_pending. The leader's entries must not close the link that they share with messages."""
    conf = 'max_pending: 8MB\nwrite_deadline: "120s"\n'
    cluster = Cluster(context.binary, jetstream=True, conf=conf, block='ping_interval: "30s"')
    with cluster:
        cluster.until_healthy()
        create(cluster, "S")
        leader, follower = cluster["n1"], cluster["n3"]
        with leader.wire() as wire:
            follower.signal(signal.SIGSTOP)
            try:
                publish_many(wire, [("S.x", os.urandom(64_000))] * 500)
            finally:
                follower.signal(signal.SIGCONT)
        until(lambda: follower.get("/jsz").get("messages") == 500, follower.log_text)
        assert not any("Slow Consumer" in member.log_text() for member in cluster)
