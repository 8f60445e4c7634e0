"""Scheduled backups of clusters, and one stream from them into a running cluster."""

import asyncio
import json
import os
import tempfile
from pathlib import Path

from lib.cluster.backups import back_up, filled_cluster, now, tool
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import as_operator, create_filled, messages_of, until_on
from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.stream_restores import restore
from lib.patient import nats
from lib.server import until
from run import test

PICTURE = os.urandom(300_000)


def add_consumer(wire, stream, name, **config):
    config |= {"durable_name": name, "ack_policy": "explicit"}
    ask(wire, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


@test(only_ours=True)
def a_deleted_stream_comes_back_from_the_member_with_the_best_copy(context):
    with filled_cluster(context) as (cluster, folder, messages), cluster["n2"].wire() as wire:
        n1, n2, _ = cluster
        back_up(context, n1)
        os.rename(f"{folder}/n1", f"{folder}/a-stale-one")
        add_consumer(wire, "ALL", "pull")
        add_consumer(wire, "ALL", "push", deliver_subject="pushed")
        inbox = wire.new_inbox()
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.ALL.pull", "1", inbox)
        wire.request(wire.take(lambda op: op.subject == "ALL").reply, "+ACK")
        store(wire, "ALL", "later")
        create_filled(wire, "RAM", 1, storage="memory")
        lowered = ask(wire, "STREAM.INFO.ONE")["config"] | {"max_msg_size": 5, "sealed": True}
        ask(wire, "STREAM.UPDATE.ONE", lowered)
        back_up(context, n1)

        assert "exists" in restore(context, n2, folder, "--stream", "ALL", code=2)
        assert "A > ALL" in restore(context, n2, folder, "--stream", "TYPO", code=2)
        restore(context, n2, folder, "--stream", "ALL", "--as", "COPY")
        assert store(wire, "ALL", "after the backup")["stream"] == "ALL"
        assert messages_of(wire, "COPY") == [*messages, "later"]
        pushed = ask(wire, "CONSUMER.INFO.COPY.push")["config"]["deliver_subject"]
        assert pushed == "restored.COPY.pushed"

        ask(wire, "STREAM.DELETE.ALL")
        report = restore(context, n2, folder, "--stream", "ALL", "--json")
        assert (report["messages"], report["consumers"], report["replicas"]) == (11, 2, 3), report
        until_on(wire, "ALL", "n1 n2 n3")
        assert messages_of(wire, "ALL") == [*messages, "later"]
        assert ask(wire, "CONSUMER.INFO.ALL.pull")["ack_floor"]["stream_seq"] == 1
        assert store(wire, "ALL", "again")["seq"] == 12

        login = {"account": "A", "user": "a", "password": "a"}
        Path(n2.dir, "cluster.json").write_text(json.dumps({"servers": [n2.url], "app": login}))
        words = ["restore", "-c", f"{n2.dir}/server.conf", "--operator-dir", n2.dir]
        words += ["--stream", "ONE", "--as", "TWO"]
        assert "not for B" in tool(context, *words, "--account", "B", code=2)
        assert "backup of n3: 10 messages" in tool(context, *words)
        assert ask(wire, "STREAM.INFO.TWO")["config"]["max_msg_size"] == 5
        assert "memory" in restore(context, n2, folder, "--stream", "RAM", "--as", "R", code=1)


@test(only_ours=True)
def a_name_cannot_control_the_terminal_of_restore_or_replicate(context):
    with filled_cluster(context) as (cluster, folder, _), cluster["n1"].wire() as wire:
        n1 = cluster["n1"]
        ask(wire, "STREAM.CREATE.X\x1b[2J", {"name": "X\x1b[2J", "subjects": ["x"]})
        replicated = as_operator(n1, "replicate", "--stream", "X\x1b[2J")
        back_up(context, n1)
        for said in replicated, restore(context, n1, folder, "--stream", "TYPO", code=2):
            assert r"A > X\x1b[2J" in said and "\x1b" not in said


async def fill_buckets(member):
    async with await nats.connect(member.url) as client:
        js = client.jetstream()
        keys = await js.create_key_value(bucket="k", history=5, replicas=3)
        await keys.put("a.b", b"first")
        await keys.put("a.b", b"second")
        for bucket, names in ("o", ["picture", "gone"]), ("emptied", ["gone"]):
            objects = await js.create_object_store(bucket, replicas=3)
            for name in names:
                await objects.put(name, PICTURE)
            await objects.delete("gone")


async def check_buckets(member):
    async with await nats.connect(member.url) as client:
        js = client.jetstream()
        keys = await js.key_value("longer")
        assert [one.value for one in await keys.history("a.b")] == [b"first", b"second"]
        objects = await js.object_store("old")
        picture = await objects.get("picture")
        assert picture.data == PICTURE and picture.info.bucket == "old"
        await objects.put("new", b"new")


@test(only_ours=True)
def buckets_come_back_from_scheduled_backups_under_other_names(context):
    with (
        tempfile.TemporaryDirectory() as folder,
        healthy_cluster(
            context.binary, conf=f'backup {{ to: "{folder}", every: 1s }}', room="key: secret"
        ) as cluster,
        cluster["n1"].wire() as wire,
    ):
        n1 = cluster["n1"]
        asyncio.run(fill_buckets(n1))
        add_consumer(wire, "KV_k", "c", filter_subject="$KV.k.a.*")
        info = ask(wire, "STREAM.INFO.KV_k")
        ask(wire, "STREAM.UPDATE.KV_k", info["config"] | {"max_bytes": info["state"]["bytes"]})
        at = now().isoformat()
        ask(wire, "STREAM.PURGE.KV_k")
        purged = now().isoformat()

        def have_all_backed_up():
            servers = n1.get("/clusterz")["cluster"]["servers"]
            return all(one.get("backup", {}).get("last_success", "") > purged for one in servers)

        until(have_all_backed_up, n1.log_text)
        conf = ["-c", f"{n1.dir}/server.conf"]
        assert "key" in restore(context, n1, folder, "--stream", "KV_k", "--as", "x", code=2)
        restore(context, n1, *conf, "--stream", "KV_k", "--as", "longer", "--at", at)
        said = restore(context, n1, *conf, "--stream", "OBJ_o", "--as", "OBJ_old")
        assert "Objects in the bucket: 1\n" in said
        emptied = [*conf, "--stream", "OBJ_emptied", "--as"]
        assert "Objects in the bucket: 1\n" in restore(context, n1, *emptied, "filled")
        report = restore(context, n1, *emptied, "empty", "--allow-empty", "--json")
        assert report["objects"] == 0 < report["messages"]
        asyncio.run(check_buckets(n1))
        assert ask(wire, "CONSUMER.INFO.KV_longer.c")["num_pending"] == 2
        assert ask(wire, "STREAM.INFO.KV_k")["state"]["messages"] == 0

        for member in cluster:
            member.reload(more=member.more.replace("every: 1s", "every: off"))
        back_up(context, n1)
        for chunk in Path(folder, "n1/chunks").glob("*/*"):
            chunk.unlink()
        again = [*conf, "--stream", "OBJ_o", "--as", "again"]
        assert "n1/chunks" in restore(context, n1, *again, "--from", "n1", code=2)
        assert "n1/chunks" in restore(context, n1, *again, code=1)
        assert ask(wire, "STREAM.INFO.OBJ_again")["state"]["bytes"] > len(PICTURE)


@test(only_ours=True)
def one_command_backs_up_all_regions_or_one(context):
    with tempfile.TemporaryDirectory() as folder:
        conf = f'backup {{ to: "{folder}", every: off }}'
        with SuperCluster(context, {"east": 2, "west": 1}, conf=conf, jetstream=True) as regions:
            regions.until_healthy()
            east, west = regions["east"][0], regions["west"][0]
            back_up(context, east, "--region", "west")
            assert os.listdir(folder) == ["west-1"]
            back_up(context, west)
            assert sorted(os.listdir(folder)) == ["east-1", "east-2", "west-1"]
            assert "north" in back_up(context, east, "--region", "north", code=2)
            west.stop()
            back_up(context, east, "--region", "east")
            assert "west-1: NOT backed up: the server is offline" in back_up(context, east, code=2)
