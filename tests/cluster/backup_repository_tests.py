"""Each host of a cluster restores itself from a repository, and all come to the same point."""

import contextlib
import json
import subprocess
import tempfile

from replicas import create_filled, messages_of, until_on, wipe
from rig import ACCOUNTS, healthy_cluster, store
from run import test
from server import Server, until
from wire import Wire


def tool(member, *words, code=0):
    done = subprocess.run([member.binary, *words, "-c", f"{member.dir}/server.conf", "--json"], capture_output=True, text=True)
    assert done.returncode == code, done
    return json.loads(done.stdout)


@contextlib.contextmanager
def filled_cluster(context, **options):
    """Yields it and the messages of ALL, and of ONE, which is on n3."""
    with (
        tempfile.TemporaryDirectory() as folder,
        healthy_cluster(context.binary, conf=f'backup {{ to: "{folder}", every: off }}\n', **options) as cluster,
    ):
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "ALL", 3)
            create_filled(wire, "ONE", 1, ["on:n3"])
        until(lambda: [member.get("/jsz")["messages"] for member in cluster] == [10, 10, 20], "all replicas")
        yield cluster, messages


@test(only_ours=True)
def hosts_restore_one_after_the_other_to_the_same_point(context):
    with filled_cluster(context, room="key: secret, ") as (cluster, messages):
        n1, n2, n3 = cluster
        point = tool(n1, "backup")["time"]
        with n1.wire() as wire:
            store(wire, "ALL", "too late"), store(wire, "ONE", "too late")
        tool(n2, "backup"), tool(n3, "backup")
        assert tool(n2, "restore", "--plan")["time"] == point
        tool(n3, "restore", f"{n3.dir}/alone/store", "--standalone")
        with Server(context.binary, ACCOUNTS, jetstream="key: secret\n", directory=f"{n3.dir}/alone") as alone, Wire(alone.port) as wire:
            assert messages_of(wire, "ONE") == [*messages, "too late"]

        for member in cluster:
            wipe(member)
        for member in cluster:
            member.start()
        cluster.until_healthy()
        for member in cluster:
            tool(member, "backup")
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
