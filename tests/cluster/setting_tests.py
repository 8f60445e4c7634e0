"""Settings, which outlast the creates and updates of applications, and `holdwater bucket set`."""

import asyncio
import contextlib
import json
import subprocess
from pathlib import Path

import nats
from lib.cluster.monitoring import metrics
from lib.cluster.read_replicas import until_current
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, as_operator, error_of, until_on
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster, store
from lib.cluster.stored_keys import credentials, key, log_in, until_level
from lib.server import HANG_S, Server, until
from lib.wire import Msg, Wire
from run import test

NATS = Path(__file__).resolve().parents[2] / ".deps/nats"
FLAGS = {"name": "KV_flags", "subjects": ["$KV.flags.>"], "max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": True,
         "deny_delete": True, "allow_direct": True}
DIFFERS = 10058


def set_bucket(server, words, code=0):
    return as_operator(server, "bucket", "set", *words.split(), code=code, user="a")


def config_of(wire, name="KV_flags"):
    return ask(wire, f"STREAM.INFO.{name}")["config"]


def settings_of(config):
    return {name: value for name, value in config["metadata"].items() if "holdwater." in name}


@test(only_ours=True)
def settings_stay_until_an_update_empties_them(context):
    with Server(context.binary, ACCOUNTS) as server, Wire(server.port) as wire:
        def stream(verb, metadata):
            return settings_of(ask(wire, f"STREAM.{verb}.S", {"name": "S", "metadata": metadata})["config"])

        def consumer(verb, metadata):
            body = {"stream_name": "S", "action": verb.lower(), "config": {"durable_name": "C", "metadata": metadata}}
            return settings_of(ask(wire, "CONSUMER.CREATE.S.C", body)["config"])

        for request, names in ((stream, ("holdwater.sequence_jump", "holdwater.evict", "holdwater.later", "_holdwater.later")),
                               (consumer, ("holdwater.key", "holdwater.later"))):
            assert request("CREATE", {names[0]: ""}) == {}
            for name in names:
                assert request("UPDATE", {name: "true"}) == request("UPDATE", {}) == {name: "true"}
                assert request("CREATE", {}) == request("CREATE", {name: "false"}) == request("CREATE", {name: ""}) == {name: "true"}
                assert request("UPDATE", {name: ""}) == {}
        assert error_of(wire, "STREAM.CREATE.S", {"name": "S", "metadata": {"holdwater.audit": "true"}}) == DIFFERS
        assert error_of(wire, "STREAM.UPDATE.S", {"name": "S", "metadata": {"holdwater.evict": "on"}}) == 10052
        assert stream("UPDATE", {"holdwater.moved": "{}"}) and stream("UPDATE", {}) == {}


@test(only_ours=True)
def bucket_set_changes_one_setting_and_nothing_else(context):
    with Server(context.binary, ACCOUNTS) as server, Wire(server.port) as wire:
        asked = FLAGS | {"allow_msg_ttl": True, "max_bytes": 1000, "metadata": {"team": "shop"}}
        expected = ask(wire, "STREAM.CREATE.KV_flags", asked)["config"]
        for words, name, value, fields in (
            ("--sequence-jump off", "sequence_jump", "false", {}),
            ("--evict on", "evict", "true", {"discard": "old"}),
            ("--authors on", "audit", "true", {}),
        ):
            assert f"KV_flags: holdwater.{name} is {value}" in set_bucket(server, f"flags {words}")
            expected |= fields
            expected["metadata"][f"holdwater.{name}"] = value
            for config in config_of(wire), *(ask(wire, f"STREAM.{verb}.KV_flags", asked)["config"] for verb in ("CREATE", "UPDATE")):
                assert bool(config["metadata"].pop("_holdwater.audit_since", None)) == (name == "audit")
                assert config == expected
        until(lambda: "changed=holdwater.evict,discard" in server.log_text(), server.log_text)

        for number in range(50):
            store(wire, f"$KV.flags.{number}", f"{number:050}")
        assert ask(wire, "STREAM.INFO.KV_flags")["state"]["first_seq"] > 40
        set_bucket(server, "flags --evict off --sequence-jump default")
        assert "maximum bytes" in json.loads(wire.request("$KV.flags.more", "x" * 500).data)["error"]["description"]
        assert "holdwater.sequence_jump" not in config_of(wire)["metadata"]

        stale = json.dumps({"name": "KV_flags", "description": "stale", "metadata": {"holdwater.audit": "false"}})
        config = json.loads(wire.request("$JS.API.STREAM.UPDATE.KV_flags", stale, {"HW-Bucket-Key": "holdwater.audit"}).data)["config"]
        assert (config["metadata"]["holdwater.audit"], config.get("description"), config["max_bytes"]) == ("false", None, 1000)

        ask(wire, "STREAM.CREATE.flags", {"name": "flags"})
        ask(wire, "STREAM.CREATE.OBJ_my_files", {"name": "OBJ_my_files"})
        for words, code, text in (
            ("flags --evict on", 2, "KV_flags and flags"),
            ("flags --stream --evict on", 0, "nothing until it has max_bytes"),
            ("my.files --authors on", 0, "OBJ_my_files"),
            ("other --evict on", 2, "no bucket or stream other"),
            ("KV_flags --evict yes", 2, "on or off"),
            ("KV_flags --read-replicas=", 2, "or none"),
            ("KV_flags", 2, "give --authors"),
        ):
            assert text in set_bucket(server, words, code)


@test(only_ours=True)
def declared_buckets_serve_as_caches_and_for_sessions(context):
    declared = 'buckets: [{ name: cache, kind: kv, max_bytes: 4KB, evict: true }, { name: sessions, kind: kv, ttl: "30m", history: 5 }]'
    with healthy_cluster(context.binary, conf=declared) as cluster, cluster["n2"].wire() as wire:
        store(wire, "$KV.sessions.guest", "kiosk", {"Nats-TTL": "1h"})
        ask(wire, "HW.TOUCH.KV_sessions", {"subject": "$KV.sessions.guest", "ttl": "10m"})
        sessions = FLAGS | {"name": "KV_sessions", "subjects": ["$KV.sessions.>"]}
        before = config_of(wire, "KV_sessions")
        assert ask(wire, "STREAM.CREATE.KV_sessions", sessions | {"description": "ours"})["config"] == before
        assert ask(wire, "STREAM.UPDATE.KV_sessions", sessions)["config"] == before
        for other in ({"max_msgs_per_subject": 2}, {"max_age": 10**12}, {"max_bytes": 1 << 20}, {"subjects": ["other"]},
                      {"metadata": {"holdwater.audit": "true"}}):
            assert error_of(wire, "STREAM.CREATE.KV_sessions", sessions | other) == DIFFERS

        for words in "sessions --ttl 0s", "cache --description edited":
            subprocess.run([NATS, "--no-context", "-s", cluster["n1"].url, "kv", "edit", *words.split()], check=True, capture_output=True, timeout=HANG_S)
        assert config_of(wire, "KV_sessions")["max_age"] == 0
        for number in range(100):
            store(wire, f"$KV.cache.{number}", f"{number:0100}")
        state = ask(wire, "STREAM.INFO.KV_cache")["state"]
        assert state["bytes"] <= 4096 and state["last_seq"] >= 100
        set_bucket(cluster["n3"], "cache --evict off")
        until(lambda: "it does not evict" in str(cluster["n1"].health()), cluster["n1"].health)


@test(only_ours=True)
def a_declared_bucket_drops_nothing_that_a_create_asks_for_in_silence(context):
    def kv(name, **more):
        return FLAGS | {"name": f"KV_{name}", "subjects": [f"$KV.{name}.>"]} | more

    def until_logged(text):
        until(lambda: any(text in member.log_text() for member in cluster), text)

    minute, marker_ttl = 60 * 10**9, "subject_delete_marker_ttl"
    declared = 'buckets: [{ name: plain, kind: kv }, { name: marked, kind: kv, marker_ttl: "1m" }]'
    with healthy_cluster(context.binary, conf=declared) as cluster, cluster["n2"].wire() as wire:
        before = config_of(wire, "KV_plain")
        for field, value in {
            marker_ttl: minute, "max_msg_size": 100, "max_msgs": 5, "max_consumers": 5, "retention": "interest", "num_replicas": 5,
            "duplicate_window": minute, "allow_atomic": True, "consumer_limits": {"max_ack_pending": 1},
            "republish": {"src": ">", "dest": "copy.>"}, "subject_transform": {"src": ">", "dest": "$KV.plain.old.>"},
        }.items():
            assert error_of(wire, "STREAM.CREATE.KV_plain", kv("plain", **{field: value})) == DIFFERS
            until_logged(f"result=refused fields={field} ")
        assert not any("result=ignored" in member.log_text() for member in cluster)
        for field, value in {"description": "ours", "compression": "s2", "storage": "memory", "discard": "old",
                             "placement": {"tags": ["ssd"]}, "metadata": {"team": "shop"}}.items():
            assert ask(wire, "STREAM.CREATE.KV_plain", kv("plain", **{field: value}))["config"] == before
            until_logged(f"result=ignored fields={field} ")

        assert error_of(wire, "STREAM.CREATE.KV_marked", kv("marked", **{marker_ttl: 2 * minute})) == DIFFERS
        with log_in(cluster["n1"], key(cluster["n1"], "create shop --kv marked:rw")) as shop:
            for verb in "CREATE", "UPDATE":
                for asked in kv("marked"), kv("marked", **{marker_ttl: minute}):
                    assert ask(shop, f"STREAM.{verb}.KV_marked", asked)["config"][marker_ttl] == minute
        assert ask(wire, "STREAM.UPDATE.KV_marked", kv("marked"))["config"][marker_ttl] == minute
        ask(wire, "STREAM.UPDATE.KV_marked", config_of(wire, "KV_marked") | {marker_ttl: 0})
        until(lambda: "it has no marker_ttl" in str(cluster["n1"].health()), cluster["n1"].health)


@test(only_ours=True)
def kept_edits_outlast_the_requests_of_an_application(context):
    def edit(*words):
        subprocess.run([NATS, "--no-context", "-s", server.url, "stream", "edit", "S", "--force", *words], check=True, capture_output=True, timeout=HANG_S)

    with SuperCluster(context, {"east": 1, "west": 2}, jetstream=True) as regions, regions["west"][0].wire() as wire:
        server = regions["west"][0]
        asked = {"name": "S", "max_bytes": 1000, "placement": {"cluster": "east"}, "metadata": {"team": "shop"}}
        ask(wire, "STREAM.CREATE.S", asked)
        set_bucket(server, "S --keep-edits on")
        for words in ("--cluster", "west"), ("--replicas", "2"), ("--max-bytes", "5000"):
            edit(*words)
            edited = config_of(wire, "S")
            for request in asked, {"name": "S", "metadata": {"team": "shop"}}:
                assert [ask(wire, f"STREAM.{verb}.S", request)["config"] for verb in ("CREATE", "UPDATE")] == [edited, edited]
            ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("cluster", {}).get("name") == "west" and "desired" not in info["cluster"])
        assert (edited["placement"]["cluster"], edited["num_replicas"], edited["max_bytes"]) == ("west", 2, 5000)
        assert ask(wire, "STREAM.UPDATE.S", asked | {"max_msgs": 7})["config"] == edited | {"max_msgs": 7}
        assert error_of(wire, "STREAM.UPDATE.S", asked | {"metadata": {"holdwater.keep_edits": "on"}}) == 10052

        set_bucket(server, "S --keep-edits off")
        assert error_of(wire, "STREAM.CREATE.S", asked | {"max_msgs": 7}) == DIFFERS
        assert ask(wire, "STREAM.UPDATE.S", {"name": "S", "num_replicas": 2})["config"]["max_bytes"] == -1


@test(only_ours=True)
def replicas_of_the_operator_stay_until_a_tool_edits_them(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        ask(wire, "STREAM.CREATE.S", {"name": "S"})
        administer(cluster["n1"], "ACCOUNT.STREAM.SCALE.A.S", {"replicas": 3})
        until_on(wire, "S", 3)
        assert [ask(wire, f"STREAM.{verb}.S", {"name": "S", "num_replicas": 1})["config"]["num_replicas"] for verb in ("CREATE", "UPDATE")] == [3, 3]
        ask(wire, "STREAM.UPDATE.S", config_of(wire, "S") | {"num_replicas": 1})
        until_on(wire, "S", 1)


def records_written(server):
    return next(int(line.split()[-1]) for line in metrics(server).splitlines() if line.startswith("holdwater_log_commit_records_total"))


def start_at_once(servers, config):
    """2,000 updates at once, and as many creates."""
    before = [records_written(server) for server in servers]
    with contextlib.ExitStack() as stack:
        wires = [stack.enter_context(Wire(server.port)) for server in servers]
        for verb in "UPDATE", "CREATE":
            for wire in wires * (2000 // len(wires)):
                wire.pub(f"$JS.API.STREAM.{verb}.KV_flags", json.dumps(config), wire.new_inbox())
            for wire in wires * (2000 // len(wires)):
                answer = json.loads(wire.take(lambda op: isinstance(op, Msg)).data)
                assert answer.get("config", {}).get("description") == config["description"], answer
    assert max(records_written(server) - count for server, count in zip(servers, before, strict=True)) < 20


@test(only_ours=True)
def equal_requests_write_once_at_most(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as single, healthy_cluster(context.binary) as cluster:
        for servers, replicas in ([single], 1), (list(cluster), 3):
            config = FLAGS | {"num_replicas": replicas, "description": "old"}
            with Wire(servers[0].port) as wire:
                ask(wire, "STREAM.CREATE.KV_flags", config)
            start_at_once(servers, config)
            start_at_once(servers, config | {"description": "new"})


@test(only_ours=True)
def a_user_without_direct_gets_reads_a_bucket_with_read_replicas(context):
    async def read(user):
        async with await nats.connect(regions["west"][0].url, user=user, password="p") as client:
            js = client.jetstream(timeout=HANG_S)
            for bucket in await js.create_key_value(bucket="flags"), await js.key_value("flags"):
                assert (await bucket.get("k")).value == (await bucket.get("k", revision=1)).value == b"v"

    users = """{user: listed, password: p, permissions: {publish: ["$JS.API.STREAM.*.KV_flags", "$JS.API.STREAM.MSG.GET.KV_flags"]}}
               {user: denied, password: p, permissions: {publish: {deny: "$JS.API.DIRECT.>"}}}
               {user: direct, password: p, permissions: {publish: ["$JS.API.STREAM.*.KV_flags", "$JS.API.DIRECT.>"]}}"""
    regions = SuperCluster(context, {"east": 1, "west": 1}, jetstream=True)
    for server in regions:
        server.more = server.more.replace("{user: a, password: a}", "{user: a, password: a}\n" + users)
    with regions, regions["east"][0].wire() as wire:
        until_level(regions["east"][0], 11)
        ask(wire, "STREAM.CREATE.KV_flags", FLAGS | {"allow_direct": False, "allow_msg_ttl": True})
        store(wire, "$KV.flags.k", "v")
        set_bucket(regions["east"][0], "flags --read-replicas west")
        until_current(wire, "KV_flags")
        for user in "listed", "denied", "direct":
            asyncio.run(read(user))
        with regions["west"][0].wire(**credentials(key(regions["east"][0], "create shop --kv flags:r"))) as as_key:
            assert config_of(as_key)["allow_direct"]
        set_bucket(regions["east"][0], "flags --read-replicas none")
        asyncio.run(read("denied"))
        assert config_of(wire)["allow_direct"]


@test(only_ours=True)
def a_create_that_names_the_former_region_succeeds_after_a_failover(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True) as regions, regions["west"][0].wire() as wire:
        until_level(regions["west"][0], 11)
        config = {"name": "S", "placement": {"cluster": "east"}}
        ask(wire, "STREAM.CREATE.S", config)
        as_operator(regions["west"][0], "failover", "--from", "east", "--to", "west", "--force")
        assert ask(wire, "STREAM.CREATE.S", config)["config"]["placement"] == {"cluster": "west"}
        ask(wire, "STREAM.UPDATE.S", config)
        until_on(wire, "S", "east-1")


@test(only_ours=True)
def a_key_that_loses_w_keeps_only_the_consumers_that_it_has_created(context):
    with Server(context.binary, ACCOUNTS) as server, Wire(server.port) as admin:
        def create(wire, stream, name):
            config = {"durable_name": name, "ack_policy": "explicit", "filter_subject": f"{stream}.{name}"}
            return wire.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config}).get("error", {}).get("err_code")

        login = credentials(key(server, "create shop --stream S:rw --stream Q:rw"))
        with Wire(server.port, login) as shop:
            for stream, retention in ("S", "limits"), ("Q", "workqueue"):
                ask(admin, f"STREAM.CREATE.{stream}", {"name": stream, "subjects": [f"{stream}.*"], "retention": retention})
                assert [create(admin, stream, "other"), create(shop, stream, "other"), create(shop, stream, "own")] == [None] * 3
        key(server, "update shop --stream S:r --stream Q:r")
        with Wire(server.port, login) as shop:
            assert [create(shop, stream, name) for stream in "SQ" for name in ("own", "other")] == [None, 19120, 19120, 19120]
