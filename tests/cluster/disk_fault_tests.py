"""Three replicas on disks that are full, fail, or flip a bit."""

import base64
import contextlib
import itertools
import json
import os

from lib.cluster.clocks import give_clock
from lib.cluster.disks import control, has_trouble, numbered, places_of, set_failing, set_full
from lib.cluster.replicated import contents, create, lead, publish, publish_many, three
from lib.cluster.rig import ACCOUNTS, Cluster
from lib.layer import FOREVER, HEAD, READ, RULE, SECTOR
from lib.server import until
from run import Skip, test


@contextlib.contextmanager
def on_faulty_disks(context):
    if not context.layer:
        raise Skip("needs --layer")
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, room="segment_bytes: 256KB")
    for member in cluster:
        give_clock(member, context.layer)
    with cluster:
        cluster.until_healthy()
        yield cluster


def check_writes_resume(context, set_fault):
    """First the leader's disk has the fault, then all three. No server is restarted."""
    with on_faulty_disks(context) as cluster, cluster["n2"].wire() as wire:
        create(cluster, "S")
        numbers, acknowledged = itertools.count(), {}

        def write():
            data = b"%d" % next(numbers) + os.urandom(30_000)
            answer = wire.request("S.x", data, timeout=1)
            ack = json.loads(answer.data) if answer and answer.data else {}
            if ack.get("seq"):
                assert acknowledged.setdefault(ack["seq"], data) == data
            return bool(ack.get("seq"))

        set_fault(cluster["n1"], True)
        until(lambda: (write(), has_trouble(cluster["n1"]))[1], "n1 notices")
        for _ in range(20):
            until(write, "a write beside one bad disk")
        for member in cluster:
            set_fault(member, True)
        until(lambda: not write() and sum(map(has_trouble, cluster)) > 1, "a refusal")
        for member in cluster:
            set_fault(member, False)
        until(write, "a write after the fault")
        until(lambda: cluster["n1"].health("?js-settled=true")[0] == 200, "all replicas")
        for member in cluster:
            _, messages = contents(member, "S")
            assert all(messages[seq - 1][1] == data for seq, data in acknowledged.items())


@test(only_ours=True)
def replicas_resume_writes_after_full_disks(context):
    check_writes_resume(context, set_full)


@test(only_ours=True)
def replicas_resume_writes_after_failing_disks(context):
    check_writes_resume(context, set_failing)


@test(only_ours=True)
def the_other_replicas_give_what_a_bad_sector_holds_at_the_first_read(context):
    with on_faulty_disks(context) as cluster:
        create(cluster, "S")
        n1, messages = cluster["n1"], numbered(0, 1500)
        with n1.wire() as wire:
            publish_many(wire, messages)
        n1.stop()  # it forgets what it has in memory
        n1.start()
        cluster.until_healthy()
        lead(n1, "S")
        path, at = places_of(n1, 700)[0]
        control(n1, RULE.pack(READ, SECTOR, at, 0, 0, FOREVER, 0, f"/{path.name}".encode()), HEAD.size)
        with n1.wire() as wire:
            for seq in range(600, 800):
                answer = wire.api("STREAM.MSG.GET.S", {"seq": seq})
                assert "error" not in answer and base64.b64decode(answer["message"]["data"]) == messages[seq - 1][1], answer
        assert 0 < n1.log_text().count("message damaged on disk") < 20


@test(only_ours=True)
def a_bit_that_flips_in_all_replicas_is_corrected(context):
    with three(context, "segment_bytes: 256KB") as cluster:
        create(cluster, "S")
        with cluster["n1"].wire() as wire:
            publish_many(wire, numbered(0, 1500))
        wanted = [contents(member, "S") for member in cluster][0]
        for member in cluster:
            member.kill()
            for path, at in places_of(member, 5):
                with open(path, "r+b") as file:
                    os.pwrite(file.fileno(), bytes([ord("<") ^ 1]), at)
        for member in cluster:
            member.start()
        cluster.until_healthy()
        for member in cluster:
            assert contents(member, "S") == wanted
            member.until_logged("flipped bits")
            assert places_of(member, 5)
        with cluster["n1"].wire() as wire:
            assert publish(wire, "S.x")["seq"] == 1501
