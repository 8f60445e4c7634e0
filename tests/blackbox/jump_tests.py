"""After a restore, no sequence of a lost write names another one."""

import contextlib
import json
import shutil
import subprocess
from pathlib import Path

from lib.blackbox.backups import cli, genuine
from lib.blackbox.streams import create, error_of, stopped
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

FAR = 10**14
KEY = "holdwater.sequence_jump"
BUCKET = {"subjects": ["$KV.b.>"], "max_msgs_per_subject": 5, "allow_direct": True}


def run(*words):
    done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == 0, done
    return done.stdout


def back_up(server):
    run(server.binary, "backup", f"{server.dir}/store", f"{server.dir}/backup")


def restore(server, *more):
    server.kill()
    shutil.rmtree(f"{server.dir}/store")
    said = run(server.binary, "restore", f"{server.dir}/backup", f"{server.dir}/store", *more)
    server.start()
    return said


def publish(wire, subject, data="x", headers=None):
    return json.loads(wire.request(subject, data, headers).data)


def put(wire, subject, data="x", headers=None):
    answer = publish(wire, subject, data, headers)
    assert "error" not in answer, answer
    return answer["seq"]


def add_consumer(wire, stream, **config):
    answer = wire.api(f"CONSUMER.CREATE.{stream}.C", {"stream_name": stream, "config": config})
    assert "error" not in answer, answer


def delivery(wire):
    return wire.take(lambda op: (op.reply or "").startswith("$JS.ACK."))


def resume(wire, stream, seq):
    """As a watcher or an ordered consumer that has seen seq."""
    wire.sub("watched")
    ordered = {"ack_policy": "none", "flow_control": True, "idle_heartbeat": 10**12, "mem_storage": True, "num_replicas": 1}
    add_consumer(wire, stream, name="C", deliver_subject="watched", deliver_policy="by_start_sequence", opt_start_seq=seq + 1, **ordered)


@contextlib.contextmanager
def bucket_with_a_loss(context, **config):
    """Its revisions 1 to 3 are in the backup, and 4 is not."""
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            create(wire, "KV_b", **BUCKET, **config)
            for key, value in ("a", "older"), ("a", "100"), ("b", "other"):
                put(wire, f"$KV.b.{key}", value)
            back_up(server)
            assert put(wire, "$KV.b.a", "90") == 4
        yield server


@test()
def streams_jump_once_for_each_restore_and_the_others_are_named(context):
    jumping = {"KV_b": {}, "OBJ_o": {}, "QUEUE": {"retention": "workqueue"}, "INTEREST": {"retention": "interest"}, "CHOSEN": {"metadata": {KEY: "true"}}, "KV_high": {"first_seq": 10**18}}
    dense = {"KV_dense": {"metadata": {KEY: "false"}}, "PLAIN": {}}

    def put_all():
        with Wire(server.port) as wire:
            return {name: put(wire, name) for name in jumping | dense}

    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            for name, config in (jumping | dense).items():
                create(wire, name, **config)
            assert KEY in wire.api("STREAM.CREATE.BAD", {"name": "BAD", "metadata": {KEY: "yes"}})["error"]["description"]
        put_all()
        back_up(server)
        lost = put_all()
        said = restore(server)
        assert [name for name in lost if f'"{name}"' in said] == list(dense), said
        first = put_all()
        assert all(first[name] > lost[name] + FAR for name in jumping) and first["KV_b"] < 2**53, first
        assert all(first[name] == 2 for name in dense), first
        with Wire(server.port) as wire:
            assert "error" not in wire.api("STREAM.UPDATE.PLAIN", {"name": "PLAIN", "metadata": {KEY: "true"}})
            create(wire, "KV_new")
        for count, end in enumerate((server.kill, server.stop), 1):
            end()
            server.start()
            assert put_all() == {name: seq + count for name, seq in first.items()}
        with Wire(server.port) as wire:
            assert put(wire, "KV_new") == 1
        assert [one["name"] for one in json.loads(restore(server, "--json"))["reusing_sequences"]] == list(dense)
        with stopped(server):  # with the jump still ahead
            run(server.binary, "check-store", f"{server.dir}/store")
        second = put_all()
        assert all(second[name] > first[name] + 2 for name in jumping), (first, second)


@test()
def a_lost_revision_matches_no_write_after_the_jump(context):
    with bucket_with_a_loss(context) as server:
        restore(server)
        with Wire(server.port) as wire:
            info = wire.api("STREAM.INFO.KV_b")
            assert info["state"]["last_seq"] == info["hw_jump"]["last_seq"] == 3  # kine waits for that message
            seq = put(wire, "$KV.b.a", "1100", {"Nats-Expected-Last-Sequence": 3})
            assert seq == info["hw_jump"]["next_seq"]
            assert publish(wire, "$KV.b.a", "80", {"Nats-Expected-Last-Subject-Sequence": 4})["error"]["err_code"] == 10071
            assert wire.request("$JS.API.DIRECT.GET.KV_b.$KV.b.a", "", {"HW-If-Not-Seq": 4}).data == b"1100"
            assert put(wire, "$KV.b.b", "new", {"Nats-Expected-Last-Subject-Sequence": 3}) == seq + 1
            for gone in 3, seq:
                wire.api("STREAM.MSG.DELETE.KV_b", {"seq": gone, "no_erase": True})
            state = wire.api("STREAM.INFO.KV_b", {"deleted_details": True})["state"]
            assert (state["num_deleted"], state["deleted"]) == (2, [3, seq])


@test()
def each_kind_of_write_can_be_the_first_after_a_jump(context):
    commit = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1}

    def fast(wire):
        wire.sub("fast.>")
        wire.pub("$KV.b.k", "x", "fast.b.10.fail.1.2.$FI")
        return json.loads(wire.take(lambda op: b'"count"' in op.data).data)["seq"]

    with bucket_with_a_loss(context, allow_atomic=True, allow_batched=True) as server:
        for write in (
            lambda wire: put(wire, "$KV.b.k", headers={"HW-Lease": "1h"}),
            lambda wire: put(wire, "$KV.b.k", headers=commit),
            lambda wire: wire.api("HW.TXN", {"ops": [{"bucket": "b", "key": "k", "text": "x"}]})["results"][0]["seq"],
            fast,
        ):
            restore(server)
            with Wire(server.port) as wire:
                seq = write(wire)
            server.kill()
            with Wire(server.start().port) as wire:
                assert wire.api("STREAM.MSG.GET.KV_b", {"last_by_subj": "$KV.b.k"})["message"]["seq"] == seq > FAR


@test()
def a_watcher_that_resumes_inside_a_jump_gets_the_current_values(context):
    for metadata, seen, values in ({}, 4, ["100", "other"]), ({}, 3, []), ({KEY: "false"}, 4, []):
        with bucket_with_a_loss(context, metadata=metadata) as server:
            restore(server)
            with Wire(server.port) as wire:
                resume(wire, "KV_b", seen)
                put(wire, "$KV.b.flag", "off")
                for value in *values, "off":
                    assert delivery(wire).data.decode() == value


@test()
def an_ack_from_before_a_jump_removes_no_job(context):
    def publish_and_take(wire):
        put(wire, "JOBS")
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.JOBS.C", "1", wire.new_inbox())
        return delivery(wire)

    for retention, policy in ("workqueue", "explicit"), ("interest", "all"):
        with Server(context.binary) as server:
            with Wire(server.port) as wire:
                create(wire, "JOBS", retention=retention)
                add_consumer(wire, "JOBS", durable_name="C", ack_policy=policy)
                back_up(server)
                lost = publish_and_take(wire)
            restore(server)
            with Wire(server.port) as wire:
                for job, left in (lost, 1), (publish_and_take(wire), 0):
                    wire.request(job.reply, "+ACK")
                    assert wire.api("STREAM.INFO.JOBS")["state"]["messages"] == left


@test()
def the_pager_of_the_nats_tool_gets_over_a_jump(context):
    with bucket_with_a_loss(context, retention="workqueue") as server:
        restore(server)
        with Wire(server.port) as wire:
            put(wire, "$KV.b.a", "first")
            put(wire, "$KV.b.a", "second")
            pages = [wire.request("$JS.API.DIRECT.GET.KV_b", json.dumps({"seq": seq, "next_by_subj": ">"})).data for seq in range(3, 7)]
            assert pages == [b"other", b"first", b"second", b""]


@test()
def an_archive_keeps_a_jump_and_makes_none(context):
    with bucket_with_a_loss(context) as server, Server(genuine()) as other:
        restore(server)
        with Wire(server.port) as wire:
            seq = wire.api("STREAM.INFO.KV_b")["hw_jump"]["next_seq"]
        for count in range(2):
            saved = f"{server.dir}/saved{count}"
            run(cli(), "-s", server.url, "backup", "stream", "KV_b", saved)
            restore(server)
            run(cli(), "-s", server.url, "stream", "rm", "KV_b", "-f")
            run(cli(), "-s", server.url, "backup", "restore", "stream", saved)
            server.kill()
            with Wire(server.start().port) as wire:
                assert put(wire, "$KV.b.c") == seq + count
                assert "num_deleted" not in wire.api("STREAM.INFO.KV_b")["state"]
        run(cli(), "-s", other.url, "backup", "restore", "stream", saved)
        with Wire(other.port) as wire:
            assert put(wire, "$KV.b.c") == seq + 1


@test()
def a_stream_from_a_backup_jumps_and_its_copies_notice(context):
    def until_has(name, count):
        until(lambda: wire.api(f"STREAM.INFO.{name}")["state"]["messages"] == count, lambda: wire.api(f"STREAM.INFO.{name}"))

    with bucket_with_a_loss(context) as server:
        with Wire(server.port) as wire:
            create(wire, "AHEAD", mirror={"name": "KV_b"})
            create(wire, "SOURCE", sources=[{"name": "KV_b"}])
            until_has("AHEAD", 4)
            until_has("SOURCE", 4)
            wire.api("STREAM.DELETE.KV_b")
            said = run(server.binary, "restore", f"{server.dir}/backup", "--stream", "KV_b", "--to", server.url, "--work-dir", server.dir, "--json")
            assert put(wire, "$KV.b.a") == json.loads(said)["next_seq"] > FAR
        server.stop()  # so that they ask when the origin's last sequence is beyond theirs
        with Wire(server.start().port) as wire:
            create(wire, "NEW", mirror={"name": "KV_b"})
            until(lambda: "create it again" in error_of(wire, "AHEAD"), "the mirror to stop")
            for name, count in ("NEW", 4), ("SOURCE", 5), ("AHEAD", 4):
                until_has(name, count)


@test()
def a_corrupt_jump_file_costs_one_more_jump(context):
    with bucket_with_a_loss(context) as server:
        restore(server)
        with Wire(server.port) as wire:
            seq = put(wire, "$KV.b.a")
        with stopped(server):
            Path(f"{server.dir}/store/JUMP").write_text("{")
        with Wire(server.port) as wire:
            assert put(wire, "$KV.b.a") > seq + 1


@test()
def two_jumps_without_a_write_name_the_last_message(context):
    with bucket_with_a_loss(context) as server:
        restore(server)
        with Wire(server.port) as wire:
            first = wire.api("STREAM.INFO.KV_b")["hw_jump"]
        server.stop(), shutil.rmtree(f"{server.dir}/backup"), back_up(server), restore(server)
        with Wire(server.port) as wire:
            second = wire.api("STREAM.INFO.KV_b")["hw_jump"]
            assert second["last_seq"] == 3, second
            assert put(wire, "$KV.b.a", "x", {"Nats-Expected-Last-Sequence": 3}) == second["next_seq"] > first["next_seq"]


@test()
def move_takes_a_queue_to_nats_server_only_without_a_jump_between_its_jobs(context):
    def move(source, to):
        words = context.binary, "move", "--from", f"127.0.0.1:{source.port}", "--to", f"127.0.0.1:{to.port}", "JOBS"
        return subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)

    with Server(context.binary) as server, Server(context.binary) as ours, Server(genuine()) as theirs:
        with Wire(server.port) as wire:
            create(wire, "JOBS", retention="workqueue")
            before = put(wire, "JOBS")
        back_up(server), restore(server)
        with Wire(server.port) as wire:
            after = put(wire, "JOBS")
        assert move(server, ours).returncode == 0
        refused = move(ours, theirs)
        assert refused.returncode == 1 and "jump" in refused.stderr and "drain" in refused.stderr, refused
        with Wire(ours.port) as wire, Wire(theirs.port) as other:
            assert other.api("STREAM.INFO.JOBS")["error"]["err_code"] == 10059
            assert put(wire, "JOBS") == after + 1
            assert wire.api("STREAM.MSG.DELETE.JOBS", {"seq": before, "no_erase": True})["success"]
            assert move(ours, theirs).returncode == 0
            assert other.api("STREAM.INFO.JOBS")["state"]["first_seq"] == after
