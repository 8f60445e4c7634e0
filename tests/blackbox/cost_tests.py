"""Requests that are as large as they may be: none ends the server or takes the square of its size."""

import json

from lib import mqtt_wire as mq
from lib.server import Server
from lib.wire import Wire
from run import test


def ask(wire, subject, **body):
    return wire.api(subject, json.dumps(body, separators=(",", ":")))


def create(wire, name, **config):
    reply = ask(wire, f"STREAM.CREATE.{name}", name=name, storage="memory", **config)
    assert "error" not in reply, reply["error"]


def refusal(wire, **config):
    return ask(wire, "STREAM.CREATE.R", name="R", **config)["error"]["description"]


def consumer(wire, name, **config):
    config = {"durable_name": name, "ack_policy": "explicit", **config}
    return ask(wire, f"CONSUMER.CREATE.S.{name}", stream_name="S", config=config)


def fill(wire, count):
    """One message each for s.0.k, s.1.k and so on."""
    wire.send("".join(f"PUB s.{i}.k 0\r\n\r\n" for i in range(count - 1)))
    assert json.loads(wire.request(f"s.{count - 1}.k").data)["seq"] == count


def last_subjects(wire, patterns):
    inbox = wire.new_inbox()
    wire.pub("$JS.API.DIRECT.GET.S", json.dumps({"multi_last": patterns}, separators=(",", ":")), inbox)
    subjects = []
    while "Nats-Subject: " in (headers := wire.take().headers):
        subjects.append(headers.split("Nats-Subject: ")[1].split()[0])
    return subjects


@test()
def a_filter_may_have_more_tokens_than_a_stack_has_frames(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "S", subjects=["s.>"], retention="workqueue")
        begin = "s." + "a." * 300_000
        assert "error" not in consumer(wire, "deep", filter_subject=begin + "*")
        for other in ("s.>", begin + "b", begin + ">"):
            assert consumer(wire, "other", filter_subject=other)["error"]["err_code"] == 10100
        fill(wire, 1)
        assert ask(wire, "STREAM.PURGE.S", filter="s.>")["purged"] == 1
        assert wire.api("STREAM.DELETE.S")["success"]


@test()
def thousands_of_sources_are_no_cycle(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "B", sources=[{"name": f"N{i}"} for i in range(5000)])
        sources = [{"name": "B", "filter_subject": f"f{i}"} for i in range(5000)]
        assert refusal(wire, sources=sources, subjects=["a..b"]) == "invalid subject"
        own = [{"name": "R", "filter_subject": f"f{i}"} for i in range(12_000)]
        subjects = [f"s{i}" for i in range(50_000)]
        assert refusal(wire, sources=own, subjects=[*subjects, "f11999"]) == "detected cycle"


@test()
def deliver_prefixes_are_held_against_each_origin_once(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "B", subjects=[*(f"s{i}" for i in range(50_000)), "p.>"])
        local = [{"name": "B", "filter_subject": f"f{i}"} for i in range(5000)]
        far = [{"name": f"E{i}", "external": {"api": "x", "deliver": f"d{i}"}} for i in range(5000)]
        clashing = {"name": "E", "external": {"api": "x", "deliver": "p"}}
        assert "overlaps with stream subject" in refusal(wire, sources=[*local, *far, clashing])
        create(wire, "T", subjects=[f"{'t' * 500}{i}.>" for i in range(1000)])
        assert "too many deliver prefixes" in refusal(wire, sources=[{"name": "T"}, *far])


@test()
def a_destination_has_a_limit(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        long = {"src": "s.*", "dest": "t" + ".{{partition(2,1)}}" * 600}
        origin = {"name": "O", "subject_transforms": [long]}
        for part in ({"subject_transform": long}, {"republish": long}, {"mirror": origin}, {"sources": [origin]}):
            assert refusal(wire, **part) == "transform destination has more than 1024 arguments"


@test()
def a_get_may_repeat_its_patterns(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "S", subjects=["s.>"], allow_direct=True)
        fill(wire, 1000)
        patterns = [f"x{i}" for i in range(50_000)] + ["s.*.k"] * 50_000
        assert last_subjects(wire, patterns) == [f"s.{i}.k" for i in range(1000)]


def many_wildcards(context, count):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "S", subjects=["s.>"], allow_direct=True)
        fill(wire, count)
        patterns = [f"s.*.x{i}" for i in range(70_000)] + ["*.7.k", "s.7.*", "s.900.k"]
        assert last_subjects(wire, patterns) == ["s.7.k", "s.900.k"]
        for policy in ("all", "last", "last_per_subject"):
            info = consumer(wire, policy, deliver_policy=policy, filter_subjects=patterns)
            assert info["num_pending"] == (1 if policy == "last" else 2), policy
            wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{policy}", "1", wire.new_inbox())
            assert wire.take().subject == ("s.900.k" if policy == "last" else "s.7.k")


@test()
def many_wildcards_cost_one_scan_of_a_small_stream(context):
    many_wildcards(context, 4000)


@test(heavy=True)
def many_wildcards_cost_one_scan_of_a_large_stream(context):
    many_wildcards(context, 200_000)


@test()
def filters_that_share_a_scan_count_each_subject_once(context):
    for count in (4000, 20_000):
        with Server(context.binary) as server, Wire(server.port) as wire:
            create(wire, "S", subjects=["s.>"], allow_direct=True)
            fill(wire, count)
            patterns = ["*.7.k", *(f"s.*.x{i}" for i in range(100)), "s.7.*", "s.900.k"]
            assert last_subjects(wire, patterns) == ["s.7.k", "s.900.k"]
            assert consumer(wire, "C", filter_subjects=patterns)["num_pending"] == 2


@test()
def a_push_consumer_goes_by_the_subjects_of_the_latest_config(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "S", subjects=[f"a.{i}" for i in range(50_000)])
        assert consumer(wire, "A", deliver_subject="a.49999")["error"]["err_code"] == 10081
        ask(wire, "STREAM.UPDATE.S", name="S", storage="memory", subjects=[f"b.{i}.*" for i in range(100)])
        assert consumer(wire, "B", deliver_subject="b.99.k")["error"]["err_code"] == 10081
        assert "error" not in consumer(wire, "A", deliver_subject="a.49999")


@test()
def a_transaction_goes_by_the_subjects_of_the_latest_config(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        create(wire, "S", subjects=[f"a.{i}" for i in range(50_000)])
        ops = [{"stream": "S", "subject": "a.49999"}] * 1000
        assert "error" not in ask(wire, "HW.TXN", ops=ops)
        ask(wire, "STREAM.UPDATE.S", name="S", storage="memory", subjects=[f"b.{i}.*" for i in range(100)])
        assert "no subject of the stream" in ask(wire, "HW.TXN", ops=ops)["error"]["description"]
        assert "error" not in ask(wire, "HW.TXN", ops=[{"stream": "S", "subject": "b.99.k"}])


@test()
def an_mqtt_packet_with_thousands_of_filters_is_answered_whole_and_in_order(context):
    filters = [(f"t/{i}" if i % 700 else "no\ttabs", int(i % 600 == 1)) for i in range(3000)]
    with Server(context.binary, conf="workers: 1\n" + mq.mqtt_block('ack_wait: "1h"'), monitor=True) as server:
        sender, reader = mq.device(server, "sender"), mq.device(server, "reader", clean=False)
        sender.publish("t/2999", b"kept", 1, retain=True)
        assert reader.subscribe(*filters) == [0x80 if "\t" in topic else qos for topic, qos in filters]
        assert reader.receive().payload == b"kept"
        reader.unsubscribe(*(topic for topic, _ in filters[:2401]))
        reader.disconnect()
        for topic in ("t/1801", "t/2401"):
            sender.publish(topic, topic.encode(), 1)
        reader = mq.device(server, "reader", clean=False, present=True)
        assert reader.receive().payload == b"t/2401"

        # A client may be replaced between the turns that take its filters.
        first, second = mq.device(server, "twice"), mq.MqttWire(mq.mqtt_port(server))
        first.send(mq.packet(mq.SUBSCRIBE, mq.number(1) + b"".join(mq.string(f"u/{i}") + b"\0" for i in range(20_000))))
        assert second.connect("twice")[1] == 0 and second.subscribe(("u/1", 1)) == [1]
