"""Backs up a cluster or a stream, and restores it."""

import contextlib
import datetime
import json
import subprocess
import tempfile

from lib.cluster.replicas import create_filled
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster
from lib.server import until

B = {"user": "b", "pass": "b"}


def tool(context, *words, code=0):
    done = subprocess.run([context.binary, *words], capture_output=True, text=True)
    assert done.returncode == code, done
    return json.loads(done.stdout) if "--json" in words else done.stdout + done.stderr


def back_up(context, member, *words, user="sys", code=0):
    return tool(context, "backup", "--cluster", f"nats://{user}:{user}@{member.client_url}", *words, code=code)


@contextlib.contextmanager
def filled_cluster(context, room=""):
    """Yields it, its backup_dir, and the messages of ALL, and of ONE, which is on n3."""
    with (
        tempfile.TemporaryDirectory(prefix="hw backup's ") as folder,
        healthy_cluster(context.binary, room=f'backup_dir: "{folder}", {room}') as cluster,
    ):
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "ALL", 3)
            create_filled(wire, "ONE", 1, ["on:n3"])
        until(lambda: [member.get("/jsz")["messages"] for member in cluster] == [10, 10, 20], "all replicas")
        yield cluster, folder, messages


def now():
    return datetime.datetime.now(datetime.timezone.utc)


def add_account(member, jetstream="enabled"):
    account = f"B {{ jetstream: {jetstream}, users: [{{user: b, password: b}}] }}\n  SYS {{"
    member.reload(more=member.more.replace(ACCOUNTS, ACCOUNTS.replace("SYS {", account)))
    member.until_logged("Reloaded")


def back_up_and_delete(wire, name):
    """The request that restores it, and its chunks."""
    wire.sub("archive")
    backup = ask(wire, f"STREAM.SNAPSHOT.{name}", {"deliver_subject": "archive"})
    chunks = []
    while (chunk := wire.take(lambda op: getattr(op, "subject", "") == "archive")).data:
        chunks.append(chunk.data)
        if chunk.reply:
            wire.pub(chunk.reply)
    ask(wire, f"STREAM.DELETE.{name}")
    return {"config": backup["config"], "state": backup["state"]}, chunks


def restore(wire, name, request, chunks):
    """The first answer that is not empty."""
    subject = ask(wire, f"STREAM.RESTORE.{name}", request)["deliver_subject"]
    return json.loads(next(filter(None, (wire.request(subject, data).data for data in [*chunks, b""]))))


@contextlib.contextmanager
def cluster_with_bucket(context, block="every: off"):
    """Yields it, a connection to n1, and the words that name the bucket in its backups."""
    with tempfile.TemporaryDirectory() as folder:
        conf = f'backup {{ to: "{folder}", {block} }}'
        with (
            healthy_cluster(context.binary, conf=conf, room="key: secret") as cluster,
            cluster["n1"].wire() as wire,
        ):
            config = {"name": "KV_b", "subjects": ["$KV.b.>"], "num_replicas": 3}
            config |= {"max_msgs_per_subject": 5, "allow_msg_ttl": True}
            ask(wire, "STREAM.CREATE.KV_b", config)
            yield cluster, wire, ["-c", f"{cluster['n1'].dir}/server.conf", "--stream", "KV_b"]


def logged(cluster, event):
    lines = "".join(member.log_text() for member in cluster).splitlines()
    return [line for line in lines if event in line]
