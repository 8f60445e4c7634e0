"""Clients of the three protocols, and load from them."""

import asyncio
import contextlib
import http.client
import itertools
import socket
import ssl
import threading
import time
from collections import Counter
from collections.abc import Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

import boto3
import nats
import redis
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError
from redis.backoff import NoBackoff
from redis.retry import Retry
from sandbox import HANG_S

PORTS = {"nats": 4222, "redis": 6379, "s3": 9000}
WAIT_S = 30
REFUSALS = (OSError, nats.errors.Error, redis.RedisError, BotoCoreError, ClientError)
Written = dict[str, list[str]]  # the keys, by protocol; each value is its key


async def ignore(_: Exception) -> None:
    """The call that has failed raises the error too."""


@dataclass
class Login:
    """Each call makes a new connection, and tries once."""

    host: str
    user: str
    password: str
    ca: str | None = None

    def jetstream[T](self, use: Callable[[Any], Awaitable[T]]) -> T:
        async def connect_and_use() -> T:
            tls = ssl.create_default_context(cafile=self.ca) if self.ca else None
            once = {"allow_reconnect": False, "max_reconnect_attempts": 1, "connect_timeout": WAIT_S, "error_cb": ignore}
            client = await nats.connect(f"nats://{self.host}:4222", user=self.user, password=self.password, tls=tls, **once)
            try:
                return await use(client.jetstream(timeout=WAIT_S))
            finally:
                await client.close()

        return asyncio.run(connect_and_use())

    def redis(self) -> redis.Redis:
        tls = {"ssl": True, "ssl_ca_certs": self.ca} if self.ca else {}
        return redis.Redis(self.host, 6379, username=self.user, password=self.password, socket_timeout=WAIT_S, socket_connect_timeout=WAIT_S, retry=Retry(NoBackoff(), 0), **tls)

    def s3(self) -> Any:
        config = Config(read_timeout=WAIT_S, retries={"total_max_attempts": 1}, signature_version="s3v4", proxies={})
        url = f"{'https' if self.ca else 'http'}://{self.host}:9000"
        return boto3.Session(self.user, self.password, region_name="us-east-1").client("s3", endpoint_url=url, verify=self.ca, config=config)

    def writers(self) -> dict[str, Callable[[str], object]]:
        """They need the buckets "settings" and "uploads"."""
        s3 = self.s3()

        def put_object(key: str) -> None:
            with contextlib.closing(s3):
                s3.put_object(Bucket="uploads", Key=key, Body=key.encode())

        def set_string(key: str) -> None:
            with self.redis() as client:
                client.set(key, key)

        return {"nats": lambda key: self.jetstream(lambda js: js.publish(f"$KV.settings.{key}", key.encode())), "redis": set_string, "s3": put_object}

    def write(self, key: str, written: Written, protocols: tuple[str, ...] = tuple(PORTS)) -> None:
        writers = self.writers()
        for protocol in protocols:
            writers[protocol](key)
            written.setdefault(protocol, []).append(key)

    def check(self, written: Written) -> None:
        async def get_keys(js: Any) -> list[bytes]:
            return [(await js.get_last_msg("KV_settings", f"$KV.settings.{key}")).data for key in written["nats"]]

        s3 = self.s3()
        found = {"nats": self.jetstream(get_keys), "s3": [s3.get_object(Bucket="uploads", Key=key)["Body"].read() for key in written["s3"]]}
        if "redis" in written:
            with self.redis() as client:
                found["redis"] = client.mget(written["redis"])
        for protocol, keys in written.items():
            lost = [key for key, value in zip(keys, found[protocol], strict=True) if value != key.encode()]
            assert not lost, f"{protocol} has lost {lost}"


@contextlib.contextmanager
def load(login: Login, name: str, written: Written, protocols: tuple[str, ...] = tuple(PORTS)) -> Iterator[None]:
    """No new connection may fail, no upload may be cut, and no acknowledged write may be lost. A write may fail when its leader changes."""
    has_ended, counts, refused, errors = threading.Event(), Counter[str](), list[str](), Counter[str]()

    def connect(protocol: str) -> None:
        while not has_ended.wait(0.1):
            counts[f"connections to {protocol}"] += 1
            try:
                socket.create_connection((login.host, PORTS[protocol]), WAIT_S).close()
            except OSError as error:
                refused.append(f"{protocol} at {time.strftime('%T')}: {error}")

    def write(protocol: str, put: Callable[[str], object]) -> None:
        for number in itertools.count():
            try:
                put(key := f"{name}-{number}")
                written.setdefault(protocol, []).append(key)
                counts[f"writes by {protocol}"] += 1
            except REFUSALS as error:
                errors[f"{protocol}: {error!r}"] += 1
                if isinstance(error, BotoCoreError):  # S3 has given no answer
                    refused.append(f"{key} at {time.strftime('%T')}: {error}")
            if has_ended.wait(0.3):
                return

    writers = login.writers()
    with ThreadPoolExecutor(2 * len(protocols)) as pool:
        jobs = [job for protocol in protocols for job in (pool.submit(connect, protocol), pool.submit(write, protocol, writers[protocol]))]
        try:
            yield
        finally:
            has_ended.set()
    for job in jobs:
        job.result()
    print(f"   {name}: {dict(sorted(counts.items()))}; refused: {len(refused)}; failed writes: {dict(errors)}", flush=True)
    assert not refused, refused
    for protocol in protocols:
        assert counts[f"writes by {protocol}"] > sum(count for text, count in errors.items() if text.startswith(protocol)), errors
    login.check(written)


def upload_slowly(login: Login, key: str, may_end: Callable[[], bool]) -> bytes:
    """Trickles an object in one request until it may end, and returns its content."""
    piece = bytes(range(256))
    body = piece * (HANG_S + 1)
    url = urlsplit(login.s3().generate_presigned_url("put_object", {"Bucket": "uploads", "Key": key}))
    with contextlib.closing(http.client.HTTPConnection(url.netloc, timeout=WAIT_S)) as connection:
        connection.request("PUT", f"{url.path}?{url.query}", headers={"Content-Length": str(len(body))})
        for sent in range(len(piece), len(body), len(piece)):
            connection.send(piece)
            if may_end():
                break
            time.sleep(1)
        else:
            raise AssertionError("the upload was never told to end")
        connection.send(body[sent:])
        response = connection.getresponse()
        assert response.status == 200, response.read()
    return body
