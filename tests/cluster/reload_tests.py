"""Servers whose configurations differ in the accounts that have JetStream."""

import json

from lib.cluster.backups import B, add_account
from lib.cluster.replicas import administer, configure, create_filled, lead_catalog_from, messages_of
from lib.cluster.rig import SYSTEM, ask, healthy_cluster, store
from lib.server import until
from run import test


def restart_without_jetstream(cluster, member):
    """For account A. The server keeps its streams."""
    member.stop()
    member.more = member.more.replace("jetstream: enabled", "jetstream: disabled")
    member.start()
    cluster.until_healthy()


@test(only_ours=True)
def a_server_that_starts_without_an_account_passes_on_the_lead_and_follows_a_delete(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        messages = create_filled(wire, "S", 3)
        restart_without_jetstream(cluster, cluster["n3"])
        elected = "$JS.EVENT.ADVISORY.STREAM.LEADER_ELECTED.S"
        wire.sub(elected)
        ask(wire, "STREAM.LEADER.STEPDOWN.S", {"placement": {"preferred": "n3"}})
        assert wire.take(lambda op: getattr(op, "subject", "") == elected, timeout=30)
        store(wire, "S", "later")
        assert messages_of(wire, "S") == [*messages, "later"]
        ask(wire, "STREAM.DELETE.S")
        cluster.until_healthy()
        until(lambda: cluster["n3"].get("/jsz")["messages"] == 0, "the end of the replica")


@test(only_ours=True)
def a_meta_leader_without_the_account_refuses_what_it_cannot_serve(context):
    with healthy_cluster(context.binary, 2) as cluster:
        with cluster["n1"].wire() as wire:
            config = configure(wire, "CREATE", "S", 1, ["on:n2"])["config"]
        restart_without_jetstream(cluster, cluster["n2"])
        limited = {**config, "consumer_limits": {"max_ack_pending": 5}}
        with cluster["n1"].wire() as wire:
            for subject, body, code in [
                ("STREAM.RESTORE.R", {"config": {"name": "R"}, "state": {}}, 10039),
                ("STREAM.CREATE.S", config, 10118),
                ("STREAM.UPDATE.S", limited, 10118),
            ]:

                def is_refused(subject=subject, body=body, code=code):
                    lead_catalog_from(cluster["n2"])
                    answer = wire.api(subject, body, timeout=6)
                    return isinstance(answer, dict) and answer.get("error", {}).get("err_code") == code

                until(is_refused, subject)


@test(only_ours=True)
def an_account_that_comes_during_a_restore_gets_the_stream(context):
    with healthy_cluster(context.binary) as cluster:
        early, late = cluster["n1"], cluster["n3"]
        lead_catalog_from(early)
        add_account(early)
        with early.wire(**B) as wire:
            configure(wire, "CREATE", "S", 1, ["on:n1"])
            wire.sub("archive")
            backup = ask(wire, "STREAM.SNAPSHOT.S", {"deliver_subject": "archive"})
            archive = wire.take(lambda op: getattr(op, "subject", "") == "archive").data
            ask(wire, "STREAM.DELETE.S")
            request = {"config": backup["config"], "state": backup["state"]}
            subject = ask(wire, "STREAM.RESTORE.S", request)["deliver_subject"]
            cluster.until_healthy()
            add_account(late)
            wire.request(subject, archive)
            assert "error" not in json.loads(wire.request(subject).data)
        with late.wire(**B) as wire:
            configure(wire, "CREATE", "T", 1, ["on:n3"])  # its catalog has the end of the restore
            name = ask(wire, "CONSUMER.CREATE.S", {"stream_name": "S", "config": {"inactive_threshold": 3600 * 10**9}})["name"]
            store(wire, "S", "one")
            wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{name}", "1", wire.new_inbox())
            assert wire.take(lambda op: getattr(op, "subject", "") == "S")


@test(only_ours=True)
def streams_go_to_servers_that_have_their_account(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        restart_without_jetstream(cluster, cluster["n3"])
        lead_catalog_from(cluster["n1"])
        configure(wire, "CREATE", "BALLAST", 2, ["!on:n3"])  # n3 has the fewest replicas

        def leader():
            made = wire.api("STREAM.CREATE.S", {"name": "S"}, timeout=6)
            ask(wire, "STREAM.DELETE.S")
            return made and made.get("cluster", {}).get("leader")

        assert until(leader, "the meta leader hears of the accounts of n3") != "n3"
        assert [peer["name"] for peer in configure(wire, "CREATE", "S", 3)["cluster"]["replicas"]].count("n3") == 1


@test(only_ours=True)  # the genuine servers are not healthy without the account
def a_purge_deletes_the_streams_of_an_account_that_no_server_has(context):
    with healthy_cluster(context.binary) as cluster:
        with cluster["n1"].wire() as wire:
            create_filled(wire, "ONE", 1)
            create_filled(wire, "THREE", 3)
        for member in cluster:
            restart_without_jetstream(cluster, member)
        assert administer(cluster["n2"], "ACCOUNT.PURGE.A")["initiated"]
        until(lambda: all(member.get("/jsz")["messages"] == 0 for member in cluster), "the end of the replicas")
        for member in cluster:
            member.reload(more=member.more.replace("jetstream: disabled", "jetstream: enabled"))
        with cluster["n1"].wire() as wire:
            assert ask(wire, "STREAM.NAMES")["total"] == 0
            assert create_filled(wire, "THREE", 3) == messages_of(wire, "THREE")


@test(only_ours=True)
def purges_of_one_account_that_come_together_all_succeed(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire, cluster["n1"].wire(**SYSTEM) as system:
        for at in range(300):  # more than one round of a purge takes
            configure(wire, "CREATE", f"S{at}", 1)
        inbox = system.new_inbox()
        system.send(f"PUB $JS.API.ACCOUNT.PURGE.A {inbox} 0\r\n\r\n" * 3)
        answers = [json.loads(system.take(lambda op: getattr(op, "subject", "") == inbox).data) for _ in range(3)]
        assert all(answer.get("initiated") for answer in answers), answers
        assert ask(wire, "STREAM.NAMES")["total"] == 0
