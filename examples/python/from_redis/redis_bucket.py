"""Redis's string commands on a bucket that `holdwater copy-redis` has filled.

Keys are those of Redis, and TTLs are in seconds. A read sees every acknowledged write, through any
server. A write takes effect once, even if it is sent again after a change of leader."""

import asyncio
import base64
import json
import math
import random
import re
import time
import uuid
import weakref
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

import nats.errors
from nats.aio.client import Client

ATTEMPT_S = 2
CONFIG_S = 10  # a change of the bucket's TTL is noticed within this time
MARKER_S = 60
LEASE_S_MAX = 366 * 24 * 3600
SUBJECT_BYTES_MAX = 4000  # the server closes the connection over a much longer one
PARALLEL_READS = 32
NOT_FOUND, CONFLICT = 10037, 10071
TEMPORARY = {10008, 10158, 10164, 10167, 19100, 19101}  # no leader, or busy

# The hex digits of a byte that is escaped: all but letters, digits and "-/_=:".
_HEX = rb"(?!2[DF]|3[0-9AD]|[46][1-9A-F]|[57][0-9A]|5F)([0-9A-F]{2})"
_TO_ESCAPE = re.compile(rb"[^\w/=-]|=(?=(?:3D)*" + _HEX + rb")")
_ESCAPED = re.compile(rb"=((?:3D)*)" + _HEX)

Key = str | bytes


def encode_key(key: Key) -> str:
    """The bucket's key for a key of Redis."""

    def escape(found: re.Match[bytes]) -> bytes:
        return b"=%02X" % found[0][0]

    pieces = (key.encode() if isinstance(key, str) else key).split(b":")
    tokens = (_TO_ESCAPE.sub(escape, p) if p.strip(b"=") else b"=" + p for p in pieces)
    return b".".join(tokens).decode()


def decode_key(kv_key: str) -> bytes:
    def unescape(found: re.Match[bytes]) -> bytes:
        return b"=" + found[0][3:] if found[1] else bytes.fromhex(found[2].decode())

    tokens = kv_key.encode().split(b".")
    return b":".join(_ESCAPED.sub(unescape, t) if t.strip(b"=") else t[1:] for t in tokens)


class BucketError(Exception):
    """The bucket refused, or did not answer in time. An unanswered write may have been stored."""


@dataclass
class Entry:
    value: bytes | None = None  # None: absent
    expires: float | None = None  # Unix time
    revision: int = 0
    headers: dict[str, str] = field(default_factory=dict)


def _seconds(duration: str) -> float:
    units = {"h": 3600, "m": 60, "s": 1, "": 1, "ms": 0.001}
    return sum(float(n) * units[unit] for n, unit in re.findall(r"([\d.]+)(ms|[hms]?)", duration))


def _lasting(value: bytes | None, ttl: float | None) -> Entry:
    if ttl is None:
        return Entry(value)
    return Entry(value, time.time() + ttl) if ttl > 0 else Entry()


class RedisBucket:
    """A TTL of None means for ever, also in a bucket with a TTL, and one of 0 deletes the key.
    A command that has no answer after `timeout` seconds raises BucketError."""

    def __init__(self, nc: Client, bucket: str, timeout: float = 10) -> None:
        self.nc, self.bucket, self.timeout = nc, bucket, timeout
        self._config: dict[str, Any] = {}
        self._configured_at = self._reconnected_at = -math.inf
        self._locks = weakref.WeakValueDictionary[str, asyncio.Lock]()

    async def get(self, key: Key) -> bytes | None:
        return (await self._read(self._deadline(), self._subject(key))).value

    async def mget(self, keys: list[Key]) -> list[bytes | None]:
        """Each key is read by itself: unlike MGET, the result is no snapshot."""
        values = []
        for at in range(0, len(keys), PARALLEL_READS):
            values += await asyncio.gather(*map(self.get, keys[at : at + PARALLEL_READS]))
        return values

    async def set(self, key: Key, value: bytes, ttl: float | None = None) -> None:
        await self._change(key, lambda _: _lasting(value, ttl))

    async def setnx(self, key: Key, value: bytes, ttl: float | None = None) -> bool:
        def create(old: Entry) -> Entry | None:
            return _lasting(value, ttl) if old.value is None else None

        return await self._change(key, create) is not None

    async def expire(self, key: Key, ttl: float | None) -> bool:
        """It writes the value again, as HW.TOUCH cannot extend a key beyond the bucket's TTL."""

        def renew(old: Entry) -> Entry | None:
            return None if old.value is None else _lasting(old.value, ttl)

        return await self._change(key, renew) is not None

    async def delete(self, key: Key) -> bool:
        return await self.expire(key, 0)

    async def incr(self, key: Key, amount: int = 1, *, create: bool = True) -> int:
        """Keeps the key's expiry, for which this host's clock must agree with the servers'.
        It does not see an expiry that HW.TOUCH has changed: use expire() on counters."""

        def add(old: Entry) -> Entry:
            if old.value is None or (old.expires and old.expires <= time.time()):
                if not create:
                    raise ValueError(f"Key {key!r} not found")
                return Entry(b"%d" % amount)
            if not re.fullmatch(rb"-?\d+", old.value):
                raise ValueError(f"The value of {key!r} is not an integer")
            # TTLs are rounded up, so without the exact time a busy counter would never expire.
            headers = {"Expires-At": str(old.expires)} if old.expires else {}
            return Entry(b"%d" % (int(old.value) + amount), old.expires, headers=headers)

        new = await self._change(key, add)
        assert new and new.value
        return int(new.value)

    async def flushdb(self) -> None:
        await self._api(self._deadline(), "PURGE", {})

    def _deadline(self) -> float:
        return time.monotonic() + self.timeout

    def _subject(self, key: Key) -> str:
        subject = f"$KV.{self.bucket}.{encode_key(key)}"
        if len(subject) > SUBJECT_BYTES_MAX:
            raise BucketError("The key is too long")
        return subject

    async def _configure(self, deadline: float) -> None:
        if time.monotonic() - self._configured_at < CONFIG_S:
            return
        config = (await self._api(deadline, "INFO", {}))["config"]
        if not config.get("allow_msg_ttl") or config["max_msgs_per_subject"] != 1:
            raise BucketError("The bucket needs --history 1 and a --marker-ttl")
        self._config, self._configured_at = config, time.monotonic()

    async def _read(self, deadline: float, subject: str) -> Entry:
        """MSG.GET is linearizable. kv.get() may miss a write through another server."""
        await self._configure(deadline)
        answer = await self._api(deadline, "MSG.GET", {"last_by_subj": subject}, NOT_FOUND)
        if "error" in answer:
            return Entry()
        message = answer["message"]
        block = base64.b64decode(message.get("hdrs", "")).decode(errors="replace")
        headers = dict(re.findall(r"\n([^:\r]+): *([^\r]*)", block))
        entry = Entry(revision=message["seq"], headers=headers)
        if headers.get("KV-Operation") in ("DEL", "PURGE") or "Nats-Marker-Reason" in headers:
            return entry
        entry.value = base64.b64decode(message.get("data", ""))
        ttl = headers.get("HW-Lease") or headers.get("Nats-TTL")
        if "Expires-At" in headers:
            entry.expires = float(headers["Expires-At"])
        elif seconds := _seconds(ttl) if ttl else self._config["max_age"] / 1e9:
            entry.expires = datetime.fromisoformat(message["time"]).timestamp() + seconds
        return entry

    async def _change(self, key: Key, decide: Callable[[Entry], Entry | None]) -> Entry | None:
        """Compare-and-swap, so that a delayed write cannot undo a later one, such as a logout."""
        deadline, subject = self._deadline(), self._subject(key)
        async with self._locks.setdefault(subject, asyncio.Lock()):
            while True:
                old = await self._read(deadline, subject)
                new = decide(old)
                if new is None or await self._write(deadline, subject, new, old.revision):
                    return new
                await asyncio.sleep(random.uniform(0, 0.02))

    def _lifetime_headers(self, entry: Entry) -> dict[str, str]:
        if entry.value is None:
            return {"KV-Operation": "DEL", "Nats-TTL": str(MARKER_S)}
        if entry.expires is None:
            return {"Nats-TTL": "never"}
        ttl = max(1, math.ceil(entry.expires - time.time()))
        if not 0 < self._config["max_age"] / 1e9 < ttl:
            return {"Nats-TTL": str(ttl)}
        # The bucket's TTL would cut it short. As in copy-redis, it is exempt and a lease ends it.
        return {"Nats-TTL": "never"} | ({"HW-Lease": f"{ttl}s"} if ttl <= LEASE_S_MAX else {})

    async def _write(self, deadline: float, subject: str, entry: Entry, revision: int) -> bool:
        """False: the key has changed, and nothing was written."""
        write_id, began, value = uuid.uuid4().hex, time.monotonic(), entry.value or b""
        headers = entry.headers | self._lifetime_headers(entry)
        headers |= {"Nats-Msg-Id": write_id, "Nats-Expected-Last-Subject-Sequence": str(revision)}
        if len(value) + len(str(headers)) > self.nc.max_payload:
            raise BucketError("The value is larger than the server's max_payload")
        answer, is_repeated = await self._request(deadline, subject, value, headers, CONFLICT)
        if "error" not in answer:
            return True
        # Only a replicated bucket recognises a repeated write before it compares revisions.
        window = self._config["duplicate_window"] / 1e9 if self._config["num_replicas"] > 1 else 0
        if not is_repeated or time.monotonic() - began < window:
            return False
        if (await self._read(deadline, subject)).headers.get("Nats-Msg-Id") == write_id:
            return True
        raise BucketError("An answer was lost, and the write may have been stored")

    async def _api(self, deadline: float, verb: str, body: dict[str, str], allowed: int = 0) -> Any:
        subject = f"$JS.API.STREAM.{verb}.KV_{self.bucket}"
        return (await self._request(deadline, subject, json.dumps(body).encode(), {}, allowed))[0]

    async def _request(
        self, deadline: float, subject: str, data: bytes, headers: dict[str, str], allowed: int
    ) -> tuple[Any, bool]:
        """The answer, which has no error but the allowed one, and whether it took a second try."""
        began, attempts = time.monotonic(), 0
        while (wait := min(deadline - time.monotonic(), ATTEMPT_S)) > 0:
            try:
                if not self.nc.is_reconnecting:  # the client would keep it, and send it much later
                    attempts += 1
                    request = self.nc.request(subject, data, wait, headers=headers or None)
                    answer = json.loads((await asyncio.wait_for(request, wait)).data)
                    error = answer.get("error")
                    if not error or error.get("err_code") == allowed:
                        return answer, attempts > 1
                    if error.get("err_code") not in TEMPORARY:
                        raise BucketError(f"Bucket {self.bucket}: {error['description']}")
            except (TimeoutError, nats.errors.NoRespondersError):
                pass
            except nats.errors.Error as failure:
                raise BucketError(str(failure)) from failure
            await asyncio.sleep(0.1)
        # This server may be cut off from the others.
        if deadline - began > self.timeout / 2 and self._reconnected_at < began:
            self._reconnected_at = time.monotonic()
            await self.nc.force_reconnect()
        raise BucketError(f"No answer from the bucket {self.bucket}") from self.nc.last_error
