"""A single server loses the log block in which it created or deleted a stream."""

from pathlib import Path

from lib.server import Server
from lib.wire import Wire
from run import test

SECTOR = 512
KEY = b"$G ORDERS"  # only the catalog's entries have it


def create_with(wire, messages):
    assert "error" not in wire.api("STREAM.CREATE.ORDERS", {"name": "ORDERS"})
    for data in messages:
        assert b"error" not in wire.request("ORDERS", data).data


def segment_of(server):
    return next(path for path in Path(server.dir, "store").rglob("log/*") if KEY in path.read_bytes())


def crash_and_corrupt_next_entry(server, offset):
    server.kill()
    with segment_of(server).open("r+b") as file:
        file.seek(file.read().index(KEY, offset) // SECTOR * SECTOR)
        file.write(b"\xa5" * SECTOR)
    server.start()


@test()
def a_stream_keeps_its_messages_when_its_creation_is_corrupt(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            create_with(wire, ["a", "b", "c"])
        crash_and_corrupt_next_entry(server, 0)
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.ORDERS")["state"]["messages"] == 3


@test()
def a_deleted_stream_does_not_replace_its_successor_when_its_deletion_is_corrupt(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            create_with(wire, ["old", "the last one"])
            end = segment_of(server).read_bytes().index(b"the last one")
            assert wire.api("STREAM.DELETE.ORDERS")["success"]
            create_with(wire, ["a", "b", "c"])
        crash_and_corrupt_next_entry(server, end)
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.ORDERS")["state"]["messages"] == 3
