"""The store of a killed server whose buckets keep their leases: one by the checkpoint, one by the log behind it."""

import json
import shutil
import tarfile
from pathlib import Path
from typing import Any

from lib.server import Server
from lib.wire import Wire

BUCKETS = ("checkpointed", "logged")


def prepare(binary: str, name: str) -> Server:
    return Server(binary, jetstream="key: a-long-secret-for-the-store\n" if "-key-" in name else True)


def fill(wire: Wire, bucket: str) -> None:
    """The lease is bound, so that it lasts for an hour from each start."""
    wire.sub("holder")
    wire.api(f"STREAM.CREATE.KV_{bucket}", {"name": f"KV_{bucket}", "subjects": [f"$KV.{bucket}.>"], "max_msgs": 2})
    wire.request(f"$KV.{bucket}.lock", "mine", {"HW-Lease": "1h", "HW-Lease-Bind": "holder"})


def look(wire: Wire) -> list[Any]:
    return [wire.api(f"STREAM.MSG.GET.KV_{bucket}", {"seq": seq}) for bucket in BUCKETS for seq in range(1, 5)]


def make(binary: str, name: str, folder: str) -> list[Any]:
    with prepare(binary, name) as server:
        with Wire(server.port) as wire:
            fill(wire, "checkpointed")
            server.stop()
        server.start()
        with Wire(server.port) as wire:
            fill(wire, "logged")
            for bucket in BUCKETS:
                for key in "abc":
                    wire.request(f"$KV.{bucket}.{key}", "v")
            answers = look(wire)
            server.kill()
        assert ["message" in answer for answer in answers] == [True, False, False, True] * 2, answers
        shutil.move(f"{server.dir}/store", folder)
    return answers


def check(binary: str, fixture: str) -> list[str]:
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    wanted = json.loads(Path(server.dir, "answers.json").read_text())
    with server, Wire(server.port) as wire:
        return [f"{got} instead of {want}" for want, got in zip(wanted, look(wire), strict=True) if got != want]
