"""Stores of three servers of a cluster: what most of them acknowledged is there when all of them
are started by the binary of today."""

import json
import os
import shutil
import signal
import tarfile
import tempfile
import types

from lib import archive
from lib.cluster import replicated
from lib.cluster.clocks import give_clock, set_clock
from lib.cluster.replicas import configure, until_on, wipe
from lib.cluster.rig import Cluster
from lib.server import until

STREAMS = ("KV_all", "ONE", "WQ")


def is_done(wire, call, body=None):
    """False: nobody leads, so it is refused, or nobody answers."""
    reply = wire.api(call, body, timeout=1)
    return isinstance(reply, dict) and "error" not in reply


def is_led(wire):
    calls = [f"STREAM.INFO.{name}" for name in STREAMS] + ["CONSUMER.INFO.WQ.D"]
    return all(is_done(wire, call) for call in calls)


def create(wire, name, subjects, replicas, **config):
    config = {"name": name, "subjects": subjects, "num_replicas": replicas, **config}
    until(lambda: is_done(wire, f"STREAM.CREATE.{name}", config), f"{name} is made")


def fill(wire, ask, consumer, pull):
    """ask, consumer, pull: those of one server's stores."""
    create(wire, "KV_all", ["$KV.all.>"], 3, max_msgs_per_subject=3, allow_rollup_hdrs=True)
    create(wire, "WQ", ["wq.>"], 3, retention="workqueue")
    create(wire, "ONE", ["one.>"], 1)
    for i in range(90):
        ask(wire, f"$KV.all.k{i % 40}", f"value {i}")
        ask(wire, f"wq.{i % 5}", f"job {i}", {"Nats-Msg-Id": f"id{i}"})
        ask(wire, f"one.{i % 7}", f"once {i}")
    consumer(wire, "WQ", "D")
    pull(wire, "WQ", "D", 30, ("+ACK", None, "+TERM"))
    wire.api("STREAM.MSG.DELETE.KV_all", {"seq": 70})
    wire.api("STREAM.PURGE.KV_all", {"filter": "$KV.all.k7"})


def change_members(cluster, wire, replicas):
    """n3 joins anew with an empty store, and ONE is scaled."""
    config = {"subjects": ["one.>"]}
    configure(wire, "UPDATE", "ONE", 3, **config)
    until_on(wire, "ONE", 3)
    wipe(cluster["n3"])
    cluster["n3"].start()
    until(lambda: cluster["n3"].get("/jsz")["streams"] == len(STREAMS), "n3 has its replicas")
    for count in replicas:
        configure(wire, "UPDATE", "ONE", count, **config)
        until_on(wire, "ONE", count)
    for name in ("KV_all", "WQ"):
        until_on(wire, name, 3)


def make(binary, folder, steps, look, with_changes=False, cluster=None):
    """Puts what the servers n1 to n3 store into folder, and returns the answers of then.

    steps: fill and go_on. They stop between the two, and are killed behind the second.
    with_changes: members and replicas change, before the stop and after it."""
    cluster = cluster or Cluster(binary, jetstream=True)
    with cluster:
        cluster.until_whole()
        with cluster["n1"].wire() as wire:
            steps[0](wire)
            if with_changes:
                change_members(cluster, wire, (1,))
        for member in cluster:
            member.stop()
        for member in cluster:
            member.start()
        with cluster["n2"].wire() as wire:
            until(lambda: is_led(wire), "the streams have leaders")
            if with_changes:
                change_members(cluster, wire, (1, 2))
            steps[1](wire)
            answers = look(wire)
        for member in cluster:
            member.kill()
        for member in cluster:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    return answers


def make_changed(binary, folder, steps, look):
    return make(binary, folder, steps, look, with_changes=True)


def make_clock(binary, folder, steps, look):
    """As make. Behind each step all clocks are ahead for a while."""
    layer = os.path.join(os.path.dirname(binary), "..", "..", "tests", "faults", "libfaults.so")
    cluster = Cluster(binary, jetstream=True)
    for member in cluster:
        give_clock(member, layer)

    def with_a_step_back(step):
        def run(wire):
            step(wire)
            for seconds in (30 * 86400, 0):
                for member in cluster:
                    set_clock(member, seconds)
                until(lambda: not any("warning" in member.get("/healthz") for member in cluster))
                replicated.publish(wire, "$KV.all.clock", f"{seconds} s ahead")

        return run

    return make(binary, folder, [with_a_step_back(step) for step in steps], look, cluster=cluster)


def make_roster(binary, folder, steps, look):
    """As make. A memory stream gets consumers in each step, and some of them change."""

    def put(wire, name, **config):
        body = {"stream_name": "MEM", "config": {"durable_name": name, **config}}
        replicated.call(wire, f"CONSUMER.CREATE.MEM.{name}", body)

    def with_consumers(step, prefix):
        def run(wire):
            step(wire)
            create(wire, "MEM", ["mem.>"], 1, storage="memory")
            for name in ("plain", "changed", "deleted"):
                put(wire, prefix + name)
            replicated.call(wire, f"CONSUMER.PAUSE.MEM.{prefix}changed", {"pause_until": "2200-01-01T00:00:00Z"})
            put(wire, prefix + "changed", description="updated")
            replicated.call(wire, f"CONSUMER.DELETE.MEM.{prefix}deleted")

        return run

    return make(binary, folder, [with_consumers(steps[0], "saved-"), with_consumers(steps[1], "logged-")], look)


def make_operations(binary, folder, steps, look):
    """As make. Each step republishes, and restores the origin of a source. n1 saves a tombstone."""
    cluster = Cluster(binary, jetstream=True)
    cluster["n3"].more += 'server_tags: ["last"]\n'

    def stop_with_tombstone(wire):
        create(wire, "DELETED", ["deleted"], 1, placement={"tags": ["last"]})
        cluster["n3"].signal(signal.SIGSTOP)
        replicated.call(wire, "STREAM.DELETE.DELETED")
        cluster["n1"].stop()
        cluster["n3"].signal(signal.SIGCONT)

    def until_sourced(wire):
        replicated.publish(wire, "origin", "x")
        wanted = replicated.call(wire, "STREAM.INFO.ORIGIN")
        until(lambda: replicated.call(wire, "STREAM.INFO.SOURCED")["state"]["last_ts"] > wanted["state"]["last_ts"])

    def with_operations(step):
        def run(wire):
            step(wire)
            create(wire, "ORIGIN", ["origin"], 3)
            create(wire, "SOURCED", [], 3, sources=[{"name": "ORIGIN"}])
            create(wire, "AGAIN", ["again"], 3, republish={"src": "again", "dest": "republished"})
            replicated.publish(wire, "again", "x")
            until_sourced(wire)
            response, whole, _ = archive.snapshot(wire, "ORIGIN")
            until_sourced(wire)
            replicated.call(wire, "STREAM.DELETE.ORIGIN")
            archive.restore(wire, "ORIGIN", whole, response["config"], response["state"])
            until_sourced(wire)
            until_on(wire, "ORIGIN", 3)
            if step is steps[0]:
                stop_with_tombstone(wire)

        return run

    return make(binary, folder, [with_operations(step) for step in steps], look, cluster=cluster)


def make_shared(binary, folder, steps, look):
    """As make. Each step has new equal payloads, a unique one, and a copy of the first step's."""
    cluster = Cluster(binary, jetstream=True)

    def with_copies(step, words, shared):
        def run(wire):
            step(wire)
            create(wire, "COPIES", ["copies.>"], 3)
            for word in words:
                replicated.publish(wire, f"copies.{word}", word * 7000)
            until(lambda: all(member.get("/jsz").get("hw_chunks", {}).get("messages") == shared for member in cluster))

        return run

    saved = with_copies(steps[0], ("first", "first", "alone"), 2)
    logged = with_copies(steps[1], ("first", "later", "later", "unique"), 5)
    return make(binary, folder, [saved, logged], look, cluster=cluster)


def make_transactions(binary, folder, steps, look):
    """As make. Each step has transactions. n1 and n2 stop while one of them waits for n3."""
    cluster = Cluster(binary, jetstream=True)
    for member in cluster:
        member.more += f'server_tags: ["{member.name}"]\n'

    def ops(streams, text, **more):
        return {"ops": [{"stream": name, "subject": f"{name}.{text}", "text": text, **more} for name in streams]}

    def stop_while_held(wire):
        cluster["n3"].signal(signal.SIGSTOP)
        wire.pub("$JS.API.HW.TXN", json.dumps(ops(("HELD", "DECIDES"), "held")))
        cluster["n1"].until_logged("its transaction waits for other streams")
        cluster["n1"].stop()
        cluster["n2"].stop()
        cluster["n3"].signal(signal.SIGCONT)

    def with_transactions(step, text):
        def run(wire):
            step(wire)
            create(wire, "HELD", ["HELD.>"], 1, placement={"tags": ["n1"]})
            create(wire, "MIDDLE", ["MIDDLE.>"], 3)
            create(wire, "DECIDES", ["DECIDES.>"], 1, placement={"tags": ["n3"]})
            for streams in ("MIDDLE", "MIDDLE"), ("HELD", "MIDDLE", "DECIDES"):
                replicated.call(wire, "HW.TXN", ops(streams, text))
                assert wire.api("HW.TXN", ops(streams, text, expected_seq=0))["error"]["err_code"] == 19201
            if step is steps[0]:
                stop_while_held(wire)

        return run

    return make(binary, folder, [with_transactions(steps[0], "saved"), with_transactions(steps[1], "logged")], look, cluster=cluster)


def make_filling(binary, folder, steps, look):
    """As make. n3 misses the second step, gets the catalog in parts, and is killed during a fill."""
    tiny = "checkpoint_bytes: 64KB, segment_bytes: 64KB"
    with replicated.three(types.SimpleNamespace(binary=binary), tiny) as cluster:
        late = cluster["n3"]
        replicated.create(cluster, "BULK")
        with cluster["n1"].wire() as wire:
            steps[0](wire)
            late.kill()
            until(lambda: all(is_done(wire, f"STREAM.INFO.{name}") for name in ("KV_all", "WQ")))
            replicated.call(wire, "CONSUMER.INFO.WQ.D")
            steps[1](wire)
            for name in ("NOTE1", "NOTE2"):
                create(wire, name, [name], 2, metadata={"note": "x" * 20_000})
            for _ in range(150):
                replicated.publish(wire, "BULK.x", bytes(30_000))
            answers = look(wire)
        late.start()
        late.until_logged("snapshot transfer started account=$G stream=BULK")
        before = replicated.generation(late)
        until(lambda: replicated.generation(late) > before + 1)
        for member in reversed(list(cluster)):
            member.kill()
        assert "snapshot transfer finished account=$G stream=BULK" not in late.log_text(), "too late: try again"
        for member in cluster:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    return answers


def check(binary, fixture, look, differences, cluster=None, go_on=None):
    """Yields what is wrong. go_on: runs last, while the servers are still up."""
    with tempfile.TemporaryDirectory(prefix="hw-upgrade-") as folder:
        with tarfile.open(fixture) as tar:
            tar.extractall(folder)
        with open(f"{folder}/answers.json") as file:
            want = json.load(file)
        cluster = cluster or Cluster(binary, jetstream=True)  # n1 to n3, which are not started
        for member in cluster:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
        with cluster:
            for when in ("at once", "after a kill"):
                for member in cluster:
                    with member.wire() as wire:
                        until(lambda wire=wire: is_led(wire), "the streams have leaders")
                        have = json.loads(json.dumps(look(wire)))
                    for line in list(differences(want, have))[:10]:
                        yield f"{when}, by {member.name}: {line}"
                if when == "at once":
                    for member in cluster:
                        member.kill()
                    for member in cluster:
                        member.start()
            if go_on:
                go_on()
