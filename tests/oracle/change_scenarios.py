"""Streams and consumers that are changed while there are messages in them, some of them delivered."""
import json, time

from oracle import clean, scenario, table
from lib.wire import Msg, Wire

SECOND, MS = 1_000_000_000, 1_000_000


def fill(trial, **config):
    trial.stream(allow_direct=True, **config)
    for i in range(12):
        trial.publish("s." + "abc"[i % 3], f"m{i}" * (i + 1), headers={"N": str(i)} if i % 2 else None)


def pull(trial, consumer, body, count):
    inbox, got = trial.main.new_inbox(), []
    trial.main.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{consumer}", json.dumps(body), inbox)
    for _ in range(count):
        got.append(trial.main.take(timeout=3))
        trial.note("pulled", consumer, got[-1])
    return got


def look(trial):
    info = trial.main.api("STREAM.INFO.S", {"deleted_details": True, "subjects_filter": ">"})
    info.pop("ts", None)
    trial.note(clean(info))
    for seq in range(1, info["state"]["last_seq"] + 1):
        reply = trial.main.api("STREAM.MSG.GET.S", {"seq": seq})
        trial.note(seq, reply.get("message", reply.get("error")))
    for consumer in "XYZ":
        trial.info("S", consumer)


def change(trial, name, before, after):
    fill(trial, **before)
    trial.consumer(name="X"), trial.consumer(name="Y", filter_subject="s.b"), trial.consumer(name="Z", ack_policy="none")
    for consumer, count in (("X", 4), ("Y", 2), ("Z", 5)):
        pull(trial, consumer, {"batch": count, "no_wait": True}, count)
    trial.api("STREAM.UPDATE.S", {"name": "S", "subjects": ["s.>"], "allow_direct": True, **after})
    look(trial)
    for subject in ("s.a", "s.b"):
        trial.request(subject, "new", {"Nats-Msg-Id": subject}, timeout=1)
    trial.request("$JS.API.DIRECT.GET.S.s.a"), look(trial)


table("change of a stream with messages", [
    ("subjects", {}, {"subjects": ["s.a", "s.c.>"]}), ("to interest", {}, {"retention": "interest"}), ("from interest", {"retention": "interest"}, {"retention": "limits"}),
    ("discard new", {"max_msgs": 12}, {"max_msgs": 12, "discard": "new"}), ("fewer, discarding new", {}, {"max_msgs": 5, "discard": "new"}), ("fewer bytes, discarding new", {}, {"max_bytes": 500, "discard": "new"}),
    ("one of each subject, discarding new", {}, {"max_msgs_per_subject": 1, "discard": "new"}), ("one of each subject, refusing more", {}, {"max_msgs_per_subject": 1, "discard": "new", "discard_new_per_subject": True}),
    ("transform", {}, {"subject_transform": {"src": "s.*", "dest": "s.t.$1"}}), ("smaller messages", {}, {"max_msg_size": 10}), ("no direct gets", {}, {"allow_direct": False}), ("sealed", {}, {"sealed": True}),
], change)


def waits(trial, name, first, second):
    """When what was delivered before the change comes again, in steps of 0.4 s. Seconds are as long as patience is great."""
    pace = Wire.patience
    first, second = ({key: [wait * pace for wait in value] if key == "backoff" else value * pace for key, value in config.items()} for config in (first, second))
    fill(trial, max_msgs=3), trial.consumer(**first)
    pull(trial, "C", {"batch": 3}, 3)
    trial.consumer(**second)
    start = time.monotonic()
    for got in pull(trial, "C", {"batch": 3, "expires": 3 * pace * SECOND}, 3)[:1]:
        trial.note(got.reply.split(".")[4], int((time.monotonic() - start) / (0.4 * pace)))


table("change of ack_wait with pending messages", [
    ("longer", {"ack_wait": 300 * MS}, {"ack_wait": 1000 * MS}), ("shorter", {"ack_wait": 100 * SECOND}, {"ack_wait": 600 * MS}), ("to a backoff", {"ack_wait": 100 * SECOND}, {"backoff": [600 * MS, 100 * SECOND]}),
], waits, timed=True)


@scenario()
def pending_messages_follow_a_new_deliver_subject(trial):
    fill(trial)
    push = {"ack_wait": 100 * SECOND, "max_ack_pending": 3}
    sid = trial.main.sub("d.x")
    trial.main.flush()
    trial.consumer(deliver_subject="d.x", **push), trial.expect(count=3)
    trial.main.send(f"UNSUB {sid}\r\n"), trial.main.flush()
    trial.until(lambda: "push_bound" not in trial.main.api("CONSUMER.INFO.S.C"))
    trial.consumer(deliver_subject="e.x", **push)
    trial.main.sub("e.x"), trial.expect(count=3), trial.info()


@scenario()
def acks_of_all_are_not_sampled(trial):
    fill(trial), trial.main.sub("$JS.EVENT.METRIC.>")
    for name, policy in (("A", "all"), ("B", "explicit")):
        trial.consumer(name=name, ack_policy=policy, sample_freq="100%")
        trial.main.request(pull(trial, name, {"batch": 2}, 2)[1].reply, "+ACK")
    trial.expect(), trial.quiet()


def refilter(trial, name, first, second, count):
    """What a last_per_subject consumer sends whose filters change after so many messages."""
    fill(trial)
    config = {"deliver_policy": "last_per_subject", "ack_policy": "none"}
    for filters, more in ((first, count), (second, 9)):
        trial.consumer(**config, filter_subjects=filters)
        for subject in "ab" if more == 9 else "":
            trial.publish("s." + subject, "new")
        inbox = trial.main.new_inbox()
        trial.main.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", json.dumps({"batch": more, "expires": 400 * MS}), inbox)
        while more:
            got = trial.main.take(timeout=3)
            if got.headers and got.headers.startswith("NATS/1.0 408"):
                break
            trial.note(got.subject, got.reply.split(".")[5])
            more -= 1


table("new filters of a last_per_subject consumer", [
    ("wider, at the start", ["s.a"], ["s.a", "s.b"], 0), ("wider, under way", ["s.a", "s.c"], ["s.a", "s.b", "s.c"], 1), ("wider, at the end", ["s.b"], ["s.>"], 1),
    ("other ones", ["s.a", "s.c"], ["s.b"], 1), ("fewer", ["s.a", "s.b", "s.c"], ["s.b"], 1),
], refilter)


def left(trial, name="S"):
    state = trial.main.api(f"STREAM.INFO.{name}", {"subjects_filter": ">"})["state"]
    trial.note(name, [state.get(key) for key in ("messages", "first_seq", "last_seq", "subjects")])


def to_interest(trial, name, storage, consumers):
    """consumers: a config, and what it answers to its first messages."""
    config = trial.stream(storage=storage)["config"]
    for subject in "abcabcab":
        trial.publish(f"s.{subject}", "x")
    for at, (more, answers) in enumerate(consumers):
        trial.consumer(name=f"C{at}", **more)
        for answer in answers:
            inbox = trial.main.new_inbox()
            trial.main.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.C{at}", "", inbox)
            reply = trial.main.take().reply
            if answer:
                trial.main.request(reply, answer)
    trial.api("STREAM.UPDATE.S", {**config, "retention": "interest"}, quiet=True)
    left(trial)


ACK = "+ACK"
table("from limits to interest", [
    (f"{name}, {storage}", storage, consumers) for storage in ("file", "memory") for name, consumers in (
        ("a floor and a gap", [({}, [ACK, ACK, None, ACK])]),
        ("the slower one counts", [({}, [ACK] * 5), ({}, [ACK] * 2)]),
        ("what no filter covers stays", [({"filter_subject": "s.a"}, [ACK, ACK]), ({"filter_subject": "s.b"}, [ACK])]),
        ("all acknowledged", [({}, [ACK] * 8)]),
    )
], to_interest)


def roll_up_full(trial, name, storage, how, limits):
    config = {"storage": storage, "allow_rollup_hdrs": True, "discard": "new", "discard_new_per_subject": True, "max_msgs_per_subject": 2, **limits}
    trial.stream(**config)
    trial.publish("s.a", "1", "2"), trial.publish("s.b", "3")
    trial.request("s.a", "4")
    trial.request("s.a", "longer", {"Nats-Rollup": how})
    left(trial)


table("a rollup on a full subject", [
    (f"{name}, {storage}", storage, how, limits) for storage in ("file", "memory") for name, how, limits in (
        ("of it", "sub", {}), ("of all", "all", {}), ("at max_msgs", "sub", {"max_msgs": 3}), ("at max_bytes", "sub", {"max_bytes": 110}),
    )
], roll_up_full)


@scenario()
def a_rollup_on_a_full_subject_in_a_batch_and_from_a_source(trial):
    config = {"allow_rollup_hdrs": True, "discard": "new", "discard_new_per_subject": True, "max_msgs_per_subject": 1}
    trial.stream(allow_atomic=True, **config)
    trial.stream("COPY", sources=[{"name": "S"}], **config)
    watcher = trial.wire()
    for seq, more in enumerate(({}, {"Nats-Rollup": "sub", "Nats-Batch-Id": "b", "Nats-Batch-Sequence": "1", "Nats-Batch-Commit": "1"}), 1):
        trial.request("s.a", "x", more or None)
        trial.until(lambda seq=seq: watcher.api("STREAM.INFO.COPY")["state"]["last_seq"] == seq)
    left(trial), left(trial, "COPY")


def roll_up_unwanted(trial, name, storage, how):
    config = trial.stream(storage=storage, allow_rollup_hdrs=True)["config"]
    trial.publish("s.a", "1", "2"), trial.publish("s.b", "3")
    trial.consumer(filter_subject="s.b")
    trial.api("STREAM.UPDATE.S", {**config, "retention": "interest"}, quiet=True)
    trial.request("s.a", "4", {"Nats-Rollup": how})
    left(trial)
    trial.info("S", "C", "num_pending")


table("a rollup that nobody wants", [(f"{how}, {storage}", storage, how) for storage in ("file", "memory") for how in ("sub", "all")], roll_up_unwanted)
