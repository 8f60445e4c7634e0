"""The store of a killed server whose log has deletes that passed the max_bytes of a bucket and of its mirror."""

import json
import shutil
import tarfile
from pathlib import Path
from typing import Any

from lib.server import Server, until
from lib.wire import Wire

DEL = {"KV-Operation": "DEL"}
LIMITS = {"discard": "new", "max_bytes": 100, "max_msgs_per_subject": 5}


def prepare(binary: str, name: str) -> Server:
    return Server(binary, jetstream="key: a-long-secret-for-the-store\n" if "-key-" in name else True)


def look(wire: Wire) -> list[Any]:
    return [wire.api(f"STREAM.MSG.GET.{name}", {"seq": seq}) for name in ("KV_b", "KV_copy") for seq in range(1, 6)]


def make(binary: str, name: str, folder: str) -> list[Any]:
    with prepare(binary, name) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.KV_b", {"name": "KV_b", "subjects": ["$KV.b.>"], "allow_atomic": True} | LIMITS)
        wire.api("STREAM.CREATE.KV_copy", {"name": "KV_copy", "mirror": {"name": "KV_b"}} | LIMITS)
        for key in "alone", "batch":
            wire.request(f"$KV.b.{key}", "v")
        wire.request("$KV.b.alone", headers=DEL)
        wire.request("$KV.b.batch", headers=DEL | {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": 1, "Nats-Batch-Commit": 1})
        until(lambda: wire.api("STREAM.INFO.KV_copy")["state"]["messages"] == 4, "the markers in the mirror")
        answers = look(wire)
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return answers


def check(binary: str, fixture: str) -> list[str]:
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    wanted = json.loads(Path(server.dir, "answers.json").read_text())
    with server, Wire(server.port) as wire:
        return [f"{got} instead of {want}" for want, got in zip(wanted, look(wire), strict=True) if got != want]
