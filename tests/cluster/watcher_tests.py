"""The replica on a client's server serves its watchers, key listings and object reads."""

import contextlib
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.cluster.monitoring import metrics
from lib.cluster.replicated import call, create, lead, publish, publish_many
from lib.cluster.rig import Cluster, ask, healthy_cluster
from lib.cluster.streams import PROGRAMS, hosts_of, running
from lib.patient import nats
from lib.server import until
from run import test

HOUR = 3600 * 10**9
IN_MEMORY = {"ack_policy": "none", "mem_storage": True, "inactive_threshold": HOUR}


@test(only_ours=True)
def real_watchers_run_through_a_step_down_and_a_leader_kill(context):
    with contextlib.ExitStack() as stack:
        go = str(Path(stack.enter_context(tempfile.TemporaryDirectory()), "watch"))
        subprocess.run(["go", "build", "-o", go, "."], cwd=PROGRAMS, check=True)
        clients = {"Go": [go], "JavaScript": ["node", PROGRAMS / "watch.mjs"], "Python": [sys.executable, PROGRAMS / "watch.py"]}
        cluster = stack.enter_context(Cluster(context.binary, jetstream=True))
        cluster.until_healthy()
        create(cluster, "KV_B", subjects=["$KV.B.>"], max_msgs_per_subject=64, allow_rollup_hdrs=True, discard="new")
        wire = stack.enter_context(cluster["n3"].wire())
        for key in "abc":
            publish(wire, f"$KV.B.{key}", b"old")
        outputs = {
            (client, server): stack.enter_context(running([*words, f"nats://{cluster[server].client_url}"]))
            for client, words in clients.items()
            for server in ("n1", "n2")
        }
        until(lambda: all("ready" in lines and "all 3" in lines for lines in outputs.values()), lambda: outputs)
        hosts = hosts_of(wire, "KV_B")
        assert sorted(hosts.values()) == ["n1"] * 5 + ["n2"] * 5, hosts
        lead(cluster["n3"], "KV_B")
        assert hosts_of(wire, "KV_B") == hosts
        lead(cluster["n1"], "KV_B")

        cluster["n1"].kill()  # the watchers of updates have had none
        for key in "abcd" * 5:
            last = publish(wire, f"$KV.B.{key}", b"new")["seq"]
        for (client, server), lines in outputs.items():
            for kind, first in [("all", 1)] if client == "Python" else [("all", 1), ("updates", 4)]:
                until(lambda kind=kind, lines=lines: f"{kind} {last}" in lines, lambda: outputs)
                seen = [int(line.split()[1]) for line in lines if line.startswith(kind)]
                assert seen == list(range(first, last + 1)), (client, server, kind, seen)
        assert {name for name, host in hosts.items() if host == "n2"} <= set(hosts_of(wire, "KV_B"))


def route_bytes(member):
    return sum(route["in_bytes"] for route in member.get("/routez")["routes"])


@test(only_ours=True)
async def a_follower_reads_keys_history_and_objects_from_its_own_replica(context):
    with Cluster(context.binary, jetstream=True) as cluster:
        cluster.until_healthy()
        async with await nats.connect(cluster["n1"].client_url) as writer, await nats.connect(cluster["n2"].client_url) as reader:
            bucket = await writer.jetstream().create_key_value(bucket="B", history=5, replicas=3)
            objects = await writer.jetstream().create_object_store("O", config=nats.js.api.ObjectStoreConfig(replicas=3))
            for stream in ("KV_B", "OBJ_O"):
                lead(cluster["n1"], stream)
            near_bucket, near_objects = await reader.jetstream().key_value("B"), await reader.jetstream().object_store("O")
            for count in range(1, 30):
                await bucket.put(f"k{count}", b"v")
                assert len(await near_bucket.keys()) == count
            await bucket.put("k1", b"w")
            assert [entry.value for entry in await near_bucket.history("k1")] == [b"v", b"w"]
            data = bytes(range(256)) * 20_000  # more than the window of flow control
            await objects.put("o", data)
            assert (await near_objects.get("o")).data == data
            before = route_bytes(cluster["n2"])
            assert (await near_objects.get("o")).data == data
            assert route_bytes(cluster["n2"]) - before < len(data) / 20


@test(only_ours=True)
async def the_last_replica_serves_new_watchers_and_key_listings(context):
    with Cluster(context.binary, jetstream=True) as cluster:
        cluster.until_healthy()
        async with await nats.connect(cluster["n3"].client_url) as client:
            bucket = await client.jetstream().create_key_value(bucket="B", replicas=3, direct=True)
            lead(cluster["n1"], "KV_B")
            await bucket.put("k", b"v")
            assert await bucket.keys() == ["k"]
            cluster["n2"].kill()
            cluster["n1"].kill()
            with cluster["n3"].wire() as wire:
                ask(wire, "STREAM.INFO.KV_B", wanted=lambda info: "cluster" in info and "leader" not in info["cluster"])
            assert await bucket.keys() == ["k"]
            watcher = await bucket.watchall()
            assert (await watcher.updates()).value == b"v"


def without_times(info):
    return {name: value for name, value in info.items() if name not in ("ts", "type", "config")}


@test()
def a_consumer_in_memory_is_managed_through_any_server(context):
    with healthy_cluster(context.binary) as cluster, contextlib.ExitStack() as stack:
        wires = [stack.enter_context(member.wire()) for member in cluster]
        create(cluster, "S", max_consumers=1)
        publish(wires[0], "S.x", b"one")
        request = {"stream_name": "S", "config": IN_MEMORY}
        for creator, deleter in zip(wires, wires[1:] + wires[:1], strict=True):
            name = ask(creator, "CONSUMER.CREATE.S", request)["name"]
            infos = [without_times(ask(wire, f"CONSUMER.INFO.S.{name}")) for wire in wires]
            assert infos == [infos[0]] * 3 and infos[0]["num_pending"] == 1, infos
            for wire in wires:
                assert wire.api("CONSUMER.NAMES.S")["consumers"] == [name]
                assert [without_times(info) for info in wire.api("CONSUMER.LIST.S")["consumers"]] == infos[:1]
                assert wire.api("STREAM.INFO.S")["state"]["consumer_count"] == 1
                assert wire.api("CONSUMER.CREATE.S", request)["error"]["err_code"] == 10026
            assert deleter.api(f"CONSUMER.DELETE.S.{name}")["success"]
            for wire in wires:
                ask(wire, f"CONSUMER.INFO.S.{name}", wanted=lambda info: info.get("error", {}).get("err_code") == 10014)


@test(only_ours=True)
def a_consumer_in_memory_keeps_its_pulls_and_acks_over_a_step_down(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        create(cluster, "S")
        call(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": IN_MEMORY | {"ack_policy": "explicit", "ack_wait": HOUR}})
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": 3}), inbox := wire.new_inbox())
        ask(wire, "CONSUMER.INFO.S.C", wanted=lambda info: info.get("num_waiting") == 1)
        for count, leader in enumerate(("n2", "n3", "n1"), 1):
            lead(cluster[leader], "S")
            publish(wire, "S.x", leader.encode())
            message = wire.take(lambda op: getattr(op, "reply", None) or getattr(op, "subject", None) == inbox)
            assert message.data == leader.encode(), message
            assert not wire.request(message.reply, "+ACK").headers
            info = wire.api("CONSUMER.INFO.S.C")
            assert (info["ack_floor"]["consumer_seq"], info["cluster"]["leader"]) == (count, "n1"), info


@test(only_ours=True)
def monitoring_and_peer_removal_know_the_server_of_a_watcher(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        create(cluster, "S")
        for host in ("n1", "n2"):
            with cluster[host].wire() as own:
                call(own, f"CONSUMER.CREATE.S.{host}", {"stream_name": "S", "config": IN_MEMORY})
        until(lambda: hosts_of(wire, "S") == {"n1": "n1", "n2": "n2"})
        for host in ("n1", "n2"):
            for member in cluster:
                status, error = (200, 10075) if member.name == host else (404, 10040)
                assert member.health(f"?account=A&stream=S&consumer={host}")[0] == status, (host, member.name)
                answer = wire.api(f"CONSUMER.PEER.REMOVE.S.{host}", {"peer": member.name})
                assert answer.get("error", {}).get("err_code") == error, (host, member.name, answer)
        assert sum(member.get("/jsz")["consumers"] for member in cluster) == 2
        lines = [line for member in cluster for line in metrics(member).splitlines()]
        series = [line for line in lines if line.startswith("jetstream_consumer_num_pending{")]
        for host, line in zip(("n1", "n2"), series, strict=True):
            for label in (f'consumer_name="{host}"', f',consumer_leader="{host}"', 'is_consumer_leader="true"'):
                assert label in line, line


IMPORTS = """accounts {
  A { jetstream: enabled, users: [{user: a, password: a}],
      exports: [{service: "$JS.API.>"}, {stream: "to.>"}] }
  B { users: [{user: b, password: b, permissions: {publish: {deny: "theirs.CONSUMER.DELETE.>"}}}],
      imports: [{service: {account: A, subject: "$JS.API.>"}, to: "theirs.>"}, {stream: {account: A, subject: "to.>"}}] }
}
no_auth_user: a
"""


@test(only_ours=True)
def a_follower_serves_the_watcher_of_an_importing_account(context):
    with Cluster(context.binary, jetstream=True, conf=IMPORTS) as cluster:
        cluster.until_healthy()
        create(cluster, "S")
        with cluster["n1"].wire() as owner, cluster["n2"].wire(**{"user": "b", "pass": "b"}) as guest:
            sid = guest.sub("to.b")
            request = {"stream_name": "S", "config": IN_MEMORY | {"deliver_subject": "to.b"}}
            assert json.loads(guest.request("theirs.CONSUMER.CREATE.S.W", json.dumps(request)).data)["cluster"]["leader"] == "n2"
            guest.pub("theirs.CONSUMER.DELETE.S.W", "", guest.new_inbox())
            assert json.loads(guest.request("theirs.CONSUMER.INFO.S.W").data)["push_bound"]
            publish(owner, "S.x", b"one")
            assert guest.take(lambda op: getattr(op, "sid", None) == sid).data == b"one"


@test(only_ours=True)
def initial_values_have_every_key_that_is_overwritten_before_its_turn(context):
    """nats.go ends them after num_pending messages. The subscription comes last, as with nats.js."""
    old = {f"$KV.B.k{n}": b"%d." % n * (1 if n % 100 else 50_000) for n in range(300)}
    config = IN_MEMORY | {"deliver_policy": "last_per_subject", "flow_control": True, "idle_heartbeat": HOUR, "max_deliver": 1}
    with healthy_cluster(context.binary) as cluster:
        create(cluster, "KV_B", subjects=["$KV.B.>"], max_msgs_per_subject=1)
        with cluster["n1"].wire() as wire:
            publish_many(wire, old.items())
        cluster["n2"].stop()  # it reads the values from its disk then
        cluster["n2"].start()
        cluster.until_healthy()
        with contextlib.ExitStack() as stack:
            wires = {member.name: stack.enter_context(member.wire()) for member in cluster}
            for name, wire in wires.items():
                request = {"stream_name": "KV_B", "config": config | {"deliver_subject": name, "filter_subject": "$KV.B.>"}}
                assert call(wire, f"CONSUMER.CREATE.KV_B.{name}.$KV.B.>", request)["num_pending"] == len(old)
            publish(wires["n1"], "$KV.B.added", b"new")  # an election could reorder it within a batch
            publish_many(wires["n1"], [(key, b"new") for key in list(old)[::2]])
            for name, wire in wires.items():
                sid = wire.sub(name)
                listed = [wire.take(lambda op, sid=sid: getattr(op, "sid", "") == sid and op.data) for _ in old]
                assert {message.subject: message.data for message in listed} == old
                assert listed[-1].reply.endswith(".0")
                assert wire.take(lambda op, sid=sid: getattr(op, "sid", "") == sid and op.data).subject == "$KV.B.added"
