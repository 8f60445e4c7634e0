"""Sequences jump when a restore or a rescue may have lost writes, and at no other time."""

import tempfile

from lib.cluster.backups import back_up, filled_cluster, tool
from lib.cluster.replicas import administer, configure, create_filled, lead_from, until_on, wipe
from lib.cluster.rig import ACCOUNTS, store
from lib.server import Server, until
from lib.wire import Wire
from run import test

FAR = 10**14


def restore(context, members, folder):
    for member in members:
        wipe(member)
    for member in members:
        said = tool(context, "restore", f"{folder}/{member.name}", f"{member.dir}/store")
        member.start()
    return said


def put_all(member, names, data):
    with member.wire() as wire:
        return [store(wire, name, data)["seq"] for name in names]


@test(only_ours=True)
def buckets_jump_after_each_way_to_restore_a_cluster(context):
    names = "KV_three", "KV_one", "KV_scaled", "KV_memory"
    with filled_cluster(context) as (cluster, folder, _):
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            create_filled(wire, "KV_three", 3)
            create_filled(wire, "KV_one", 1, ["on:n3"])
            create_filled(wire, "KV_memory", 3, storage="memory")
            create_filled(wire, "KV_scaled", 3)
            configure(wire, "UPDATE", "KV_scaled", 1)
            until_on(wire, "KV_scaled", 1)
        back_up(context, n1)
        put_all(n1, [*names, "ALL", "ONE"], "lost")
        said = restore(context, cluster, folder)
        assert '"A" > "ALL"' in said and '"A" > "ONE"' in said and '"KV_' not in said, said
        first = put_all(n2, names, "new")
        assert min(first) > FAR and put_all(n2, ["ALL", "ONE"], "new") == [11, 11], first

        with n1.wire() as wire:
            configure(wire, "UPDATE", "KV_one", 3)
            for name in "KV_three", "KV_one", "KV_memory":
                until_on(wire, name, 3)
        cluster.until_healthy()
        for member in cluster:
            member.stop()
        for member in cluster:
            member.start()
        for count, member in enumerate(cluster, 1):
            with member.wire() as wire:
                lead_from(wire, "KV_three", member.name)
                lead_from(wire, "KV_one", member.name)
            assert put_all(member, names, member.name) == [seq + count for seq in first]

        with n1.wire() as wire, tempfile.TemporaryDirectory() as work:
            for name in "KV_three", "ALL":
                wire.api(f"STREAM.DELETE.{name}")
                said = tool(context, "restore", folder, "--stream", name, "--to", f"nats://a:a@{n3.client_url}", "--work-dir", work)
                assert (f"{name} reuses the sequences" in said) == (name == "ALL"), said
            [again] = put_all(n2, ["KV_three"], "again")
            assert again > first[0] + 3
            tool(context, "restore", f"{folder}/n3", f"{work}/store", "--standalone")
            with Server(context.binary, ACCOUNTS, directory=work) as alone, Wire(alone.port) as near:
                assert store(near, "KV_three", "alone")["seq"] > again and store(near, "ONE", "alone")["seq"] == 11


@test(only_ours=True)
def a_restored_minority_jumps_only_where_it_is_alone_and_a_rescue_does(context):
    with filled_cluster(context) as (cluster, folder, _):
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            create_filled(wire, "KV_three", 3)
            create_filled(wire, "KV_one", 1, ["on:n3"])
            back_up(context, n1)
            create_filled(wire, "KV_later", 1, ["on:n3"])
        restore(context, [n3], folder)
        cluster.until_healthy()
        with n1.wire() as wire:
            lead_from(wire, "KV_three", "n3")
        three, *alone = put_all(n1, ["KV_three", "KV_one", "KV_later"], "new")
        assert three == 11 and min(alone) > FAR, (three, alone)

        n3.stop()
        put_all(n1, ["KV_three"], "lost")
        wipe(n1), wipe(n2)
        n3.start()
        administer(n3, "META.RESCUE", {"quorum_needed": 1})
        n1.start(), n2.start()
        assert put_all(n3, ["KV_three"], "rescued")[0] > FAR
        until(lambda: any("stream=ALL server=n3 reuses_sequences=true" in member.log_text() for member in cluster), "the dense stream to be named")


@test(only_ours=True)
def a_backup_of_level_10_jumps_unless_the_level_is_pinned(context):
    pin = "max_cluster_level: 10"
    with filled_cluster(context, pin) as (cluster, folder, _):
        n1, names = cluster["n1"], ["KV_three", "KV_one"]
        with n1.wire() as wire:
            create_filled(wire, "KV_three", 3)
            create_filled(wire, "KV_one", 1)
        back_up(context, n1)
        restore(context, cluster, folder)
        assert put_all(n1, names, "pinned") == [11, 11]
        cluster.room = cluster.room.replace(pin, "")
        restore(context, cluster, folder)
        assert min(put_all(n1, names, "free")) > FAR
