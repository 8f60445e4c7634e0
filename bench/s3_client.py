"""A light S3 client for benchmarks."""

import http.client
import time
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass

from botocore.auth import S3SigV4Auth  # type: ignore[import-untyped]
from botocore.awsrequest import AWSRequest  # type: ignore[import-untyped]
from botocore.credentials import Credentials  # type: ignore[import-untyped]
from lib.s3.deployments import PASSWORD, USER  # type: ignore[import-not-found]

__all__ = ["MIB", "PASSWORD", "USER", "Endpoint", "Request"]

MIB = 1024 * 1024


@dataclass
class Request:
    """Signed once, with the SHA-256 of its body, and sent any number of times."""

    method: str
    target: str
    body: bytes
    headers: dict[str, str]


@dataclass
class Endpoint:
    port: int

    def sign(self, method: str, target: str, body: bytes = b"") -> Request:
        request = AWSRequest(method, f"http://127.0.0.1:{self.port}{target}", data=body)
        S3SigV4Auth(Credentials(USER, PASSWORD), "s3", "us-east-1").add_auth(request)
        return Request(method, target, body, dict(request.headers))

    def timed(self, requests: list[Request]) -> Iterator[tuple[bytes, float]]:
        """One after the other, on one connection: the body of each answer, and its µs."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port)
        for request in requests:
            began = time.monotonic()
            connection.request(request.method, request.target, request.body, request.headers)
            response = connection.getresponse()
            body = response.read()
            if response.status >= 300:
                raise RuntimeError(f"{request.method} {request.target}: {body!r}")
            yield body, (time.monotonic() - began) * 1e6
        connection.close()

    def send(self, requests: list[Request]) -> bytes:
        """Returns the last body."""
        return deque(self.timed(requests), maxlen=1)[0][0]
