"""A light S3 client for benchmarks, and servers with an S3 port."""

import http.client
import os
import subprocess
import tempfile
import time
import urllib.error
import urllib.request
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from botocore.auth import S3SigV4Auth  # type: ignore[import-untyped]
from botocore.awsrequest import AWSRequest  # type: ignore[import-untyped]
from botocore.credentials import Credentials  # type: ignore[import-untyped]
from harness import until
from lib.cluster.rig import hold_port  # type: ignore[import-not-found]
from lib.s3.deployments import PASSWORD, USER, Context  # type: ignore[import-not-found]

__all__ = ["MIB", "PASSWORD", "USER", "Endpoint", "Request", "endpoint_of", "holdwater", "minio"]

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
    pids: list[int]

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

    def cpu_us(self) -> float:
        """By the CPU clocks of the processes, as clock_getcpuclockid names them."""
        return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in self.pids) / 1000

    def peak_mb(self) -> float:
        """Of the largest process."""
        pages = (Path(f"/proc/{pid}/status").read_text() for pid in self.pids)
        return max(int(page.partition("VmHWM:")[2].split()[0]) for page in pages) * 1024 / 1e6


@contextmanager
def holdwater(binary: str, count: int = 1) -> Iterator[Any]:
    """The Servers of tests/lib/s3/deployments.py."""
    with Context(os.path.abspath(binary), count).start(jetstream="max_file: 15GB") as servers:
        yield servers


def endpoint_of(servers: Any, at: int = 0) -> Endpoint:
    return Endpoint(servers[at].s3_port, [member.process.pid for member in servers])


@contextmanager
def minio(program: str) -> Iterator[Endpoint]:
    settings = {"MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": PASSWORD}
    settings |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    with tempfile.TemporaryDirectory() as folder, hold_port() as held:
        port = held.getsockname()[1]
        words = [program, "server", "--quiet", "--address", f"127.0.0.1:{port}", f"{folder}/data"]
        process = subprocess.Popen(words, env=settings | {"HOME": folder, "PATH": os.defpath})

        def is_ready() -> bool:
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{port}/minio/health/cluster"):
                    return True
            except urllib.error.URLError:
                return False

        try:
            until(is_ready, "MinIO", 60)
            yield Endpoint(port, [process.pid])
        finally:
            process.kill()
            process.wait()
