"""A message that is deleted without no_erase leaves no bytes on any replica."""

import os

from replicated import call, contents, create, publish, publish_many, three
from run import test
from server import until
from space import files_with, until_erased

STORE = "segment_bytes: 1MB"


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
    member.until_logged("erased messages are gone from the disk")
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


def erase_while_away(context, leave):
    with three(context, STORE) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        secret, seq = store_secret(cluster, wire)
        leave(late)
        call(wire, "STREAM.MSG.DELETE.S", {"seq": seq})
        for member in cluster.running():
            until_gone(member, secret)
        late.start()
        late.until_logged("replica is filled")
        until_gone(late, secret)
        assert contents(late, "S") == contents(cluster["n1"], "S")


@test(only_ours=True)
def a_replica_that_was_stopped_erases_when_it_is_filled(context):
    erase_while_away(context, lambda member: member.stop())


@test(only_ours=True)
def a_replica_erases_entries_that_it_never_applied(context):
    erase_while_away(context, lambda member: member.kill())
