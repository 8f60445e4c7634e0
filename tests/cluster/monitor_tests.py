"""What tools see of a JetStream cluster: infos, advisories, monitoring pages, health."""

import json
import re
import signal
from pathlib import Path

from lib import archive
from lib.cluster.monitoring import gauges, make_stream
from lib.cluster.rig import ACCOUNTS, SYSTEM, Cluster, ask, healthy_cluster, store
from lib.server import until
from lib.wire import Msg
from run import test

NAMES = {"n1", "n2", "n3"}
GROUP = {"name", "raft_group", "leader", "leader_since", "system_account", "traffic_account", "replicas"}


def make_consumer(wire, stream="S"):
    config = {"durable_name": "C", "ack_policy": "explicit"}
    return ask(wire, f"CONSUMER.CREATE.{stream}.C", {"stream_name": stream, "config": config})


def group(wire, wanted, subject="STREAM.INFO.S"):
    return ask(wire, subject, wanted=lambda info: "cluster" in info and wanted(info["cluster"]))["cluster"]


def is_current(cluster):
    return "leader_since" in cluster and all(p["current"] and p["active"] for p in cluster["replicas"])


def advisory(wire, tail, wanted=lambda event: True):
    subject = "$JS.EVENT.ADVISORY." + tail
    message = wire.take(lambda op: isinstance(op, Msg) and op.subject == subject and wanted(json.loads(op.data)))
    assert message, subject
    return json.loads(message.data)


@test()
def every_answer_says_where_the_replicas_are(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        made, consumer = make_stream(wire), make_consumer(wire)
        updated = ask(wire, "STREAM.UPDATE.S", {**made["config"], "max_msgs": 9})
        listed = ask(wire, "STREAM.LIST")["streams"][0], ask(wire, "CONSUMER.LIST.S")["consumers"][0]
        for answer in (made, consumer, updated, *listed):
            assert set(answer["cluster"]) == GROUP, answer["cluster"]
        for subject in ("STREAM.INFO.S", "CONSUMER.INFO.S.C"):
            seen = group(wire, is_current, subject)
            assert [peer["name"] for peer in seen["replicas"]] == sorted(NAMES - {seen["leader"]}), seen
            assert set(seen["replicas"][0]) == {"name", "current", "active", "peer"}, seen
            assert (seen["name"], seen["traffic_account"]) == ("C1", "SYS"), seen
        account = ask(wire, "INFO")
        assert (account["streams"], account["consumers"]) == (1, 1), account

        three, five = (
            wire.api(f"CONSUMER.CREATE.S.R{n}", {"stream_name": "S", "config": {"durable_name": f"R{n}", "num_replicas": n}})
            for n in (3, 5)
        )
        assert three["config"]["num_replicas"] == 3 and five["error"]["err_code"] == 10126, (three, five)
        ephemeral = ask(wire, "CONSUMER.CREATE.S", {"stream_name": "S", "config": {"ack_policy": "none", "inactive_threshold": 3600 * 10**9}})
        mirror = make_stream(wire, "M", subjects=[], num_replicas=1, mirror={"name": "S"})
        assert set(ephemeral["cluster"]) == set(mirror["cluster"]) == {"name", "leader"}
        alternates = ask(wire, "STREAM.INFO.S", wanted=lambda info: "alternates" in info)["alternates"]
        assert sorted(alternates, key=str) == [{"name": name, "cluster": "C1"} for name in "MS"]
        ask(wire, "STREAM.DELETE.M")
        ask(wire, "STREAM.INFO.S", wanted=lambda info: "config" in info and "alternates" not in info)

        cluster.until_healthy()
        for member in cluster:
            jsz = member.get("/jsz?streams=1&raft=1")
            for meta in (jsz["meta_cluster"], member.get("/varz")["jetstream"]["meta"]):
                assert (meta["name"], meta["cluster_size"], meta["quorum_needed"]) == ("C1", 3, 2), meta
                assert meta["leader"] in NAMES and len(meta["peer"]) == 8, meta
            assert {peer["name"] for peer in jsz["meta_cluster"]["replicas"]} == NAMES - {member.name}
            (stream,) = jsz["account_details"][0]["stream_detail"]
            raft = member.get("/raftz?acc=A")["A"][stream["stream_raft_group"]]
            assert (raft["state"] == "LEADER") == (stream["cluster"]["leader"] == member.name), raft
            assert {peer["name"] for peer in raft["peers"].values()} == NAMES - {member.name}, raft
            assert member.get("/raftz")["SYS"]["_meta_"]["leader"] == meta["peer"]
            assert member.health("?account=A&stream=S&consumer=C")[0] == 200


@test()
def all_servers_name_the_same_leader_of_a_consumer_with_fewer_replicas(context):
    def servers(info):
        seen = info["cluster"]
        return seen.get("leader"), {seen.get("leader"), *(peer["name"] for peer in seen.get("replicas", []))}

    def in_pages(name):
        streams = (member.get("/jsz?consumers=1")["account_details"] for member in cluster)
        details = [stream for accounts in streams for each in accounts for stream in each.get("stream_detail", [])]
        return [servers(info) for stream in details for info in stream.get("consumer_detail", []) if info["name"] == name]

    def agree(name):
        leader, named = servers(ask(wire, f"CONSUMER.INFO.S.{name}"))
        pages = in_pages(name)
        return pages and all(seen == leader and shown <= named for seen, shown in pages)

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make_stream(wire)
        for name, replicas in (("ONE", 1), ("TWO", 2)):
            config = {"durable_name": name, "num_replicas": replicas}
            ask(wire, f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
        if context.is_ours:  # all replicas of the stream keep them
            until(lambda: all(member.get("/jsz")["consumers"] == 2 for member in cluster))
        until(lambda: agree("ONE") and agree("TWO"), lambda: (in_pages("ONE"), in_pages("TWO")))


@test()
def step_downs_choose_the_leader_and_advisories_tell(context):
    with (
        healthy_cluster(context.binary) as cluster,
        cluster["n1"].wire() as wire,
        cluster["n2"].wire(**SYSTEM) as system,
    ):
        for each in (wire, system):
            each.sub("$JS.EVENT.ADVISORY.>")
            each.flush()
        make_stream(wire), make_consumer(wire)
        assert advisory(wire, "STREAM.CREATED.S")["action"] == "create"
        assert advisory(wire, "CONSUMER.LEADER_ELECTED.S.C")["consumer"] == "C"
        first = group(wire, is_current)["leader"]
        for placement, text in (
            ({"preferred": "zz"}, 'preferred server "zz" not known'),
            ({"preferred": first}, f'preferred server "{first}" is already leader'),
            ({"tags": ["nowhere"]}, "no replacement peer connected"),
            ({"cluster": "other"}, "no replacement peer connected"),
        ):
            error = wire.api("STREAM.LEADER.STEPDOWN.S", {"placement": placement})["error"]
            assert (error["err_code"], error["description"]) == (10005, text), error
        second, third = NAMES - {first}
        for name, placement in ((second, {"preferred": second}), (third, {"tags": [f"on:{third}"]})):
            ask(wire, "STREAM.LEADER.STEPDOWN.S", {"placement": placement})
            own, told = (
                advisory(each, "STREAM.LEADER_ELECTED.S", lambda event, name=name: event["leader"] == name)
                for each in (wire, system)
            )
            assert set(own) == {"type", "id", "timestamp", "stream", "leader", "replicas"}, own
            assert told["account"] == "A" and {peer["name"] for peer in own["replicas"]} == NAMES
            assert group(wire, is_current)["leader"] == name

        answer = json.loads(system.request("$SYS.REQ.SERVER.PING.JSZ", '{"leader_only":true}').data)
        assert answer["server"]["name"] == answer["data"]["meta_cluster"]["leader"], answer
        heir = answer["data"]["meta_cluster"]["replicas"][0]
        ask(system, "META.LEADER.STEPDOWN", {"placement": {"preferred": heir["name"]}})
        event = advisory(system, "DOMAIN.LEADER_ELECTED", lambda event: event["leader"] == heir["peer"])
        assert event["cluster"] == "C1", event
        statsz = json.loads(system.request("$SYS.REQ.SERVER.PING").data)["statsz"]
        assert statsz["jetstream"]["meta"]["cluster_size"] == 3, statsz


@test(only_ours=True)  # the genuine servers need most of a minute for it
def what_is_left_says_what_is_lost(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        wire.sub("$JS.EVENT.ADVISORY.*.QUORUM_LOST.>")
        make_stream(wire), make_consumer(wire)
        make_stream(wire, "ONE", num_replicas=1, placement={"tags": ["on:n3"]}), make_consumer(wire, "ONE")
        cluster["n3"].kill()
        store(wire, "s", "1")
        gone = group(wire, lambda seen: "leader_since" in seen and seen["replicas"][-1].get("offline"))["replicas"][-1]
        assert gone["name"] == "n3" and not gone["current"] and gone["lag"] > 0, gone
        assert wire.api("STREAM.INFO.ONE")["error"]["err_code"] == 10118
        assert wire.api("CONSUMER.INFO.ONE.C")["error"]["err_code"] == 10119
        assert ask(wire, "STREAM.LIST")["missing"] == ["ONE"]
        assert sum(gauges(member)["streams_under_replicated"] for member in cluster.running()) == 1

        last = cluster["n1"]
        until(lambda: last.get("/jsz")["messages"] == 1)
        cluster["n2"].kill()
        until(lambda: (seen := gauges(last))["replicas_leaderless"] == 1 and not seen["has_meta_leader"])
        text = "JetStream has not established contact with a meta leader"
        for code, page in (last.health(), last.health("?js-meta-only=true")):
            assert (code, page["status"], page["error"]) == (503, "unavailable", text), page
        assert last.health("?js-server-only=true")[0] == last.health("?js-enabled-only=true")[0] == 200
        info = ask(wire, "STREAM.INFO.S")
        assert "leader" not in info["cluster"] and info["state"]["messages"] == 1, info
        for tail in ("STREAM.QUORUM_LOST.S", "CONSUMER.QUORUM_LOST.S.C"):
            assert [peer.get("offline") for peer in advisory(wire, tail)["replicas"]] == [None, True, True]


@test(only_ours=True)
def a_server_is_healthy_only_when_it_has_caught_up(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make_stream(wire)
        group(wire, is_current)
        cluster["n3"].stop()
        for at in range(100):
            store(wire, "s", str(at), {"Ballast": "x" * 60_000})
        cluster["n3"].start()
        while cluster["n3"].health()[0] != 200:  # without a pause, to meet any early 200
            pass
        assert cluster["n3"].get("/jsz")["messages"] == 100


@test(only_ours=True)
def a_server_that_leaves_hands_over_the_lead(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            make_stream(wire)
            first = cluster[group(wire, is_current)["leader"]]
        assert first.stop() == 0
        views = [member.get("/jsz?streams=1") for member in cluster.running()]
        for leaders in (
            {view["account_details"][0]["stream_detail"][0]["cluster"].get("leader") for view in views},
            {view["meta_cluster"].get("leader") for view in views},
        ):
            assert leaders - {None, first.name}, leaders
        first.start()
        cluster.until_healthy()

        with first.wire() as wire:
            duck = cluster[group(wire, is_current)["leader"]]
            with duck.wire() as stays:  # keeps it in lame duck mode
                stays.flush()
                duck.signal(signal.SIGUSR2)
                group(wire, lambda seen: seen.get("leader") not in (None, duck.name))
                assert duck.health("?js-server-only=true")[0] == 500
                assert duck.health("?js-enabled-only=true")[0] == 200
                duck.signal(signal.SIGINT)


@test(only_ours=True)
def the_dashboard_asks_for_cluster_metrics_that_exist(context):
    dashboard = Path(__file__).parents[2] / "packaging/grafana/holdwater.json"
    asked = set(re.findall(r"holdwater_cluster_(\w+)", dashboard.read_text()))
    with healthy_cluster(context.binary) as cluster:
        assert asked and not asked - set(gauges(cluster["n1"]))


@test()
def an_account_counts_what_crosses_routes(context):
    def flows(member, way):
        row = next(row for row in member.get("/accstatz?unused=1")["account_statz"] if row["acc"] == "A")
        return row[way]["routes"]["msgs"], row[way]["routes"]["bytes"], row[way]["msgs"]

    with Cluster(context.binary, 2, conf=ACCOUNTS) as cluster, cluster["n1"].wire() as to, cluster["n2"].wire() as at:
        at.sub("far")
        until(lambda: any("far" in r.get("subscriptions_list", []) for r in cluster["n1"].get("/routez?subs=1")["routes"]))
        for _ in range(10):
            to.pub("far", "hello")
            assert at.take(lambda op: isinstance(op, Msg))
        until(lambda: flows(cluster["n1"], "sent") == (10, 50, 10), lambda: flows(cluster["n1"], "sent"))
        until(lambda: flows(cluster["n2"], "received") == (10, 50, 10), lambda: flows(cluster["n2"], "received"))


@test()
def restored_consumers_are_announced(context):
    """Holdwater announces so many in several steps."""
    names = [f"C{i}" for i in range(300 if context.is_ours else 3)]
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        for stream, replicas in (("ONE", 1), ("THREE", 3)):
            make_stream(wire, stream, num_replicas=replicas)
            for name in names:
                config = {"durable_name": name} | ({"pause_until": "2099-01-01T00:00:00Z"} if name == "C1" else {})
                ask(wire, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
            response, whole, _ = archive.snapshot(wire, stream)
            ask(wire, f"STREAM.DELETE.{stream}")
            wire.sub(f"$JS.EVENT.ADVISORY.CONSUMER.*.{stream}.*")
            assert "error" not in archive.restore(wire, stream, whole, response["config"], response["state"])
            for name in names:
                assert advisory(wire, f"CONSUMER.CREATED.{stream}.{name}")["action"] == "create"
            assert advisory(wire, f"CONSUMER.PAUSE.{stream}.C1")["paused"]
