"""Backups of a whole cluster, and a member's store without its cluster."""

import datetime
import json
import os
import shlex
import subprocess
from pathlib import Path

from lib.cluster.backups import back_up, filled_cluster, now, tool
from lib.cluster.commands import repair
from lib.cluster.replicas import create_filled, lead_from, messages_of, until_on, wipe
from lib.cluster.rig import ACCOUNTS, SYSTEM, ask, healthy_cluster, store
from lib.server import Server, until
from lib.wire import Wire
from run import test


@test(only_ours=True)
def one_command_backs_a_cluster_up_and_the_plan_restores_it(context):
    with filled_cluster(context) as (cluster, folder, messages):
        n1, n2, n3 = cluster
        targets = [f"{folder}/{member.name}" for member in cluster]
        assert "system account" in back_up(context, n1, user="a", code=2)
        before = now()
        reports = back_up(context, n1, "--json")["servers"]
        with open(f"{folder}/n3/BACKUP") as file:
            mark = json.load(file)
        for about in mark, tool(context, "check-store", targets[2], "--json"):
            assert (about["server"], about["cluster"], sorted(about["servers"])) == ("n3", "C1", ["n1", "n2", "n3"])
            assert [(s["account"], s["name"], s["replicas"]) for s in about["streams"]] == [("A", "ALL", 3), ("A", "ONE", 1)]
            assert before <= datetime.datetime.fromisoformat(about["time"]) <= now()
        text = tool(context, "check-store", f"{n1.dir}/store")
        assert 'store of server "n1" in cluster "C1"' in text and "streams: A > ALL; 1 more" in text, text
        text = tool(context, "restore", targets[2], f"{folder}/late", "--at", "2100-01-01T00:00:00Z")
        assert f"reaches only to {mark['time']}" in text, text

        n3.stop()
        with n1.wire() as wire:
            store(wire, "ALL", "later")
        text = back_up(context, n2, code=2)
        assert "n3: NOT backed up: the server is offline" in text and "n1: backed up" in text, text
        plan = tool(context, "restore", "--plan", *targets, "--json")
        assert plan["time"] == reports["n3"]["report"]["time"] and not plan["missing_servers"], plan
        assert "same server" in tool(context, "restore", "--plan", targets[0], targets[0], code=2)
        assert "no backup" in tool(context, "restore", "--plan", targets[0], f"{folder}/none", code=2)

        text = tool(context, "restore", "--plan", *targets[:2], code=1)
        assert 'missing: a backup of server "n3"' in text and "lost: stream A > ONE" in text and "lost: stream A > ALL" not in text, text
        for member in cluster:
            wipe(member)
        for line in text.splitlines():
            if line.startswith("  holdwater "):
                tool(context, *shlex.split(line)[1:])
        for member in cluster:
            member.start()
        with n3.wire() as wire:
            until_on(wire, "ALL", "n1 n2 n3")
            assert messages_of(wire, "ALL") == [*messages, "later"]
        earlier = back_up(context, n3, "--json")["servers"]["n3"]["previous_target"]
        assert tool(context, "check-store", earlier, "--json")["time"] == mark["time"]
        assert "earlier store" not in back_up(context, n3)


@test(only_ours=True)
def stores_of_different_points_wait_for_an_operator(context):
    with filled_cluster(context) as (cluster, folder, messages):
        n1, _, n3 = cluster
        at = ["--at", now().isoformat()]
        with n1.wire() as wire:
            ask(wire, "STREAM.PURGE.ALL"), ask(wire, "STREAM.DELETE.ONE")
        back_up(context, n1)

        def restore(points):
            for member in cluster:
                wipe(member)
            for member, point in zip(cluster, points, strict=True):
                tool(context, "restore", f"{folder}/{member.name}", f"{member.dir}/store", *point)
                member.start()

        restore([at, at, []])
        n3.until_logged('"n3" is at its newest state')
        with n3.wire() as wire:  # a request is held for longer than a rescue takes
            assert wire.api("STREAM.NAMES")["error"]["err_code"] == 10008
        assert all("different points" in member.health()[1]["error"] for member in cluster)
        said = repair(n1, "rescue --force", None)
        assert "The newest store wins" in said and "Done: " in said, said
        until(lambda: n3.get("/jsz")["meta_cluster"].get("leader"), "the rescue")
        restore([at, at, at])
        cluster.until_healthy()
        with n1.wire() as wire:
            assert messages_of(wire, "ALL") == messages_of(wire, "ONE") == messages
        until(lambda: not os.path.exists(f"{n1.dir}/store/RESTORED"), "the point to be forgotten")


@test(only_ours=True)
def stores_of_one_point_have_all_of_a_transaction_or_nothing(context):
    with filled_cluster(context) as (cluster, folder, messages):
        names = "ONE", "ALL", "DECIDES"
        with cluster["n1"].wire() as wire:
            create_filled(wire, "DECIDES", 3)
            cluster.until_healthy()
            results = wire.api("HW.TXN", {"ops": [{"stream": name, "subject": name, "text": "part"} for name in names]})["results"]
            _, prepared, committed = (ask(wire, f"STREAM.MSG.GET.{one['stream']}", {"seq": one["seq"]})["message"]["time"] for one in results)
        back_up(context, cluster["n1"])

        # At both points the first two streams are held, and have no outcome in their logs.
        for point, parts in (prepared, []), (committed, ["part"]):
            for member in cluster:
                wipe(member)
            for member in cluster:
                tool(context, "restore", f"{folder}/{member.name}", f"{member.dir}/store", "--at", point)
                member.start()
            cluster.until_healthy()
            with cluster["n1"].wire() as wire:
                for name in names:
                    store(wire, name, "later")  # it waits for the outcome
                    assert messages_of(wire, name) == [*messages, *parts, "later"], (point, name)


@test(only_ours=True)
def a_members_backup_without_a_cluster_block_says_so_and_is_rescued(context):
    with filled_cluster(context) as (cluster, folder, messages):
        back_up(context, cluster["n1"])
        tool(context, "restore", f"{folder}/n3", f"{folder}/alone/store")
        with Server(context.binary, ACCOUNTS, directory=f"{folder}/alone") as alone:
            assert 'belongs to server "n3", a member of cluster "C1"' in alone.log_text()
            with Wire(alone.port) as wire, Wire(alone.port, SYSTEM) as system:
                assert messages_of(wire, "ONE") == messages
                assert "run `holdwater rescue`" in alone.log_text()
                assert "Done: " in repair(alone, "rescue --force", None)
                for peer in "n1", "n2":
                    ask(system, "SERVER.REMOVE", {"peer": peer})
                store(wire, "ALL", "alone")
                ops = [{"stream": name, "subject": name, "text": "both"} for name in ("ALL", "ONE")]
                assert "results" in wire.api("HW.TXN", {"ops": ops})
                assert messages_of(wire, "ALL") == [*messages, "alone", "both"]
                assert messages_of(wire, "ONE") == [*messages, "both"]


@test(only_ours=True)
def a_members_backup_becomes_the_store_of_a_single_server(context):
    with filled_cluster(context, "key: secret") as (cluster, folder, messages):
        n3 = cluster["n3"]
        n3.stop(), n3.start()  # a part is in a checkpoint
        cluster.until_healthy()
        with n3.wire() as wire:
            create_filled(wire, "MEMORY", 3, storage="memory")
            ask(wire, "CONSUMER.CREATE.ALL.c", {"stream_name": "ALL", "config": {"durable_name": "c", "ack_policy": "explicit"}})
            large = [str(n) * 700_000 for n in range(4)]
            for n, data in enumerate(large):
                store(wire, "ALL", data, {"Nats-Msg-Id": str(n)})
            until(lambda: n3.get("/jsz")["messages"] == 34, "the replicas")
            created, at = ask(wire, "STREAM.INFO.ALL")["created"], now().isoformat()
            ask(wire, "STREAM.DELETE.ALL")
        back_up(context, n3)
        assert "ONE" not in Path(folder, "n3/BACKUP").read_text()
        words = ["restore", f"{folder}/n3", f"{folder}/alone/store", "--standalone"]
        assert "key is needed" in tool(context, *words, code=2)
        Path(folder, "key").write_text("secret")
        report = tool(context, *words, "--at", at, "--key-file", f"{folder}/key", "--json")
        assert [report[name] for name in ("streams", "consumers", "messages", "problems")] == [3, 1, 34, []], report
        checked = tool(context, "check-store", f"{folder}/alone/store", "--json")
        assert checked["locked"] and checked["unknown_files"] == [], checked
        with Server(context.binary, ACCOUNTS, jetstream="key: secret\n", directory=f"{folder}/alone", monitor=True) as alone, Wire(alone.port) as wire:
            assert alone.get("/healthz") == {"status": "ok"} and "meta_cluster" not in alone.get("/jsz")
            assert messages_of(wire, "ALL") == messages + large
            assert messages_of(wire, "ONE") == messages_of(wire, "MEMORY") == messages
            assert ask(wire, "STREAM.INFO.ALL")["created"] == created
            assert store(wire, "ALL", "alone")["seq"] == ask(wire, "CONSUMER.INFO.ALL.c")["num_pending"] == 15


@test(only_ours=True)
def a_server_with_a_url_for_backup_dir_starts_and_fails_its_backups(context):
    with healthy_cluster(context.binary, room='backup_dir: "s3://offsite/hw", ') as cluster:
        assert "every backup will fail" in cluster["n1"].log_text()
        said = back_up(context, cluster["n1"], code=2)
        assert said.count("NOT backed up") == said.count("looks like a URL") == 3, said


def transact(wire, *names):
    """Returns the times of its messages."""
    results = wire.api("HW.TXN", {"ops": [{"stream": name, "subject": name, "text": "part"} for name in names]})["results"]
    return [ask(wire, f"STREAM.MSG.GET.{one['stream']}", {"seq": one["seq"]})["message"]["time"] for one in results]


@test(only_ours=True)
def a_standalone_restore_ends_a_transaction_or_names_it(context):
    with filled_cluster(context) as (cluster, folder, messages):
        names = "ONE", "ALL", "DECIDES"
        with cluster["n3"].wire() as wire:
            create_filled(wire, "DECIDES", 3)
            create_filled(wire, "ELSEWHERE", 1, ["on:n2"])
            lead_from(wire, "ALL", "n3"), lead_from(wire, "DECIDES", "n3")
            cluster.until_healthy()
            _, prepared, committed = transact(wire, *names)
            _, decided_elsewhere = transact(wire, "ONE", "ELSEWHERE")
        back_up(context, cluster["n3"])
        for name, point, parts in ("prepared", prepared, []), ("committed", committed, ["part"]):
            tool(context, "restore", f"{folder}/n3", f"{folder}/{name}/store", "--standalone", "--at", point)
            with Server(context.binary, ACCOUNTS, directory=f"{folder}/{name}") as alone, Wire(alone.port) as wire:
                assert [messages_of(wire, stream) for stream in names] == [messages + parts] * 3, name
        said = tool(context, "restore", f"{folder}/n3", f"{folder}/unknown", "--standalone", "--at", decided_elsewhere, code=1)
        assert "stream=ONE: it may lack its part of a transaction with stream ELSEWHERE" in said, said


@test(only_ours=True)
def a_standalone_restore_names_a_replica_that_is_behind_a_transaction(context):
    """A member catches up on one stream after the other, and a restore may end between the two."""
    with filled_cluster(context) as (cluster, folder, _):
        n1, _, n3 = cluster
        with n1.wire() as wire:
            create_filled(wire, "DECIDES", 3)
            lead_from(wire, "ALL", "n1"), lead_from(wire, "DECIDES", "n1")
            until(lambda: n3.get("/jsz")["messages"] == 30, "the replicas")
            n3.stop()
            transact(wire, "ALL", "DECIDES")
            point = now().isoformat()
            store(wire, "ALL", "later"), store(wire, "DECIDES", "later")
        n3.start()
        until(lambda: n3.get("/jsz")["messages"] == 34, "the replicas")
        tool(context, "backup", f"{n3.dir}/store", f"{folder}/n3")
        words = [context.binary, "restore", f"{folder}/n3", f"{folder}/alone", "--standalone", "--at", point, "--json"]
        done = subprocess.run(words, capture_output=True, text=True)
        is_half = json.loads(done.stdout)["messages"] == 31
        assert done.returncode == is_half and ("replica was behind" in done.stdout) == is_half, done
