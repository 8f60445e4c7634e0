"""A message that is deleted without no_erase leaves no bytes on any replica."""

import os

from lib.cluster.erasing import back_up, restore
from lib.cluster.replicated import call, contents, create, lead, outrun_logs, publish, publish_many, three
from lib.server import until
from lib.space import files_with, until_erased
from run import test

STORE = "segment_bytes: 1MB"
DONE = "erased messages are gone from the disk"


def store_secret(cluster, wire):
    """Returns it and its sequence, when all replicas have it."""
    secret = os.urandom(40)
    create(cluster, "S")
    publish_many(wire, ((f"S.{n}", os.urandom(500)) for n in range(200)))
    seq = publish(wire, "S.secret", secret)["seq"]
    publish(wire, "S.last", b"last")
    until(lambda: all(files_with(member, secret) for member in cluster), "all have the secret")
    return secret, seq


def until_gone(member, secret):
    member.until_logged(DONE)
    until_erased(member)
    assert files_with(member, secret) == []


@test(only_ours=True)
def every_replica_erases(context):
    with three(context, STORE) as cluster, cluster["n1"].wire() as wire:
        secret, seq = store_secret(cluster, wire)
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        for member in cluster:
            until_gone(member, secret)
        assert len(contents(cluster["n2"], "S")[1]) == 201


@test(only_ours=True)
def an_erasure_on_the_leader_waits_for_a_follower_that_restarts(context):
    with three(context, STORE) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        secret, seq = store_secret(cluster, wire)
        late.stop()
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        until(lambda: "erasure is not complete" in (log := cluster["n1"].log_text()) or DONE in log)
        late.start()
        for member in cluster:
            until_gone(member, secret)
        assert "snapshot transfer started" not in late.log_text()


def fill_from_a_follower(cluster, late, secret):
    """n2 has kept no log for the late one, as it did not lead."""
    until_gone(cluster["n2"], secret)
    lead(cluster["n2"], "S")
    late.start()
    late.until_logged("snapshot transfer finished")


def erase_while_away(context, leave):
    with three(context, STORE) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        secret, seq = store_secret(cluster, wire)
        leave(late)
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        fill_from_a_follower(cluster, late, secret)
        for member in cluster:
            until_gone(member, secret)
        assert contents(late, "S") == contents(cluster["n1"], "S")


@test(only_ours=True)
def a_replica_that_was_stopped_erases_when_it_is_filled(context):
    erase_while_away(context, lambda member: member.stop())


@test(only_ours=True)
def a_replica_erases_entries_that_it_never_applied(context):
    erase_while_away(context, lambda member: member.kill())


@test(only_ours=True)
def a_replica_that_missed_no_erasure_erases_nothing_when_it_is_filled(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        create(cluster, "PAD")
        secret, seq = store_secret(cluster, wire)
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        for member in cluster:
            until_gone(member, secret)
        last = publish(wire, "S.removed", b"later")["seq"]
        publish(wire, "S.kept", kept := os.urandom(40))
        until(lambda: files_with(late, kept), "the late one knows that the first is committed")
        late.stop()
        call(wire, "STREAM.MSG.DELETE.S", {"seq": last, "no_erase": True})
        outrun_logs(cluster)
        late.start()
        late.until_logged("snapshot transfer finished")
        assert contents(late, "S") == contents(cluster["n1"], "S")
        assert not late.get("/jsz")["hw_store"]["erasing"]


@test(only_ours=True)
def a_restored_server_erases_what_was_erased_after_its_backup(context):
    with three(context, STORE) as cluster, cluster["n1"].wire() as wire:
        restored = cluster["n3"]
        secret, seq = store_secret(cluster, wire)
        back_up(context, restored)
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        for member in cluster:
            until_gone(member, secret)
        restore(context, restored)
        assert files_with(restored, secret)
        restored.start()
        until(lambda: restored.log_text().count("replica is repaired") >= 2, "catalog and stream")
        until_erased(restored)
        assert files_with(restored, secret) == []
        assert contents(restored, "S") == contents(cluster["n1"], "S")


@test(only_ours=True)
def a_cluster_that_has_erased_goes_on_from_the_newest_backup_of_its_servers(context):
    with three(context, STORE + ', key: "a key"') as cluster:
        newest = cluster["n2"]
        create(cluster, "S", compression="s2")
        with cluster["n1"].wire() as wire:
            publish_many(wire, ((f"S.{n}", bytes(500)) for n in range(200)))
            for member in cluster:
                back_up(context, member)
            call(wire, "STREAM.MSG.DELETE.S", {"seq": 100})
            newest.until_logged(DONE)
            publish(wire, "S.last", b"last")
        wanted = contents(newest, "S")
        back_up(context, newest)
        for member in cluster:
            restore(context, member)
        for member in cluster:
            member.start()
        for member in cluster:
            assert contents(member, "S") == wanted
