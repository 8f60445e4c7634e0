"""A log that has lost its end while the server was down, though a checkpoint knows of it."""
import base64
import os
import pathlib

from lib.server import Server
from lib.wire import Wire
from run import test

SMALL = " segment_bytes: 1M\n checkpoint_bytes: 1M\n"


def segments(server):
    return sorted(pathlib.Path(server.dir).glob("store/jetstream/log/[0-9]*.log"), key=lambda path: int(path.stem))


def remove_last_two(server):
    for path in segments(server)[-2:]:
        path.unlink()


def zero_the_end(server):
    *_, before, last = segments(server)
    last.unlink()
    size = before.stat().st_size
    os.truncate(before, 8192)
    os.truncate(before, size)


@test()
def what_is_stored_behind_a_lost_end_of_the_log_is_kept(context):
    for harm in (remove_last_two, zero_the_end):
        with Server(context.binary, monitor=True, jetstream=SMALL + " scrub: off\n") as server:
            with Wire(server.port) as wire:
                wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
                for _ in range(600):
                    wire.request("s", "o" * 10_000)
            server.until_at_rest()
            server.kill()
            harm(server)
            server.start()
            assert "store damaged" in server.log_text()
            with Wire(server.port) as wire:
                first = wire.api("STREAM.INFO.S")["state"]["last_seq"] + 1
                for _ in range(20):
                    wire.request("s", "n" * 10_000)
            server.kill()
            server.start()
            with Wire(server.port) as wire:
                for seq in range(300, first + 20):
                    reply = wire.api("STREAM.MSG.GET.S", {"seq": seq})
                    if seq >= first or "message" in reply:
                        assert base64.b64decode(reply["message"]["data"]) == (b"n" if seq >= first else b"o") * 10_000, seq
