"""A client of RESP2 and RESP3 that repeats nothing, and can show a reply's exact bytes.

with Resp(port) as client: client.call("GET", "k") == b"v"; client.raw("GET", "k") == b"$1\\r\\nv\\r\\n"

A simple string is a str, a bulk or verbatim string bytes, a map a dict and a set a frozenset."""

import socket
from dataclasses import dataclass

from lib.server import HANG_S
from lib.wire import Closed


@dataclass(frozen=True)
class Error:
    """An error reply. It is returned, not raised."""

    text: str

    @property
    def code(self):
        return self.text.partition(" ")[0]


class Push(list):
    """A message of RESP3 that answers no command."""


def encode(*words):
    parts = [word if isinstance(word, bytes) else str(word).encode() for word in words]
    return b"*%d\r\n" % len(parts) + b"".join(b"$%d\r\n%b\r\n" % (len(part), part) for part in parts)


class Resp:
    """Without a password, a database and protocol 3, it sends nothing by itself. tls: an SSLContext."""

    def __init__(self, port, host="127.0.0.1", *, tls=None, user=None, password=None, protocol=2, db=0, timeout=HANG_S):
        self.socket = socket.create_connection((host, port), timeout)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=host)
        self.received, self.at = bytearray(), 0
        if password is not None:
            self.ok("AUTH", *([user] if user else []), password)
        if protocol == 3:
            assert self.call("HELLO", 3)[b"proto"] == 3
        if db:
            self.ok("SELECT", db)

    def send(self, *words):
        self.send_bytes(encode(*words))

    def send_bytes(self, data):
        self.socket.sendall(data)

    def read_both(self):
        """The next reply, and its bytes. Raises Closed at the connection's end; after a TimeoutError it may be called again."""
        self.at = 0
        value = self._value()
        data = bytes(self.received[: self.at])
        del self.received[: self.at]
        return value, data

    def read(self):
        return self.read_both()[0]

    def read_raw(self):
        return self.read_both()[1]

    def call(self, *words):
        self.send(*words)
        return self.read()

    def raw(self, *words):
        self.send(*words)
        return self.read_raw()

    def ok(self, *words):
        reply = self.call(*words)
        assert reply == "OK", (words[0], reply)

    def pipeline(self, commands):
        """Sends all in one write, and returns their replies."""
        commands = list(commands)
        self.send_bytes(b"".join(encode(*words) for words in commands))
        return [self.read() for _ in commands]

    def until_closed(self):
        """The bytes that have come before the server closed the connection."""
        try:
            while True:
                self._receive()
        except Closed:
            return bytes(self.received)

    def _receive(self):
        try:
            data = self.socket.recv(1 << 18)
        except ConnectionError:
            data = b""
        if not data:
            raise Closed(bytes(self.received[:200]))
        self.received += data

    def _line(self):
        while (end := self.received.find(b"\r\n", self.at)) < 0:
            self._receive()
        line, self.at = bytes(self.received[self.at : end]), end + 2
        return line

    def _bulk(self, size):
        end = self.at + size
        while len(self.received) < end + 2:
            self._receive()
        assert self.received[end : end + 2] == b"\r\n", f"a string of {size} bytes lacks its end"
        data, self.at = bytes(self.received[self.at : end]), end + 2
        return data

    def _values(self, count):
        return [self._value() for _ in range(count)]

    def _value(self):
        line = self._line()
        rest = line[1:]
        match line[:1]:
            case b"_" | b"$" | b"*" if line in (b"_", b"$-1", b"*-1"):
                return None
            case b"+":
                return rest.decode(errors="backslashreplace")
            case b"-":
                return Error(rest.decode(errors="backslashreplace"))
            case b":" | b"(":
                return int(rest)
            case b",":
                return float(rest)
            case b"#":
                return {b"t": True, b"f": False}[rest]
            case b"$":
                return self._bulk(int(rest))
            case b"=":
                return self._bulk(int(rest))[len("txt:") :]
            case b"*":
                return self._values(int(rest))
            case b">":
                return Push(self._values(int(rest)))
            case b"~":
                return frozenset(map(_hashable, self._values(int(rest))))
            case b"%":
                values = self._values(2 * int(rest))
                return dict(zip(map(_hashable, values[::2]), values[1::2], strict=True))
        raise AssertionError(f"no reply begins with {line[:200]!r}")

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def _hashable(value):
    if isinstance(value, dict):
        value = list(value.items())
    return tuple(map(_hashable, value)) if isinstance(value, (list, tuple)) else value
