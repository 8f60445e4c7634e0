"""Streams in a cluster: made anywhere, used from everywhere, and there when servers die."""

import asyncio
import json
import signal

from lib.cluster.connections import clustered, connect, leader_of
from lib.cluster.replicas import configure, error_of, lead_from
from lib.cluster.rig import Cluster, ask, healthy_cluster, store
from lib.server import until
from run import test


@test(only_ours=True)
async def a_stream_of_one_replica_is_used_from_all_servers(context):
    with clustered(context) as cluster:
        clients = [await connect(member) for member in cluster]
        for at, client in enumerate(clients):
            await client.jetstream().add_stream(name=f"S{at}", subjects=[f"s{at}.>"])
        for client in clients:
            js = client.jetstream()
            for at in range(3):
                await js.publish(f"s{at}.x", b"hello")
            assert len(await js.streams_info()) == 3
        for at, client in enumerate(clients):
            js = client.jetstream()
            assert (await js.stream_info(f"S{(at + 1) % 3}")).state.messages == 3
            sub = await js.pull_subscribe(f"s{at}.>", durable="worker")
            for message in await sub.fetch(3):
                await message.ack_sync()
            assert (await js.consumer_info(f"S{at}", "worker")).ack_floor.stream_seq == 3
        for client in clients:
            await client.close()


@test(only_ours=True)
async def what_was_acknowledged_outlives_the_leader(context):
    with clustered(context) as cluster:
        nc = await connect(*cluster)
        js = nc.jetstream()
        kv = await js.create_key_value(bucket="B", replicas=3, history=5)
        stored = {}
        for round_ in range(3):
            for key in range(20):
                value = f"{round_}.{key}".encode()
                stored[f"k{key}"] = await kv.put(f"k{key}", value), value
            leader = (await js.stream_info("KV_B")).cluster.leader
            cluster[leader].signal(signal.SIGKILL)
            await answered(kv, stored)
            cluster[leader].start()
            await asyncio.to_thread(cluster.until_whole)
        await nc.close()


async def answered(kv, stored):
    """Once another server leads, each key has what was stored last."""
    while True:
        try:
            await asyncio.wait_for(kv.put("again", b""), 2)
            break
        except Exception:  # nobody leads yet
            await asyncio.sleep(0.05)
    for key, (revision, value) in stored.items():
        entry = await kv.get(key)
        assert (entry.revision, entry.value) == (revision, value), (key, entry)


@test(only_ours=True)
async def a_server_that_comes_later_gets_streams_too(context):
    with clustered(context) as cluster:
        nc = await connect(*cluster)
        js = nc.jetstream()
        await js.add_stream(name="BEFORE", subjects=["before"])
        late = cluster.add("n4")
        late.start()
        await asyncio.to_thread(cluster.until_whole)

        async def leaders(count):
            for at in range(count):
                await js.add_stream(name=f"S{at}", subjects=[f"s{at}"])
            infos = [await js.stream_info(f"S{at}") for at in range(count)]
            for at in range(count):
                await js.delete_stream(f"S{at}")
            return {info.cluster.leader for info in infos}

        while "n4" not in await leaders(8):
            await asyncio.sleep(0.1)
        other = await connect(late)
        await other.jetstream().publish("before", b"x")
        await other.close()
        await nc.close()


@test(only_ours=True)
async def the_lead_is_given_away_on_request(context):
    with clustered(context) as cluster:
        nc = await connect(cluster["n1"])
        js = nc.jetstream()
        await js.add_stream(name="R", subjects=["r"], num_replicas=3)
        before = (await js.stream_info("R")).cluster.leader
        with cluster["n2"].wire() as wire:
            wanted = next(m.name for m in cluster if m.name != before)
            said = wire.api("STREAM.LEADER.STEPDOWN.R", {"placement": {"preferred": wanted}})
            assert said.get("success"), said
            until(lambda: leader_of(wire, "R") == wanted, wanted)
            said = wire.api("STREAM.LEADER.STEPDOWN.R", {"placement": {"preferred": "zz"}})
            assert said["error"]["description"] == 'preferred server "zz" not known', said
        assert (await js.publish("r", b"x")).seq == 1
        await nc.close()


@test(only_ours=True)
def a_server_that_lacks_the_account_goes_on(context):
    user = "{0} {{ jetstream: enabled, users: [{{ user: {0}, password: pw }}] }}"
    both, one = (f"accounts {{ {', '.join(map(user.format, names))} }}\n" for names in ("AB", "B"))
    with Cluster(context.binary, 0, jetstream=True) as cluster:
        for name in ("n1", "n2", "n3"):
            cluster.add(name, conf=one if name == "n3" else both).start()
        cluster.until_whole()
        with (
            cluster["n1"].wire(user="A", **{"pass": "pw"}) as wire,
            cluster["n3"].wire(user="B", **{"pass": "pw"}) as other,
        ):
            config = {"name": "S", "subjects": ["s"]}
            for call, body in (
                ("STREAM.CREATE.S", config),
                ("STREAM.UPDATE.S", {**config, "max_msgs": 5}),
                ("STREAM.DELETE.S", None),
            ):
                until(lambda call=call, body=body: "error" not in wire.api(call, body), call)
            made = {"name": "T", "subjects": ["t"], "num_replicas": 3}
            until(lambda: "error" not in other.api("STREAM.CREATE.T", made), "n3 has heard all")


@test(only_ours=True)
def limits_of_consumers_change_through_every_server(context):
    with clustered(context) as cluster:
        config = {"name": "S", "subjects": ["s"], "num_replicas": 3}
        with cluster["n1"].wire() as wire:
            wire.pub(
                "$JS.API.STREAM.CREATE.S", json.dumps(config)
            )  # nobody leads it when the next call comes
            for at, leader in enumerate(cluster, 1):
                move = {"placement": {"preferred": leader.name}}
                for client in cluster:
                    limits = {"consumer_limits": {"max_ack_pending": 100 * at + len(client.name)}}
                    with client.wire() as asking:
                        said = asking.api("STREAM.UPDATE.S", {**config, **limits})
                        assert (
                            said.get("config", {}).get("consumer_limits")
                            == limits["consumer_limits"]
                        ), said
                until(lambda: leader_of(wire, "S"), "it is led")
                if leader_of(wire, "S") != leader.name:
                    said = wire.api("STREAM.LEADER.STEPDOWN.S", move)
                    assert said.get("success"), said
                    until(lambda name=leader.name: leader_of(wire, "S") == name, leader.name)


@test(only_ours=True)
def an_account_is_purged_whoever_leads_its_streams(context):
    users = (
        "accounts { A { jetstream: enabled, users: [{ user: a, password: pw }] }\n"
        " SYS { users: [{ user: s, password: pw }] } }\nsystem_account: SYS\n"
    )
    with Cluster(context.binary, conf=users, jetstream=True) as cluster:
        cluster.until_whole()
        with (
            cluster["n1"].wire(user="a", **{"pass": "pw"}) as wire,
            cluster["n1"].wire(user="s", **{"pass": "pw"}) as system,
        ):
            for at in range(6):
                config = {"name": f"S{at}", "subjects": [f"s{at}"]}
                call = f"STREAM.CREATE.S{at}"
                until(lambda call=call, config=config: "error" not in wire.api(call, config), call)
            said = system.api("ACCOUNT.PURGE.A")
            assert said.get("initiated"), said
            until(lambda: not wire.api("STREAM.NAMES")["streams"], "all are gone")


@test()
def account_info_counts_the_api_errors_of_all_servers(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for member in cluster:
            configure(wire, "CREATE", member.name, 1, [f"on:{member.name}"])
        before = ask(wire, "INFO")["api"]["errors"]
        for member in cluster:
            assert error_of(wire, f"CONSUMER.INFO.{member.name}.NONE") == 10014
        ask(wire, "INFO", wanted=lambda info: info["api"]["errors"] >= before + 3)


@test(only_ours=True)
def all_replicas_follow_rollups_and_a_change_to_interest(context):
    limits = {"allow_rollup_hdrs": True, "discard": "new", "discard_new_per_subject": True, "max_msgs_per_subject": 1, "subjects": ["s.*"]}
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, **limits)
        for at in range(2500):  # more than one turn removes
            wire.pub(f"s.{at}")
        store(wire, "s.full", "first")
        store(wire, "s.full", "second", {"Nats-Rollup": "sub"})
        ask(wire, "CONSUMER.DURABLE.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit", "deliver_policy": "last"}})
        assert configure(wire, "UPDATE", "S", 3, retention="interest", **limits)["state"]["messages"] == 1
        for member in cluster:
            lead_from(wire, "S", member.name)
            assert ask(wire, "STREAM.INFO.S")["state"]["messages"] == 1


@test(only_ours=True)
def a_change_to_interest_keeps_what_no_consumer_has_had(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        store(wire, "S", "unread")
        assert configure(wire, "UPDATE", "S", 3, retention="interest")["state"]["messages"] == 1


@test(only_ours=True)
def a_read_of_an_object_does_not_deny_a_bucket_that_has_no_leader(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        configure(wire, "CREATE", "OBJ_b", 2, ["!on:n3"], subjects=["$O.b.>"])
        lead_from(wire, "OBJ_b", "n1")

        def status():
            answer = wire.request("$JS.API.HW.OBJECT.GET.b", '{"name":"x"}', timeout=8)
            return answer and answer.headers.split("\r")[0].removeprefix("NATS/1.0 ")

        assert until(status) == "404 Object Not Found"
        cluster["n2"].kill()
        assert until(lambda: (got := status()) != "404 Object Not Found" and got).startswith("503")


@test(only_ours=True)
def a_batch_larger_than_max_pending_is_replicated(context):
    with healthy_cluster(context.binary, conf="max_pending: 1MB\n") as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, allow_atomic=True)
        lead_from(wire, "S", "n1")
        for at in range(1, 21):
            commit = {"Nats-Batch-Commit": "1"} if at == 20 else {}
            wire.pub("S", bytes(1_000_000), headers={"Nats-Batch-Id": "b", "Nats-Batch-Sequence": at, **commit})
        assert store(wire, "S", "behind")["seq"] == 21


@test(only_ours=True)
def long_configs_reach_every_replica(context):
    subjects = [f"long.{i}.*" for i in range(8000)]
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "ONE", 1, ["on:n3"], subjects=[f"one.{s}" for s in subjects])
        assert store(wire, "one.long.7999.x", "x")["seq"] == 1
        configure(wire, "CREATE", "S", 3, subjects=[f"old.{s}" for s in subjects])
        lead_from(wire, "S", "n1")
        configure(wire, "UPDATE", "S", 3, subjects=subjects)
        config = {"durable_name": "c", "ack_policy": "explicit", "filter_subjects": subjects[1:]}
        assert "error" not in ask(wire, "CONSUMER.CREATE.S.c", {"stream_name": "S", "config": config})
        for at, leader in enumerate(("n3", "n2"), 1):
            lead_from(wire, "S", leader)
            store(wire, "long.0.x", f"unwanted {at}")
            store(wire, "long.7999.x", f"wanted {at}")
            assert ask(wire, "CONSUMER.INFO.S.c")["num_pending"] == at


@test(only_ours=True)
def an_answer_too_large_for_a_route_is_dropped_with_a_warning(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as near, cluster["n2"].wire() as far:
        configure(near, "CREATE", "S", 1, ["on:n1"], subjects=["s.>"], storage="memory")
        for at in range(3000):  # JSON takes six bytes for each of these
            near.pub(f"s.{at}." + "<" * 4000)
        store(near, "s.last", "x")
        far.pub("$JS.API.STREAM.INFO.S", '{"subjects_filter":">"}', far.new_inbox())
        cluster["n1"].until_logged("too large for a route")
        assert ask(far, "STREAM.INFO.S")["state"]["messages"] == 3001


@test(only_ours=True)
def a_replica_that_crashed_does_not_deny_what_it_has_shown(context):
    def get(member):
        with member.wire() as wire:
            answer = wire.request("$JS.API.DIRECT.GET.S.S", timeout=3)
        return answer and (answer.data or answer.headers.split()[1])

    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3, allow_direct=True)
            store(wire, "S", "kept")
        until(lambda: all(get(member) == b"kept" for member in cluster))
        for member in cluster:
            member.kill()
        for member in cluster:
            member.start()
            assert get(member) in (b"kept", "503", None)
            member.kill()
        for member in cluster:
            member.start()
        assert until(lambda: (got := get(cluster["n1"])) != "503" and got) == b"kept"


@test(only_ours=True)
def a_replica_that_starts_alone_says_that_it_has_no_leader(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3, allow_direct=True)
            lead_from(wire, "S", "n2")
            store(wire, "S", "kept")
            until(lambda: "NATS/1.0\r" in wire.request("$JS.API.DIRECT.GET.S.S").headers)
        for member in cluster:
            member.stop()
        cluster["n1"].start()
        with cluster["n1"].wire() as wire:
            answer = wire.request("$JS.API.DIRECT.GET.S.S")
        assert not answer.data or "HW-No-Leader-Since: " in answer.headers, answer
