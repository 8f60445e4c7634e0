"""$JS.API.HW.TXN in a cluster. The simulation has its faults (tests/sim/cluster_transfers.h)."""

import asyncio
import base64
import contextlib
import json
import signal

import nats
from lib.cluster.replicas import configure, lead_from
from lib.cluster.rig import ask, healthy_cluster
from lib.server import until
from run import test


def create_bucket(wire, name, replicas=3, tags=(), **more):
    config = {"subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 5, "allow_direct": True}
    configure(wire, "CREATE", f"KV_{name}", replicas, tags, allow_rollup_hdrs=True, **config, **more)


def put(bucket, key, text, **more):
    return {"bucket": bucket, "key": key, "text": text, **more}


def transact(wire, *ops):
    return wire.api("HW.TXN", {"ops": ops})


def refusal(answer):
    return answer["error"]["err_code"], answer.get("failed")


def get(wire, bucket, key):
    return wire.request(f"$JS.API.DIRECT.GET.KV_{bucket}.$KV.{bucket}.{key}").data


def last_seqs(wire, *buckets):
    return [ask(wire, f"STREAM.INFO.KV_{name}")["state"]["last_seq"] for name in buckets]


@test(only_ours=True)
def a_transaction_within_a_stream_works_through_each_server(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            create_bucket(wire, "three")
            create_bucket(wire, "one", 1)
            create_bucket(wire, "memory", 1, storage="memory")
        for member, bucket in ((m, b) for m in cluster for b in ("three", "one", "memory")):
            with member.wire() as wire:
                [last] = last_seqs(wire, bucket)
                key = member.name
                check = {"bucket": bucket, "key": key, "op": "check", "expected_seq": 0}
                answer = transact(wire, put(bucket, key, "1"), check, put(bucket, key, "2"))
                assert [result["seq"] for result in answer["results"]] == [last + 1, 0, last + 2], answer
                assert get(wire, bucket, key) == b"2"

                stale = put(bucket, key, "3", expected_seq=last + 1)
                answer = transact(wire, put(bucket, "other", "x"), stale)
                assert refusal(answer) == (19201, {"op": 1, "current_seq": last + 2}), answer
                assert last_seqs(wire, bucket) == [last + 2]

                rollup = put(bucket, key, "4", expected_seq=last + 2, headers={"Nats-Rollup": "sub"})
                assert "results" in transact(wire, rollup)
                subject = f"$KV.{bucket}.{key}"
                info = ask(wire, f"STREAM.INFO.KV_{bucket}", {"subjects_filter": subject})
                assert info["state"]["subjects"] == {subject: 1}


@test(only_ours=True)
def a_transaction_over_streams_stores_all_or_nothing(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            for name, leader in zip("ab", ("n2", "n3"), strict=True):
                create_bucket(wire, name)
                lead_from(wire, f"KV_{name}", leader)
            create_bucket(wire, "c", 1, ["on:n1"], max_msg_size=10)
            create_bucket(wire, "memory", 1, storage="memory")
        for count, member in enumerate(cluster):
            with member.wire() as wire:
                ops = [put(name, "k", member.name, expected_seq=count) for name in "cab"]
                for at, wrong, code in (
                    (0, {"text": "more than ten bytes"}, 10054),
                    (1, {"expected_seq": 99}, 19201),
                    (2, {"expected_seq": 99}, 19201),
                    (1, {"bucket": "none"}, 10059),
                    (2, {"bucket": "memory"}, 19200),
                ):
                    answer = transact(wire, *ops[:at], ops[at] | wrong, *ops[at + 1 :])
                    assert (answer["error"]["err_code"], answer["failed"]["op"]) == (code, at), answer
                assert last_seqs(wire, *"abc") == [count] * 3
                results = transact(wire, *ops)["results"]
                assert results == [{"stream": f"KV_{name}", "seq": count + 1} for name in "cab"]
                assert [get(wire, name, "k") for name in "abc"] == [member.name.encode()] * 3


@test(only_ours=True)
def a_held_stream_says_so_and_goes_on_when_the_other_is_deleted(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_bucket(wire, "held", 1, ["on:n1"])
        create_bucket(wire, "decides", 1, ["on:n3"])
        advisories = wire.sub("$JS.EVENT.ADVISORY.STREAM.TRANSACTION_IN_DOUBT.KV_held")
        cluster["n3"].signal(signal.SIGSTOP)
        try:
            wire.pub("$JS.API.HW.TXN", json.dumps({"ops": [put("held", "k", "x"), put("decides", "k", "x")]}))
            cluster["n1"].until_logged("its transaction waits for other streams account=A stream=KV_held")
            assert last_seqs(wire, "held") == [0]
            wire.pub("$KV.held.later", "x", inbox := wire.new_inbox())
            ask(wire, "STREAM.DELETE.KV_decides", wanted=lambda answer: "error" not in answer or answer["error"]["err_code"] == 10059)
            advisory = wire.take(lambda op: getattr(op, "sid", None) == advisories)
            assert json.loads(advisory.data)["streams"] == ["KV_held", "KV_decides"]
            assert json.loads(wire.take(lambda op: getattr(op, "subject", None) == inbox).data)["seq"] == 1
        finally:
            cluster["n3"].signal(signal.SIGCONT)


@test(only_ours=True)
async def transfers_keep_their_sum_while_leaders_are_killed(context):
    banks, transfers = "abc", []

    async def request(nc, subject, body):
        reply = await nc.request(f"$JS.API.{subject}", json.dumps(body).encode(), timeout=2)
        return json.loads(reply.data)

    async def balance(nc, bank):
        page = await request(nc, f"HW.KEYS.KV_{bank}", {"values": True})
        return int(base64.b64decode(page["keys"][0]["value"])), page["keys"][0]["seq"]

    async def transfer_on_and_on(nc, pair):
        while True:
            with contextlib.suppress(nats.errors.Error, KeyError):
                ops = []
                for bank, amount in zip(pair, (-1, 1), strict=True):
                    value, seq = await balance(nc, bank)
                    ops.append(put(bank, "balance", str(value + amount), expected_seq=seq))
                transfers.append((await request(nc, "HW.TXN", {"ops": ops}))["results"])
            await asyncio.sleep(0)

    async def more_transfers():
        wanted = len(transfers) + 10
        await asyncio.to_thread(until, lambda: len(transfers) >= wanted, "ten more transfers")

    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            for bank in banks:
                create_bucket(wire, bank)
                lead_from(wire, f"KV_{bank}", "n2" if bank == "b" else "n3")
            transact(wire, *(put(bank, "balance", "1000") for bank in banks))
        nc = await nats.connect(cluster["n1"].client_url)
        tasks = [asyncio.create_task(transfer_on_and_on(nc, pair)) for pair in ("ab", "cb", "ca")]
        for victim in cluster["n3"], cluster["n2"]:
            await more_transfers()
            victim.kill()
            await more_transfers()
            await asyncio.to_thread(victim.start)
            await asyncio.to_thread(cluster.until_healthy)
        for task in tasks:
            task.cancel()
        await nc.close()

        with cluster["n1"].wire() as wire:

            def balances():
                """None: a late transfer has come in between."""
                last = {bank: ask(wire, f"STREAM.MSG.GET.KV_{bank}", {"last_by_subj": f"$KV.{bank}.balance"})["message"] for bank in banks}
                checks = [{"bucket": bank, "key": "balance", "op": "check", "expected_seq": last[bank]["seq"]} for bank in banks]
                return "results" in transact(wire, *checks) and [int(base64.b64decode(one["data"])) for one in last.values()]

            assert sum(until(balances, "the balances at one moment")) == 3000
        stored = [(result["stream"], result["seq"]) for results in transfers for result in results]
        assert len(set(stored)) == len(stored)
