"""As start.go."""

import asyncio
import sys

import nats

PATIENCE_S = 600
TEAM = {"team": "shop"}


async def start(url: str, user: str, password: str) -> None:
    async with await nats.connect(url, user=user, password=password, connect_timeout=PATIENCE_S) as client:
        js = client.jetstream(timeout=PATIENCE_S)
        await js.create_key_value(bucket="py")
        await js.create_key_value(bucket="cache")
        await js.create_key_value(bucket="sessions", history=5, ttl=60)
        await js.create_object_store("py")
        await js.create_object_store("site", ttl=14 * 86400)
        await js.add_stream(name="PY", metadata=TEAM)
        await js.update_stream(name="PY", metadata=TEAM)
        await js.add_consumer("PY", durable_name="shop", metadata=TEAM)


for line in sys.stdin:
    asyncio.run(start(*line.split()))
    print("ok", flush=True)
