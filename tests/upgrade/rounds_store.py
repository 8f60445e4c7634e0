"""Stores of three servers that have used the Redis port. The checkpoints and the logs behind them have rounds with
expiries, small collections and trees, and the checkpoints have receipts with replies."""

import json
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path

from lib.resp.deployments import Context, running
from lib.resp.samples import contents, fill, go_on, run
from lib.server import HANG_S

LARGE = 80  # So many elements make trees, and keep the fixtures small.
REPLY = b"a reply that only its receipt has"
LARGE_REPLY = ("EVAL", "redis.call('incr', 'scripts') return string.rep('x', 70000)", 0)


def prepare(binary, name):
    key = ', key: "upgrade"' if "-key-" in name else ""
    return Context(binary, 3).prepare(jetstream=f"max_mem: 100MB, max_file: 1GB{key}")


def as_json(value):
    return sorted(value) if isinstance(value, set) else value.decode()


def look(servers, at):
    """The keys of both databases as JSON would give them back."""
    found = {}
    for db in 0, 1:
        with servers.client(at, db=db) as client:
            for key, (kind, expiry, value) in contents(client).items():
                found[f"{db} {key}"] = (
                    kind,
                    expiry,
                    sorted(value.items()) if kind == "hash" else value,
                )
    return json.loads(json.dumps(found, default=as_json))


def restart(servers, end):
    for member in servers.cluster:
        end(member)
    for member in servers.cluster:
        member.start()
    servers.until_ready()


def make(name, binary, folder, _steps, _look):
    with running(prepare(binary, name)) as servers:
        with servers.client() as client:
            fill(client, LARGE)
            client.ok("SET", "taken", REPLY)
            assert client.call("GETDEL", "taken") == REPLY
        with servers.client(1) as client:  # Another server has other slots.
            assert len(client.call(*LARGE_REPLY)) == 70000
        restart(servers, lambda member: member.stop())
        with servers.client() as client, servers.client(1, db=1) as other:
            go_on(client)
            assert len(client.call(*LARGE_REPLY)) == 70000
            run(client, [("SADD", "gone", "x" * 3000, "y" * 3000)])
            run(client, [("DEL", "gone"), ("HSET", "small:hash", "late", 1), ("PERSIST", "plain")])
            run(other, [("RPUSH", "late", "x" * 3000, "y" * 3000), ("EXPIREAT", "late", 2**32)])
        answers = look(servers, 2)
        for member in servers.cluster:
            member.kill()
        for member in servers.cluster:
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    for witness in list(Path(folder).glob("**/WITNESS")):  # or the unpacked stores are rescued
        witness.unlink()
    if "-key-" not in name:
        assert any(
            REPLY in path.read_bytes()
            for path in Path(folder).glob("**/checkpoint*")
            if path.is_file()
        )
    return answers


def check(binary, fixture, _look, differences):
    """Yields what is wrong."""
    prepared = prepare(binary, Path(fixture).name)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        wanted = json.loads(Path(folder, "answers.json").read_text())
        for member in prepared.cluster:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
    with running(prepared) as servers:
        yield from (f"at once: {line}" for line in differences(wanted, look(servers, 0)))
        restart(servers, lambda member: member.kill())
        yield from (f"after a kill: {line}" for line in differences(wanted, look(servers, 1)))
        with servers.client(2) as client:
            go_on(client)


def check_refusal(binary, earlier):
    """An earlier release does not start on a single server's log that has a round, and harms nothing."""
    with Context(binary, 1).start() as servers:
        server = servers[0]
        with servers.client() as client:
            client.ok("SET", "k", "v")
        server.kill()
        words = [earlier, "-js", "-sd", f"{server.dir}/store", "-a", "127.0.0.1", "-p", "-1"]
        done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode > 0 and "newer" in done.stderr, done
        server.start()
        servers.until_ready()
        with servers.client() as client:
            assert client.call("GET", "k") == b"v"
