"""A bucket of sessions that expire, and a record of what it must hold."""

import base64
import json
import random
import time
from typing import Any, NamedTuple

from harness import Server, Wire

STREAM = "KV_sessions"
VALUE_BYTES = 1024
PUTS_PER_SESSION = 3
ACTIVE_SESSIONS = 20_000
LATE_S = 10  # how long after its time a value may still be there
NOISE = random.Random(1).randbytes(1 << 16)


class Put(NamedTuple):
    number: int
    expires_first: float
    expires_last: float


def value_of(number: int) -> bytes:
    return (b"%d " % number + NOISE[number % 60_000 :][:VALUE_BYTES])[:VALUE_BYTES]


def ask_all(wire: Wire, requests: list[tuple[str, Any, Any]]) -> list[Any]:
    """Sends (subject, data, headers) all at once. Returns the JSON of the answers, or None."""
    replies = [wire.new_inbox() for _ in requests]
    for reply, (subject, data, headers) in zip(replies, requests, strict=True):
        wire.pub(subject, data, reply, headers)
    answers, waiting = dict.fromkeys(replies), set(replies)
    while waiting and (message := wire.take(timeout=10)):
        if message.subject in waiting:
            waiting.remove(message.subject)
            answers[message.subject] = json.loads(message.data or "null")
    return list(answers.values())


class Sessions:
    """A third of the sessions have a TTL of their own, which is half of the bucket's."""

    def __init__(self, ttl_s: int) -> None:
        self.ttl_s, self.puts, self.repeated = ttl_s, 0, 0
        self.last: dict[int, Put] = {}
        self.config = {
            "name": STREAM,
            "subjects": ["$KV.sessions.>"],
            "num_replicas": 3,
            "max_msgs_per_subject": 1,
            "max_age": ttl_s * 10**9,
            "allow_msg_ttl": True,
            "allow_direct": True,
            "discard": "new",
        }

    @staticmethod
    def subject(key: int) -> str:
        return f"$KV.sessions.{key * 0x9E3779B97F4A7C15 % 2**64:016x}"

    def put(self, wire: Wire, count: int) -> None:
        newest = (self.puts + count) // PUTS_PER_SESSION + ACTIVE_SESSIONS
        keys = random.sample(range(newest - ACTIVE_SESSIONS, newest), count)
        numbers = dict(zip(keys, range(self.puts, self.puts + count), strict=True))
        self.puts += count
        for _ in range(30):
            ttls = {key: self.ttl_s if key % 3 else self.ttl_s // 2 for key in numbers}
            requests = [
                (self.subject(key), value_of(number), None if key % 3 else {"Nats-TTL": ttls[key]})
                for key, number in numbers.items()
            ]
            began, acks, now = time.time(), ask_all(wire, requests), time.time()
            for key, ack in zip(ttls, acks, strict=True):
                if ack and "error" not in ack:
                    self.last[key] = Put(numbers.pop(key), began + ttls[key], now + ttls[key])
            if not numbers:
                return
            self.repeated += len(numbers)
            time.sleep(1)
        raise RuntimeError(f"puts are not acknowledged: {acks[:3]}")

    def forget_old(self) -> None:
        oldest = time.time() - self.ttl_s / 2 - LATE_S
        self.last = {key: put for key, put in self.last.items() if put.expires_last > oldest}

    def check(self, leader: Server) -> str:
        """Asks the leader for every session that must be there, and for those lately expired."""
        keys, found, gone = list(self.last)[::-1], 0, 0
        get = f"$JS.API.STREAM.MSG.GET.{STREAM}"
        with Wire(leader.port) as wire:
            began, count = time.time(), wire.api(f"STREAM.INFO.{STREAM}")["state"]["messages"]
            now = time.time()
            least = sum(put.expires_first > now for put in self.last.values())
            most = sum(put.expires_last + LATE_S > began for put in self.last.values())
            if not least <= count <= most:
                raise RuntimeError(f"{count} sessions, not {least} to {most}")
            for at in range(0, len(keys), 100):
                some = keys[at : at + 100]
                asked = [(get, json.dumps({"last_by_subj": self.subject(k)}), None) for k in some]
                began, answers, now = time.time(), ask_all(wire, asked), time.time()
                for key, answer in zip(some, answers, strict=True):
                    put = self.last[key]
                    if answer and "message" in answer:
                        is_right = began < put.expires_last + LATE_S
                        data = base64.b64decode(answer["message"]["data"])
                        is_right &= data == value_of(put.number)
                        found += 1
                    else:
                        is_missing = answer and answer["error"]["err_code"] == 10037
                        is_right = is_missing and now >= put.expires_first
                        gone += 1
                    if not is_right:
                        raise RuntimeError(f"{self.subject(key)}, {put}, at {now}: {answer}")
        return f"{found:,} values are as put, and {gone:,} expired ones are gone"
