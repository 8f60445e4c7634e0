"""The disks of members: what they hold, and how they fill up, slow down or fail."""

import os
import struct

from lib.cluster.replicas import administer
from lib.cluster.replicated import publish_many, store_of
from lib.cluster.rig import ask
from lib.layer import ERROR, FOREVER, HEAD, RULE, SYNC, WAIT, WRITE
from lib.server import until

IS_FULL_AT = 12  # in the control file


def blobs_of(member):
    """How many messages refer to blobs, and how many blobs there are."""
    totals = member.get("/jsz").get("hw_chunks", {})
    return totals.get("messages", 0), totals.get("chunks", 0)


def until_blobs(members, messages, blobs):
    until(
        lambda: all(blobs_of(member) == (messages, blobs) for member in members),
        lambda: [blobs_of(member) for member in members],
    )


def control(member, data, offset):
    with open(f"{member.dir}/control", "r+b") as file:
        os.pwrite(file.fileno(), data, offset)


def set_full(member, is_full):
    control(member, struct.pack("<I", is_full), IS_FULL_AT)


def set_failing(member, is_failing):
    control(member, RULE.pack((WRITE | SYNC) * is_failing, ERROR, 5, 0, 0, FOREVER, 0, b""), HEAD.size)


def has_trouble(member):
    code, page = member.health("?js-server-only=true")
    return code != 200 or "out of space" in page.get("warning", "")


def delay_syncs(member, ms):
    with open(f"{member.dir}/control", "r+b") as file:
        os.pwrite(file.fileno(), RULE.pack(SYNC, WAIT, ms, 0, 0, FOREVER, 0, b""), HEAD.size)


def numbered(first, end):
    return [(f"S.{n % 7}", b"<message %05d>" % n + bytes(200)) for n in range(first, end)]


def places_of(member, n):
    """(segment file, offset) wherever the log has that message."""
    paths = sorted(store_of(member).glob("log/*.log"))
    found = [(p, at) for p in paths if (at := p.read_bytes().find(b"<message %05d>" % n)) >= 0]
    assert found
    return found


def fill(wire, name, kilobytes):
    publish_many(wire, [(name, bytes(50_000))] * (kilobytes // 50))


def until_counted(server, kilobytes):
    """Placement counts so much for the server's streams, whose sizes it hears to within 3 %."""

    def counted():
        servers = administer(server, "META.BALANCE.PLAN").get("servers", [])
        return sum(one["bytes"] for one in servers if one["name"] == server.name)

    until(lambda: counted() >= kilobytes * 970, counted)


def refusal(wire, subject, body):
    answer = ask(wire, subject, body, wanted=lambda got: got.get("error", {}).get("err_code") != 10008)
    return answer["error"]["description"]
