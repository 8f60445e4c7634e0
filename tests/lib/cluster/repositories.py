"""A cluster's repository of backups."""

import contextlib
import json
import os
import subprocess
import tempfile

from lib.cluster.replicas import create_filled
from lib.cluster.rig import healthy_cluster
from lib.server import until


def tool(member, *words, code=0):
    done = subprocess.run([member.binary, *words, "-c", f"{member.dir}/server.conf", "--json"], capture_output=True, text=True)
    assert done.returncode == code, done
    return json.loads(done.stdout)


def as_admin(member, *words, code=0):
    login = {"NATS_URL": member.url, "NATS_USER": "sys", "NATS_PASSWORD": "sys"}
    done = subprocess.run([member.binary, *words], env=os.environ | login, capture_output=True, text=True)
    assert done.returncode == code, done
    return done.stdout


@contextlib.contextmanager
def filled_cluster(context, **options):
    """Yields it and the messages of ALL, and of ONE, which is on n3."""
    with (
        tempfile.TemporaryDirectory() as folder,
        healthy_cluster(context.binary, conf=f'backup {{ to: "{folder}", every: off }}\n', **options) as cluster,
    ):
        with cluster["n1"].wire() as wire:
            messages = create_filled(wire, "ALL", 3)
            create_filled(wire, "ONE", 1, ["on:n3"])
        until(lambda: [member.get("/jsz")["messages"] for member in cluster] == [10, 10, 20], "all replicas")
        yield cluster, messages
