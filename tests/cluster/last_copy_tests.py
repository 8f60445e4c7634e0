"""A server that has the last copy of acknowledged messages is heard, or archives them."""

import json
import os
import re
import shutil
import subprocess
from pathlib import Path

from lib.cluster.erasing import tool
from lib.cluster.links import put_behind
from lib.cluster.replicas import create_filled
from lib.cluster.replicated import call, contents, create, lead, messages_of, publish, store_of, three
from lib.cluster.rig import Cluster, healthy_cluster, hold_port
from lib.line import Line
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

DEPS = Path(__file__).absolute().parents[2] / ".deps"
ARCHIVED = "replica was archived before it was discarded"


def roll_back_behind_n2(cluster, payloads, left_out=("WITNESS",)):
    """Only n1 and n3 acknowledge the payloads, and n1 loses them. n1 and n2 are down then."""
    n1, n2, _ = cluster
    n2.stop()
    n1.stop()
    shutil.copytree(store_of(n1), f"{n1.dir}/snapshot", ignore=shutil.ignore_patterns(*left_out))
    with n1.start().wire() as wire:
        for payload in payloads:  # one by one: retries during the election would change their order
            publish(wire, "S.x", payload)
        for n in range(2):  # with these entries n3 logs how far the log of n1 goes
            call(wire, f"CONSUMER.CREATE.S.c{n}", {"stream_name": "S", "config": {"durable_name": f"c{n}"}})
    n1.kill()
    shutil.rmtree(store_of(n1))
    os.rename(f"{n1.dir}/snapshot", store_of(n1))


@test(only_ours=True)
def a_distant_witness_is_heard_before_a_rolled_back_server_votes(context):
    cluster = Cluster(context.binary, jetstream=True)
    with Line() as line, hold_port() as closed:
        n1, n2, far = cluster
        put_behind(line, far, closed)
        with cluster:
            cluster.until_healthy()
            create(cluster, "S")
            roll_back_behind_n2(cluster, [b"precious"] * 5)
            line.delay_s = 0.7
            before = len(n1.log_text())
            n1.start()
            n2.start()
            n1.until_logged("the store is older than another server remembers it")
            line.delay_s = 0
            unaware = n1.log_text()[before:].partition("the store is older")[0]
            assert not re.search("new .*leader", unaware), unaware
            assert [data for _, data in contents(n1, "S")[1]] == [b"precious"] * 5
            assert "replica stopped" not in far.log_text()
            assert "replica is repaired account=$G stream=S from=n" in n1.log_text()


@test(only_ours=True)
def a_gateway_that_is_down_does_not_excuse_a_witness_that_has_yet_to_dial_in(context):
    with Cluster(context.binary, jetstream=True) as cluster, hold_port() as closed:
        n1, n2, n3 = cluster
        cluster.until_healthy()
        for member in cluster:
            member.kill()
        address = f"127.0.0.1:{closed.getsockname()[1]}"
        n1.routes, n2.routes = [n2.route], [n1.route, n3.route]
        n1.more += f"""debug: true
            gateway {{ name: {cluster.name}, listen: "127.0.0.1:-1", gateways: [{{ name: far, url: "nats://{address}" }}] }}\n"""
        before = len(n1.log_text())
        n2.start()
        n1.start()
        until(lambda: re.search("new .*leader", n1.log_text()[before:]), n1.log_text)
        waiting = re.split("new .*leader", n1.log_text()[before:])[0]
        assert waiting.count(f"Trying to connect to route on {address}") >= 4, waiting  # it dials each second


def outvote_n3(cluster, payloads):
    """The others go on without the payloads, while n3 is down."""
    n1, n2, n3 = cluster
    create(cluster, "S")
    cluster.until_healthy()
    roll_back_behind_n2(cluster, payloads)
    n3.kill()
    n1.start()
    with n2.start().wire() as wire:
        publish(wire, "S.x", b"other")
    lead(n2, "S")


def run_logged_command(context, member, start, **env):
    command = re.search(f": ({start} .*)", member.log_text())[1]
    path = f"{DEPS}:{Path(context.binary).absolute().parent}:{os.environ['PATH']}"
    done = subprocess.run(["sh", "-c", command], cwd=member.dir, env={"PATH": path, "HOME": member.dir} | env, capture_output=True)
    assert done.returncode == 0, done


def archives_and_restores(context, store, command):
    payloads = [b"precious %d" % n + os.urandom(100_000) for n in range(50)]
    with three(context, store) as cluster, Server(context.binary) as spare:
        outvote_n3(cluster, payloads)
        with cluster["n2"].wire() as wire:
            wire.sub("$JS.EVENT.ADVISORY.STREAM.REPLICA_ARCHIVED.S")
            n3 = cluster["n3"].start()
            n3.until_logged(f"{ARCHIVED} account=$G stream=S")
            advisory = json.loads(wire.take(lambda op: "ARCHIVED" in getattr(op, "subject", ""), HANG_S).data)
        assert (advisory["server"], advisory["messages"]) == ("n3", len(payloads))
        is_plain = any(b"precious" in path.read_bytes() for path in (store_of(n3) / advisory["archive"]).iterdir())
        assert is_plain == (not store)
        run_logged_command(context, n3, command, NATS_URL=f"127.0.0.1:{spare.port}", HOLDWATER_KEY="secret")
        with Wire(spare.port) as wire:
            assert [data for _, data in messages_of(wire, "S")] == payloads
            call(wire, "CONSUMER.INFO.S.c1")
        cluster.until_healthy()
        assert [data for _, data in contents(n3, "S")[1]] == [b"other"]


@test(only_ours=True)
def an_outvoted_replica_is_archived_and_the_logged_command_restores_it(context):
    archives_and_restores(context, "", "nats backup")


@test(only_ours=True)
def the_archive_of_an_encrypted_store_is_encrypted(context):
    archives_and_restores(context, 'key: "secret"', "holdwater decrypt-archive")


@test(only_ours=True)
def an_archive_that_cannot_be_written_waits_for_the_operator(context):
    with three(context, "") as cluster:
        outvote_n3(cluster, [b"precious"])
        n1, n2, n3 = cluster
        n1.stop()
        n2.stop()
        bad = store_of(n3.start()) / "bad"
        shutil.rmtree(bad, ignore_errors=True)
        bad.touch()
        n1.start()
        n1.until_logged("the store is older")
        n2.start()
        n3.until_logged("replica cannot be archived")
        n3.stop()
        bad.unlink()
        bad.mkdir()
        run_logged_command(context, n3, "touch")
        n3.start().until_logged("replica was discarded without an archive")
        cluster.until_healthy()


@test(only_ours=True)
def a_restore_of_all_servers_logs_its_progress_and_no_error(context):
    with three(context, "") as cluster:
        n1, n2, n3 = cluster
        create(cluster, "S")
        with n1.wire() as wire:
            publish(wire, "S.x")
        for member in cluster:
            tool(context, "backup", f"{member.dir}/store", f"{member.dir}/backup")
        for member in cluster:
            member.kill()
            shutil.rmtree(f"{member.dir}/store")
            tool(context, "restore", f"{member.dir}/backup", f"{member.dir}/store")
        before = {member: len(member.log_text()) for member in cluster}
        n1.start()
        n2.start()
        until(lambda: re.search(r"restored from a backup of 2\S+Z; waiting for n3\n", n1.log_text()), n1.log_text)
        assert "restore complete" not in n1.log_text()
        n3.start()
        for member in cluster:
            member.until_logged("restore complete")
        for member in cluster:
            errors = re.findall(r"\[ERR\] (?!Error trying to connect).*", member.log_text()[before[member] :])
            assert not errors, errors
            assert not list(store_of(member).glob("bad/stream-*"))
        assert len(contents(n3, "S")[1]) == 1


def check_warning_for_one_replica(context, left_out):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, _ = cluster
        create(cluster, "S")
        with n1.wire() as wire:
            create_filled(wire, "ONE", 1, ["on:n1"])
        roll_back_behind_n2(cluster, [b"precious"], left_out)
        assert "may have lost" not in n1.log_text()
        n1.start()
        n2.start()
        until(lambda: "may have lost writes" in n1.health()[1].get("warning", ""), n1.health)
        assert re.findall(r"may have lost its last writes .*stream=(\S+)", n1.log_text()) == ["ONE"]


@test(only_ours=True)
def a_rolled_back_server_names_its_streams_with_one_replica(context):
    check_warning_for_one_replica(context, ["WITNESS"])


@test(only_ours=True)
def an_old_copy_of_a_store_names_its_streams_with_one_replica(context):
    check_warning_for_one_replica(context, [])
