"""The link between the clients' server and the bucket's leader breaks, and the third server reaches both."""

import time

from lib.resp.buckets import create_bucket
from lib.resp.histories import Workers
from lib.s3.failover import with_stalls
from run import test

JOB_BYTES = 100_000


def work_beside_a_broken_link(context, replicas, resets):
    """A closed connection fails the test. Each round trip is a read, two writes and a large reply."""
    with with_stalls(context) as (servers, stalled):
        create_bucket(servers, num_replicas=replicas)
        leader = servers.leader()
        own, third = (at for at in range(3) if at != leader)
        rounds, longest = [0, 0, 0], 0.0

        def work(number, client):
            nonlocal longest
            with client:
                while not workers.is_over:
                    began, count = time.monotonic(), rounds[number] + 1
                    job = b"%0*d" % (JOB_BYTES if number == 0 else 1, count)
                    assert client.call("INCR", f"n{number}") == count
                    assert client.call("GET", f"n{number}") == b"%d" % count
                    assert client.call("RPUSH", f"jobs{number}", job) == 1
                    assert client.call("LPOP", f"jobs{number}") == job
                    rounds[number], longest = count, max(longest, time.monotonic() - began)
                    time.sleep(0.02)  # only to save CPU

        def until_more_rounds():
            wanted = [count + 5 for count in rounds]
            workers.until(lambda: all(map(int.__ge__, rounds, wanted)), "replies")

        with (
            servers.client(own) as blocked,
            servers.client(own) as subscriber,
            Workers() as workers,
        ):
            blocked.send("BLPOP", "late", 0)
            subscriber.call("SUBSCRIBE", "news")
            for number in range(len(rounds)):
                workers.spawn(lambda number=number: work(number, servers.client(own)))
            until_more_rounds()
            with (
                stalled([(leader, own), (own, leader)], resets=resets),
                servers.client(third) as other,
            ):
                until_more_rounds()
                assert other.call("RPUSH", "late", "job") == 1
                assert blocked.read() == [b"late", b"job"]
                other.call("PUBLISH", "news", "still here")
                assert subscriber.read() == [b"message", b"news", b"still here"]
                with servers.client(own, db=1) as reader_of_no_bucket:
                    assert reader_of_no_bucket.call("GET", "k") is None
            until_more_rounds()
        print(f"calls stalled for {longest:.2f} s at most")


@test(servers=(3,))
def a_silent_link_closes_no_connection(context):
    work_beside_a_broken_link(context, replicas=3, resets=None)


@test(servers=(3,))
def a_link_that_is_reset_closes_no_connection(context):
    work_beside_a_broken_link(context, replicas=3, resets="at once")


@test(servers=(3,))
def calls_reach_an_only_replica_around_a_broken_link(context):
    work_beside_a_broken_link(context, replicas=1, resets=None)
