"""The store of a killed server with derived markers: in an index file, in the checkpoint and in the log."""

import json
import shutil
import tarfile
from pathlib import Path

from lib.server import Server, until
from lib.wire import Wire

S = 10**9
YEARS = 20 * 365 * 24 * 3600 * S
KEYS, LATE_KEYS = 600, 20


def prepare(binary, name):
    """A checkpoint of that size holds 24 markers, and an entry makes two."""
    key = "key: a-long-secret-for-the-store\n" if "-key-" in name else ""
    return Server(binary, jetstream=f"checkpoint_bytes: 100000\n{key}", monitor=True)


def expire(wire, keys):
    for key in keys:
        last = json.loads(wire.request(f"$KV.b.{key}", "v", {"Nats-TTL": "1s"}).data)["seq"]
    until(lambda: "error" in wire.api("STREAM.MSG.GET.KV_b", {"seq": last}), "the keys to expire")
    until(lambda: wire.api("STREAM.INFO.KV_b")["state"]["last_seq"] == 2 * keys.stop, "the markers")


def look(wire):
    state = wire.api("STREAM.INFO.KV_b")["state"]
    gets = ({"last_by_subj": f"$KV.b.{key}"} for key in range(KEYS + LATE_KEYS))
    return [state, *(wire.api("STREAM.MSG.GET.KV_b", get)["message"] for get in gets)]


def make(binary, name, folder):
    config = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1, "allow_rollup_hdrs": True}
    with prepare(binary, name) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.KV_b", config | {"allow_msg_ttl": True, "subject_delete_marker_ttl": YEARS})
            expire(wire, range(KEYS))
        server.stop()
        server.start()
        with Wire(server.port) as wire:
            expire(wire, range(KEYS, KEYS + LATE_KEYS))
            answers = look(wire)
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
    return [f"{have} instead of {want}" for want, have in zip(wanted, got, strict=True) if want != have][:10]
