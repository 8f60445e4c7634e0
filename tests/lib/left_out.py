"""Buckets whose backups are off, beside others."""

import base64
import json
import subprocess
from pathlib import Path
from typing import Any

from lib.cluster.rig import ask
from lib.server import HANG_S, until
from lib.wire import Wire

NOTE = "comes back empty"


def create(wire: Wire, bucket: str, **more: Any) -> None:
    config = {
        "subjects": [f"$KV.{bucket}.>"],
        "max_msgs_per_subject": 1,
        "allow_rollup_hdrs": True,
        "discard": "new",
    }
    ask(wire, f"STREAM.CREATE.KV_{bucket}", {"name": f"KV_{bucket}", **config, **more})


def put(wire: Wire, bucket: str, key: object, value: bytes) -> int:
    """Repeats it while the bucket has no leader. Returns the revision."""

    def attempt() -> int:
        answer = wire.request(f"$KV.{bucket}.{key}", value, timeout=6)
        return int(json.loads(answer.data).get("seq", 0)) if answer and answer.data else 0

    return int(until(attempt, f"a put to {bucket}"))


def values_of(wire: Wire, bucket: str) -> dict[str, bytes]:
    subjects = ask(wire, f"STREAM.INFO.KV_{bucket}", {"subjects_filter": ">"})["state"].get(
        "subjects", {}
    )
    found = {
        one: ask(wire, f"STREAM.MSG.GET.KV_{bucket}", {"last_by_subj": one}) for one in subjects
    }
    return {
        one.rpartition(".")[2]: base64.b64decode(got["message"]["data"])
        for one, got in found.items()
    }


def setting_of(wire: Wire, bucket: str) -> str:
    config = ask(wire, f"STREAM.INFO.KV_{bucket}")["config"]
    return str(config["metadata"].get("holdwater.backup", "true"))


def run(binary: str, *words: str | Path, code: int = 0) -> str:
    done = subprocess.run(
        [binary, *words], capture_output=True, text=True, timeout=HANG_S, check=False
    )
    assert done.returncode == code, done
    return done.stdout + done.stderr


def transact(wire: Wire, key: object, value: bytes, *buckets: str) -> None:
    ops = [
        {"bucket": one, "key": str(key), "value": base64.b64encode(value).decode()}
        for one in buckets
    ]
    answer = wire.api("HW.TXN", {"ops": ops})
    assert "error" not in answer, json.dumps(answer)


def bytes_in(folder: str | Path) -> int:
    return sum(path.stat().st_size for path in Path(folder).rglob("*") if path.is_file())
