"""`holdwater move`: streams come over from genuine servers while clients work."""

import base64
import contextlib
import itertools
import json
import os
import signal
import ssl
import subprocess
import tempfile
import threading
import types
from concurrent.futures import ThreadPoolExecutor

from lib.certs import Certs
from lib.cluster.commands import command, everything, genuine, leafnodes, make, move, until_pulls_arrive
from lib.cluster.read_replicas import until_current
from lib.cluster.regions import SuperCluster
from lib.cluster.replicated import publish_many
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster, hold_port, store
from lib.line import Line
from lib.server import Server, until
from lib.wire import Wire
from run import Skip, test


def make_consumer(wire, stream, name="C", **config):
    config = {"durable_name": name, "ack_policy": "explicit", **config}
    return ask(wire, f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


def pull(wire, stream, name="C"):
    """The next message, acknowledged."""
    sid = wire.sub(inbox := "pull" + wire.new_inbox())
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", "1", inbox)
    message = wire.take(lambda op: getattr(op, "sid", None) == sid)
    wire.request(message.reply, "+ACK")
    return int(message.data)


def until_reached(server):
    with Wire(server.port) as wire:
        until(lambda: (answer := wire.request("$JS.old.API.INFO", timeout=1)) and answer.data)


@contextlib.contextmanager
def two_servers(context, old_binary=None):
    with hold_port() as held:
        hub, leaf = leafnodes(held.getsockname()[1])
        with (
            Server(old_binary or genuine(context), ACCOUNTS + hub, jetstream="domain: old\n") as old,
            Server(context.binary, ACCOUNTS + leaf, jetstream="domain: new\n") as new,
        ):
            until_reached(new)
            yield old, new, Wire(old.port), Wire(new.port)


def old_cluster(context):
    """Not started; and the block of a leafnode of it."""
    old = Cluster(genuine(context), jetstream=True, conf=ACCOUNTS, domain="old", name="OLD")
    for member in old:
        member.held.append(port := hold_port())
        hub, leaf = leafnodes(port.getsockname()[1])
        member.routes, member.more = [other.route for other in old], member.more + hub
    return old, leaf


@test(only_ours=True)
def consumers_of_a_cluster_without_an_ack_go_on_where_they_began(context):
    policies = {"NEW": "new", "LAST": "last", "WIDENED_NEW": "new", "WIDENED_LAST": "last"}
    old, leaf = old_cluster(context)
    with old, Server(context.binary, ACCOUNTS + leaf, jetstream="domain: new\n") as new:
        old.until_healthy()
        until_reached(new)
        there, here = old["n1"].wire(), Wire(new.port)
        for stream, storage in (("MIRRORED", "memory"), ("RESTORED", "file")):
            config = {"subjects": [f"{stream}.*"], "num_replicas": 3, "storage": storage}
            make(there, stream, **config)
            narrow = {"filter_subject": f"{stream}.1", "ack_wait": 3600 * 10**9}
            for at in range(30):
                if at == 20:
                    for name, policy in policies.items():
                        make_consumer(there, stream, name, deliver_policy=policy, **narrow)
                store(there, f"{stream}.{at % 2}", str(at))
            for name, policy in policies.items():
                until_pulls_arrive(there, stream, name)
                there.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", "3", there.new_inbox())
                ask(there, f"CONSUMER.INFO.{stream}.{name}", wanted=lambda info: info.get("num_ack_pending") == 3)
                if name.startswith("WIDENED"):
                    make_consumer(there, stream, name, deliver_policy=policy, **narrow | {"filter_subject": f"{stream}.*"})
            ask(there, f"STREAM.UPDATE.{stream}", {"name": stream, "max_consumers": 1, **config})
        said = move(context, old["n1"], new, "--all", "--replicas", "1")
        assert "by mirror" in said and "by snapshot" in said, said
        for stream in ("MIRRORED", "RESTORED"):
            firsts = [pull(here, stream, name) for name in policies]
            assert firsts == [21, 19, 20, 0], (stream, firsts)
            assert ask(here, f"STREAM.INFO.{stream}")["config"]["max_consumers"] == 1


@test(only_ours=True)
def a_cluster_is_moved_while_its_clients_publish(context):
    old, leaf = old_cluster(context)
    is_over = threading.Event()

    def publish(subject):
        with old["n2"].wire() as wire:
            for at in itertools.count(5):
                was_over = is_over.wait(0.02)
                assert store(wire, subject, str(at))["seq"] == at + 1
                if was_over:
                    return at + 1

    with old, healthy_cluster(context.binary, conf=leaf, domain="new") as new, ThreadPoolExecutor() as pool:
        old.until_healthy()
        for member in new:
            until_reached(member)
        there, here = old["n1"].wire(), new["n1"].wire()
        for stream, retention in (("LOG", "limits"), ("JOBS", "workqueue")):
            make(there, stream, 5, num_replicas=3, retention=retention)
            make_consumer(there, stream, num_replicas=3)
            until_pulls_arrive(there, stream)
            assert [pull(there, stream), pull(there, stream)] == [0, 1]
        counts = {stream: pool.submit(publish, stream.lower()) for stream in ("LOG", "JOBS")}
        try:
            said = move(context, old["n1"], new["n1"], "--all", "--mirror-above", "0")
        finally:
            is_over.set()
        assert "by mirror" in said and "by snapshot" in said and "differs" not in said, said
        for stream, count in counts.items():
            expected = list(range(2, count.result()))
            stored = everything(here, stream)[2][2:]
            assert [int(base64.b64decode(message["data"])) for message in stored] == expected
            assert pull(here, stream) == 2
            assert len(ask(here, f"STREAM.INFO.{stream}")["cluster"]["replicas"]) == 2
            assert store(here, stream.lower(), "4")["duplicate"]


def publish_without_id(wire, subject):
    """An id would hide a second copy. Returns the number of attempts."""
    answers = []

    def attempt():
        answers.append(answer := wire.request(subject, "x", timeout=6))
        return answer and answer.data and b'"error"' not in answer.data

    until(attempt, f"an acknowledgement on {subject}")
    return len(answers)


@test(only_ours=True)
def a_super_cluster_is_moved_region_by_region_and_stores_each_publish_once(context):
    before = types.SimpleNamespace(binary=genuine(context), is_ours=False)
    old = SuperCluster(before, {"a": 2, "b": 2}, jetstream=True, domain="old")
    new = SuperCluster(context, {"east": 2, "west": 2}, jetstream=True, domain="new")
    for member in old["a"]:
        member.held.append(port := hold_port())
        hub, leaf = leafnodes(port.getsockname()[1])
        member.more += hub
    for member in new:
        member.more += leaf.replace("account: A", "account: A, cluster_name: new")
    with old, new:
        old.until_healthy(), new.until_healthy()
        for member in new:
            until_reached(member)
        wires = {region: side[region][0].wire() for side, pair in ((old, "ab"), (new, ("east", "west"))) for region in pair}
        make(wires["a"], "NEAR", 1, num_replicas=2, metadata={"holdwater.read_replicas": "b, c"})
        make(wires["b"], "PINNED", 1, num_replicas=2, placement={"cluster": "b"})
        make(wires["b"], "FREE", 1, num_replicas=2, storage="memory")
        words = (context, old["a"][0], new["east"][0], "--all")
        assert "PINNED: without --clusters it loses its placement in cluster b" in move(*words, "--dry-run")
        assert move(*words, "--dry-run", "--clusters", "a=east", code=1).count('does not name its cluster "b"') == 2
        for mistake in ("", "a", "a=", "=east", "a=east,a=west"):
            move(*words, "--clusters", mistake, code=2)
        said = move(*words, "--clusters", "a=east,b=west")
        assert "NEAR: it loses its read replica in cluster c" in said, said
        assert until_current(wires["east"], "NEAR").startswith("west")
        assert "by mirror" in said and "by snapshot" in said, said
        for stream, region in (("NEAR", "east"), ("PINNED", "west"), ("FREE", "west")):
            assert f"{stream}: moved to cluster {region};" in said, said
            sent = sum(publish_without_id(wire, stream.lower()) for wire in wires.values() for _ in range(3))
            info = ask(wires["east"], f"STREAM.INFO.{stream}")
            assert info["cluster"]["name"] == region and 13 <= info["state"]["messages"] <= 1 + sent, (sent, info)
            assert info["config"].get("placement", {}).get("cluster") == ("west" if stream == "PINNED" else None)


@test(only_ours=True)
def every_kind_of_stream_is_moved_as_it_is(context):
    with two_servers(context) as (old, new, there, here):
        make(there, "EMPTY", first_seq=3)
        make(there, "MEMORY", 3, storage="memory", deny_delete=True, deny_purge=True, allow_atomic=True)
        make(there, "KEPT", 3, republish={"src": "kept", "dest": "again"}, metadata={"owner": 'Zoë "Z"'})
        make(there, "A_MIRROR", subjects=[], mirror={"name": "KEPT"})
        make(there, "A_SUM", sources=[{"name": "KEPT"}])
        make(there, "COUNTER", allow_msg_counter=True)
        there.request("counter", headers={"Nats-Incr": "+5"})
        make(there, "SEALED", 2)
        ask(there, "STREAM.UPDATE.SEALED", {"name": "SEALED", "subjects": ["sealed"], "sealed": True})
        make_consumer(there, "KEPT", "RESTS", pause_until="2100-01-01T00:00:00Z")
        consumer = make_consumer(there, "KEPT", deliver_policy="new")["config"]
        store(there, "kept", "3")

        def until_derived(wire, count):
            for name in ("A_MIRROR", "A_SUM"):
                ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: info["state"]["messages"] == count)

        until_derived(there, 4)
        before = {name: everything(there, name) for name in ask(there, "STREAM.NAMES")["streams"]}
        assert "KEPT: 4 messages" in move(context, old, new, "--all", "--dry-run")
        assert ask(here, "INFO")["streams"] == 0
        move(context, old, new, "--all", "--mirror-above", "1")
        for name, was in before.items():
            assert everything(here, name) == was, (everything(here, name), was)
            assert everything(there, name)[1:] == was[1:]
        assert ask(here, "CONSUMER.INFO.KEPT.C")["config"] == consumer
        assert pull(here, "KEPT") == 3 and ask(here, "CONSUMER.INFO.KEPT.RESTS")["paused"]
        assert store(there, "kept", "4")["domain"] == "new"
        until_derived(here, 5)
        assert move(context, old, new, "--all").count("was moved before") == len(before)


def touch(wire, stream, **body):
    return wire.api(f"HW.TOUCH.{stream}", {"subject": stream.lower(), **body})


@test(only_ours=True)
def touches_and_leases_are_moved(context):
    with two_servers(context, context.binary) as (old, new, there, here):
        for stream in ("PLAIN", "TOUCHED", "LEASED"):
            make(there, stream, allow_msg_ttl=True, storage="memory" if stream == "LEASED" else "file")
            store(there, stream.lower(), "x", {"HW-Lease" if stream == "LEASED" else "Nats-TTL": "1h"})
        expires = touch(there, "TOUCHED", ttl="100h")["expires"]
        said = move(context, old, new, "--all", "--mirror-above", "0")
        assert said.count("by mirror") == 1 and "PLAIN: 1 messages" in said.split("by mirror")[0].splitlines()[-1], said
        assert expires in json.dumps(ask(here, "HW.KEYS.TOUCHED", {"expiry": True}))
        for stream in ("TOUCHED", "LEASED"):  # the new side would not learn of it
            assert touch(there, stream, ttl="5h")["error"]["err_code"] == 10109
        assert touch(here, "LEASED", seq=1, ttl="1s")["success"]
        ask(here, "STREAM.INFO.LEASED", wanted=lambda info: info["state"]["last_seq"] == 2)


@test(only_ours=True)
def a_touch_while_the_mirror_copies_is_moved(context):
    with two_servers(context, context.binary) as (old, new, there, here):
        make(there, "S", 1, allow_msg_ttl=True)
        make_consumer(there, "S")
        there.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", there.new_inbox())  # the move waits for its ack
        there.sub(paused := "$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.C")
        there.flush()
        with ThreadPoolExecutor() as pool:
            said = pool.submit(move, context, old, new, "S", "--mirror-above", "0")
            there.take(lambda op: getattr(op, "subject", "") == paused)
            answer = touch(there, "S", ttl="100h")
        assert "by mirror" in said.result()
        if "error" not in answer:  # else the fence came first
            assert answer["expires"] in json.dumps(ask(here, "HW.KEYS.S", {"expiry": True}))


def leave_a_mirror(context, old, new, there, here, count):
    """Kills a move of S that has made its mirror."""
    make_consumer(there, "S")
    there.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", "1", there.new_inbox())  # the move waits for its ack
    there.sub(paused := "$JS.EVENT.ADVISORY.CONSUMER.PAUSE.S.C")
    there.flush()
    with subprocess.Popen(command(context, old, new, "S", "--mirror-above", "0"), stdout=subprocess.DEVNULL) as first:
        there.take(lambda op: getattr(op, "subject", "") == paused)
        first.send_signal(signal.SIGKILL)
    if "mirror" not in ask(here, "STREAM.INFO.S", wanted=lambda info: info["state"]["messages"] == count):
        raise Skip("the move was over before the kill")


@test(only_ours=True)
def a_move_that_was_killed_goes_on_and_repeats_deletes(context):
    with two_servers(context) as (old, new, there, here):
        make(there, "S", 10)
        leave_a_mirror(context, old, new, there, here, 10)
        ask(there, "STREAM.PURGE.S", {"seq": 3})
        ask(there, "STREAM.MSG.DELETE.S", {"seq": 6})
        assert "snapshot" not in move(context, old, new, "S", "--mirror-above", "0")
        assert everything(here, "S")[1:] == everything(there, "S")[1:]
        assert pull(here, "S") == 2


@test(only_ours=True)
def a_mirror_with_as_many_other_messages_is_not_taken_for_equal(context):
    with two_servers(context) as (old, new, there, here):
        make(there, "S", subjects=["a", "b"], max_msgs_per_subject=2)
        for at, subject in enumerate("abb"):
            store(there, subject, str(at))
        leave_a_mirror(context, old, new, there, here, 3)
        ask(there, "STREAM.MSG.DELETE.S", {"seq": 3})
        store(there, "b", "3")  # the mirror drops 2 for it, the old stream does not
        ask(here, "STREAM.INFO.S", wanted=lambda info: info["state"]["last_seq"] == 4)
        move(context, old, new, "S", "--mirror-above", "0")
        assert everything(here, "S")[1:] == everything(there, "S")[1:]


@test(only_ours=True)
def a_move_that_fails_leaves_both_sides_as_they_were(context):
    with Server(genuine(context)) as old, Server(context.binary) as new:
        there, here = Wire(old.port), Wire(new.port)
        make(there, "S", 2), make(there, "TAKEN", 1), make_consumer(there, "S")
        make(here, "TAKEN", subjects=["s"])
        before = everything(there, "S"), everything(here, "TAKEN")
        said = move(context, old, new, "S", "TAKEN", "NONE", code=1)
        for text in ("subjects overlap", "serves it as before", "another stream has that name", "stream not found"):
            assert text in said, said
        assert (everything(there, "S"), everything(here, "TAKEN")) == before
        assert ask(here, "STREAM.NAMES")["streams"] == ["TAKEN"]
        assert pull(there, "S") == 0 and json.loads(there.request("s", "2").data)["seq"] == 3
        assert "another stream has that name" in move(context, old, old, "S", code=1)
        make(there, "JOBS", 1, retention="workqueue"), make(there, "COPY", sources=[{"name": "JOBS"}])
        ask(there, "STREAM.INFO.COPY", wanted=lambda info: info["state"]["messages"])
        assert "feeds a mirror or source" in move(context, old, new, "JOBS", code=1)
        assert "either --all or" in move(context, old, new, code=2)
        assert "--replicas takes" in move(context, old, new, "S", "--replicas", "7", code=2)
        new.stop()
        assert "new side: cannot connect" in move(context, old, new, "S", code=2)


@test(only_ours=True)
def a_move_uses_tls_and_checks_both_servers(context):
    def wire(server, certs):
        tls = ssl.create_default_context(cafile=certs["ca.pem"])
        tls.load_cert_chain(certs["user.pem"], certs["user.key"])
        return Wire(server.port, tls=tls)

    def files(side, certs, authority=None):
        return (f"--{side}-tlsca", (authority or certs)["ca.pem"],
                f"--{side}-tlscert", certs["user.pem"], f"--{side}-tlskey", certs["user.key"])

    def conf(certs, name="server"):
        return f"tls {{ {certs.block(name, 'verify: true, timeout: 60')} }}\n"

    with tempfile.TemporaryDirectory() as folder:
        theirs, ours = (Certs(f"{folder}/{side}").make("server").make("user") for side in "ab")
        ours.make("other", names="DNS:other.invalid")
        with (
            Server(genuine(context), conf(theirs)) as old,
            Server(context.binary, conf(ours)) as new,
            Server(context.binary, conf(ours, "other")) as misnamed,
        ):
            there, here = wire(old, theirs), wire(new, ours)
            make(there, "S", 3), make_consumer(there, "S")
            source, target = files("from", theirs), files("to", ours)
            for side, server, words in (
                ("old", new, (*files("from", theirs, ours), *target)),
                ("new", new, source),
                ("new", new, (*source, *target[:2])),
                ("new", new, (*source, *target[2:])),
                ("new", misnamed, (*source, *target)),
            ):
                assert f"{side} side: cannot connect" in move(context, old, server, "S", *words, code=2), words
            move(context, old, new, "S", *source, *target)
            assert everything(here, "S")[1:] == everything(there, "S")[1:] and pull(here, "S") == 0


@test(only_ours=True)
def a_consumer_of_the_last_per_subject_keeps_its_backlog(context):
    with two_servers(context) as (old, new, there, here):
        make(there, "S", 2)
        make_consumer(there, "S", deliver_policy="last_per_subject", filter_subject="s")
        assert pull(there, "S") == 1
        store(there, "s", "2"), store(there, "s", "3")
        move(context, old, new, "S", "--mirror-above", "0")
        assert pull(here, "S") == 2


@test(only_ours=True)
def no_name_is_missed_when_others_go_between_two_pages(context):
    names = [f"S{at:02}" for at in range(40)]
    gone = [1, 9]  # so many of the first names after a page

    def answer(request):
        if not request.subject.endswith(".NAMES"):
            return {} if request.subject == "$JS.API.INFO" else {"error": {"err_code": 10059}}
        offset = json.loads(request.data)["offset"]
        page = {"total": len(names), "streams": names[offset : offset + 10]}
        del names[: gone.pop(0) if gone else 0]
        return page

    with Server(context.binary, jetstream=False) as old, Server(context.binary) as new, Wire(old.port) as mock:
        mock.sub("$JS.API.>")
        mock.flush()
        with ThreadPoolExecutor() as pool:
            said = pool.submit(move, context, old, new, "--all", "--dry-run", code=1)
            while not said.done():
                if request := mock.take(lambda op: getattr(op, "reply", None), timeout=0.1):
                    mock.pub(request.reply, json.dumps(answer(request)))
    assert [name for name in names if said.result().count(f"{name}: failed") != 1] == []


@test(only_ours=True)
def a_snapshot_of_many_chunks_goes_to_a_distant_server(context):
    with two_servers(context) as (old, new, there, here), Line(delay_s=0.05) as line:
        make(there, "S", retention="workqueue")
        publish_many(there, [("s", os.urandom(100_000)) for _ in range(120)])
        wanted = everything(there, "S")
        move(context, old, types.SimpleNamespace(url=f"nats://127.0.0.1:{line.to(new.port)}"), "S")
        assert everything(here, "S") == wanted


@test(only_ours=True)
def a_move_does_not_succeed_without_what_a_snapshot_leaves_out(context):
    with Server(genuine(context)) as old, Server(context.binary) as new:
        with Wire(old.port) as there:
            make(there, "ROTTEN", 1, retention="workqueue", max_age=86400 * 10**9)
            store(there, "rotten", "to be damaged"), store(there, "rotten", "last")
        old.stop()
        with open(f"{old.dir}/store/jetstream/$G/streams/ROTTEN/msgs/1.blk", "r+b") as file:
            file.seek(file.read().index(b"to be damaged"))
            file.write(b"X")
        old.start()
        assert "serves it as before" in move(context, old, new, "ROTTEN", code=1)


@test(only_ours=True)
def a_consumer_that_the_snapshot_lacks_is_moved_too(context):
    """A mock answers for the consumers of the old side, as for one that another server hosts."""
    config = {"durable_name": "C", "ack_policy": "explicit"}
    answer = {"total": 1, "consumers": ["C"], "name": "C", "config": config, "paused": True, "delivered": {"stream_seq": 1}}
    with Server(context.binary, 'mappings { "$JS.API.CONSUMER.>": "mock.>" }\n') as old, Server(context.binary) as new:
        with Wire(old.port) as mock, ThreadPoolExecutor() as pool:
            mock.sub("mock.>")
            make(mock, "S", 2)
            said = pool.submit(move, context, old, new, "S")
            while not said.done():
                if request := mock.take(lambda op: getattr(op, "reply", None), timeout=0.1):
                    mock.pub(request.reply, json.dumps(answer))
        assert "moved" in said.result()
        with Wire(new.port) as here:
            assert ask(here, "CONSUMER.NAMES.S")["consumers"] == ["C"] and pull(here, "S") == 1
