"""As app.go, with the bucket "py"."""

import asyncio
import sys
from typing import Any

import nats

PATIENCE_S = 600


async def main() -> None:
    async with await nats.connect(sys.argv[1], connect_timeout=PATIENCE_S) as client:
        js = client.jetstream(timeout=PATIENCE_S)
        await js.create_key_value(bucket="py")
        for name in sys.argv[2:]:
            bucket = await js.key_value(name)
            watcher: Any = await bucket.watch("k")
            watched = await watcher.updates(PATIENCE_S) or await watcher.updates(PATIENCE_S)
            value = (await bucket.get("k")).value
            assert value and watched and watched.value
            print(value.decode(), ",".join(await bucket.keys()), watched.value.decode())


asyncio.run(main())
