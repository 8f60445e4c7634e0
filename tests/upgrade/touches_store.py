"""The store of a killed server whose clock is behind. It went back before the checkpoint and again
behind it, and each step has moved the dues of touched messages."""

import json
import shutil
import tarfile
import time
from pathlib import Path

from lib.layer import FaultyServer
from lib.wire import Wire

DAY = 86400


def prepare(binary, name):
    key = "key: a-long-secret-for-the-store\n" if "-key-" in name else ""
    return FaultyServer(binary, str(Path(binary).resolve().parents[2] / "tests/faults/libfaults.so"), jetstream=key)


def subjects_at(server, wire, seconds):
    """Sets the clock to that time since 1970. The write makes the stream notice it."""
    server.shift_clock(seconds - time.time())
    assert "error" not in json.loads(wire.request("T.clock", "x").data)
    return set(wire.api("STREAM.INFO.T", {"subjects_filter": ">"})["state"]["subjects"]) - {"T.clock"}


def touch(wire, subject, days):
    wire.request(subject, "x")
    assert wire.api("HW.TOUCH.T", {"subject": subject, "ttl": f"{24 * days}h"})["success"]


def make(binary, name, folder):
    now = time.time()
    with prepare(binary, name) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.T", {"name": "T", "subjects": ["T.*"], "allow_msg_ttl": True})
            touch(wire, "T.saved", 10)
            subjects_at(server, wire, now - 100 * DAY)
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            touch(wire, "T.logged", 120)
            subjects_at(server, wire, now - 200 * DAY)
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return now


def check(binary, fixture):
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    then = json.loads(Path(server.dir, "answers.json").read_text())
    server.shift_clock(then - 199 * DAY - time.time())
    with server, Wire(server.port) as wire:
        got = [subjects_at(server, wire, then + days * DAY) for days in (9, 11, 21)]
    wanted = [{"T.saved", "T.logged"}, {"T.logged"}, set()]
    return [] if got == wanted else [f"{got} instead of {wanted}"]
