"""A Django cache backend and session engine with the keys and values of Django's RedisCache.

Copy it into a package of your project, beside redis_bucket.py. examples/README.md has the
settings. Values are pickled, as in Redis: let only this application write to the bucket."""

# Django has no type annotations.
# mypy: disable-error-code="import-untyped, misc"

import asyncio
import os
import selectors
import threading
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from asgiref.sync import sync_to_async
from django.contrib.sessions.backends import cache as cache_sessions
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache
from django.core.cache.backends.redis import RedisSerializer
from nats.aio.client import Client

from .redis_bucket import BucketError, RedisBucket

Version = int | None

CONNECT_DEFAULTS: dict[str, Any] = {
    "max_reconnect_attempts": -1,
    "reconnect_time_wait": 0.2,
    "ping_interval": 2,  # a silent server is left after three of these
}


class Connection:
    """Serves all threads of a process from a thread of its own, which starts at the first call."""

    def __init__(self, servers: list[str], options: dict[str, Any]) -> None:
        self._options: dict[str, Any] = CONNECT_DEFAULTS | options | {"servers": servers}
        name, timeout = self._options.pop("bucket", "cache"), self._options.pop("timeout", 10)
        self._bucket = RedisBucket(Client(), name, timeout)
        self._starting = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._connecting: asyncio.Task[None] | None = None

    def call[T](self, command: Callable[[RedisBucket], Awaitable[T]]) -> T:
        with self._starting:
            if not self._loop:
                # Not epoll, whose state a forked child would share, and change when it exits.
                self._loop = asyncio.SelectorEventLoop(selectors.PollSelector())
                threading.Thread(target=self._loop.run_forever, daemon=True).start()
        return asyncio.run_coroutine_threadsafe(self._run(command), self._loop).result()

    async def _run[T](self, command: Callable[[RedisBucket], Awaitable[T]]) -> T:
        bucket, task = self._bucket, self._connecting
        if not task or (task.done() and (task.exception() or bucket.nc.is_closed)):
            bucket.nc = Client()
            task = self._connecting = asyncio.create_task(bucket.nc.connect(**self._options))
        try:
            await asyncio.wait_for(asyncio.shield(task), bucket.timeout)
        except TimeoutError:
            raise BucketError(f"Cannot connect: {bucket.nc.last_error}") from None
        return await command(bucket)


# By process and settings. Django makes a backend for each thread, and a forked worker inherits its
# parent's connection without the thread that serves it.
_connections: dict[tuple[int, str], Connection] = {}


class HoldwaterCache(BaseCache):
    """OPTIONS: "bucket", "timeout" in seconds for each call, and those of nats.connect()."""

    serializer = RedisSerializer()

    def __init__(self, location: str | list[str], params: dict[str, Any]) -> None:
        super().__init__(params)
        servers = location.split(",") if isinstance(location, str) else list(location)
        self._settings = (servers, params.get("OPTIONS", {}))

    def _call[T](self, command: Callable[[RedisBucket], Awaitable[T]]) -> T:
        owner = (os.getpid(), repr(self._settings))
        if owner not in _connections:
            _connections.setdefault(owner, Connection(*self._settings))
        return _connections[owner].call(command)

    def _dumps(self, value: Any) -> bytes:
        data = self.serializer.dumps(value)
        return data if isinstance(data, bytes) else str(data).encode()

    def _ttl(self, timeout: Any) -> int | None:
        timeout = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return None if timeout is None else int(timeout)

    def get(self, key: str, default: Any = None, version: Version = None) -> Any:
        return self.get_many([key], version).get(key, default)

    def get_many(self, keys: Iterable[str], version: Version = None) -> dict[str, Any]:
        names = {self.make_and_validate_key(key, version): key for key in keys}
        values = self._call(lambda bucket: bucket.mget(list(names)))
        pairs = zip(names.values(), values, strict=True)
        return {key: self.serializer.loads(data) for key, data in pairs if data is not None}

    def set(
        self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> None:
        name, data = self.make_and_validate_key(key, version), self._dumps(value)
        self._call(lambda bucket: bucket.set(name, data, self._ttl(timeout)))

    def add(
        self, key: str, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: Version = None
    ) -> bool:
        name, data = self.make_and_validate_key(key, version), self._dumps(value)
        return self._call(lambda bucket: bucket.setnx(name, data, self._ttl(timeout)))

    def touch(self, key: str, timeout: Any = DEFAULT_TIMEOUT, version: Version = None) -> bool:
        name = self.make_and_validate_key(key, version)
        return self._call(lambda bucket: bucket.expire(name, self._ttl(timeout)))

    def delete(self, key: str, version: Version = None) -> bool:
        name = self.make_and_validate_key(key, version)
        return self._call(lambda bucket: bucket.delete(name))

    def incr(self, key: str, delta: int = 1, version: Version = None) -> int:
        name = self.make_and_validate_key(key, version)
        return self._call(lambda bucket: bucket.incr(name, delta, create=False))

    async def aincr(self, key: str, delta: int = 1, version: Version = None) -> int:
        """The inherited one is not atomic, and resets the expiry."""
        return await sync_to_async(self.incr)(key, delta, version)

    def clear(self) -> None:
        """Empties the whole bucket, as RedisCache empties the whole database."""
        self._call(lambda bucket: bucket.flushdb())


class SessionStore(cache_sessions.SessionStore):
    """Django's own takes any error for a missing session, and so logs users out in an outage."""

    def load(self) -> Any:
        session = self._cache.get(self.cache_key)
        if session is None:
            self._session_key = None
        return session or {}

    async def aload(self) -> Any:
        return await sync_to_async(self.load)()
