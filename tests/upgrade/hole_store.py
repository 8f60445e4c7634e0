"""The store of a killed server, into whose log the check makes a hole. The notes of outcomes keep the later writes as they were.
The log of 0.3.0 has no such notes, so its stream is offline until the loss is accepted."""

import json
import shutil
import tarfile
from pathlib import Path
from typing import Any

from deletes_store import prepare
from lib.server import Server
from lib.wire import Wire

PAGE = 4096
OFFLINE = 10194
EXPECT = "Nats-Expected-Last-Subject-Sequence"


def log_of(server: Server) -> Path:
    return Path(server.dir, "store/jetstream/log/1.log")


def log_end(server: Server) -> int:
    return -(-len(log_of(server).read_bytes().rstrip(b"\0")) // PAGE) * PAGE


def look(wire: Wire) -> list[Any]:
    return [wire.api("STREAM.MSG.GET.S", {"seq": seq}) for seq in (1, 5, 6, 7, 8)]


def make(binary: str, name: str, folder: str) -> dict[str, Any]:
    with prepare(binary, name) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"], "allow_atomic": True})
        wire.request("S.first", "v")
        begin = log_end(server)
        for number in 1, 2, 3:
            commit = {"Nats-Batch-Commit": 1} if number == 3 else {}
            wire.request("S.lost", "v", {"Nats-Batch-Id": "b", "Nats-Batch-Sequence": number, **commit})
        end = log_end(server)
        wire.request("S.lost", "swapped", {EXPECT: 4})
        wire.api("HW.TXN", {"ops": [{"stream": "S", "subject": "S.committed"}]})
        wire.request("S.last", bytes(33_000), {EXPECT: 0})
        answers = {"begin": begin, "end": end, "messages": look(wire)}
        server.kill()
        shutil.move(f"{server.dir}/store", folder)
    return answers


def check(binary: str, fixture: str) -> list[str]:
    server = prepare(binary, Path(fixture).name)
    with tarfile.open(fixture) as tar:
        tar.extractall(server.dir)
    wanted = json.loads(Path(server.dir, "answers.json").read_text())
    with log_of(server).open("r+b") as file:
        file.seek(wanted["begin"])
        file.write(bytes(wanted["end"] - wanted["begin"]))
    with server, Wire(server.port) as wire:
        if "-v030-" not in Path(fixture).name:
            return [f"{got} instead of {want}" for want, got in zip(wanted["messages"], look(wire), strict=True) if got != want]
        assert all(answer["error"]["err_code"] == OFFLINE for answer in look(wire))
        assert wire.api("STREAM.ACCEPT_LOSS.S")["success"]
        assert look(wire)[0] == wanted["messages"][0]
        assert "message" in wire.api("STREAM.MSG.GET.S", {"last_by_subj": "S.last"})
    return []
