"""Databases that are full: caches evict, and others refuse what grows and go on with what frees."""

import contextlib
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


# As BullMQ does, a worker locks the job and notes that it has begun.
TAKE = """local job = redis.call('RPOPLPUSH', 'jobs', 'active')
redis.call('SET', 'lock:' .. ARGV[1], ARGV[1], 'PX', 30000)
redis.call('XADD', 'events', '*', 'active', ARGV[1])
return job"""


def flood(client, command, batch):
    """Sends batches of command(number) until one is refused, and returns how many have passed."""
    passed = 0
    for first in range(0, 200_000, batch):
        replies = client.pipeline([command(number) for number in range(first, first + batch)])
        errors = {reply.code for reply in replies if isinstance(reply, Error)}
        passed += sum(not isinstance(reply, Error) for reply in replies)
        if errors:
            assert errors == {"OOM"}, replies
            return passed
    raise AssertionError("nothing was refused")


def fill_with_jobs(client, bulk_bytes):
    """Other data takes most of the room, and small jobs the rest."""
    noise = random.Random(1)
    for number in range(100):
        client.ok("SET", f"session:{number}", number)
    assert client.call("LPUSH", "jobs", *(element(number, 300) for number in range(300))) == 300
    flood(client, lambda _: ("LPUSH", "bulk", noise.randbytes(bulk_bytes)), 10)
    flood(client, lambda number: ("LPUSH", "jobs", element(300 + number, 300)), 100)


def work_as_RQ(client, number):
    assert client.call("HSET", f"worker:{number}", "state", "idle") == 1
    job = client.call("BLMOVE", "jobs", f"taken:{number}", "RIGHT", "LEFT", 1)
    assert job == element(number, 300), job
    assert client.call("ZADD", "started", number, job) == 1
    assert client.call("LREM", f"taken:{number}", 1, job) == 1
    assert client.call("ZREM", "started", job) == 1


def check_that_workers_drain(client):
    for number in range(20):
        work_as_RQ(client, number)
    # Producers of other kinds take all that they get.
    flood(client, lambda number: ("HSET", f"job:{number}", "data", VALUE * 3), 50)
    flood(client, lambda number: ("ZADD", "delayed", number, element(number)), 50)
    for number in range(20, 300, 2):
        assert client.call("BLMOVE", "jobs", "active", "RIGHT", "LEFT", 1) == element(number, 300)
        assert client.call("EVAL", TAKE, 0, number) == element(number + 1, 300)
        if number % 20 == 0:  # Until then the workers have only taken room.
            client.ok("LTRIM", "active", 1, 0)
    assert client.pipeline([("EXPIRE", f"session:{number}", 1000) for number in range(100)]) == [1] * 100
    client.ok("RENAME", "bulk", "the jobs that nobody wants")
    client.ok("RENAME", "session:1", "a session with a longer name")


@test()
def workers_drain_a_queue_at_the_limit_of_the_bucket_the_account_and_the_server(context):
    account = ACCOUNTS.replace("jetstream: enabled", f"jetstream: {{max_file: {2 * context.servers}MB}}")
    for options, config in [
        ({}, {"max_bytes": 2 * MIB}),
        ({}, {"max_msgs": 600}),
        ({"conf": account}, {}),
        ({"jetstream": "max_file: 2MB"}, {}),
        ({"jetstream": "max_mem: 2MB, max_file: 1GB"}, {"storage": "memory"}),
    ]:
        with context.start(**options) as servers, servers.client(len(servers) - 1) as client:
            create_bucket(servers, num_replicas=len(servers), **config)
            fill_with_jobs(client, 10_000)
            check_that_workers_drain(client)
            assert client.call("LPUSH", "jobs", *[VALUE] * 300).code == "OOM", (options, config)
            assert "max_msgs" in config or servers.stream_info()["state"]["bytes"] < 3.2 * MIB


@test(servers=(1,))
def the_reserve_is_there_after_a_start_with_a_lower_limit_and_has_an_end(context):
    with context.start(jetstream="max_file: 4MB") as servers:
        with servers.client() as client:
            fill_with_jobs(client, 10_000)
        servers[0].stop()
        servers.cluster.room = "max_file: 1MB"
        servers[0].start()
        servers.until_ready()
        with servers.client() as client:
            assert client.call("LPUSH", "jobs", "x").code == "OOM"
            work_as_RQ(client, 0)
            greedy = "redis.call('RPOP', 'jobs') return redis.call('SET', KEYS[1], ARGV[1])"
            assert 39 <= until_refused(client, lambda number: ("EVAL", greedy, 1, number, VALUE * 100)) <= 42
            assert client.call("DEL", 0) == 1
            assert client.call("EVAL", greedy, 1, "again", VALUE * 90) == "OK"


@test(servers=(1,))
def workers_take_jobs_that_are_large_for_their_bucket_to_the_last(context):
    for max_bytes, size, count in (2 * MIB, 100_000, 1), (2 * MIB, 900_000, 2), (16 * MIB, 1_000_000, 3):
        with context.start() as servers, servers.client() as client:
            create_bucket(servers, max_bytes=max_bytes)
            jobs = [element(number, size) for number in range(count)]
            assert client.call("RPUSH", "jobs", *jobs) == count
            for at, job in enumerate(jobs):
                until_refused(client, lambda number, at=at: ("SET", f"{at}:{number}", VALUE * 20))
                assert client.call("BLMOVE", "jobs", "taken", "LEFT", "LEFT", 1) == job
                assert client.call("LREM", "taken", 1, job) == 1


@test(heavy=True)
def workers_drain_a_queue_on_full_volumes(context):
    """In a cluster only the followers are full."""
    servers = context.prepare(jetstream="max_file: 4GB, segment_bytes: 4MB")
    with contextlib.ExitStack() as stack:
        for member in list(servers)[-2:]:
            stack.enter_context(volume(f"{member.dir}/store", 40 * MIB))
        stack.enter_context(running(servers))
        create_bucket(servers, num_replicas=len(servers))
        with servers.wire() as wire:
            place = {"placement": {"preferred": servers[0].name}}
            until(lambda: servers.leader() == 0 or (wire.api("STREAM.LEADER.STEPDOWN.KV_redis0", place) and False), "the lead")
        with servers.client() as client:
            fill_with_jobs(client, 100_000)
            check_that_workers_drain(client)


@test(servers=(1,), heavy=True)
def workers_drain_a_queue_that_has_filled_the_memory(context):
    servers = context.prepare(jetstream="max_mem: 1GB, segment_bytes: 4MB")
    set_limit(servers[0])
    with running(servers), servers.client() as client:
        create_bucket(servers, storage="memory")
        fill_with_jobs(client, 100_000)
        check_that_workers_drain(client)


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
