"""Streams that a transaction holds while another of its streams is lost."""

import json
import re
import shlex
import signal
import subprocess

from lib.cluster.commands import until_found
from lib.cluster.monitoring import gauges, metrics, view
from lib.cluster.replicas import as_operator, configure, lead_catalog_from, lead_from, wipe
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
from run import test

BOTH = {"ops": [{"stream": name, "subject": name, "text": "1"} for name in ("FIRST", "SECOND")]}


def create_streams(cluster, wire, replicas):
    """n3 has the only replica of SECOND."""
    lead_catalog_from(cluster["n1"])
    configure(wire, "CREATE", "FIRST", replicas, ["on:n1"] if replicas == 1 else [])
    configure(wire, "CREATE", "SECOND", 1, ["on:n3"])
    ask(wire, "HW.TXN", BOTH)


def hold_first(cluster, wire):
    """Kills n3 during a transaction. Returns the hold in the info, and a function that awaits the advisory."""
    lead_from(wire, "FIRST", "n1")
    sid = wire.sub("$JS.EVENT.ADVISORY.STREAM.TRANSACTION_IN_DOUBT.FIRST")
    cluster["n3"].signal(signal.SIGSTOP)
    try:
        wire.pub("$JS.API.HW.TXN", json.dumps(BOTH))
        held = ask(wire, "STREAM.INFO.FIRST", wanted=lambda info: "hw_held" in info)["hw_held"]
    finally:
        cluster["n3"].kill()
    return held, lambda: json.loads(wire.take(lambda op: getattr(op, "sid", None) == sid).data)


def shows_the_hold_and_its_end(context, replicas, **options):
    with healthy_cluster(context.binary, **options) as cluster, cluster["n1"].wire() as wire:
        n1, n2, n3 = cluster
        create_streams(cluster, wire, replicas)
        held, doubt = hold_first(cluster, wire)
        assert held["awaited_stream"] == "SECOND" and "/clusterz" in held["remedy"], held

        cause = "'A > FIRST' takes no writes: a transaction holds it and waits for stream 'SECOND'; n3 is offline"
        for query in ("?details=true", "?js-settled=true"):
            until(lambda q=query: cause in " ".join(map(str, n2.health(q)[1].values())), lambda q=query: n2.health(q))
        until(lambda: gauges(n2)["streams_held"] == 1, "the gauge")
        until(lambda: 'stream_name="FIRST",state="held",awaited_stream="SECOND"} 1' in metrics(n2), "the series")
        until_found(context, n2, "stream_held", "waits for stream 'SECOND'")

        wipe(n3)
        n3.start()
        cluster.until_healthy()
        pages = []

        def has_command():
            pages.append(view(n2, "?stream=FIRST"))
            return any("PEER.REMOVE" in each.get("remedy", "") for each in pages[-1]["streams"])

        until(has_command, lambda: pages[-1])
        [shown] = pages[-1]["streams"]
        assert (pages[-1]["status"], shown["state"], shown["awaited_stream"]) == ("outage", "held", "SECOND"), shown
        _, *words = shlex.split(re.search("`(holdwater give-up .*?)`", shown["remedy"])[1])
        as_operator(n1, *words, "--force", user="a")
        assert doubt()["streams"] == ["FIRST", "SECOND"]
        store(wire, "FIRST", "later")
        assert "hw_held" not in ask(wire, "STREAM.INFO.FIRST")
        until(lambda: view(n2)["status"] == "ok", lambda: view(n2))

        hold_first(cluster, wire)  # SECOND has lost nothing since this one began
        n3.start()
        store(wire, "FIRST", "last")
        assert sum(member.log_text().count("without knowing its outcome") for member in (n1, n2, n3)) == 1


@test(only_ours=True)
def a_held_stream_is_shown_and_is_in_doubt_when_the_other_begins_empty(context):
    shows_the_hold_and_its_end(context, 1)


@test(only_ours=True)
def a_held_stream_with_three_replicas_is_shown_at_level_9(context):
    shows_the_hold_and_its_end(context, 3, room="max_cluster_level: 9")


@test(only_ours=True)
def a_held_stream_is_in_doubt_when_the_other_is_restored(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n3 = cluster["n3"]
        create_streams(cluster, wire, 1)
        _, doubt = hold_first(cluster, wire)
        subprocess.run([context.binary, "backup", f"{n3.dir}/store", f"{n3.dir}/saved"], check=True, capture_output=True)
        wipe(n3)
        subprocess.run([context.binary, "restore", f"{n3.dir}/saved", f"{n3.dir}/store"], check=True, capture_output=True)
        n3.start()
        assert doubt()["stream"] == "FIRST"


@test(only_ours=True)
def a_stream_with_one_replica_holds_none_with_three_and_the_log_warns_of_the_mix(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, _, n3 = cluster
        until(lambda: n1.get("/jsz")["meta_cluster"]["hw_level"] >= 10, "the level")
        create_streams(cluster, wire, 3)
        n1.until_logged("one replica and a replicated one account=A stream=SECOND replicated_stream=FIRST")
        lead_from(wire, "FIRST", "n1")
        n3.signal(signal.SIGSTOP)
        try:
            wire.pub("$JS.API.HW.TXN", json.dumps(BOTH))
            for data in ("meanwhile", "later"):
                store(wire, "FIRST", data)
        finally:
            n3.signal(signal.SIGCONT)
        assert n1.log_text().count("transaction mixes") == 1
