"""Memory streams with one replica: a restart empties them, and their consumers begin anew."""

import errno
import json
import subprocess

from lib import archive
from lib.cluster import replicated
from lib.cluster.clocks import HEAD, RULE, give_clock
from lib.cluster.commands import until_pulls_arrive
from lib.cluster.replicas import configure, until_on
from lib.cluster.rig import Cluster, ask, healthy_cluster, store
from lib.layer import ERROR, FOREVER, SYNC, WRITE
from lib.server import until
from run import Skip, test

HOUR = 3600 * 10**9
IN_MEMORY = {"storage": "memory"}


def put(wire, name, **config):
    body = {"stream_name": "S", "config": {"name": name, "ack_policy": "explicit", **config}}
    return ask(wire, f"CONSUMER.CREATE.S.{name}", body)


def add_consumers(wire):
    """Of each kind, and with each change."""
    put(wire, "named", inactive_threshold=HOUR)
    put(wire, "memory", durable_name="memory", mem_storage=True)
    put(wire, "new", durable_name="new", deliver_policy="new")
    ask(wire, "CONSUMER.CREATE.S", {"stream_name": "S", "config": {"inactive_threshold": HOUR}})
    for name in ("plain", "paused", "deleted"):
        put(wire, name, durable_name=name)
    ask(wire, "CONSUMER.PAUSE.S.paused", {"pause_until": "2100-01-01T00:00:00Z"})
    put(wire, "plain", durable_name="plain", description="updated")
    ask(wire, "CONSUMER.DELETE.S.deleted")


def definitions(wire):
    listed = ask(wire, "CONSUMER.LIST.S", wanted=lambda a: "consumers" in a and "missing" not in a)
    return {c["name"]: (c["created"], c["config"], c.get("paused")) for c in listed["consumers"]}


def consume(wire, consumer):
    until_pulls_arrive(wire, "S", consumer)
    message = replicated.fetch(wire, "S", consumer)
    assert wire.request(message.reply, "+ACK")
    return message.data.decode()


def restart(cluster, end):
    getattr(cluster["n1"], end)()
    cluster["n1"].start()
    cluster.until_healthy()


@test()
def consumers_of_a_memory_stream_begin_anew_after_a_restart(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        store(wire, "S", "old")
        add_consumers(wire)
        assert consume(wire, "plain") == "old"
        for end in ("kill", "stop", "kill"):
            put(wire, "named", inactive_threshold=HOUR, description=end)
            before = definitions(wire)
            restart(cluster, end)
            ask(wire, "STREAM.INFO.S", wanted=lambda a: a.get("state", {}).get("last_seq") == 0)
            assert definitions(wire) == before
            store(wire, "S", end)
            assert (consume(wire, "plain"), consume(wire, "new")) == (end, end)


@test()
def a_memory_stream_that_keeps_by_interest_has_that_interest_after_a_restart(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], retention="interest", **IN_MEMORY)
        put(wire, "C", durable_name="C")
        restart(cluster, "kill")
        ask(wire, "CONSUMER.INFO.S.C")
        store(wire, "S", "kept")
        assert consume(wire, "C") == "kept"
        ask(wire, "STREAM.INFO.S", wanted=lambda a: a.get("state", {}).get("messages") == 0)


@test(only_ours=True)
def a_client_that_does_not_wait_sees_what_it_did_to_the_consumers_of_a_memory_stream(context):
    def ask_at_once(*requests):
        inboxes = [wire.new_inbox() for _ in requests]
        wire.send("".join(
            f"PUB $JS.API.{subject} {inbox} {len(body)}\r\n{body}\r\n"
            for (subject, body), inbox in zip(requests, inboxes, strict=True)
        ))
        return [json.loads(wire.take(lambda op, to=to: getattr(op, "subject", "") == to).data) for to in inboxes]

    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        for description in ("made", "updated"):
            body = json.dumps({"stream_name": "S", "config": {"durable_name": "C", "description": description}})
            _, info, names = ask_at_once(("CONSUMER.CREATE.S.C", body), ("CONSUMER.INFO.S.C", ""), ("CONSUMER.NAMES.S", ""))
            assert info.get("config", {}).get("description") == description and names["consumers"] == ["C"], (info, names)
        _, info = ask_at_once(("CONSUMER.DELETE.S.C", ""), ("STREAM.INFO.S", ""))
        assert info["state"]["consumer_count"] == 0, info


@test(only_ours=True)
def a_memory_stream_writes_only_the_definitions_of_its_consumers(context):
    with replicated.three(context) as cluster, cluster["n1"].wire() as wire:
        server = cluster[configure(wire, "CREATE", "S", 1, **IN_MEMORY)["cluster"]["leader"]]
        put(wire, "C", durable_name="C", description="a durable")
        put(wire, "W", mem_storage=True, inactive_threshold=HOUR, description="a watcher")
        store(wire, "S", "a message")
        consume(wire, "C")
        put(wire, "D", durable_name="D")
        log = b"".join(path.read_bytes() for path in replicated.store_of(server).glob("log/*.log"))
        assert (b"a durable" in log, b"a watcher" in log, b"a message" in log) == (True, False, False)


@test(only_ours=True)
def consumers_of_a_memory_stream_outlive_the_log_that_had_them(context):
    with replicated.three(context) as cluster:
        replicated.create(cluster, "PAD", max_msgs=1)
        with cluster["n1"].wire() as wire:
            server = cluster[configure(wire, "CREATE", "S", 1, **IN_MEMORY)["cluster"]["leader"]]
            add_consumers(wire)
            before = definitions(wire)
        for _ in range(2):
            replicated.outrun_logs(cluster)
            server.kill()
            server.start()
            with server.wire() as wire:
                assert definitions(wire) == before


@test(only_ours=True)
def a_memory_stream_that_was_made_anew_while_its_server_was_down_has_no_consumers(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        add_consumers(wire)
        cluster["n1"].kill()

        def is_deleted():
            wire.api("STREAM.DELETE.S", timeout=2)
            return not ask(wire, "STREAM.NAMES")["streams"]

        until(is_deleted, "S is deleted")
        cluster["n1"].start()
        cluster.until_healthy()
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        restart(cluster, "kill")
        assert definitions(wire) == {}
        assert cluster["n1"].get("/jsz")["consumers"] == 0


@test(only_ours=True)
def consumers_of_a_memory_stream_follow_it_through_scaling_and_moves(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        add_consumers(wire)
        before = definitions(wire)
        configure(wire, "UPDATE", "S", 3, **IN_MEMORY)
        ask(wire, "CONSUMER.DELETE.S.new")
        del before["new"]
        restart(cluster, "kill")  # mostly before a checkpoint has the stream
        until_on(wire, "S", 3)
        assert definitions(wire) == before
        configure(wire, "UPDATE", "S", 1, **IN_MEMORY)
        until_on(wire, "S", 1)
        for server in ("n3", "n1"):
            ask(wire, f"CONSUMER.DELETE.S.{before.popitem()[0]}")
            configure(wire, "UPDATE", "S", 1, [f"on:{server}"], **IN_MEMORY)
            until_on(wire, "S", server)
            restart(cluster, "kill")
            assert definitions(wire) == before


@test(only_ours=True)
def restored_consumers_of_a_memory_stream_outlive_a_restart(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 1, **IN_MEMORY)
            add_consumers(wire)
            response, whole, _ = archive.snapshot(wire, "S")
            ask(wire, "STREAM.DELETE.S")
            server = cluster[archive.restore(wire, "S", whole, response["config"])["cluster"]["leader"]]
            before = definitions(wire)
        server.kill()
        server.start()
        with server.wire() as wire:
            assert before and definitions(wire) == before


def set_failing(member, operations):
    """The member was started with the layer of faults."""
    with open(f"{member.dir}/control", "r+b") as file:
        file.seek(HEAD.size)
        file.write(RULE.pack(operations, ERROR, errno.EIO, 0, 0, FOREVER, 0, b""))


@test(only_ours=True)
def a_memory_stream_serves_and_ends_inactive_consumers_while_the_disk_fails(context):
    if not context.layer:
        raise Skip("needs --layer")
    cluster = Cluster(context.binary, jetstream=True)
    give_clock(cluster["n1"], context.layer)
    cluster["n1"].more += '\nserver_tags: ["on:n1"]\n'
    with cluster, cluster["n1"].wire() as wire:
        cluster.until_healthy()
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        listening = wire.sub("to")
        put(wire, "C", durable_name="C")
        put(wire, "IDLE", deliver_subject="to", inactive_threshold=10**8)
        set_failing(cluster["n1"], WRITE | SYNC)
        wire.pub("$JS.API.CONSUMER.PAUSE.S.C", "")  # the entry that meets the fault gets no answer
        until(lambda: cluster["n1"].health("?js-enabled-only=true")[0] != 200, "the log has failed")
        creation = {"stream_name": "S", "config": {"durable_name": "D"}}
        assert wire.api("CONSUMER.CREATE.S.D", creation)["error"]["err_code"] == 10023
        assert wire.api("CONSUMER.DELETE.S.C")["error"]["err_code"] == 10023
        put(wire, "W", mem_storage=True, inactive_threshold=HOUR)
        wire.send(f"UNSUB {listening}\r\n")
        ask(wire, "CONSUMER.NAMES.S", wanted=lambda answer: answer.get("consumers") == ["C", "W"])
        store(wire, "S", "kept")
        assert consume(wire, "C") == "kept"
        set_failing(cluster["n1"], 0)
        ask(wire, "CONSUMER.DELETE.S.C")


@test(only_ours=True)
def a_damaged_definition_costs_a_memory_stream_one_consumer(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"], **IN_MEMORY)
        for name in "ABC":
            put(wire, name, durable_name=name, description=f"the consumer {name}")
        cluster["n1"].kill()
        folder = replicated.store_of(cluster["n1"])
        path = next(path for path in folder.glob("log/*.log") if b"the consumer B" in path.read_bytes())
        with path.open("r+b") as file:
            file.seek(file.read().index(b"the consumer B"))
            file.write(b"no longer that")
        checked = subprocess.run([context.binary, "check-store", folder, "--json"], capture_output=True)
        assert [damage["streams"] for damage in json.loads(checked.stdout)["damages"]] == [["A S"]]
        cluster["n1"].start()
        cluster.until_healthy()
        put(wire, "D", durable_name="D")
        restart(cluster, "kill")
        assert sorted(definitions(wire)) == ["A", "C", "D"]


@test()
def a_durable_consumer_in_memory_outlives_the_only_server_of_its_file_stream(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        configure(wire, "CREATE", "S", 1, ["on:n1"])
        for end in ("kill", "stop", "kill"):
            name = f"c{len(definitions(wire))}"
            put(wire, name, durable_name=name, mem_storage=True, deliver_policy="new")
            put(wire, f"late{name}", mem_storage=True, inactive_threshold=HOUR)
            put(wire, f"late{name}", durable_name=f"late{name}", mem_storage=True, inactive_threshold=HOUR)
            before = set(definitions(wire))
            restart(cluster, end)
            assert set(definitions(wire)) == before
            store(wire, "S", name)
            assert consume(wire, name) == name


@test(only_ours=True)
def a_consumer_without_acks_consumes_after_its_memory_stream_has_changed_to_interest(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 1, **IN_MEMORY)
        put(wire, "C", durable_name="C", ack_policy="none")
        configure(wire, "UPDATE", "S", 1, retention="interest", **IN_MEMORY)
        store(wire, "S", "one"), store(wire, "S", "two")
        assert replicated.fetch(wire, "S", "C").data == b"one"
        ask(wire, "STREAM.INFO.S", wanted=lambda info: info.get("state", {}).get("messages") == 1)
