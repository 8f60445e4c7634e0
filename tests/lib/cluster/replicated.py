"""Clusters whose logs reach back half a megabyte, and what each replica of a stream holds."""

import contextlib
import itertools
import json
import re
from pathlib import Path

from lib.cluster.connections import is_answered, leader_of
from lib.cluster.rig import Cluster
from lib.server import until

IDS = itertools.count()
SHORT_LOG = "checkpoint_bytes: 64KB, segment_bytes: 256KB"


@contextlib.contextmanager
def three(context, store=SHORT_LOG, conf=""):
    """store: more of each jetstream block."""
    cluster = Cluster(context.binary, conf=conf, jetstream=True)
    for member in cluster:
        block = f'jetstream {{ store_dir: "{member.dir}/store", {store} }}\n'
        member.store = lambda block=block: block
        member.routes = [other.route for other in cluster]
    with cluster:
        try:
            cluster.until_whole()
            with cluster["n1"].wire() as wire:
                until(lambda: is_answered(wire), "the catalog has a leader")
            yield cluster
            assert not any("does not fit" in member.log_text() for member in cluster)
        except Exception as error:
            error.add_note("\n".join(f"{m.name}:\n{news(m)}" for m in cluster))
            raise


def news(member):
    lines = [line for line in member.log_text().splitlines() if re.search(r"\w=|FTL|ERR|WRN|^[^[]", line)]
    return "\n".join(lines[-12:])


def fetch(wire, stream, consumer):
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", "1", wire.new_inbox())
    return wire.take(lambda op: (getattr(op, "reply", None) or "").startswith("$JS.ACK"))


def call(wire, subject, body=None):
    """An API call that may be repeated, until a leader answers it."""
    answers = []

    def is_done():
        answers.append(answer := wire.api(subject, body, timeout=3))
        if not answer or "error" not in answer:
            return answer
        # A delete that got no answer in time may have happened.
        return ".DELETE." in subject and None in answers and re.search("not found|no message found", answer["error"]["description"])

    until(is_done, lambda: (subject, answers[-1]))
    return answers[-1]


def lead(member, stream):
    with member.wire() as wire:

        def leads():
            leader = leader_of(wire, stream)
            if leader and leader != member.name:
                body = {"placement": {"preferred": member.name}}
                wire.api(f"STREAM.LEADER.STEPDOWN.{stream}", body, timeout=3)
            return leader == member.name

        until(leads, f"{member.name} leads {stream}")


def create(cluster, name, **config):
    """Three replicas, led by n1."""
    config = {"subjects": [f"{name}.>"], "num_replicas": 3, "allow_direct": True} | config
    with cluster["n1"].wire() as wire:
        call(wire, f"STREAM.CREATE.{name}", {"name": name} | config)
    lead(cluster["n1"], name)


def store_all(wire, messages):
    """messages: (subject, data, headers). Sent again if the leader changes; returns the last ack."""
    named = [(s, data, {"Nats-Msg-Id": f"m{next(IDS)}"} | more) for s, data, more in messages]

    def attempt():
        inbox, ack = wire.new_inbox(), None
        for subject, data, headers in named:
            wire.pub(subject, data, inbox, headers)
        for _ in named:
            reply = wire.take(lambda op: getattr(op, "subject", None) == inbox, timeout=3)
            if not reply or not reply.data or "error" in (ack := json.loads(reply.data)):
                return None
        return ack

    return until(attempt, f"{named[0][0]} is stored")


def publish(wire, subject, data=b"", **headers):
    """headers: Msg_Id="x" is Nats-Msg-Id."""
    named = {"Nats-" + name.replace("_", "-"): value for name, value in headers.items()}
    return store_all(wire, [(subject, data, named)])


def publish_many(wire, messages):
    messages = [(subject, data, {}) for subject, data in messages]
    for at in range(0, len(messages), 200):
        store_all(wire, messages[at : at + 200])


def outrun_logs(cluster):
    """The running servers drop all entries so far. Needs the stream PAD."""
    members = cluster.running()

    def generations():
        return [generation(member) for member in members]

    with members[0].wire() as wire:
        publish_many(wire, [("PAD.x", bytes(30_000))] * 30)
        before = generations()
        until(
            lambda: publish(wire, "PAD.x", bytes(70_000))
            and all(now >= then + 4 for now, then in zip(generations(), before, strict=True)),
            "four more checkpoints",
        )


def generation(member):
    """Of its newest checkpoint."""
    names = (path.name for path in store_of(member).glob("checkpoint.*"))
    return max((int(m[1]) for name in names if (m := re.fullmatch(r"checkpoint\.(\d+)", name))), default=0)


def store_of(member):
    return Path(member.dir, "store", "jetstream")


def messages_of(wire, stream):
    """(headers, data) of each, read where wire is connected if the replica there is whole."""
    found, seq = [], 1
    while True:
        inbox = wire.new_inbox()
        wire.pub(f"$JS.API.DIRECT.GET.{stream}", json.dumps({"seq": seq, "batch": 500}), inbox)
        while True:
            message = wire.take(lambda op, inbox=inbox: getattr(op, "subject", None) == inbox)
            headers = str(message.headers)
            if "NATS/1.0 404" in headers:
                return found
            if "NATS/1.0 204" in headers:
                break
            seq = int(re.search(r"Nats-Sequence: (\d+)", headers)[1]) + 1
            found.append((re.sub(r"Nats-Num-Pending: \d+", "", headers), message.data))


def contents(member, stream):
    """State and messages of that server's own replica, which leads from then on."""
    lead(member, stream)
    with member.wire() as wire:
        state = call(wire, f"STREAM.INFO.{stream}")["state"]
        messages = messages_of(wire, stream)
    assert len(messages) == state["messages"], (len(messages), state)
    return state, messages
