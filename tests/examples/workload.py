"""Uses the recipes until it is killed, and prints a line after each round. It fails at a wrong answer."""

import asyncio
import itertools
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "examples/python"))
import bounded_cache
import leader_election
import sessions
from cluster_client import REPLICAS, connect, retry
from job_queue import JobQueue
from rate_limiter import RateLimiter

PAUSE_S = 0.05
LIMIT = 3


def say(*words):
    print(*words, flush=True)


async def rounds(name):
    for n in itertools.count():
        yield n
        say(name, n)
        await asyncio.sleep(PAUSE_S)


async def queue_jobs(queue):
    """As failover.py expects: every third one fails for good, and every second one is delayed."""
    async for n in rounds("queued"):
        await queue.add(b"%d" % n, delay_s=n % 2)


async def do_job(job, failed=set()):
    if int(job) % 3 == 0 or (int(job) % 5 == 0 and job not in failed):
        failed.add(job)
        raise ValueError(job)
    say("done", int(job))


async def limit(nc):
    limiter = RateLimiter(nc.jetstream(), LIMIT, window_s=3600)
    await limiter.create()
    async for n in rounds("limited"):
        answers = [await limiter.allows(f"caller. *{n}") for _ in range(LIMIT + 1)]
        assert answers == [True] * LIMIT + [False], answers


async def log_in_and_out(nc, other):
    here, there = [await sessions.open_sessions(each.jetstream()) for each in (nc, other)]
    async for n in rounds("logged"):
        session = await sessions.log_in(here, f"user{n}")
        assert await sessions.authenticate(there, session) == f"user{n}"
        await sessions.log_out(there, session)
        assert await sessions.authenticate(here, session) is None


async def use_cache(nc):
    async def load(key):
        loads.append(key)
        return key.encode().ljust(10_000)

    cache, loads = await bounded_cache.open_cache(nc.jetstream(), 100_000), []
    async for n in rounds("cached"):
        while True:  # until a hit
            loads.clear()
            assert await bounded_cache.cached(cache, f"page{n}", load) == f"page{n}".encode().ljust(10_000)
            if not loads:
                break
            await asyncio.sleep(PAUSE_S)


async def take_turns(name, holders=[], tokens=[0]):
    nc = await connect()
    bucket = await retry(lambda: nc.jetstream().create_key_value(bucket=leader_election.BUCKET, replicas=REPLICAS))
    lock = leader_election.Lock(nc, bucket, "turn")
    async for _ in rounds("locked"):
        await lock.acquire(name)
        assert not holders and lock.token > tokens[-1], (name, lock.token, holders, tokens[-1])
        holders.append(name), tokens.append(lock.token)
        lost = asyncio.create_task(lock.until_lost())  # not cancelled: nats-py can swallow that
        await asyncio.wait([lost], timeout=0.2)
        holders.remove(name)
        await lock.release()
        await lost


async def main():
    nc, other = await connect(), await connect()
    queues = [JobQueue(each.jetstream(), first_retry_s=0.1, ack_wait_s=3) for each in (nc, other)]
    await queues[0].create()
    adding = asyncio.create_task(queue_jobs(queues[0]))
    workers = [queue.work(do_job) for queue in queues]
    await asyncio.gather(adding, *workers, limit(nc), log_in_and_out(nc, other), use_cache(other), *map(take_turns, "abc"))


if __name__ == "__main__":
    asyncio.run(main())
