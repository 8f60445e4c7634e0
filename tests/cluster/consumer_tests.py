"""Consumers of replicated streams."""

import json
import signal

from lib.cluster.replicas import configure, lead_from, until_on
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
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


@test()
def an_update_keeps_the_open_request_of_flow_control(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "Q", 3, retention="workqueue")
        store(wire, "Q", "one")
        wire.sub("to")
        config = {"durable_name": "C", "deliver_subject": "to", "ack_policy": "flow_control"}
        create(wire, "Q", "C", **config)
        request = wire.take(lambda op: (getattr(op, "reply", None) or "").startswith("$JS.FC."))
        create(wire, "Q", "C", **config, description="changed")
        wire.pub(request.reply, headers={"Nats-Last-Consumer": "1", "Nats-Last-Stream": "1"})
        ask(wire, "STREAM.INFO.Q", wanted=lambda info: info.get("state", {}).get("messages") == 0)


def until_all_hold(cluster, count):
    def counts():
        pages = (member.get("/jsz?streams=true") for member in cluster)
        return [page["account_details"][0]["stream_detail"][0]["state"]["messages"] for page in pages]

    until(lambda: counts() == [count] * 3, counts)


@test()
def every_replica_removes_what_a_reset_skips_by_interest(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, retention="interest")
        create(wire, "S", "C", durable_name="C", ack_policy="explicit")
        for data in "12345":
            store(wire, "S", data)
        ask(wire, "CONSUMER.RESET.S.C", {"seq": 4})
        until_all_hold(cluster, 2)


@test(only_ours=True)  # nats-server looks for these messages every few minutes
def a_work_queue_removes_what_a_mirror_stored_and_did_not_acknowledge(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "Q", 3, retention="workqueue")
        create(wire, "Q", "C", durable_name="C", deliver_subject="to", ack_policy="flow_control")
        for data in "12345":
            store(wire, "Q", data)
        wire.sub("to")
        ask(wire, "CONSUMER.INFO.Q.C", wanted=lambda info: info.get("num_ack_pending") == 5)
        ask(wire, "CONSUMER.RESET.Q.C", {"seq": 4})  # as a mirror does that starts with three
        until_all_hold(cluster, 2)


@test()
def a_consumer_of_one_replica_gets_all_when_its_stream_keeps_by_interest(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        create(wire, "S", "C", durable_name="C", ack_policy="explicit", num_replicas=1)
        configure(wire, "UPDATE", "S", 3, retention="interest")
        ask(wire, "CONSUMER.INFO.S.C", wanted=lambda info: len(info.get("cluster", {}).get("replicas", [])) == 2)


@test(only_ours=True)
def an_ephemeral_consumer_in_memory_with_replicas_outlives_the_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        made = create(wire, "S", "C", mem_storage=True, num_replicas=3, inactive_threshold=3600 * 10**9)
        for member in cluster:
            lead_from(wire, "S", member.name)
            assert wire.api("CONSUMER.INFO.S.C").get("created") == made["created"]


@test(only_ours=True)
def replicas_of_a_large_stream_agree_on_where_consumers_begin(context):
    """Each replica searches in steps, and publishes come meanwhile."""
    keys = 20000
    starts = {"all": ("s.*.x", 0, keys + 2), "last": ("s.*.rare", 1, 1), "last_per_subject": ("s.*.x", 2, keys)}
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        ask(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "num_replicas": 3})
        store(wire, "s.0.x", "old"), store(wire, "s.0.rare", "rare")
        wire.send("".join(f"PUB s.{key}.x 0\r\n\r\n" for key in range(keys)))
        store(wire, "s.1.x", "new")
        for policy, (subject, _, _) in starts.items():
            config = {"durable_name": policy, "deliver_policy": policy, "filter_subject": subject}
            wire.pub(f"$JS.API.CONSUMER.CREATE.S.{policy}", json.dumps({"stream_name": "S", "config": config}), "no.one")
            store(wire, "s.other", policy)
        for name in ("n1", "n2", "n3"):
            lead_from(wire, "S", name)
            for policy, (_, before, pending) in starts.items():
                info = ask(wire, f"CONSUMER.INFO.S.{policy}")
                assert (info["delivered"]["stream_seq"], info["num_pending"]) == (before, pending), (name, info)


@test(only_ours=True)
def an_ephemeral_consumer_in_memory_that_gets_replicas_outlives_the_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        config = {"mem_storage": True, "inactive_threshold": 3600 * 10**9}
        create(wire, "S", "C", num_replicas=1, **config)
        made = create(wire, "S", "C", num_replicas=3, **config)
        for member in cluster:
            lead_from(wire, "S", member.name)
            assert wire.api("CONSUMER.INFO.S.C").get("config") == made["config"]


def pull(wire, stream, name, **request):
    """The next message, or the status that ends the request."""
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", json.dumps(request), wire.new_inbox())
    return wire.take(lambda op: hasattr(op, "subject"))


@test(only_ours=True)
def pending_messages_keep_their_deadlines_when_their_stream_gets_replicas(context):
    hour = 3600 * 10**9
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for storage in ("file", "memory"):
            configure(wire, "CREATE", storage, 1, storage=storage)
            store(wire, storage, "one")
            for name, max_deliver in (("WAITS", -1), ("DELAYED", -1), ("ONCE", 1)):
                create(wire, storage, name, durable_name=name, ack_policy="explicit", ack_wait=hour, max_deliver=max_deliver)
                message = pull(wire, storage, name, batch=1)
                if name == "DELAYED":
                    assert wire.request(message.reply, "-NAK 1h")
            configure(wire, "UPDATE", storage, 3, storage=storage)
            until_on(wire, storage, 3)
            # Its redelivery comes later than any that was due at the change.
            create(wire, storage, "SHORT", durable_name="SHORT", ack_policy="explicit", ack_wait=2 * 10**9)
            assert pull(wire, storage, "SHORT", batch=1).data == pull(wire, storage, "SHORT", batch=1).data == b"one"
            for name in ("WAITS", "DELAYED", "ONCE"):
                assert not pull(wire, storage, name, batch=1, no_wait=True).data, (storage, name)
                assert ask(wire, f"CONSUMER.INFO.{storage}.{name}")["num_ack_pending"] == 1, (storage, name)


@test(only_ours=True)
def the_pulls_of_very_many_consumers_end_before_their_leader_leaves(context):
    names = [f"c{i}" for i in range(8000)]
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        lead_from(wire, "S", "n2")
        for name in names:
            body = {"stream_name": "S", "config": {"durable_name": name, "ack_policy": "explicit"}}
            wire.pub(f"$JS.API.CONSUMER.CREATE.S.{name}", json.dumps(body), "nobody")
        ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("state", {}).get("consumer_count") == len(names))
        inbox = wire.new_inbox()
        for name in names:
            wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", "1", inbox)
        ask(wire, f"CONSUMER.INFO.S.{names[-1]}", wanted=lambda info: info.get("num_waiting") == 1)
        cluster["n2"].stop()
        for _ in names:
            assert wire.take(lambda op: getattr(op, "subject", "") == inbox).headers.startswith("NATS/1.0 409 Leadership Change")


def leader_of_stream(member):
    return member.get("/jsz?streams=true")["account_details"][0]["stream_detail"][0]["cluster"].get("leader")


@test(only_ours=True)
def a_leader_without_a_majority_hands_out_no_job(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        store(wire, "S", "job")
        limits = {"ANY": -1, "ONCE": 1}
        for name, max_deliver in limits.items():
            create(wire, "S", name, durable_name=name, ack_policy="explicit", max_deliver=max_deliver)
        lead_from(wire, "S", "n1")
        others = (cluster["n2"], cluster["n3"])
        for member in others:
            member.signal(signal.SIGSTOP)
        with cluster["n1"].wire() as worker:
            for name in limits:
                worker.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", "1", worker.new_inbox())
            until(lambda: leader_of_stream(cluster["n1"]) != "n1", "n1 resigns")
            assert not [op for op in worker.flush() if getattr(op, "data", b"")]
        for member in others:
            member.signal(signal.SIGCONT)
