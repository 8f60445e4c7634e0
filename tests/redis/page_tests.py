"""The pages of large collections: they are freed whatever ends their key, and only then."""

import base64
import json
import re
from pathlib import Path

from lib.cluster.rig import ask, store
from lib.memory_limit import peak, set_limit
from lib.resp.buckets import (
    create_bucket,
    element,
    private_messages,
    push,
    restore_with,
    until_swept,
)
from lib.resp.deployments import running
from lib.server import until
from run import test


def fill_each_type(client, prefix, count=300):
    """It returns the keys."""
    push(client, f"{prefix}list", range(count))
    pairs = [word for number in range(count) for word in (number, element(number))]
    assert client.call("HSET", f"{prefix}hash", *pairs) == count
    assert client.call("SADD", f"{prefix}set", *pairs[1::2]) == count
    assert client.call("ZADD", f"{prefix}zset", *pairs) == count
    client.pipeline(
        ("XADD", f"{prefix}stream", f"1-{number + 1}", "f", element(number))
        for number in range(count)
    )
    return [prefix + kind for kind in ("list", "hash", "set", "zset", "stream")]


def assert_whole(client, prefix, count=300):
    elements = [element(number) for number in range(count)]
    assert client.call("LRANGE", f"{prefix}list", 0, -1) == elements
    assert sorted(client.call("HVALS", f"{prefix}hash")) == elements
    assert sorted(client.call("SMEMBERS", f"{prefix}set")) == elements
    assert client.call("ZRANGE", f"{prefix}zset", 0, -1) == elements
    assert [
        fields[1] for _, fields in client.call("XRANGE", f"{prefix}stream", "-", "+")
    ] == elements


def endings(client, wire):
    def rename_over(key):
        client.ok("SET", "other", "v")
        client.ok("RENAME", "other", key)

    def rename_and_delete(key):
        client.ok("RENAME", key, "renamed")
        assert client.call("DEL", "renamed") == 1

    def replace_in_multi(key):
        large = [element(number) for number in range(200)]
        assert client.pipeline(
            [("MULTI",), ("DEL", key), ("RPUSH", key, *large), ("DEL", key), ("EXEC",)]
        )[-1] == [1, 200, 1]

    return [
        lambda key: client.call("DEL", key),
        lambda key: client.ok("SET", key, "v"),
        lambda key: client.call("PEXPIRE", key, 1),
        lambda key: store(wire, f"$KV.redis0.{key}", key),
        lambda key: store(
            wire, f"$KV.redis0.{key}", key, {"KV-Operation": "PURGE", "Nats-Rollup": "sub"}
        ),
        lambda key: ask(wire, "STREAM.PURGE.KV_redis0", {"filter": f"$KV.redis0.{key}"}),
        rename_over,
        rename_and_delete,
        replace_in_multi,
    ]


def check_endings(context, **config):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        create_bucket(servers, num_replicas=len(servers), **config)
        fill_each_type(client, "stays")
        staying = private_messages(servers)
        for number, end in enumerate(endings(client, wire)):
            keys = fill_each_type(client, f"goes{number}")
            assert private_messages(servers) > staying + 50
            for key in keys:
                end(key)
            until_swept(servers, staying)
        assert_whole(client, "stays")
        client.ok("FLUSHDB")
        until_swept(servers)


@test()
def pages_are_freed_whatever_ends_their_key(context):
    check_endings(context)


@test(servers=(1,))
def a_history_keeps_no_pages(context):
    check_endings(context, max_msgs_per_subject=5)


@test(servers=(1,))
def a_queue_frees_its_pages_as_it_drains(context):
    with context.start() as servers, servers.client() as client:
        push(client, "queue", range(5000))
        full = private_messages(servers)
        assert client.call("LPOP", "queue", 4500) == [element(number) for number in range(4500)]
        assert private_messages(servers) < full / 8
        assert client.call("RPOP", "queue", 1000) == [
            element(number) for number in range(4999, 4499, -1)
        ]
        assert client.call("EXISTS", "queue") == 0
        until_swept(servers)


@test(servers=(1,))
def pages_outlast_the_TTL_of_their_bucket_only_with_their_key(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        create_bucket(servers, max_age=3600 * 10**9)
        fill_each_type(client, "")
        config = servers.stream_info()["config"] | {"max_age": 10**8, "duplicate_window": 10**8}
        ask(wire, "STREAM.UPDATE.KV_redis0", config)
        until_swept(servers)


@test()
def the_next_leader_frees_what_a_crash_has_left(context):
    with context.start() as servers:
        with servers.client() as client:
            fill_each_type(client, "stays")
            staying = private_messages(servers)
            push(
                client, "large", range(20000), size=1000
            )  # Its pages take the sweep several rounds.
            fill_each_type(client, "later")
        leader = servers.leader()
        with servers.client(leader) as client:
            assert client.call("DEL", "large") == 1
            servers[leader].kill()
        servers[leader].start()
        servers.until_ready()
        with servers.wire() as wire:  # No Redis call reaches the new leader.
            for kind in "list", "hash", "set", "zset", "stream":
                store(wire, f"$KV.redis0.later{kind}", kind)
        until_swept(servers, staying)
        with servers.client() as client:
            assert_whole(client, "stays")


@test(servers=(1,))
def a_key_that_has_lost_a_page_to_eviction_is_gone_as_a_whole(context):
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, discard="old", max_bytes=1 << 20)
        push(client, "list", range(3000))
        whole = private_messages(servers)
        for number in range(2000):
            client.ok("SET", f"filler{number}", "v" * 1000)
            assert (
                client.call("RPUSH", "list", "x") == 3001 + number
            )  # That keeps the key and the last page young.
            if (
                servers.stream_info()["state"]["bytes"] > 1 << 19
                and private_messages(servers) < whole
            ):
                break
        replies = client.pipeline(
            [("MULTI",), ("INCR", "once"), ("LRANGE", "list", 0, -1), ("EXEC",)]
        )
        assert replies[-1] == [1, []]
        assert client.call("EXISTS", "list") == 0
        until_swept(servers)


@test(servers=(1,))
def a_missing_page_is_an_error_where_nothing_evicts(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        push(client, "list", range(300))
        subjects = servers.stream_info(subjects_filter="$HW.C.*.*")["state"]["subjects"]
        # The leader keeps the pages of this read for a moment.
        assert len(client.call("LRANGE", "list", 0, -1)) == 300
        ask(wire, "STREAM.PURGE.KV_redis0", {"filter": min(subjects)})
        assert "one of its pages is missing" in client.call("LRANGE", "list", 0, -1).text
        assert client.call("DEL", "list") == 1
        until_swept(servers)


@test()
def a_read_sees_each_change_of_a_collection_that_was_just_read(context):
    with context.start() as servers, servers.client() as client:
        for key, count in ("small", 3), ("large", 300):
            wanted = [element(number) for number in range(count)]
            push(client, key, range(count))
            for number in range(count, count + 50):
                assert client.call("LRANGE", key, 0, -1) == wanted
                assert client.call("LRANGE", key, 0, -1) == wanted
                wanted[number % count] = element(number)
                client.ok("LSET", key, number % count, element(number))
            assert client.call("LRANGE", key, 0, -1) == wanted
            assert client.call("DEL", key) == 1
            assert client.call("LRANGE", key, 0, -1) == []


@test(servers=(1,))
def what_NATS_clients_write_as_a_collection_is_checked(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:

        def put(key, value, kind):
            assert "seq" in json.loads(
                wire.request(f"$KV.redis0.{key}", value, {"HW-Type": kind}).data
            )

        push(client, "tree", range(300))
        head = wire.request("$JS.API.DIRECT.GET.KV_redis0.$KV.redis0.tree")
        (record,) = servers.stream_info(subjects_filter="$HW.C.*")["state"]["subjects"]
        copied = {"HW-Type": "list", "HW-Tree": record.rpartition(".")[2]}
        bad = {"cut": b'["a"', "empty": b"[]", "numbers": b"[1]"}
        restore_with(
            servers,
            [
                ("$KV.redis0.copy", copied, head.data),
                *((f"$KV.redis0.{key}", {"HW-Type": "list"}, data) for key, data in bad.items()),
            ],
        )
        for key in "copy", "cut", "empty", "numbers":
            assert "DEL removes it" in client.call("RPUSH", key, "x").text
            assert client.call("DEL", key) == 1
        assert client.call("LRANGE", "tree", 0, -1) == [element(number) for number in range(300)]

        put("zset", ' [["b","2"], ["a","1.5"], [{"base64":"/w=="},"-inf"]]\n', "zset")
        assert client.call("ZRANGE", "zset", 0, -1) == [b"\xff", b"a", b"b"]
        put("hash", json.dumps({f"f{number}": "v" * 50 for number in range(2000)}), "hash")
        assert client.call("HGET", "hash", "f7") == b"v" * 50
        before = private_messages(servers)
        assert client.call("HDEL", "hash", "f7") == 1
        assert private_messages(servers) > before + 40
        assert client.call("HLEN", "hash") == 1999


@test(servers=(1,), heavy=True)
def a_million_elements_fit_into_256_MB_and_one_costs_a_few_pages(context):
    count, limit = 1_000_000, 256 << 20
    servers = context.prepare()
    set_limit(servers[0], limit)
    with running(servers), servers.client() as client:
        push(client, "list", range(count))
        servers[0].stop()
        servers[0].start()
        servers.until_ready()
        with servers.client() as restarted:
            before = servers.stream_info()["state"]["last_seq"]
            assert restarted.call("LINDEX", "list", 654_321) == element(654_321)
            assert restarted.call("LPOP", "list") == element(0)
            assert restarted.call("RPUSH", "list", "last") == count
            assert servers.stream_info()["state"]["last_seq"] - before <= 12
            restarted.ok("LTRIM", "list", -3, -1)
            assert restarted.call("LRANGE", "list", 0, -1) == [
                element(count - 2),
                element(count - 1),
                b"last",
            ]
        until(lambda: servers.stream_info()["state"]["messages"] == 2, "the sweep")
        assert peak(servers[0]) < limit


def head_of(wire, name):
    """It returns the key's tree, and the packed numbers of its value."""
    message = wire.request(f"$JS.API.DIRECT.GET.KV_redis0.$KV.redis0.{name}")
    packed = base64.b64decode(json.loads(message.data)["tree"])
    (tree,) = re.findall(r"HW-Tree: (\d+)", message.headers)
    return tree, re.findall(rb"[\x80-\xff]*[\x00-\x7f]", packed)


@test(servers=(1,))
def a_key_cannot_claim_the_pages_of_another(context):
    key_hash = 2
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        push(client, "secret", range(300))
        push(client, "mine", range(300, 600))
        tree, numbers = head_of(wire, "secret")
        numbers[key_hash] = head_of(wire, "mine")[1][key_hash]
        forged = json.dumps({"length": 300, "tree": base64.b64encode(b"".join(numbers)).decode()})
        headers = {"HW-Type": "list", "HW-Tree": tree}
        restore_with(servers, [("$KV.redis0.mine", headers, forged.encode())])

        answer = wire.api("HW.ELEMENTS.KV_redis0", {"subject": "$KV.redis0.mine"})
        assert "elements" not in answer and "damaged" in answer["error"]["description"]
        assert "damaged" in client.call("LSET", "mine", 0, "changed").text
        assert client.call("DEL", "mine") == 1
        assert client.call("LRANGE", "secret", 0, -1) == [element(number) for number in range(300)]


@test(servers=(1,))
def a_bucket_takes_large_collections_after_the_loss_of_its_last_tree_id(context):
    """No client can replace that message, and each new tree reads it."""
    with context.start() as servers:
        with servers.client() as client:
            push(client, "damaged", range(300))
            client.ok("SET", "later", "v" * 100_000)
        servers[0].stop()
        logs = Path(servers[0].dir).rglob("log/*.log")
        (log,) = (path for path in logs if element(0) in path.read_bytes())
        with log.open("r+b") as file:
            file.seek(re.search(rb"\$HW\.C(?!\.\d)", file.read()).start())
            file.write(b"x" * 512)
        servers[0].start()
        servers.until_ready()
        with servers.client() as client:
            assert "damaged" in client.call("LRANGE", "damaged", 0, -1).text
            assert client.call("DEL", "damaged") == 1
            fill_each_type(client, "new")
            assert_whole(client, "new")
