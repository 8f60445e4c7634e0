"""The bucket of database 0 as NATS clients see it, and collections that fill it."""

import base64
import time
from dataclasses import dataclass

from lib import archive
from lib.bucket_data import kv_config
from lib.cluster.rig import ask
from lib.resp.wire import Error
from lib.server import until


def create_bucket(servers, **config):
    with servers.wire() as wire:
        ask(wire, "STREAM.CREATE.KV_redis0", kv_config("redis0", allow_msg_ttl=True) | config)


@dataclass
class Stored:
    subject: str
    headers: dict
    data: bytes


def messages(servers):
    """All that the bucket has, in order."""
    found, seq = [], 0

    def is_answer(answer):
        return "message" in answer or answer["error"]["code"] == 404

    with servers.wire() as wire:
        while True:
            request = {"seq": seq + 1, "next_by_subj": ">"}
            message = ask(wire, "STREAM.MSG.GET.KV_redis0", request, is_answer).get("message")
            if not message:
                return found
            seq = message["seq"]
            lines = base64.b64decode(message.get("hdrs", "")).decode().splitlines()[1:-1]
            headers = dict(line.split(": ", 1) for line in lines)
            found.append(
                Stored(message["subject"], headers, base64.b64decode(message.get("data", "")))
            )


def restore_with(servers, more):
    """Restores the bucket with more messages, each (subject, headers, data), which no put could store."""
    config, records = servers.stream_info()["config"], []
    for seq, one in enumerate([*messages(servers), *(Stored(*one) for one in more)], 1):
        lines = "".join(f"{name}: {value}\r\n" for name, value in one.headers.items())
        block = f"NATS/1.0\r\n{lines}\r\n".encode() if lines else b""
        records.append((seq, time.time_ns(), one.subject, block, one.data))
    with servers.wire() as wire:
        ask(wire, "STREAM.DELETE.KV_redis0")
        answer = archive.restore(
            wire, "KV_redis0", archive.v1("KV_redis0", config, [records]), config
        )
        assert "error" not in answer, answer


def element(number, size=100):
    return b"%0*d" % (size, number)


def push(client, key, numbers, size=100):
    numbers = list(numbers)
    for at in range(0, len(numbers), 1000):
        reply = client.call(
            "RPUSH", key, *(element(number, size) for number in numbers[at : at + 1000])
        )
        assert not isinstance(reply, Error), reply


def private_messages(servers, at=0):
    """The number of the records and pages of all trees."""
    return sum(
        servers.stream_info(at=at, subjects_filter="$HW.C.>")["state"].get("subjects", {}).values()
    )


def until_swept(servers, left=0, at=0):
    until(
        lambda: private_messages(servers, at) == left,
        lambda: f"{private_messages(servers, at)} pages, not {left}",
    )
