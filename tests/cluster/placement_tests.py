"""Which servers get the replicas of a new stream, and which one leads it."""

import json

from lib.cluster.replicas import configure, create_filled, error_of, lead_from, messages_of, until_on, wipe
from lib.cluster.rig import SYSTEM, ask, healthy_cluster, store
from lib.server import until
from run import test


def has_offline_peer(info):
    return any(peer.get("offline") for peer in info.get("cluster", {}).get("replicas", []))


@test(only_ours=True)
def a_stream_is_made_while_a_minority_of_its_servers_is_offline(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "BEFORE", 3)
        cluster["n3"].stop()
        ask(wire, "STREAM.INFO.BEFORE", wanted=has_offline_peer)
        messages = {name: create_filled(wire, name, 3) for name in "ABC"}
        alone = wire.api("STREAM.CREATE.X", {"name": "X", "placement": {"tags": ["on:n3"]}})
        assert "peer offline" in alone["error"]["description"], alone
        cluster["n3"].start()
        for name, stored in messages.items():
            until_on(wire, name, 3)
            lead_from(wire, name, "n3")
            assert messages_of(wire, name) == stored


@test(only_ours=True)
def a_stream_is_scaled_up_while_a_server_is_offline(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "BEFORE", 3)
        messages = create_filled(wire, "S", 1, ["!on:n3", "!on:n2"])
        cluster["n3"].stop()
        ask(wire, "STREAM.INFO.BEFORE", wanted=has_offline_peer)
        wanted = configure(wire, "UPDATE", "S", 3)["cluster"]["desired"]["replicas"]
        assert [peer["name"] for peer in wanted if peer.get("offline")] == ["n3"], wanted
        store(wire, "S", "meanwhile")
        cluster["n3"].start()
        until_on(wire, "S", 3)
        assert messages_of(wire, "S") == [*messages, "meanwhile"]


@test(only_ours=True)
def a_server_without_a_memory_store_gets_no_memory_stream(context):
    with healthy_cluster(context.binary, room="max_mem: 0, max_file: 1GB") as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "FILE", 3)
        for replicas in (1, 3):
            answer = wire.api("STREAM.CREATE.M", {"name": "M", "storage": "memory", "num_replicas": replicas})
            assert "insufficient storage" in answer.get("error", {}).get("description", ""), answer


@test(only_ours=True)
def the_log_says_how_much_room_a_refused_stream_lacks(context):
    with healthy_cluster(context.binary, room="max_file: 1000000000") as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "A", 3, max_bytes=600_000_000)
        assert error_of(wire, "STREAM.CREATE.B", {"name": "B", "num_replicas": 3, "max_bytes": 500_000_000}) == 10005
        logs = "".join(cluster[name].log_text() for name in ("n1", "n2", "n3"))
        assert "stream=B replicas=3 max_bytes=500000000" in logs and " n2=400000000" in logs, logs


@test(only_ours=True)
def max_ha_assets_limits_the_streams_with_several_replicas(context):
    with healthy_cluster(context.binary, room="limits { max_ha_assets: 1 }") as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "A", 3)
        configure(wire, "CREATE", "ALONE", 1)
        assert error_of(wire, "STREAM.CREATE.B", {"name": "B", "num_replicas": 3}) == 10005
        ask(wire, "STREAM.DELETE.A")
        configure(wire, "CREATE", "B", 3)


@test(only_ours=True)
def an_update_has_one_advisory_whoever_leads(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3)
        wire.sub("$JS.EVENT.ADVISORY.STREAM.UPDATED.S")
        for at, member in enumerate(cluster, 1):
            lead_from(wire, "S", member.name)
            wire.pending.clear()
            assert "config" in wire.api("STREAM.UPDATE.S", {"name": "S", "num_replicas": 3, "max_msgs": at})
            assert sum("UPDATED" in getattr(op, "subject", "") for op in wire.pending) <= 1


@test(only_ours=True)
def servers_take_turns_to_lead_new_streams(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        leaders = {configure(wire, "CREATE", f"S{at}", 3)["cluster"]["leader"] for at in range(9)}
        assert leaders == {"n1", "n2", "n3"}


@test(only_ours=True)
def among_equals_the_server_of_its_creator_leads_a_new_stream(context):
    with healthy_cluster(context.binary) as cluster:
        for at, name in enumerate(("n3", "n1", "n2", "n2", "n3", "n1")):
            with cluster[name].wire() as wire:
                assert configure(wire, "CREATE", f"S{at}", 3)["cluster"]["leader"] == name


@test(only_ours=True)
def a_follower_shows_the_time_of_the_first_message_after_a_restart(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "S", 3)
        lead_from(wire, "S", "n1")
        until_on(wire, "S", 3)
        state = ask(wire, "STREAM.INFO.S")["state"]
        cluster["n3"].stop()
        cluster["n3"].start()
        cluster.until_healthy()
        until(lambda: cluster["n3"].get("/jsz?streams=1")["account_details"][0]["stream_detail"][0]["state"] == state)


@test(only_ours=True)
def an_offline_stream_is_not_updated(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        config = configure(wire, "CREATE", "S", 1, ["on:n3"])["config"]
        cluster["n3"].stop()
        for subject, body in (("STREAM.INFO.S", None), ("STREAM.UPDATE.S", {**config, "max_msgs": 5})):
            ask(wire, subject, body, lambda answer: answer.get("error", {}).get("err_code") == 10118)
        cluster["n3"].start()
        assert ask(wire, "STREAM.INFO.S")["config"]["max_msgs"] == -1


@test(only_ours=True)
def the_system_account_reaches_the_cluster_by_its_domain(context):
    with healthy_cluster(context.binary, domain="hub") as cluster, cluster["n1"].wire(**SYSTEM) as wire:
        answer = wire.request("$JS.hub.API.SERVER.REMOVE", '{"peer": "nobody"}')
        assert b'"err_code":' in answer.data, answer


@test(only_ours=True)
def the_server_of_the_client_leads_also_when_it_has_replaced_another(context):
    with healthy_cluster(context.binary) as cluster:
        leader = cluster["n1"].get("/jsz")["meta_cluster"]["leader"]
        for member in [one for one in cluster if one.name != leader] * 2:
            wipe(member)
            member.start()
            cluster.until_healthy()
            with member.wire() as wire:
                assert configure(wire, "CREATE", "S", 3)["cluster"]["leader"] == member.name
                ask(wire, "STREAM.DELETE.S")


@test(only_ours=True)
def streams_that_are_created_together_are_spread_evenly(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "ALL", 3)
        inboxes = {f"S{i}": wire.new_inbox() for i in range(30)}
        requests = [(name, inbox, json.dumps({"name": name})) for name, inbox in inboxes.items()]
        wire.send("".join(f"PUB $JS.API.STREAM.CREATE.{s} {to} {len(text)}\r\n{text}\r\n" for s, to, text in requests))
        answers = [wire.take(lambda op, to=to: getattr(op, "subject", "") == to) for to in inboxes.values()]
        leaders = [json.loads(answer.data)["cluster"]["leader"] for answer in answers]
        assert [leaders.count(name) for name in ("n1", "n2", "n3")] == [10, 10, 10], leaders
