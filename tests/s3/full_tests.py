"""Deletes at each storage limit, and the room that max_bytes reserves."""

import contextlib
import json
import os
import struct

from lib.cluster.clocks import give_clock
from lib.cluster.rig import ask
from lib.s3.deployments import MIB, error_of, running
from lib.s3.objects import make_bucket, until_chunks, until_level_11
from lib.s3.programs import Programs
from lib.s3.versions import meta_subject
from lib.server import until
from run import Skip, test

IS_FULL_AT = 12  # in the control file of the fault layer
DEL = {"KV-Operation": "DEL"}
ROLLUP = {"Nats-Rollup": "sub"}
PURGE = {"KV-Operation": "PURGE"} | ROLLUP
HISTORIES = {"last": 1, "kept": 64}
KEYS = "del", "purge", "twice", "race", "txn-del", "txn-purge", "batch", "range.1", "range.2", "stays"
STREAMS = "KV_last", "KV_kept", "OBJ_one", "OBJ_versioned"


def publish(wire, subject, data=b"", headers=None):
    """The error's code, or 0. It is sent again while the stream has no leader."""
    reply = until(lambda: (got := wire.request(subject, data, headers, timeout=6)) and got.data, subject)
    return json.loads(reply).get("error", {}).get("err_code", 0)


def create(wire, name, replicas, **config):
    ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas} | config)


def create_bucket(wire, name, replicas, history, **config):
    usual = {"subjects": [f"$KV.{name}.>"], "discard": "new", "allow_rollup_hdrs": True, "allow_atomic": True}
    create(wire, f"KV_{name}", replicas, max_msgs_per_subject=history, **usual | config)


def update(wire, name, **changes):
    return wire.api(f"STREAM.UPDATE.{name}", ask(wire, f"STREAM.INFO.{name}")["config"] | changes)


def state(wire, name):
    return ask(wire, f"STREAM.INFO.{name}", {"subjects_filter": ">"})["state"]


def transact(wire, *ops):
    body = {"ops": [{"op": op, "bucket": bucket, "key": key} for op, bucket, key in ops]}
    answer = ask(wire, "HW.TXN", body, lambda answer: "results" in answer or "failed" in answer)
    return answer.get("error", {}).get("err_code", 0)


def restart(servers):
    for member in servers:
        member.kill()
    for member in servers:
        member.start()
    servers.until_ready()


@contextlib.contextmanager
def with_data(servers):
    """Each value is smaller than its marker."""
    with running(servers):
        until_level_11(servers)
        with servers.wire() as wire:
            create(wire, "LOGS", len(servers))
            assert publish(wire, "LOGS", os.urandom(200_000)) == 0
            for bucket, history in HISTORIES.items():
                create_bucket(wire, bucket, len(servers), history)
                assert not any(publish(wire, f"$KV.{bucket}.{key}", "v") for key in KEYS)
        s3 = servers.client()
        for bucket in "one", "versioned":
            make_bucket(servers, bucket)
            for key in "by-nats", "by-s3", "stays":
                s3.put_object(Bucket=bucket, Key=key, Body=b"data")
        s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Enabled"})
        yield servers


def delete_keys(wire, programs):
    for bucket in HISTORIES:
        for verb, key in ("del", "del"), ("purge", "purge"), ("del", "twice"), ("purge", "twice"):
            programs.run("nats", "--timeout=30s", "kv", verb, "--force", bucket, key)
        assert transact(wire, ("purge", bucket, "txn-purge")) == 0
        batch = {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1}
        assert publish(wire, f"$KV.{bucket}.batch", headers=DEL | batch) == 0
        assert ask(wire, f"STREAM.PURGE.KV_{bucket}", {"filter": f"$KV.{bucket}.range.*"})["purged"] == 2
    assert transact(wire, *(("delete", bucket, "txn-del") for bucket in HISTORIES)) == 0
    for bucket in HISTORIES:
        assert sorted(programs.run("nats", "--timeout=30s", "kv", "ls", bucket).split()) == ["race", "stays"]


def delete_objects(servers, programs):
    s3 = servers.client(1)
    for bucket in "one", "versioned":
        programs.run("nats", "--timeout=30s", "object", "del", "--force", bucket, "by-nats")
        s3.delete_object(Bucket=bucket, Key="by-s3")
        assert [one["Key"] for one in s3.list_objects_v2(Bucket=bucket)["Contents"]] == ["stays"]
    until_chunks(servers, "one", 1)
    assert len(s3.list_object_versions(Bucket="versioned")["Versions"]) == 3


def try_to_grow(servers, wire, code):
    before = [state(wire, name)["bytes"] for name in STREAMS]
    for subject, data, headers in (
        ("$KV.kept.absent", "", DEL),
        ("$KV.kept.absent", "", PURGE),
        ("$KV.kept.del", "", DEL),
        ("$KV.kept.stays", "data", DEL),
        ("$KV.kept.stays", "", DEL | {"Data": "x" * 600}),
        (meta_subject("absent"), json.dumps({"name": "absent", "deleted": True}), ROLLUP),
        (meta_subject("by-s3"), json.dumps({"name": "by-s3", "deleted": True}), {"Other": "header"}),
        (meta_subject("by-s3"), json.dumps({"name": "by-s3", "deleted": True, "description": "x" * 1100}), ROLLUP),
    ):
        assert publish(wire, subject, data, headers) == code, (subject, data, headers)
    for other in ("delete", "kept", "stays"), ("put", "kept", "new"), ("put", "last", "new"):
        assert transact(wire, ("delete", "kept", "stays"), other) == code, other
    for key in "absent", "by-s3":
        assert error_of(servers.client().delete_object, Bucket="versioned", Key=key) == "InsufficientStorage"
    assert [state(wire, name)["bytes"] for name in STREAMS] == before

    wire.send("HPUB $KV.kept.race 31 31\r\nNATS/1.0\r\nKV-Operation: DEL\r\n\r\n\r\n" * 50)
    publish(wire, "$KV.kept.race", headers=DEL)
    assert until(lambda: state(wire, "KV_kept")["subjects"]["$KV.kept.race"] - 1, "a marker") == 1


def check_deletes(servers, code):
    with servers.wire(1) as wire, Programs(servers) as programs:
        assert publish(wire, "$KV.kept.new", "v") == code
        delete_keys(wire, programs)
        delete_objects(servers, programs)
        try_to_grow(servers, wire, code)
        servers.client().delete_object(Bucket="one", Key="stays")
        servers.client().delete_bucket(Bucket="one")
        programs.run("nats", "--timeout=30s", "stream", "rm", "--force", "LOGS")


@test()
def deletes_pass_the_limit_of_the_server(context):
    with with_data(context.prepare()) as servers:
        servers.cluster.room = "max_file: 100000"
        restart(servers)
        check_deletes(servers, 10023)


@test()
def deletes_pass_the_limit_of_the_account(context):
    with with_data(context.prepare()) as servers:
        for member in servers:
            member.more = member.more.replace("jetstream: enabled", "jetstream: {max_file: 100000}")
        restart(servers)
        check_deletes(servers, 10002)


@test()
def deletes_pass_a_full_disk(context):
    if not context.layer:
        raise Skip("needs --layer")
    servers = context.prepare()
    for member in servers:
        give_clock(member, context.layer)
    with with_data(servers), servers.wire() as wire:
        for member in servers:
            with open(f"{member.dir}/control", "r+b") as control:
                os.pwrite(control.fileno(), struct.pack("<I", 1), IS_FULL_AT)
        until(lambda: publish(wire, "LOGS") and all("space" in str(one.health()) for one in servers), "full disks")
        check_deletes(servers, 10047)


@test()
def deletes_pass_max_bytes_also_in_a_mirror_a_replay_and_a_restore(context):
    def contents(wire, name):
        return [state(wire, name).get(field) for field in ("last_seq", "bytes", "subjects")]

    with with_data(context.prepare()) as servers, Programs(servers) as programs:
        with servers.wire() as wire:
            mirror = {"mirror": {"name": "KV_kept"}, "subjects": [], "allow_atomic": False}
            create_bucket(wire, "copy", len(servers), 64, **mirror)
            until(lambda: state(wire, "KV_copy")["messages"] == len(KEYS), "the mirror")
            for name in *STREAMS, "KV_copy":
                assert "error" not in update(wire, name, max_bytes=10)
            check_deletes(servers, 10077)
            until(lambda: state(wire, "KV_copy")["last_seq"] == state(wire, "KV_kept")["last_seq"], "the markers")
            before = {name: contents(wire, name) for name in ("KV_last", "KV_kept", "KV_copy", "OBJ_versioned")}
        restart(servers)
        for words in "backup KV_kept saved", "rm --force KV_kept", "restore saved":
            programs.run("nats", "--timeout=30s", "stream", *words.split())
        with servers.wire() as wire:
            assert {name: contents(wire, name) for name in before} == before


@test(servers=(1,))
def a_lease_ends_in_a_full_bucket(context):
    with context.start() as servers, servers.wire() as wire:
        create_bucket(wire, "locks", 1, 5)
        with servers.wire() as holder:
            holder.sub("alive")
            assert publish(holder, "$KV.locks.job", "me", {"HW-Lease": "1s", "HW-Lease-Bind": "alive"}) == 0
            assert "error" not in update(wire, "KV_locks", max_bytes=10)
        until(lambda: state(wire, "KV_locks")["last_seq"] == 2, "the marker")


@test(servers=(3,))
def a_pinned_cluster_refuses_the_deletes_that_its_level_refuses(context):
    with context.start(jetstream="max_file: 1GB, max_cluster_level: 10") as servers, servers.wire() as wire:
        create_bucket(wire, "kept", 3, 5, max_bytes=50)
        assert publish(wire, "$KV.kept.key", "v") == 0
        assert publish(wire, "$KV.kept.key", headers=DEL) == 10077


@test()
def a_reservation_stops_other_streams_only_in_the_last_tenth(context):
    with context.start(jetstream="max_file: 4MB, max_mem: 4MB") as servers, servers.wire() as wire:
        for storage in "file", "memory":
            create(wire, "LOGS", len(servers), storage=storage)
            create(wire, "KEPT", len(servers), storage=storage, max_bytes=3 * MIB)
            codes = [publish(wire, "LOGS", os.urandom(100_000)) for _ in range(40)]
            assert codes == [0] * 38 + [10023] * 2, "nine tenths are 3,774,874 bytes"
            assert [publish(wire, "KEPT", os.urandom(100_000)) for _ in range(5)] == [0] * 5
            ask(wire, "STREAM.PURGE.KEPT")
            ask(wire, "STREAM.PURGE.LOGS", {"keep": 30})
            until(lambda: publish(wire, "LOGS") == 0, "a write below nine tenths")
            for name in "LOGS", "KEPT":
                ask(wire, f"STREAM.DELETE.{name}")


@test()
def other_streams_leave_a_strict_reservation_its_room(context):
    def fill(subject, size, code):
        codes = [publish(wire, subject, os.urandom(size)) for _ in range(12)]
        assert codes[-1] == code, codes
        return codes.count(0)

    def is_refused(name):
        error = wire.api(f"STREAM.CREATE.{name}", {"name": name, "storage": storage, "max_bytes": MIB}).get("error")
        if not error:
            ask(wire, f"STREAM.DELETE.{name}")
        return error and "insufficient" in error["description"]

    with context.start(jetstream="max_file: 4MB, max_mem: 4MB, strict_reservations: true") as servers, servers.wire() as wire:
        for storage in "file", "memory":
            create(wire, "LOGS", len(servers), storage=storage)
            create(wire, "KEPT", len(servers), storage=storage, max_bytes=MIB, discard="new")
            assert fill("LOGS", 900_000, 10023) == 4
            until(lambda: any(f"stream=LOGS limit={4 * MIB} reserved={MIB}" in one.log_text() for one in servers), "the cause")
            until(lambda: is_refused("LATE"), "the sizes at the meta leader")
            assert "insufficient" in update(wire, "KEPT", max_bytes=2 * MIB)["error"]["description"]
            assert fill("KEPT", 100_000, 10077) == 10

            ask(wire, "STREAM.PURGE.KEPT")
            assert publish(wire, "LOGS") == 10023
            assert "error" not in update(wire, "KEPT", max_bytes=1000)
            until(lambda: publish(wire, "LOGS") == 0, "the room of the lowered reservation")
            assert "error" not in update(wire, "LOGS", max_bytes=3 * MIB)
            for name in "LOGS", "KEPT":
                ask(wire, f"STREAM.DELETE.{name}")
