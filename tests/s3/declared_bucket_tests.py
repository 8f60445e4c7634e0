"""Buckets that the configuration or HOLDWATER_BUCKETS declares."""

import asyncio
import json
import os
import re
import shutil
import subprocess
import tempfile
from pathlib import Path

from lib.cluster.replicas import as_operator
from lib.cluster.rig import ask
from lib.identity import Key
from lib.s3.access import resolver
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER, running
from lib.server import HANG_S, Server, until
from run import test

MANUAL = (Path(__file__).parents[2] / "docs/reference/configuration.md").read_text()
EXAMPLE = re.search(r"^    buckets: \[.*?^    \]\n", MANUAL, re.MULTILINE | re.DOTALL)[0]


def until_told(member, text, code=200, query=""):
    def is_told():
        status, page = member.health(query)
        return status == code and text in json.dumps(page)

    until(is_told, lambda: (text, member.health(query)))


def names(servers):
    with servers.wire() as wire:
        return ask(wire, "STREAM.NAMES")["streams"] or []


def tool(member, *words):
    done = subprocess.run([member.binary, *words, "-c", f"{member.dir}/server.conf"], capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == 0, done


def lose_stores(servers):
    for member in servers:
        member.kill()
        shutil.rmtree(f"{member.dir}/store")


@test()
def declared_buckets_exist_when_the_servers_are_healthy_and_are_never_changed(context):
    async def use_keys():
        async with servers.jetstream() as js:
            bucket = await js.key_value("config")
            await bucket.put("a", b"1"), await bucket.put("a", b"2")
            assert len(await bucket.history("a")) == 2
            assert (await (await js.key_value("sessions")).status()).ttl == 1800

    servers = context.prepare(conf=ACCOUNTS + EXAMPLE)
    servers[1].env["HOLDWATER_BUCKETS"] = "my.logs, { name: 2026, public: true }"
    with running(servers):
        assert names(servers) == ["KV_cache", "KV_config", "KV_sessions", "OBJ_2026", "OBJ_my_logs", "OBJ_site", "OBJ_uploads"]
        asyncio.run(use_keys())
        s3 = servers.client()
        for bucket, key, status in ("site", "www/a", 200), ("site", "b", 403), ("my.logs", "a", 403), ("2026", "a", 200):
            s3.put_object(Bucket=bucket, Key=key, Body=b"x")
            assert servers.patient_request("GET", f"/{bucket}/{key}", key=None).status == status
        assert [servers.patient_request(*request, key=None).status for request in (("GET", "/2026"), ("PUT", "/2026/a"))] == [403, 403]
        assert s3.get_bucket_versioning(Bucket="site")["Status"] == "Enabled"
        (rule,) = s3.get_bucket_lifecycle_configuration(Bucket="site")["Rules"]
        assert rule["Expiration"]["Days"] == rule["NoncurrentVersionExpiration"]["NoncurrentDays"] == 90
        before, first = servers.stream_info("site")["config"], servers[0]
        assert before["num_replicas"] == len(servers)
        assert not any("differs" in member.log_text() for member in servers)

        first.reload(more=first.more.replace(EXAMPLE, "buckets: [site, { name: config, kind: kv }, added]\n"))
        until_told(first, "OBJ_site' differs and is left as it is: versions are on, it is public, its ttl is 2160h")
        assert "its history is 5" in as_operator(first, "status", code=1)
        until(lambda: "OBJ_added" in names(servers))
        assert servers.stream_info("site")["config"] == before
        policy = s3.get_bucket_policy(Bucket="2026")["Policy"]
        s3.put_bucket_policy(Bucket="2026", Policy=policy.replace("GetObject", "PutObject"))
        until_told(servers[1], "other public access")


@test(servers=(3,))
def of_three_different_declarations_one_wins(context):
    servers = context.prepare()
    for history, member in enumerate(servers, 1):
        member.more += f"buckets: [{{ name: k, kind: kv, history: {history} }}]\n"
    with running(servers), servers.wire() as wire:
        won = ask(wire, "STREAM.INFO.KV_k")["config"]["max_msgs_per_subject"]
        assert [f"its history is {won}" in member.log_text() for member in servers] == [history != won for history in (1, 2, 3)]


@test()
def a_declared_bucket_does_not_hide_a_loss_or_hinder_a_restore(context):
    with tempfile.TemporaryDirectory() as folder, context.start(conf=f'{ACCOUNTS}buckets: [box]\nbackup {{ to: "{folder}/a", every: off }}\n') as servers:
        first = servers[0]
        servers.client().put_object(Bucket="box", Key="a", Body=b"kept")
        until(lambda: all(member.get("/jsz")["messages"] == 2 for member in servers))
        as_operator(first, "backup", "--cluster")
        with servers.wire() as wire:
            ask(wire, "STREAM.DELETE.OBJ_box")
        for member in servers:
            until_told(member, "it was deleted")
        tool(first, "restore", "--stream", "OBJ_box", "--to", f"nats://{USER}:{PASSWORD}@{first.client_url}", "--work-dir", folder)
        assert servers.patient_request("GET", "/box/a").body == b"kept"
        until(lambda: "declared" not in str(first.health()))

        lose_stores(servers)
        for member in servers:
            member.start()
        for member in servers:
            until_told(member, "began without the data", 503, "?js-server-only=true")
        assert first.health("?js-enabled-only=true")[0] == 200
        assert names(servers) == []
        first.reload(more=first.more.replace(f"{folder}/a", f"{folder}/b"))
        servers.until_ready()
        assert servers.patient_request("GET", "/box/a").code == "NoSuchKey"

        first.reload(more=first.more.replace(f"{folder}/b", f"{folder}/a"))
        lose_stores(servers)
        for member in servers:
            tool(member, "restore")
            member.more = member.more.replace("[box]", "[box, new]")
            member.start()
        until(lambda: names(servers) == ["OBJ_box", "OBJ_new"])
        servers.until_ready()
        assert servers.patient_request("GET", "/box/a").body == b"kept"


@test(servers=(1,))
def declared_buckets_wait_for_a_plain_backup_or_a_target_that_cannot_be_read(context):
    with tempfile.TemporaryDirectory() as folder, context.start(conf=ACCOUNTS + "buckets: [box]\n", jetstream=f'backup_dir: "{folder}"') as servers:
        server = servers[0]
        as_operator(server, "backup", "--cluster")
        lose_stores(servers)
        until_told(server.start(), "Restore that, or move it away", 503)
        Path(folder, "link").symlink_to("unmounted")
        server.reload(more=f'{server.more}backup {{ to: "{folder}/link", every: off }}\n')
        until_told(server, "cannot be checked", 503)


@test(servers=(3,))
def a_seed_server_without_its_store_declares_nothing_alone(context):
    with context.start(conf=ACCOUNTS + "buckets: [box]\n") as servers:
        servers.client().put_object(Bucket="box", Key="a", Body=b"kept")
        until(lambda: all(member.get("/jsz")["messages"] == 2 for member in servers))
        seed, *others = servers
        for member in others:
            member.kill()
        lose_stores([seed])
        seed.routes = []
        until_told(seed.start(), "waits for another server", 503)
        for member in others:
            member.start()
        servers.until_ready()
        assert servers.patient_request("GET", "/box/a").body == b"kept"


@test(servers=(1,))
def declared_buckets_respect_transfers_and_limits_without_an_outage(context):
    with context.start(conf="buckets: [box]\n") as servers:
        server = servers[0]
        server.stop()
        server.more += ACCOUNTS.replace("enabled", "{ max_streams: 1 }")
        until_told(server.start(), "the former account $G has one")
        as_operator(server, "transfer", "$G", "A")
        server.reload(more=server.more.replace("[box]", "[box, second]"))
        until_told(server, "OBJ_second' is missing: maximum number of streams")
        server.reload(more=server.more.replace("max_streams: 1", "max_streams: 2"))
        until(lambda: names(servers) == ["OBJ_box", "OBJ_second"])


@test()
def a_declared_bucket_loads_its_account_from_the_resolver(context):
    operator, system, account = Key("O"), Key("A"), Key("A")
    tokens = {system.public: operator.account(system), account.public: operator.account(account, limits={"disk_storage": -1, "streams": -1})}
    conf = f"operator: {operator.operator(system_account=system.public)}\nbuckets: [{{ name: box, account: {account.public} }}]\n"
    with resolver(tokens) as url, context.start(conf=f'{conf}resolver: URL("{url}")\n') as servers:
        assert servers[0].health(f"?account={account.public}&stream=OBJ_box")[0] == 200


@test(servers=(1,))
def a_wrong_declaration_is_refused(context):
    conf = "buckets: 5\nmax_subs: $buckets\naccounts { A { jetstream: on }, B { jetstream: on } }\ns3 { port: -1 }\n"
    with Server(context.binary, conf, monitor=True, env={"HOLDWATER_BUCKETS": "{ name: x, account: A }, { name: x, account: B }"}) as server:
        until(lambda: server.get("/jsz")["streams"] == 2)
        for settings, complaint in {
            "name: a/b": "needs a name",
            "account: C": "must name an account",
            "}, y, {": "must name an account",
            "kind: key": "kv or objects",
            "history: 2": "needs kind: kv",
            "kind: kv, history: 65": "64",
            "kind: kv, public: true": "need kind: objects",
            "kind: kv, ttl: 30": "with a unit",
            "ttl: 36h": "whole days",
            "marker_ttl: 1m": "needs kind: kv",
            "kind: kv, marker_ttl: 30": '"marker_ttl" must be a time',
            'public: ""': "a prefix",
            'public: "a*"': "a prefix",
            "public: true": "public_account",
            'public: "true"': "public_account",
            "public: 1": "a prefix",
            **{f"public: {word}": "no level of access" for word in ("private", "Private", "public-read", "publicRead", "disabled", "download")},
            "max_bytes: -1": "must be a size",
            "evict: true": 'needs "max_bytes"',
            "evict: true, max_bytes: 1GB, versions: true": "cannot have both",
            "verions: true": "versions",
            "}, { name: x, account: A": "twice",
            "{": "",
        }.items():
            env = os.environ | {"HOLDWATER_BUCKETS": f"{{ name: x, account: A, {settings} }}"}
            done = subprocess.run([context.binary, "-t", "-c", f"{server.dir}/server.conf"], env=env, capture_output=True, text=True)
            assert done.returncode == 1 and complaint in done.stderr and "HOLDWATER_BUCKETS" in done.stderr, (settings, done.stderr)


@test(servers=(1,))
def a_public_prefix_without_a_slash_gets_a_warning(context):
    prefixes = {"open": "www", "folder": '"private/"', "whole": "true"}
    declared = ", ".join(f"{{ name: {name}, public: {value} }}" for name, value in prefixes.items())
    with context.start(conf=f"{ACCOUNTS}buckets: [{declared}]\n") as servers:
        assert '"arn:aws:s3:::open/www*"' in servers.stream_info("open")["config"]["metadata"]["_holdwater.s3.policy"]
        done = subprocess.run([context.binary, "-t", "-c", f"{servers[0].dir}/server.conf"], capture_output=True, text=True)
        assert done.returncode == 0 and done.stderr.count("publishes all objects") == 1 and 'public: "www/"' in done.stderr, done


@test(servers=(1,))
def public_takes_the_truth_values_of_templates(context):
    values = '"true"', '"false"', "null", "none", "None", "0"
    declared = ", ".join(f"{{ name: box{at}, public: {value} }}" for at, value in enumerate(values))
    with context.start(conf=f"{ACCOUNTS}buckets: [{declared}]\n") as servers:
        policies = [servers.stream_info(f"box{at}")["config"]["metadata"].get("_holdwater.s3.policy") for at in range(len(values))]
        assert '"arn:aws:s3:::box0/*"' in policies[0] and policies[1:] == [None] * 5
