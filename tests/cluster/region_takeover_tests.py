"""The binary is swapped under a super-cluster of nats-server, one region at a time."""

import types

from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import configure, create_filled, error_of, messages_of, until_on
from lib.cluster.rig import ask, store
from lib.cluster.takeover import add_consumer, deliver, genuine, until_unhealthy
from lib.server import until
from run import test


def stop_for_swap(servers, binary):
    for server in servers:
        server.stop()
        server.binary = binary


def until_healthy(servers):
    until(lambda: all(server.health()[0] == 200 for server in servers), lambda: [server.health() for server in servers])


def swap_first_region(regions, name, binary):
    """Step 1 of the manual."""
    stop_for_swap(regions[name], binary)
    room, regions.room = regions.room, regions.room + ", takeover: partial"
    for server in regions[name]:
        server.remotes_by_name = {}
        server.start()
    regions.room = room
    until_healthy(regions[name])


def offline_streams(server):
    return {stream["name"] for stream in server.get("/clusterz")["cluster"]["streams"] if stream["state"] == "offline"}


def create_in(wire, region, name, replicas, **config):
    """The stream is not pinned to the region."""
    messages = create_filled(wire, name, replicas, placement={"cluster": region}, **config)
    configure(wire, "UPDATE", name, replicas, **config)
    return messages


@test(only_ours=True)
def streams_stay_offline_until_their_region_is_taken_over(context):
    before = types.SimpleNamespace(binary=genuine(context), is_ours=False)
    with SuperCluster(before, {"east": 2, "west": 3, "south": 2}, jetstream=True) as regions:
        east, west, south = (regions[name] for name in ("east", "west", "south"))
        with west[1].wire() as wire:
            messages = create_in(wire, "west", "WEST", 3)
            create_in(wire, "west", "MEMORY", 3, storage="memory"), create_in(wire, "west", "UNWANTED", 1)
            create_in(wire, "east", "EAST", 2), create_in(wire, "east", "DELETED", 1)
            create_filled(wire, "SOUTH", 2, placement={"cluster": "south"})
            configure(wire, "CREATE", "COPY", 1, sources=[{"name": "WEST"}], placement={"cluster": "east"})
            configure(wire, "CREATE", "MIRROR", 1, mirror={"name": "EAST"}, placement={"cluster": "west"})
            until(lambda: messages_of(wire, "COPY") == messages == messages_of(wire, "MIRROR"), "the copies")
            add_consumer(wire, "WEST", "C")
            created = ask(wire, "STREAM.INFO.WEST")["created"]

        gateways = east[0].remotes_by_name
        swap_first_region(regions, "east", context.binary)
        east[0].kill(), east[1].stop()  # one has the placeholders in its log, and one in a checkpoint
        until_healthy([server.start() for server in east])
        with east[0].wire() as wire:
            until(lambda: offline_streams(east[0]) == {"WEST", "MEMORY", "UNWANTED", "MIRROR", "SOUTH"}, "the diagnosis")
            assert "nats-server@west is not taken over yet" in east[1].health("?details=true")[1]["warning"]
            assert east[0].health("?js-settled=true")[0] == 503
            assert error_of(wire, "STREAM.INFO.WEST") == error_of(wire, "ACCOUNT.STREAM.MOVE.A.WEST", {}) == 10118
            assert error_of(wire, "STREAM.CREATE.WEST", {"name": "WEST"}) == 10058
            assert error_of(wire, "STREAM.CREATE.X", {"name": "X", "subjects": ["WEST"]}) == 10065
            assert not wire.request("WEST", "refused").data
            store(wire, "EAST", "meanwhile")
            ask(wire, "STREAM.DELETE.DELETED"), ask(wire, "STREAM.DELETE.UNWANTED")
        with west[1].wire() as wire:
            create_in(wire, "west", "NEW", 3)
            west[0].stop()
            store(wire, "WEST", "meanwhile")
            wire.request(deliver(wire, "WEST", "C").reply, "+ACK")
            ask(wire, "CONSUMER.INFO.WEST.C", wanted=lambda info: info.get("ack_floor", {}).get("stream_seq") == 1)

        stop_for_swap(west, context.binary)
        west[0].start()  # it lacks the last message
        until_unhealthy(west[0], "waiting for all servers of stream")
        west[1].start(), west[2].start()
        until(lambda: any("stream taken over" in server.log_text() for server in west), "the first stream")
        west[1].kill(), west[1].start()
        until_healthy(west)
        until(lambda: offline_streams(east[0]) == {"SOUTH"}, "the streams of the west")

        stop_for_swap(south, context.binary)
        for server in south:
            server.start()
        until(lambda: east[0].health("?js-settled=true")[0] == 200, lambda: east[0].health("?js-settled=true"))
        for server in east:
            server.kill()
            server.remotes_by_name = gateways
            until_healthy([server.start()])
        with east[0].wire() as wire:
            assert ask(wire, "STREAM.NAMES")["streams"] == ["COPY", "EAST", "MEMORY", "MIRROR", "NEW", "SOUTH", "WEST"]
            for name in "WEST", "MEMORY", "NEW":
                until_on(wire, name, "west-1 west-2 west-3")
            until_on(wire, "SOUTH", "south-1 south-2"), until_on(wire, "EAST", "east-1 east-2")
            assert messages_of(wire, "NEW") == messages_of(wire, "SOUTH") == messages
            for name in "WEST", "EAST", "COPY", "MIRROR":
                until(lambda name=name: messages_of(wire, name) == [*messages, "meanwhile"], name)
            assert ask(wire, "STREAM.INFO.WEST")["created"] == created
            assert ask(wire, "CONSUMER.INFO.WEST.C")["ack_floor"]["stream_seq"] == 1
        assert any("never knew it: account=A stream=UNWANTED" in server.log_text() for server in west)
