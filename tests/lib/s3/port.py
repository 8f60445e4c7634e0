"""The S3 port itself: raw HTTP, its limits and its reloads."""

import base64
import email.utils
import http.client
import re
import socket
import urllib.request
import zlib

from lib.s3.deployments import Response
from lib.server import HANG_S

PATIENT = 'head_timeout: "1h", idle_timeout: "1h", stall_timeout: "1h"\n'


def head(method, target, *headers, length=None, version="1.1", host="127.0.0.1"):
    lines = [f"{method} {target} HTTP/{version}", f"Host: {host}", *headers]
    if length is not None:
        lines.append(f"Content-Length: {length}")
    return "\r\n".join([*lines, "", ""]).encode()


class Raw:
    """One connection. It reads exactly what a response declares, so stray bytes spoil the next."""

    def __init__(self, member, sent=b"", tls=None):
        self.socket = socket.create_connection(("127.0.0.1", member.s3_port), HANG_S)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname="127.0.0.1")
        self.file = self.socket.makefile("rb")
        self.send(sent)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.file.close()
        self.socket.close()

    def send(self, data):
        self.socket.sendall(data)

    def half_close(self):
        self.socket.shutdown(socket.SHUT_WR)

    def response(self, has_body=True):
        line = self.file.readline()
        assert re.fullmatch(rb"HTTP/1\.1 \d{3} [A-Za-z ]+\r\n", line) and b"Unknown" not in line, (
            line
        )
        status, headers = int(line.split()[1]), http.client.parse_headers(self.file)
        if status != 100:
            assert headers["Server"] and headers["x-amz-request-id"], headers
            date = email.utils.parsedate_to_datetime(headers["Date"])
            assert email.utils.format_datetime(date, usegmt=True) == headers["Date"]
        if status in (100, 204, 304):
            assert "Content-Length" not in headers, headers
            has_body = False
        return Response(
            status, headers, self.file.read(int(headers["Content-Length"])) if has_body else b""
        )

    def ask(self, data, has_body=True):
        self.send(data)
        return self.response(has_body)

    def last_response(self):
        response = self.response()
        assert response.headers["Connection"] == "close", response.headers
        assert self.file.read() == b""
        return response


def crc32(data):
    return base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()


def reload(member, old, new):
    assert old in member.more
    member.reload(more=member.more.replace(old, new))


def text_of(url):
    with urllib.request.urlopen(url, timeout=HANG_S) as response:
        return response.read().decode()
