"""An index file that takes long to write, on a volume that publishers fill meanwhile."""

import contextlib
import itertools
import json
import os

from layer import CREATE, WAIT
from volume import MIB, OUT_OF_SPACE, Bucket, volume
from wire import Wire

from server import HANG_S, until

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


TESTS = (publishers_leave_the_room_that_the_next_index_files_need,)
