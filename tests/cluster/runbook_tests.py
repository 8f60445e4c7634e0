"""Each symptom of docs/operations/recovery.md and docs/reference/repairs.md is brought about, and cured as the page says.
tests/s3/recovery.py runs the commands that need hosts."""

import itertools
import re
import signal
from pathlib import Path

from lib.cluster.replicas import configure, create_filled, lead_catalog_from, messages_of, until_on, wipe
from lib.cluster.replicated import publish_many, store_of
from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.runbook import AS_SYSTEM, commands_by_section, on_call
from lib.cluster.streams import delete
from lib.paths import ROOT
from lib.server import until
from run import test


def until_count(wire, name, count):
    ask(wire, f"STREAM.INFO.{name}", wanted=lambda info: info.get("state", {}).get("messages") == count)


@test(only_ours=True)
def each_block_of_the_runbook_has_a_test(_):
    by_block = Path(__file__).read_text() + (ROOT / "tests/s3/recovery.py").read_text()
    others = "cluster/operations_page_tests.py", "blackbox/restore_elsewhere_tests.py", "s3/production.py"
    by_section = "".join((ROOT / "tests" / name).read_text() for name in others)
    for section, blocks in commands_by_section().items():
        for at in range(len(blocks)):
            assert (f'("{section}", {at})' if at else f'"{section}"') in by_block or f'"{section}"' in by_section, (section, at)


@test(only_ours=True)
def the_advice_for_a_lost_disk_works_as_soon_as_it_is_given(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        create_filled(wire, "ORDERS", 1, ["on:n3"])
        lead_catalog_from(cluster["n1"])
        wipe(cluster["n3"])
        cluster["n3"].start()
        until(lambda: "PEER.REMOVE.ORDERS" in str(cluster["n2"].get("/clusterz")), "the advice")
        answer = wire.api("STREAM.PEER.REMOVE.ORDERS", {"peer": "n3"})
        assert answer.get("success"), answer
        assert store(wire, "ORDERS", "new")["seq"] == 1


@test(only_ours=True)
def runbook_for_a_damaged_stream(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        n3 = cluster["n3"]
        create_filled(wire, "ORDERS", 1, ["on:n3"])
        subject = wire.api("STREAM.MSG.GET.ORDERS", {"seq": 1})["message"]["subject"]
        publish_many(wire, [(subject, b"v")] * 10_000)
        for _ in range(2):  # so that both checkpoints need the index file
            last = store(wire, "ORDERS", "old")["seq"]
            n3.stop()
            n3.start()
            runbook.until_over()
        n3.stop()
        for path in *store_of(n3).glob("idx/*.run"), *store_of(n3).glob("positions.*"):
            path.unlink()
        n3.start()
        runbook.until_symptom("has lost a part of the only copy")
        assert "this login is in account APP" in runbook.shell("holdwater accept-loss ORDERS --account B --force", codes=(2,))
        said = runbook.confirm("Damaged stream")
        assert "APP > ORDERS: an index file and its positions file are lost." in said and "Done: ORDERS serves" in said, said
        runbook.until_over()
        assert store(wire, "ORDERS", "new")["seq"] == last + 1


@test(only_ours=True)
def runbook_for_a_lost_disk_and_a_lost_server(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        n3 = cluster["n3"]
        create_filled(wire, "ORDERS", 1, ["on:n3"])
        wipe(n3)
        runbook.until_symptom("is offline")
        until(lambda: "n3 is offline" in runbook.shell("holdwater give-up ORDERS n3 --force", codes=(2,)), "the refusal")
        n3.start()
        until(lambda: "PEER.REMOVE.ORDERS" in runbook.run("Find out what is wrong", codes=(1, 3)), "the way out")
        assert "waits for the store of n3." in runbook.shell("holdwater give-up ORDERS --dry-run")
        assert "not of n2" in runbook.shell("holdwater give-up ORDERS n2 --force", codes=(2,))
        assert "Done: ORDERS serves again. Messages: 0" in runbook.confirm("Offline stream")
        runbook.until_over()
        assert store(wire, "ORDERS", "new")["seq"] == 1

        configure(wire, "UPDATE", "ORDERS", 1)
        runbook.run("Streams with one replica")
        until_on(wire, "ORDERS", 3)
        lead_catalog_from(cluster["n1"])
        n3.kill()
        runbook.run("Remove a server")
        cluster.add("n4").start()
        runbook.until_over()
        until_on(wire, "ORDERS", "n1 n2 n4")
        assert messages_of(wire, "ORDERS") == ["new"]


def restart_with(stores, cluster, runbook):
    """Returns the messages in the backup."""
    with cluster["n1"].wire() as wire:
        messages = create_filled(wire, "ORDERS", 3)
        until_on(wire, "ORDERS", 3)
        runbook.shell("holdwater backup --cluster")
        store(wire, "ORDERS", "later")
        until_on(wire, "ORDERS", 3)
    for member in cluster:
        member.kill()
    for member, kind in zip(cluster, stores, strict=True):
        if kind != "intact":
            wipe(member)
        if kind == "restored":
            runbook.restore(member)
        member.start()
    return messages


def until_rescue_is_advised(cluster):
    def remedies():
        return str(cluster["n1"].get("/clusterz").get("cluster", {}).get("streams"))

    until(lambda: "If the old data is lost" in remedies(), remedies)


def recovers_from(stores):
    def run(context):
        with on_call(context) as (cluster, runbook):
            messages = restart_with(stores, cluster, runbook)
            if stores.count("empty") == 2:
                runbook.until_symptom("The cluster has no majority")
                with cluster["n3"].wire(user="sys") as wire:
                    assert "--server" in wire.api("META.RESCUE", {"quorum_needed": 1})["error"]["description"]
                if "intact" in stores:
                    assert "Done: " in runbook.confirm("No majority")
                else:
                    runbook.run_in_terminal(f"nats {AS_SYSTEM} --server n1.example:4222 server cluster rescue", b"1")
            elif len(set(stores)) == 3:
                until_rescue_is_advised(cluster)
                assert "APP > ORDERS" in runbook.confirm("Streams wait for a lost store")
            runbook.until_over()
            with cluster["n3"].wire() as wire:
                assert messages_of(wire, "ORDERS") == messages + ["later"] * ("intact" in stores)

    run.__name__ = "runbook_for_stores_that_are_" + "_".join(stores)
    return run


for mix in itertools.combinations_with_replacement(("intact", "restored", "empty"), 3):
    if mix[0] != "empty":
        test(only_ours=True)(recovers_from(mix))


@test(only_ours=True)
def a_rescue_through_a_server_without_a_vote_is_reported_as_accepted(context):
    with on_call(context) as (cluster, runbook):
        messages = restart_with(("intact", "restored", "empty"), cluster, runbook)
        with cluster["n2"].wire(user="sys") as wire:
            until_rescue_is_advised(cluster)
            answer = wire.api("META.RESCUE", {"quorum_needed": 1})
        assert answer.get("new_quorum") == 1, answer
        runbook.until_over()
        with cluster["n3"].wire() as wire:
            assert messages_of(wire, "ORDERS") == [*messages, "later"]


@test(only_ours=True)
def a_server_with_an_empty_store_does_not_refuse_a_rescue_first(context):
    with on_call(context) as (cluster, runbook):
        messages = restart_with(("intact", "empty", "empty"), cluster, runbook)
        until(lambda: "empty or different stores" in str(cluster["n1"].health("?details=true")), "n1 hears both")
        with cluster["n1"].wire(user="sys") as wire:
            answer = wire.api("META.RESCUE", {"quorum_needed": 1})
        assert answer.get("new_quorum") == 1, answer
        runbook.until_over()
        with cluster["n3"].wire() as wire:
            assert messages_of(wire, "ORDERS") == [*messages, "later"]


@test(only_ours=True)
def runbook_for_a_server_with_streams_of_its_own(context):
    with on_call(context) as (cluster, runbook):
        n3 = cluster["n3"]
        with cluster["n1"].wire() as wire:
            create_filled(wire, "OTHER", 3)
        wipe(n3)
        conf = n3.file.read_text()
        n3.file.write_text(conf.partition("\nbackup {")[0])
        with n3.start().wire() as wire:
            messages = create_filled(wire, "ORDERS", 1)
        n3.stop()
        n3.file.write_text(conf)
        n3.start()
        runbook.until_symptom("bootstrapped separately")
        runbook.run("A server does not join")
        wipe(n3)
        n3.start()
        runbook.until_over()
        runbook.run("A server does not join", 1)
        with n3.wire() as wire:
            assert messages_of(wire, "ORDERS") == messages_of(wire, "OTHER") == messages


@test(only_ours=True)
def runbook_for_streams_and_accounts(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        n3 = cluster["n3"]
        lead_catalog_from(cluster["n1"])
        create_filled(wire, "ORDERS", 1, ["on:n3"])
        configure(wire, "CREATE", "COPY", 3, mirror={"name": "ORDERS"})
        until_count(wire, "COPY", 10)
        runbook.run("Full disk")
        until_count(wire, "ORDERS", 5)

        n3.signal(signal.SIGSTOP)
        try:
            delete(wire, "ORDERS")
            assert "can be created again" in runbook.confirm("A deleted stream keeps its name")
            configure(wire, "CREATE", "ORDERS", 1, ["on:n1"])
        finally:
            n3.signal(signal.SIGCONT)
        until(lambda: any("mirror or source stopped" in member.log_text() for member in cluster), "the symptom")
        runbook.until_over()
        runbook.run("Stopped mirror")
        store(wire, "ORDERS", "new")
        until_count(wire, "COPY", 1)

        wipe(n3)
        n3.edit("APP {", "NEXT {")
        n3.start()
        runbook.until_symptom("its account is unknown on this server")
        runbook.run("Unknown account")
        runbook.until_over()


@test(only_ours=True)
def runbook_for_a_scrub_and_a_stuck_consumer(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        create_filled(wire, "ORDERS", 3)
        assert runbook.run("Bad sectors").count("no damage found") == 1
        assert runbook.run("Scrubbing").count("no damage found") == 3

        config = {"durable_name": "WORKER", "ack_policy": "explicit", "max_ack_pending": 1, "ack_wait": 3600 * 10**9}
        ask(wire, "CONSUMER.CREATE.ORDERS.WORKER", {"stream_name": "ORDERS", "config": config})

        def has_delivered(seq):
            """The answer to a pull may be late or lost, and then the message stays away for an hour."""
            wire.request("$JS.API.CONSUMER.MSG.NEXT.ORDERS.WORKER", '{"batch":1,"expires":1000000000}', timeout=2)
            return ask(wire, "CONSUMER.INFO.ORDERS.WORKER")["delivered"]["stream_seq"] == seq

        until(lambda: has_delivered(1), "the first message")
        runbook.run("A consumer is stuck", 1)
        ask(wire, "CONSUMER.INFO.ORDERS.WORKER", wanted=lambda info: info.get("config", {}).get("metadata", {}).get("holdwater.stuck_after") == "5m")
        runbook.shell(runbook.block("A consumer is stuck", 1).replace("=5m", "=1ms"))
        skip = r"WORKER has been stuck .* the ack of message 1,.*\n.*`(nats request .*?)`"
        command = until(lambda: re.search(skip, runbook.run("A consumer is stuck", codes=(0, 1, 2, 3))), "the finding")[1]
        assert not has_delivered(2)

        def skips():
            """The tool exits with 0 even if its request has found no leader."""
            runbook.shell(command)
            return has_delivered(2)

        until(skips, "the second message")


@test(only_ours=True)
def the_nats_tool_changes_replicas_and_leaders(context):
    """The commands of the manual's page about clusters."""
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        cluster.add("n4").start()
        runbook.until_over()
        messages = create_filled(wire, "S", 1, ["on:n1"])
        cluster["n2"].stop()
        configure(wire, "UPDATE", "S", 1)
        runbook.shell("nats stream edit S --replicas 4 --force")
        runbook.shell("nats stream cluster cancel-move S --force")
        until_on(wire, "S", "n1")
        cluster["n2"].start()
        runbook.until_over()
        runbook.shell("nats stream edit S --tag on:n2 --force")
        until_on(wire, "S", "n2")
        configure(wire, "UPDATE", "S", 3)
        for command in ("stream cluster evacuate S", "stream cluster peer-remove S", f"{AS_SYSTEM} server cluster evacuate"):
            peer = until_on(wire, "S", 3)[0]
            runbook.shell(f"nats {command} {peer} --force")
            until_on(wire, "S", " ".join(member.name for member in cluster if member.name != peer))
        for command in ("ls 4", "report jetstream 4"):
            assert "n4" in runbook.shell(f"nats {AS_SYSTEM} server {command}")
        assert "OK" in runbook.shell(f"nats {AS_SYSTEM} server check meta --expect 4 --lag-critical 100 --seen-critical 1m")
        for command in ("stream cluster step-down S", f"{AS_SYSTEM} server cluster step-down"):
            assert "New leader elected" in runbook.shell(f"nats {command} --force")
        assert messages_of(wire, "S") == messages
