"""A job queue with delays, retries and dead letters. Each job is done or becomes a dead letter.

A job can run twice, if its worker or its ack is lost: make the work safe to repeat."""

import asyncio
import logging
import uuid
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta

from cluster_client import REPLICAS, connect, is_temporary, retry
from nats.aio.msg import Msg
from nats.js import JetStreamContext
from nats.js.api import ConsumerConfig, RetentionPolicy, StreamConfig

JOBS, DEAD = "example_jobs", "example_dead"
READY = f"{JOBS}.ready"

Handler = Callable[[bytes], Awaitable[None]]


@dataclass
class JobQueue:
    js: JetStreamContext
    attempts: int = 3  # a delivery that a failover loses counts too
    first_retry_s: float = 1  # doubles with each attempt
    ack_wait_s: float = 30  # a job that takes longer is also given to another worker

    async def create(self) -> None:
        # No max_age or other limit: it would remove jobs that wait.
        jobs = StreamConfig(
            name=JOBS,
            subjects=[READY, f"{JOBS}.later.*"],
            retention=RetentionPolicy.WORK_QUEUE,
            allow_msg_schedules=True,
            num_replicas=REPLICAS,
        )
        # No max_deliver: the server reports such a job only once, and a failover loses that.
        workers = ConsumerConfig(
            durable_name="workers", filter_subject=READY, ack_wait=self.ack_wait_s
        )
        await retry(lambda: self.js.add_stream(jobs))
        await retry(lambda: self.js.add_stream(name=DEAD, subjects=[DEAD], num_replicas=REPLICAS))
        await retry(lambda: self.js.add_consumer(JOBS, workers))

    async def add(self, job: bytes, delay_s: float = 0) -> None:
        job_id = uuid.uuid4().hex
        subject, headers = READY, {"Nats-Msg-Id": job_id}  # the stream drops a repeat
        if delay_s:
            due = datetime.now(UTC) + timedelta(seconds=delay_s)
            subject = f"{JOBS}.later.{job_id}"  # a subject holds one schedule
            headers |= {"Nats-Schedule": f"@at {due.isoformat()}", "Nats-Schedule-Target": READY}
        await retry(lambda: self.js.publish(subject, job, stream=JOBS, headers=headers))

    async def work(self, handle: Handler) -> None:
        """Runs until it is cancelled. Start as many as you like."""
        jobs = await self.js.pull_subscribe_bind("workers", JOBS)
        while True:
            try:
                for message in await jobs.fetch(1):
                    await self._attempt(message, handle)
            except Exception as error:
                if not is_temporary(error):
                    raise
                await asyncio.sleep(0.25)  # no job, or no leader

    async def _attempt(self, message: Msg, handle: Handler) -> None:
        attempt = message.metadata.num_delivered
        if attempt > self.attempts:  # also catches a job that crashes its workers
            await self._bury(message)
            return
        try:
            await handle(message.data)
        except Exception as error:
            logging.warning("attempt %d of a job failed: %r", attempt, error)
            await message.nak(delay=self.first_retry_s * 2 ** (attempt - 1))
        else:
            await message.ack()

    async def _bury(self, message: Msg) -> None:
        """The job leaves the queue only after the other stream has stored it."""
        # A stream refuses the Nats- headers that a delayed job has.
        headers = {k: v for k, v in (message.headers or {}).items() if not k.startswith("Nats-")}
        headers["Nats-Msg-Id"] = str(message.metadata.sequence.stream)
        await retry(lambda: self.js.publish(DEAD, message.data, headers=headers))
        await message.ack()


async def main() -> None:
    nc = await connect()
    js = nc.jetstream()
    queue = JobQueue(js, first_retry_s=0.1)
    await queue.create()
    sent = asyncio.Queue[str]()

    async def send(job: bytes) -> None:
        if b"@" not in job:
            raise ValueError("no address")
        sent.put_nowait(job.decode())

    worker = asyncio.create_task(queue.work(send))
    await queue.add(b"welcome ada@example.com")
    print("sent:", await sent.get())
    await queue.add(b"remind ada@example.com", delay_s=1)
    print("sent a second later:", await sent.get())
    await queue.add(b"remind nobody", delay_s=1)
    async for letter in (await js.subscribe(DEAD, stream=DEAD, ordered_consumer=True)).messages:
        print("dead letter:", letter.data.decode())
        break
    worker.cancel()

    await js.delete_stream(JOBS)
    await js.delete_stream(DEAD)
    await nc.close()


if __name__ == "__main__":
    asyncio.run(main())
