"""A write whose first answer is lost gets its true reply, however large that is and however late the repeat comes."""

import contextlib
import signal
import time

from lib.resp.wire import encode
from lib.s3.deployments import LEADER_WAIT_S
from lib.s3.failover import with_stalls
from lib.server import until
from lib.wire import Closed
from run import test

MIB = 1024 * 1024


def large(name, size=70_000):
    return name.encode().ljust(size, b".")


def read_patiently(servers, at, *words):
    def attempt():
        with contextlib.suppress(Closed, ConnectionError), servers.client(at) as client:
            return [client.call(*words)]

    return until(attempt, words[0])[0]


def roles(servers):
    """The leader of database 0, and the two followers."""
    with servers.client() as client:
        client.ok("SET", "up", 1)
    leader = servers.leader()
    return leader, *(at for at in range(3) if at != leader)


def replies_from_the_next_leader(servers, stalled, prepare, commands):
    """The client's server leads, and hears no follower. So the next leader commits the write, and answers the repeat.
    A machine that elects too slowly closes the connection rightly, and gets another try."""
    for _ in range(10):
        leader, *followers = roles(servers)
        with servers.client(leader) as client:
            client.ok("FLUSHDB")
            client.pipeline(prepare)
            with stalled([(follower, leader) for follower in followers]):
                began = time.monotonic()
                client.send_bytes(
                    b"".join(encode(*words) for words in [("INCR", "runs"), *commands])
                )
                until(
                    lambda at=followers[0]: read_patiently(servers, at, "GET", "up") is None,
                    "the next leader",
                )
            try:
                runs, *replies = (client.read() for _ in range(1 + len(commands)))
            except Closed:
                assert time.monotonic() - began >= LEADER_WAIT_S, (
                    "the connection was closed at once"
                )
                continue
            assert (runs, client.call("GET", "runs")) == (1, b"1")
            return replies
    raise AssertionError("the connection was closed at each try")


@test(servers=(3,))
def large_values_that_were_taken_outlast_the_leader(context):
    jobs = [large(f"job {number}") for number in range(4)]
    prepare = [
        ("RPUSH", "jobs", *jobs),
        ("SET", "taken", large("taken")),
        ("SET", "swapped", large("swapped")),
    ]
    commands = [
        ("BLPOP", "jobs", 0),
        ("GETDEL", "taken"),
        ("SET", "swapped", "new", "GET"),
        ("LPOP", "jobs", 2),
    ]
    with with_stalls(context) as (servers, stalled):
        replies = replies_from_the_next_leader(servers, stalled, prepare, commands)
        assert replies == [[b"jobs", jobs[0]], large("taken"), large("swapped"), jobs[1:3]]
        assert read_patiently(servers, 0, "LRANGE", "jobs", 0, -1) == jobs[3:]


@test(servers=(3,))
def a_computed_reply_and_its_messages_outlast_the_leader(context):
    script = f"redis.call('incr', 'scripts') return {{string.rep('r', {5 * MIB}), redis.call('get', 'scripts')}}"
    commands = [
        ("MULTI",),
        ("INCR", "n"),
        ("PUBLISH", "news", large("news")),
        ("EXEC",),
        ("EVAL", script, 0),
    ]
    with (
        with_stalls(context) as (servers, stalled),
        servers.client(roles(servers)[0]) as subscriber,
    ):
        subscriber.call("SUBSCRIBE", "news")
        *_, (count, _receivers), computed = replies_from_the_next_leader(
            servers, stalled, [("EVAL", script, 0)], commands
        )
        assert count == 1 and computed == [b"r" * 5 * MIB, b"2"]
        assert subscriber.read() == [b"message", b"news", large("news")]


@test(servers=(3,))
def a_large_job_waits_for_a_worker_whose_server_is_cut_off(context):
    with with_stalls(context) as (servers, stalled):
        leader, own, third = roles(servers)
        with servers.client(own) as worker, servers.client(third) as other:
            assert worker.call("RPUSH", "jobs", large("job", MIB)) == 1
            with stalled([(leader, own)], resets="at the end"):
                worker.send("LPOP", "jobs")
                assert [other.call("INCR", "n") for _ in range(50)] == list(range(1, 51))
                servers[leader].kill()
            assert worker.read() == large("job", MIB)
            assert worker.call("LLEN", "jobs") == 0


def repeat_late(servers, stalled, meanwhile):
    """An INCR is committed, and its answer is lost. The client's server is frozen until the leader has restarted."""
    leader, own, third = roles(servers)
    with servers.client(own) as client, servers.client(third) as other:
        assert client.call("INCR", "n") == 1
        with stalled([(leader, own)], resets="at the end"):
            client.send("INCR", "n")
            until(lambda: other.call("GET", "n") == b"2", "the commit")
            servers[own].signal(signal.SIGSTOP)
            meanwhile(other)
            servers[leader].kill()
        try:
            servers[leader].start()
            assert read_patiently(servers, third, "GET", "n") == b"2"
        finally:
            servers[own].signal(signal.SIGCONT)
        assert (client.read(), client.call("GET", "n")) == (2, b"2")


@test(servers=(3,))
def other_calls_push_out_no_receipt(context):
    def fill_receipts(other):
        other.ok("SET", "large", large("large", 60_000))
        for _ in range(100):
            other.pipeline([("GET", "large"), ("INCR", "others")])

    with with_stalls(context) as (servers, stalled):
        repeat_late(servers, stalled, fill_receipts)


@test(servers=(3,))
def a_small_reply_outlasts_the_leader_at_level_13(context):
    with with_stalls(context, jetstream="max_mem: 100MB, max_file: 1GB, max_cluster_level: 13") as (
        servers,
        stalled,
    ):
        repeat_late(servers, stalled, lambda _other: None)
