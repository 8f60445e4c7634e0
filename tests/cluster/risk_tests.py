"""What holdwater status says of risks: losses, missing copies, dead and evacuated servers."""

import json
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.cluster.commands import LOGIN, status, until_found, until_reported, until_shown
from lib.cluster.failover import fail_over, metric, until_unreachable
from lib.cluster.gateways import pin_of
from lib.cluster.read_replicas import KEY, until_current
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import administer, as_operator, configure, create_filled, until_on, wipe
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import HANG_S, until
from run import test


def set_option(server, option):
    plain = server.store
    server.store = lambda: plain().replace("store_dir", f"{option}, store_dir")


def losses(report, effect, only):
    places = [each for each in report["losses"] if each[effect]["count"] and only in (None, each["name"])]
    return {each["name"]: sorted(one["stream"] for one in each[effect]["streams"]) for each in places}


def until_losses(context, url, state, only=None, **wanted):
    """Returns the report. The state does not show a new stream's replica that is catching up; the losses do."""
    seen = {}

    def report():
        found = until_reported(context, url, state)
        seen.update({effect: losses(found, effect, only) for effect in wanted})
        return seen == wanted and found

    return until(report, lambda: seen)


@test(only_ours=True)
def status_tells_what_a_server_or_zone_would_take_along(context):
    with healthy_cluster(context.binary) as cluster:
        url = cluster["n1"].url
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3)
            until_shown(context, url, "ok", "any one server: nothing")
            configure(wire, "CREATE", "ONE", 1, placement={"tags": ["on:n3"]})
        for member, zone in zip(cluster, "aab", strict=True):
            member.stop()
            set_option(member, 'unique_tag: "az:"')
            member.more += f'\nserver_tags: ["az:{zone}", "on:{member.name}"]\n'
            member.start()
        until_shown(context, url, "ok", "1 stream with two replicas in one zone: A > S", "zone az:a: 1 stream would stop (A > S)")
        until_found(context, cluster["n1"], "shared_zone", "A > S")
        report = until_losses(context, url, "ok", no_copy={"n3": ["ONE"], "az:b": ["ONE"]}, no_majority={"az:a": ["S"]})
        assert [each["name"] for each in report["losses"] if each["stops_meta_group"]] == ["az:a"]

        cluster["n2"].kill()
        screen = until_shown(context, url, "degraded", "server n1: 1 stream would stop", 'follow "Replace a host"')
        assert "holdwater evacuate" not in screen
        assert re.search(r"n2 +offline for \d", screen)
        assert "peer-remove" not in screen or re.search(r"n2 +offline for \d+m", screen)
        with cluster["n1"].wire() as wire:
            for at in range(5):
                store(wire, "S", str(at))
        name = "holdwater_stream_replication_lag_entries"
        until(lambda: max(metric(member, name, 'stream_name="S"')[0] for member in cluster.running()) >= 5, "the lag")


@test(only_ours=True)
def status_does_not_count_on_a_server_that_has_just_frozen(context):
    with healthy_cluster(context.binary) as cluster:
        url = cluster["n1"].url
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3)
        until_shown(context, url, "ok", "any one server: nothing")
        cluster["n3"].signal(signal.SIGSTOP)
        _, screen = status(context, NATS_URL=url, **LOGIN)
        cluster["n3"].signal(signal.SIGCONT)
        assert "taken away? No" in screen and ": nothing" not in screen, screen


@test(only_ours=True)
def an_empty_replica_is_not_counted_as_a_copy(context):
    with healthy_cluster(context.binary, 5) as cluster:
        with cluster["n1"].wire() as wire:
            create_filled(wire, "S", 3)
            last, *lost = (cluster[name] for name in until_on(wire, "S", 3))
        for member in lost:
            wipe(member)
        for member in lost:  # one after the other, so that they come with two changes
            member.start()
            until(lambda m=member: m.get("/jsz").get("meta_cluster", {}).get("leader"), "the meta leader")
        until(lambda: sum(bool(member.get("/raftz?acc=A")) for member in cluster) == 3, "the empty replicas")
        until(lambda: len(last.get("/clusterz")["cluster"]["streams"][0]["waits_for"]) == 2, "their summaries")
        until_losses(context, last.url, "outage", no_copy={last.name: ["S"]}, no_majority={})


@test(only_ours=True)
def status_follows_an_evacuation_and_the_replacement_of_a_dead_server(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        url = cluster["n1"].url
        configure(wire, "CREATE", "S", 3)
        administer(cluster["n1"], "SERVER.EVACUATE", {"peer": "n3"})
        screen = until_shown(context, url, "degraded", "online, evacuated", "still has 1 replica", "on n3 that no other server can take")
        as_operator(cluster["n1"], *re.search("`holdwater (evacuate n3 --undo)`", screen)[1].split())
        assert "evacuated" not in until_shown(context, url, "ok")

        cluster["n3"].kill()
        for member in cluster.running():
            set_option(member, 'heal_after: "1s"')
            member.reload()
        until_shown(context, url, "degraded", "on n3 that no other server can take", "`nats server cluster peer-remove n3`",
                    "If the data of n3 is lost, start with an empty data directory")
        cluster.add("n4").start()
        until_shown(context, url, "degraded", "The vote of n3 still counts: a majority is 3 of 4", "it has no replicas")


@test(only_ours=True)
def status_advises_an_evacuation_if_a_server_can_take_the_replicas(context):
    with healthy_cluster(context.binary, 4) as cluster:
        with cluster["n1"].wire() as wire:
            configure(wire, "CREATE", "S", 3)
            lost = cluster[max(until_on(wire, "S", 3))]
        until_shown(context, cluster["n1"].url, "ok")
        lost.kill()
        until_shown(context, cluster["n1"].url, "degraded", f"`holdwater evacuate {lost.name}`", "offline for 15m")


@test(only_ours=True)
def status_names_the_backup_when_the_only_copy_is_offline(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "ONE", 1)
        lost = cluster[ask(wire, "STREAM.INFO.ONE")["cluster"]["leader"]]
        lost.kill()
        for member in cluster.running():
            set_option(member, 'heal_after: "1s"')
            member.reload()
        step = f"If the data of {lost.name} is lost, `holdwater restore` on the host"
        until_shown(context, next(iter(cluster.running())).url, "outage", step)


@test(only_ours=True)
def status_shows_a_move_that_waits(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        configure(wire, "CREATE", "S", 1, placement={"tags": ["on:n3"]})
        cluster["n3"].signal(signal.SIGSTOP)
        update = json.dumps({"name": "S", "placement": {"tags": ["on:n2"]}})

        def is_moving():
            wire.pub("$JS.API.STREAM.UPDATE.S", update, wire.new_inbox())
            return "moves" in cluster["n1"].get("/clusterz?details=true")["cluster"]

        until(is_moving, "the move")
        until_shown(context, cluster["n1"].url, "outage", "1 stream being moved", "A > S from n3 to n2")
        cluster["n3"].signal(signal.SIGCONT)
        assert "moves" not in until_reported(context, cluster["n1"].url, "ok")


@test(only_ours=True)
def status_warns_of_streams_without_their_read_replica(context):
    regions = SuperCluster(context, {"east": 2, "west": 1}, jetstream=True)
    east, west = regions["east"][0], regions["west"][0]
    west.store = lambda: f'jetstream {{ store_dir: "{west.dir}/store", max_file: 64MB }}\n'
    with regions, east.wire() as wire:
        configure(wire, "CREATE", "SAFE", 1, metadata={KEY: "east,west"})
        configure(wire, "CREATE", "LARGE", 1, metadata={KEY: "east,west"}, max_bytes=100 << 20)
        configure(wire, "CREATE", "HOME", 1, metadata={KEY: "east"})
        until_current(wire, "SAFE")
        missing = "1 stream without the read replica in west, as no server there has room"
        for server in east, west:
            until_shown(context, server.url, "warning", f"{missing}: A > LARGE", "only the own cluster east: A > HOME")
        until_found(context, west, "read_replica_missing", "A > LARGE")
        until_found(context, west, "no_other_region", "A > HOME")
        assert missing in str(east.health("?details=true"))
        east.until_logged(missing)
        until_losses(context, east.url, "warning", only="east", no_copy={"east": ["HOME", "LARGE"]}, only_read_replica={"east": ["SAFE"]})
        for name in "LARGE", "HOME":
            ask(wire, f"STREAM.DELETE.{name}")
        until_shown(context, east.url, "ok")
        west.kill()
        until_shown(context, east.url, "degraded", "read replica on west-1, which is offline", "region east: 1 stream would have NO")
        until_found(context, east, "read_replica_behind", "A > SAFE")
        until_found(context, east, "region_unreachable", "Cluster west")


@test(only_ours=True)
def status_names_archives_until_they_are_removed(context):
    with SuperCluster(context, {"east": 1, "west": 2}, jetstream=True) as regions:
        east, west = regions["east"][0], regions["west"][0]
        with east.wire() as wire:
            configure(wire, "CREATE", "S", 1, metadata={KEY: "east,west"})
            store(wire, "S", "kept")
            reader = regions.server(until_current(wire, "S"))
            reader.stop()
            store(wire, "S", "lost")
        east.kill()
        reader.start()
        until_unreachable(west, "east")
        assert "revoked since then work again" in fail_over(west, "east", "west", "--force")
        east.start()
        east.until_logged("last messages: up to 1, after sequence 1")
        for _ in "before", "after a restart":
            until_shown(context, west.url, "warning", "Warning for east-1: archived replicas", "stream-A-S-")
            east.stop()
            east.start()
        until_found(context, west, "archived_replicas", "stream-A-S-")
        shutil.rmtree(next(Path(east.dir).glob("store/**/bad/stream-*")))
        until_shown(context, west.url, "ok")


@test(only_ours=True)
def a_server_that_lacks_one_link_is_not_called_offline(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server").make("other")
        regions = SuperCluster(context, {"east": 2, "west": 1}, jetstream=True, gateway=f"tls {{ {certs.block()} }}")
        east, west = regions["east"][1], regions["west"][0]
        east.gateway = f"tls {{ {certs.block('other')} }}"
        with regions:
            until_shown(context, west.url, "ok")
            west.stop()
            west.gateway = f'tls {{ {certs.block()} pinned_certs: ["{pin_of(certs, "server")}"] }}'
            west.start()

            def view():
                return west.get("/clusterz")["cluster"]

            until(lambda: view()["servers"][1]["state"] == "no_link", view)
            until(lambda: "east-2 runs, but has no link" in view()["summary"], view)
            east.kill()
            until(lambda: view()["servers"][1]["state"] == "offline", view)


@test(only_ours=True)
def backup_and_status_work_through_a_region_without_jetstream(context):
    regions = SuperCluster(context, {"east": 2, "edge": 1}, jetstream=True)
    edge = regions["edge"][0]
    edge.store = lambda: ""
    for server in regions["east"]:
        set_option(server, f'backup_dir: "{server.dir}/backup"')

    def back_up():
        words = [context.binary, "backup", "--cluster", f"nats://sys:sys@{edge.client_url}"]
        return subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)

    with regions:
        end = back_up()
        assert end.returncode == 0 and end.stdout.count("backed up to") == 2, end
        until_shown(context, edge.url, "ok", "east-1", "east-2")
        regions["east"][1].kill()
        end = back_up()
        assert end.returncode == 2 and "east-2: NOT backed up" in end.stdout, end
