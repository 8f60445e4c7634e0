"""A server whose last block is corrupt waits for the peer that has the write."""

import os
import re

from lib.cluster.connections import is_answered
from lib.cluster.replicated import contents, create, publish, store_of, three
from lib.server import until
from run import test

KEY = "$KV.B.key"
WAITS = "election waits for servers that may have the last write, which this one dropped account=$G stream=KV_B servers=n1"


def corrupt(member, value):
    """Changes four bytes of the value in the log."""
    (path,) = [path for path in store_of(member).glob("log/*.log") if value in path.read_bytes()]
    with path.open("r+b") as file:
        file.seek(file.read().index(value))
        file.write(b"????")


def lose_a_put_on_n2(cluster):
    """Only n1 and n2 acknowledge the value, which is returned. All are down then."""
    n1, n2, n3 = cluster
    value = os.urandom(16).hex().encode()
    create(cluster, "KV_B", subjects=["$KV.B.>"], max_msgs_per_subject=1)
    with n1.wire() as wire:
        publish(wire, KEY, b"old")
        cluster.until_healthy()
        n3.kill()
        until(lambda: is_answered(wire), "the catalog has a leader")  # no election writes after the put
        publish(wire, KEY, value)
    n2.kill()
    n1.kill()
    corrupt(n2, value)
    return value


def start_and_see_it_wait(member):
    before = len(member.log_text())
    member.start()

    def news():
        return member.log_text()[before:]

    # If another write did follow the put, the start sees the corruption for what it is.
    until(lambda: WAITS in news() or re.search("replica is damaged, and|new .*leader", news()), news)
    assert not re.search("new .*leader", news()), news()


@test(only_ours=True)
def a_put_in_a_corrupt_last_block_survives_when_its_other_replica_starts_late(context):
    with three(context, "segment_bytes: 1MB") as cluster:
        n1, n2, n3 = cluster
        value = lose_a_put_on_n2(cluster)
        n3.start()
        start_and_see_it_wait(n2)  # for five seconds
        n2.kill()
        start_and_see_it_wait(n2)  # and five more, although this start drops nothing
        n1.start()
        cluster.until_healthy()
        for member in cluster:
            assert [data for _, data in contents(member, "KV_B")[1]] == [value]
            assert not list(store_of(member).glob("bad/stream-*"))
