"""As put.go, with nats-py."""

import asyncio
import contextlib
import itertools
import sys

import nats


async def ignore(_):
    pass


async def main():
    urls, *names = sys.argv[1:]
    client = await nats.connect(urls.split(","), connect_timeout=600, dont_randomize=True, max_reconnect_attempts=-1, error_cb=ignore)
    buckets = [(name, await client.jetstream(timeout=600).key_value(name)) for name in names]
    for i, (name, bucket) in enumerate(itertools.cycle(buckets)):
        with contextlib.suppress(nats.errors.Error, TimeoutError):
            print(name, await asyncio.wait_for(bucket.put(f"py{i}", b"py%d" % i), 2), f"py{i}", flush=True)
        await asyncio.sleep(0.5 / len(names))


asyncio.run(main())
