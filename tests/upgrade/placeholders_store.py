"""Stores of a region that was taken over alone, with placeholders in a log and in a checkpoint, and the
files of nats-server in the other region."""

import json
import shutil
import sys
import tarfile
import tempfile
import types
from pathlib import Path

import cluster_store  # noqa: F401 (it puts tests/cluster on the path)
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import create_filled, messages_of, until_on
from lib.cluster.rig import ask
from lib.server import until


def prepare(binary):
    context = types.SimpleNamespace(binary=binary, is_ours=False)
    return SuperCluster(context, {"east": 2, "west": 2}, jetstream=True, room="max_file: 1GB")


def make(binary, folder, _steps, _look):
    with prepare(str(Path(sys.executable).with_name("nats-server"))) as regions:
        east = regions["east"]
        with east[0].wire() as wire:
            answers = {name: create_filled(wire, name, 2, placement={"cluster": name}) for name in ("east", "west")}
        for server in regions:
            server.stop()
        regions.room += ", takeover: partial"
        for server in east:
            server.binary, server.remotes_by_name = binary, {}
            server.start()
        until(lambda: all(server.health()[0] == 200 for server in east), "the takeover")
        east[0].kill(), east[1].stop()
        for server in regions:
            shutil.move(f"{server.dir}/store", f"{folder}/{server.name}")
    return answers


def check(binary, fixture, _look, differences):
    regions = prepare(binary)
    try:
        with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
            tar.extractall(folder)
            want = json.loads(Path(folder, "answers.json").read_text())
            for server in regions:
                shutil.move(f"{folder}/store/{server.name}", f"{server.dir}/store")
        for server in [server.start() for server in regions["east"]]:
            with server.wire() as wire:
                ask(wire, "STREAM.INFO.west", wanted=lambda info: info["error"]["err_code"] == 10118)
        for server in regions["west"]:
            server.start()
        with regions["east"][0].wire() as wire:
            until_on(wire, "west", "west-1 west-2")
            return differences(want, {name: messages_of(wire, name) for name in want})
    finally:
        regions.close()
