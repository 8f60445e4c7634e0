"""A small volume for a store, and a bucket that fills it."""
import base64
import contextlib
import json
import os
import random
import subprocess
import threading
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from lib.runner import Skip

MIB = 1 << 20
OUT_OF_SPACE = 10047
NO_ANSWER = {"err_code": 0}


@contextlib.contextmanager
def volume(folder: str, size: int) -> Iterator[None]:
    os.makedirs(folder, exist_ok=True)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", folder], capture_output=True, check=False).returncode:
        raise Skip("mounting a small file system needs root")
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", folder], check=True)


def occupy(folder: str) -> None:
    """Another program takes the free space of a small volume."""
    assert os.path.ismount(folder)
    with open(f"{folder}/foreign", "ab") as file:
        for size in (16 * MIB, MIB, 4096):
            with contextlib.suppress(OSError):
                while True:
                    os.posix_fallocate(file.fileno(), os.fstat(file.fileno()).st_size, size)


@contextlib.contextmanager
def another_program(*folders: str) -> Iterator[None]:
    """It takes all space that becomes free meanwhile. Its files stay."""
    stop = threading.Event()

    def work() -> None:
        while not stop.wait(0.001):
            for folder in folders:
                occupy(folder)

    with ThreadPoolExecutor(1) as pool:
        working = pool.submit(work)
        try:
            yield
        finally:
            stop.set()
        working.result()


class Bucket:
    """Values of one size, all different. It knows which one each key must have."""

    def __init__(self, name: str, size: int) -> None:
        self.name, self.filler = name, os.urandom(size - 16)
        self.values: dict[int, bytes] = {}
        self.chance = random.Random(1)

    def config(self, **more: Any) -> dict[str, Any]:
        return {"name": f"KV_{self.name}", "subjects": [f"$KV.{self.name}.>"], "max_msgs_per_subject": 1,
                "allow_direct": True, "allow_rollup_hdrs": True, "discard": "new", **more}

    def random_keys(self, count: int) -> list[int]:
        return self.chance.choices(list(self.values), k=count)

    def put(self, wire: Any, keys: Iterable[int], at_once: int = 8, timeout: float | None = None) -> dict[str, Any] | None:
        """Stops at the first refusal, and returns it. A put without an answer counts as NO_ANSWER."""
        keys = list(keys)
        for at in range(0, len(keys), at_once):
            sent = [(key, os.urandom(16), wire.new_inbox()) for key in keys[at:at + at_once]]
            for key, mark, inbox in sent:
                self.send(wire, key, mark + self.filler, inbox)
            errors: list[dict[str, Any] | None] = []
            for one in sent:
                # A leader that loses its majority answers none of them: wait for that once.
                errors.append(self.take_ack(wire, *one, 0.001 if NO_ANSWER in errors else timeout))
            if any(errors):
                return next(filter(None, errors))
        return None

    def send(self, wire: Any, key: int, value: bytes, inbox: str) -> None:
        wire.pub(f"$KV.{self.name}.{key}", value, inbox)

    def take_ack(self, wire: Any, key: int, mark: bytes, inbox: str, timeout: float | None) -> dict[str, Any] | None:
        answer = wire.take(lambda op: getattr(op, "subject", None) == inbox, timeout)
        if not answer or not answer.data:
            self.values.pop(key, None)
            return NO_ANSWER
        error: dict[str, Any] | None = json.loads(answer.data).get("error")
        if not error:
            self.values[key] = mark
        return error

    def check(self, wire: Any) -> None:
        for key, mark in self.values.items():
            assert wire.request(f"$JS.API.DIRECT.GET.KV_{self.name}.$KV.{self.name}.{key}").data == mark + self.filler, key


class TransactionBucket(Bucket):
    """Each put is a transaction."""

    def send(self, wire: Any, key: int, value: bytes, inbox: str) -> None:
        operation = {"bucket": self.name, "key": str(key), "value": base64.b64encode(value).decode()}
        wire.pub("$JS.API.HW.TXN", json.dumps({"ops": [operation]}), inbox)
