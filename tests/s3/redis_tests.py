"""`holdwater copy-redis`, against a real Redis."""

import json
import random
import signal
import tempfile
import threading

from lib.certs import Certs
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER
from lib.s3.redis_copies import BUCKET, command, ends_with, in_background, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import HANG_S, Server, until
from run import test


@test()
async def copy_redis_copies_each_type_and_then_only_what_differs(context):
    with context.start() as servers, Redis() as old:
        client = old.client
        client.mset({"user:1": "Ada", "a.b c": b"\xff\0", "": "", b":\xfe*": "odd", "gone": "soon"})
        client.hset("hash", mapping={"b": "2", "a": b"\xff"})
        client.rpush("list", "z", "a", "z")
        client.sadd("set", "b", "a")
        client.zadd("scores", {"low": 1.5, "high": float("inf")})
        client.set("session", "s", px=3_599_500)
        old.connect(2).set("elsewhere", "x")
        words = command(context, old.url, servers)
        assert "there is no bucket cache" in ends_with(2, [*words, "--verify"])
        said = ends_with(0, words)
        assert "10 written, 0 unchanged, 0 deleted, 0 skipped" in said and "left out: 2" in said, said

        async with servers.jetstream(1) as js:
            kv = await js.key_value("cache")
            info = await js.stream_info("KV_cache")
            assert info.config.num_replicas == len(servers) and info.state.messages == 10
            for key, value in {"user.1": b"Ada", "a=2Eb=20c": b"\xff\0", "=": b"", "=.=FE=2A": b"odd"}.items():
                assert ((await kv.get(key)).value or b"") == value, key
            for key, value in {
                "hash": {"a": {"base64": "/w=="}, "b": "2"},
                "list": ["z", "a", "z"],
                "set": ["a", "b"],
                "scores": [["low", "1.5"], ["high", "inf"]],
            }.items():
                assert json.loads((await kv.get(key)).value) == value, key
            assert 3000 < int((await js.get_last_msg("KV_cache", "$KV.cache.session")).headers["Nats-TTL"]) <= 3600
            assert "10 equal, 0 differ" in ends_with(0, [*words, "--verify"])
            assert "0 written, 10 unchanged" in ends_with(0, words)

            client.set("user:1", "Grace")
            client.set("new\n", "x")
            client.persist("session")
            client.delete("gone")
            await kv.put("own", b"of the application")
            await kv.put("list", b"[]")
            before = (await js.stream_info("KV_cache")).state.last_seq
            said = ends_with(1, [*words, "--verify"])
            for line in (
                '"user:1": the bucket has another value',
                '"new\\x0a": the bucket does not have it',
                '"session": the bucket has another expiry',
                '"gone": only the bucket has it',
                '"own": only the bucket has it',
            ):
                assert f"differs {line}\n" in said, said
            assert (await js.stream_info("KV_cache")).state.last_seq == before
            said = ends_with(0, words)
            assert "4 written, 6 unchanged, 1 deleted" in said and 'replaced "list"' in said, said
            assert (await kv.get("own")).value == b"of the application" and "gone" not in await kv.keys()
            assert "Nats-TTL" not in (await js.get_last_msg("KV_cache", "$KV.cache.session")).headers
        assert "1 equal, 0 differ" in ends_with(0, [*words, "--verify", "--match", "[tu]ser:*"])
        writes = {"cmdstat_" + name for name in ("config", "psync", "sync", "eval", "dump")}
        assert not writes & set(client.info("commandstats"))


@test(servers=(1,))
def copy_redis_names_what_it_skips_and_drops_the_old_copy(context):
    with context.start() as servers, Redis() as old, servers.wire() as wire:
        words = command(context, old.url, servers)
        old.client.mset({"grows": "small", "almost": bytes(1_000_000), "brief": "x"})
        ends_with(0, words)
        old.client.mset({"grows": bytes(2_000_000), "k" * 5000: "long name"})
        old.client.rpush("wide", *range(1000), bytes(1_100_000))
        old.client.hset("huge", "field", bytes(3_000_000))
        said = ends_with(1, words)
        for text in ('"grows": its value is larger', '"wide": the bucket does not take it', '"huge": one of its elements is too large'):
            assert f"skipped {text}" in said, said
        assert 'kkk"...: its name is too long' in said and "1 deleted, 4 skipped" in said, said
        assert value_of(wire, "grows") is None and value_of(wire, "almost") == bytes(1_000_000)
        assert "1 differ, 3 skipped" in ends_with(1, [*words, "--verify"])

        old.client.pexpire("brief", 1500)
        ends_with(0, [*words, "--match", "brief"])
        until(lambda: value_of(wire, "brief") is None, "the expiry")


@test()
def copy_redis_follows_writes_a_flush_and_lost_servers(context):
    with context.start() as servers, Redis() as old:
        old.fill(3000)
        words, is_over = command(context, old.url, servers), threading.Event()

        def write():
            client, rand = old.connect(), random.Random(1)
            while not is_over.wait(0.002):
                key = f"key:{rand.randrange(4000)}"
                client.delete(key)
                rand.choice([client.sadd, client.rpush, client.set, lambda *_: 0])(key, rand.random())
                if rand.random() < 0.1:
                    client.expire(key, 3600)

        with in_background([*words, "--follow", "--allow-mass-delete"]) as copy:
            writer = threading.Thread(target=write, daemon=True)
            writer.start()
            until_said(copy, "following changes")
            with servers.wire() as wire:
                leader = wire.api("STREAM.INFO.KV_cache").get("cluster", {}).get("leader", "n1")
            servers.cluster[leader].kill()
            if len(servers) == 1:
                servers[0].start()
            with servers.wire([member.name for member in servers].index(leader) + 1) as wire:
                old.client.set("after", "the kill")
                until(lambda: value_of(wire, "after") == b"the kill", "a change after the kill")
                is_over.set()
                writer.join()
                ends_with(0, [*words, "--verify"])

                assert "error" not in json.loads(wire.request("$KV.cache.own", b"mine").data)
                old.client.flushall()
                until_said(copy, "following changes", 2)
                assert value_of(wire, "after") is None and value_of(wire, "own") == b"mine"

                old.client.set("lost", "with Redis")
                until(lambda: value_of(wire, "lost"), "a change after the flush")
                old.kill()
                old.start()
                until_said(copy, "following changes", 3)
                assert value_of(wire, "lost") is None

                old.fill(2000, "last:")
                copy.send_signal(signal.SIGTERM)
                assert copy.wait(HANG_S) == 0
        assert "2000 equal, 0 differ" in ends_with(0, [*words, "--verify", "--match", "last:*"])


@test(servers=(1,))
def copy_redis_goes_on_after_an_interruption(context):
    with context.start() as servers, Redis() as old, servers.wire() as wire:
        old.fill(5000)
        words = command(context, old.url, servers)
        assert "error" not in wire.api("STREAM.CREATE.KV_cache", BUCKET | {"max_bytes": 300_000})
        assert "maximum bytes exceeded" in ends_with(2, words)
        assert 0 < wire.api("STREAM.UPDATE.KV_cache", BUCKET)["state"]["messages"] < 5000

        old.client.config_resetstat()
        servers[0].signal(signal.SIGSTOP)
        with in_background(words) as copy:
            until(lambda: "cmdstat_dbsize" in old.client.info("commandstats"), "the start of the copy")
            copy.send_signal(signal.SIGINT)
            assert copy.wait(HANG_S) == 2 and "Run the same command again" in copy.said()
        servers[0].signal(signal.SIGCONT)
        ends_with(0, words)
        assert wire.api("STREAM.INFO.KV_cache")["state"]["last_seq"] == 5000


@test(servers=(1,))
def copy_redis_uses_passwords_and_TLS_on_both_sides(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server").make("client").make("other", names="DNS:example.com")
        conf = ACCOUNTS + f"tls {{ {certs.block(more='verify: true')} }}"
        with Server(context.binary, conf) as new, Redis(password="p@ss%", tls=certs) as old:
            old.connect(3).mset({"open:1": "a", "secret": "b"})
            old.client.execute_command(*"ACL SETUSER reader on >word ~open:* +@read +@connection +time".split())
            to = [context.binary, "copy-redis", "--bucket", "cache", "--to", f"tls://{USER}:{PASSWORD}@localhost:{new.port}"]
            for side in ("to", "from"):
                to += [f"--{side}-tlscert", certs["client.pem"], f"--{side}-tlskey", certs["client.key"]]
            to += ["--to-tlsca", certs["ca.pem"]]
            words, address = [*to, "--from-tlsca", certs["ca.pem"], "--from"], f"127.0.0.1:{old.port}/3"
            said = ends_with(1, [*words, f"rediss://reader:word@{address}"])
            assert 'skipped "secret": the Redis user may not read it' in said and "1 written" in said, said
            assert "1 written, 1 unchanged" in ends_with(0, [*words, f"rediss://:p%40ss%25@{address}"])
            ends_with(0, [*words, f"rediss://localhost:{old.port}/3", "--verify"], REDISCLI_AUTH="p@ss%")

            said = ends_with(2, [*words, f"rediss://:not-this@{address}"])
            assert "WRONGPASS" in said and "not-this" not in said, said
            assert "set REDISCLI_AUTH" in ends_with(2, [*words, f"rediss://{address}"])
            assert "certificate is not accepted" in ends_with(2, [*to, "--from", f"rediss://{address}"])
            said = ends_with(2, [context.binary, "copy-redis", "--bucket", "b", "--to", new.url, "--from", f"redis://{address}"])
            assert "needs rediss://" in said, said
            old.client.config_set("tls-cert-file", certs["other.pem"], "tls-key-file", certs["other.key"])
            assert "mismatch" in ends_with(2, [*words, f"rediss://:p%40ss%25@{address}"])


@test(servers=(1,))
def copy_redis_says_why_it_cannot_copy(context):
    conf = ACCOUNTS.replace("users: [{user: app", 'users: [{user: ro, password: ro, permissions: {publish: {deny: "$KV.>"}}}, {user: app')
    with context.start(conf=conf) as servers, Redis() as old, servers.wire() as wire:
        words = command(context, old.url, servers)
        old.client.set("session", "x", ex=3600)
        assert "cannot follow" in ends_with(2, [*words, "--follow", "--verify"])
        assert "must begin with redis://" in ends_with(2, command(context, "http://127.0.0.1", servers))
        assert "not that of Redis" in ends_with(2, command(context, f"redis://{servers[0].client_url}", servers))
        with Redis("--cluster-enabled", "yes", "--cluster-port", str((spare := Redis()).port)) as node:
            assert "slot 0 has no primary" in ends_with(2, command(context, node.url, servers))
        assert "Connection refused" in ends_with(2, command(context, spare.url, servers))
        assert wire.api("STREAM.NAMES")["total"] == 0

        assert "error" not in wire.api("STREAM.CREATE.KV_cache", BUCKET)
        assert "allows no TTLs" in ends_with(2, words)
        assert "error" not in wire.api("STREAM.UPDATE.KV_cache", BUCKET | {"allow_msg_ttl": True})
        assert "Permissions Violation" in ends_with(2, [*words, "--to", f"nats://ro:ro@{servers[0].client_url}"])
