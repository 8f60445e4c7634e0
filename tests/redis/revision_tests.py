"""A bucket with history or authors keeps what each command has written, and who has sent it."""

import contextlib
import random

from lib.cluster.rig import ask
from lib.resp.buckets import create_bucket, element, messages, private_messages, push, until_swept
from lib.resp.wire import Error, encode
from lib.server import until
from run import test

AUTHORS = {"holdwater.audit": "true"}
TWO_USERS = """accounts {
  A { jetstream: enabled, users: [{user: app, password: app-secret}, {user: ann, password: p}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
"""
LARGE = [element(number) for number in range(100)]
DELETES = {
    "del": [("SET", "del", 2), ("DEL", "del")],
    "unlink": [("SET", "unlink", 2), ("UNLINK", "unlink")],
    "getdel": [("SET", "getdel", 2), ("GETDEL", "getdel")],
    "rename": [("SET", "rename", 2), ("RENAME", "rename", "other")],
    "expire": [("SET", "expire", 2), ("EXPIRE", "expire", 0)],
    "getex": [("SET", "getex", 2), ("GETEX", "getex", "PXAT", 1)],
    "emptied": [("SADD", "set", 2), ("SUNIONSTORE", "emptied", "set"), ("SPOP", "emptied")],
    "large": [("RPUSH", "list", *LARGE), ("RENAME", "list", "large"), ("LTRIM", "large", 1, 0)],
    "script": [("SET", "script", 2), ("EVAL", "return redis.call('del', 'script')", 0)],
}


def run(client, commands):
    replies = client.pipeline(commands)
    assert not [reply for reply in replies if isinstance(reply, Error)], replies
    return replies


def revisions(servers, key):
    return [one for one in messages(servers) if one.subject == f"$KV.redis0.{key}"]


@test(servers=(1,))
def a_delete_keeps_the_history_of_its_key(context):
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, max_msgs_per_subject=20, subject_delete_marker_ttl=10**9)
        for key, commands in DELETES.items():
            for command in ("SET", key, 1), *commands:
                run(client, [command])
        client.ok("SET", "later", "v", "EX", 2)
        until(lambda: not revisions(servers, "later"), "a time beyond the TTL of markers")
        for key in DELETES:
            found = revisions(servers, key)
            operations = [one.headers.get("KV-Operation") for one in found]
            assert (operations, found[0].data) == ([None, None, "DEL"], b"1"), key
            assert "Nats-TTL" not in found[-1].headers, key


@test(servers=(1,))
def only_a_marker_without_history_and_author_has_a_TTL(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        run(client, [("SET", "k", 1), ("DEL", "k")])
        assert [one.headers for one in messages(servers)] == [
            {"KV-Operation": "DEL", "Nats-TTL": "60"}
        ]
        ask(
            wire, "STREAM.UPDATE.KV_redis0", servers.stream_info()["config"] | {"metadata": AUTHORS}
        )
        run(client, [("SET", "k", 1), ("DEL", "k")])
        assert [one.headers for one in messages(servers)] == [
            {"HW-Author": "app", "KV-Operation": "DEL"}
        ]

        # Nobody has deleted this key, so nothing of it stays.
        client.ok("SET", "k", 1, "PX", 1)
        until(lambda: client.call("GET", "k") is None, "the expiry")
        assert all("Nats-TTL" in one.headers for one in messages(servers))


@test()
def each_command_of_a_pipeline_MULTI_or_script_is_a_revision(context):
    script = "for n = 7, 9 do redis.call('set', 'a', n) redis.call('set', 'b', n) end"
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, max_msgs_per_subject=20, num_replicas=len(servers))
        pairs = [("SET", key, number) for number in range(1, 7) for key in "ab"]
        walks = [("KEYS", "*"), ("DBSIZE",), ("SCAN", 0)]
        replies = run(client, [*pairs[:6], ("MULTI",), *pairs[6:], *walks, ("EXEC",)])
        assert replies[-1][-3:] == [[b"a", b"b"], 2, [b"0", [b"a", b"b"]]]
        endless = "while true do redis.call('set', 'a', ARGV[1]) end"
        too_large = ("EVAL", endless, 0, "x" * 500_000)
        replies = client.pipeline([("EVAL", script, 0), too_large, ("GET", "a"), ("DEL", "a")])
        assert "may write at most" in replies[1].text
        assert replies[2:] == [b"9", 1]
        wanted = [(key, b"%d" % number) for number in range(1, 10) for key in "ab"] + [("a", b"")]
        assert [(one.subject[-1], one.data) for one in messages(servers)] == wanted


@test(servers=(1,))
def a_large_collection_has_a_revision_for_each_command_and_one_of_each_page(context):
    with context.start() as servers, servers.client() as client:
        create_bucket(servers, max_msgs_per_subject=20, metadata=AUTHORS)
        run(client, [("RPUSH", "q", "small")])
        push(client, "q", range(300))
        assert run(client, [("LPOP", "q")] * 3) == [b"small", element(0), element(1)]
        found = revisions(servers, "q")
        assert [one.headers["HW-Author"] for one in found] == ["app"] * 5
        assert found[0].data == b'["small"]'
        pages = servers.stream_info(subjects_filter="$HW.C.>")["state"]["subjects"]
        assert len(pages) == private_messages(servers)
        assert client.call("LRANGE", "q", 0, -1) == [element(number) for number in range(2, 300)]
        assert client.call("DEL", "q") == 1
        until_swept(servers)
        assert len(revisions(servers, "q")) == 6


@test()
def each_write_of_two_logins_reaches_a_watcher_with_its_author(context):
    with context.start(conf=TWO_USERS) as servers, contextlib.ExitStack() as stack:
        create_bucket(servers, metadata=AUTHORS, num_replicas=len(servers))
        logins = {"app": "app-secret", "ann": "p"}
        clients = {
            user: stack.enter_context(servers.client(user=user, password=password))
            for user, password in logins.items()
        }
        wire = stack.enter_context(servers.wire())
        wire.sub("seen")
        config = {"deliver_subject": "seen", "ack_policy": "none"}
        ask(wire, "CONSUMER.CREATE.KV_redis0", {"stream_name": "KV_redis0", "config": config})
        for client in clients.values():
            client.send_bytes(encode("INCR", "n") * 50)
        counts = {client.read(): user for user, client in clients.items() for _ in range(50)}
        assert servers.stream_info()["state"]["last_seq"] == 100
        for count in range(1, 101):
            seen = wire.take(lambda op: getattr(op, "subject", "") == "$KV.redis0.n")
            assert int(seen.data) == count and f"HW-Author: {counts[count]}\r" in seen.headers


@test(servers=(1,))
def revisions_count_towards_the_size_of_their_bucket(context):
    """One command for each round, and all in one, must be refused alike."""
    rng = random.Random(1)
    commands = [("SET", rng.choice("abc"), "v" * rng.randrange(1, 900)) for _ in range(200)]
    outcomes = []
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        for size in 1, 7, len(commands):
            create_bucket(servers, max_msgs_per_subject=3, max_bytes=4000)
            replies = [
                reply
                for at in range(0, len(commands), size)
                for reply in client.pipeline(commands[at : at + size])
            ]
            outcomes.append((replies, [(one.subject, one.data) for one in messages(servers)]))
            assert servers.stream_info()["state"]["bytes"] <= 4000
            ask(wire, "STREAM.DELETE.KV_redis0")
    assert 20 < outcomes[0][0].count("OK") < 180
    assert outcomes[0] == outcomes[1] == outcomes[2]
