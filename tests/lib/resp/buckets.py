"""The bucket of database 0 as NATS clients see it, and collections that fill it."""

from lib.bucket_data import kv_config
from lib.cluster.rig import ask
from lib.resp.wire import Error
from lib.server import until


def create_bucket(servers, **config):
    with servers.wire() as wire:
        ask(wire, "STREAM.CREATE.KV_redis0", kv_config("redis0", allow_msg_ttl=True) | config)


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
