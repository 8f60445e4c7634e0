"""Feature flags: each service keeps a copy that a watch updates; history undoes a bad change.

Arguments: the files of a writing and a reading key, from `holdwater key create`."""

import asyncio
import os
import sys
from pathlib import Path

import nats
from nats.aio.client import Client
from nats.js import JetStreamContext
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))


async def log_in(key_file: str) -> Client:
    lines = Path(key_file).read_text().split() if key_file else []
    key = dict(line.split("=", 1) for line in lines)
    return await nats.connect(SERVERS, user=key.get("NATS_USER"), password=key.get("NATS_PASSWORD"))


async def author_of(js: JetStreamContext, entry: KeyValue.Entry) -> str:
    """The client's entries have no headers, so this reads the message of that revision."""
    message = await js.get_msg("KV_example_flags", entry.revision)
    return str((message.headers or {})["HW-Author"])


async def roll_back(flags: KeyValue, key: str) -> None:
    *older, current = await flags.history(key)
    if not older or older[-1].operation:
        raise LookupError(f"{key} has no previous value")
    # Fails if somebody has changed the flag since we read its history.
    await flags.update(key, older[-1].value or b"", last=current.revision)


async def service(js: JetStreamContext, watch: KeyValue.KeyWatcher) -> None:
    """A watch delivers the current values, then None, then every change."""
    cache: dict[str, str] = {}
    async for entry in watch:
        if entry is None:
            continue
        if entry.operation:  # DEL or PURGE
            cache.pop(entry.key, None)
        else:
            cache[entry.key] = entry.value.decode()
        state = cache.get(entry.key) or f"turned off by {await author_of(js, entry)}"
        print(entry.key, "is", state)
        if not cache:
            break  # a real service keeps watching


async def main(writer_key: str = "", reader_key: str = "") -> None:
    writer, reader = await log_in(writer_key), await log_in(reader_key)
    js = writer.jetstream()
    flags = await js.create_key_value(bucket="example_flags", history=10, replicas=REPLICAS)
    config = (await js.stream_info("KV_example_flags")).config
    await js.update_stream(config, metadata={"holdwater.audit": "true"})  # adds each writer's name

    await flags.put("checkout.layout", b"classic")
    view = await reader.jetstream().key_value("example_flags")
    running = asyncio.create_task(service(reader.jetstream(), await view.watch("checkout.>")))
    await flags.put("checkout.layout", b"one-page")
    await roll_back(flags, "checkout.layout")
    await flags.delete("checkout.layout")
    await running

    await js.delete_key_value("example_flags")
    await writer.close()
    await reader.close()


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
