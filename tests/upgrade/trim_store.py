"""The store of a killed server whose newest checkpoint lies within an update that lowers the history.

The update is so large that its entry makes a checkpoint due, which may still come too late. A new fixture is good if
a start calls stream_trim_load."""

import json
import shutil
import tarfile
from pathlib import Path

from lib.server import Server, until
from lib.wire import Wire

KEYS, HISTORY = 4, 1500
CONFIG = {"name": "T", "subjects": ["T.*"], "max_msgs_per_subject": HISTORY}


def prepare(binary, name):
    key = "key: a-long-secret-for-the-store\n" if "-key-" in name else ""
    return Server(binary, "workers: 1\n", jetstream=f"checkpoint_bytes: 32768\n{key}", monitor=True)


def look(wire):
    state = wire.api("STREAM.INFO.T", {"subjects_filter": ">"})["state"]
    return {name: state[name] for name in ("first_seq", "last_seq", "subjects")}


def make(binary, name, folder):
    with prepare(binary, name) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.T", CONFIG)
            for n in range(KEYS * HISTORY):
                wire.pub(f"T.{n % KEYS}", "")
            until(lambda: look(wire)["last_seq"] == KEYS * HISTORY, "the messages")
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            lower = CONFIG | {"max_msgs_per_subject": 1, "metadata": {"padding": "x" * 20_000}}
            assert "error" not in wire.api("STREAM.UPDATE.T", lower)
            answers = look(wire)
        assert answers["subjects"] == {f"T.{n}": 1 for n in range(KEYS)}
        server.until_at_rest()
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return answers


def check(binary, fixture):
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    wanted = json.loads(Path(server.dir, "answers.json").read_text())
    with server, Wire(server.port) as wire:
        got = look(wire)
    return [] if got == wanted else [f"{got} instead of {wanted}"]
