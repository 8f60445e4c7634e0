"""An MQTT 3.1.1 client that shows the wire: it sends and acknowledges only what it is told to."""

import re
import socket
import struct
from typing import NamedTuple

from lib.server import HANG_S

CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = 0x10, 0x20, 0x30, 0x40, 0x50, 0x62, 0x70
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT = 0x82, 0x90, 0xA2, 0xB0, 0xC0, 0xD0, 0xE0


def mqtt_block(more=""):
    """With a patience for JetStream that no slow machine reaches."""
    return f'mqtt {{\n listen: "127.0.0.1:-1"\n js_api_timeout: "{HANG_S:g}s"\n {more}\n}}\n'


def mqtt_port(server):
    return int(re.findall(r"Listening for MQTT clients on \S+:(\d+)", server.log_text())[-1])


def raw(text):
    return text.encode() if isinstance(text, str) else text


def number(value):
    return struct.pack(">H", value)


def string(text):
    return number(len(raw(text))) + raw(text)


def packet(first, body=b""):
    head, length = [first], len(body)
    while length >= 0x80:
        head.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes([*head, length]) + body


def connect_packet(client_id="", *, clean=True, user=None, password=None, will=None, keep_alive=0, flags=0):
    """will: (topic, payload, QoS, retain)"""
    flags |= clean << 1 | (user is not None) << 7 | (password is not None) << 6
    if will:
        flags |= 4 | will[2] << 3 | will[3] << 5
    texts = [client_id, *(will or ())[:2], user, password]
    head = string("MQTT") + bytes([4, flags]) + number(keep_alive)
    return packet(CONNECT, head + b"".join(string(text) for text in texts if text is not None))


def publish_packet(topic, payload=b"", qos=0, packet_id=1, *, retain=False, dup=False):
    body = string(topic) + (number(packet_id) if qos else b"") + raw(payload)
    return packet(PUBLISH | dup << 3 | qos << 1 | retain, body)


class Packet(NamedTuple):
    first: int
    body: bytes


class Publish(NamedTuple):
    topic: str
    payload: bytes
    qos: int = 0
    id: int = 0
    retain: bool = False
    dup: bool = False


class MqttWire:
    def __init__(self, port, tls=None):
        self.socket = socket.create_connection(("127.0.0.1", port), HANG_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="localhost")
        self.file = self.socket.makefile("rb")
        self.early = []  # messages that came while an acknowledgement was awaited

    def send(self, data):
        self.socket.sendall(data)

    def read(self):
        """The next packet; None when the server has closed."""
        try:
            first, length, shift = self.file.read(1)[0], 0, 0
            while (digit := self.file.read(1)[0]) & 0x80:
                length, shift = length | (digit & 0x7F) << shift, shift + 7
            body = self.file.read(length | digit << shift)
        except (IndexError, ConnectionError):
            return None
        if first & 0xF0 != PUBLISH:
            return Packet(first, body)
        qos, end = first >> 1 & 3, 2 + int.from_bytes(body[:2], "big")
        start = end + (2 if qos else 0)
        packet_id = int.from_bytes(body[end:start], "big")
        return Publish(body[2:end].decode(), body[start:], qos, packet_id, bool(first & 1), bool(first & 8))

    def next(self):
        return self.early.pop(0) if self.early else self.read()

    def answer(self, first):
        """The body of the next packet that is no message."""
        while isinstance(got := self.read(), Publish):
            self.early.append(got)
        if got is None or got.first != first:
            raise ValueError(f"wanted packet {first:#x}, got {got}")
        return got.body

    def connect(self, *args, **options):
        """(session present, return code)"""
        self.send(connect_packet(*args, **options))
        return tuple(self.answer(CONNACK))

    def ack(self, first, packet_id):
        self.send(packet(first, number(packet_id)))

    def subscribe(self, *filters):
        """filters: (topic, QoS). Returns the codes."""
        self.send(packet(SUBSCRIBE, number(7) + b"".join(string(topic) + bytes([qos]) for topic, qos in filters)))
        return list(self.answer(SUBACK)[2:])

    def unsubscribe(self, *topics):
        self.send(packet(UNSUBSCRIBE, number(8) + b"".join(map(string, topics))))
        return self.answer(UNSUBACK)

    def publish(self, topic, payload=b"", qos=0, packet_id=1, **flags):
        """Returns when the server has acted on it."""
        self.send(publish_packet(topic, payload, qos, packet_id, **flags) + (b"" if qos else packet(PINGREQ)))
        self.answer((PINGRESP, PUBACK, PUBREC)[qos])
        if qos == 2:
            self.ack(PUBREL, packet_id)
            self.answer(PUBCOMP)

    def receive(self):
        """The next message, acknowledged."""
        message = self.next()
        if message.qos:
            self.ack(PUBACK if message.qos == 1 else PUBREC, message.id)
        if message.qos == 2:
            self.answer(PUBREL)
            self.ack(PUBCOMP, message.id)
        return message

    def flush(self):
        """The messages that have come until now, after a round trip."""
        self.send(packet(PINGREQ))
        self.answer(PINGRESP)
        messages, self.early = self.early, []
        return messages

    def until_closed(self):
        packets = list(iter(self.next, None))
        self.close()
        return packets

    def disconnect(self):
        self.send(packet(DISCONNECT))
        return self.until_closed()

    def drop(self):
        """Leaves without DISCONNECT, and waits until the server has seen it."""
        self.socket.shutdown(socket.SHUT_WR)
        return self.until_closed()

    def close(self):
        self.file.close()
        self.socket.close()


def device(server, *args, present=False, **options):
    """A client that the server has accepted. present: whether its session was there; None: either."""
    wire = MqttWire(mqtt_port(server))
    has_session, code = wire.connect(*args, **options)
    if code or present not in (None, has_session):
        raise ValueError(f"CONNACK with session present {has_session}, code {code}")
    return wire
