"""An application with a stored key and default options. Its argument is "writer" or "reader"."""

import asyncio
import os
import sys

import nats


async def main(role):
    nc = await nats.connect(os.environ["NATS_URL"], user=os.environ["NATS_USER"], password=os.environ["NATS_PASSWORD"])
    js, cat = nc.jetstream(), bytes(3 << 20)
    flags, photos = await js.create_key_value(bucket="flags", history=5), await js.create_object_store("photos")
    if role == "writer":
        await flags.update("dark", b"on", await flags.create("dark", b"off"))
        await flags.delete("gone")
        await flags.purge("gone")
        await flags.purge_deletes()
        for name in ("cat", "cat", "dog"):
            await photos.put(name, cat)
        await photos.delete("dog")
        await (await js.publish_async("orders.new", b"order"))
    assert (await flags.get("dark")).value == b"on" and await flags.keys() == ["dark"]
    assert len(await flags.history("dark")) == 2
    watcher = await flags.watch("dark")
    assert (await watcher.updates() or await watcher.updates()).value == b"on"
    assert (await photos.get("cat")).data == cat and len(await photos.list(ignore_deletes=True)) == 1
    await (await (await js.pull_subscribe("orders.>", role)).fetch())[0].ack_sync()
    await (await (await js.subscribe("orders.>", durable=role + "_push")).next_msg(None)).ack_sync()
    await nc.close()


asyncio.run(main(sys.argv[1]))
