"""The way back: copies a database of the Redis port into an empty database of Redis.

    python3 back_to_redis.py HOLDWATER_URL REDIS_URL

Stop the writers first. Keys of all types keep their expiry. Collections are read by pages."""

import itertools
import sys
from collections.abc import Iterator
from typing import Any

import redis

PAGE = 200

type Command = tuple[Any, ...]


def pages(source: Any, command: str, key: bytes, **options: bool) -> Iterator[list[Any]]:
    for first in itertools.count(0, PAGE):
        page = getattr(source, command)(key, first, first + PAGE - 1, **options)
        if not page:
            return
        yield page


def stream_commands(source: Any, key: bytes) -> Iterator[Command]:
    # A stream may be empty, and only a group creates one without using up an id.
    yield "XGROUP", "CREATE", key, "new", "$", "MKSTREAM"
    yield "XGROUP", "DESTROY", key, "new"
    start = b"-"
    while entries := source.execute_command("XRANGE", key, start, "+", "COUNT", PAGE):
        for entry_id, fields in entries:
            yield "XADD", key, entry_id, *fields
        start = b"(" + entries[-1][0]


def commands_for(source: Any, key: bytes) -> Iterator[Command]:
    match source.type(key):
        case b"string":
            if (value := source.get(key)) is not None:
                yield "SET", key, value
        case b"list":
            for page in pages(source, "lrange", key):
                yield "RPUSH", key, *page
        case b"zset":
            for page in pages(source, "zrange", key, withscores=True):
                yield from (("ZADD", key, score, member) for member, score in page)
        case b"hash":
            yield from (("HSET", key, *pair) for pair in source.hscan_iter(key, count=PAGE))
        case b"set":
            yield from (("SADD", key, member) for member in source.sscan_iter(key, count=PAGE))
        case b"stream":
            yield from stream_commands(source, key)
        case b"none":
            pass
        case other:
            sys.exit(f"{key!r} has the unknown type {other!r}")


def copy_key(source: Any, key: bytes) -> Iterator[Command]:
    yield "DEL", key  # A scan may name a key twice.
    yield from commands_for(source, key)
    match source.pexpiretime(key):
        case -2:  # It has expired meanwhile.
            yield "DEL", key
        case -1:
            pass
        case expires_ms:
            yield "PEXPIREAT", key, expires_ms


def main(source_url: str, target_url: str) -> None:
    source = redis.Redis.from_url(source_url, protocol=2, socket_timeout=60)
    target: Any = redis.Redis.from_url(target_url, protocol=2, socket_timeout=60)
    source.set_response_callback("XRANGE", lambda reply, **_: reply)  # An entry may repeat a field.
    if target.dbsize():
        sys.exit("The database in Redis is not empty. Nothing was copied.")
    commands = (one for key in source.scan_iter(count=PAGE) for one in copy_key(source, key))
    for batch in itertools.batched(commands, PAGE, strict=False):
        pipeline = target.pipeline(transaction=False)
        for command in batch:
            pipeline.execute_command(*command)
        pipeline.execute()
    print(f"Redis has {target.dbsize()} keys.")


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(*sys.argv[1:])
