"""Large transfers beside small ones, and beside slow clients."""

import json
import re
import urllib.request

from lib.cluster.messages import PIECE, messages
from lib.cluster.replicated import call, create, publish, store_all, three
from lib.server import HANG_S, until
from run import test


def paced_bytes(member):
    with urllib.request.urlopen(member.monitor + "/metrics", timeout=HANG_S) as page:
        return int(re.search(rb"^holdwater_bulk_paced_bytes_total\S* (\d+)$", page.read(), re.M)[1])


def upload(wire):
    store_all(wire, [("S.chunk", PIECE, {})] * 16)


@test(only_ours=True)
def uploads_and_their_mirrors_are_paced_on_each_replica_only_beside_small_writes(context):
    with three(context, "dedup: off") as cluster, cluster["n2"].wire() as wire:
        create(cluster, "S")
        create(cluster, "KV")
        create(cluster, "M", subjects=[], mirror={"name": "S"})
        upload(wire)
        stored = 32
        until(lambda: all(messages(member) == stored for member in cluster), "all replicas")
        assert [paced_bytes(member) for member in cluster] == [0, 0, 0]

        def all_pace():
            nonlocal stored
            publish(wire, "KV.flag", b"on")
            upload(wire)
            stored += 33
            return min(map(paced_bytes, cluster)) > 64 * len(PIECE)

        until(all_pace, "paced uploads")
        until(lambda: all(messages(member) == stored for member in cluster), "all replicas")


@test(only_ours=True)
def a_pull_of_more_than_max_pending_waits_for_its_client_on_another_server(context):
    count = 800
    with three(context, "", 'write_deadline: "1h", workers: 2\n') as cluster, cluster["n1"].wire() as wire:
        call(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"]})
        for _ in range(count // 16):
            upload(wire)
        leader = call(wire, "STREAM.INFO.S")["cluster"]["leader"]
        other = next(member for member in cluster if member.name != leader)
        with other.wire() as slow, other.wire() as fast:
            for name, client in ("slow", slow), ("fast", fast):
                config = {"durable_name": name, "ack_policy": "none"}
                call(wire, f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
                client.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", json.dumps({"batch": count}), client.new_inbox())
            for client in fast, slow:
                for _ in range(count):
                    assert client.take().data == PIECE
        assert not any("Slow Consumer" in member.log_text() for member in cluster)
