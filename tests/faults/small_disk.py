"""A small disk that the store fills itself, and what comes back of it. Payloads are large, as those of object stores."""
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from lib.server import HANG_S, Server
from lib.wire import Wire
from load import must

DISK = 128 * 1024 * 1024
PAYLOAD = 900 * 1000


@contextmanager
def small_disk() -> Iterator[str]:
    """A file system of its own, of that size."""
    folder = tempfile.mkdtemp(prefix="hw-small-")
    subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={DISK}", "tmpfs", folder], check=True)
    try:
        yield folder
    finally:
        subprocess.run(["umount", folder], check=True)
        os.rmdir(folder)


def fill(wire: Any, subject: str, most: int = 2 * DISK // PAYLOAD) -> int:
    """Publishes until it is refused: how many were stored."""
    for i in range(most):
        reply = json.loads(wire.request(f"{subject}.{i}", b"%d " % i + os.urandom(PAYLOAD), timeout=HANG_S).data)
        if "error" in reply:
            must(reply["error"]["err_code"] in (10023, 10047), "refused with", reply)
            return i
    return most


def purge(wire: Any) -> None:
    must(wire.api("STREAM.PURGE.S")["success"], "not purged")


def let_age(wire: Any) -> None:
    config = wire.api("STREAM.INFO.S")["config"]
    must("error" not in wire.api("STREAM.UPDATE.S", {**config, "max_age": 100_000_000, "duplicate_window": 100_000_000}), "not updated")
    end = time.monotonic() + HANG_S
    while wire.api("STREAM.INFO.S")["state"]["messages"]:
        must(time.monotonic() < end, "messages do not expire")
        time.sleep(0.05)
    wire.api("STREAM.UPDATE.S", config)


def delete_each(wire: Any) -> None:
    state = wire.api("STREAM.INFO.S")["state"]
    for seq in range(state["first_seq"], state["last_seq"] + 1):
        must(wire.api("STREAM.MSG.DELETE.S", {"seq": seq, "no_erase": True})["success"], "not deleted", seq)


EMPTYING: dict[str, Callable[[Any], None]] = {"a purge": purge, "max age": let_age, "deletes": delete_each}


def fill_up(path: str) -> None:
    """Leaves nothing of the disk."""
    with open(path, "ab", buffering=0) as file:
        for size in (1 << 20, 4096, 1):
            try:
                while file.write(bytes(size)) == size:
                    pass
            except OSError:
                pass


def wait_until_given_up(server: Any) -> None:
    end = time.monotonic() + HANG_S
    while (space := server.get("/jsz")["hw_store"])["log_bytes"] > DISK // 2:
        must(time.monotonic() < end, "the log keeps what is dead:", space)
        time.sleep(0.1)


def comes_back(binary: str, empty: Callable[[Any], None], to_the_brim: bool) -> None:
    """Filled, emptied, filled again: as much fits. to_the_brim: something else takes what the store had left, until it is emptied."""
    with small_disk() as folder:
        conf = f'jetstream {{\n store_dir: "{folder}/store"\n segment_bytes: 16M\n}}\n'
        with Server(binary, jetstream=False, conf=conf, monitor=True) as server, Wire(server.port, timeout=HANG_S) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"]})
            first = fill(wire, "s")
            must(first > DISK // PAYLOAD // 2, "only", first, "fit on an empty disk")
            if to_the_brim:
                fill_up(f"{folder}/filler")
            empty(wire)
            wait_until_given_up(server)
            if to_the_brim:
                os.remove(f"{folder}/filler")
            end, stored = time.monotonic() + HANG_S, 0
            while stored < first * 9 // 10:
                stored += fill(wire, "s", first)
                must(time.monotonic() < end, "of", first, "only", stored, "fit again;", server.get("/jsz")["hw_store"])
                time.sleep(0.1)


def space_comes_back(binary: str) -> None:
    for name, empty in EMPTYING.items():
        try:
            comes_back(binary, empty, to_the_brim=empty == purge)
        except Exception as error:
            raise type(error)(f"{name}: {error}") from error
