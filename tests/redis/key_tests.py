"""What a comparison with Valkey cannot show: time, large walks, and the same keys in NATS and in backups."""

import asyncio
import os
import random
import shutil
import tempfile
import time
from datetime import datetime, timedelta

from lib.blackbox.index_files import index_files
from lib.bucket_data import as_lines, bucket, keys_of
from lib.cluster.backups import now, tool
from lib.cluster.rig import ask, store
from lib.resp.buckets import create_bucket, restore_with
from lib.resp.deployments import ACCOUNTS, PASSWORD, USER
from lib.resp.wire import Error
from lib.server import HANG_S, until
from run import test

DAY_MS = 86_400_000
WRONGTYPE = Error("WRONGTYPE Operation against a key holding the wrong kind of value")


def now_ms():
    return time.time_ns() // 10**6


def leader_ms(client):
    seconds, microseconds = client.pipeline([("MULTI",), ("TIME",), ("GET", "x"), ("EXEC",)])[-1][0]
    return int(seconds) * 1000 + int(microseconds) // 1000


def is_message_or_none(answer):
    return "message" in answer or answer["error"]["code"] == 404


def fill(client, keys):
    for at in range(0, len(keys), 1000):
        client.ok("MSET", *(word for key in keys[at : at + 1000] for word in (key, "v")))


def pages(client, *options, cursor=b"0"):
    while True:
        cursor, keys = client.call("SCAN", cursor, *options)
        assert int(cursor) < 2**53
        yield keys
        if cursor == b"0":
            return


def scan(client, *options, **more):
    return [key for page in pages(client, *options, **more) for key in page]


@test(servers=(1,))
def pipelines_in_a_large_bucket_answer_each_command(context):
    """From 32,768 keys on, the server looks their keys up before their turn."""
    rng = random.Random(1)
    model = {b"key:%d" % n: b"v" for n in range(40_000)}

    def check(client):
        commands, wanted = [], []
        for n in range(2000):
            key = rng.choice([b"key:%d" % rng.randrange(45_000), b"key:7", b"", b"long " * 60])
            if n > 1000 and n % 5 == 0:
                model[key] = b"%d" % n
                commands += [("MULTI",), ("SET", key, n), ("EXEC",), ("PING",)]
                wanted += ["OK", "QUEUED", ["OK"], "PONG"]
            commands.append(("GET", key))
            wanted.append(model.get(key))
        assert client.pipeline(commands) == wanted

    with context.start() as servers:
        with servers.client() as client:
            fill(client, list(model))
            check(client)
        servers[0].stop()
        assert index_files(servers[0])
        servers[0].start()
        servers.until_ready()
        with servers.client() as client:
            check(client)


@test(servers=(1,))
def a_key_expires_at_its_millisecond_and_its_message_goes(context):
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "stays", "v")
        end_ms = now_ms() + 300
        client.ok("SET", "brief", "v", "PXAT", end_ms)

        def has_expired():
            unit = [("MULTI",), ("TIME",), ("GET", "brief"), ("EXEC",)]
            (seconds, microseconds), value = client.pipeline(unit)[-1]
            is_over = int(seconds) * 1000 + int(microseconds) // 1000 >= end_ms
            assert value == (None if is_over else b"v")
            return value is None

        until(has_expired, "the expiry")
        asked = [
            ("EXISTS", "brief"),
            ("TTL", "brief"),
            ("PERSIST", "brief"),
            ("DEL", "brief"),
            ("KEYS", "*"),
            ("SCAN", 0),
        ]
        assert client.pipeline(asked) == [0, -2, 0, 0, [b"stays"], [b"0", [b"stays"]]]
        with servers.wire() as wire:
            last = {"last_by_subj": "$KV.redis0.brief"}
            ask(
                wire,
                "STREAM.MSG.GET.KV_redis0",
                last,
                lambda answer: not answer.get("message", {}).get("data"),
            )
        assert client.pipeline([("DBSIZE",), ("INCR", "brief"), ("TTL", "brief")]) == [1, 1, -1]


@test()
def a_key_that_was_found_expired_is_gone_for_everybody(context):
    """The stream alone would remove each message a second after its write."""
    absent = {
        ("GET", "k"): None,
        ("EXISTS", "k"): 0,
        ("KEYS", "*"): [],
        ("SCAN", 0): [b"0", []],
        ("PERSIST", "k"): 0,
        ("EVAL_RO", "return redis.call('strlen', 'k')", 0): 0,
    }
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        for command, reply in absent.items():
            client.ok("SET", "k", "v", "PX", 20)
            end_ms = leader_ms(client) + 20
            until(lambda end_ms=end_ms: leader_ms(client) > end_ms, "the expiry")
            assert client.call(*command) == reply
            assert client.call("DBSIZE") == 0, command
            last = {"last_by_subj": "$KV.redis0.k"}
            answer = ask(wire, "STREAM.MSG.GET.KV_redis0", last, is_message_or_none)
            assert not answer.get("message", {}).get("data"), command


@test(servers=(1,))
def the_delete_of_an_expired_key_is_no_change_for_WATCH(context):
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "k", "v", "PX", 20)
        end_ms = leader_ms(client) + 20
        until(lambda: leader_ms(client) > end_ms, "the expiry")
        client.ok("WATCH", "k")
        assert client.pipeline([("GET", "k"), ("MULTI",), ("INCR", "k"), ("EXEC",)])[-1] == [1]


@test(servers=(1,))
def the_TTL_of_a_bucket_shows_and_ends_its_keys(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        create_bucket(servers, max_age=DAY_MS * 10**6)
        before = now_ms()
        client.ok("SET", "plain", "v")
        client.ok("SET", "later", "v", "PXAT", before + 2 * DAY_MS)
        client.ok("SET", "sooner", "v", "PXAT", before + DAY_MS // 2)
        for key in "plain", "later":
            last = ask(wire, "STREAM.MSG.GET.KV_redis0", {"last_by_subj": f"$KV.redis0.{key}"})
            stored_ms = datetime.fromisoformat(last["message"]["time"]).timestamp() * 1000
            assert abs(client.call("PEXPIRETIME", key) - DAY_MS - stored_ms) <= 1, key
        assert client.call("PEXPIRETIME", "sooner") == before + DAY_MS // 2
        assert client.call("PERSIST", "plain") == 0 and client.call("TTL", "plain") > 0

        config = servers.stream_info()["config"] | {"max_age": 10**8, "duplicate_window": 10**8}
        ask(wire, "STREAM.UPDATE.KV_redis0", config)
        until(lambda: client.call("GET", "plain") is None, "the end of the bucket's TTL")


@test(servers=(1,), heavy=True)
def a_scan_returns_each_lasting_key_once_while_others_change(context):
    rng = random.Random(1)
    lasting = [b"user:%d:%d" % divmod(n, 100) for n in range(100_000)]
    with context.start() as servers, servers.client() as client, servers.client() as other:
        fill(client, lasting)
        passing, found = set(), []
        for page in pages(client, "COUNT", 1000):
            found += page
            added = {rng.choice(lasting) + b"x" for _ in range(20)}
            gone = sorted(passing)[::2]
            fill(other, sorted(added) + page[-5:] + rng.sample(lasting, 5))
            other.call("DEL", "none", *gone)
            passing = (passing | added) - set(gone)
        assert sorted(key for key in found if not key.endswith(b"x")) == sorted(lasting)
        assert client.call("DBSIZE") == len(lasting) + len(passing)
        cursor = client.call("SCAN", 0, "COUNT", 50_000)[0]

        servers[0].stop()
        assert index_files(servers[0])
        servers[0].start()
        servers.until_ready()
        with servers.client() as client:
            assert client.call("KEYS", "none*") == []  # It has made the order, and read no slot.
            for path in index_files(servers[0]):
                with open(path) as file:
                    os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert client.call("DBSIZE") == len(lasting) + len(passing), "with a cold index"
            assert client.call("DEL", *lasting[:1000]) == 1000
            fill(client, [b"user:500:new", lasting[5000]])
            wanted = sorted([*lasting[1000:], *(passing - set(lasting[:1000])), b"user:500:new"])
            assert sorted(scan(client, "COUNT", 5000, cursor=cursor)) == wanted, (
                "an earlier leader's cursor starts over"
            )
            assert client.call("DBSIZE") == len(wanted)
            below = [key for key in wanted if key.startswith(b"user:500:")]
            cursor, keys = client.call("SCAN", 0, "MATCH", "user:500:*", "COUNT", 200)
            assert (cursor, sorted(keys)) == (b"0", below), "the scan seeks its prefix"
            assert sorted(client.call("KEYS", "*:500:*")) == below


@test(servers=(1,))
def a_scan_ends_if_it_deletes_its_keys_and_outlasts_quicker_ones(context):
    keys = [b"k%04d" % n for n in range(1000)]
    with context.start() as servers, servers.client() as client:
        fill(client, keys)
        slow = pages(client, "COUNT", 300)
        found = next(slow)
        cursor = client.call("SCAN", 0, "COUNT", 10)[0]
        assert client.call("SCAN", cursor)[1] == client.call("SCAN", cursor)[1] == keys[10:20]
        cursors = [b"0"] * 20
        for _ in range(len(keys) - 1):  # These are more cursors than the leader keeps.
            cursors = [
                reply[0]
                for reply in client.pipeline(("SCAN", cursor, "COUNT", 1) for cursor in cursors)
            ]
        assert client.call("SCAN", cursor)[1] == keys[:10]
        for page in slow:
            assert client.call("DEL", *page) == len(page)
            found += page
        assert found == keys and client.call("DBSIZE") == 300


@test(servers=(1,))
def a_walk_sees_the_writes_of_its_own_transaction(context):
    rng = random.Random(2)
    keys = [b"k:%d" % n for n in range(900)]
    stored, written, deleted = (rng.sample(keys, 400) for _ in range(3))
    wanted = sorted({*stored, *written} - {*deleted})
    with context.start() as servers, servers.client() as client:
        fill(client, stored)
        changes = [("MSET", *(word for key in written for word in (key, "w"))), ("DEL", *deleted)]
        walks = [("KEYS", "k*"), ("DBSIZE",), ("SCAN", 0, "COUNT", 200)]
        *_, listed, count, (cursor, page) = client.pipeline(
            [("MULTI",), *changes, *walks, ("EXEC",)]
        )[-1]
        assert (sorted(listed), count, len(page)) == (wanted, len(wanted), 200)
        assert sorted(page + scan(client, cursor=cursor)) == wanted
        flush = [
            ("MULTI",),
            ("SET", "a", 1),
            ("FLUSHDB",),
            ("SET", "b", 1),
            ("KEYS", "*"),
            ("EXEC",),
            ("KEYS", "*"),
        ]
        assert client.pipeline(flush)[-2:] == [["OK", "OK", "OK", [b"b"]], [b"b"]]


@test(servers=(1,))
def costly_patterns_and_oversized_strings_get_an_error(context):
    with context.start() as servers, servers.client() as client:
        key = "a" * 500
        client.ok("SET", key, "v")
        assert client.call("KEYS", "a*" * 100 + "b") == []
        assert client.call("KEYS", "*[" + "a" * 100_000 + "]b") == Error(
            "ERR the pattern takes too long to match"
        )
        too_large = Error("ERR string exceeds maximum allowed size (proto-max-bulk-len)")
        growing = [
            ("SETRANGE", key, 2**28, "x"),
            ("SETBIT", key, 2**32 - 1, 1),
            ("BITFIELD", key, "SET", "u8", 2**31, 1),
        ]
        assert client.pipeline([*growing, ("GET", key)]) == [too_large] * 3 + [b"v"]
        assert client.call("MEMORY", "doctor") == Error(
            "ERR unknown subcommand 'doctor'. Try MEMORY HELP. (MEMORY DOCTOR is not supported)"
        )


@test(servers=(1,))
def values_with_a_type_are_no_strings_and_foreign_subjects_no_keys(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        client.ok("SET", "s", "v")
        restore_with(servers, [("$KV.redis0.odd", {"HW-Type": "%s%n\t$5"}, b"1")])
        store(wire, "$KV.redis0.h", '{"a":"1"}', {"HW-Type": "hash"})
        store(wire, "$KV.redis0.no+key", "2")
        refused = [("GET",), ("GETDEL",), ("GETEX",), ("GETSET", "v"), ("SET", "v", "GET"), ("APPEND", "v"), ("STRLEN",), ("INCR",),
                   ("INCRBYFLOAT", 1), ("GETRANGE", 0, 1), ("SETRANGE", 0, ""), ("GETBIT", 0), ("SETBIT", 0, 1), ("BITCOUNT",),
                   ("BITFIELD",), ("BITFIELD", "SET", "u8", 0, 1)]  # fmt: skip
        assert client.pipeline((name, "h", *rest) for name, *rest in refused) == [WRONGTYPE] * len(
            refused
        )
        assert client.pipeline([("MGET", "h", "s"), ("SETNX", "h", "v"), ("TYPE", "odd")]) == [
            [None, b"v"],
            0,
            "%s%n\t$5",
        ]
        assert (scan(client), scan(client, "TYPE", "hash"), scan(client, "TYPE", "string")) == (
            [b"h", b"odd", b"s"],
            [b"h"],
            [b"s"],
        )
        assert client.pipeline(
            [("EXPIRE", "h", 10**6), ("RENAME", "h", "g"), ("TYPE", "g"), ("DBSIZE",)]
        ) == [1, "OK", "hash", 3]
        assert client.pipeline([("SET", "g", "v", "KEEPTTL"), ("TYPE", "g"), ("PERSIST", "g")]) == [
            "OK",
            "string",
            1,
        ]


@test(servers=(1,))
async def both_protocols_see_the_same_keys(context):
    with context.start() as servers:
        create_bucket(servers)
        with servers.client() as client:
            async with servers.jetstream() as js:
                kv = await js.key_value("redis0")
                watcher = await kv.watch("user.>")
                assert await watcher.updates(HANG_S) is None

                async def seen():
                    async with asyncio.timeout(HANG_S):
                        while not (entry := await watcher.updates(HANG_S)):
                            pass
                    return entry.key, entry.value or None, entry.operation

                client.ok("SET", "user:1", b"\0\xff", "EX", 10**6)
                assert await seen() == ("user.1", b"\0\xff", None)
                assert client.call("DEL", "user:1") == 1
                assert await seen() == ("user.1", None, "DEL")

                for remove in kv.delete, kv.purge:
                    client.ok("SET", "a b:c", "old", "EX", 10**6)
                    await kv.put("a=20b.c", b"41")
                    assert client.pipeline(
                        [("GET", "a b:c"), ("TTL", "a b:c"), ("INCR", "a b:c")]
                    ) == [b"41", -1, 42]
                    assert (await kv.get("a=20b.c")).value == b"42"
                    await remove("a=20b.c")
                    assert client.pipeline([("GET", "a b:c"), ("KEYS", "*"), ("DBSIZE",)]) == [
                        None,
                        [],
                        0,
                    ]


def write_values(client):
    """Returns each key's value and expiry, as read_values gives them."""
    base = now_ms() // 1000 * 1000 + DAY_MS
    values = {
        b"session:1": [b"\0\xff", base + 123],
        b"a b": [b"text", base + 999],
        b"lasting": [b"", -1],
        b"far": [b"v", 2**62],
    }
    values[b"same"] = [b"v", base]
    for key, (value, end_ms) in values.items():
        client.ok("SET", key, value, *(["PXAT", end_ms] if end_ms > 0 else []))
    return values


def read_values(servers):
    with servers.client() as client:
        return {
            key: client.pipeline([("GET", key), ("PEXPIRETIME", key)])
            for key in client.call("KEYS", "*")
        }


@test(servers=(1,))
def an_export_brings_back_values_with_their_expiries(context):
    login = {"NATS_USER": USER, "NATS_PASSWORD": PASSWORD}
    with context.start() as servers, servers.client() as client:
        values = write_values(client)
        lines = bucket(servers[0], "export", "redis0", login=login).stdout
        client.ok("FLUSHDB")
        assert read_values(servers) == {}
        bucket(servers[0], "import", "redis0", "-", stdin=lines.encode(), login=login)
        assert read_values(servers) == values
        bucket(
            servers[0],
            "import",
            "redis0",
            "-",
            "--ignore-expiry",
            stdin=lines.encode(),
            login=login,
        )
        assert read_values(servers) == {key: [value, -1] for key, (value, _) in values.items()}

        # A touch, or an edit of the file, overrides the time that SET gave.
        values = write_values(client)
        with servers.wire() as wire:
            ask(wire, "HW.TOUCH.KV_redis0", {"subject": "$KV.redis0.same", "ttl": "72h"})
        edited = keys_of(bucket(servers[0], "export", "redis0", login=login).stdout)
        edited["session.1"]["expires"] = (now() + timedelta(days=3)).isoformat()
        bucket(
            servers[0],
            "import",
            "redis0",
            "-",
            stdin=as_lines({"key": key} | line for key, line in edited.items()),
            login=login,
        )
        assert all(
            client.call("PEXPIRETIME", key) > values[key][1] + DAY_MS
            for key in (b"same", b"session:1")
        )


@test(servers=(1,))
def a_restore_to_a_point_in_time_brings_back_values_with_their_expiries(context):
    with (
        tempfile.TemporaryDirectory() as folder,
        context.start(conf=f'{ACCOUNTS}backup {{ to: "{folder}", every: off }}\n') as servers,
    ):
        server = servers[0]
        with servers.client() as client:
            values = write_values(client)
            words = ["restore", "-c", f"{server.dir}/server.conf", "--at", now().isoformat()]
            changes = [
                ("SET", "session:1", "bad"),
                ("DEL", "a b", "far"),
                ("SET", "lasting", "bad", "EX", 10**6),
                ("SET", "new", "bad"),
            ]
            changes += [("PERSIST", "same")]
            assert client.pipeline(changes) == ["OK", 2, "OK", "OK", 1]
        tool(context, "backup", "--cluster", f"nats://sys:sys@{server.client_url}")
        online = [
            *words,
            "--stream",
            "KV_redis0",
            "--to",
            f"nats://{USER}:{PASSWORD}@{server.client_url}",
            "--work-dir",
            server.dir,
        ]

        tool(context, *online, "--keys", ">", "--force")
        assert read_values(servers) == values

        with servers.wire() as wire:
            ask(wire, "STREAM.DELETE.KV_redis0")
        assert read_values(servers) == {}
        tool(context, *online)
        assert read_values(servers) == values

        server.stop()
        shutil.rmtree(f"{server.dir}/store")
        tool(context, *words)
        server.start()
        servers.until_ready()
        assert read_values(servers) == values
