"""Loads for servers with little memory. The limit is `ulimit -m`, which the server heeds and Linux
does not enforce: so a test needs no cgroup, and checks the peak instead."""

import json
import random

from lib.wire import Wire

LIMIT = 96 << 20
SMALL_SEGMENTS = "segment_bytes: 4MB"  # a start holds one
BUCKET = {
    "max_msgs_per_subject": 1,
    "discard": "new",
    "allow_direct": True,
    "allow_rollup_hdrs": True,
}
FULL = "insufficient resources: the server's memory is full"
BATCH, WINDOW = 500, 4000


def set_limit(server, limit=LIMIT):
    """For its next starts; None takes it away."""
    prefix = ["prlimit", f"--rss={limit}"] if limit else []
    server.launch = lambda words, *more: type(server).launch(server, [*prefix, *words], *more)
    return server


def peak(server):
    """Of its resident size, since its start."""
    with open(f"/proc/{server.process.pid}/status") as file:
        return int(dict(line.split(":", 1) for line in file)["VmHWM"].split()[0]) << 10


def name(number):
    """200 characters in no order, so that few messages take much memory."""
    return b"%016x" % (number * 0x9E3779B97F4A7C15 % 2**64) + b"k" * 184


def key(number, bucket=b"b"):
    return b"$KV.%s.%d.%s" % (bucket, number % 2, name(number))


def puts(numbers, value=b"v", bucket=b"b"):
    return ((key(number, bucket), b"", value + b"%d" % number) for number in numbers)


def with_ids(subject, numbers):
    header = b"NATS/1.0\r\nNats-Msg-Id: %s\r\n\r\n"
    return ((subject, header % name(number), b"v") for number in numbers)


def publish_all(port, messages, patience_s=None):
    """(subject, headers, payload), many at once. Returns how many were stored, and the first
    refusal or None. After a refusal it sends no more.

    An election leaves the publishes in flight without an answer. With patience_s it gives them up
    after that silence, as a client does, and more may be stored than it has counted."""
    messages, sent, stored, answered, error = iter(messages), 0, 0, 0, None
    with Wire(port) as wire:
        wire.sub(inbox := f"acks{random.getrandbits(48)}")
        while True:
            batch = [] if error else [m for _, m in zip(range(BATCH), messages, strict=False)]
            wire.send(
                b"".join(
                    b"HPUB %s %s %d %d\r\n%s%s\r\n"
                    % (subject, inbox.encode(), len(head), len(head) + len(data), head, data)
                    for subject, head, data in batch
                )
            )
            sent += len(batch)
            while sent - answered > (WINDOW if batch else 0):
                try:
                    lines = wire.lines(patience_s)
                except TimeoutError:
                    if not patience_s:
                        raise
                    answered = sent
                    break
                assert b"NATS/1.0 503" not in lines, "no stream takes the messages"
                answers = [line for line in lines if line.startswith(b"{")]
                refusals = [line for line in answers if b'"error"' in line]
                answered += len(answers)
                stored += len(answers) - len(refusals)
                error = error or (json.loads(refusals[0])["error"] if refusals else None)
            if not batch:
                return stored, error


def check_keys(wire, count, value_of, bucket=b"b"):
    """The bucket has so many keys, and a sample of them has the right values."""
    stream = f"KV_{bucket.decode()}"
    assert wire.api(f"STREAM.INFO.{stream}")["state"]["num_subjects"] == count
    for number in (0, count - 1, *random.Random(1).sample(range(count), min(count, 100))):
        got = wire.request(f"$JS.API.DIRECT.GET.{stream}.{key(number, bucket).decode()}")
        assert got.data == value_of(number) + b"%d" % number
