"""NATS clients cannot store in a bucket what the Redis port could not read."""

import json

from lib import archive
from lib.bucket_data import kv_config
from lib.cluster.rig import ask
from lib.resp.buckets import create_bucket, element, messages, push, restore_with
from lib.server import until
from run import test

ENTRY = '["%s",["f","v"]]'
BAD = {
    "hash": ['{"name":"Ada","admin":true}', '{"a":1}', '{"a":"1",}', "[]", "{}", "", '{"a":"1","a":"2"}'],
    "list": ['["a"', "[]", "[1]", '{"a":"1"}', '["a"] x', '[{"base64":"?"}]'],
    "set": ['[["a"]]', "null"],
    "zset": ['[["a",1]]', '[["a","x"]]', '[["a","nan"]]', '["a"]', '[["b","2"],["a","1"],["a","3"]]'],
    "stream": [
        '{"entries":[]}',
        '{"last_id":"1-0","entries":[%s]}' % (ENTRY % "2-0"),
        '{"last_id":"2-0","entries":[%s,%s]}' % (ENTRY % "2-0", ENTRY % "1-0"),
        '{"last_id":"2-0","entries":[%s,%s]}' % (ENTRY % "1-0", ENTRY % "1-0"),
        '{"last_id":"1-0","entries":[["1-0",["f"]]]}',
    ],
    "Hash": ['{"a":"1"}'],
    "STRING": ["text"],
    "hashh": ['{"a":"1"}'],
}  # fmt: skip
GOOD = [
    ("hash", ' {"a":"1","b":{"base64":"/w=="}}\r\n', ("HLEN", 2)),
    ("list", '["a","a"]', ("LLEN", 2)),
    ("set", '["b","a","b"]', ("SCARD", 2)),
    ("zset", '[["b","2"],["a","-inf"]]', ("ZCARD", 2)),
    ("stream", '{"last_id":"5-0","entries":[]}', ("XLEN", 0)),
    ("string", "[", ("STRLEN", 1)),
]
HASH = {"HW-Type": "hash"}


def put(wire, subject, value, headers=None):
    return json.loads(wire.request(subject, value, headers).data)


def refusal(answer):
    return answer["error"]["description"]


@test()
def a_put_that_is_not_of_its_type_is_refused(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        assert client.call("HSET", "k", "name", "Ada") == 1
        for kind, values in BAD.items():
            for value in values:
                answer = put(wire, "$KV.redis0.k", value, {"HW-Type": kind})
                assert "HW-Type" in answer.get("error", {}).get("description", ""), (kind, value)
        twice = "NATS/1.0\r\nHW-Type: string\r\nHW-Type: list\r\nHW-Type: string\r\n\r\n"
        assert "JSON array" in refusal(put(wire, "$KV.redis0.k", "text", twice))
        assert "large" in refusal(put(wire, "$KV.redis0.k", '{"a":"1"}', HASH | {"HW-Tree": 1}))
        as_copy = {
            "HW-Tree": 1,
            "HW-Copied-From": "old/0",
            "Nats-Expected-Last-Subject-Sequence": 1,
        }
        edited = '{"length":1,"tree":"AQ==","a":"1"}'
        assert "large" in refusal(put(wire, "$KV.redis0.k", edited, HASH | as_copy))
        assert client.call("HGETALL", "k") == [b"name", b"Ada"]

        for kind, value, (command, reply) in GOOD:
            assert "error" not in put(wire, "$KV.redis0.k", value, {"HW-Type": kind})
            assert client.call(command, "k") == reply
        assert "error" not in put(wire, "$KV.redis0.k", "", HASH | {"KV-Operation": "DEL"})
        assert client.call("EXISTS", "k") == 0


@test(servers=(1,))
def a_put_with_a_tree_may_only_repeat_the_value_that_it_expects(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        heads = {}
        for key in "a", "b":
            push(client, key, range(300))
            heads[key] = next(one for one in messages(servers) if one.subject.endswith(key))
        a, b = heads.values()
        revision = ask(wire, "STREAM.MSG.GET.KV_redis0", {"last_by_subj": a.subject})["message"][
            "seq"
        ]
        expected = {"Nats-Expected-Last-Subject-Sequence": revision, "HW-Copied-From": "old/0"}
        elsewhere = {"Nats-Expected-Last-Subject-Sequence-Subject": a.subject}
        for subject, value, headers in [
            (a.subject, a.data, a.headers),
            (a.subject, b.data, a.headers | expected),
            (a.subject, a.data, b.headers | expected),
            (a.subject, a.data, a.headers | expected | HASH),
            (b.subject, a.data, a.headers | expected | elsewhere),
        ]:
            assert "large" in refusal(put(wire, subject, value, headers))
        assert "error" not in put(wire, a.subject, a.data, a.headers | expected)
        assert "wrong last sequence" in refusal(put(wire, a.subject, a.data, a.headers | expected))
        for key in heads:
            assert client.call("LRANGE", key, 0, -1) == [element(number) for number in range(300)]


@test()
def batches_transactions_and_schedules_are_checked_too(context):
    with context.start() as servers, servers.wire() as wire:
        more = {"allow_atomic": True, "allow_batched": True, "allow_msg_schedules": True}
        create_bucket(servers, num_replicas=len(servers), discard="old", **more)
        ask(wire, "STREAM.CREATE.KV_other", kv_config("other", num_replicas=len(servers)))

        for bad in range(1, 4):
            for seq in range(1, 4):
                headers = HASH | {"Nats-Batch-Id": f"b{bad}", "Nats-Batch-Sequence": seq}
                value = "[]" if seq == bad else '{"a":"1"}'
                if seq < 3:
                    wire.pub("$KV.redis0.k", value, headers=headers)
            assert "error" in put(wire, "$KV.redis0.k", value, headers | {"Nats-Batch-Commit": 1})

        wire.sub("fast.>")
        wire.pub("$KV.redis0.k", "[]", "fast.b.10.fail.1.2.$FI", HASH)
        assert (
            b"HW-Type" in wire.take(lambda op: getattr(op, "subject", "").startswith("fast")).data
        )

        op = {"bucket": "redis0", "key": "k", "text": "[]", "headers": HASH}
        for first in "redis0", "other":
            ops = [{"bucket": first, "key": "first", "text": "v"}, op]
            assert "HW-Type" in refusal(wire.api("HW.TXN", {"ops": ops}))

        schedule = {
            "Nats-Schedule": "@at 2020-01-01T00:00:00Z",
            "Nats-Schedule-Target": "$KV.redis0.k",
        }
        assert "HW-Type" in refusal(put(wire, "$KV.redis0.plan", "[]", HASH | schedule))
        for name in "redis0", "other":
            assert servers.stream_info(name)["state"]["last_seq"] == 0


@test(servers=(1,))
def restores_and_copies_keep_a_value_that_an_earlier_release_took(context):
    with context.start() as servers, servers.client() as client, servers.wire() as wire:
        client.ok("SET", "plain", "v")
        restore_with(servers, [("$KV.redis0.old", HASH, b"[]")])
        assert "DEL removes it" in client.call("HLEN", "old").text
        for name, config in {
            "mirror": {"mirror": {"name": "KV_redis0"}, "subjects": []},
            "source": {"sources": [{"name": "KV_redis0"}]},
        }.items():
            ask(wire, f"STREAM.CREATE.KV_{name}", kv_config(name) | config)
            until(lambda name=name: servers.stream_info(name)["state"]["messages"] == 2, name)
        assert client.pipeline([("DEL", "old"), ("HSET", "old", "a", 1)]) == [1, 1]


def private_configs(config):
    to_pages = {"src": "in.>", "dest": "$HW.C.>"}
    copy = {"name": "ORIGIN", "subject_transforms": [to_pages]}
    yield config | {"subjects": [*config["subjects"], "$HW.C.>"]}
    yield config | {"subjects": [*config["subjects"], "$HW.*"]}
    yield config | {"subject_transform": to_pages}
    yield config | {"republish": to_pages}
    yield config | {"sources": [copy]}


@test()
def no_config_names_the_subjects_of_pages(context):
    with context.start() as servers, servers.wire() as wire:
        create_bucket(servers)
        for config in private_configs(servers.stream_info()["config"]):
            assert "is reserved" in refusal(wire.api("STREAM.UPDATE.KV_redis0", config))
        mirror = {"name": "KV_redis0", "subject_transforms": [{"src": ">", "dest": "$HW.>"}]}
        for config in *private_configs({"subjects": ["s"]}), {"mirror": mirror}:
            assert "is reserved" in refusal(wire.api("STREAM.CREATE.S", config | {"name": "S"}))
        ask(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["$HW", "$HWX.>", "a.$HW.>"]})


@test(servers=(1,))
def no_wildcard_transform_or_mapping_reaches_a_page(context):
    conf = 'mappings { "mapped.>": "$HW.>" }'
    with (
        context.start(conf=conf) as servers,
        servers.client(password=None) as client,
        servers.wire() as wire,
    ):
        create_bucket(servers, subjects=["$KV.redis0.>", "*.C.>"], no_ack=True)
        push(client, "list", range(300))
        pages = [one.subject for one in messages(servers) if one.subject.startswith("$HW.C.")]

        ask(wire, "STREAM.CREATE.IN", {"name": "IN", "subjects": ["in.x.>"]})
        source = {"name": "IN", "subject_transforms": [{"src": "in.x.>", "dest": ">"}]}
        ask(
            wire, "STREAM.UPDATE.KV_redis0", servers.stream_info()["config"] | {"sources": [source]}
        )
        for subject in pages:
            wire.pub(subject, "x")
            wire.pub(subject.replace("$HW", "mapped"), "x")
            put(wire, f"in.x.{subject}", "x")
        until(lambda: servers.stream_info()["sources"][0].get("seq") == len(pages), "the source")
        assert client.call("LRANGE", "list", 0, -1) == [element(number) for number in range(300)]


@test(servers=(1,))
def a_stream_that_has_such_a_subject_already_opens_and_can_be_changed(context):
    config = {"name": "S", "subjects": ["$HW.sensor.>"]}
    with context.start() as servers:
        with servers.wire() as wire:
            old = archive.v1("S", config, [[(1, 1, "$HW.sensor.1", b"", b"1")]])
            assert "error" not in archive.restore(wire, "S", old, config)
        servers[0].stop()
        servers[0].start()
        servers.until_ready()
        with servers.wire() as wire:
            assert "error" not in wire.api("STREAM.UPDATE.S", config | {"max_msgs": 5})
            assert put(wire, "$HW.sensor.2", "2")["seq"] == 2
            wider = config | {"subjects": ["$HW.>"]}
            assert "is reserved" in refusal(wire.api("STREAM.UPDATE.S", wider))
