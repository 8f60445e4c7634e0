"""Leases in buckets with limits, on three servers."""

import json
import signal

from lib.cluster.levels import OWN_LEVEL, lift_pin, pin, until_level
from lib.cluster.replicas import configure, lead_from, until_on, wipe
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster, store
from lib.server import until
from run import test

BUCKET = {"subjects": ["$KV.b.>"], "max_msgs_per_subject": 1}
LIMITS = {"max_age": 1_000_000_000, "max_msgs": 3}
BOUND = {"HW-Lease": "1h", "HW-Lease-Bind": "holder"}


def subjects_of(wire):
    return list(ask(wire, "STREAM.INFO.KV_b", {"subjects_filter": ">"})["state"].get("subjects", {}))


def assert_held_beyond_limits(wire, seq, tag):
    for n in range(5):
        store(wire, f"$KV.b.other{n}", f"{tag} {n}")
    until(lambda: set(subjects_of(wire)) <= {"$KV.b.lock"}, "the other keys to expire")
    assert ask(wire, "HW.TOUCH.KV_b", {"subject": "$KV.b.lock", "seq": seq}, lambda answer: answer.get("error", {}).get("code") != 503)["success"]


@test(only_ours=True)
def every_replica_keeps_a_lease_beyond_the_limits_of_its_bucket(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "KV_b", 3, **BUCKET, **LIMITS)
        lead_from(wire, "KV_b", "n1")
        with cluster["n1"].wire() as holder:
            holder.sub("holder")
            seq = store(holder, "$KV.b.lock", "mine", BOUND)["seq"]
            assert_held_beyond_limits(wire, seq, "first")
            cluster["n2"].stop()
            cluster["n2"].start()
            wipe(cluster["n3"])
            cluster["n3"].start().until_logged("snapshot transfer finished account=")
            until_on(wire, "KV_b", 3)
            for name in "n2", "n3":
                assert_held_beyond_limits(wire, seq, f"before {name}")
                lead_from(wire, "KV_b", name)
            assert_held_beyond_limits(wire, seq, "last")
            ask(wire, "HW.TOUCH.KV_b", {"subject": "$KV.b.lock", "ttl": "1s"})  # a link was lost within the hour
        assert store(wire, "$KV.b.lock", "yours", {"HW-Lease": "1h"})["seq"] > seq


@test(only_ours=True)
def a_lease_from_before_an_upgrade_is_kept_when_the_level_has_risen(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    pin(cluster["n2"], 11)
    with cluster, cluster["n1"].wire() as wire:
        until_level(cluster, 11)
        configure(wire, "CREATE", "KV_b", 3, **BUCKET, max_msgs=3)
        wire.sub("holder")
        store(wire, "$KV.b.lock", "evicted", BOUND)
        for n in range(3):
            store(wire, f"$KV.b.other{n}", f"early {n}")
        assert "$KV.b.lock" not in subjects_of(wire), "replicas of 0.4.0 remove it"
        seq = store(wire, "$KV.b.lock", "mine", BOUND)["seq"]
        lift_pin(cluster["n2"])
        until_level(cluster, OWN_LEVEL)
        until(lambda: any("stream keeps its leases" in member.log_text() for member in cluster), "the leader to notice")
        configure(wire, "UPDATE", "KV_b", 3, **BUCKET, **LIMITS)
        assert_held_beyond_limits(wire, seq, "late")


@test(only_ours=True)
def a_bound_lease_waits_for_a_holder_whose_server_is_in_lame_duck_mode(context):
    with healthy_cluster(context.binary, conf='lame_duck_grace_period: "1s"\n') as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "KV_b", 3, **BUCKET)
        lead_from(wire, "KV_b", "n1")
        with cluster["n2"].wire() as leaves, cluster["n2"].wire() as is_closed:
            for name, holder in ("leaves", leaves), ("is_closed", is_closed):
                holder.sub(name)
                holder.flush()  # a client gets the news of lame duck mode only after its first ping
                seq = store(holder, f"$KV.b.{name}", name, {"HW-Lease": "1h", "HW-Lease-Bind": name})["seq"]
            cluster["n2"].expect_exit(0)
            cluster["n2"].signal(signal.SIGUSR2)
            cluster["n2"].until_logged("Entering lame duck mode")
            leaves.take(lambda op: "ldm" in str(op))
            leaves.close()
            cluster["n2"].process.wait()
        assert store(wire, "$KV.b.later", "a write behind any marker")["seq"] == seq + 1


@test(only_ours=True)
def a_transaction_names_its_unknown_fields_through_any_server(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            for name in "ab":
                configure(wire, "CREATE", f"KV_{name}", 3, subjects=[f"$KV.{name}.>"])
        for member in cluster:
            with member.wire() as wire:
                ops = [{"bucket": "a", "key": "k"}, {"bucket": "b", "key": "k", "note": 1}]
                assert ask(wire, "HW.TXN", {"ops": ops, "id": 7})["ignored"] == ["ops[1].note", "id"]
                assert "ignored" not in ask(wire, "HW.TXN", {"ops": ops[:1]})
                ops[1]["revision"] = 99
                error = json.dumps(ask(wire, "HW.TXN", {"ops": ops}, lambda answer: answer.get("error", {}).get("code") != 503))
                assert "ops[1].revision" in error and "expected_seq" in error, error
