"""Damages a store, and lets the scrubber or a command look at it."""

import glob
import hashlib
import json
import os
import resource
import signal
import subprocess

from lib.server import HANG_S, until
from lib.wire import Wire

SYSTEM = "accounts { $SYS { users: [ {user: admin, password: pw} ] } }\n"
ADMIN = {"user": "admin", "pass": "pw"}


def check(context, store, code):
    done = subprocess.run([context.binary, "check-store", store, "--json"], capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == code, (done.returncode, done.stdout, done.stderr)
    text = subprocess.run([context.binary, "check-store", store], capture_output=True, text=True, timeout=HANG_S)
    assert text.returncode == code, text.stdout
    return json.loads(done.stdout), text.stdout


def content(store):
    return {path: hashlib.sha256(open(path, "rb").read()).hexdigest() for path in glob.glob(store + "/**", recursive=True) if os.path.isfile(path)}


def scrub(server):
    """One whole pass; what is known after it."""
    with Wire(server.port, ADMIN) as wire:
        before = json.loads(wire.request("$SYS.REQ.SERVER.PING.SCRUBZ").data)["data"]["passes"]
        assert json.loads(wire.request("$SYS.REQ.SERVER.PING.SCRUB").data)["data"]["started"] is True
    return until(lambda: (s := server.get("/scrubz"))["passes"] > before and s, "the end of the pass")


def flip(path, at, bits=0x30):
    with open(path, "r+b") as file:
        file.seek(at)
        byte = file.read(1)[0]
        file.seek(at)
        file.write(bytes([byte ^ bits]))


def fill(wire, streams="ST", count=300, bytes_each=10_000):
    """Messages of several streams, one after the other in the log."""
    for name in streams:
        wire.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": [f"{name}.>"], "allow_direct": True})
    for i in range(1, count + 1):
        for name in streams:
            wire.pub(f"{name}.{i % 5}", f"<{name}{i}>" + "x" * bytes_each)
        if i % 50 == 0:
            wire.api("STREAM.INFO.S")
    for name in streams:
        wire.request(f"{name}.end", "end")


def find_in(path, text):
    with open(path, "rb") as file:
        at = file.read().find(text)
    assert at >= 0, (path, text)
    return at


def run(server, *words, code=0, file_bytes=None):
    """What the command says. file_bytes: no file may grow larger, as on a full disk."""

    def limit():
        signal.signal(signal.SIGXFSZ, signal.SIG_IGN)
        resource.setrlimit(resource.RLIMIT_FSIZE, (file_bytes, file_bytes))

    done = subprocess.run(
        [server.binary, *words],
        capture_output=True,
        text=True,
        timeout=HANG_S,
        preexec_fn=limit if file_bytes else None,
        check=False,
    )
    assert done.returncode == code, done
    return done.stdout + done.stderr
