"""The way back: replays into Redis what a bucket has stored after a revision.

    python3 -m from_redis.back_to_redis BUCKET REVISION

It writes only strings, without TTLs. It needs REDIS_URL, and either the variables of env.sh or
NATS_URL."""

import asyncio
import json
import os
import ssl
import sys
from pathlib import Path

import nats
import redis
from nats.aio.client import Client
from nats.js.errors import NotFoundError

from .redis_bucket import decode_key


async def connect() -> Client:
    folder = os.environ.get("HOLDWATER_OPERATOR_DIR")
    if not folder:
        return await nats.connect(os.environ["NATS_URL"].split(","), ping_interval=2)
    cluster = json.loads(Path(folder, "cluster.json").read_bytes())
    app, tls = cluster["app"], ssl.create_default_context(cafile=Path(folder, cluster["ca"]))
    return await nats.connect(
        cluster["servers"], user=app["user"], password=app["password"], tls=tls, ping_interval=2
    )


async def replay(bucket: str, revision: int) -> None:
    old = redis.Redis.from_url(os.environ["REDIS_URL"])
    nc = await connect()
    js, prefix = nc.jetstream(), f"$KV.{bucket}."
    while True:
        try:
            change = await js.get_msg(f"KV_{bucket}", revision + 1, prefix + ">", next=True)
        except NotFoundError:
            break
        assert change.seq and change.subject
        revision, headers = change.seq, change.headers or {}
        key = decode_key(change.subject.removeprefix(prefix))
        if "KV-Operation" in headers or "Nats-Marker-Reason" in headers:
            old.delete(key)
        else:
            old.set(key, change.data or b"")
    await nc.close()


if __name__ == "__main__":
    asyncio.run(replay(sys.argv[1], int(sys.argv[2])))
