"""As watch.go, with nats-py, which cannot ask for updates only."""

import asyncio
import sys

import nats


async def ignore(_):
    pass


async def main():
    client = await nats.connect(sys.argv[1], connect_timeout=600, error_cb=ignore)
    bucket = await client.jetstream(timeout=600).key_value("B")
    watcher = await bucket.watchall()
    print("ready", flush=True)
    while True:
        if entry := await watcher.updates(timeout=600):
            print("all", entry.revision, flush=True)


asyncio.run(main())
