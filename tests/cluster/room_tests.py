"""Streams that move or get more replicas, and the limits of servers and accounts."""

from lib.cluster.disks import fill, refusal, until_counted
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure, lead_catalog_from, until_on
from lib.cluster.replicated import publish_many
from lib.cluster.rig import ask, healthy_cluster, store
from lib.server import until
from run import test


def is_stored(answer):
    return answer and answer.data and b'"error"' not in answer.data


def until_reported(regions, server, kilobytes):
    """All servers have heard twice that it holds so much."""

    def reports():
        pages = (other.get("/clusterz")["cluster"]["servers"] for other in regions)
        return [one.get("storage", 0) for page in pages for one in page if one["name"] == server.name]

    until(lambda: min(reports()) >= kilobytes * 1000, reports)
    before = max(reports())
    with server.wire() as wire:
        configure(wire, "CREATE", server.name, 1, [server.name])
        publish_many(wire, [(server.name, "x")])
    until(lambda: min(reports()) > before, reports)


def tagged(regions):
    for server in regions:
        server.more += f'server_tags: ["{server.name}"]\n'
    return regions


@test(only_ours=True)
def a_stream_goes_only_to_servers_with_room_for_its_messages(context):
    regions = tagged(SuperCluster(context, {"east": 2, "west": 1}, jetstream=True))
    large, *small = regions
    for server in small:
        server.store = lambda server=server: f'jetstream {{ store_dir: "{server.dir}/store", max_file: 1MB }}\n'
    to_west = {"placement": {"cluster": "west"}}
    with regions, large.wire() as wire:
        regions.until_healthy()
        for name, kilobytes in ("BIG", 1200), ("FIRST", 600), ("SECOND", 600):
            configure(wire, "CREATE", name, 1, [large.name])
            configure(wire, "UPDATE", name, 1)
            fill(wire, name, kilobytes)
        until_counted(large, 2400)

        for subject, body in (
            ("STREAM.UPDATE.BIG", {"name": "BIG", **to_west}),
            ("STREAM.UPDATE.BIG", {"name": "BIG", "num_replicas": 2}),
            ("ACCOUNT.STREAM.MOVE.A.BIG", {"server": large.name}),
            ("STREAM.RESTORE.COPY", {"config": {"name": "COPY", **to_west}, "state": {"bytes": 1_200_000}}),
        ):
            assert "insufficient storage" in refusal(wire, subject, body), subject
        assert "remap" in refusal(wire, "STREAM.PEER.EVACUATE.BIG", {"peer": large.name})

        configure(wire, "UPDATE", "FIRST", 1, **to_west)
        assert "insufficient storage" in refusal(wire, "STREAM.UPDATE.SECOND", {"name": "SECOND", **to_west})
        until_on(wire, "FIRST", "west-1")
        ask(wire, "STREAM.PURGE.FIRST")
        configure(wire, "UPDATE", "SECOND", 1, **to_west)
        until_on(wire, "SECOND", "west-1")

        west = regions.server("west-1")
        assert "max_file_store" not in west.health()[1].get("warning", "")
        publish_many(wire, [("SECOND", bytes(500_000))])
        until(lambda: "max_file_store" in west.health()[1].get("warning", ""), west.health)


@test(only_ours=True)
def a_stream_that_moves_counts_once_for_its_account(context):
    regions = tagged(SuperCluster(context, {"east": 2, "west": 2}, jetstream=True))
    for server in regions:
        server.more = server.more.replace("jetstream: enabled", "jetstream: { max_file: 2500000 }")
    near, _, far, slow = regions
    with regions, near.wire() as wire:
        regions.until_healthy()
        configure(wire, "CREATE", "BIG", 2), configure(wire, "CREATE", "OTHER", 1, [near.name])
        fill(wire, "BIG", 1000)
        lead_catalog_from(near)
        whole = slow.more
        slow.stop()
        slow.more = whole.replace("{ max_file: 2500000 }", "disabled")  # the move cannot end
        slow.start()
        configure(wire, "UPDATE", "BIG", 2, placement={"cluster": "west"})
        until_reported(regions, far, 1000)
        assert "desired" in ask(wire, "STREAM.INFO.BIG")["cluster"]
        assert ask(wire, "INFO")["storage"] < 2_100_000
        store(wire, "OTHER", "during the move")

        slow.reload(more=whole)

        def has_moved():
            assert b"10002" not in wire.request("OTHER", "x").data
            return ask(wire, "INFO")["storage"] > 2_000_000 and "desired" not in ask(wire, "STREAM.INFO.BIG")["cluster"]

        until(has_moved, "the end of the move")
        until_on(wire, "BIG", "west-1 west-2")

        def is_limited():
            ask(wire, "STREAM.PURGE.OTHER")
            return b"10002" in wire.request("OTHER", bytes(600_000)).data

        until(is_limited, "the new replicas count")


@test(only_ours=True)
def the_replicas_of_a_server_that_is_down_count_for_their_account(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, _, n3 = cluster
        for member in cluster:
            member.reload(more=member.more.replace("jetstream: enabled", "jetstream: { max_file: 3500000 }"))
        configure(wire, "CREATE", "BIG", 3), configure(wire, "CREATE", "OTHER", 1, ["on:n1"])
        for number in range(20):
            until(lambda number=number: is_stored(wire.request("BIG", bytes(50_000), {"Nats-Msg-Id": number}, timeout=2)))
        n3.kill()
        until(lambda: [each["state"] for each in n1.get("/clusterz")["cluster"]["servers"] if each["name"] == "n3"] == ["offline"])
        ask(wire, "INFO", wanted=lambda info: info.get("storage", 0) > 2_850_000)

        def is_refused():
            ask(wire, "STREAM.PURGE.OTHER")
            return b"10002" in wire.request("OTHER", bytes(800_000)).data

        until(is_refused, "the replica on n3 counts")
        ask(wire, "STREAM.PURGE.BIG")
        until(lambda: not is_refused(), "the purge frees the room of all replicas")
