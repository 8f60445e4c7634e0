"""Healing and moves among servers with little room, and beside a disk that has failed."""

import contextlib
import os
import re
import resource

from lib.cluster.clocks import give_clock
from lib.cluster.commands import until_found, until_reported, until_shown
from lib.cluster.disks import refusal, set_failing
from lib.cluster.replicas import administer, configure, create_filled, error_of, lead_catalog_from, messages_of, until_meta, until_on
from lib.cluster.replicated import publish_many
from lib.cluster.rig import ACCOUNTS, Cluster, ask, healthy_cluster, hold_port, store
from lib.line import Line
from lib.server import until
from lib.volume import MIB, volume
from run import Skip, test

SIZE, STREAM_MB = 96 * MIB, 30


def fill(wire, name, megabytes):
    publish_many(wire, [(name, os.urandom(250_000)) for _ in range(4 * megabytes)])


def leave_free(member, free_bytes):
    """Another program takes the rest. Returns its file."""
    folder = f"{member.dir}/store"
    space = os.statvfs(folder)
    with open(f"{folder}/foreign", "ab") as file:
        os.posix_fallocate(file.fileno(), file.tell(), space.f_bavail * space.f_frsize - free_bytes)
    return file.name


def logged(cluster, text):
    return sum(member.log_text().count(text) for member in cluster)


def until_sized(cluster, megabytes):
    """n1 leads the catalog, and knows the size of the stream."""
    lead_catalog_from(cluster["n1"])
    until(lambda: administer(cluster["n1"], "META.BALANCE.PLAN")["servers"][0]["bytes"] > megabytes * 950_000, "the size")


@contextlib.contextmanager
def with_a_spare(context, heal_after, free_bytes=None):
    """S is on n1, n2 and n3. n4 has a small volume, and is behind the line that this yields too."""
    with contextlib.ExitStack() as stack:
        closed, line = stack.enter_context(hold_port()), stack.enter_context(Line(0.005))
        block = f'advertise: "127.0.0.1:{closed.getsockname()[1]}"'
        cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, block=block, room=f"heal_after: {heal_after}, max_file: 1GB")
        members = list(cluster)
        for member in members:
            member.routes = [other.route for other in members if other is not member]
        stack.enter_context(cluster).until_healthy()
        wire = stack.enter_context(cluster["n1"].wire())
        configure(wire, "CREATE", "S", 3)
        fill(wire, "S", STREAM_MB)
        spare = cluster.add("n4")
        spare.routes = [f"nats://127.0.0.1:{line.to(member.cluster_port)}" for member in members]
        stack.enter_context(volume(f"{spare.dir}/store", SIZE))
        stack.callback(spare.kill)
        if free_bytes:
            leave_free(spare, free_bytes)
        spare.start()
        until_meta(cluster["n1"], 4, 3)
        until_sized(cluster, STREAM_MB)
        yield cluster, wire, line


def until_moving(cluster, wanted):
    def moves():
        return [(move.get("from"), move.get("to")) for move in cluster["n1"].get("/clusterz?details=true")["cluster"].get("moves", [])]

    until(lambda: moves() == wanted, moves)


@test(only_ours=True)
def healing_waits_for_room_on_the_volume(context):
    with with_a_spare(context, '"1s"', free_bytes=32 * MIB) as (cluster, wire, _):
        foreign = f"{cluster['n4'].dir}/store/foreign"
        assert "insufficient storage" in refusal(wire, "ACCOUNT.STREAM.MOVE.A.S", {"server": "n3"})
        cluster["n3"].kill()
        screen = until_shown(context, cluster["n1"].url, "degraded", "1 stream waiting for room", "on its volume: A > S")
        lacking = int(re.search(r"n4 lacks (\d+) MiB", screen)[1])
        store(wire, "S", "meanwhile")
        assert not logged(cluster, "replica moves")
        os.truncate(foreign, os.path.getsize(foreign) - (lacking + 5) * MIB)
        until_on(wire, "S", "n1 n2 n4")


@test(only_ours=True)
def healing_waits_for_room_that_is_reserved(context):
    with healthy_cluster(context.binary, room='heal_after: "1s", max_file: 40MB') as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 3, max_bytes=20 * MIB)
        cluster.add("n4", conf='\nserver_tags: ["on:n4"]\n').start()
        until_meta(cluster["n1"], 4, 3)
        configure(wire, "CREATE", "OTHER", 1, ["on:n4"], max_bytes=18 * MIB)
        cluster["n3"].kill()
        until_shown(context, cluster["n1"].url, "degraded", "n4 lacks 3 MiB of max_file_store: A > S")
        until_found(context, cluster["n1"], "lacks_room", "n4 lacks 3 MiB")
        (risk,) = (risk for risk in until_reported(context, cluster["n1"].url, "degraded")["risks"] if risk["kind"] == "lacks_room")
        assert (risk["server"], risk["lacking_bytes"]) == ("n4", 38 * MIB * 10 // 9 - 40 * MIB)
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n3"})
        until_on(wire, "S", "n1 n2 n4")


@test(only_ours=True)
def a_copy_whose_server_fills_up_is_taken_back(context):
    with with_a_spare(context, "off") as (cluster, wire, line):
        for count, subject in enumerate(("ACCOUNT.STREAM.MOVE.A.S", "STREAM.PEER.EVACUATE.S"), 1):
            line.bytes_per_s = 100_000
            ask(wire, subject, {"server" if "MOVE" in subject else "peer": "n3"})
            until_moving(cluster, [("n3", "n4")])
            foreign = leave_free(cluster["n4"], 0)
            until(lambda count=count: logged(cluster, "a move is taken back") == count, "the warning")
            line.bytes_per_s = 0
            until_on(wire, "S", "n1 n2 n3")
            until(lambda: cluster["n4"].get("/jsz")["streams"] == 0, "n4 drops its replica")
            store(wire, "S", "afterwards")
            os.remove(foreign)


@test(only_ours=True)
def a_copy_whose_server_runs_out_of_memory_is_taken_back(context):
    with with_a_spare(context, "off") as (cluster, wire, line):
        line.bytes_per_s = 100_000
        ask(wire, "ACCOUNT.STREAM.MOVE.A.S", {"server": "n3"})
        until_moving(cluster, [("n3", "n4")])
        resource.prlimit(cluster["n4"].process.pid, resource.RLIMIT_RSS, (MIB, resource.RLIM_INFINITY))
        until(lambda: logged(cluster, "add memory there, and ask for the move again"), "the warning")
        line.bytes_per_s = 0
        until_on(wire, "S", "n1 n2 n3")
        store(wire, "S", "afterwards")


@test(only_ours=True)
def healing_that_was_taken_back_begins_again_when_there_is_room(context):
    with with_a_spare(context, '"1s"') as (cluster, wire, line):
        line.bytes_per_s = 100_000
        cluster["n3"].kill()
        until_moving(cluster, [("n3", "n4")])
        foreign = leave_free(cluster["n4"], 0)
        until(lambda: logged(cluster, "a move is taken back"), "the warning")
        line.bytes_per_s = 0
        until_shown(context, cluster["n1"].url, "degraded", "waiting for room, as n4 lacks")
        store(wire, "S", "meanwhile")
        os.remove(foreign)
        until_on(wire, "S", "n1 n2 n4")


@test(only_ours=True)
def an_evacuation_is_cancelled_until_it_is_asked_for_again(context):
    with with_a_spare(context, '"1h"') as (cluster, wire, line):
        line.bytes_per_s = 100_000
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n3"})
        until_moving(cluster, [("n3", "n4")])
        assert ask(wire, "STREAM.CANCEL_MOVE.S")["config"]["num_replicas"] == 3
        line.bytes_per_s = 0
        until_on(wire, "S", "n1 n2 n3")
        assert error_of(wire, "STREAM.CANCEL_MOVE.S") == 10129
        assert logged(cluster, "replica moves") == 1
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n3"})
        until_on(wire, "S", "n1 n2 n4")


@test(only_ours=True)
def a_server_whose_disk_has_failed_is_healed(context):
    if not context.layer:
        raise Skip("needs --layer")
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS, room='heal_after: "1h"')
    give_clock(cluster["n3"], context.layer)
    with cluster, cluster["n1"].wire() as wire:
        cluster.until_healthy()
        messages = create_filled(wire, "S", 3)
        cluster.add("n4").start()
        until_meta(cluster["n1"], 4, 3)
        set_failing(cluster["n3"], True)
        store(wire, "S", "beside the failed disk")
        messages.append("beside the failed disk")
        until_shown(context, cluster["n1"].url, "degraded", "`holdwater evacuate n3`", "its disk has written nothing for 1h")
        cluster.room = 'heal_after: "1s"'
        for member in cluster:
            member.reload()
        until_on(wire, "S", "n1 n2 n4")
        assert messages_of(wire, "S") == messages
