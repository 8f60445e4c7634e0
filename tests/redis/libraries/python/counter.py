"""counter.py django|lock counts until it is ended, with the output that lib/resp/programs.py describes."""

import sys
import time

import redis
from settings import URLS, configure_django


def with_django():
    from django.core.cache import cache

    configure_django("django.core.cache.backends.redis.RedisCache")

    def step():
        cache.add("django", 0, None)
        return cache.incr("django"), "-"

    return step


def with_lock():
    client = redis.from_url(URLS[0])

    def step():
        with client.lock("lock", timeout=30):
            count = int(client.get("locked") or 0) + 1
            client.set("locked", count)
        return count, "-"

    return step


step = {"django": with_django, "lock": with_lock}[sys.argv[1]]()
while True:
    began = time.monotonic()
    try:
        result = "count {} {}".format(*step())
    except redis.RedisError as error:
        result = f"error {error!r}"
    print(f"step {time.monotonic() - began:.3f} {result}", flush=True)
    time.sleep(0.02)
