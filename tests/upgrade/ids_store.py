"""The store of a killed server that forgot an expired message id while its memory was full."""

import json
import resource
import shutil
import tarfile
from pathlib import Path

from lib.server import Server, until
from lib.wire import Wire

RECORDS = "holdwater_log_commit_records_total"


def prepare(binary, name):
    key = "key: a-long-secret-for-the-store\n" if "-key-" in name else ""
    return Server(binary, jetstream=key or True, monitor=True)


def publish(wire):
    return json.loads(wire.request("I", "v", {"Nats-Msg-Id": "once"}).data)


def limit_memory(server, size):
    resource.prlimit(server.process.pid, resource.RLIMIT_RSS, (size, resource.RLIM_INFINITY))


def make(binary, name, folder):
    """The window grows afterwards, so only that entry has made the stream forget the id."""
    with prepare(binary, name) as server, Wire(server.port) as wire:
        config = wire.api("STREAM.CREATE.I", {"name": "I", "duplicate_window": 20 * 10**9})["config"]
        assert publish(wire)["seq"] == 1
        limit_memory(server, 1 << 20)
        until(lambda: "error" in json.loads(wire.request("I", "v").data), "the memory to be full")
        before = server.metric(RECORDS)
        until(lambda: server.metric(RECORDS) > before, "the entry")
        limit_memory(server, resource.RLIM_INFINITY)
        state = wire.api("STREAM.UPDATE.I", config | {"duplicate_window": 10**18})["state"]
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return [{"stream": "I", "seq": state["last_seq"] + 1}]


def check(binary, fixture):
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    (wanted,) = json.loads(Path(server.dir, "answers.json").read_text())
    with server, Wire(server.port) as wire:
        got = publish(wire)
    return [] if got == wanted else [f"{got} instead of {wanted}"]
