"""A lock that is released when its holder disconnects, and leader election with that lock.

It uses leases, a Holdwater extension."""

import asyncio
import os
from collections.abc import Callable
from dataclasses import dataclass

import nats
from nats.aio.client import Client
from nats.js.errors import APIError
from nats.js.kv import KeyValue

SERVERS = os.environ.get("NATS_URL", "nats://127.0.0.1:4222").split(",")
REPLICAS = int(os.environ.get("REPLICAS", "1"))
BUCKET = "example_locks"
WRONG_LAST_SEQUENCE = 10071


@dataclass
class Lock:
    nc: Client
    bucket: KeyValue
    key: str
    inbox: str
    # Grows with each holder. A paused or disconnected holder may not know that it has lost the
    # lock, so whatever the lock guards should refuse a token below the highest it has seen.
    token: int = 0

    async def try_acquire(self, holder: str) -> bool:
        lease = {
            "HW-Lease-Bind": self.inbox,  # held for as long as we subscribe to this
            "HW-Lease": "10s",  # time to reconnect if our server fails
        }
        subject = f"$KV.{BUCKET}.{self.key}"
        try:
            ack = await self.nc.jetstream().publish(subject, holder.encode(), headers=lease)
        except APIError as error:
            if error.err_code != WRONG_LAST_SEQUENCE:
                raise
            return False
        self.token = ack.seq
        return True

    async def acquire(self, holder: str) -> None:
        while not await self.try_acquire(holder):
            await self._until(lambda entry: entry.operation is not None)

    async def release(self) -> None:
        await self.bucket.delete(self.key, last=self.token)

    async def until_lost(self) -> None:
        await self._until(lambda entry: (entry.revision or 0) > self.token)

    async def _until(self, condition: Callable[[KeyValue.Entry], bool]) -> None:
        watch = await self.bucket.watch(self.key)
        async for entry in watch:
            if entry and condition(entry):
                break
        await watch.stop()  # type: ignore[no-untyped-call]


async def candidate() -> Lock:
    nc = await nats.connect(SERVERS)
    bucket = await nc.jetstream().create_key_value(bucket=BUCKET, replicas=REPLICAS)
    subscription = await nc.subscribe(nc.new_inbox())
    return Lock(nc, bucket, "scheduler", subscription.subject)


async def main() -> None:
    a, b = await candidate(), await candidate()
    await a.acquire("a")
    print("a leads with token", a.token)
    if not await b.try_acquire("b"):
        print("b stands by")

    elected = asyncio.create_task(b.acquire("b"))
    await a.nc.close()  # as if it had crashed
    await elected
    print("b leads with token", b.token)

    lost = asyncio.create_task(b.until_lost())  # a leader works until this is done
    await b.release()
    await lost
    print("b has stepped down")

    await b.nc.jetstream().delete_key_value(BUCKET)
    await b.nc.close()


if __name__ == "__main__":
    asyncio.run(main())
