"""Backups leave out a bucket whose backups are off, and a restore brings it back empty."""

import contextlib
import json
import os
import random
import tempfile
from pathlib import Path

from lib.blackbox.repositories import NEVER, SMALL, SYSTEM, back_up, now, serve, tool
from lib.left_out import NOTE, bytes_in, create, put, run, setting_of, transact, values_of
from lib.server import Server, until
from lib.wire import Wire
from run import test

KEY = "key: hush\n"


@contextlib.contextmanager
def site(context, jetstream=SMALL, more=""):
    with (
        tempfile.TemporaryDirectory() as target,
        serve(context, f'to: "{target}", {NEVER}, {more}', jetstream=jetstream) as server,
        Wire(server.port) as wire,
    ):
        create(wire, "kept"), create(wire, "cache")
        yield server, wire, target


def turn(server, state):
    return run(server.binary, "bucket", "set", "cache", "--backup", state, "--server", server.url)


@contextlib.contextmanager
def restored(server, *words):
    """Yields a server on the restored store, and the warnings of the restore."""
    with tempfile.TemporaryDirectory() as folder:
        store, conf = f"{folder}/store/jetstream", f"{server.dir}/server.conf"
        report = tool(server, "restore", store, *words)
        with Server(
            server.binary, SYSTEM, jetstream=server.jetstream, directory=folder, monitor=True
        ) as copy:
            yield copy, " ".join(report.get("warnings", []))
            assert not copy.damage_lines() and "[ERR]" not in copy.log_text(), copy.log_text()
            assert "does not continue" not in copy.log_text(), copy.log_text()
            copy.stop()
            run(server.binary, "check-store", store, "-c", conf)


def check_not_sent(context, jetstream):
    with site(context, jetstream) as (server, wire, target):
        shared = os.urandom(50_000)
        put(wire, "cache", "shared", shared)  # the cache brings the blob
        back_up(server)
        assert "brings it back empty" in turn(server, "off")
        before, kept = bytes_in(target), {"shared": shared}
        put(wire, "kept", "shared", shared)
        for i in range(40):
            revision = put(wire, "cache", i % 5, os.urandom(100_000))
            kept[str(i)] = os.urandom(10)
            put(wire, "kept", i, kept[str(i)])
        transact(wire, "alone", os.urandom(400_000), "cache")
        transact(wire, "both", b"value", "cache", "kept")
        back_up(server)
        assert bytes_in(target) - before < 300_000
        assert tool(server, "backup", "--verify")["gaps"] == []
        assert NOTE in str(tool(server, "backup", "--drill", "--work-dir", server.dir))

        with restored(server) as (copy, warnings):
            assert f"KV_cache {NOTE}" in warnings and "KV_kept" not in warnings
            with Wire(copy.port) as other:
                assert values_of(other, "cache") == {} and setting_of(other, "cache") == "false"
                assert put(other, "cache", "new", b"1") > revision + 2
            copy.kill()
            with Wire(copy.start().port) as other:
                assert values_of(other, "cache") == {"new": b"1"}
                assert values_of(other, "kept") == kept | {"both": b"value"}


@test()
def a_bucket_whose_backups_are_off_is_not_sent_and_comes_back_empty(context):
    check_not_sent(context, SMALL)


@test()
def an_encrypted_bucket_whose_backups_are_off_is_not_sent_either(context):
    check_not_sent(context, SMALL + KEY)


@test()
def backups_have_neither_the_keys_nor_the_index_of_such_a_bucket(context):
    with site(context) as (server, wire, target):
        turn(server, "off")
        for i in range(20_000):
            wire.pub(f"$KV.cache.{os.urandom(40).hex()}", b"x" * 50)
        put(wire, "cache", "last", b"x"), put(wire, "kept", "a", b"1")
        server.stop()
        assert list(Path(server.dir).glob("store/**/*.run"))
        tool(server, "backup")
        assert bytes_in(target) < 200_000 and not list(Path(target).rglob("idx-*"))
        with restored(server) as (copy, _), Wire(copy.port) as other:
            assert (values_of(other, "cache"), values_of(other, "kept")) == ({}, {"a": b"1"})


@test()
def each_time_restores_a_bucket_whole_or_empty_as_its_setting_was(context):
    rand = random.Random(int(os.environ.get("CHECK_SEED", "1")))
    with site(context, SMALL + rand.choice(["", KEY])) as (server, wire, _):
        values, points = {"kept": {}, "cache": {"first": b"1"}}, []
        put(wire, "cache", "first", b"1")
        is_on = was_sent = True  # was_sent: the last backup has the cache
        shared = [rand.randbytes(40_000) for _ in range(3)]
        back_up(server)
        for step in "write off write backup write on write backup write off write on off write backup on backup write backup".split():
            if step == "backup":
                back_up(server)
                was_sent = is_on
            elif step != "write":
                turn(server, step)
                is_on = step == "on"
            for _ in range(rand.randrange(5, 40) if step == "write" else 0):
                buckets, key = (
                    rand.choice([["kept"], ["cache"], ["kept", "cache"]]),
                    str(rand.randrange(6)),
                )
                value = rand.choice(
                    [rand.choice(shared), rand.randbytes(10), rand.randbytes(150_000)]
                )
                transact(wire, key, value, *buckets) if len(buckets) > 1 else put(
                    wire, buckets[0], key, value
                )
                for bucket in buckets:
                    values[bucket][key] = value
            # Until a backup has had it again, the bucket may still be empty.
            allowed = [dict(values["cache"])] * is_on + [{}] * (
                not is_on or not was_sent or "on" in step
            )
            points.append((step, now(), dict(values["kept"]), allowed, is_on))
        back_up(server)
        for step, time, kept, allowed, is_on in points:
            with restored(server, "--at", time) as (copy, warnings), Wire(copy.port) as other:
                cache = values_of(other, "cache")
                assert values_of(other, "kept") == kept, (step, time)
                assert cache in allowed, (step, time, sorted(cache), warnings)
                assert (NOTE in warnings) == (not cache), (step, time, warnings)
                until(
                    lambda other=other, is_on=is_on: (
                        setting_of(other, "cache") == str(is_on).lower()
                    )
                )


@test()
def the_writes_of_such_a_bucket_cause_no_gap(context):
    with site(context, more="max_unsent_log: 1MB") as (server, wire, target):
        turn(server, "off")
        back_up(server)
        times, before = [], server.log_text().count("backup finished")
        for turn_number in range(4):
            put(wire, "kept", "a", b"%d" % turn_number)
            times.append(now())
            for i in range(20):
                put(wire, "cache", i % 2, os.urandom(250_000))
        until(lambda: server.log_text().count("backup finished") > before, server.log_text)
        back_up(server)
        assert tool(server, "backup", "--list")["gaps"] == [] and bytes_in(target) < 1_000_000
        for number, time in enumerate(times):
            with restored(server, "--at", time) as (copy, _), Wire(copy.port) as other:
                assert values_of(other, "kept") == {"a": b"%d" % number}


@test()
def the_commands_say_that_its_backups_are_off(context):
    with site(context) as (server, wire, _):
        put(wire, "cache", "a", b"old")
        back_up(server)
        earlier = now()
        turn(server, "off")
        put(wire, "cache", "a", b"new")
        back_up(server)
        listing = run(server.binary, "bucket", "list", "--server", server.url)
        assert "cache has its backups off" in listing and "kept has" not in listing
        buckets = json.loads(
            run(server.binary, "bucket", "list", "--json", "--server", server.url)
        )["buckets"]
        assert [one.get("backup", True) for one in buckets] == [False, True]
        status = run(server.binary, "status", "--server", server.url.replace("//", "//sys:sys@"))
        assert "without 1 stream" in status, status
        refusal = wire.api(
            "STREAM.CREATE.X", {"name": "X", "metadata": {"holdwater.backup": "off"}}
        )
        assert "holdwater.backup" in refusal["error"]["description"]

        restore = "restore", "--stream", "KV_cache", "--to", server.url, "--work-dir", server.dir
        for more in [], ["--keys", ">", "--force"], ["--keys", ">", "--force", "--at", now()]:
            assert tool(server, *restore, *more, code=2)["error"]
            assert values_of(wire, "cache") == {"a": b"new"}
        assert (
            "backups were off" in tool(server, *restore, "--keys", ">", "--force", code=2)["error"]
        )
        tool(server, *restore, "--keys", ">", "--force", "--at", earlier)
        assert values_of(wire, "cache") == {"a": b"old"}

        revision = put(wire, "cache", "b", b"lost")
        assert wire.api("STREAM.DELETE.KV_cache")["success"]
        back_up(server)
        report = tool(server, *restore)
        assert report["messages"] == 0 and NOTE in report["warnings"][0], report
        assert setting_of(wire, "cache") == "false" and put(wire, "cache", "b", b"again") > revision


@test()
def a_cache_is_declared_in_one_line(context):
    line = "buckets: [{ name: pages, kind: kv, max_bytes: 1MB, evict: true, backup: false }]\n"
    with Server(context.binary, line) as server, Wire(server.port) as wire:
        config = until(lambda: wire.api("STREAM.INFO.KV_pages").get("config"))
        assert (config["max_bytes"], config["discard"], setting_of(wire, "pages")) == (
            1 << 20,
            "old",
            "false",
        )
        conf = Path(server.dir, "other.conf")
        conf.write_text(line.replace("false", "never"))
        assert '"backup" must be true or false' in run(context.binary, "-t", "-c", conf, code=1)
