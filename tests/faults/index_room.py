"""The room that index files need on a volume that fills."""

import contextlib
import itertools
import json
import os

from lib.layer import CREATE, WAIT
from lib.server import HANG_S, until
from lib.volume import MIB, OUT_OF_SPACE, Bucket, volume
from lib.wire import Wire

KEYS = 25_000


def publishers_leave_the_room_that_the_next_index_files_need(context):
    """Otherwise every checkpoint fails, and nothing that was written since the last is freed."""
    server = context.server("max_file_store: 10GB\ncheckpoint_bytes: 8MB\n")
    server.env["FAULTS_DIR"] += "/jetstream/idx"  # a wait stops all calls below this folder
    server.rule(CREATE, WAIT, error=4000, count=1, pattern=".run")
    keys, logs = Bucket("keys", 16), Bucket("logs", 200_000)
    with (
        contextlib.closing(server),
        volume(f"{server.dir}/store", 128 * MIB),
        Wire(server.start().port, timeout=HANG_S) as wire,
    ):
        for bucket in keys, logs:
            assert "error" not in wire.api(f"STREAM.CREATE.KV_{bucket.name}", bucket.config())
        for _ in range(KEYS // 500):
            for _ in range(499):
                wire.pub(f"$KV.keys.{os.urandom(500).hex()}", b"v")
            answer = wire.request(f"$KV.keys.{os.urandom(500).hex()}", b"v")
            assert "error" not in json.loads(answer.data)
        refusal = next(filter(None, (logs.put(wire, [key]) for key in itertools.count())))
        assert refusal["err_code"] == OUT_OF_SPACE and server.hits() == 1, refusal
        fitted = len(logs.values)

        assert wire.api("STREAM.PURGE.KV_logs")["success"]
        for key in range(fitted * 3 // 4):
            until(lambda key=key: not logs.put(wire, [key]), lambda: server.get("/jsz")["hw_store"])
        assert wire.api("STREAM.INFO.KV_keys")["state"]["messages"] == KEYS
        assert "index file not written" not in server.log_text()


class LongKeys:
    """A stream whose index is about as large as its log."""

    def __init__(self, server):
        self.server = server
        with self.wire() as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})

    def wire(self):
        return Wire(self.server.port, timeout=HANG_S)

    def state(self):
        with self.wire() as wire:
            return wire.api("STREAM.INFO.S")["state"]

    def fill(self):
        """Returns how many messages were added."""
        before = self.state()["last_seq"]
        with self.wire() as wire:
            for _ in range(1000):
                subjects = (
                    f"s.{'old' if at % 5 < 3 else 'new'}.{os.urandom(200).hex()}"
                    for at in range(499)
                )
                wire.send("".join(f"PUB {subject} 1\r\nv\r\n" for subject in subjects))
                answer = json.loads(wire.request(f"s.new.{os.urandom(200).hex()}", b"v").data)
                if "error" in answer:
                    assert answer["error"]["err_code"] == OUT_OF_SPACE, answer
                    return self.state()["last_seq"] - before
        raise AssertionError("more is stored than the volume holds")

    def purge(self, **request):
        with self.wire() as wire:
            assert wire.api("STREAM.PURGE.S", request)["success"]


def a_purge_of_small_keys_on_a_full_volume_frees_their_index(context):
    """The first purge is too small for the merge, and must not use up the room for it."""
    server = context.server("max_file_store: 10GB\n")
    with contextlib.closing(server), volume(f"{server.dir}/store", 160 * MIB):
        stream = LongKeys(server.start())
        count = stream.fill()

        def store():
            return server.get("/jsz")["hw_store"]

        full = store()
        stream.purge(seq=count * 3 // 10)
        until(lambda: store()["log_bytes"] < full["log_bytes"] * 0.8, store)
        state = stream.state()
        server.kill()
        server.start()
        assert stream.state() == state
        stream.purge(seq=count * 6 // 10)
        until(lambda: 0 < store()["index_bytes"] < full["index_bytes"] / 2, store)
        server.until_at_rest()
        assert "index file not written" not in server.log_text()
        assert stream.fill() > count * 4 // 10
        state = stream.state()
        assert state["num_subjects"] == state["last_seq"] - state["first_seq"] + 1


def publishers_that_keep_trying_leave_the_room_for_the_merge_after_a_purge(context):
    """The purged keys lie between the others, so the log frees their room slowly."""
    server = context.server("max_file_store: 10GB\n")
    with contextlib.closing(server), volume(f"{server.dir}/store", 160 * MIB):
        stream = LongKeys(server.start())
        count = stream.fill()

        def is_refilled():
            stream.fill()
            return stream.state()["messages"] > count * 9 // 10

        stream.purge(filter="s.old.>")
        until(is_refilled, lambda: server.get("/jsz")["hw_store"])
        assert "not written" not in server.log_text()


TESTS = (
    publishers_leave_the_room_that_the_next_index_files_need,
    a_purge_of_small_keys_on_a_full_volume_frees_their_index,
    publishers_that_keep_trying_leave_the_room_for_the_merge_after_a_purge,
)
