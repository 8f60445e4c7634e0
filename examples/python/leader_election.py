"""A lock that is released when its holder disconnects, and leader election with that lock.

It uses leases, a Holdwater extension."""

import asyncio
import json
import time
from contextlib import suppress
from dataclasses import dataclass

import nats
from cluster_client import REPLICAS, connect, is_temporary, retry
from nats.aio.client import Client
from nats.aio.subscription import Subscription
from nats.js.errors import APIError
from nats.js.kv import KeyValue

BUCKET = "example_locks"
LEASE_SECONDS = 10  # the time to reconnect if our server fails
WRONG_LAST_SEQUENCE = 10071


@dataclass
class Lock:
    nc: Client
    bucket: KeyValue
    key: str
    # Grows with each holder. A paused or disconnected holder may not know that it has lost the
    # lock, so whatever the lock guards should refuse a token below the highest it has seen.
    token: int = 0
    inbox: Subscription | None = None  # we hold the lock for as long as we subscribe to this

    @property
    def subject(self) -> str:
        return f"$KV.{BUCKET}.{self.key}"

    async def try_acquire(self, holder: str) -> bool:
        # Each attempt has its own inbox. One that times out may still be stored, and then ends
        # because nobody subscribes any more.
        inbox = await self.nc.subscribe(self.nc.new_inbox())
        lease = {"HW-Lease": f"{LEASE_SECONDS}s", "HW-Lease-Bind": inbox.subject}
        try:
            ack = await self.nc.jetstream().publish(self.subject, holder.encode(), headers=lease)
        except BaseException as error:  # also when the task is cancelled
            await inbox.unsubscribe()
            if isinstance(error, APIError) and error.err_code == WRONG_LAST_SEQUENCE:
                return False
            raise
        self.token, self.inbox = ack.seq, inbox
        return True

    async def acquire(self, holder: str) -> None:
        while True:
            # nats-py would send an attempt after the reconnect, but not the end of its inbox.
            while self.nc.is_reconnecting:
                await asyncio.sleep(0.2)
            try:
                if await self.try_acquire(holder):
                    return
                await self._until_deleted()
            except Exception as error:
                if not is_temporary(error):
                    raise
                await asyncio.sleep(0.2)

    async def release(self) -> None:
        """The server deletes the key when it sees that the inbox is gone."""
        inbox, self.inbox = self.inbox, None
        if inbox and not self.nc.is_closed:
            await inbox.unsubscribe()

    async def until_lost(self) -> None:
        """Also gives the lock up if the cluster has not confirmed it for half of the lease."""
        confirmed = time.monotonic()
        while self.inbox and time.monotonic() - confirmed < LEASE_SECONDS / 2:
            asked = time.monotonic()
            with suppress(nats.errors.Error):
                error = await self._touch()
                if not error:
                    confirmed = asked
                elif error["code"] != 503:
                    break
            await asyncio.sleep(0.5)
        await self.release()

    async def _touch(self) -> dict[str, int] | None:
        """Returns an error unless the key still has our token."""
        body = json.dumps({"subject": self.subject, "seq": self.token}).encode()
        reply = await self.nc.request(f"$JS.API.HW.TOUCH.KV_{BUCKET}", body, timeout=1)
        error: dict[str, int] | None = json.loads(reply.data).get("error")
        return error

    async def _until_deleted(self) -> None:
        """Times out after 5 s, as a purge of the stream leaves no marker to wait for."""
        watch = await self.bucket.watch(self.key)
        try:
            entry = None
            while not (entry and entry.operation):
                entry = await watch.updates(timeout=5)  # type: ignore[no-untyped-call]
        finally:
            await watch.stop()  # type: ignore[no-untyped-call]


async def candidate() -> Lock:
    nc = await connect()
    js = nc.jetstream()
    bucket = await retry(lambda: js.create_key_value(bucket=BUCKET, replicas=REPLICAS))
    return Lock(nc, bucket, "scheduler")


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
