"""Faults in the first start of a store that was restored from a backup."""

import contextlib
import json
import os
import shutil
import subprocess
from typing import Any

from lib.layer import ERROR, KILL, REMOVE, RENAME, WRITE
from lib.server import until
from lib.space import SMALL, files_with, until_erased
from lib.wire import Wire
from load import must


def back_up_around_an_erasure(server: Any, secret: bytes) -> None:
    words = [server.binary, "backup", server.store(), f"{server.dir}/backup"]
    with Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S"})
        wire.request("S", secret)
        for _ in range(300):  # blocks of one page fill the first segment to its end
            wire.request("S", "stays")
        subprocess.run(words, check=True, capture_output=True)
        must(wire.api("STREAM.MSG.DELETE.S", {"seq": 1})["success"], "not deleted")
        until_erased(server)
        wire.request("S", "stays")
    server.stop()  # its last checkpoint has no pending erasure
    subprocess.run(words, check=True, capture_output=True)


def kills_leave_no_erased_message(context: Any) -> None:
    secret = os.urandom(40)
    with context.server(SMALL) as server:
        back_up_around_an_erasure(server, secret)
        words = [server.binary, "restore", f"{server.dir}/backup", f"{server.dir}/store/jetstream"]
        steps = [(REMOVE | RENAME, "log/1.log", 0)] + [(255, "spare.", skip) for skip in range(3)]
        for calls, pattern, skip in steps:
            server.kill()
            shutil.rmtree(f"{server.dir}/store")
            subprocess.run(words, check=True, capture_output=True)
            must(files_with(server, secret), "the restored store has nothing to remove")
            server.rule(calls, kind=KILL, skip=skip, count=1, pattern=pattern)
            try:
                server.start()
            except RuntimeError:
                pass
            until(lambda: server.process.poll() is not None, f"the kill at {pattern}")
            server.heal()
            server.start()
            until(lambda: not files_with(server, secret), lambda: files_with(server, secret))
            with Wire(server.port) as wire:
                must("message" in wire.api("STREAM.MSG.GET.S", {"seq": 2}), "a message is lost")


def put_when_possible(server: Any) -> int:
    with Wire(server.port) as wire:
        return int(until(lambda: json.loads(wire.request("KV_b", "x").data).get("seq"), "a put"))


def faults_cost_no_jump(context: Any) -> None:
    with context.server(SMALL) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.KV_b", {"name": "KV_b"})
        backup, store = f"{server.dir}/backup", server.store()
        subprocess.run([server.binary, "backup", store, backup], check=True, capture_output=True)
        for kind in ERROR, KILL:
            lost = put_when_possible(server)
            server.kill()
            shutil.rmtree(store)
            subprocess.run([server.binary, "restore", backup, store], check=True, capture_output=True)
            server.rule(WRITE, kind=kind, count=1, pattern=".log")
            with contextlib.suppress(RuntimeError):
                server.start()
            until(server.hits, "the fault")
            server.heal()
            if kind == KILL:
                server.kill()
                server.start()
            must(put_when_possible(server) > lost + 1, "a revision is reused")
