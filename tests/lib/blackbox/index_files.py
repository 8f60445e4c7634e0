"""Stores that have index files."""

import base64
import json
from pathlib import Path

from lib.server import until
from lib.wire import Wire

OFTEN = " checkpoint_bytes: 256KB\n"  # a checkpoint for each 1,024 messages
NO_MOVES = " clean: false\n"  # which would make a file due for a merge
SMALL_SEGMENTS = " segment_bytes: 256KB\n"
ENCRYPTED = ' key: "a key that is long enough for any cipher"\n'
KEYS = 100


def index_files(server):
    """Oldest first."""
    paths = Path(server.dir).glob("store/jetstream/idx/*.run")
    return sorted(paths, key=lambda path: int(path.name.split(".")[1]))


def publish(server, first, count, keys=KEYS):
    """Message n has the payload n."""
    with Wire(server.port) as wire:
        for begin in range(first, first + count, 500):
            *others, last = range(begin, min(begin + 500, first + count))
            wire.send("".join(f"PUB S.{n % keys} {len(str(n))}\r\n{n}\r\n" for n in others))
            assert json.loads(wire.request(f"S.{last % keys}", str(last)).data)["seq"] == last


def fill(server, count, keys=KEYS, **config):
    """Returns the one index file of the stream, and makes checkpoints frequent."""
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"], **config})
    publish(server, 1, count, keys)
    server.stop()
    (oldest,) = index_files(server)
    server.jetstream += OFTEN
    server.start()
    return oldest


def check(server, first, last, keys=KEYS):
    with Wire(server.port) as wire:
        state = wire.api("STREAM.INFO.S")["state"]
        assert (state["first_seq"], state["messages"]) == (first, last - first + 1), state
        for seq in range(first, last - keys, 997):  # a subject's next message, in any file
            ask = {"seq": seq + 1, "next_by_subj": f"S.{seq % keys}"}
            message = wire.api("STREAM.MSG.GET.S", ask)["message"]
            assert base64.b64decode(message["data"]) == b"%d" % (seq + keys), message
        for seq in range(last - keys + 1, last + 1, max(1, keys // 20)):
            message = wire.api("STREAM.MSG.GET.S", {"last_by_subj": f"S.{seq % keys}"})["message"]
            assert base64.b64decode(message["data"]) == b"%d" % seq, message


def with_several_files(server, **config):
    oldest = fill(server, 20_000, **config)
    publish(server, 20_001, 4000)
    server.until_at_rest()
    server.stop()
    assert index_files(server)[0] == oldest and len(index_files(server)) > 1
    return oldest


def with_recycled_log(server):
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.PAD", {"name": "PAD"})
        for _ in range(30):
            wire.request("PAD", bytes(30_000))
        wire.api("STREAM.DELETE.PAD")
    oldest = with_several_files(server, max_msgs=20_000)
    server.start()
    until(lambda: not Path(server.dir, "store/jetstream/log/1.log").exists(), "recycling")
    server.stop()
    return oldest
