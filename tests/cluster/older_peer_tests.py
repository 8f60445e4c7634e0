"""A server whose handshake lacks the newer fields gets nothing that it does not know, or is refused."""

import json
import socket
import struct

from lib.cluster.replicated import create, publish
from lib.cluster.rig import ACCOUNTS, Cluster, hold_port
from lib.line import Line
from lib.server import until
from line_tests import put_behind
from run import test

FIELDS_AFTER_0_3 = ("authors", "slow_receivers")
FIELDS_AFTER_0_2 = ("generations", *FIELDS_AFTER_0_3)
FRAME_TYPES_OF_0_3 = {*range(1, 5), *range(32, 41), 96, 144, 145}
FRAME_HEAD = struct.Struct("<IB")


class Tap:
    """One direction of a link. It takes the newer fields out of the first line, and keeps the rest."""

    def __init__(self, source, newer_fields):
        self.source, self.newer_fields, self.hello, self.rest = source, newer_fields, None, bytearray()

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
        self.hello = {name: value for name, value in json.loads(text).items() if name not in self.newer_fields}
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

    def __init__(self, newer_fields, delay_s=0):
        super().__init__(delay_s)
        self.newer_fields, self.taps = newer_fields, []

    def carry(self, source, sink, admit):
        self.taps.append(tap := Tap(source, self.newer_fields))
        super().carry(tap, sink, admit)


@test(only_ours=True)
def a_far_server_of_release_0_3_gets_no_newer_frame(context):
    cluster = Cluster(context.binary, jetstream=True, conf=ACCOUNTS)
    with OlderLine(FIELDS_AFTER_0_3, delay_s=0.01) as line, hold_port() as closed:
        put_behind(line, far := cluster["n3"], closed)
        with cluster, far.wire() as wire:
            cluster.until_healthy()
            create(cluster, "S")
            for _ in range(20):
                publish(wire, "S.x", b"plain " * 10_000)
            until(lambda: far.get("/jsz").get("messages") == 20, far.log_text)
            types = {kind for tap in line.taps for kind in tap.frame_types()}
            assert {96, 144} <= types <= FRAME_TYPES_OF_0_3, types


@test(only_ours=True)
def a_server_before_release_0_3_is_told_what_to_install_first(context):
    advice = "install 0.4.0 on all servers first"
    near, far = cluster = Cluster(context.binary, 2)
    with OlderLine(FIELDS_AFTER_0_2) as line, hold_port() as closed:
        put_behind(line, far, closed)
        with cluster:
            far.until_logged(advice)

            def is_refused():
                """The server gives a handshake only two seconds."""
                with socket.create_connection(("127.0.0.1", near.cluster_port)) as peer, peer.makefile("rwb") as lines:
                    hello = json.loads(lines.readline().removeprefix(b"INFO ")) | {"server_id": "OLD", "server_name": "old"}
                    lines.write(b"CONNECT %s\r\n" % json.dumps({name: hello[name] for name in hello.keys() - FIELDS_AFTER_0_2}).encode())
                    lines.flush()
                    return advice in lines.readline().decode()

            until(is_refused, near.log_text)
            near.until_logged(advice)
            assert near.remotes() == far.remotes() == 0
