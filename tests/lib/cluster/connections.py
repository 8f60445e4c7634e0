"""Clients of a cluster with JetStream."""

import contextlib

from lib.cluster.rig import Cluster
from lib.patient import nats
from lib.server import until


def is_answered(wire):
    """A bucket with a replica on each server can be made, and is gone again."""
    made = wire.api("STREAM.CREATE.TRY", {"name": "TRY", "subjects": ["try"], "num_replicas": 3})
    if "error" in made:
        return False
    return wire.api("STREAM.DELETE.TRY")["success"]


@contextlib.contextmanager
def clustered(context, size=3):
    """Servers whose JetStream is one."""
    with Cluster(context.binary, size, jetstream=True) as cluster:
        cluster.until_whole()
        with cluster["n1"].wire() as wire:
            until(lambda: is_answered(wire), "the catalog has a leader")
        yield cluster


def leader_of(wire, stream):
    """None: it has none now, or has just changed it, and nobody answers."""
    info = wire.api(f"STREAM.INFO.{stream}", timeout=1)
    return info and info.get("cluster", {}).get("leader")


async def connect(*members):
    urls = [f"nats://{member.client_url}" for member in members]
    return await nats.connect(
        urls, reconnect_time_wait=0.1, max_reconnect_attempts=-1, dont_randomize=True
    )
