"""Claims of tests/claims.md that belong to no other file."""

import json
import re

from lib.cluster.replicas import create_filled, lead_from, messages_of
from lib.cluster.replicated import publish_many
from lib.cluster.rig import ask, healthy_cluster
from lib.server import until
from run import test


@test(only_ours=True)
def concurrent_writes_share_syncs(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)

        def syncs():
            return sum(member.get("/diskz")["store"]["syncs"] for member in cluster)

        before = syncs()
        publish_many(wire, [("S", b"v")] * 5000)
        assert 2 <= syncs() - before < 2500  # unshared, a majority would need 10,000


@test(only_ours=True)
def a_replicated_memory_stream_survives_the_kill_of_all_servers(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "S", 3, storage="memory")
        for member in cluster:
            member.kill()
        for member in cluster:
            member.start()
        cluster.until_healthy()
        with cluster["n1"].wire() as wire:
            assert messages_of(wire, "S") == messages


@test(only_ours=True)
def a_pinned_client_loses_its_pin_with_the_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)
        lead_from(wire, "S", "n1")
        config = {"durable_name": "C", "ack_policy": "explicit", "priority_groups": ["g"], "priority_policy": "pinned_client"}
        ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config | {"priority_timeout": 3600 * 10**9}})
        wire.sub("inbox")

        def pin_of_a_new_client():
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"group": "g", "expires": 10**9}), "inbox")
            answer = wire.take(lambda op: hasattr(op, "sid"), timeout=5)
            return answer and re.search(r"Nats-Pin-Id: (\S+)", answer.headers or "")

        first = until(pin_of_a_new_client, "a pin")[1]
        lead_from(wire, "S", "n2")
        assert until(pin_of_a_new_client, "another pin")[1] != first
