"""A Wire over a WebSocket."""
import base64
import os
import socket
import zlib

from lib.server import HANG_S
from lib.wire import Closed, Wire


class WebWire(Wire):
    """A Wire whose bytes travel in frames, as a browser sends them."""

    def __init__(self, port, connect={}, headers="", masks=True, deflates=False, step=1 << 16, tls=None, path="/"):
        self.masks, self.deflates, self.step = masks, deflates, step
        self.raw, self.plain, self.handshake, self.pongs, self.close_code = b"", b"", b"", [], None
        self.inflated = 0
        real = socket.create_connection(("127.0.0.1", port), HANG_S)
        if tls:
            real = tls.wrap_socket(real, server_hostname="127.0.0.1")
        key = base64.b64encode(os.urandom(16)).decode()
        more = headers + ("Sec-WebSocket-Extensions: permessage-deflate; client_max_window_bits\r\n" if deflates else "") + ("" if masks else "Nats-No-Masking: true\r\n")
        real.sendall(f"GET {path} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nUpgrade: websocket\r\nConnection: keep-alive, Upgrade\r\nSec-WebSocket-Key: {key}\r\nSec-WebSocket-Version: 13\r\n{more}\r\n".encode())
        while b"\r\n\r\n" not in self.raw:
            data = real.recv(1 << 16)
            if not data:
                break
            self.raw += data
        self.handshake, self.raw = self.raw.split(b"\r\n\r\n", 1)
        self.real = real
        if b" 101 " not in self.handshake:
            real.close()
            raise Closed(self.handshake.decode())
        create, socket.create_connection = socket.create_connection, lambda *_: self  # Wire talks to us as to its socket
        try:
            super().__init__(port, connect)
        finally:
            socket.create_connection = create

    def _fill(self, end):
        if data := self.payload():
            self.buffer += data
        else:
            super()._fill(end)

    # What Wire asks of a socket.
    def setsockopt(self, *_):
        pass

    def fileno(self):
        return self.real.fileno()

    def close(self):
        self.real.close()

    def frame(self, payload, opcode=2, final=True, rsv=0):
        head = bytes([final << 7 | rsv << 4 | opcode])
        bit = 128 if self.masks else 0
        n = len(payload)
        head += bytes([bit | n]) if n < 126 else bytes([bit | 126]) + n.to_bytes(2, "big") if n < 65536 else bytes([bit | 127]) + n.to_bytes(8, "big")
        if self.masks:
            mask = os.urandom(4)
            payload = (int.from_bytes(payload, "little") ^ int.from_bytes((mask * (n // 4 + 1))[:n], "little")).to_bytes(n, "little")
            head += mask
        self.real.sendall(head + payload)

    def sendall(self, data):
        if self.deflates:
            squeeze = zlib.compressobj(wbits=-15)
            small = squeeze.compress(data) + squeeze.flush(zlib.Z_SYNC_FLUSH)
            self.frame(small[:-4], rsv=4)
            return
        for at in range(0, len(data), self.step):
            self.frame(data[at:at + self.step], opcode=0 if at else 2, final=at + self.step >= len(data))

    def take_frame(self):
        """(opcode, rsv, payload), or None when it is not all there."""
        if len(self.raw) < 2:
            return None
        assert self.raw[1] < 128 and self.raw[0] & 128, "a server neither masks nor fragments"
        n, at = self.raw[1], 2
        if n == 126:
            n, at = int.from_bytes(self.raw[2:4], "big"), 4
        elif n == 127:
            n, at = int.from_bytes(self.raw[2:10], "big"), 10
        if len(self.raw) < at + n:
            return None
        frame = self.raw[0] & 15, self.raw[0] >> 4 & 7, self.raw[at:at + n]
        self.raw = self.raw[at + n:]
        return frame

    def payload(self):
        """Of the next frame that carries any, as far as they have come."""
        while frame := self.take_frame():
            opcode, rsv, payload = frame
            if opcode == 10:
                self.pongs.append(payload)
            elif opcode == 8:
                self.close_code = int.from_bytes(payload[:2], "big")
            elif rsv == 4:
                self.inflated += 1
                return zlib.decompressobj(wbits=-15).decompress(payload + b"\0\0\xff\xff")
            else:
                return payload
        return b""

    def recv(self, _):
        while True:
            if data := self.payload():
                return data
            data = self.real.recv(1 << 18)
            if not data:
                return b""
            self.raw += data


def web_port(server):
    return int(server.ports["websocket"][0].rsplit(":", 1)[1])
