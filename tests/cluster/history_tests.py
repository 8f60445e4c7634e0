"""A restore, a rescue and a failover each begin a history, whose backups and servers harm no other."""

import contextlib
import signal
import tempfile
from pathlib import Path

from lib.cluster.commands import until_found
from lib.cluster.failover import IN_WEST, fail_over, until_copied, until_unreachable
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, create_filled, messages_of, wipe
from lib.cluster.repositories import as_admin, filled_cluster, tool
from lib.cluster.rig import Cluster, store
from lib.server import HANG_S, until
from run import test


def restore_new(member):
    Path(member.dir, "server.conf").write_text(member.text())
    tool(member, "restore")


def histories(member):
    return tool(member, "backup", "--list")["histories"]


def files_in(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@test(only_ours=True)
def a_rehearsal_changes_no_backup_and_a_restore_asks_which_history_is_meant(context):
    with filled_cluster(context, room="key: secret, ") as (live, messages):
        n1 = live["n1"]
        target = Path(tool(n1, "backup")["target"]).parent
        for _ in range(3):
            as_admin(n1, "backup", "--cluster")
        before = files_in(target)
        copy = Cluster(context.binary, jetstream=True, conf=live.conf.replace("off", "off, keep: 1s"), room=live.room)
        for member in copy:
            member.routes = [other.route for other in copy]
        restore_new(copy["n1"]), restore_new(copy["n3"])  # n2 starts empty
        tool(copy["n1"], "backup", "--keep", "1ns")
        with copy:
            copy.until_healthy()
            with copy["n1"].wire() as wire:
                store(wire, "ALL", "rehearsal")
            until(lambda: not any(Path(member.dir, "store/jetstream/RESTORED").exists() for member in copy))
            for member in [*copy] * 3:
                tool(member, "backup", "--keep", "1ns")
            assert before.items() <= files_in(target).items()
            for member in live:  # as if they were lost before their next backup
                assert tool(member, "restore", f"{member.dir}/other", code=2)["error"].count("--history") == 2
            with n1.wire() as wire:
                store(wire, "ALL", "live")
            as_admin(n1, "backup", "--cluster"), as_admin(copy["n1"], "backup", "--cluster")
        first, rehearsal = histories(n1)
        assert rehearsal["parent"] == first["id"] and rehearsal["cause"] == "restore"
        tool(n1, "backup", "--verify")
        one_stream = "restore", "--stream", "ALL", "--as", "OLD", "--to", n1.url
        for words in one_stream, ("restore", "--plan"), ("restore", f"{n1.dir}/other"):
            said = tool(n1, *words, code=2)["error"]
            assert f"--history {first['id']}" in said and f"--history {rehearsal['id']}" in said, said
        tool(n1, *one_stream, "--history", rehearsal["id"])
        with n1.wire() as wire:
            assert messages_of(wire, "OLD") == [*messages, "rehearsal"]

        for member in live:
            wipe(member)
        for member in live:
            tool(member, "restore", "--history", first["id"]), member.start()
        live.until_healthy()
        with n1.wire() as wire:
            assert messages_of(wire, "ALL") == [*messages, "live"]
        until(lambda: not any(Path(member.dir, "store/jetstream/RESTORED").exists() for member in live))
        as_admin(n1, "backup", "--cluster")
        _, _, present = histories(n1)
        assert all(present["id"] in one["command"] for one in tool(n1, "restore", "--plan")["targets"])
        assert "newest backup" in tool(n1, "backup", "--remove-history", present["id"], code=2)["error"]
        for ended in rehearsal, first:
            assert tool(n1, "backup", "--remove-history", ended["id"])["backups_removed"]
            tool(n1, "backup", "--verify")
        assert histories(n1) == [present] and len(list(target.glob("*/chunks/*"))) == 3


@test(only_ours=True)
def a_restored_copy_of_a_live_server_stops_and_another_namesake_is_reported(context):
    with filled_cluster(context) as (cluster, _):
        n1, n2, n3 = cluster
        as_admin(n1, "backup", "--cluster")
        cluster.add("n2", "namesake", routes=[n3.route]).start()
        for peer in n1, n2:  # it meets its original, or only a server that refuses it
            copy = cluster.add("n1", peer.route, routes=[peer.route])
            restore_new(copy)
            for _ in range(2):
                copy.launch([context.binary, "-c", f"{copy.dir}/server.conf", "-a", "127.0.0.1", "-p", "-1"], [1])
                assert copy.process.wait(HANG_S) == 1
            assert copy.log_text().count("restored copy of a server that still runs") == 2
            assert copy.log_text().count("Starting JetStream") == 1
        until(lambda: "two servers" in str(n3.health()))
        assert 'two servers have the name "n2"' in " ".join(as_admin(n1, "status", code=1).split())
        until_found(context, n1, "duplicate_name", 'the name "n2"')
        as_admin(n1, "backup", "--cluster")
        assert [one["cause"] for one in histories(n1)] == ["first"]


@test(only_ours=True)
def a_restored_server_replaces_one_that_hangs_with_open_routes(context):
    with filled_cluster(context) as (cluster, messages):
        n1, _, n3 = cluster
        as_admin(n1, "backup", "--cluster")
        new = cluster.add("n3", "new", routes=n3.routes)
        restore_new(new)
        n3.signal(signal.SIGSTOP)
        try:
            new.start()
            new.until_logged("restore complete")
        finally:
            n3.kill()
        assert "duplicate name" in new.log_text()
        with new.wire() as wire:
            assert messages_of(wire, "ONE") == messages


@test(only_ours=True)
def a_rescue_begins_a_history_that_returning_servers_join(context):
    with filled_cluster(context) as (cluster, _):
        n1, n2, n3 = cluster
        as_admin(n1, "backup", "--cluster")
        n1.kill(), n2.kill()
        until(lambda: not n3.get("/jsz")["meta_cluster"].get("leader"))
        administer(n3, "META.RESCUE", {"quorum_needed": 1})
        n3.until_logged("is rescued")
        n1.start(), n2.start()
        cluster.until_healthy()
        as_admin(n3, "backup", "--cluster")
        assert [one["cause"] for one in histories(n1)] == ["rescue"]
        assert tool(n1, "backup", "--keep", "1ns")["backups_removed"] == 1


@contextlib.contextmanager
def backed_up_regions(context):
    with tempfile.TemporaryDirectory() as folder:
        block = f'backup {{ to: "{folder}", every: off }}\n'
        with SuperCluster(context, {"east": 1, "west": 1}, conf=block, jetstream=True, rtt_s=0) as regions:
            east, _ = regions
            regions.until_healthy()
            with east.wire() as wire:
                messages = create_filled(wire, "S", 1, metadata=IN_WEST)
                until_copied(wire, "S", "west")
            as_admin(east, "backup", "--cluster")
            yield regions, messages


@test(only_ours=True)
def a_restore_follows_a_failover_although_the_lost_region_writes_last(context):
    with backed_up_regions(context) as (regions, messages):
        east, west = regions
        regions.cut("east")
        until_unreachable(west, "east")
        fail_over(west, "east", "west", "--force")
        for server in west, east:
            with server.wire() as wire:
                store(wire, "S", server.name)
        point = tool(west, "backup")["time"]
        tool(east, "backup")
        assert tool(west, "restore", f"{west.dir}/other")["time"] == point
        for server in regions:
            as_admin(server, "backup", f"{server.dir}/store", f"{west.dir}/plain/{server.name}")
        for name, source in ("A", ["-c", f"{west.dir}/server.conf"]), ("B", [f"{west.dir}/plain"]):
            as_admin(west, "restore", *source, "--stream", "S", "--as", name, "--to", f"nats://a:a@{west.client_url}")
            with west.wire() as wire:
                assert messages_of(wire, name) == [*messages, west.name]


@test(only_ours=True)
def a_region_that_is_restored_to_its_latest_point_joins_the_intact_one(context):
    with backed_up_regions(context) as (regions, messages):
        east, _ = regions
        wipe(east)
        tool(east, "restore"), east.start()
        regions.until_healthy()
        with east.wire() as wire:
            store(wire, "S", "again")
            assert messages_of(wire, "S") == [*messages, "again"]
