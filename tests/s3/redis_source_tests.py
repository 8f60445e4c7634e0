"""`holdwater copy-redis` leaves Redis unharmed, and exits with 0 only if Redis had all keys."""

import contextlib
import signal
import socket
import threading
from pathlib import Path

from lib.s3.redis_copies import PRIMARY, READER, as_reader, command, ends_with, in_background, last_revision, stop, until_link, until_said, value_of
from lib.s3.redis_server import Redis
from lib.server import HANG_S, until
from run import test


@contextlib.contextmanager
def replica_of(primary, *options, **more):
    with Redis("--replicaof", "127.0.0.1", str(primary.port), *options, **more) as replica:
        until_link(replica, "up")
        yield replica


@test(servers=(1,))
def copy_redis_makes_a_full_Redis_evict_nothing(context):
    with context.start() as servers, Redis("--maxmemory-policy", "allkeys-lru", *READER, "-memory") as old:
        client, value = old.client, b"v" * 100_000
        for n in range(60):
            client.set(f"string:{n}", value)
            client.hset(f"hash:{n}", "field", value)
            client.rpush(f"list:{n}", value)
        client.zadd("fits", {n: n for n in range(20_000)})  # more than 1 MiB in Redis, but not as JSON
        client.hset("large:hash", mapping=dict.fromkeys(range(10_000), b"v" * 800))
        client.rpush("large:list", *[b"v" * 800] * 10_000)
        client.hset("huge", "field", value * 80)
        client.connection_pool.disconnect()
        client.config_set("maxmemory", client.info()["used_memory"] + 3_000_000)
        assert "183 written, 0 unchanged, 0 deleted, 1 skipped" in ends_with(1, command(context, old.url, servers))
        said = ends_with(0, command(context, as_reader(old), servers, "--verify", "--match", "?[^u]*"))
        assert "183 equal, 0 differ, 0 skipped" in said and "evictions will not be noticed" in said, said
        assert (client.dbsize(), client.info()["evicted_keys"]) == (184, 0)

        with in_background(command(context, old.url, servers, "--follow", "--match", "string:*")) as copy:
            until_said(copy, "following changes")
            client.config_set("maxmemory", client.info()["used_memory"] - 1_000_000)
            until(lambda: client.info()["evicted_keys"], "an eviction")
            assert stop(copy) == 1 and "Redis has evicted" in copy.said()


@test(servers=(1,))
def copy_redis_refuses_a_server_that_may_lack_keys(context):
    with context.start() as servers, servers.wire() as wire, Redis(*PRIMARY, *READER, "--rename-command", "HELLO", "") as old:
        spare = Redis()
        with Redis("--cluster-enabled", "yes", "--cluster-port", str(spare.port), *READER) as node:
            assert "needs +cluster|nodes" in ends_with(2, command(context, as_reader(node), servers))
        assert "neither INFO nor HELLO" in ends_with(2, command(context, as_reader(old), servers))
        with replica_of(old, *READER) as replica:
            assert "+info, or copy from the primary" in ends_with(2, command(context, as_reader(replica), servers))
        assert wire.api("STREAM.NAMES")["total"] == 0


@test(servers=(1,))
def copy_redis_believes_a_replica_only_while_it_has_a_link(context):
    with context.start() as servers, servers.wire() as wire, Redis(*PRIMARY) as old, replica_of(old) as replica:
        old.fill(100)
        until(lambda: replica.client.dbsize() == 100, "the replication")
        words = command(context, replica.url, servers)
        with in_background([*words, "--follow"]) as copy:
            until_said(copy, "following changes")
            old.client.execute_command("ACL SETUSER default -psync -sync")
            replica.kill()
            replica.start()
            until_said(copy, "has no link to its primary")
            # Not SYNC: a replica that falls back to it can get a link that carries nothing.
            old.client.execute_command("ACL SETUSER default +psync")
            until_said(copy, "following changes", 2)
            assert last_revision(wire) == 100
            ends_with(0, [*words, "--verify"])

            old.client.execute_command("ACL SETUSER default -psync -sync")
            old.client.client_kill_filter(_type="slave")
            old.client.set("key:1", "only on the primary")
            assert stop(copy) == 2
        assert "has no link to its primary" in ends_with(2, [*words, "--verify"])


@test(servers=(1,))
def copy_redis_keeps_what_a_restarted_Redis_has_lost(context):
    with context.start() as servers, servers.wire() as wire, Redis(*PRIMARY, *READER) as old, replica_of(old) as replica:
        for url in (old.url, as_reader(old), replica.url):
            until_link(replica, "up")
            old.fill(1200)
            until(lambda: replica.client.dbsize() == 1200, "the replication")
            words = command(context, url, servers)
            with in_background([*words, "--follow"]) as copy:
                until_said(copy, "following changes")
                old.kill()
                Path(old.folder.name, "dump.rdb").unlink(missing_ok=True)
                old.start()
                old.client.set("key:1", "written after the restart")
                assert copy.wait(HANG_S) == 2 and "--allow-mass-delete" in copy.said()
            until(lambda: replica.client.get("key:1") == b"written after the restart", "the replication")
            assert "lacks 1199 of 1200 keys" in ends_with(2, words)
            assert last_revision(wire) == 1200
            assert "1 written, 0 unchanged, 1199 deleted" in ends_with(0, [*words, "--allow-mass-delete"])
            assert wire.api("STREAM.DELETE.KV_cache")["success"]

        words = command(context, old.url, servers)
        ends_with(0, words)
        old.client.flushall()  # on purpose, without a restart
        assert "1 deleted" in ends_with(0, words)


@test(servers=(1,))
def copy_redis_knows_its_source_under_another_address(context):
    with context.start() as servers, Redis(*PRIMARY) as old, replica_of(old) as replica, Redis() as other:
        old.fill(10)
        ends_with(0, command(context, old.url, servers))
        until(lambda: replica.client.dbsize() == 10, "the replication")
        replica.client.replicaof("no", "one")
        replica.client.delete("key:9")
        assert "9 unchanged, 1 deleted" in ends_with(0, command(context, replica.url, servers))

        other.fill(8)
        words, first = command(context, other.url, servers), f"127.0.0.1:{old.port}/0"
        assert f'--source-name "{first}" to delete them' in ends_with(1, words)
        assert "0 deleted" in ends_with(0, [*words, "--source-name", "another"])
        assert "1 deleted" in ends_with(0, [*words, "--source-name", first])


def sentinel_of(primary):
    sentinel = Redis()
    conf = Path(sentinel.folder.name, "sentinel.conf")
    conf.write_text(f"sentinel monitor main 127.0.0.1 {primary.port} 1\nsentinel auth-pass main word\n")
    sentinel.words[1:1] = [str(conf), "--sentinel"]
    return sentinel


@test(servers=(1,))
def copy_redis_follows_a_failover_through_Sentinel(context):
    with (
        context.start() as servers,
        servers.wire() as wire,
        Redis(*PRIMARY, password="word") as old,
        replica_of(old, "--masterauth", "word", password="word") as replica,
        sentinel_of(old) as first,
        sentinel_of(old) as second,
    ):
        old.connect(2).mset({"sess:a": "1", "sess:b": "2", "sess:c": "3"})
        until(lambda: first.client.sentinel_sentinels("main") and replica.connect(2).dbsize(), "the other Sentinel")
        until(lambda: [one for one in second.client.sentinel_slaves("main") if one["master-link-status"] == "ok"], "the replica")
        with in_background(command(context, f"redis://:word@127.0.0.1:{first.port}/2", servers, "--follow")) as copy:
            until_said(copy, "following changes")
            first.kill()
            second.client.sentinel_failover("main")
            until_said(copy, "following changes", 2)
            replica.connect(2).delete("sess:a")
            assert stop(copy) == 0
        assert (value_of(wire, "sess.a"), value_of(wire, "sess.b")) == (None, b"2")

        second.client.sentinel_monitor("more", "127.0.0.1", first.port, 1)
        words = command(context, f"redis://:word@127.0.0.1:{second.port}/2", servers, "--verify")
        assert "Choose one with --sentinel-master" in ends_with(2, words)
        assert "No such master" in ends_with(2, [*words, "--sentinel-master", "wrong"])
        assert "2 equal" in ends_with(0, [*words, "--sentinel-master", "main"])


@contextlib.contextmanager
def with_field_expiry(old):
    """The URL of a Redis in which the field "token" of "login" expires. Before 7.4 there is no HPTTL,
    so a relay puts a script in its place."""
    if "hpttl" in old.client.command():
        old.client.execute_command("HEXPIRE login 3600 FIELDS 1 token")
        yield old.url
        return
    script = b"local t = {} for i = 3, #ARGV do t[i - 2] = ARGV[i] == 'token' and 5000 or -1 end return t"

    def answer(far, near):
        while data := far.recv(65536):
            near.sendall(data)

    def relay(listener):
        near, far = listener.accept()[0], socket.create_connection(("127.0.0.1", old.port))
        threading.Thread(target=answer, args=(far, near), daemon=True).start()
        commands = near.makefile("rb")
        while count := commands.readline():
            words = [commands.read(int(commands.readline()[1:]) + 2)[:-2] for _ in range(int(count[1:]))]
            if words[0] == b"HPTTL":
                words[:1] = [b"EVAL", script, b"1"]
            far.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%b\r\n" % (len(word), word) for word in words))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        threading.Thread(target=relay, args=(listener,), daemon=True).start()
        yield f"redis://127.0.0.1:{listener.getsockname()[1]}"


@test(servers=(1,))
def copy_redis_names_a_hash_whose_fields_expire(context):
    with context.start() as servers, servers.wire() as wire, Redis() as old:
        old.client.hset("login", mapping={"name": "n", "token": "t"})
        old.client.hset("plain", "name", "n")
        with with_field_expiry(old) as url:
            assert 'skipped "login": some of its fields expire' in ends_with(1, command(context, url, servers))
        assert (value_of(wire, "login"), value_of(wire, "plain")) == (None, b'{"name":"n"}')


@test(servers=(1,))
def copy_redis_follows_by_passes_where_tracking_is_refused(context):
    with context.start() as servers, servers.wire() as wire, Redis(*READER, "-client") as old:
        old.fill(10)
        with in_background(command(context, as_reader(old), servers, "--follow")) as copy:
            until_said(copy, "following changes")
            old.client.delete("key:1")
            until(lambda: value_of(wire, "key.1") is None, "the next pass")
            old.client.set("last", "change")
            assert stop(copy) == 0 and "one pass after another" in copy.said()
        assert value_of(wire, "last") == b"change"


@test(servers=(3,))
def copy_redis_leaves_a_server_that_does_not_answer(context):
    with context.start() as servers, Redis() as old, in_background(command(context, old.url, servers, "--follow")) as copy:
        until_said(copy, "following changes")
        at = next(at for at, member in enumerate(servers) if "copy-redis" in str(member.get("/connz")))
        servers[at].signal(signal.SIGSTOP)
        old.client.set("after", "the stop")
        with servers.wire(at + 1) as wire:
            until(lambda: value_of(wire, "after"), "a write before the first default ping of libnats", 110)
        servers[at].signal(signal.SIGCONT)
        assert stop(copy) == 0


@test(servers=(1,))
def copy_redis_reconnects_without_limit(context):
    with context.start() as servers, Redis() as old, in_background(command(context, old.url, servers, "--follow")) as copy:
        until_said(copy, "following changes")
        servers[0].kill()
        old.client.set("during", "the outage")
        with socket.create_server(("127.0.0.1", servers[0].port)) as listener:
            listener.settimeout(HANG_S)
            for _ in range(62):  # libnats gives up after 60 by default
                listener.accept()[0].close()
        servers[0].start()
        with servers.wire() as wire:
            until(lambda: value_of(wire, "during"), "the change")
        assert stop(copy) == 0
