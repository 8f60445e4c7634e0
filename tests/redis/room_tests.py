"""Databases that are full: caches evict, and others refuse what grows and go on with what frees."""

import random
import re

from lib.memory_limit import set_limit
from lib.resp.buckets import create_bucket, element, until_swept
from lib.resp.deployments import ACCOUNTS, running
from lib.resp.wire import Error
from lib.s3.port import text_of
from lib.server import until
from lib.volume import MIB, volume
from run import test

VALUE = b"v" * 1000


def until_refused(client, command, most=100_000):
    """It returns how many have passed. command makes the words from a number."""
    for number in range(most):
        if isinstance(reply := client.call(*command(number)), Error):
            assert reply.code == "OOM", reply
            return number
    raise AssertionError("nothing was refused")


@test()
def a_full_bucket_refuses_what_grows_and_takes_what_frees(context):
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, num_replicas=len(servers), max_bytes=100_000)
        stored = until_refused(client, lambda number: ("SET", f"k{number}", VALUE))
        assert stored > 80
        mixed = [
            ("SET", "new", VALUE),
            ("GET", "k1"),
            ("SET", "k1", b"w" * 1000),
            ("APPEND", "k2", VALUE * 2),
        ]
        refused, read, replaced, grown = client.pipeline(mixed)
        assert (refused.code, read, replaced, grown.code) == ("OOM", VALUE, "OK", "OOM")
        unit = [("MULTI",), ("DEL", "k3"), ("SET", "large", VALUE * 3), ("EXEC",)]
        assert client.pipeline(unit)[-1].code == "OOM"
        assert client.pipeline([("EXISTS", "new", "large"), ("GET", "k2"), ("GET", "k3")]) == [
            0,
            VALUE,
            VALUE,
        ]
        assert client.call("DEL", "k3", "k4") == 2
        client.ok("SET", "new", VALUE)


@test(servers=(1,))
def a_full_queue_leaves_its_workers_room_and_drains(context):
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, max_bytes=MIB)
        count = until_refused(client, lambda number: ("LPUSH", "queue", element(number, 1000)))
        assert count > 800
        assert client.call("HSET", "worker", "state", VALUE * 10) == 1
        for number in range(count):
            assert client.call("LMOVE", "queue", "active", "RIGHT", "LEFT") == element(number, 1000)
            assert client.call("HSET", "taken", number, VALUE) == 1
            assert client.pipeline(
                [("HDEL", "taken", number), ("LREM", "active", 1, element(number, 1000))]
            ) == [1, 1]
        client.call("DEL", "worker")
        until_swept(servers)


@test(servers=(1,), heavy=True)
def a_full_volume_refuses_what_grows_and_lets_a_queue_drain(context):
    servers = context.prepare(jetstream="max_file: 4GB, segment_bytes: 4MB")
    with volume(f"{servers[0].dir}/store", 96 * MIB), running(servers), servers.client() as client:
        client.ok("SET", "counter", "10")
        noise = random.Random(1).randbytes(100_000)
        count = until_refused(client, lambda number: ("RPUSH", "queue", element(number, 8) + noise))
        assert client.pipeline([("INCR", "counter"), ("LLEN", "queue")]) == [11, count]
        for number in range(count):
            assert client.call("LPOP", "queue") == element(number, 8) + noise
        until(lambda: client.call("SET", "large", noise) == "OK", "room")


@test(servers=(1,), heavy=True)
def a_server_without_memory_refuses_what_grows_and_takes_deletes(context):
    servers = context.prepare(jetstream="max_mem: 1GB, segment_bytes: 4MB")
    set_limit(servers[0])
    with running(servers), servers.client() as client:
        create_bucket(servers, storage="memory")
        count = until_refused(client, lambda number: ("SET", f"k{number}", VALUE * 100))
        assert client.call("GET", "k0") == VALUE * 100
        assert client.call("DEL", *(f"k{number}" for number in range(count))) == count
        until(lambda: client.call("SET", "again", VALUE) == "OK", "memory")


def revision(servers, key):
    with servers.wire() as wire:
        return wire.api("STREAM.MSG.GET.KV_cache", {"last_by_subj": f"$KV.cache.{key}"})["message"][
            "seq"
        ]


@test()
def a_cache_of_one_line_evicts_and_keeps_the_keys_that_are_read(context):
    conf = (
        ACCOUNTS
        + "\nbuckets: [{account: A, name: cache, kind: kv, max_bytes: 200KB, evict: true, backup: false}]\n"
    )
    with (
        context.start(conf=conf, redis="databases: [cache]") as servers,
        servers.client() as client,
        servers.client() as watcher,
    ):
        client.ok("SET", "unread", VALUE)
        client.ok("SET", "read", VALUE, "PXAT", 4_000_000_000_123)
        watcher.ok("WATCH", "read")
        first = revision(servers, "read")
        for number in range(1000):
            client.ok("SET", f"k{number}", VALUE)
            assert client.call("GET", "read") == VALUE
        assert client.pipeline([("EXISTS", "unread", "k0"), ("PEXPIRETIME", "read")]) == [
            0,
            4_000_000_000_123,
        ]
        assert revision(servers, "read") > first
        assert watcher.pipeline([("MULTI",), ("SET", "read", "new"), ("EXEC",)])[-1] == ["OK"]
        state = servers.stream_info("cache")["state"]
        assert state["bytes"] <= 200 * 1024 and state["last_seq"] < 1030
        assert b"maxmemory_policy:noeviction" not in client.call("INFO", "memory")
        assert client.call("SET", "huge", VALUE * 300).code == "OOM"


@test()
def many_small_values_in_one_round_are_no_bulk_work(context):
    """A server has a limit for bulk work only while it has small writes."""

    def limits_bulk_work(member):
        return not re.search(r"(?m)^holdwater_bulk_limit_bytes_per_second\S* 0$", text_of(member.monitor + "/metrics"))

    def set_all(values):
        assert client.call("MSET", *(word for pair in enumerate(values) for word in pair)) == "OK"
        return True

    with context.start() as servers, servers.client() as client:
        create_bucket(servers, num_replicas=len(servers))
        set_all([VALUE, VALUE * 20])
        assert not any(map(limits_bulk_work, servers))
        for member in servers:
            until(lambda member=member: set_all([VALUE] * 40) and limits_bulk_work(member))
