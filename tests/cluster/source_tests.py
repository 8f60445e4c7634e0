"""Mirrors, sources and leafnodes within, into and out of clusters, while leaders change."""

import contextlib
import hashlib
import itertools
import json
import re
import string

from lib.cluster.replicas import lead_from
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster, hold_port, store
from lib.cluster.streams import fill, make, until_copied
from lib.server import Server, until
from lib.wire import Wire
from run import Skip, test


def leader(wire, stream):
    info = ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info: "leader_since" in info.get("cluster", {}))
    return info["cluster"]["leader"]


@test(only_ours=True)
def mirrors_and_sources_follow_through_leader_changes(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            make(wire, "S", subjects=["s"])
            make(wire, "M", mirror={"name": "S"})
            make(wire, "ALL", sources=[{"name": "S"}])
            make(wire, "Q", subjects=["q"], retention="workqueue")
            make(wire, "DRAIN", sources=[{"name": "Q"}])
            for at, stream in enumerate(("M", "ALL", "DRAIN", "Q", "S")):
                fill(wire, "s", at * 10, at * 10 + 10), fill(wire, "q", at * 10, at * 10 + 10)
                ask(wire, f"STREAM.LEADER.STEPDOWN.{stream}")
            cluster[leader(wire, "S")].kill()
        with cluster.running()[0].wire() as wire:
            fill(wire, "s", 50, 60), fill(wire, "q", 50, 60)
            for stream in ("M", "ALL", "DRAIN"):
                until_copied(wire, stream, 60)
            ask(wire, "STREAM.INFO.Q", wanted=lambda info: info.get("state", {}).get("messages") == 0)


@test(only_ours=True)
def a_source_goes_on_under_a_leader_that_once_saw_its_origin_made_anew(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "S", subjects=["s"])
        make(wire, "ALL", sources=[{"name": "S"}])
        lead_from(wire, "ALL", "n1")
        fill(wire, "s", 0, 1), until_copied(wire, "ALL", 1)
        ask(wire, "STREAM.DELETE.S")
        make(wire, "S", subjects=["s"])
        ask(wire, "STREAM.INFO.ALL", wanted=lambda info: "seq" not in info.get("sources", [{"seq": 1}])[0])
        lead_from(wire, "ALL", "n2")
        fill(wire, "s", 1, 2), until_copied(wire, "ALL", 2)
        ask(wire, "STREAM.PURGE.S")
        lead_from(wire, "ALL", "n1")
        fill(wire, "s", 2, 3), until_copied(wire, "ALL", 3)


@test()
def a_direct_mirror_answers_while_the_server_of_its_origin_is_down(context):
    def get(wire):
        answer = wire.request("$JS.API.DIRECT.GET.S.s", timeout=1)
        return answer and answer.data

    with healthy_cluster(context.binary) as cluster:
        with cluster["n2"].wire() as near, cluster["n3"].wire() as far:
            make(near, "S", 1, subjects=["s"], allow_direct=True, placement={"tags": ["on:n1"]})
            make(near, "M", 1, mirror={"name": "S"}, mirror_direct=True, placement={"tags": ["on:n2"]})
            fill(near, "s", 0, 3), until_copied(near, "M", 3)
            assert until(lambda: get(far), "an answer") == b"2"
            cluster["n1"].kill()
            for wire in (near, far):
                assert until(lambda wire=wire: get(wire), "an answer of the mirror") == b"2"


@test()
def a_direct_mirror_shares_the_gets_of_a_follower_beside_it(context):
    def answering(wire, name):
        return {re.search(r"Nats-Stream: (\w+)", wire.request(f"$JS.API.DIRECT.GET.{name}.{name}").headers)[1] for _ in range(4)}

    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        for name in "ST":  # the homes of two streams are not both that of their account
            make(wire, name, 3, subjects=[name], allow_direct=True)
            lead_from(wire, name, "n1")
            fill(wire, name, 0, 1)
        for name in "ST":
            make(wire, "M" + name, 1, mirror={"name": name}, mirror_direct=True, placement={"tags": ["on:n2"]})
            until_copied(wire, "M" + name, 1)
            until(lambda name=name: answering(wire, name) == {name, "M" + name}, f"the mirror of {name} answers too")


@contextlib.contextmanager
def joined(context, *, cluster_is_hub):
    """Our cluster, domain "three", and one genuine server, domain "one", joined by leafnodes."""
    if "genuine" not in context.binaries:
        raise Skip("no genuine server")
    held = [hold_port() for _ in range(3 if cluster_is_hub else 1)]
    ports = [each.getsockname()[1] for each in held]
    urls = json.dumps([f"nats://a:a@127.0.0.1:{port}" for port in ports])
    leaf = f"leafnodes {{ remotes: [{{urls: {urls}, account: A}}] }}\n"
    hubs = [f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n' for port in ports]
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, domain="three")
    for at, member in enumerate(cluster):
        member.more += hubs[at] if cluster_is_hub else leaf
    conf = ACCOUNTS + (leaf if cluster_is_hub else hubs[0])
    with cluster, Server(context.binaries["genuine"], conf, jetstream="domain: one\n", monitor=True) as one:
        cluster.until_healthy()
        until(lambda: one.get("/leafz")["leafnodes"] == (1 if cluster_is_hub else 3))
        yield cluster, Wire(one.port)


def replies(wire, subject, data=""):
    """All answers to one request: a further one would come before those of three later requests."""
    inbox = wire.new_inbox()
    wire.pub(subject, data, inbox)
    first = wire.take(lambda op: getattr(op, "subject", "") == inbox)
    for _ in range(3):
        wire.request("$JS.three.API.INFO")
    return [json.loads(op.data) for op in (first, *wire.pending) if getattr(op, "subject", "") == inbox]


def copy_both_ways(cluster, far):
    with cluster["n1"].wire() as near:
        make(near, "IN", subjects=["in"])
        make(near, "KV_B", subjects=["$KV.B.>"])
        make(far, "OUT", 1, subjects=["out"])
        make(near, "OUT_COPY", mirror={"name": "OUT", "external": {"api": "$JS.one.API"}})
        make(far, "IN_COPY", 1, mirror={"name": "IN", "external": {"api": "$JS.three.API"}})
        fill(far, "in", 0, 10), fill(near, "out", 0, 10)
        until_copied(near, "OUT_COPY", 10), until_copied(far, "IN_COPY", 10)
        assert len(replies(far, "$JS.three.API.STREAM.INFO.IN")) == 1
        assert [ack["seq"] for ack in replies(far, "$JS.three.API.$KV.B.key", "x")] == [1]
        assert [ack["seq"] for ack in replies(far, "in", "10")] == [11]
        ask(near, "STREAM.LEADER.STEPDOWN.OUT_COPY")
        cluster[leader(near, "IN")].kill()
    with cluster.running()[0].wire() as near:
        fill(far, "in", 11, 20), fill(near, "out", 10, 20)
        until_copied(near, "OUT_COPY", 20), until_copied(far, "IN_COPY", 20)


@test(only_ours=True)
def streams_are_mirrored_between_a_cluster_and_its_leafnode(context):
    with joined(context, cluster_is_hub=True) as (cluster, far):
        copy_both_ways(cluster, far)


@test(only_ours=True)
def streams_are_mirrored_between_a_cluster_and_its_hub(context):
    with joined(context, cluster_is_hub=False) as (cluster, far):
        copy_both_ways(cluster, far)


@test()
def a_listener_on_another_server_does_not_double_requests(context):
    with (
        healthy_cluster(context.binary, domain="three") as cluster,
        cluster["n1"].wire() as wire,
        cluster["n2"].wire() as listener,
    ):
        make(wire, "KV_B", subjects=["$KV.B.>"])
        listener.sub(">")
        until(lambda: wire.pub("hello") or listener.take(lambda op: getattr(op, "subject", "") == "hello", 0.1))
        assert len(replies(wire, "$JS.API.STREAM.INFO.KV_B")) == 1
        assert [ack["seq"] for ack in replies(wire, "$JS.three.API.$KV.B.key", "x")] == [1]


@test()
def copies_of_a_work_queue_count_against_no_limit_of_its_consumers(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "Q", subjects=["q"], retention="workqueue", max_consumers=1)
        make(wire, "M", mirror={"name": "Q"})
        make(wire, "S", sources=[{"name": "Q"}])
        ask(wire, "CONSUMER.NAMES.Q", wanted=lambda names: names.get("total") == 2)
        config = {"durable_name": "C", "ack_policy": "explicit"}
        ask(wire, "CONSUMER.CREATE.Q.C", {"stream_name": "Q", "config": config})
        config["durable_name"] = "D"
        assert wire.api("CONSUMER.CREATE.Q.D", {"stream_name": "Q", "config": config})["error"]["err_code"] == 10026


@test(only_ours=True)
def a_mirror_follows_a_named_consumer_that_always_has_messages(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "S", subjects=["s"])
        config = {"durable_name": "C", "deliver_subject": "to", "ack_policy": "flow_control", "idle_heartbeat": 10**9}
        ask(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": config})
        fill(wire, "s", 0, 1)
        make(wire, "M", mirror={"name": "S", "consumer": {"name": "C", "deliver_subject": "to"}})
        numbers = itertools.count(1)
        until(lambda: store(wire, "s", str(next(numbers))) and ask(wire, "STREAM.INFO.M")["state"]["messages"])
        until_copied(wire, "M", next(numbers))


@test(only_ours=True)
def a_source_that_changes_to_a_named_consumer_deletes_its_own(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "Q", subjects=["q"], retention="workqueue")
        make(wire, "S", sources=[{"name": "Q"}])
        fill(wire, "q", 0, 3), until_copied(wire, "S", 3)
        ask(wire, "STREAM.INFO.Q", wanted=lambda info: info.get("state", {}).get("messages") == 0)
        config = {"durable_name": "C", "deliver_subject": "to", "ack_policy": "flow_control"}
        ask(wire, "CONSUMER.CREATE.Q.C", {"stream_name": "Q", "config": config})
        source = {"name": "Q", "consumer": {"name": "C", "deliver_subject": "to"}}
        ask(wire, "STREAM.UPDATE.S", {"name": "S", "num_replicas": 3, "sources": [source]})
        ask(wire, "CONSUMER.NAMES.Q", wanted=lambda names: names.get("consumers") == ["C"])
        fill(wire, "q", 3, 6), until_copied(wire, "S", 6)
        ask(wire, "STREAM.INFO.Q", wanted=lambda info: info.get("state", {}).get("messages") == 0)


@test()
def a_mirror_shows_that_its_answers_do_not_reach_the_origin(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        wire.sub("far.API.>")
        mirror = {"name": "O", "external": {"api": "far.API", "deliver": "near"}}
        make(wire, "M", 1, mirror=mirror, placement={"tags": ["on:n1"]})
        deliver = []

        def error_after(lines):
            """This client plays the origin, and sends a heartbeat."""
            while create := wire.take(lambda op: "CONSUMER.CREATE" in getattr(op, "subject", ""), 0.01):
                config = json.loads(create.data)["config"]
                wire.pub(create.reply, json.dumps({"name": config["name"], "config": config}))
                deliver[:] = [config["deliver_subject"]]
            for subject in deliver:
                wire.pub(subject, headers=f"NATS/1.0 100 Idle Heartbeat\r\n{lines}\r\n")
            return ask(wire, "STREAM.INFO.M")["mirror"].get("error", {}).get("err_code")

        until(lambda: error_after("Nats-Consumer-Stalled: $JS.FC.O.C.abcd\r\n") == 10228, "the stall is shown")
        until(lambda: error_after("") is None, "its end is shown")


def short_hash(text):
    digits = string.digits + string.ascii_uppercase + string.ascii_lowercase
    return "".join(digits[byte % 62] for byte in hashlib.sha256(text.encode()).digest()[:8])


@test()
def consumers_under_former_names_of_a_copy_keep_no_messages(context):
    """As after a takeover or an upgrade. That the genuine servers pass shows that these are their names."""
    former = {
        "ONE": ["JS_SRC_" + short_hash(short_hash("S A three")), "JS_MIRROR_" + short_hash("M A three")],
        "TWO": ["JS_SRC_" + short_hash(short_hash("S A three") + f" TWO TWO.{part} >") for part in "ab"],
    }
    if context.is_ours:
        former["ONE"] += ["JS_SRC_" + short_hash("S A ONE > >"), "JS_MIRROR_" + short_hash("M A")]
    with healthy_cluster(context.binary, domain="three") as cluster, cluster["n1"].wire() as wire:
        for origin, names in former.items():
            make(wire, origin, subjects=[f"{origin}.*"], retention="interest")
            for name in names:
                config = {"name": name, "deliver_subject": name, "ack_policy": "none", "flow_control": True}
                config |= {"idle_heartbeat": 10**9, "direct": True, "sourcing": True}
                ask(wire, f"CONSUMER.CREATE.{origin}", {"stream_name": origin, "config": config})
        store(wire, "ONE.a", "0"), store(wire, "TWO.a", "1"), store(wire, "TWO.b", "2")
        make(wire, "M", mirror={"name": "ONE"})
        make(wire, "S", sources=[{"name": "ONE"}] + [{"name": "TWO", "filter_subject": f"TWO.{part}"} for part in "ab"])
        for stream, count in (("S", 3), ("M", 1), ("ONE", 0), ("TWO", 0)):
            ask(wire, f"STREAM.INFO.{stream}", wanted=lambda info, n=count: info.get("state", {}).get("messages") == n)
        for origin in former:
            ask(wire, f"CONSUMER.NAMES.{origin}", wanted=lambda names: names.get("total") == 2)
        assert former["ONE"][1] in ask(wire, "CONSUMER.NAMES.ONE")["consumers"], "the name has the domain"
