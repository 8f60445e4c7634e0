"""Clusters in which some members have no JetStream."""

import asyncio
import contextlib
import json

import nats
from lib.cluster.commands import until_pulls_arrive
from lib.cluster.levels import mixed_cluster
from lib.cluster.replicas import configure, create_filled, error_of, lead_from, messages_of
from lib.cluster.rig import Cluster, ask, store
from lib.cluster.streams import add_consumer
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test


def pull(wire, stream):
    """The next message, acknowledged."""
    sid = wire.sub(inbox := "pull" + wire.new_inbox())
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.C", "1", inbox)
    message = wire.take(lambda op: getattr(op, "sid", None) == sid)
    assert message.reply, message
    until(lambda: wire.request(message.reply, "+ACK").headers is None, "a leader takes the ack")
    return message.data.decode()


@test()
def clients_of_a_member_without_jetstream_use_streams_and_consumers(context):
    with mixed_cluster(context.binary, 3, 1) as cluster, cluster["m1"].wire() as wire:
        messages = create_filled(wire, "S", 3, allow_direct=True)
        add_consumer(wire, "S")
        if not context.is_ours:
            with cluster["m1"].wire() as probe:  # it takes the answers that come late
                until_pulls_arrive(probe, "S")
        assert [pull(wire, "S") for _ in messages] == messages
        ask(wire, "CONSUMER.INFO.S.C", wanted=lambda info: info["ack_floor"]["stream_seq"] == 10)
        until(lambda: wire.request("$JS.API.DIRECT.GET.S.S").data == b"first 9")
        assert error_of(wire, "STREAM.INFO.NONE") == 10059
        for subject in ("API.CONSUMER.MSG.NEXT.S.D", "ACK.S.D.1.1.1.1.0", "API.DIRECT.GET.NONE.x"):
            if context.is_ours or not subject.startswith("API"):
                assert wire.request(f"$JS.{subject}", "1").headers.startswith("NATS/1.0 503")
        assert ask(wire, "STREAM.PURGE.S")["purged"] == 10
        assert ask(wire, "STREAM.NAMES")["streams"] == ["S"]
        assert not wire.pending and not wire.flush(), "each request has one answer"


@test(only_ours=True)
async def buckets_and_objects_are_used_through_a_member_without_jetstream(context):
    with mixed_cluster(context.binary, 3, 4, domain="D") as cluster:
        with cluster["m1"].wire() as wire:
            configure(wire, "CREATE", "S", 3)  # waits for a meta leader
        client = await nats.connect(cluster["m1"].url)
        for name, domain in (("A", None), ("B", "D")):
            js = client.jetstream(domain=domain, timeout=HANG_S)
            bucket = await js.create_key_value(bucket=name, replicas=3, direct=True)
            for value in (b"%d" % at for at in range(50)):
                await bucket.put("key", value)
                assert (await bucket.get("key")).value == value
            assert await bucket.keys() == ["key"]
        objects = await client.jetstream(timeout=HANG_S).create_object_store("O", replicas=3)
        await objects.put("large", data := b"0123456789" * 600_000)  # needs flow control
        assert (await asyncio.wait_for(objects.get("large"), HANG_S)).data == data
        await client.close()


@test(only_ours=True)
def a_member_without_jetstream_follows_the_leaders_and_can_get_it_later(context):
    with mixed_cluster(context.binary, 3, 1) as cluster, cluster["m1"].wire() as wire:
        messages = create_filled(wire, "S", 3)
        add_consumer(wire, "S")
        lead_from(wire, "S", "j1")
        cluster["j1"].kill()
        store(wire, "S", "later")
        assert pull(wire, "S") == messages[0]

        del cluster["m1"].store
        cluster["m1"].reload()
        configure(wire, "CREATE", "T", 3)
        assert messages_of(wire, "S") == [*messages, "later"]
        wire.flush(), wire.flush(), wire.pending.clear()  # INFO follows the first PONG
        assert (pull(wire, "S"), list(wire.pending)) == (messages[1], []), wire.pending


@test(only_ours=True)
def a_publish_waits_on_a_server_that_has_yet_to_reach_the_others(context):
    def is_message(op):
        return not isinstance(op, str)

    def reaches_a_later_subscriber():
        """False: the wait ended first, as it may on a busy machine."""
        with (
            contextlib.closing(Cluster(context.binary, 2, jetstream=True)) as cluster,
            cluster["n2"].start().wire() as asker,
            cluster["n2"].wire() as late,
        ):
            late.sub("sent"), late.flush()
            asker.send(f"PUB sent 0\r\n\r\nPUB S {asker.new_inbox()} 0\r\n\r\n")  # one turn reads both
            assert late.take(is_message).subject == "sent"
            late.sub("S")
            asker.pub("sent")  # the server reads it when the request has ended
            return late.take(is_message).subject == "S"

    until(reaches_a_later_subscriber, "the request waits for a receiver")


@test(only_ours=True)
def a_server_without_the_catalog_does_not_deny_a_bucket(context):
    subject, body = "$JS.API.HW.OBJECT.GET.B", '{"name":"x"}'
    with mixed_cluster(context.binary, 3, 1) as cluster:
        for member in cluster:
            with member.wire() as wire:
                until(lambda wire=wire: (answer := wire.request(subject, body, timeout=6)) and "No Bucket" in answer.headers)
        with cluster.add("late", routes=[cluster.add("absent").route]).start().wire() as late:
            assert late.request(subject, body).headers.startswith("NATS/1.0 503")


@test(only_ours=True)
def an_only_server_with_jetstream_serves_all_members_and_their_leafnodes(context):
    with mixed_cluster(context.binary, 1, 1, domain="D") as cluster:
        hub = cluster.add("m2", conf='leafnodes { listen: "127.0.0.1:-1" }\n')
        hub.store = str
        port = hub.start().get("/varz")["leaf"]["port"]
        remote = f'leafnodes {{ remotes: [{{url: "nats://a:a@127.0.0.1:{port}"}}] }}\n'
        messages = create_filled(cluster["m1"].wire(), "S", 1)
        add_consumer(cluster["m1"].wire(), "S")
        with Server(context.binary, remote, jetstream=False) as leaf, Wire(leaf.port) as wire:
            until(lambda: (answer := wire.request("$JS.D.API.INFO", timeout=1)) and answer.data)
            sid = wire.sub("inbox")
            wire.pub("$JS.D.API.CONSUMER.MSG.NEXT.S.C", "1", "inbox")
            message = wire.take(lambda op: getattr(op, "sid", None) == sid)
            assert message.data.decode() == messages[0]
            until(lambda: wire.request(message.reply, "+ACK").headers is None, "a leader takes the ack")
        cluster["j1"].stop()
        with hub.wire() as wire:
            until(lambda: (answer := wire.request("$JS.API.INFO", timeout=1)) and "503" in answer.headers)


@test(only_ours=True)
def transactions_and_bound_leases_work_through_a_member_without_jetstream(context):
    with mixed_cluster(context.binary, 3, 1) as cluster, cluster["m1"].wire() as wire:
        for name in "ab":
            configure(wire, "CREATE", f"KV_{name}", 3, subjects=[f"$KV.{name}.>"])
        answer = wire.api("HW.TXN", {"ops": [{"bucket": name, "key": "k"} for name in "ab"]})
        assert [result["seq"] for result in answer["results"]] == [1, 1], answer

        def last():
            return ask(wire, "STREAM.MSG.GET.KV_a", {"last_by_subj": "$KV.a.lock"})["message"]

        wire.sub("stays")
        with cluster["m1"].wire() as holder:
            seq = store(holder, "$KV.a.lock", "mine", {"HW-Lease": "1h"})["seq"]
            touch = json.dumps({"subject": "$KV.a.lock", "seq": seq, "connection": True})
            answer = holder.request("$JS.API.HW.TOUCH.KV_a", touch, {"HW-Presence": "stays"})
            assert json.loads(answer.data)["success"], answer
            store(wire, "$KV.a.later", "a write behind the touch")
            assert last()["seq"] == seq
        until(lambda: last()["seq"] > seq, "the lease to end with its connection")
        assert not wire.pending and not wire.flush(), "each request has one answer"
