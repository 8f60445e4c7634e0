"""Servers lose their stores, or die for good: one of three, and most of them."""

import json
import os
import shutil
import subprocess

from lib.cluster.replicas import administer, configure, create_filled, error_of, lead_catalog_from, lead_from, messages_of, until_meta, until_on, wipe
from lib.cluster.rig import SYSTEM, ask, healthy_cluster, store
from lib.server import until
from run import test


def until_stored(member, count):
    until(lambda: member.get("/jsz")["messages"] == count, lambda: member.get("/jsz"))


@test(only_ours=True)
def an_empty_store_is_filled_and_an_only_replica_waits_for_its_own(context):
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire() as wire:
        n1 = cluster["n1"]
        messages = create_filled(wire, "ALL", 3)
        create_filled(wire, "ONE", 1, ["on:n1"])
        n1.kill()
        os.rename(f"{n1.dir}/store", f"{n1.dir}/unmounted")
        n1.start()
        until(lambda: n1.health()[0] == 200, n1.health)
        assert n1.get("/jsz")["messages"] == len(messages)
        until_on(wire, "ALL", "n1 n2 n3")
        until_meta(n1, 3, 2)
        assert error_of(wire, "STREAM.INFO.ONE") == 10118
        store(wire, "ALL", "meanwhile")

        wipe(n1)
        os.rename(f"{n1.dir}/unmounted", f"{n1.dir}/store")
        n1.start()
        until_stored(n1, 2 * len(messages) + 1)
        n1.kill()
        n1.start()
        until_on(wire, "ALL", "n1 n2 n3")
        cluster.until_healthy()
        lead_from(wire, "ALL", "n1")
        assert messages_of(wire, "ALL") == [*messages, "meanwhile"]
        assert messages_of(wire, "ONE") == messages


@test(only_ours=True)
def the_last_server_is_rescued_and_those_that_were_removed_join_anew(context):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster
        with n3.wire() as wire:
            messages = create_filled(wire, "S", 3)
            until_stored(n3, len(messages))
            n1.kill()
            n2.kill()
            until(lambda: len(n3.get("/jsz")["meta_cluster"].get("replicas", [])) == 3, "all are listed")
            answer = administer(n3, "META.RESCUE", {"quorum_needed": 1})
            assert (answer["server"], answer["prev_quorum"], answer["new_quorum"]) == ("n3", 2, 1)
            until_meta(n3, 3, 1)
            wire.sub("$JS.EVENT.ADVISORY.STREAM.RESCUED.S")
            for name in ("n1", "n2"):
                until(lambda: n3.get("/jsz")["meta_cluster"].get("rescue"), "the rescue is shown")
                administer(n3, "SERVER.REMOVE", {"peer": name})
            assert "rescue" not in n3.get("/jsz")["meta_cluster"]
            assert wire.take(lambda op: "RESCUED" in getattr(op, "subject", ""))
            store(wire, "S", "after")
        n3.kill()
        n3.start()
        for member in (n1, n2):
            member.start().until_logged("JetStream store set aside")
        with n3.wire() as wire:
            until_on(wire, "S", "n1 n2 n3")
            lead_from(wire, "S", "n1")
            assert messages_of(wire, "S") == [*messages, "after"]


@test(only_ours=True)
def a_cluster_is_rescued_from_the_backup_of_one_server(context):
    with healthy_cluster(context.binary) as cluster:
        n1, _, n3 = cluster
        with n3.wire() as wire:
            messages = create_filled(wire, "S", 3)
        until_stored(n3, len(messages))
        subprocess.run([context.binary, "backup", f"{n3.dir}/store", f"{n3.dir}/backup"], check=True, capture_output=True)
        for member in cluster:
            wipe(member)
        subprocess.run([context.binary, "restore", f"{n3.dir}/backup", f"{n3.dir}/store"], check=True, capture_output=True)
        for member in cluster:
            member.start()
        cluster.until_whole()
        administer(n3, "META.RESCUE", {"quorum_needed": 1})
        until_stored(n1, len(messages))
        with n3.wire() as wire:
            until_on(wire, "S", "n1 n2 n3")
            assert messages_of(wire, "S") == messages


@test(only_ours=True)
def two_empty_stores_wait_for_the_operator(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        n1, n2, n3 = cluster
        messages = create_filled(wire, "S", 3)
        until_stored(n3, len(messages))
        for step in (wipe, type(n1).start):
            step(n1)
            step(n2)
        ask(wire, "STREAM.NAMES", wanted=lambda answer: "error" in answer)
        administer(n3, "META.RESCUE", {"quorum_needed": 1})
        until_stored(n1, len(messages))
        until_on(wire, "S", "n1 n2 n3")
        assert messages_of(wire, "S") == messages


@test(only_ours=True)
def stores_stay_given_up_after_a_second_rescue_that_nobody_asked_for(context):
    with healthy_cluster(context.binary, 5) as cluster, cluster["n1"].wire() as wire:
        n1, n2, *lost = cluster
        messages = create_filled(wire, "S", 3, ["!on:n2", "!on:n5"])
        until_stored(n1, len(messages))
        for member in lost:
            wipe(member)
        administer(n1, "META.RESCUE", {"quorum_needed": 2})
        for member in (n1, n2):
            until_meta(member, 5, 2)
        wipe(n2)
        rescues = n1.log_text().count("the meta group is rescued")
        n2.start()
        until(lambda: n1.log_text().count("the meta group is rescued") > rescues, "a second rescue")
        for member in lost:
            member.start()
        until_on(wire, "S", 3)
        assert messages_of(wire, "S") == messages


@test(only_ours=True)
def a_stream_of_two_replicas_goes_on_from_the_one_that_is_left(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        messages = create_filled(wire, "S", 2, ["!on:n3"])
        create_filled(wire, "ONE", 1, ["on:n1"])
        wipe(cluster["n1"])
        cluster["n1"].start()
        until_stored(cluster["n1"], len(messages))
        until_on(wire, "S", "n1 n2")
        assert messages_of(wire, "S") == messages
        ask(wire, "STREAM.PEER.REMOVE.ONE", {"peer": "n1"})  # its store is given up
        assert store(wire, "ONE", "anew")["seq"] == 1


@test(only_ours=True)
def removing_an_offline_peer_loses_nothing(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        for name, replicas, tag in (("ONE", 1, "on:n1"), ("TWO", 2, "!on:n3")):
            messages = create_filled(wire, name, replicas, [tag])
            configure(wire, "UPDATE", name, replicas)
        cluster["n1"].stop()
        cluster.until_whole()
        for name in ("ONE", "TWO"):
            ask(wire, f"STREAM.PEER.REMOVE.{name}", {"peer": "n1"})
        until_on(wire, "TWO", "n2 n3")
        cluster["n1"].start()
        until(lambda: until_on(wire, "ONE", 1) != ["n1"], "ONE has left n1")
        assert messages_of(wire, "ONE") == messages_of(wire, "TWO") == messages


@test(only_ours=True)
def the_quorum_of_the_meta_group_follows_its_size(context):
    with healthy_cluster(context.binary, 6) as cluster, cluster["n6"].wire() as wire:
        until_meta(cluster["n6"], 6, 4)
        for left, name in ((5, "n1"), (4, "n2"), (3, "n3")):
            cluster[name].kill()
            administer(cluster["n6"], "SERVER.REMOVE", {"peer": name})
            until_meta(cluster["n6"], left, left // 2 + 1)
        configure(wire, "CREATE", "S", 3)


@test(only_ours=True)
def a_majority_that_has_forgotten_follows_the_latest_log_without_an_operator(context):
    with healthy_cluster(context.binary) as cluster, cluster["n3"].wire() as wire:
        *others, n3 = cluster
        messages = create_filled(wire, "S", 3)
        for member in others:
            member.stop()
            shutil.copytree(f"{member.dir}/store", f"{member.dir}/backup", ignore=shutil.ignore_patterns("WITNESS"))
            member.start()
        cluster.until_healthy()
        lead_from(wire, "S", "n3")
        store(wire, "S", "later")
        until_on(wire, "S", 3)
        for member in others:
            wipe(member)
            os.rename(f"{member.dir}/backup", f"{member.dir}/store")
        for member in others:
            member.start()
            member.until_logged("the store is older")
        for member in others:
            until_stored(member, len(messages) + 1)
        until_on(wire, "S", 3)
        until_meta(n3, 3, 2)
        assert messages_of(wire, "S") == [*messages, "later"]


@test(only_ours=True)
def a_server_that_was_away_follows_a_leader_that_joined_meanwhile(context):
    with healthy_cluster(context.binary) as cluster:
        cluster["n3"].stop()
        n4 = cluster.add("n4")
        n4.start()
        until_meta(n4, 4, 3)
        with n4.wire(**SYSTEM) as system:

            def leads():
                system.api("META.LEADER.STEPDOWN", {"placement": {"preferred": "n4"}}, timeout=2)
                return n4.get("/jsz")["meta_cluster"].get("leader") == "n4"

            until(leads, "n4 leads")
        cluster["n3"].start()
        until_meta(cluster["n3"], 4, 3)


@test(only_ours=True)
def a_server_that_returns_forgets_a_change_that_the_rescue_lost(context):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            messages = create_filled(wire, "S", 3)
            until_stored(n3, len(messages))
            lead_from(wire, "S", "n1")
            n3.kill()
            configure(wire, "UPDATE", "S", 2)
            until_on(wire, "S", "n1 n2")
        n1.kill()
        n2.kill()
        n3.start()
        until(lambda: len(n3.get("/jsz")["meta_cluster"].get("replicas", [])) == 3, "all are listed")
        administer(n3, "META.RESCUE", {"quorum_needed": 1})
        until_meta(n3, 3, 1)
        n1.start(), n2.start()
        until_meta(n3, 3, 2)
        with n3.wire() as wire:
            configure(wire, "UPDATE", "S", 1)
            until_on(wire, "S", 1)
            configure(wire, "UPDATE", "S", 3)
            until_on(wire, "S", "n1 n2 n3")
            assert messages_of(wire, "S") == messages


@test(only_ours=True)
def a_store_of_another_cluster_stays_apart(context):
    with healthy_cluster(context.binary) as ours, healthy_cluster(context.binary) as theirs:
        n1, n2, n3 = ours
        with theirs["n1"].wire() as wire:
            configure(wire, "CREATE", "THEIRS", 3)
            for i in range(30):
                store(wire, "THEIRS", f"their {i}")
            until_stored(theirs["n2"], 30)
            for name in ("n1", "n2", "n1", "n2"):  # their terms are higher
                lead_from(wire, "THEIRS", name)
        with n1.wire() as wire:
            messages = create_filled(wire, "S", 3)
            for member in (n2, *theirs):
                member.stop()
            os.rename(f"{n2.dir}/store", f"{n2.dir}/unmounted")
            os.rename(f"{theirs['n2'].dir}/store", f"{n2.dir}/store")
            n2.start()
            for member in ours:
                member.until_logged("JetStream of another server was bootstrapped separately from this one")
            for name in ("n1", "n3", "n1"):
                lead_from(wire, "S", name)
                messages.append(f"more {len(messages)}")
                store(wire, "S", messages[-1])
            assert "leader" not in n2.get("/jsz")["meta_cluster"]
            assert n2.get("/jsz")["messages"] == 30
            n2.stop()
            shutil.rmtree(f"{n2.dir}/store")
            os.rename(f"{n2.dir}/unmounted", f"{n2.dir}/store")
            n2.start()
            until_on(wire, "S", "n1 n2 n3")
            lead_from(wire, "S", "n2")
            assert messages_of(wire, "S") == messages
        assert not any("is damaged" in member.log_text() for member in ours)


@test(only_ours=True)  # the genuine servers may have yet to learn who answers
def each_server_of_a_new_cluster_answers_a_rescue(context):
    with healthy_cluster(context.binary) as cluster:
        cluster.until_whole()
        until(lambda: all(member.get("/routez")["num_routes"] == 16 for member in cluster), "all lanes are up")
        for member in cluster:
            with member.wire(**SYSTEM) as wire:
                inbox = wire.new_inbox()
                wire.pub("$JS.API.META.RESCUE", "", inbox)
                answers = [wire.take(lambda op, to=inbox: getattr(op, "subject", "") == to) for _ in cluster]
                assert {json.loads(answer.data)["server"] for answer in answers} == {"n1", "n2", "n3"}


@test(only_ours=True)
def the_meta_leader_answers_a_rescue_before_the_others_refuse(context):
    """`nats request` prints only the first answer, and the leader may have accepted."""
    with healthy_cluster(context.binary) as cluster, cluster["n2"].wire(**SYSTEM) as wire:
        cluster.until_whole()
        lead_catalog_from(cluster["n1"])
        until(lambda: all(member.get("/jsz")["meta_cluster"].get("leader") == "n1" for member in cluster), "all follow n1")
        inbox = wire.new_inbox()
        wire.pub("$JS.API.META.RESCUE", '{"quorum_needed":1}', inbox)
        answers = [json.loads(wire.take(lambda op: getattr(op, "subject", "") == inbox).data) for _ in cluster]
        assert answers[0]["server"] == "n1", answers
        assert {answer["server"] for answer in answers} == {"n1", "n2", "n3"}
        assert all("leader is known" in answer["error"]["description"] for answer in answers), answers
