"""Runs `holdwater bucket list`, `export`, `import` and `history`."""

import json
import os
import subprocess

from lib.server import HANG_S


def kv_config(name, **more):
    return {"name": f"KV_{name}", "subjects": [f"$KV.{name}.>"], "max_msgs_per_subject": 1, "discard": "new",
            "allow_rollup_hdrs": True, "allow_direct": True} | more


def environment(url, **login):
    return {name: value for name, value in os.environ.items() if not name.startswith(("NATS_", "HOLDWATER_"))} | {"NATS_URL": url} | login


def bucket(server, *words, code=0, stdin=b"", login=None, **options):
    """The finished process, with its output as text."""
    done = subprocess.run([server.binary, "bucket", *map(str, words)], input=stdin, capture_output=True, timeout=HANG_S,
                          env=environment(server.url, **(login or {})), **options)
    done.stdout, done.stderr = done.stdout.decode(), done.stderr.decode()
    assert done.returncode == code, done
    return done


def as_lines(records):
    return b"".join(json.dumps(record, ensure_ascii=False).encode() + b"\n" for record in records)


def keys_of(text):
    """The lines of a whole export by their keys."""
    first, *lines, last = map(json.loads, text.removesuffix("\n").split("\n"))
    keys = {line.pop("key"): line for line in lines}
    assert (first["export"], last["export"], last["keys"], len(keys)) == ("begin", "end", len(lines), len(lines))
    return keys


def exported(server, *words, **options):
    return keys_of(bucket(server, "export", *words, **options).stdout)
