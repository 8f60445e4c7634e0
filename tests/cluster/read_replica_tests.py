"""Read replicas: what they follow, whom they serve, and how they are configured."""

import contextlib
import io
import os
import subprocess
import sys
import tempfile
import types
from pathlib import Path

import nats
from lib import patient  # noqa: F401
from lib.cluster.clocks import give_clock
from lib.cluster.disks import has_trouble, set_full
from lib.cluster.failover import metric
from lib.cluster.read_replicas import BUCKET, IN_WEST, KEY, get, until_current, until_cut_off, until_read_replica
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, configure, create_filled, messages_of, until_on
from lib.cluster.replicated import SHORT_LOG, publish, publish_many
from lib.cluster.replicated import messages_of as direct_messages_of
from lib.cluster.rig import ask, store
from lib.cluster.streams import PROGRAMS, hosts_of, running
from lib.cluster.takeover import genuine, swap
from lib.server import until
from run import Skip, test

OBJECTS = {"subjects": ["$O.O.C.>", "$O.O.M.>"], "allow_rollup_hdrs": True, "discard": "new", **IN_WEST}
KEPT_LOG_BYTES = (8 * 64 + 4 * 256) << 10  # with SHORT_LOG: eight checkpoints, and segments that are partly used


def connected_get(wire, stream, subject):
    """Repeated while the stream has no leader."""

    def attempt():
        answer = wire.request(f"$JS.API.DIRECT.GET.{stream}.{subject}", timeout=3)
        return answer and answer.data and "HW-No-Leader-Since" not in answer.headers and answer

    return until(attempt, f"a get of {subject}")


@test(only_ours=True)
async def a_region_reads_from_its_read_replica_also_when_cut_off(context):
    with contextlib.ExitStack() as stack:
        go = str(Path(stack.enter_context(tempfile.TemporaryDirectory()), "watch"))
        subprocess.run(["go", "build", "-o", go, "."], cwd=PROGRAMS, check=True)
        regions = stack.enter_context(SuperCluster(context, {"east": 3, "west": 2}, jetstream=True, rtt_s=0.02))
        east = stack.enter_context(regions["east"][0].wire())
        wires = [stack.enter_context(server.wire()) for server in regions["west"]]
        configure(east, "CREATE", "KV_B", 3, **BUCKET)
        configure(east, "CREATE", "OBJ_O", 1, **OBJECTS)
        create_filled(east, "QUEUE", 3, retention="workqueue", **IN_WEST)
        reader = until_current(east, "KV_B")
        until_on(east, "KV_B", "east-1 east-2 east-3")

        for at, wire in enumerate(wires):
            store(wire, "$KV.B.kept", f"put {at}")
            assert get(wire, "KV_B", "$KV.B.kept").data.decode() == f"put {at}"
            ask(wire, "HW.TXN", {"ops": [{"bucket": "B", "key": "kept", "text": "txn"}]})
            assert get(wire, "KV_B", "$KV.B.kept").data == b"txn"
        store(east, "$KV.B.purged", "purged")
        ask(east, "STREAM.PURGE.KV_B", {"filter": "$KV.B.purged"})
        ask(east, "STREAM.MSG.DELETE.KV_B", {"seq": store(east, "$KV.B.deleted", "deleted")["seq"]})
        last = store(east, "$KV.B.last", "last")["seq"]
        ask(wires[0], "CONSUMER.CREATE.QUEUE.C", {"stream_name": "QUEUE", "config": {"durable_name": "C", "ack_policy": "explicit"}})
        for wire in wires:
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.QUEUE.C", "1", wire.new_inbox())
            assert wire.request(wire.take(lambda op: getattr(op, "subject", "") == "QUEUE").reply, "+ACK")

        data = os.urandom(6 << 20)
        async with await nats.connect(f"nats://{regions['east'][0].client_url}") as client:
            await (await client.jetstream().object_store("O")).put("large", io.BytesIO(data))
        for name in ("KV_B", "OBJ_O", "QUEUE"):
            until_current(east, name)

        async def read_everything(server):
            async with await nats.connect(f"nats://{server.client_url}") as client:
                bucket = await client.jetstream().key_value("B")
                assert sorted(await bucket.keys()) == ["kept", "last"]
                assert [entry.value for entry in await bucket.history("kept")][-2:] == [b"put 1", b"txn"]
                assert (await bucket.get("last")).value == b"last"
                assert (await (await client.jetstream().object_store("O")).get("large")).data == data
                assert (await client.jetstream().stream_info("QUEUE")).state.messages == 8

        before = regions.line("east", "west").carried
        for server in regions["west"]:
            await read_everything(server)
        assert regions.line("east", "west").carried - before < len(data) / 2

        regions.cut("west")
        until_cut_off(regions, 3)
        newer = store(east, "$KV.B.last", "newer")["seq"]
        for server, wire in zip(regions["west"], wires, strict=True):
            await read_everything(server)
            assert "HW-No-Leader-Since" in get(wire, "KV_B", "$KV.B.last").headers
            assert "error" in wire.api("STREAM.MSG.GET.KV_B", {"seq": last})
        beside = next(server for server in regions["west"] if server.name != reader)
        clients = [go], ["node", PROGRAMS / "watch.mjs"], [sys.executable, PROGRAMS / "watch.py"]
        outputs = [stack.enter_context(running([*words, f"nats://{beside.client_url}"])) for words in clients]
        until(lambda: all(f"all {last}" in lines for lines in outputs), lambda: outputs)

        until_read_replica(east, "KV_B", lambda one: one.get("offline") and one["lag"] > 0 and not one["current"])
        until(lambda: sum(sum(metric(one, "holdwater_read_replica_lag_entries", '"KV_B"')) for one in regions["east"]) > 0, "the lag")
        until(lambda: regions["east"][0].health("?account=A&stream=KV_B")[0] == 200, "a healthy stream")

        regions.heal()
        until(lambda: all(f"all {newer}" in lines for lines in outputs), lambda: outputs)
        until(lambda: reader in hosts_of(east, "KV_B").values(), "the watchers in the leader's list")


def outrun_read_replica(context, voters, fail, mend):
    """Between fail and mend of its server, the stream gets many times the log that a leader keeps."""
    if not context.layer:
        raise Skip("needs --layer")
    regions = SuperCluster(context, {"east": 3, "west": 2}, jetstream=True, rtt_s=0, room=SHORT_LOG)
    for server in regions["west"]:
        give_clock(server, context.layer)
    with regions, regions["east"][0].wire() as east:
        configure(east, "CREATE", "S", voters, subjects=["S.*"], max_msgs_per_subject=1, **IN_WEST)
        publish_many(east, [("S.kept", "kept"), ("S.purged", "purged"), ("S.key", "old")])
        reader = regions.server(until_current(east, "S"))

        fail(reader)
        for _ in range(200):
            publish(east, "S.pad", os.urandom(40_000))
        ask(east, "STREAM.PURGE.S", {"filter": "S.purged"})
        publish(east, "S.key", "new")
        until_read_replica(east, "S", lambda one: one["lag"] > 0 and not one["current"])
        until(lambda: reader not in regions.running() or has_trouble(reader), "the full disk")
        for server in regions["east"]:
            assert (usage := server.until_at_rest())["log_bytes"] <= KEPT_LOG_BYTES, usage
        for server in regions.running():
            with server.wire() as wire:
                assert connected_get(wire, "S", "S.key").data == b"new"

        mend(reader)
        assert until_current(east, "S") == reader.name
        wanted = [data for _, data in direct_messages_of(east, "S")]
        regions.cut("west")
        until_cut_off(regions, 1)
        with reader.wire() as wire:
            assert [data for _, data in direct_messages_of(wire, "S")] == wanted and len(wanted) == 3


@test(only_ours=True)
def a_full_read_replica_pins_no_log_and_catches_up(context):
    outrun_read_replica(context, 3, lambda server: set_full(server, True), lambda server: set_full(server, False))


@test(only_ours=True)
def an_absent_read_replica_pins_no_log_and_catches_up(context):
    outrun_read_replica(context, 1, lambda server: server.kill(), lambda server: server.start())


@test(only_ours=True)
def read_replicas_are_checked_kept_and_counted(context):
    regions = SuperCluster(context, {"east": 1, "west": 2}, jetstream=True)
    for server in regions:
        server.more = server.more.replace("jetstream: enabled", 'jetstream { max_file: 3MB, read_replicas: "west" }')
    with regions, regions["east"][0].wire() as wire:

        def refusal(**config):
            answer = ask(wire, "STREAM.CREATE.X", {"name": "X", **config}, lambda a: a.get("error", {}).get("err_code") != 10008)
            return answer["error"]["description"]

        def named(verb, **config):
            return configure(wire, verb, "S", 1, **config)["config"]["metadata"].get(KEY)

        until(lambda: configure(wire, "CREATE", "S", 1) and named("UPDATE") == "west", "the default")
        assert 'unknown cluster "West"' in refusal(metadata={KEY: "West"})
        assert "5 clusters at most" in refusal(metadata={KEY: "a,b,c,d,e,f"})
        assert "async persist mode" in refusal(metadata={KEY: "west"}, persist_mode="async")
        assert "insufficient storage" in refusal(max_bytes=2 << 20)
        assert configure(wire, "CREATE", "NEW", 1)["config"]["metadata"][KEY] == "west"

        messages = create_filled(wire, "S", 1)
        size = ask(wire, "STREAM.INFO.S")["state"]["bytes"]
        ask(wire, "INFO", wanted=lambda info: info.get("storage") == 2 * size)
        assert named("UPDATE", metadata={KEY: ""}) == named("UPDATE") == "none"
        ask(wire, "INFO", wanted=lambda info: info.get("storage") == size)
        assert named("UPDATE", metadata={KEY: " east, west\n"}) == named("CREATE") == named("UPDATE") == " east, west\n"
        assert named("UPDATE", metadata={"owner": "me"}) == named("UPDATE", metadata={}) == " east, west\n"

        first = until_current(wire, "S")
        administer(regions["east"][0], "SERVER.EVACUATE", {"peer": first})
        second = until_read_replica(wire, "S", lambda one: one["current"] and one["name"] != first)
        named("UPDATE", placement={"cluster": "west"})
        until_on(wire, "S", second)
        assert until_current(wire, "S") == "east-1"
        assert messages_of(wire, "S") == messages


@test(only_ours=True)
def read_replicas_need_their_cluster_level(context):
    regions = SuperCluster(context, {"east": 1, "west": 1}, jetstream=True)
    held, usual = regions["west"][0], regions["west"][0].store()
    held.store = lambda: usual.replace("{", "{ max_cluster_level: 9,", 1)
    with regions, regions["east"][0].wire() as wire:
        answer = ask(wire, "STREAM.CREATE.S", {"name": "S", **IN_WEST}, lambda a: a.get("error", {}).get("err_code") != 10008)
        assert "read replicas need cluster level 10" in answer["error"]["description"], answer


@test(only_ours=True)
def a_stream_of_nats_server_gets_its_read_replica_after_the_takeover(context):
    before = types.SimpleNamespace(binary=genuine(context), is_ours=False)
    with SuperCluster(before, {"east": 2, "west": 2}, jetstream=True) as regions:
        with regions["east"][0].wire() as wire:
            messages = create_filled(wire, "S", 2, placement={"cluster": "east"}, **IN_WEST)
        swap(regions, context.binary)
        for server in regions:
            server.start()
        with regions["west"][0].wire() as wire:
            until_on(wire, "S", "east-1 east-2")
            assert until_current(wire, "S").startswith("west")
            assert get(wire, "S", "S").data.decode() == messages[-1]
