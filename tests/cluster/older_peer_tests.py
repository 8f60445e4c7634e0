"""A server whose handshake lacks the newer fields gets nothing that it does not know."""

import json
import struct

from line import Line
from line_tests import put_behind
from replicated import create, publish
from rig import Cluster, hold_port
from run import test
from server import until

NEWER_FIELDS = ("raft_lanes", "compression", "checks_extensions", "authors", "slow_receivers")
OLDER_LANES = 8
OLDER_FRAME_TYPES = {*range(1, 5), *range(32, 38), 96, 144, 145}
FRAME_HEAD = struct.Struct("<IB")


class Tap:
    """One direction of a link. It takes the newer fields out of the first line, and keeps the rest."""

    def __init__(self, source):
        self.source, self.hello, self.rest = source, None, bytearray()

    def recv(self, size):
        data = self.source.recv(size)
        if self.hello is not None:
            self.rest += data
            return data
        while data and not data.endswith(b"\r\n") and (more := self.source.recv(size)):
            data += more
        if not data.endswith(b"\r\n"):
            return b""
        verb, text = data.split(b" ", 1)
        self.hello = {name: value for name, value in json.loads(text).items() if name not in NEWER_FIELDS}
        return b"%s %s\r\n" % (verb, json.dumps(self.hello).encode())

    def frame_types(self):
        data, at = bytes(self.rest), 0
        if data.startswith((b"INFO ", b"-ERR ")):  # the answer to CONNECT
            data = data.partition(b"\r\n")[2]
        while at + FRAME_HEAD.size <= len(data):
            size, kind = FRAME_HEAD.unpack_from(data, at)
            at += FRAME_HEAD.size + size
            yield kind


class OlderLine(Line):
    """Each end takes the other for an older release."""

    def __init__(self, delay_s):
        super().__init__(delay_s)
        self.taps = []

    def carry(self, source, sink, admit):
        self.taps.append(tap := Tap(source))
        super().carry(tap, sink, admit)


@test(only_ours=True)
def a_far_server_of_an_older_release_gets_no_new_lane_frame_or_compression(context):
    cluster, payload = Cluster(context.binary, jetstream=True, block="compression: s2_fast"), b"plain " * 10_000
    with OlderLine(delay_s=0.01) as line, hold_port() as closed:
        put_behind(line, far := cluster["n3"], closed)
        with cluster, far.wire() as wire:
            cluster.until_healthy()
            create(cluster, "S")
            for _ in range(20):
                publish(wire, "S.x", payload)
            until(lambda: far.get("/jsz").get("messages") == 20, far.log_text)
            assert {route["compression"] for route in far.get("/routez")["routes"]} == {"not supported"}
            lanes = {tap.hello.get("lane", 0) for tap in line.taps if tap.hello and tap.hello.get("is_lane")}
            assert lanes == set(range(OLDER_LANES)), lanes
            types = {kind for tap in line.taps for kind in tap.frame_types()}
            assert {96, 144} <= types <= OLDER_FRAME_TYPES, types
            assert any(payload in tap.rest for tap in line.taps)
