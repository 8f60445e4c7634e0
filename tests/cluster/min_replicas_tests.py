"""The option min_replicas, and how streams with one replica are reported and scaled up."""

import asyncio
import subprocess
import urllib.request
from pathlib import Path

from lib import archive
from lib.cluster.commands import move
from lib.cluster.monitoring import metrics, view
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, as_operator, configure, create_filled, error_of, lead_catalog_from, messages_of, until_on
from lib.cluster.rig import SYSTEM, Cluster, ask, healthy_cluster, store
from lib.identity import Key, enter
from lib.mqtt_wire import device, mqtt_block
from lib.patient import nats
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

HERE = Path(__file__).resolve().parent
THREE = "min_replicas: 3"


def replicas(wire, verb, name, asked, tags=(), **more):
    return configure(wire, verb, name, asked, tags, **more)["config"]["num_replicas"]


def all_replicas(wire):
    listing = ask(wire, "STREAM.LIST", wanted=lambda page: "error" not in page and not page.get("missing"))
    return {info["config"]["name"]: info["config"]["num_replicas"] for info in listing["streams"]}


async def start_python_application(url):
    client = await nats.connect(url)
    js = client.jetstream()
    await js.create_key_value(bucket="py")
    await js.create_object_store("py")
    await js.add_stream(name="PY")
    await js.update_stream(name="PY", num_replicas=1)
    await client.close()


def start_applications(member):
    asyncio.run(start_python_application(member.url))
    tool = [HERE.parents[1] / ".deps/nats", "--no-context", f"--timeout={HANG_S}s", "-s", member.url]
    for words in (["node", HERE / "watchers/open.mjs", member.url], [*tool, "kv", "add", "go"], [*tool, "object", "add", "go"]):
        end = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
        assert end.returncode == 0, end


@test(only_ours=True)
def real_clients_open_their_raised_buckets_at_each_start(context):
    with healthy_cluster(context.binary, room=THREE) as cluster, cluster["n1"].wire() as wire:
        for leader, entry in (("n1", "n2"), ("n3", "n1")):
            lead_catalog_from(cluster[leader])
            start_applications(cluster[entry])
            assert all_replicas(wire) == dict.fromkeys(("KV_py", "OBJ_py", "PY", "KV_js", "JS", "KV_go", "OBJ_go"), 3)


@test(only_ours=True)
def the_log_says_that_a_request_got_more_replicas(context):
    with healthy_cluster(context.binary, room=THREE) as cluster, cluster["n1"].wire() as wire:

        def counts(words):
            return [member.log_text().count(f"more replicas than asked for account=A stream={words}") for member in cluster]

        for name, asked in ("SILENT", 0), ("RIGHT", 3), ("RAISED", 1):
            assert replicas(wire, "CREATE", name, asked) == 3
        for _ in range(4):  # so that some server sees two
            assert replicas(wire, "UPDATE", "RAISED", 1) == 3
        configure(wire, "CREATE", "LAST", 1)
        until(lambda: all(any(counts(words)) for words in ("RAISED request=create asked=1 replicas=3", "RAISED request=update", "LAST")), "the lines")
        assert max(counts("RAISED request=update")) == 1 and not any(counts("SILENT") + counts("RIGHT"))


@test(only_ours=True)
def min_replicas_holds_for_each_kind_of_new_stream(context):
    with Server(context.binary, jetstream=THREE) as alone, Wire(alone.port) as wire:
        messages = create_filled(wire, "SAVED", 1)
        assert all_replicas(wire) == {"SAVED": 1}
        head, data, _ = archive.snapshot(wire, "SAVED")
    conf = mqtt_block("stream_replicas: 1") + '\ns3 { listen: "127.0.0.1:-1", replicas: 1 }\n'
    with healthy_cluster(context.binary, room=THREE, conf=conf) as cluster, cluster["n1"].wire() as wire:
        archive.restore(wire, "SAVED", data, head["config"], head["state"])
        until_on(wire, "SAVED", 3)
        assert messages_of(wire, "SAVED") == messages
        with Server(context.binary) as old, Wire(old.port) as there:
            moved = create_filled(there, "MOVED", 1)
            move(context, old, cluster["n2"], "--all")
        assert messages_of(wire, "MOVED") == moved
        configure(wire, "CREATE", "MIRROR", 0, mirror={"name": "SAVED"})
        configure(wire, "CREATE", "QUEUE", 2, retention="workqueue", storage="memory")
        consumer = {"durable_name": "c", "ack_policy": "explicit", "num_replicas": 1}
        for _ in range(2):
            ask(wire, "CONSUMER.CREATE.QUEUE.c", {"stream_name": "QUEUE", "config": consumer, "action": "create"})
        device(cluster["n2"], "sensor").disconnect()
        bucket = f"http://127.0.0.1:{cluster['n3'].get('/varz')['s3']['port']}/photos"
        urllib.request.urlopen(urllib.request.Request(bucket, method="PUT"), timeout=HANG_S).close()
        found = all_replicas(wire)
        assert {"$MQTT_sess", "OBJ_photos"} < set(found) and set(found.values()) == {3}, found

        assert replicas(wire, "CREATE", "ASYNC", 1, persist_mode="async") == 1
        assert replicas(wire, "CREATE", "PINNED", 1, ["on:n2"]) == 1
        assert error_of(wire, "STREAM.CREATE.X", {"name": "X", "num_replicas": -1}) == 10133
        assert error_of(wire, "STREAM.CREATE.SAVED", {"name": "SAVED", "max_msgs": 5}) == 10058


@test(only_ours=True)
def one_member_with_min_replicas_is_enough_and_old_streams_stay(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        lead_catalog_from(cluster["n1"])
        assert replicas(wire, "CREATE", "OLD", 0) == 1

        def new_stream_gets(count):
            got = replicas(wire, "CREATE", "PROBE", 1)
            ask(wire, "STREAM.DELETE.PROBE")
            return got == count

        without = cluster.room
        cluster.room += f", {THREE}"
        cluster["n3"].reload()
        until(lambda: new_stream_gets(3), "the report of n3")
        requests = [(verb, asked) for verb in ("CREATE", "UPDATE") for asked in (0, 1)]
        assert {replicas(wire, verb, "OLD", asked) for verb, asked in requests} == {1}
        assert replicas(wire, "UPDATE", "OLD", 2) == 3
        assert {replicas(wire, verb, "OLD", asked) for verb, asked in requests} == {3}
        until_on(wire, "OLD", 3)
        administer(cluster["n3"], "ACCOUNT.STREAM.SCALE.A.OLD", {"replicas": 1})
        until_on(wire, "OLD", 1)
        cluster.room = without
        cluster["n3"].reload()
        until(lambda: new_stream_gets(1), "the report of n3")


@test(only_ours=True)
def a_raised_stream_is_made_while_a_server_is_down(context):
    with healthy_cluster(context.binary, room=THREE) as cluster:
        n1, n2, n3 = cluster
        n3.stop()
        with n1.wire() as wire:
            assert replicas(wire, "CREATE", "FIRST", 1) == 3
        n1.stop(), n2.stop(), n1.start(), n2.start()  # now neither has a report of n3
        with n1.wire() as wire:
            messages = create_filled(wire, "SECOND", 1)
            assert replicas(wire, "UPDATE", "SECOND", 1) == 3
            n3.start()
            until_on(wire, "FIRST", 3), until_on(wire, "SECOND", 3)
            assert messages_of(wire, "SECOND") == messages


@test(only_ours=True)
def min_replicas_keeps_a_stream_in_its_small_region(context):
    with SuperCluster(context, {"east": 3, "west": 1}, jetstream=True, room=THREE) as regions:
        for leader in ("east-1", "west-1"):
            lead_catalog_from(regions.server(leader))
            for region, count in (("east", 3), ("west", 1)):
                with regions[region][0].wire() as wire:
                    info = configure(wire, "CREATE", f"{region}-by-{leader}", 1)
                    assert (info["cluster"]["name"], info["config"]["num_replicas"]) == (region, count)


@test(only_ours=True)
def min_replicas_uses_the_tiers_that_an_account_has(context):
    operator, system, user = Key("O"), Key("A"), Key("U")
    accounts = {tiers: Key("A") for tiers in ((1,), (3,), (1, 3))}
    tokens = [f"{system.public}: {operator.account(system)}"]
    for tiers, account in accounts.items():
        limits = {"tiered_limits": {f"R{tier}": {"disk_storage": 1000, "streams": 1} for tier in tiers}}
        tokens.append(f"{account.public}: {operator.account(account, limits=limits)}")
    conf = f"operator: {operator.operator()}\nsystem_account: {system.public}\nresolver: MEMORY\nresolver_preload {{ {', '.join(tokens)} }}\n"
    with Cluster(context.binary, conf=conf, jetstream=True, room=THREE) as cluster:
        cluster.until_healthy()
        for tiers, account in accounts.items():
            with enter(cluster["n1"].port, user, account.user(user)) as wire:
                assert {replicas(wire, verb, "S", 1) for verb in ("CREATE", "CREATE", "UPDATE")} == {max(tiers)}
                assert error_of(wire, "STREAM.CREATE.T", {"name": "T"}) == 10027


@test(only_ours=True)
def streams_with_one_replica_are_named_and_replicated(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1 = cluster["n1"]
        configure(wire, "CREATE", "SAFE", 3)
        configure(wire, "CREATE", "ASYNC", 1, persist_mode="async")
        messages = {name: create_filled(wire, name, 1) for name in "ST"}
        named = [{"account": "A", "stream": name} for name in ("ASYNC", "S", "T")]
        until(lambda: all((view(m)["status"], view(m)["single_copy_streams"]) == ("ok", named) for m in cluster), lambda: view(n1))
        assert "`holdwater replicate`" in view(n1)["single_copy_remedy"]
        for query, expected in (("limit=1", (3, 1)), ("acc=A&limit=2", (3, 2)), ("stream=S", (1, 1)), ("acc=B", (0, 0))):
            page = n1.get(f"/clusterz?{query}")["cluster"]
            assert (page["single_copy_count"], len(page["single_copy_streams"])) == expected
        total, *series = (line for line in metrics(n1).splitlines() if "_single_copy{" in line)
        assert total.endswith(" 3") and len(series) == 3 and 'account="A",stream_name="T"' in series[2]

        assert error_of(wire, "ACCOUNT.STREAM.SCALE.A.SAFE", {"replicas": 1}) == 10069
        with n1.wire(**SYSTEM) as system:
            assert {error_of(system, "ACCOUNT.STREAM.SCALE.A.S", {"replicas": count}) for count in (-1, 0, 6)} == {10069}
            assert ask(system, "ACCOUNT.STREAM.SCALE.A.SAFE", {"replicas": 3})["config"]["num_replicas"] == 3
        assert "system account" in as_operator(n1, "replicate", code=1, user="a")
        assert "A > T" not in as_operator(n1, "replicate", "--stream", "S")
        assert "A > ASYNC still has one replica" in as_operator(n1, "replicate", code=1)
        assert all_replicas(wire) == {"ASYNC": 1, "S": 3, "T": 3, "SAFE": 3}
        for name, stored in messages.items():
            store(wire, name, "later")
            assert messages_of(wire, name) == [*stored, "later"]
        ask(wire, "STREAM.DELETE.ASYNC")
        until(lambda: view(n1)["single_copy_count"] == 0, lambda: view(n1))


@test(only_ours=True)
def consumers_may_ask_for_the_replicas_that_a_setting_of_their_stream_overrules(context):
    def error_of_consumer(stream, count):
        config = {"durable_name": "w", "ack_policy": "explicit", "num_replicas": count}
        answer = ask(wire, f"CONSUMER.CREATE.{stream}.w", {"stream_name": stream, "config": config},
                     lambda answer: answer.get("error", {}).get("err_code") in (None, 10126, 10134))
        return answer.get("error", {}).get("err_code")

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "JOBS", 1, retention="workqueue")
        assert error_of_consumer("JOBS", 1) is None
        as_operator(cluster["n1"], "replicate")
        assert replicas(wire, "UPDATE", "JOBS", 1, retention="workqueue") == 3
        assert [error_of_consumer("JOBS", count) for count in (1, 5)] == [None, 10126]
        for name, present, asked, setting, error in (
            ("MORE", 3, 1, "holdwater.keep_edits", None),
            ("FEWER", 1, 3, "holdwater.keep_edits", None),
            ("DECLARED", 3, 1, "holdwater.declared", None),
            ("PLAIN", 3, 1, "other", 10134),
        ):
            configure(wire, "CREATE", name, present, retention="interest", metadata={setting: "true"})
            assert error_of_consumer(name, asked) == error, name
