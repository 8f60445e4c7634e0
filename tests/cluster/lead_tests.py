"""What streams do by themselves, when another server leads them from now on."""

import asyncio
import json
import os
import signal
import time

import nats
from lib.cluster.connections import clustered, connect, leader_of
from lib.cluster.levels import OWN_LEVEL, until_level
from lib.cluster.replicas import create_filled, error_of, peers_of
from lib.cluster.replicated import create, publish, three
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import HANG_S, until
from nats.js.api import ConsumerConfig
from run import test


async def until_led(js, stream, *, not_by=None):
    """Returns what is said of the stream then."""
    while True:
        try:
            info = await asyncio.wait_for(js.stream_info(stream), 2)
            if info.cluster.leader not in (None, not_by):
                return info
        except (nats.errors.Error, TimeoutError):  # nobody leads yet
            pass
        await asyncio.sleep(0.05)


@test(only_ours=True)
async def a_consumer_goes_on_at_the_next_leader(context):
    with clustered(context) as cluster:
        nc = await connect(*cluster)
        js = nc.jetstream(timeout=HANG_S)
        await js.add_stream(name="S", subjects=["s"], num_replicas=3)
        for at in range(30):
            await js.publish("s", b"%d" % at)
        worker = await js.pull_subscribe("s", durable="worker", config=ConsumerConfig(ack_wait=2))
        for message in (await worker.fetch(20))[:10]:
            await message.ack_sync()
        leader = (await js.stream_info("S")).cluster.leader
        cluster[leader].kill()
        await until_led(js, "S", not_by=leader)

        deliveries = {}
        while len(deliveries) < 20:
            try:
                for message in await worker.fetch(30, timeout=1):
                    deliveries.setdefault(int(message.data), message.metadata.num_delivered)
                    await message.ack_sync()
            except asyncio.TimeoutError:  # what others may be at work on is waited for
                pass
        assert set(deliveries) == set(range(10, 30)), deliveries  # what was acknowledged is done
        assert all(deliveries[at] >= 2 for at in range(10, 20)), deliveries
        info = await js.consumer_info("S", "worker")
        assert (info.ack_floor.stream_seq, info.num_ack_pending, info.num_pending) == (30, 0, 0)
        await nc.close()


@test(only_ours=True)
async def messages_expire_whoever_leads(context):
    with clustered(context) as cluster:
        nc = await connect(*cluster)
        js = nc.jetstream(timeout=HANG_S)
        await js.add_stream(name="S", subjects=["s"], num_replicas=3, max_age=2)
        for _ in range(5):
            await js.publish("s", b"x")
        leader = (await js.stream_info("S")).cluster.leader
        cluster[leader].kill()
        while (info := await until_led(js, "S", not_by=leader)).state.messages:
            await asyncio.sleep(0.05)
        assert (info.state.first_seq, info.state.last_seq) == (6, 5), info.state

        cluster[leader].start()
        await asyncio.to_thread(cluster.until_whole)
        cluster[info.cluster.leader].kill()
        info = await until_led(js, "S", not_by=info.cluster.leader)
        assert (info.state.messages, info.state.last_seq) == (0, 5), info.state
        await nc.close()


@test(only_ours=True)
async def a_step_down_leaves_no_request_and_no_watcher_waiting(context):
    with healthy_cluster(context.binary) as cluster:
        nc = await connect(cluster["n1"])
        js = nc.jetstream(timeout=HANG_S)
        leader = (await js.add_stream(name="S", subjects=["s", "other"], num_replicas=3)).cluster.leader
        watcher = await js.subscribe("s", ordered_consumer=True, idle_heartbeat=10 * HANG_S)
        await js.publish("s", b"before")
        assert (await watcher.next_msg(HANG_S)).data == b"before"
        with cluster[leader].wire() as wire:
            inboxes = [wire.new_inbox() for _ in range(4)]
            consumer = json.dumps({"stream_name": "S", "config": {"durable_name": "C"}})
            calls = ("STREAM.LEADER.STEPDOWN.S", ""), ("CONSUMER.CREATE.S.C", consumer), ("STREAM.PURGE.S", "")
            requests = [*(("$JS.API." + subject, body) for subject, body in calls), ("other", "stored, or 503")]
            wire.send("".join(
                f"PUB {subject} {inbox} {len(body)}\r\n{body}\r\n"
                for inbox, (subject, body) in zip(inboxes, requests, strict=True)
            ))
            for inbox in inboxes:
                assert b"error" not in wire.take(lambda op, inbox=inbox: getattr(op, "subject", "") == inbox).data
            ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("cluster", {}).get("leader") not in (None, leader))
            wire.request("s", "after")
        assert (await watcher.next_msg(HANG_S)).data == b"after"
        await nc.close()


@test()
def a_consumer_with_fewer_replicas_is_shown_on_so_many_and_leaves_a_server(context):
    def peers(wanted=lambda names: True):
        def is_settled(info):
            return len(names := peers_of(info) or []) == replicas and wanted(names)

        return peers_of(ask(wire, "CONSUMER.INFO.S.C", wanted=is_settled))

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)
        for replicas in (2, 1):
            config = {"durable_name": "C", "ack_policy": "explicit", "num_replicas": replicas}
            ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
            for at, verb in ((0, "EVACUATE"), (-1, "REMOVE" if context.is_ours else "EVACUATE")):
                leaving = peers()[at]
                ask(wire, f"CONSUMER.PEER.{verb}.S.C", {"peer": leaving})
                peers(lambda names, leaving=leaving: leaving not in names)
                assert error_of(wire, f"CONSUMER.PEER.{verb}.S.C", {"peer": leaving}) == 10040
            assert ask(wire, "CONSUMER.INFO.S.C")["num_pending"] == 10
            ask(wire, "CONSUMER.DELETE.S.C")


@test(only_ours=True)
def a_step_down_answers_the_publishes_that_are_on_their_way(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            create_filled(wire, "S", 3)
            leader = ask(wire, "STREAM.INFO.S")["cluster"]["leader"]
        with next(member for member in cluster if member.name != leader).wire() as wire:
            store(wire, "S", "this server knows the leader")
            inbox = wire.new_inbox()
            wire.send(f"PUB $JS.API.STREAM.LEADER.STEPDOWN.S {wire.new_inbox()} 0\r\n\r\nPUB S {inbox} 1\r\nx\r\n")
            assert json.loads(wire.take(lambda op: getattr(op, "subject", "") == inbox).data)["seq"] == 12


def led_stream_and_follower(cluster):
    """S has ten messages and the consumer C, which wants none of them."""
    with cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)
        config = {"durable_name": "C", "ack_policy": "explicit", "deliver_policy": "new"}
        ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
        leader = cluster[ask(wire, "STREAM.INFO.S")["cluster"]["leader"]]
    return leader, next(member for member in cluster if member is not leader)


@test(only_ours=True)
def publishes_between_two_leaders_wait_and_keep_their_order(context):
    with healthy_cluster(context.binary) as cluster:
        create_filled(cluster["n1"].wire(), "S", 3)
        for _ in range(5):
            leader = ask(cluster["n1"].wire(), "STREAM.INFO.S")["cluster"]["leader"]
            with cluster[leader].wire() as wire:
                answers, began = [], time.monotonic()
                elected = wire.sub("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.S")
                ask(wire, "STREAM.LEADER.STEPDOWN.S")
                while not any(getattr(op, "sid", None) == elected for op in wire.pending):
                    inboxes = [wire.new_inbox() for _ in range(20)]
                    wire.send("".join(f"PUB S {inbox} 1\r\nx\r\n" for inbox in inboxes))
                    answers += [wire.take(lambda op, inbox=inbox: getattr(op, "subject", "") == inbox) for inbox in inboxes]
            seqs = [json.loads(answer.data)["seq"] for answer in answers if answer.data]
            assert seqs == sorted(set(seqs)), seqs
            assert len(seqs) == len(answers) or time.monotonic() > began + 1, "refused before it had waited"


@test(only_ours=True)
def a_publish_without_a_reply_waits_for_the_next_leader_beside_other_subscribers(context):
    with healthy_cluster(context.binary) as cluster:
        until_level(cluster, OWN_LEVEL)
        leader, follower = led_stream_and_follower(cluster)
        third = next(member for member in cluster if member not in (leader, follower))
        with follower.wire() as wire, follower.wire() as listener, leader.wire() as witness:
            witness.sub("gone")
            witness.flush()

            def has_witness():
                return "gone" in str([route.get("subscriptions_list") for route in follower.get("/routez?subs=1")["routes"]])

            until(has_witness, "the interest of the leader's server")
            began = time.monotonic()
            third.signal(signal.SIGSTOP)  # no election ends meanwhile
            leader.kill()
            until(lambda: not has_witness(), "the loss of the link")
            until(lambda: wire.request("gone", timeout=0.1), "no responders on the publisher's worker")
            listener.sub(">")
            listener.sub("S")
            listener.flush()
            wire.pub("S", "between")
            third.signal(signal.SIGCONT)
            assert listener.take(lambda op: getattr(op, "subject", "") == "S").data == b"between"
            ask(wire, "STREAM.MSG.GET.S", {"seq": 1})  # only a leader answers
            last = store(wire, "S", "after")["seq"]
            assert last == 12 or time.monotonic() > began + 1, "dropped before it had waited"


@test(only_ours=True)
def a_stream_with_very_many_subjects_stores_each_publish_once_through_updates_and_step_downs(context):
    def config(pattern):
        return json.dumps({"name": "S", "subjects": [pattern % i for i in range(5000)], "num_replicas": 3})

    changes = [("UPDATE.S", config("s.*.%d")), ("LEADER.STEPDOWN.S", ""), ("UPDATE.S", config("s.%d.*")), ("LEADER.STEPDOWN.S", "")]
    with healthy_cluster(context.binary) as cluster:
        by_name, seqs = {member.name: member.wire() for member in cluster}, []
        info = ask(by_name["n1"], "STREAM.CREATE.S", json.loads(config("s.%d.*")))
        for verb, body in changes:
            wires = [wire for name, wire in by_name.items() if name != info["cluster"]["leader"]]
            inbox, began = wires[0].new_inbox(), time.monotonic()
            wires[0].pub(f"$JS.API.STREAM.{verb}", body, inbox)
            while not any(getattr(op, "subject", "") == inbox for op in wires[0].pending):
                for wire in wires:
                    answer = wire.request(("s.0.4999", "s.4999.0")[len(seqs) % 2], "x")
                    assert answer.data or time.monotonic() > began + 1, "refused before it had waited"
                    seqs += [json.loads(answer.data)["seq"]] if answer.data else []
            info = ask(wires[0], "STREAM.INFO.S")
        assert seqs == list(range(1, info["state"]["messages"] + 1))


@test(only_ours=True)
def a_server_without_a_quorum_refuses_publishes_and_pulls(context):
    with healthy_cluster(context.binary) as cluster:
        _, follower = led_stream_and_follower(cluster)
        for member in cluster:
            if member is not follower:
                member.kill()
        cluster.until_whole()
        with follower.wire() as wire:
            for subject in ("nobody", "S", "S", "$JS.API.CONSUMER.MSG.NEXT.S.C"):
                assert wire.request(subject, "1").headers.startswith("NATS/1.0 503"), subject


@test(only_ours=True)
def a_pull_with_heartbeats_ends_when_its_leader_has_died(context):
    with healthy_cluster(context.binary) as cluster:
        leader, follower = led_stream_and_follower(cluster)
        with follower.wire() as wire:
            inbox, hour_ns = wire.new_inbox(), 3600 * 10**9
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"expires": 2 * hour_ns, "idle_heartbeat": hour_ns}), inbox)
            ask(wire, "CONSUMER.INFO.S.C", wanted=lambda info: info.get("num_waiting") == 1)
            leader.kill()
            assert wire.take(lambda op: getattr(op, "subject", "") == inbox).headers.startswith("NATS/1.0 409 Leadership Change")


@test(only_ours=True)
def a_pull_that_follows_a_step_down_reaches_the_next_leader(context):
    pull = "$JS.API.CONSUMER.MSG.NEXT.S.C"
    with healthy_cluster(context.binary) as cluster:
        with led_stream_and_follower(cluster)[1].wire() as wire:
            ask(wire, "STREAM.INFO.S")
            for _ in range(3):
                inbox = wire.new_inbox()
                wire.pub(pull, "1", inbox)
                ask(wire, "CONSUMER.INFO.S.C", wanted=lambda info: info.get("num_waiting") == 1)
                wire.pub("$JS.API.STREAM.LEADER.STEPDOWN.S", "", wire.new_inbox())
                assert "409" in wire.take(lambda op, inbox=inbox: getattr(op, "subject", "") == inbox).headers
                began, status = time.monotonic(), wire.request(pull, '{"no_wait":true}').headers
                assert "404" in status or time.monotonic() > began + 1, "refused before it had waited"


@test(only_ours=True)
def a_leader_that_hears_no_majority_gives_no_message(context):
    with healthy_cluster(context.binary) as cluster:
        leader, _ = led_stream_and_follower(cluster)
        others = [member for member in cluster if member is not leader]
        with leader.wire() as wire:
            try:
                for member in others:
                    member.signal(signal.SIGSTOP)
                    os.waitid(os.P_PID, member.process.pid, os.WSTOPPED)
                assert error_of(wire, "STREAM.MSG.GET.S", {"last_by_subj": "S"}) == 10008
            finally:
                for member in others:
                    member.signal(signal.SIGCONT)


def restart_with(member, limit):
    block = f'jetstream {{ store_dir: "{member.dir}/store", {limit} }}\n'
    member.stop()
    member.store = lambda: block
    member.start()


def is_refused(wire, subject):
    reply = wire.request(subject, bytes(100_000), timeout=3)
    return reply and b"10023" in reply.data


@test(only_ours=True)
def a_leader_over_its_store_limit_hands_over_to_a_replica_with_room(context):
    with three(context, "") as cluster:
        restart_with(cluster["n1"], "max_file_store: 1MB, max_memory_store: 1MB")
        cluster.until_healthy()
        create(cluster, "F")
        create(cluster, "M", storage="memory")
        with cluster["n2"].wire() as wire:
            for name in "FM":
                assert leader_of(wire, name) == "n1"
                for _ in range(15):
                    publish(wire, f"{name}.x", bytes(100_000))
                until(lambda name=name: leader_of(wire, name) in ("n2", "n3"), name)


@test(only_ours=True)
def a_lead_stays_when_all_replicas_are_over_their_store_limits(context):
    with three(context, "max_file_store: 1MB") as cluster:
        create(cluster, "F")
        create(cluster, "CLOCK", storage="memory", allow_msg_ttl=True)
        with cluster["n2"].wire() as wire:
            until(lambda: is_refused(wire, "F.x"), "the stores are full")

            def let_three_ticks_pass():
                publish(wire, "CLOCK.x", TTL="3s")
                until(lambda: not wire.api("STREAM.INFO.CLOCK")["state"]["messages"], "it expires")

            let_three_ticks_pass()
            before = until(lambda: leader_of(wire, "F"), "a leader")
            wire.sub("$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.F")
            let_three_ticks_pass()
            assert not wire.take(lambda op: "ELECTED" in getattr(op, "subject", ""), timeout=0.01)
            assert wire.api("STREAM.LEADER.STEPDOWN.F").get("success")
            until(lambda: leader_of(wire, "F") not in (None, before), "another leader")
