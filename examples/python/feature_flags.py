"""Feature flags: each service keeps a copy that a watch updates; history undoes a bad change."""

import asyncio
import os

import nats
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))


async def roll_back(flags: KeyValue, key: str) -> None:
    *older, current = await flags.history(key)
    if not older or older[-1].operation:
        raise LookupError(f"{key} has no previous value")
    # Fails if somebody has changed the flag since we read its history.
    await flags.update(key, older[-1].value or b"", last=current.revision)


async def service(watch: KeyValue.KeyWatcher) -> None:
    """A watch delivers the current values, then None, then every change."""
    cache: dict[str, str] = {}
    async for entry in watch:
        if entry is None:
            continue
        if entry.operation:  # DEL or PURGE
            cache.pop(entry.key, None)
        else:
            cache[entry.key] = entry.value.decode()
        print("checkout.layout is", cache.get("checkout.layout", "unset"))
        if not cache:
            break  # a real service keeps watching


async def main() -> None:
    nc = await nats.connect(SERVERS)
    js = nc.jetstream()
    flags = await js.create_key_value(bucket="example_flags", history=10, replicas=REPLICAS)

    await flags.put("checkout.layout", b"classic")
    running = asyncio.create_task(service(await flags.watch("checkout.>")))
    await flags.put("checkout.layout", b"one-page")
    await roll_back(flags, "checkout.layout")
    await flags.delete("checkout.layout")
    await running

    await js.delete_key_value("example_flags")
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
