"""Repositories of backups, and servers that back themselves up."""

import base64
import contextlib
import datetime
import json
import os
import re
import shutil
import signal
import subprocess
import tempfile
import urllib.request
from pathlib import Path

from lib.fake_s3 import FakeS3
from lib.server import HANG_S, Server, until
from lib.wire import Wire

SMALL = "segment_bytes: 1M\ncheckpoint_bytes: 1000000\n"
SECRET = "the/secret+key"
TO = "s3://bucket/hw"
KEEP_TWO = "--keep", "1ns"
SYSTEM = 'server_name: n1\naccounts { "$SYS" { users: [{ user: sys, password: sys }] } }\n'
NEVER = 'every: "90y"'  # no multiple of it passes during a test


class Site:
    """A server with one stream, whose backups go to TO. That lies in `folder`."""

    def __init__(self, server, s3):
        self.server, self.s3, self.values = server, s3, {}
        self.store, self.folder = Path(server.dir, "store"), s3.root / "bucket/hw"
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("AWS_")}
        self.env.update(HOME=str(s3.root), AWS_ENDPOINT_URL=s3.url, AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY=SECRET)

    def put(self, *keys, size=100):
        with Wire(self.server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "max_msgs_per_subject": 1})
            for key in keys:
                self.values[f"s.{key}"] = value = os.urandom(size)
                assert "error" not in json.loads(wire.request(f"s.{key}", value).data)

    def segments(self):
        return sorted(self.store.glob("**/log/*.log"), key=lambda path: int(path.stem))

    def recycle(self):
        """Overwrites a key until the segments of now have gone."""
        old = self.segments()
        until(lambda: self.put("hot", size=200_000) or not any(path.exists() for path in old), "recycling")

    def run(self, *words, code=0):
        done = subprocess.run([self.server.binary, *words], capture_output=True, text=True, env=self.env)
        assert done.returncode == code and SECRET not in done.stdout + done.stderr, done
        return json.loads(done.stdout) if "--json" in words else done.stdout + done.stderr

    def back_up(self, *words, to=TO, code=0):
        return self.run("backup", self.store, to, "--json", *words, code=code)

    def backups(self):
        return self.run("backup", "--list", TO, "--json")["backups"]

    def files(self, pattern="*"):
        return sorted(path for path in self.folder.rglob(pattern) if path.is_file())

    def restored(self, *words, to=TO, code=0, says=""):
        with tempfile.TemporaryDirectory() as folder:
            said = self.run("restore", to, f"{folder}/store", *words, code=code)
            assert says in said and not os.path.exists(f"{folder}/store/download"), said
            with Server(self.server.binary, jetstream=self.server.jetstream, directory=folder) as server, Wire(server.port) as wire:
                subjects = wire.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"]
                assert not server.damage_lines(), server.log_text()
                return {one: base64.b64decode(wire.api("STREAM.MSG.GET.S", {"last_by_subj": one})["message"]["data"]) for one in subjects}

    def lose_store(self):
        self.server.kill()
        shutil.rmtree(self.store)
        self.values = {}


@contextlib.contextmanager
def new_site(context, jetstream=SMALL):
    with Server(context.binary, "server_name: n1\n", jetstream=jetstream) as server, FakeS3(f"{server.dir}/s3") as s3:
        yield Site(server, s3)


def now():
    return datetime.datetime.now(datetime.timezone.utc).isoformat()


def flip(path, at):
    data = bytearray(path.read_bytes())
    data[at:at + 8] = bytes(byte ^ 0x55 for byte in data[at:at + 8])
    path.write_bytes(data)


def serve(context, block, **options):
    return Server(context.binary, f"{SYSTEM}backup {{ {block} }}\n", monitor=True, **options)


def reload(server, block):
    conf, count = Path(server.dir, "server.conf"), server.log_text().count("Reloaded server")
    conf.write_text(re.sub(r"backup \{.*", f"backup {{ {block} }}", conf.read_text()))
    server.signal(signal.SIGHUP)
    until(lambda: server.log_text().count("Reloaded server") > count, server.log_text)


def status(server):
    return server.get("/jsz")["backup"]


def metrics(server):
    with urllib.request.urlopen(server.monitor + "/metrics", timeout=HANG_S) as response:
        found = re.findall(r"^holdwater_backup_(\w+)\S* (\d+)$", response.read().decode(), re.M)
    return {name: int(value) for name, value in found}


def write(server, count=1, size=10):
    with Wire(server.port) as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})
        for _ in range(count):
            assert b"error" not in wire.request("S", os.urandom(size)).data


def back_up(server, code=0):
    login = {"NATS_URL": server.url, "NATS_USER": "sys", "NATS_PASSWORD": "sys"}
    words = [server.binary, "backup", "--cluster"]
    done = subprocess.run(words, env=os.environ | login, capture_output=True, text=True)
    assert done.returncode == code, done
    return done.stdout


def tool(server, *words, code=0):
    words = [server.binary, *words, "-c", f"{server.dir}/server.conf", "--json"]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == code, done
    return json.loads(done.stdout)
