"""A cache of a fixed size, which evicts its oldest writes. If it fails, each read is a miss."""

import asyncio
import contextlib
import logging
from collections.abc import Awaitable, Callable

import nats
from cluster_client import REPLICAS, connect, retry
from nats.js import JetStreamContext
from nats.js.errors import KeyNotFoundError
from nats.js.kv import KeyValue

BUCKET = "example_cache"
WAIT_S = 2  # for a cache without a leader; then loading is quicker


async def open_cache(js: JetStreamContext, max_bytes: int) -> KeyValue:
    """The TTL limits how long a value can be outdated."""

    async def create() -> KeyValue:
        cache = await js.create_key_value(
            bucket=BUCKET, max_bytes=max_bytes, ttl=3600, direct=True, replicas=REPLICAS
        )
        # nats-py cannot give metadata to a new bucket. Or run `holdwater bucket set --evict on`.
        config = (await js.stream_info(f"KV_{BUCKET}")).config
        metadata = {**(config.metadata or {}), "holdwater.evict": "true"}
        await js.update_stream(config, metadata=metadata)
        return cache

    return await retry(create)


async def cached(cache: KeyValue, key: str, load: Callable[[str], Awaitable[bytes]]) -> bytes:
    try:
        with contextlib.suppress(KeyNotFoundError):
            return (await asyncio.wait_for(cache.get(key), WAIT_S)).value or b""
    except (TimeoutError, nats.errors.Error) as error:
        logging.warning("the cache cannot be read: %r", error)
        return await load(key)
    value = await load(key)
    try:
        await asyncio.wait_for(cache.put(key, value), WAIT_S)
    except (TimeoutError, nats.errors.Error) as error:
        logging.warning("the cache cannot be written: %r", error)
    return value


async def main() -> None:
    nc = await connect()
    cache = await open_cache(nc.jetstream(), max_bytes=100_000)
    rendered = []

    async def render(page: str) -> bytes:
        rendered.append(page)
        return page.encode().ljust(10_000)

    for n in range(20):
        await cached(cache, f"page.{n}", render)
    for page in "page.19", "page.0":
        rendered.clear()
        await cached(cache, page, render)
        print(page, "was evicted" if rendered else "is cached")

    await nc.jetstream().delete_key_value(BUCKET)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
