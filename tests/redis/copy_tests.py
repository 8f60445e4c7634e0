"""Whatever copies a bucket keeps its collections whole, and they take writes afterwards."""

import contextlib
import json
import shutil
import tempfile

from lib import archive
from lib.bucket_data import bucket, keys_of, kv_config
from lib.cluster.backups import now, tool
from lib.cluster.commands import leafnodes
from lib.cluster.failover import until_copied
from lib.cluster.replicas import lead_from
from lib.cluster.rig import ask
from lib.resp.buckets import push, restore_with
from lib.resp.deployments import ACCOUNTS, PASSWORD, USER
from lib.resp.production import CACHE, production
from lib.resp.samples import TYPES, contents, fill, go_on
from lib.server import free_port, until
from run import test

LOGIN = {"NATS_USER": USER, "NATS_PASSWORD": PASSWORD}
LARGE_KEYS = {f"large:{kind}" for kind in TYPES}


def url_of(server):
    return f"nats://{USER}:{PASSWORD}@{server.client_url}"


def create(servers, name="redis0", **config):
    with servers.wire() as wire:
        ask(wire, f"STREAM.CREATE.KV_{name}", kv_config(name, allow_msg_ttl=True) | config)


def assert_whole(servers, wanted, **options):
    with servers.client(**options) as client:
        assert contents(client) == wanted
        return go_on(client)


@contextlib.contextmanager
def with_backups(context):
    """Yields the servers, and the words of a restore into the running server."""
    with tempfile.TemporaryDirectory() as folder:
        with context.start(conf=f'{ACCOUNTS}backup {{ to: "{folder}", every: off }}\n') as servers:
            server = servers[0]
            words = ["restore", "-c", f"{server.dir}/server.conf", "--work-dir", server.dir]
            yield servers, [*words, "--to", url_of(server)]


def back_up(context, servers):
    tool(context, "backup", "--cluster", f"nats://sys:sys@{servers[0].client_url}")


@test(servers=(1,))
def a_backup_brings_back_collections_also_of_an_earlier_time_and_under_another_name(context):
    with with_backups(context) as (servers, restore):
        server = servers[0]
        with servers.client() as client:
            fill(client)
            earlier, time = contents(client), now().isoformat()
            newest = go_on(client)
        back_up(context, servers)

        tool(context, *restore, "--stream", "KV_redis0", "--at", time, "--as", "redis1")
        assert_whole(servers, earlier, db=1)
        with servers.wire() as wire:
            ask(wire, "STREAM.DELETE.KV_redis0")
        tool(context, *restore, "--stream", "KV_redis0")
        assert_whole(servers, newest)

        for wanted, more in (newest, []), (earlier, ["--at", time]):
            server.stop()
            shutil.rmtree(f"{server.dir}/store")
            tool(context, *restore[:3], *more)
            server.start()
            servers.until_ready()
            assert_whole(servers, wanted)


@test(servers=(1,))
def a_restore_of_keys_brings_back_small_collections_and_names_the_large_ones(context):
    with with_backups(context) as (servers, restore), servers.client() as client:
        fill(client)
        before, time = contents(client), now().isoformat()
        client.ok("SET", "small:set", ask_raw_value(servers, "small.set"))
        assert client.call("HSET", "large:hash", "00100".ljust(60, "."), "999") == 0
        assert client.call("DEL", "small:list", "small:hash", "large:list") == 3
        left = {key: contents(client).get(key) for key in ("large:hash", "large:list")}
        back_up(context, servers)

        words = [*restore, "--stream", "KV_redis0", "--keys", ">", "--at", time]
        assert "fail    large.list  it is a large collection" in tool(context, *words, "--dry-run")
        report = tool(context, *words, "--force", "--json", code=1)
        results = {key["key"]: key["result"] for key in report["keys"]}
        wanted = dict.fromkeys(["small.list", "small.hash", "small.set"], "done")
        assert results == wanted | dict.fromkeys(["large.hash", "large.list"], "refused"), report
        assert contents(client) == {key: value for key, value in (before | left).items() if value}
        assert "large.list: refused: it is a large" in tool(context, *words, "--force", code=1)


def ask_raw_value(servers, key):
    with servers.wire() as wire:
        return wire.request(f"$JS.API.DIRECT.GET.KV_redis0.$KV.redis0.{key}", b"").data


@test(servers=(1,))
def the_last_removal_is_that_of_a_key_and_not_of_its_pages(context):
    with with_backups(context) as (servers, restore), servers.client() as client:
        fill(client)
        before = contents(client)
        assert client.call("DEL", *LARGE_KEYS) == len(LARGE_KEYS)
        until(
            lambda: servers.stream_info()["state"]["num_subjects"] <= len(before) + 1, "the sweep"
        )
        back_up(context, servers)
        assert "$HW" not in tool(context, *restore, "--deleted")
        tool(context, *restore, "--stream", "KV_redis0", "--deleted", "--as", "redis1")
        assert_whole(servers, before, db=1)


@test()
def a_stream_snapshot_has_the_collections_of_its_start(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        fill(client)
        before = contents(client)
        wire.sub("archive")
        request = {"deliver_subject": "archive", "chunk_size": 1024, "window_size": 1024}
        begun, chunks = ask(wire, "STREAM.SNAPSHOT.KV_redis0", request), []
        go_on(client)
        while (chunk := wire.take(lambda op: getattr(op, "subject", "") == "archive")).data:
            chunks.append(chunk.data)
            if chunk.reply:
                wire.pub(chunk.reply)
        ask(wire, "STREAM.DELETE.KV_redis0")
        restored = archive.restore(
            wire, "KV_redis0", b"".join(chunks), begun["config"], begun["state"]
        )
        assert "error" not in restored, restored
        assert_whole(servers, before)


def check_move(context, way, *words):
    old_block, new_block = leafnodes(free_port())
    new_block = new_block.replace("a:a@", f"{USER}:{PASSWORD}@")
    with (
        context.start(conf=ACCOUNTS + old_block, jetstream="domain: old") as old,
        context.start(conf=ACCOUNTS + new_block, jetstream="domain: new") as new,
        old.client() as client,
    ):
        create(old, max_msgs_per_subject=3)
        fill(client)
        before = go_on(client)
        with new.wire() as wire:
            until(
                lambda: (reply := wire.request("$JS.old.API.INFO", b"")) and reply.data, "the link"
            )
        said = tool(
            context, "move", "--from", url_of(old[0]), "--to", url_of(new[0]), *words, "KV_redis0"
        )
        assert way in said and ("snapshot" in said) == (way == "snapshot"), said
        assert_whole(new, before)


@test(servers=(1,))
def move_brings_collections_by_a_snapshot(context):
    check_move(context, "snapshot")


@test(servers=(1,))
def move_brings_collections_by_a_mirror(context):
    check_move(context, "mirror", "--mirror-above", "1")


@test(servers=(3,))
def replicate_gives_the_collections_to_the_new_replicas(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        create(servers, num_replicas=1)
        fill(client)
        wanted, first = contents(client), servers[servers.leader()]
        tool(context, "replicate", "--server", f"nats://sys:sys@{first.client_url}")
        for member in servers.cluster:
            if member is not first:
                lead_from(wire, "KV_redis0", member.name)
                wanted = assert_whole(servers, wanted)


@test(servers=(3,), heavy=True)
def a_forced_failover_continues_the_collections_from_their_read_replica(context):
    with production(context.binary, west=("w1", "w2", "w3")) as cluster:
        with cluster.client("n1") as client, cluster["n1"].wire() as wire:
            fill(client)
            wanted = go_on(client)
            until_copied(wire, f"KV_{CACHE}", "west")
        for name in "n1", "n2", "n3":
            cluster[name].kill()
        west = cluster["w1"]
        until(
            lambda: "holdwater failover --from east" in str(west.health("?details=true")),
            "the loss of east",
        )
        words = "--server", f"tls://{west.client_url}", "--from", "east", "--to", "west", "--force"
        cluster.command("failover", *words)
        with cluster.client("w2") as client:
            assert contents(client) == wanted
            go_on(client)


@test(servers=(1,))
def a_promoted_mirror_has_the_collections(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        fill(client)
        ask(wire, "STREAM.CREATE.COPY", {"name": "COPY", "mirror": {"name": "KV_redis0"}})
        wanted = go_on(client)
        last = servers.stream_info()["state"]["last_seq"]
        ask(wire, "STREAM.INFO.COPY", wanted=lambda info: info["state"]["last_seq"] == last)
        ask(wire, "STREAM.UPDATE.COPY", {"name": "COPY"})
        ask(wire, "STREAM.DELETE.KV_redis0")
        create(servers, subjects=[], mirror={"name": "COPY"})
        until(lambda: servers.stream_info()["state"]["last_seq"] == last, "the mirror")
        assert "mirror" in client.call("LRANGE", "large:list", 0, -1).text
        ask(wire, "STREAM.UPDATE.KV_redis0", kv_config("redis0", allow_msg_ttl=True))
        assert_whole(servers, wanted)


def copy_error(wire, name):
    info = ask(wire, f"STREAM.INFO.{name}")
    return (info.get("mirror") or info["sources"][0]).get("error", {}).get("description", "")


def copied_subjects(wire, name):
    return ask(wire, f"STREAM.INFO.{name}", {"subjects_filter": ">"})["state"].get("subjects", {})


@test()
def a_copy_that_would_lack_the_elements_of_a_collection_stops_and_says_why(context):
    origin = {"name": "KV_redis0"}
    renamed = origin | {"subject_transforms": [{"src": "$KV.redis0.>", "dest": "$KV.redis1.>"}]}
    copies = {
        "KV_redis1": kv_config("redis1", sources=[renamed]),
        "KV_redis2": kv_config("redis2", sources=[origin], allow_msg_ttl=True),
        "FILTERED": {"sources": [origin | {"filter_subject": "$KV.redis0.>"}]},
        "RENAMED": {"mirror": renamed},
        "LATE": {"mirror": origin | {"opt_start_seq": 2}},
        "MAPPED": {"mirror": origin, "subject_transform": {"src": ">", "dest": "copy.>"}},
    }
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        assert client.pipeline([("SET", "first", 1), ("RPUSH", "queue", "small")]) == ["OK", 1]
        others = {"sources": [origin | {"filter_subject": "$KV.redis0.later"}]}
        for name, config in (copies | {"OTHERS": others, "ALL": {"sources": [origin]}}).items():
            ask(
                wire, f"STREAM.CREATE.{name}", config | {"name": name, "num_replicas": len(servers)}
            )
        with servers.client(db=1) as copy, servers.client(db=2) as beside:
            fill(beside)
            own = contents(beside)
            until(lambda: copy.call("LRANGE", "queue", 0, -1) == [b"small"], "the source")

            push(client, "queue", range(3000))
            for key in range(10):
                push(client, f"more:{key}", range(100))
            client.ok("SET", "later", "v")
            for name in copies:
                why = until(lambda name=name: copy_error(wire, name), f"the error of {name}")
                assert "$KV.redis0.queue is a large Redis collection" in why, name
                assert not [one for one in copied_subjects(wire, name) if "later" in one], name
            assert copy.call("LRANGE", "queue", 0, -1) == [b"small"]
            assert any("cannot copy a large Redis" in one.log_text() for one in servers.cluster)
            until(
                lambda: (
                    "KV_redis1 has stopped copying" in str(servers[0].get("/clusterz")["findings"])
                ),
                "the finding",
            )
            for name in "OTHERS", "ALL":
                until(lambda name=name: "$KV.redis0.later" in copied_subjects(wire, name), name)
                assert not copy_error(wire, name)
            assert copied_subjects(wire, "ALL").keys() >= copied_subjects(wire, "KV_redis0").keys()

            assert client.call("DEL", "queue", *(f"more:{key}" for key in range(10))) == 11
            for name in copies:
                until(
                    lambda name=name: not copy_error(wire, name), f"the end of the error of {name}"
                )
            until(lambda: contents(copy) == contents(client), "the rest")
            assert contents(beside) == own, "the pages of the origin replace none"


@test(servers=(1,))
def the_bucket_commands_carry_small_collections_and_name_the_large_ones(context):
    with context.start() as servers, servers.client() as client:
        fill(client)
        before = contents(client)
        done = bucket(servers[0], "export", "redis0", login=LOGIN, code=1)
        assert len(keys_of(done.stdout)) == len(TYPES) + 1 and "left out: 5." in done.stderr, done
        for kind in TYPES:
            assert f"Left out large.{kind}: it is a large {kind}," in done.stderr
        create(servers, "redis1")
        bucket(servers[0], "import", "redis1", "-", stdin=done.stdout.encode(), login=LOGIN, code=1)
        with servers.client(db=1) as copy:
            assert contents(copy) == {key: before[key] for key in before.keys() - LARGE_KEYS}

        listing = bucket(servers[0], "list", "redis0", "--json", login=LOGIN).stdout
        (usage,) = json.loads(listing)["buckets"]
        assert (usage["current"]["count"], usage["unknown"]["count"]) == (len(before), 0), usage
        assert usage["pages"]["count"] == servers.stream_info()["state"]["messages"] - len(before)
        assert usage["pages"]["bytes"] == usage["bytes"] - usage["current"]["bytes"]
        assert "redis0 also has pages" in bucket(servers[0], "list", login=LOGIN).stdout

        def history(key, *more):
            return bucket(servers[0], "history", "redis0", key, *more, login=LOGIN).stdout

        assert "Header HW-Type: hash" in history("small.hash")
        assert "a large collection, whose elements are not shown" in history("large.set")
        (revision,) = json.loads(history("large.set", "--json"))["history"]
        assert revision["large_collection"] == "set" and "value" not in revision


@test(servers=(1,))
def an_export_leaves_out_a_typed_value_that_its_import_would_refuse(context):
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "plain", "v")
        bad = ("$KV.redis0.bad", {"HW-Type": "hash"}, b'{"tea":3}')
        restore_with(servers, [bad, ("$KV.redis0.text", {"HW-Type": "string"}, b"v")])
        done = bucket(servers[0], "export", "redis0", login=LOGIN, code=1)
        assert set(keys_of(done.stdout)) == {"plain", "text"}
        assert "Left out bad: its value is not what" in done.stderr, done
        create(servers, "redis1")
        bucket(servers[0], "import", "redis1", stdin=done.stdout.encode(), login=LOGIN, code=1)
        with servers.client(db=1) as copy:
            assert copy.call("MGET", "plain", "text") == [b"v", b"v"]
