"""Puts a member behind a line, which can make it look like an older release."""

import json
import struct

from lib.line import Line

FRAME_HEAD = struct.Struct("<IB")


def put_behind(line, far, closed):
    """Its links come over the line: gossip names only the port `closed`."""
    near = [member for member in far.cluster if member is not far]
    for member in far.cluster:
        member.block += f'\nadvertise: "127.0.0.1:{closed.getsockname()[1]}"'
        member.routes = [other.route for other in near]
    far.routes = [f"nats://127.0.0.1:{line.to(member.cluster_port)}" for member in near]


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
