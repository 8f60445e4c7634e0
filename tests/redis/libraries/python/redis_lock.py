"""redis-py's Lock, between clients of three servers."""

from concurrent.futures import ThreadPoolExecutor
from unittest import TestCase

import redis
from redis.exceptions import LockNotOwnedError
from settings import URLS

clients = one, two, three = [redis.from_url(url) for url in URLS]

with one.lock("invoice", timeout=3600) as held:
    assert held.owned() and two.lock("invoice").locked()
    assert not two.lock("invoice").acquire(blocking=False)
    assert held.extend(3600) and 3600 < three.ttl("invoice") <= 7200
    assert held.reacquire() and 0 < three.ttl("invoice") <= 3600
assert not three.lock("invoice").locked()

# A lock that has expired goes to the next client, and its first holder cannot release it.
expired, successor = one.lock("export", timeout=0.2), two.lock("export")
assert expired.acquire() and successor.acquire()
TestCase().assertRaises(LockNotOwnedError, expired.release)
assert successor.owned()


def deposit(client):
    for _ in range(10):
        with client.lock("account"):
            client.set("balance", int(client.get("balance") or 0) + 1)


with ThreadPoolExecutor(3) as pool:
    list(pool.map(deposit, clients))
assert one.get("balance") == b"30"
