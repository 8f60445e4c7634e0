"""`holdwater transfer`: the streams of $G, or of a renamed account, go to another account."""

import json
import signal
import subprocess
from pathlib import Path

from lib.cluster.monitoring import view
from lib.cluster.replicas import as_operator, configure, create_filled, error_of, lead_from, messages_of, until_on
from lib.cluster.replicated import SHORT_LOG, outrun_logs
from lib.cluster.rig import SYSTEM, Cluster, ask, store
from lib.server import Server, until
from lib.wire import Wire
from run import test

# A reload cannot rename the system account.
ACCOUNTS = """accounts {
  A { jetstream: enabled, users: [{user: a, password: a}] }
  $SYS { users: [{user: sys, password: sys}] }
}
no_auth_user: a
"""
LARGE = "x" * 40_000  # is stored as a blob


def pull(wire, stream):
    def attempt():
        inbox = wire.new_inbox()
        wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.c", json.dumps({"batch": 1, "no_wait": True}), inbox)
        message = wire.take(lambda op: op.subject in (inbox, stream))
        return message.data and message

    message = until(attempt, f"a message of {stream}")
    wire.request(message.reply, "+ACK")
    return message.data.decode()


def fill(wire, name, replicas, tags=()):
    """Its consumer has acknowledged the first of the messages that are returned."""
    messages = [*create_filled(wire, name, replicas, tags), LARGE]
    assert b"error" not in wire.request(name, LARGE).data
    ask(wire, f"CONSUMER.CREATE.{name}.c", {"stream_name": name, "config": {"durable_name": "c", "ack_policy": "explicit"}})
    assert pull(wire, name) == messages[0]
    return messages


def check(wire, name, messages):
    store(wire, name, "later")
    assert messages_of(wire, name) == [*messages, "later"]
    assert pull(wire, name) == messages[1]


def restart(server, conf):
    server.kill()
    server.conf = conf
    server.start()


@test(only_ours=True)
def a_transfer_refuses_collisions_and_survives_a_kill(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            messages = {name: fill(wire, name, 1) for name in "STU"}
            configure(wire, "CREATE", "V", 1, allow_msg_ttl=True)
            used = ask(wire, "INFO")["storage"]
            store(wire, "V", "expires", {"Nats-TTL": "2s"})
        restart(server, ACCOUNTS)
        assert "`holdwater transfer '$G' ACCOUNT`" in server.log_text()
        with Wire(server.port) as wire, Wire(server.port, SYSTEM) as system:
            wire.pub("$JS.API.ACCOUNT.TRANSFER", json.dumps({"from": "$G", "to": "A"}), "ignored")
            assert "system account" in as_operator(server, "transfer", "$G", "A", code=1, user="a")
            for source, target, code in (("$G", "B", 10039), ("$G", "$SYS", 10039), ("$G", "", 10039), ("A", "A", 10003), ("G", "A", 10059)):
                assert error_of(system, "ACCOUNT.TRANSFER", {"from": source, "to": target}) == code
            configure(wire, "CREATE", "S", 1), configure(wire, "CREATE", "X", 1, subjects=["T"])
            assert "the name S, subjects of T; nothing" in as_operator(server, "transfer", "$G", "A", code=1)
            assert ask(wire, "STREAM.NAMES")["streams"] == ["S", "X"]
            ask(wire, "STREAM.DELETE.S"), ask(wire, "STREAM.DELETE.X")
            assert "Transferred 4 streams" in as_operator(server, "transfer", "$G", "A")
            ask(wire, "STREAM.INFO.V", wanted=lambda info: info["state"]["first_seq"] == 2)
            assert ask(wire, "INFO")["storage"] == used
            check(wire, "S", messages["S"])
        server.kill()
        assert "A > S, A > T, A > U" in subprocess.check_output([context.binary, "check-store", f"{server.dir}/store"], text=True)
        restart(server, "")
        with Wire(server.port) as wire:
            assert ask(wire, "INFO")["storage"] == 0
            configure(wire, "CREATE", "T", 1)
        restart(server, ACCOUNTS.replace("  A {", "  RENAMED {"))
        as_operator(server, "transfer", "A", "RENAMED")
        for name, end in (("T", server.kill), ("U", server.stop)):
            end(), server.start()
            with Wire(server.port) as wire:
                check(wire, name, messages[name])


@test(only_ours=True)
def a_transfer_after_a_reload_keeps_mirrors_pushes_and_memory(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            messages = fill(wire, "S", 1)
            in_memory = create_filled(wire, "MEMORY", 1, storage="memory")
            push = {"durable_name": "p", "deliver_subject": "pushed", "deliver_policy": "new"}
            ask(wire, "CONSUMER.CREATE.MEMORY.p", {"stream_name": "MEMORY", "config": push})
            queued = create_filled(wire, "QUEUE", 1, retention="workqueue")
            configure(wire, "CREATE", "MIRROR", 1, mirror={"name": "QUEUE"})
            until(lambda: messages_of(wire, "MIRROR") == queued)
            before = ask(wire, "CONSUMER.NAMES.QUEUE")["consumers"]
        conf = Path(server.dir, "server.conf")
        conf.write_text(conf.read_text() + ACCOUNTS)
        server.signal(signal.SIGHUP)
        until(lambda: "Reloaded server configuration" in server.log_text(), server.log_text)
        assert "holdwater transfer" in server.log_text()
        as_operator(server, "transfer", "$G", "A")
        with Wire(server.port) as wire, Wire(server.port) as subscriber:
            check(wire, "S", messages)
            assert messages_of(wire, "MEMORY") == in_memory
            subscriber.sub("pushed")
            store(wire, "MEMORY", "later"), store(wire, "QUEUE", "later")
            assert subscriber.take().data == b"later"
            until(lambda: messages_of(wire, "MIRROR") == [*queued, "later"], lambda: ask(wire, "STREAM.INFO.MIRROR"))
            ask(wire, "CONSUMER.NAMES.QUEUE", wanted=lambda page: len(page["consumers"]) == 1 and page["consumers"] != before)


def cluster_without_accounts(context, **options):
    cluster = Cluster(context.binary, jetstream=True, **options)
    for member in cluster:
        member.routes = [other.route for other in cluster]
        member.more = f'server_tags: ["on:{member.name}"]\n'
    return cluster


@test(only_ours=True)
def a_cluster_transfers_its_streams_once_it_has_the_level(context):
    with cluster_without_accounts(context, room="max_cluster_level: 9") as cluster:
        cluster.until_healthy()
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            messages = {"ALL": fill(wire, "ALL", 3)} | {m.name: fill(wire, m.name, 1, [f"on:{m.name}"]) for m in cluster}
        for member in (n1, n2):
            member.stop()
            member.more += ACCOUNTS
            member.start()
        n3.reload(more=n3.more + ACCOUNTS)
        until(lambda: sum("`holdwater transfer '$G' ACCOUNT`" in s.get("remedy", "") for s in view(n1)["streams"]) == 4, lambda: view(n1))
        with n1.wire(**SYSTEM) as system:
            ask(system, "ACCOUNT.TRANSFER", {"from": "$G", "to": "A"}, wanted=lambda answer: "needs cluster level 10" in str(answer))
        cluster.room = ""
        for member in cluster:
            member.reload()
        until(lambda: all(member.get("/jsz")["meta_cluster"]["hw_level"] >= 10 for member in cluster))
        as_operator(n2, "transfer", "$G", "A")
        cluster.until_healthy()
        with n2.wire() as wire:
            for name, stored in messages.items():
                check(wire, name, stored)
            until_on(wire, "ALL", 3)


def miss_a_transfer(context, by_snapshot):
    with cluster_without_accounts(context, room=SHORT_LOG if by_snapshot else "") as cluster:
        cluster.until_healthy()
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            messages = {"ALL": fill(wire, "ALL", 3), "ONE": fill(wire, "ONE", 1, ["on:n3"])}
        n3.stop()
        for member in (n1, n2):
            member.reload(more=member.more + ACCOUNTS)
        as_operator(n1, "transfer", "$G", "A")
        if by_snapshot:
            with n1.wire() as wire:
                configure(wire, "CREATE", "PAD", 2, subjects=["PAD.>"], max_msgs=1)
            outrun_logs(cluster)
            n3.more += ACCOUNTS
        n3.start()
        if not by_snapshot:  # it serves $G when the entry comes
            n3.until_logged("streams were transferred")
            n3.reload(more=n3.more + ACCOUNTS)
        cluster.until_healthy()
        assert ("streams were transferred" in n3.log_text()) != by_snapshot  # only the entry is logged
        with n3.wire() as wire:
            lead_from(wire, "ALL", "n3")
            check(wire, "ALL", messages["ALL"])
            assert messages_of(wire, "ONE") == messages["ONE"]
        n3.kill(), n3.start()
        cluster.until_healthy()
        with n3.wire() as wire:
            check(wire, "ONE", messages["ONE"])


@test(only_ours=True)
def a_server_with_the_old_configuration_follows_a_transfer(context):
    miss_a_transfer(context, by_snapshot=False)


@test(only_ours=True)
def a_snapshot_brings_a_transfer_and_keeps_the_only_replica(context):
    miss_a_transfer(context, by_snapshot=True)
