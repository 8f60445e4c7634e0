"""A replica that lacks more than the leader's log holds gets a snapshot."""

import json
import os
import re
import threading

from lib.cluster.replicated import call, contents, create, fetch, generation, lead, outrun_logs, publish, publish_many, three
from lib.server import until
from run import test


def fills(member):
    """Bytes of each fill that has ended."""
    return [int(n) for n in re.findall(r"snapshot transfer finished.* bytes=(\d+)", member.log_text())]


@test(only_ours=True)
def a_late_replica_gets_only_what_it_lacks(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S", max_msgs_per_subject=1)
        publish_many(wire, ((f"S.{n}", os.urandom(1000)) for n in range(2000)))
        lead(late, "S")
        lead(cluster["n1"], "S")
        late.stop()
        before = len(fills(late))
        publish_many(wire, ((f"S.{n}", b"newer") for n in range(0, 2500, 7)))
        call(wire, "STREAM.PURGE.S", {"seq": 100})
        outrun_logs(cluster)
        wanted = contents(cluster["n1"], "S")
        late.start()
        assert contents(late, "S") == wanted
        until(lambda: len(fills(late)) >= before + 2, "both streams are filled")
        assert max(fills(late)[before:]) < 200_000, fills(late)
        late.kill()
        late.start()
        assert contents(late, "S") == wanted
        assert not late.damage_lines()


@test(only_ours=True)
def a_fill_brings_consumers_ids_counters_schedules_and_times_to_live(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S", allow_msg_ttl=True, duplicate_window=3600 * 10**9)
        create(cluster, "C", allow_msg_counter=True)
        create(cluster, "T", allow_msg_schedules=True, allow_msg_ttl=True)
        worker = {"durable_name": "worker", "ack_policy": "explicit", "ack_wait": 3600 * 10**9}
        call(wire, "CONSUMER.CREATE.S.gone", {"stream_name": "S", "config": {"durable_name": "gone"}})
        publish(wire, "C.x", Incr="+1")
        publish(wire, "T.touched", TTL="1h")
        late.kill()
        call(wire, "CONSUMER.DELETE.S.gone")
        call(wire, "CONSUMER.CREATE.S.worker", {"stream_name": "S", "config": worker})
        for n in range(1, 6):
            publish(wire, "S.x", b"%d" % n, Msg_Id=f"id{n}")
        first, _ = fetch(wire, "S", "worker"), fetch(wire, "S", "worker")
        wire.request(first.reply, "+ACK")
        publish(wire, "C.x", Incr="+41")
        publish(wire, "T.plan", b"tick", Schedule="@every 1s", Schedule_Target="T.tick")
        publish(wire, "T.brief", TTL="4s")
        call(wire, "HW.TOUCH.T", {"subject": "T.touched", "ttl": "4s"})
        outrun_logs(cluster)
        late.start()
        until(lambda: len(fills(late)) >= 4, "all streams are filled")
        for stream in "SCT":
            lead(late, stream)
        with late.wire() as there:
            assert call(there, "CONSUMER.NAMES.S")["consumers"] == ["worker"]
            info = call(there, "CONSUMER.INFO.S.worker")
            assert (info["ack_floor"]["stream_seq"], info["num_ack_pending"]) == (1, 1), info
            assert fetch(there, "S", "worker").data == b"3"
            assert publish(there, "S.x", Msg_Id="id2") == {"stream": "S", "seq": 2, "duplicate": True}
            assert publish(there, "C.x", Incr="+1")["val"] == "43"

            def subjects():
                return call(there, "STREAM.INFO.T", {"subjects_filter": ">"})["state"]["subjects"]

            ticks = subjects().get("T.tick", 0)
            until(lambda: subjects().get("T.tick", 0) > ticks, "the schedule fires")
            until(lambda: set(subjects()) == {"T.plan", "T.tick"}, subjects)
        assert not any("replicas differ" in member.log_text() for member in cluster)


@test(only_ours=True)
def a_fill_goes_on_after_crashes_while_clients_write(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        late, is_over = cluster["n3"], threading.Event()
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S", max_msgs_per_subject=1, compression="s2")
        late.kill()
        publish_many(wire, ((f"S.{n}", b"%d " % n * 800) for n in range(6000)))
        outrun_logs(cluster)

        def write():
            n = 0
            while not is_over.wait(0.005):
                wire.request(f"S.{(n := n + 997) % 6000}", b"newer", timeout=1)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            for _ in range(3):
                before, ended = generation(late), len(fills(late))
                late.start()
                until(lambda g=before, e=ended: generation(late) > g + 1 or len(fills(late)) > e)
                late.kill()
            late.start()
            lead(late, "S")
        finally:
            is_over.set()
            writer.join()
        assert contents(late, "S") == contents(cluster["n1"], "S")
        assert "snapshot transfer started" in late.log_text()
        assert not late.damage_lines()


@test(only_ours=True)
def a_leader_fills_the_replica_that_it_needs_for_its_quorum(context):
    with three(context) as cluster:
        leader, other, late = cluster
        create(cluster, "PAD", max_msgs=1)
        create(cluster, "S")
        late.kill()
        with leader.wire() as wire:
            publish_many(wire, [("S.x", bytes(20_000))] * 800)
            outrun_logs(cluster)
            publish(wire, "S.last")  # in no checkpoint: a start does not know it to be committed
        wanted = contents(leader, "S")
        before = generation(late)
        late.start()
        until(lambda: generation(late) > before + 1, "a checkpoint has a part of the fill")
        for member in (late, leader, other):
            member.kill()
        leader.start()
        late.start()
        assert contents(late, "S") == wanted


@test(only_ours=True)
def a_catalog_larger_than_a_record_is_filled(context):
    with three(context) as cluster, cluster["n1"].wire() as wire:
        late = cluster["n3"]
        for n in range(12):
            create(cluster, f"S{n}")
        create(cluster, "PAD", max_msgs=1)
        late.kill()
        for n in range(12):
            config = call(wire, f"STREAM.INFO.S{n}")["config"]
            call(wire, f"STREAM.UPDATE.S{n}", config | {"metadata": {"note": "x" * 120_000}})
        call(wire, "STREAM.DELETE.S0")
        outrun_logs(cluster)
        late.start()
        late.until_logged("snapshot transfer finished group=meta")
        late.kill()
        late.start()
        assert late.get("/jsz")["streams"] == 12
        lead(late, "S5")
        assert len(json.dumps(call(wire, "STREAM.INFO.S5")["config"])) > 120_000
        assert not late.damage_lines()


@test(only_ours=True)
def the_leader_keeps_its_log_for_a_server_that_restarts(context):
    with three(context, "checkpoint_bytes: 2MB, segment_bytes: 1MB") as cluster:
        leader, late = cluster["n1"], cluster["n3"]
        create(cluster, "S", max_msgs=3)
        late.stop()
        before = generation(leader)
        with leader.wire() as wire:
            until(lambda: publish(wire, "S.x", os.urandom(200_000)) and generation(leader) >= before + 4)
        wanted = contents(leader, "S")
        late.start()
        assert contents(late, "S") == wanted
        assert "snapshot transfer started" not in late.log_text()
