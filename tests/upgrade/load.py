"""Watchers, objects and transactions of nats-py, which go on while the servers are upgraded."""

import asyncio
import itertools
import json
import os
import threading

from lib.patient import nats
from lib.server import HANG_S, until

CHUNK = 128 * 1024
TOTAL = 1000
TRY_S = 3


async def attempt(call):
    """Repeats it while servers restart and leaders change."""
    async with asyncio.timeout(HANG_S):
        while True:
            try:
                return await asyncio.wait_for(call(), TRY_S)
            except (nats.errors.Error, TimeoutError):
                await asyncio.sleep(0.1)


class Load:
    """Runs in a thread, while it is entered. Each server has a watcher at first."""

    def __init__(self, cluster):
        self.urls = [f"nats://{member.client_url}" for member in cluster]
        self.seen = [[] for _ in self.urls]
        self.revision = self.objects = self.transfers = 0
        self.refusal = self.failure = None
        self.is_over = False
        self.thread = threading.Thread(target=self.run)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.is_over = True
        self.thread.join()

    def until(self, condition, what):
        until(lambda: self.failure or condition(), what)
        if self.failure:
            raise self.failure

    def check(self):
        """Puts and objects go on, and each watcher has had every revision once, in order."""
        revision, objects = self.revision + 1, self.objects + 1
        self.until(lambda: self.objects > objects, "another object")
        self.until(lambda: all(seen and seen[-1] >= revision for seen in self.seen), "the watchers")
        for seen in map(list, self.seen):
            assert seen == list(range(1, len(seen) + 1)), seen

    def run(self):
        try:
            asyncio.run(self.use())
        except BaseException as failure:
            self.failure = failure

    async def connect(self, first):
        async def ignore(_):
            pass

        urls = self.urls[first:] + self.urls[:first]
        return await nats.connect(urls, dont_randomize=True, reconnect_time_wait=0.1, max_reconnect_attempts=-1, error_cb=ignore)

    async def use(self):
        clients = [await self.connect(at) for at in range(len(self.urls))]
        js = clients[0].jetstream()
        flags = await js.create_key_value(bucket="flags", replicas=3)
        files = await js.create_object_store("files", replicas=3)
        for name, amount in (("left", TOTAL), ("right", 0)):
            await (await js.create_key_value(bucket=name, replicas=3)).put("amount", b"%d" % amount)
        async with asyncio.TaskGroup() as group:
            watchers = [group.create_task(self.watch(*pair)) for pair in zip(clients, self.seen, strict=True)]
            await asyncio.gather(self.put(flags), self.upload(files), self.transfer(clients[-1]))
            for watcher in watchers:
                watcher.cancel()
        for client in clients:
            await client.close()

    async def watch(self, client, seen):
        bucket = await attempt(lambda: client.jetstream().key_value("flags"))
        async for entry in await bucket.watchall():
            if entry:
                seen.append(entry.revision)

    async def put(self, flags):
        keys = itertools.count()  # a key for each attempt, so that no revision is overwritten
        while not self.is_over:
            self.revision = await attempt(lambda: flags.put(f"k{next(keys)}", b"on"))
            await asyncio.sleep(0.1)

    async def upload(self, files):
        data, names = os.urandom(2 * CHUNK), itertools.count()
        first = None
        while not self.is_over:
            info = await attempt(lambda: files.put(f"copy{next(names)}", data))
            first = first or info
            for name in (first.name, info.name):
                assert (await attempt(lambda name=name: files.get(name))).data == data, name
            self.objects += 1
            await asyncio.sleep(0.5)

    async def transfer(self, client):
        """Moves 1 from one bucket to the other. Only a transaction changes either."""
        js = client.jetstream()

        async def read():
            return [await js.get_last_msg(f"KV_{name}", f"$KV.{name}.amount") for name in ("left", "right")]

        while not self.is_over:
            left, right = await attempt(read)
            ops = [
                {"bucket": name, "key": "amount", "text": str(int(last.data) + change), "expected_seq": last.seq}
                for name, last, change in (("left", left, -1), ("right", right, 1))
            ]
            body = json.dumps({"ops": ops}).encode()
            answer = json.loads((await attempt(lambda body=body: client.request("$JS.API.HW.TXN", body))).data)
            if "error" in answer:
                self.refusal = answer["error"]["description"]
            else:
                assert int(left.data) + int(right.data) == TOTAL, (left, right)
                self.transfers += 1
            await asyncio.sleep(0.2)
