"""Each host of a cluster restores itself from a repository, and all come to the same point."""

import json
import os
import subprocess
import time
from pathlib import Path

from lib.cluster.replicas import administer, create_filled, messages_of, until_on, wipe
from lib.cluster.repositories import as_admin, filled_cluster, tool
from lib.cluster.rig import ACCOUNTS, SYSTEM, healthy_cluster, store
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test


@test(only_ours=True)
def hosts_restore_one_after_the_other_to_the_same_point(context):
    with filled_cluster(context, room="key: secret, ") as (cluster, messages):
        n1, n2, n3 = cluster
        point = tool(n1, "backup")["time"]
        with n1.wire() as wire:
            store(wire, "ALL", "too late"), store(wire, "ONE", "too late")
        tool(n2, "backup"), tool(n3, "backup")
        assert tool(n2, "restore", "--plan")["time"] == point
        drill = tool(n2, "backup", "--drill", "--work-dir", n2.dir)
        assert drill["time"] == point and [(one["copies"], one["messages"]) for one in drill["streams"]] == [(3, 10), (1, 10)], drill
        tool(n3, "restore", f"{n3.dir}/alone/store", "--standalone")
        with Server(context.binary, ACCOUNTS, jetstream="key: secret\n", directory=f"{n3.dir}/alone") as alone, Wire(alone.port) as wire:
            assert messages_of(wire, "ONE") == [*messages, "too late"]

        for member in cluster:
            wipe(member)
        for member in cluster:
            member.start()
        cluster.until_healthy()
        for member in cluster:
            assert "began without" in tool(member, "backup", code=1)["error"]
        assert "not empty" in tool(n1, "restore", code=2)["error"]
        for member in cluster:
            wipe(member)
        for member in cluster:
            assert tool(member, "restore")["time"] == point
            member.start()
            tool(member, "backup")
        cluster.until_healthy()
        with n1.wire() as wire:
            assert messages_of(wire, "ALL") == messages_of(wire, "ONE") == messages


@test(only_ours=True)
def a_member_that_was_down_does_not_hold_a_restore_back(context):
    with filled_cluster(context) as (cluster, messages):
        n1, n2, n3 = cluster
        tool(n3, "backup"), tool(n1, "backup"), tool(n2, "backup")
        wipe(n2), n2.start()  # a replaced disk
        with n1.wire() as wire:
            until_on(wire, "ALL", "n1 n2 n3")
            cluster.until_healthy()
            n3.stop()
            store(wire, "ALL", "later")
        point = tool(n1, "backup")["time"]
        tool(n2, "backup")
        assert [one["behind"] for one in tool(n1, "restore", "--plan", code=1)["targets"]] == [False, False, True]
        for member in cluster:
            wipe(member)
        for member in cluster:
            report = tool(member, "restore")
            assert report["time"] == point and (member is not n3 or "catch up" in report["warnings"][0]), report
            member.start()
        cluster.until_healthy()
        with n3.wire() as wire:
            assert messages_of(wire, "ALL") == [*messages, "later"] and messages_of(wire, "ONE") == messages


@test(only_ours=True)
def a_cluster_that_began_again_keeps_its_earlier_backups_and_says_so(context):
    with filled_cluster(context) as (cluster, messages):
        n1 = cluster["n1"]
        as_admin(n1, "backup", "--cluster")
        point = tool(n1, "restore", "--plan")["time"]
        for member in cluster:
            wipe(member)
        for member in cluster:
            member.start()
        cluster.until_healthy()
        with n1.wire() as wire:
            create_filled(wire, "NEW", 3)
        as_admin(n1, "backup", "--cluster", code=1)
        said = as_admin(n1, "status", code=1)
        assert "began without" in said and "failed" not in said, said
        n1.until_logged("began without")
        for member in cluster:
            tool(member, "backup", "--keep", "1ns", code=1)
        for member in cluster:
            wipe(member)
        for member in cluster:
            tool(member, "restore", "--at", point), member.start()
        cluster.until_healthy()
        as_admin(n1, "backup", "--cluster")
        with n1.wire() as wire:
            assert messages_of(wire, "ALL") == messages_of(wire, "ONE") == messages


@test(only_ours=True)
def a_member_without_backups_is_named_until_it_is_removed(context):
    with filled_cluster(context) as (cluster, _):
        n1, n2, _ = cluster
        target = Path(tool(n1, "backup")["target"]).parent
        tool(n1, "backup", "--verify")  # so far the folder may be this host's own
        assert tool(n2, "backup", "--verify", code=1)["missing_servers"] == ["n2"]
        as_admin(n1, "backup", "--cluster")
        (target / "n2").rename(target / ".n2")
        for words in ("backup", "--list"), ("backup", "--verify"), ("restore", "--plan"):
            assert tool(n1, *words, code=1)["missing_servers"] == ["n2"]
            tool(n1, *words, "--server", "n1")
        assert tool(n1, "backup", "--drill", "--work-dir", n1.dir, code=1)["errors"] == ["no complete backup of server: n2"]
        administer(n1, "SERVER.REMOVE", {"peer": "n2"})
        listing = [context.binary, "backup", "--list", target]
        until(lambda: tool(n1, "backup") and not subprocess.run(listing, capture_output=True).returncode, "a backup without n2")


@test(only_ours=True)
def a_plan_is_for_one_cluster_and_names_only_the_own_configuration(context):
    with filled_cluster(context) as (cluster, _), Server(context.binary, "server_name: a\n") as other:
        n2 = cluster["n2"]
        target = Path([tool(member, "backup") for member in cluster][0]["target"]).parent
        as_admin(n2, "backup", f"{other.dir}/store", target)
        steps = tool(n2, "restore", "--plan")["targets"]
        assert {one["server"]: n2.dir in one["command"] for one in steps} == {"n1": False, "n2": True, "n3": False}, steps
        assert "not of the same cluster" in as_admin(n2, "restore", "--plan", target, "--json", code=2)


@test(only_ours=True)
def a_cluster_that_may_go_back_writes_manifests_of_version_1(context):
    for room, version in ("max_cluster_level: 10", 1), ("", 2):
        with filled_cluster(context, room=room) as (cluster, _):
            target = Path(tool(cluster["n1"], "backup")["target"]).parent
            as_admin(cluster["n1"], "backup", "--cluster")
            assert [path.read_text().split()[2] for path in target.glob("*/manifests/*")] == [str(version)] * 4


@test(only_ours=True)
def a_drill_fails_when_the_backups_of_one_member_have_stopped(context):
    def drill(*words, code):
        return json.loads(as_admin(n1, "backup", "--drill", target, "--work-dir", n1.dir, "--json", *words, code=code))

    with filled_cluster(context) as (cluster, _):
        n1, n2, n3 = cluster
        target = Path(tool(n1, "backup")["target"]).parent
        scheduled = Path(n2.dir, "scheduled.conf")
        scheduled.write_text(n2.text().replace("every: off", "every: 1s"))
        as_admin(n2, "backup", "-c", scheduled)
        overdue_at = time.time() + 12
        until(lambda: time.time() > overdue_at, "two intervals")
        tool(n1, "backup"), tool(n3, "backup")
        for words in (), ("--from", "n2"):
            (error,) = drill(*words, code=1)["errors"]
            assert error.startswith("backup of n2: the last one is of"), error
        administer(n1, "SERVER.REMOVE", {"peer": "n2"})
        until(lambda: tool(n1, "backup") and b"n2" not in max(target.glob("n1/manifests/*"), key=os.path.getmtime).read_bytes(), "a backup without n2")
        assert "the server was removed" in str(drill(code=0)["warnings"])


@test(only_ours=True)
def a_command_survives_answers_that_come_when_it_has_enough(context):
    """Large ones keep the client library busy with a subscription while the command ends that."""
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire(**SYSTEM) as wire:
        member = cluster["n1"]
        env = os.environ | {"NATS_URL": member.url, "NATS_USER": "sys", "NATS_PASSWORD": "sys", "MALLOC_PERTURB_": "165"}
        wire.sub("$SYS.REQ.SERVER.PING.JSZ")
        wire.flush()
        for _ in range(50):
            with subprocess.Popen([member.binary, "backup", "--cluster", "--region", "none"], env=env, stderr=subprocess.PIPE, text=True) as command:
                reply = wire.take(lambda op: not isinstance(op, str)).reply
                for _ in range(20):
                    wire.pub(reply, b"{}" + b" " * 100_000)
                said = command.communicate(timeout=HANG_S)[1]
            assert command.returncode == 2 and "no server is in a cluster named" in said, command.returncode
