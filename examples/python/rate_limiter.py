"""A rate limiter with a sliding window, which all instances of an application share.

A stream stores a message for each request that passes, and refuses those beyond the limit."""

import asyncio
import hashlib
import uuid
from dataclasses import dataclass

from cluster_client import REPLICAS, connect, retry
from nats.js import JetStreamContext
from nats.js.api import DiscardPolicy, StreamConfig
from nats.js.errors import APIError

STREAM = "example_limits"
SUBJECT_IS_FULL = "maximum messages per subject exceeded"  # its code, 10077, has other causes too


@dataclass
class RateLimiter:
    js: JetStreamContext
    limit: int
    window_s: float

    async def create(self) -> None:
        config = StreamConfig(
            name=STREAM,
            subjects=[f"{STREAM}.*"],
            max_age=self.window_s,
            max_msgs_per_subject=self.limit,
            discard=DiscardPolicy.NEW,
            discard_new_per_subject=True,
            num_replicas=REPLICAS,
        )
        await retry(lambda: self.js.add_stream(config))

    async def allows(self, caller: str) -> bool:
        # A name can have dots, spaces and wildcards, which a token of a subject cannot.
        subject = f"{STREAM}.{hashlib.sha256(caller.encode()).hexdigest()[:32]}"
        headers = {"Nats-Msg-Id": uuid.uuid4().hex}  # a repeat does not count twice
        try:
            await retry(lambda: self.js.publish(subject, headers=headers))
        except APIError as error:
            if error.description != SUBJECT_IS_FULL:
                raise
            return False
        return True


async def main() -> None:
    nc = await connect()
    limiter = RateLimiter(nc.jetstream(), limit=10, window_s=60)
    await limiter.create()

    for caller, requests in ("ada", 30), ("grace", 5):
        answers = await asyncio.gather(*(limiter.allows(caller) for _ in range(requests)))
        print(f"{caller}: {sum(answers)} of {requests} requests pass")

    await nc.jetstream().delete_stream(STREAM)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
