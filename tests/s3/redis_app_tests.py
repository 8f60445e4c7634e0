"""Applications come over from Redis: expiries, the manual's table of commands, Django and Express."""

import asyncio
import contextlib
import http.client
import itertools
import json
import re
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import nats
from from_redis.redis_bucket import BucketError, RedisBucket, decode_key, encode_key
from lib.cluster.rig import ask, store
from lib.paths import ROOT
from lib.processes import Process
from lib.s3.deployments import PASSWORD, USER
from lib.s3.programs import Programs
from lib.s3.redis_copies import BUCKET, command, ends_with, in_background, stop, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import HANG_S, until
from run import test

raises = TestCase().assertRaisesRegex


def lifetime_of(wire, key):
    """The seconds of its lease, or else of its TTL."""
    headers = wire.request(f"$JS.API.DIRECT.GET.KV_cache.$KV.cache.{key}", headers={"HW-Linearizable": "1", "HW-Max-Wait": "60s"}).headers
    return int((re.search(r"HW-Lease: (\d+)s", headers) or re.search(r"Nats-TTL: (\d+)", headers))[1])


@test()
def copy_redis_gives_the_bucket_a_TTL_and_each_key_its_own(context):
    with context.start() as servers, servers.wire() as wire, Redis() as old:
        words = command(context, old.url, servers)
        for wrong in ("0", "", "-5s", "1500ms", "soon", "99999999999999d"):
            assert "--ttl takes" in ends_with(2, [*words, "--ttl", wrong])
        old.client.set("forever", "x")
        assert "has no TTL" not in ends_with(0, words)
        old.client.set("hour", "x", ex=3600)
        old.client.set("years", "x", ex=10**8)
        assert ends_with(0, words).count("the bucket has no TTL") == 1
        assert "differs from --ttl" in ends_with(1, [*words, "--verify", "--ttl", "1s"])

        assert "has other keys too" in ends_with(2, [*words, "--ttl", "1s", "--match", "hour"])
        store(wire, "$KV.cache.own", b"x")
        said = ends_with(2, [*words, "--ttl", "1s"])
        assert "has other keys too" in said and 'copied without expiry "years"' in said, said
        assert ask(wire, "STREAM.INFO.KV_cache")["config"]["max_age"] == 0
        store(wire, "$KV.cache.own", b"", {"KV-Operation": "DEL"})
        assert "a plain put expires after 1 s" in ends_with(0, [*words, "--ttl", "1s"])

        old.client.set("later", "x")
        old.client.set("brief", "x", ex=3)
        ends_with(0, words)
        store(wire, "$KV.cache.session", b"after the switch")
        until(lambda: value_of(wire, "session") is None and value_of(wire, "brief") is None, "the expiries")
        assert "4 equal, 0 differ" in ends_with(0, [*words, "--verify", "--ttl", "1"])
        assert 3000 < lifetime_of(wire, "hour") <= 3600
        assert "0 written" in ends_with(0, [*words, "--ttl", "14d"])
        assert ask(wire, "STREAM.INFO.KV_cache")["config"]["max_age"] == 14 * 86400 * 10**9


@test(servers=(1,))
def copy_redis_takes_the_operators_folder_and_a_bucket_that_exists(context):
    with context.start() as servers, servers.wire() as wire, Redis() as old, Programs(servers) as programs:
        old.client.set("key", "x")
        cluster = {"servers": [servers[0].url], "app": {"account": "A", "user": USER, "password": PASSWORD}}
        (programs.folder / "cluster.json").write_text(json.dumps(cluster))
        words = [context.binary, "copy-redis", "--from", old.url, "--bucket", "cache"]
        ask(wire, "STREAM.CREATE.KV_cache", BUCKET | {"max_msgs_per_subject": 5})
        assert "without history" in ends_with(2, [*words, "--ttl", "1h", "--operator-dir", programs.folder])
        ask(wire, "STREAM.UPDATE.KV_cache", BUCKET)
        ends_with(0, words, HOLDWATER_OPERATOR_DIR=str(programs.folder))

        words = command(context, old.url, servers)
        with in_background([*words, "--follow"]) as copy:
            until_said(copy, "following changes")
            ask(wire, "STREAM.UPDATE.KV_cache", BUCKET | {"allow_msg_ttl": True, "max_age": 3600 * 10**9})
            assert "the bucket's TTL ends it early" in ends_with(1, [*words, "--verify"])
            assert stop(copy) == 0
        ends_with(0, [*words, "--verify"])


@contextlib.contextmanager
def application_folder(servers):
    """With the examples copied in, as their README says."""
    with Programs(servers) as programs:
        shutil.copytree(ROOT / "tests/s3/redis_apps", programs.folder, dirs_exist_ok=True)
        for language in ("python", "javascript"):
            shutil.copytree(ROOT / "examples" / language / "from_redis", programs.folder / "from_redis", dirs_exist_ok=True)
        (programs.folder / "node_modules").symlink_to(ROOT / "tests/s3/javascript/node_modules")
        printed = dict(re.findall(r"^```(\w+)\n(.*?)^```", (ROOT / "examples/README.md").read_text(), re.S | re.M))
        (programs.folder / "printed.py").write_text("import os\n" + printed["python"])
        (programs.folder / "printed.mjs").write_text(printed["js"].replace("timeout: 2000", f"timeout: {HANG_S * 1000}"))
        programs.env |= {"NATS_URL": servers[0].url, "NATS_USER": USER, "NATS_PASSWORD": PASSWORD, "HANG_S": str(HANG_S)}
        yield programs


async def check_commands(server, calls, expected):
    async with await nats.connect(server.url, user=USER, password=PASSWORD, connect_timeout=HANG_S) as nc:
        r, results = RedisBucket(nc, "cache", HANG_S), []
        for call in calls:
            results.append(await eval(call))
        assert results[1:] == expected[1:], results  # SETEX only says OK
        assert not await r.setnx("b", b"y") and not await r.expire("absent", 5) and await r.get("é") == "é".encode()
        with raises(BucketError, "too long"):
            await r.get("k" * 5000)
        with raises(BucketError, "max_payload"):
            await r.set("large", bytes(nc.max_payload))
        with raises(BucketError, "not found"):
            await RedisBucket(nc, "absent", HANG_S).get("a")

        await r.set("busy", b"10", 1)
        async with asyncio.timeout(HANG_S):
            while await r.incr("busy") > 10:
                await asyncio.sleep(0.1)

        async def lose_one_ack(subject, *rest, **options):
            reply = await request(subject, *rest, **options)
            if not subject.startswith("$KV."):
                return reply
            nc.request = request
            raise nats.errors.TimeoutError

        request, nc.request = nc.request, lose_one_ack
        assert await r.incr("busy") == 2 and await r.get("busy") == b"2"
        assert await r.delete("b")


@test()
def the_table_of_Redis_commands_and_the_key_encoders_work(context):
    rows = re.findall(r"^\| `(.*)` \| `(r\..*)` \| `(r\..*)` \|$", (ROOT / "docs/operations/from-redis-and-s3.md").read_text(), re.M)
    in_redis, in_python, in_javascript = zip(*rows)
    keys = {b"".join(parts) for parts in itertools.product((b"", b"=", b":", b"3D", b"2E", b"\n"), repeat=3)}
    keys |= {b"k%c=%02X=3D%02X=%02x" % (n, n, n, n) for n in range(256)} | {"é".encode()}
    with context.start() as servers, servers.wire() as wire, Redis() as old, application_folder(servers) as programs:
        old.client.mset({key: key for key in keys})
        ends_with(0, command(context, old.url, servers, "--ttl", "10m"))
        copied = {subject.removeprefix("$KV.cache.") for subject in ask(wire, "HW.KEYS.KV_cache", {"limit": 1000})["keys"]}
        assert copied == set(map(encode_key, keys))
        assert all(value_of(wire, encode_key(key)) == key == decode_key(encode_key(key)) for key in keys)

        asyncio.run(check_commands(servers[1], in_python, [old.client.execute_command(*line.split()) for line in in_redis]))
        assert 600 < lifetime_of(wire, "a") <= 901
        cases = {"keys": {encode_key(key): key.hex() for key in keys}, "calls": in_javascript}
        (programs.folder / "cases.json").write_text(json.dumps(cases))
        programs.run("node", "commands.mjs")
        assert 600 < lifetime_of(wire, "a") <= 901


@test(servers=(1,))
def the_printed_command_makes_a_bucket_for_the_Redis_modules(context):
    (create,) = re.findall(r"^nats kv add cache.*", (ROOT / "examples/README.md").read_text(), re.M)

    async def use(server):
        async with await nats.connect(server.url, user=USER, password=PASSWORD, connect_timeout=HANG_S) as nc:
            bucket = RedisBucket(nc, "cache", HANG_S)
            await bucket.set("a", b"1", 600)
            assert await bucket.get("a") == b"1" and await bucket.delete("a")

    with context.start() as servers, Programs(servers) as programs:
        programs.run("bash", "-c", create)
        asyncio.run(use(servers[0]))


@contextlib.contextmanager
def site(programs, name, words, **env):
    """A function that gets a path and returns the text. It keeps a browser's cookie in the given dict."""
    log = programs.folder / f"{name}.log"
    process = Process(words, log, cwd=programs.folder, env=programs.env | env)

    def get(path, browser=None, status=200):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=HANG_S)) as connection:
            connection.request("GET", path, headers=browser or {})
            response = connection.getresponse()
            assert response.status == status, f"{path}: {response.status}\n{log.read_text()[-3000:]}"
            if cookie := response.getheader("Set-Cookie"):
                browser["Cookie"] = cookie.split(";")[0].strip()
            return response.read().decode()

    try:
        port = int(until(lambda: re.search(r"port (\d+)\.", log.read_text()), name)[1])
        yield get
    finally:
        process.kill()
        process.wait()


def count_through_kill(sites, server):
    counts, is_over = [], threading.Event()

    def count(get):
        while not is_over.is_set():
            counts.append(int(get("/count")))
        counts.append(int(get("/count")))

    with ThreadPoolExecutor() as pool:
        counters = [pool.submit(count, get) for get in sites * 2]
        try:
            until(lambda: len(counts) > 20 or any(counter.done() for counter in counters), "some counts")
            server.kill()
        finally:
            is_over.set()
        for counter in counters:
            counter.result()
    assert sorted(counts) == list(range(1, len(counts) + 1)), counts


def sessions_come_over(context, *words):
    with context.start() as servers, servers.wire() as wire, application_folder(servers) as programs:
        ada, idle, brief, other = {}, {}, {}, {}
        with Redis() as old, site(programs, "old", words, REDIS_URL=old.url) as before:
            before("/login/3600", ada)
            idle_key = before("/login/3600", idle)
            assert before("/me", ada) == "ada" and old.client.expire(idle_key, 2)
            ends_with(0, command(context, old.url, servers, "--ttl", "30m"))
        leader = servers.cluster[ask(wire, "STREAM.INFO.KV_cache")["cluster"]["leader"]]
        second, third = (server for server in servers if server is not leader)
        until(lambda: value_of(wire, encode_key(idle_key)) is None, "the expiry of a copied session")

        with site(programs, "a", words, NATS_URL=leader.url, CHECK_STORE="1") as a, site(programs, "b", words, NATS_URL=second.url) as b:
            assert (a("/me", ada), b("/me", ada), a("/me", idle)) == ("ada", "ada", "nobody")
            brief_key = a("/login/1", brief)
            assert 3000 < lifetime_of(wire, encode_key(a("/login/3600", other))) <= 3600
            assert b("/me", other) == "ada"
            a("/logout", dict(other))
            assert b("/me", other) == "nobody"
            until(lambda: value_of(wire, encode_key(brief_key)) is None, "the expiry of a new session")
            assert b("/me", brief) == "nobody"

            count_through_kill([a, b], leader)
            assert a("/me", ada) == "ada"

            third.kill()  # the last server has the session, but cannot know of a logout
            b("/timeout/1")
            b("/me", ada, status=500)
            b(f"/timeout/{int(HANG_S)}")
            third.start()
            assert b("/me", ada) == "ada"
            b("/clear")
            assert a("/me", ada) == "nobody"


@test(servers=(3,))
def users_of_Django_stay_logged_in_after_the_move_from_Redis(context):
    sessions_come_over(context, sys.executable, "django_app.py")


@test(servers=(3,))
def users_of_Express_stay_logged_in_after_the_move_from_Redis(context):
    sessions_come_over(context, "node", "express_app.mjs")
