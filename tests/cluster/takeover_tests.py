"""The binary is swapped under a stopped cluster of nats-server."""

import json
import os
import shutil
import subprocess

from deployment import Deployment
from lib.cluster.replicas import error_of, messages_of, until_on
from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.takeover import add_consumer, deliver, genuine, swap, until_unhealthy
from lib.server import until
from run import test


def create(wire, name, replicas, messages=(), **config):
    info = ask(wire, f"STREAM.CREATE.{name}", {"name": name, "num_replicas": replicas, **config})
    for message in messages:
        store(wire, name, message)
    return info


@test(only_ours=True)
def a_swapped_cluster_has_the_newest_replica_of_everything(context):
    with healthy_cluster(genuine(context)) as cluster:
        n1, n2, n3 = cluster
        singles = [f"single{n}" for n in range(6)]
        with n2.wire() as wire:
            created = create(wire, "ALL", 3, "abc")["created"]
            create(wire, "DELETED", 3, "x"), create(wire, "AGAIN", 3, "old")
            create(wire, "MEMORY", 3, "x", storage="memory")
            create(wire, "MIRROR", 3, mirror={"name": "ALL"})
            for member in cluster:
                create(wire, member.name, 1, [member.name], placement={"tags": [f"on:{member.name}"]})
            add_consumer(wire, "ALL", "shared"), add_consumer(wire, "ALL", "deleted"), add_consumer(wire, "MEMORY", "c")
            for name in singles:
                add_consumer(wire, "ALL", name, num_replicas=1)
                deliver(wire, "ALL", name)
            n1.stop()
            for subject in "STREAM.DELETE.DELETED", "STREAM.DELETE.AGAIN", "CONSUMER.DELETE.ALL.deleted":
                ask(wire, subject, wanted=lambda answer: answer.get("error", {"code": 404})["code"] == 404)
            create(wire, "AGAIN", 2, "n")
            store(wire, "ALL", "d")
            wire.request(deliver(wire, "ALL", "shared").reply, "+ACK")
            deliver(wire, "ALL", "shared")
            ask(wire, "CONSUMER.INFO.ALL.shared", wanted=lambda info: info.get("ack_floor", {}).get("stream_seq") == 1)
        swap(cluster, context.binary)
        n2.routes = n3.routes = n1.routes = [n1.route]  # two can bootstrap
        n1.start(), n2.start()
        until_unhealthy(n1, "waiting for 1 of its 3 servers")
        with n1.wire() as wire:
            assert wire.api("STREAM.CREATE.n3", {"name": "n3"})["error"]["err_code"] == 10008
        n3.start()
        n3.until_logged("stream taken over")
        n3.kill(), n3.start()
        cluster.until_healthy()
        with n1.wire() as wire:
            assert ask(wire, "STREAM.NAMES")["streams"] == ["AGAIN", "ALL", "MEMORY", "MIRROR", "n1", "n2", "n3"]
            assert ask(wire, "STREAM.INFO.ALL")["created"] == created
            until_on(wire, "ALL", "n1 n2 n3"), until_on(wire, "MEMORY", "n1 n2 n3")
            assert messages_of(wire, "ALL") == list("abcd") and messages_of(wire, "AGAIN") == ["n"]
            for member in cluster:
                until_on(wire, member.name, member.name)
                assert messages_of(wire, member.name) == [member.name]
            assert ask(wire, "CONSUMER.NAMES.MEMORY")["consumers"] == ["c"]
            assert store(wire, "ALL", "e")["seq"] == 5
            until(lambda: messages_of(wire, "MIRROR") == list("abcde"), "the mirror")
            ask(wire, "STREAM.DELETE.n2")

        swap(cluster, context.binary, "kill")
        shutil.rmtree(f"{n2.dir}/store/jetstream.holdwater")  # its old files must not bring n2 back
        for member in cluster:
            member.start()
        cluster.until_healthy()
        with n2.wire() as wire:
            assert error_of(wire, "STREAM.INFO.n2") == 10059
            positions = {
                info["name"]: (info["delivered"]["stream_seq"], info["num_ack_pending"])
                for info in ask(wire, "CONSUMER.LIST.ALL")["consumers"]
            }
            assert positions == {"shared": (2, 1)} | dict.fromkeys(singles, (1, 1)), positions


@test(only_ours=True)
def imported_members_and_an_empty_one_make_one_cluster(context):
    with healthy_cluster(genuine(context), room="key: secret") as cluster:
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            create(wire, "ALL", 3, "abc"), create(wire, "MEMORY", 1, storage="memory")
        swap(cluster, context.binary)
        os.rename(f"{n2.dir}/store", f"{n2.dir}/old")
        for words in 2 * ([f"{n1.dir}/store"], [f"{n2.dir}/old", "-sd", f"{n2.dir}/store"]):
            printed = subprocess.check_output([context.binary, "import", *words, "--json"], env=os.environ | {"HOLDWATER_KEY": "secret"})
            assert json.loads(printed)["done"]
        for folder in f"{n1.dir}/store/jetstream", f"{n2.dir}/old", f"{n3.dir}/store":
            shutil.rmtree(folder)
        for member in n3, n2, n1:
            member.start()
        cluster.until_healthy()
        with n3.wire() as wire:
            assert ask(wire, "STREAM.NAMES")["streams"] == ["ALL", "MEMORY"]
            until_on(wire, "ALL", "n1 n2 n3")
            assert messages_of(wire, "ALL") == list("abc")
        assert not os.path.exists(f"{n2.dir}/store/jetstream/imported")


@test(only_ours=True)
def a_killed_cluster_is_taken_over_when_its_account_is_there_and_can_go_back(context):
    with healthy_cluster(genuine(context)) as cluster:
        n1 = cluster["n1"]
        with n1.wire() as wire:
            create(wire, "ONE", 1, "abc", placement={"tags": ["on:n1"]})
            create(wire, "MEMORY", 3, storage="memory")
            add_consumer(wire, "MEMORY", "c")
        swap(cluster, context.binary, "kill")
        whole, n1.more = n1.more, n1.more.replace("jetstream: enabled,", "")
        for member in cluster:
            member.start()
        until_unhealthy(n1, "stream 'A > ONE' cannot be restored: this server lacks the account")
        assert all(member.health()[0] == 503 for member in cluster)
        n1.more = whole
        for binary in context.binary, genuine(context):
            swap(cluster, binary)
            for member in cluster:
                member.start()
            cluster.until_healthy()
            with n1.wire() as wire:
                assert messages_of(wire, "ONE") == list("abc")
                assert ask(wire, "CONSUMER.NAMES.MEMORY")["consumers"] == ["c"]


@test(only_ours=True)
def accounts_of_a_resolver_are_taken_over_before_a_client_comes(context):
    cluster = Deployment(genuine(context), login="jwt")
    cluster.room = "max_file: 1GB"
    with cluster:
        with cluster["n1"].wire() as wire:
            create(wire, "ALL", 3, "abc")
        swap(cluster, context.binary)
        for host in cluster:
            host.program = context.binary
            host.start()
        cluster.until_healthy()
        assert [host.get("/jsz")["messages"] for host in cluster] == [3, 3, 3]


@test(only_ours=True)
def a_partial_takeover_goes_on_without_a_lost_member(context):
    with healthy_cluster(genuine(context)) as cluster:
        n1, n2, n3 = cluster
        with n1.wire() as wire:
            create(wire, "ONE", 1, "xy", placement={"tags": ["on:n3"]})
            create(wire, "ALL", 3, "abc")
        swap(cluster, context.binary)
        cluster.room += ", takeover: partial"
        for member in n1, n2:
            member.routes = [n1.route, n2.route]
            member.start()
        cluster.until_healthy()
        with n1.wire() as wire:
            assert store(wire, "ALL", "d")["seq"] == 4
            assert messages_of(wire, "ALL") == list("abcd")
            assert error_of(wire, "STREAM.INFO.ONE") == 10118
            n3.start()
            until_on(wire, "ONE", "n3"), until_on(wire, "ALL", "n1 n2 n3")
            assert messages_of(wire, "ONE") == list("xy") and messages_of(wire, "ALL") == list("abcd")
