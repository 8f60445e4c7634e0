"""`holdwater copy-redis` brings a real Redis to the port, and the manual's way back returns it."""

import base64
import json
import os
import shutil
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

import redis
from celery import Celery

from lib.cluster.rig import ask, store
from lib.paths import ROOT
from lib.resp.deployments import ACCOUNTS, PASSWORD, USER
from lib.resp.jobs import RUNNERS, Queue, until_working
from lib.resp.production import CACHE, production
from lib.s3.manual import END_JOBS, script_of, text_of
from lib.s3.redis_copies import command, ends_with, in_background, last_revision, stop, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import HANG_S, until
from run import test

# With this max_payload, a few hundred elements make a large collection.
CONF = ACCOUNTS + "max_payload: 16KB\n"
DATABASES = "databases: [cache]"
TYPES = ("list", "hash", "set", "zset", "stream")
EXPIRES_MS = 4_000_000_000_123


def fill(client, prefix, count):
    names = [b"%040d\xff" % n for n in range(count)]
    client.rpush(f"{prefix}:list", *names, b"")
    client.hset(f"{prefix}:hash", mapping={name: n for n, name in enumerate(names)})
    client.sadd(f"{prefix}:set", *names)
    client.zadd(f"{prefix}:zset", {name: n % 7 / 10 for n, name in enumerate(names)} | {"top": float("inf")})
    with client.pipeline(transaction=False) as pipeline:
        for n, name in enumerate(names):
            pipeline.execute_command("XADD", f"{prefix}:stream", f"{n + 1}-1", "twice", name, "twice", "")
        pipeline.xdel(f"{prefix}:stream", "1-1", f"{count}-1").execute()


def fill_all(client, count):
    fill(client, "small", 5)
    fill(client, "large", count)
    client.xadd("trimmed", {"a": "b"}, "7-7", maxlen=0, approximate=False)
    client.set("session", b"\xff", pxat=EXPIRES_MS)
    for key in ("small:hash", "small:stream", "large:list", "large:stream"):
        client.pexpireat(key, EXPIRES_MS)


def contents(client):
    """Each key with its type, its expiry and its value."""
    client.set_response_callback("XRANGE", lambda reply, **_: reply)
    readers = {
        b"string": client.get,
        b"list": lambda key: client.lrange(key, 0, -1),
        b"hash": client.hgetall,
        b"set": client.smembers,
        b"zset": lambda key: client.zrange(key, 0, -1, withscores=True),
        b"stream": client.xrange,
    }
    return {key: (kind := client.type(key), client.pexpiretime(key), readers[kind](key)) for key in client.keys()}


def port_of(servers):
    return redis.Redis("127.0.0.1", servers[1].redis_port, username=USER, password=PASSWORD, protocol=2, socket_timeout=HANG_S)


def headers_of(wire, key):
    return wire.request(f"$JS.API.DIRECT.GET.KV_cache.$KV.cache.{key}", headers={"HW-Linearizable": "1", "HW-Max-Wait": "60s"}).headers


@test()
def copy_redis_brings_every_type_and_verifies_it(context):
    with context.start(conf=CONF, redis=DATABASES) as servers, Redis() as old, port_of(servers) as new, servers.wire() as wire:
        fill_all(old.client, 1200)
        words = command(context, old.url, servers)
        assert "12 written, 0 unchanged, 0 deleted, 0 skipped" in ends_with(0, words)
        assert contents(new) == contents(old.client)
        assert all("HW-Tree" in headers_of(wire, f"large.{kind}") for kind in TYPES)
        assert json.loads(value_of(wire, "trimmed")) == {"last_id": "7-7", "entries": []}
        assert "12 equal, 0 differ" in ends_with(0, [*words, "--verify"])
        assert "0 written, 12 unchanged" in ends_with(0, words)

        # Each of these changes keeps the length.
        new.lset("large:list", 700, "other")
        old.client.hset("large:hash", b"%040d\xff" % 3, "other")
        old.client.zincrby("large:zset", 1, b"%040d\xff" % 3)
        old.client.execute_command("XSETID", "large:stream", "5000-5")
        old.client.pexpireat("large:set", EXPIRES_MS)
        old.client.pexpireat("session", EXPIRES_MS + 1)
        said = ends_with(1, [*words, "--verify"])
        assert said.count("another value") == 4 and said.count("another expiry") == 2, said
        assert "1 written" in ends_with(0, [*words, "--match", "large:h*"])
        said = ends_with(0, words)
        assert "5 written, 7 unchanged" in said and said.count("replaced") == 1 and 'replaced "large:list"' in said, said
        assert contents(new) == contents(old.client)

        last_ids = {"large:stream": b"5000-6", "small:stream": b"5-2", "trimmed": b"7-8"}
        for key, next_id in last_ids.items():
            assert new.xadd(key, {"a": "b"}, next_id.split(b"-")[0] + b"-*") == next_id
        old.client.flushall()
        assert "9 deleted" in ends_with(0, words)
        assert sorted(new.keys()) == [key.encode() for key in last_ids]


@test(servers=(1,))
def a_hash_keeps_the_order_of_its_fields_there_and_back(context):
    with context.start(redis=DATABASES) as servers, Redis() as old, port_of(servers) as new:
        hashes = {
            b"cart": dict.fromkeys([b"tea", b"bread", b"milk"], 1),
            b"binary": dict.fromkeys([b"z", b"\xff", b"a"], 1),
            b"table": {b"%d" % n: "v" * 70 for n in range(20)},  # too long for Redis to keep its order
        }
        for key, fields in hashes.items():
            old.client.hset(key, mapping=fields)
        words = command(context, old.url, servers)
        ends_with(0, words)
        assert [new.hkeys(key) for key in hashes] == [old.client.hkeys(key) for key in hashes]

        for client, key in (old.client, b"cart"), (new, b"binary"), (new, b"table"):
            field, value = next(iter(client.hgetall(key).items()))
            client.hdel(key, field), client.hset(key, field, value)
        said = ends_with(1, [*words, "--verify"])
        assert said.count("fields in another order") == 2 and "1 equal, 2 differ" in said, said
        assert "2 written, 1 unchanged" in ends_with(0, words)
        small = [[b"bread", b"milk", b"tea"], [b"z", b"\xff", b"a"]]
        assert [new.hkeys("cart"), new.hkeys("binary")] == small

        old.client.flushall()
        url = f"redis://{USER}:{PASSWORD}@127.0.0.1:{servers[1].redis_port}"
        subprocess.run([sys.executable, ROOT / "examples/python/back_to_redis.py", url, old.url], check=True, capture_output=True, timeout=HANG_S)
        assert [old.client.hkeys("cart"), old.client.hkeys("binary")] == small
        assert "3 equal, 0 differ" in ends_with(0, [*words, "--verify"])


@test(servers=(1,))
def the_fields_and_the_values_of_a_copied_hash_come_in_one_order(context):
    with context.start(redis=DATABASES) as servers, Redis() as old, port_of(servers) as new:
        old.client.hset("prices", mapping={f"item-{n}": f"item-{n}" for n in range(1000)})
        ends_with(0, command(context, old.url, servers))
        fields = new.hkeys("prices")
        servers[0].stop(), servers[0].start()  # the leader keeps what it has just parsed
        servers.until_ready()
        with port_of(servers) as again:
            assert again.hvals("prices") == fields


@test(servers=(1,))
def copy_redis_follows_a_large_list_and_never_shows_a_part_of_it(context):
    with context.start(conf=CONF, redis=DATABASES) as servers, Redis() as old, port_of(servers) as new:
        names = [b"%040d" % n for n in range(1500)]
        old.client.rpush("queue", *names)
        words, is_over = command(context, old.url, servers), threading.Event()

        def rotate():
            client = old.connect()
            while not is_over.wait(0.01):
                client.rpoplpush("queue", "queue")

        def is_whole():
            seen = new.lrange("queue", 0, -1)
            assert not seen or sorted(seen) == names
            return seen

        with in_background([*words, "--follow"]) as copy:
            until_said(copy, "following changes")
            first = is_whole()
            writer = threading.Thread(target=rotate, daemon=True)
            writer.start()
            until(lambda: is_whole() != first, "a copy of the rotating list, or its removal")
            is_over.set()
            writer.join()
            until(lambda: is_whole() == old.client.lrange("queue", 0, -1), "the last change")

            old.client.ltrim("queue", 0, 1)
            until(lambda: new.llen("queue") == 2, "the small list")
            old.client.rpush("queue", *names)
            assert stop(copy) == 0
        assert contents(new) == contents(old.client)


@test(servers=(1,))
def copy_redis_leaves_nothing_of_a_collection_that_does_not_fit(context):
    with context.start(conf=CONF, redis=DATABASES) as servers, Redis() as old, port_of(servers) as new, servers.wire() as wire:
        old.client.rpush("queue", *[bytes(100)] * 200)
        words = command(context, old.url, servers)
        ends_with(0, words)
        ask(wire, "STREAM.UPDATE.KV_cache", servers.stream_info("cache")["config"] | {"max_bytes": 100_000})
        old.client.rpush("queue", *[bytes(100)] * 2000)
        assert "OOM" in ends_with(2, words)
        assert (new.keys(), new.llen("queue")) == ([b"queue"], 200)


@test(servers=(1,))
def copy_redis_goes_on_from_what_a_dead_copy_has_left(context):
    """One copy has died while it filled its temporary key, and another after its rename."""
    with context.start(conf=CONF, redis=DATABASES) as servers, Redis() as old, port_of(servers) as new:
        for client, key in (old.client, "queue"), (new, "queue"), (new, "holdwater:copy-redis:dead-1"):
            client.rpush(key, *[bytes(100)] * 100)
        words = command(context, old.url, servers)
        assert "1 equal, 0 differ" in ends_with(0, [*words, "--verify"])
        assert "1 written" in ends_with(0, words)
        old.client.delete("queue")
        assert "1 deleted" in ends_with(0, words)
        assert new.keys() == [b"holdwater:copy-redis:dead-1"]


@test(servers=(1,))
def copy_redis_adds_headers_to_an_earlier_copy_and_names_consumer_groups(context):
    with context.start(redis=DATABASES) as servers, Redis() as old, port_of(servers) as new, servers.wire() as wire:
        words = command(context, old.url, servers)
        ends_with(0, words)
        old.client.hset("cart", mapping={"tea": 3, "cups": 2})
        old.client.zadd("scores", {"a": 0.1})
        old.client.set("session", "s", pxat=EXPIRES_MS)
        old.client.set("plain", "p")
        score = old.client.execute_command("ZRANGE", "scores", 0, -1, "WITHSCORES")[1]
        values = {"cart": b'{"tea":"3","cups":"2"}', "scores": b'[["a","%b"]]' % score, "session": b"s", "plain": b"p"}
        for key, value in values.items():
            expiry = {"Nats-TTL": "3600", "HW-Copied-Expiry": str(EXPIRES_MS)} if key == "session" else {}
            store(wire, f"$KV.cache.{key}", value, {"HW-Copied-From": f"127.0.0.1:{old.port}/0"} | expiry)
        assert '"cart": the bucket lacks its type' in ends_with(1, [*words, "--verify"])
        said = ends_with(0, words)
        assert "3 written, 1 unchanged" in said and "replaced" not in said, said
        assert {key: value_of(wire, key) for key in values} == values
        assert contents(new) == contents(old.client)

        old.client.xgroup_create("events", "workers", mkstream=True)
        assert 'left out the consumer groups of "events"' in ends_with(1, words)
        assert value_of(wire, "events") == b'{"last_id":"0-0","entries":[]}'


@test(servers=(1,))
def large_collections_need_the_rights_to_the_whole_bucket(context):
    users = """users: [{user: part, password: word, permissions: {publish: {deny: "$KV.cache.secret"}}},
        {user: blind, password: word, permissions: {publish: {deny: ["$JS.API.STREAM.MSG.GET.>", "$JS.API.DIRECT.GET.>"]}}}, {user: app"""
    with context.start(conf=CONF.replace("users: [{user: app", users)) as servers, Redis() as old, servers.wire() as wire:
        old.client.rpush("queue", *[bytes(100)] * 200)
        words = command(context, old.url, servers)
        as_part = [*words, "--to", f"nats://part:word@{servers[0].client_url}"]
        assert 'no permission to publish to "$KV.cache.>"' in ends_with(1, as_part)
        ends_with(0, words)
        assert "1 equal" in ends_with(0, [*as_part, "--verify"])
        with servers[0].wire(**{"user": "blind", "pass": "word"}) as blind:
            assert json.loads(blind.request("$JS.API.HW.REDIS.READ.KV_cache", b"LLEN queue\r\n").data)["error"]["err_code"] == 19120

        before = last_revision(wire)
        for verb, body, reply in (
            ("READ", b"LLEN queue\r\nLLEN none\r\n", b"*2\r\n:200\r\n:0\r\n"),
            ("READ", b"DEL queue\r\n", b"-ERR unknown command 'del'"),
            ("WRITE", b"DEL queue\r\nFLUSHDB\r\n", b"-ERR unknown command 'flushdb'"),
            ("WRITE", b"DEL queue\r\n*2\r\n$3\r\nDEL", b"-ERR the request must consist of"),
            ("WRITE", b"DEL queue\r\n" * 1001, b"-ERR the request must consist of"),
            ("WRITE", b"RPUSH queue\r\n", b"-ERR wrong number of arguments"),
            ("WRITE", b"", b"*0\r\n"),
        ):
            answer = json.loads(wire.request(f"$JS.API.HW.REDIS.{verb}.KV_cache", body).data)
            assert base64.b64decode(answer["reply"]).startswith(reply), (body[:50], answer)
        assert last_revision(wire) == before

        for access, verbs in {"r": {"READ"}, "w": set(), "rw": {"READ", "WRITE"}}.items():
            created = [context.binary, "key", "create", access, "--kv", f"cache:{access}", "--account", "A", "--json"]
            key = json.loads(subprocess.check_output(created, env=os.environ | {"NATS_URL": f"nats://sys:sys@{servers[0].client_url}"}))
            with servers[0].wire(**{"user": key["access_key"], "pass": key["secret_key"]}) as limited:
                answers = {verb: limited.request(f"$JS.API.HW.REDIS.{verb}.KV_cache", b"LLEN queue\r\n") for verb in ("READ", "WRITE")}
            assert {verb for verb, answer in answers.items() if "reply" in json.loads(answer.data)} == verbs, answers


@test(servers=(3,), heavy=True)
def the_move_from_Redis_and_back_runs_as_printed(context):
    copy, follow, verify, switch, back = script_of(text_of("operations/from-redis-and-s3.md", "From Redis"))
    with production(context.binary) as cluster, Redis() as old, tempfile.TemporaryDirectory(prefix="hw-redis-") as folder:
        shutil.copy(ROOT / "examples/python/back_to_redis.py", folder)
        path = f"{Path(context.binary).parent}:{Path(sys.executable).parent}:{os.environ['PATH']}"

        def run(*blocks):
            script = "\n".join([END_JOBS, f". {cluster.out}/operator/env.sh", *blocks])
            env = os.environ | {"PATH": path, "HOME": folder, "OLD_URL": old.url}
            done = subprocess.run(["bash", "-euo", "pipefail", "-c", script], cwd=folder, env=env, capture_output=True, text=True, timeout=3 * HANG_S)
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout

        fill_all(old.client, 450)
        old.client.rpush("large:list", *[bytes(10_000)] * 110)
        said = run(copy, follow, verify, 'redis-cli -u "$OLD_URL" set changed:later yes', switch)
        assert "12 equal, 0 differ, 0 skipped" in said and "13 equal, 0 differ, 0 skipped" in said, said
        url = run('. ./storefront.env; echo "$REDIS_URL"').strip()
        with redis.Redis.from_url(url, ssl_ca_certs=cluster.ca, protocol=2, socket_timeout=HANG_S) as new:
            assert contents(new) == contents(old.client)
            new.delete("changed:later", "small:set")
            new.lpop("large:list")
            new.persist("session")
            fill(new, "new", 5)
            new.pexpireat("new:zset", EXPIRES_MS + 1)
            assert "Redis has 16 keys" in run(back)
            assert contents(old.client) == contents(new)


@test(servers=(3,), heavy=True)
def a_Celery_queue_that_copy_redis_has_brought_is_worked_off(context):
    """The queue is larger than max_payload."""
    names = {f"plain-{n}" for n in range(40)}
    with production(context.binary) as cluster, Redis() as old:
        with Celery(broker=old.url) as producer:
            for name in sorted(names):
                producer.send_task("job", (name, "x" * 30_000))
        words = ["copy-redis", "--from", old.url, "--bucket", CACHE]
        assert "0 skipped" in cluster.command(*words)
        assert "0 differ" in cluster.command(*words, "--verify")
        old.kill()
        celery = next(runner for runner in RUNNERS if runner.name == "celery")
        with Queue(cluster, celery, cluster["n1"]) as queue, cluster.client() as client:
            assert client.call("LLEN", "celery") == len(names)
            queue.add_worker(cluster["n2"])
            until_working([queue], lambda queue: queue.events("done").keys() == names)
            assert client.call("LLEN", "celery") == 0
