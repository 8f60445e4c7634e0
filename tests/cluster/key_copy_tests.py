"""A key's message removes nothing of others from a stream that takes a copy of it."""

import base64
import itertools

from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.stored_keys import key, log_in, until_level
from lib.server import until
from run import test

ROLLUP = {"Nats-Rollup": "all"}
END_SCHEDULE = {"Nats-Scheduler": "copy.theirs", "Nats-Schedule-Next": "purge"}
SCHEDULE = {"Nats-Schedule": "@at 2100-01-01T00:00:00Z", "Nats-Schedule-Target": "copy.run"}


def create(admin, name, **config):
    ask(admin, f"STREAM.CREATE.{name}", {"name": name, "allow_rollup_hdrs": True} | config)


def subjects(admin, name):
    return set(ask(admin, f"STREAM.INFO.{name}", {"subjects_filter": ">"})["state"].get("subjects", ()))


def data_of(answer):
    return base64.b64decode((answer or {}).get("message", {}).get("data", "")).decode()


def until_copied(admin, name, subject, data):
    ask(admin, f"STREAM.MSG.GET.{name}", {"last_by_subj": subject}, lambda answer: data_of(answer) == data)


def publish(wire, data, headers):
    store(wire, "own.a", data, headers)


def publish_to_named_stream(wire, data, headers):
    store(wire, "own.a", data, headers | {"Nats-Expected-Stream": "OWN"})


def transact(wire, data, headers):
    operation = {"stream": "OWN", "subject": "own.a", "text": data, "headers": {"Nats-Expected-Stream": ""} | headers}
    ask(wire, "HW.TXN", {"ops": [operation]})


WAYS = publish, publish_to_named_stream, transact


def shop_key(cluster):
    until_level(cluster["n1"], 11)
    return key(cluster["n1"], "create shop --stream OWN:rwo --pub own.>")


@test(only_ours=True)
def the_rollup_of_a_key_acts_in_a_mirror_and_in_no_source(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as admin, log_in(cluster["n2"], shop_key(cluster)) as wire:
        create(admin, "OWN", subjects=["own.>"])
        create(admin, "MIRROR", mirror={"name": "OWN"})
        origins = {"NEAR": "OWN", "BEHIND_MIRROR": "MIRROR", "BEHIND_SOURCE": "NEAR"}
        for name, origin in origins.items():
            create(admin, name, subjects=[name], sources=[{"name": origin}])
            store(admin, name, "theirs")
        for way in WAYS:
            store(admin, "own.old", f"before {way.__name__}")
            until_copied(admin, "MIRROR", "own.old", f"before {way.__name__}")
            way(wire, way.__name__, ROLLUP)
            for name in "OWN", "MIRROR":
                until_copied(admin, name, "own.a", way.__name__)
                assert subjects(admin, name) == {"own.a"}, (name, way)
            for name in origins:
                until_copied(admin, name, "own.a", way.__name__)
                assert name in subjects(admin, name), (name, way)

        # A key's rollup of its own subject acts in copies, and so does any rollup of a user.
        store(wire, "own.a", "the only one", {"Nats-Rollup": "sub"})
        until_copied(admin, "NEAR", "own.a", "the only one")
        assert ask(admin, "STREAM.INFO.NEAR", {"subjects_filter": "own.a"})["state"]["subjects"] == {"own.a": 1}
        publish_to_named_stream(admin, "of a user", ROLLUP)
        until_copied(admin, "NEAR", "own.a", "of a user")
        assert subjects(admin, "NEAR") == {"own.a"}


def until_arrived(admin, wire, numbers):
    """COPY has been offered all that the key has written so far. What is published before it listens is lost."""

    def attempt():
        store(wire, "own.end", data := f"end {next(numbers)}")
        sent.append(data)
        last = ask(admin, "STREAM.INFO.COPY")["state"]["last_seq"]
        return data_of(admin.api("STREAM.MSG.GET.COPY", {"seq": last})) in sent

    sent = []
    until(attempt, lambda: ask(admin, "STREAM.LIST"))


@test(only_ours=True)
def no_republish_or_delivery_of_a_keys_message_removes_other_subjects(context):
    republish, numbers = {"src": "own.>", "dest": "copy.>"}, itertools.count()
    routes = {
        "republish": {},
        "mirror": {"mirror": {"name": "OWN"}, "republish": republish},
        "consumer": {},
    }
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as admin, log_in(cluster["n2"], shop_key(cluster)) as wire:
        create(admin, "COPY", subjects=["copy.>", "delivered"], allow_msg_schedules=True)
        store(admin, "copy.theirs", "theirs", SCHEDULE)
        for route, between in routes.items():
            create(admin, "OWN", subjects=["own.>"], allow_msg_schedules=True, **{"republish": republish} if route == "republish" else {})
            if between:
                create(admin, "BETWEEN", **between)
            if route == "consumer":
                config = {"durable_name": "c", "deliver_subject": "delivered", "ack_policy": "none"}
                ask(admin, "CONSUMER.CREATE.OWN.c", {"stream_name": "OWN", "config": config})
            until_arrived(admin, wire, numbers)
            for way, headers in itertools.product(WAYS, (END_SCHEDULE, ROLLUP)):
                way(wire, f"message {next(numbers)}", headers)
                until_arrived(admin, wire, numbers)
                assert "copy.theirs" in subjects(admin, "COPY"), (route, way, headers)
            for name in "BETWEEN", "OWN":
                ask(admin, f"STREAM.DELETE.{name}", wanted=lambda answer: answer.get("error", {}).get("err_code") in (None, 10059))


def fire(admin, wire, way, data):
    way(wire, data, {"Nats-Schedule": "@at 2001-01-01T00:00:00Z", "Nats-Schedule-Target": "own.run"})
    until_copied(admin, "OWN", "own.run", data)


@test(only_ours=True)
def the_message_that_a_keys_schedule_fires_ends_no_schedule_of_another_stream(context):
    numbers, their_schedule = itertools.count(), SCHEDULE | {"Nats-Expected-Stream": "COPY"}
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as admin, log_in(cluster["n2"], shop_key(cluster)) as wire:
        # The transform gives a schedule of COPY the subject that the key's schedule has in OWN.
        create(admin, "COPY", subjects=["copy.>", "theirs"], allow_msg_schedules=True, subject_transform={"src": "theirs", "dest": "own.a"})
        create(admin, "OWN", subjects=["own.>"], allow_msg_schedules=True, republish={"src": "own.>", "dest": "copy.>"})
        store(admin, "theirs", "theirs", their_schedule)
        until_arrived(admin, wire, numbers)
        for way in WAYS:
            fire(admin, wire, way, f"message {next(numbers)}")
            until_arrived(admin, wire, numbers)
            until(lambda: "own.a" not in subjects(admin, "OWN"), "the schedule to end in its own stream")
            assert "own.a" in subjects(admin, "COPY"), way

        # The message of a user's schedule has the same headers as in nats-server.
        fire(admin, admin, publish, "of a user")
        last = ask(admin, "STREAM.MSG.GET.OWN", {"last_by_subj": "own.run"})["message"]
        assert b"Nats-Expected-Stream" not in base64.b64decode(last["hdrs"])


@test(only_ours=True)
def no_transform_makes_the_rollup_of_one_subject_cover_others(context):
    split = {"src": "own.*", "dest": "copy.{{split(1,-)}}"}
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as admin, log_in(cluster["n2"], shop_key(cluster)) as wire:
        create(admin, "OWN", subjects=["own.>"])
        create(admin, "COPY", subjects=["copy.>"], sources=[{"name": "OWN", "subject_transforms": [split]}])
        store(admin, "copy.a.theirs", "theirs")
        store(wire, "own.a-*", "pattern", {"Nats-Rollup": "sub"})
        store(wire, "own.a-end", "end")
        until_copied(admin, "COPY", "copy.a.end", "end")
        assert subjects(admin, "COPY") == {"copy.a.theirs", "own.a-*", "copy.a.end"}
