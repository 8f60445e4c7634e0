"""A server stays below 300 MB of memory, whatever 200 clients do at once."""

import contextlib
import random
import re
import socket
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from lib.s3.deployments import ACCOUNTS, MIB, USER, Skip
from lib.s3.port import PATIENT
from lib.server import HANG_S
from run import test

CHUNK, CLIENTS, PEAK_BYTES_MAX = 128 * 1024, 200, 300 * 1000 * 1000


@contextlib.contextmanager
def crowd(server):
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.socket()) for _ in range(CLIENTS)]
        for connection in connections:
            connection.settimeout(HANG_S)
            connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)  # or the kernel buffers megabytes
            connection.connect(("127.0.0.1", server.s3_port))
        yield connections


def head(method, target, length):
    return f"{method} {target} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {length}\r\n\r\n".encode()


def status_of(connection):
    return int(connection.recv(12, socket.MSG_WAITALL)[9:])


def assert_peak_is_low(server, after):
    peak = int(re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{server.process.pid}/status").read_text())[1]) * 1024
    assert peak < PEAK_BYTES_MAX, f"{peak // MIB} MiB after {after}"


@test(servers=(1,))
def many_writers_stalled_readers_and_large_documents_share_the_memory(context):
    noise = random.Random(0).randbytes(CHUNK - 8)

    def body_of(number):
        return b"".join(b"%4d%4d" % (number, chunk) + noise for chunk in range(24))

    with context.start(conf=f"{ACCOUNTS}no_auth_user: {USER}\nworkers: 2\n", s3=PATIENT) as servers:
        server, s3 = servers[0], servers.client()
        if re.search(rb"__[at]san_init", Path(context.binary).read_bytes()):
            raise Skip("a sanitizer has memory of its own")
        s3.create_bucket(Bucket="b12")

        def put(number, connection):
            body = body_of(number)
            connection.sendall(head("PUT", f"/b12/{number}", len(body)) + body)
            return status_of(connection)

        with crowd(server) as connections, ThreadPoolExecutor(CLIENTS) as pool:
            assert set(pool.map(put, range(CLIENTS), connections)) == {200}
        assert_peak_is_low(server, "PUTs")

        with crowd(server) as connections:
            for number, connection in enumerate(connections):
                connection.sendall(head("GET", f"/b12/{number}", 0))
            assert set(map(status_of, connections)) == {200}
            assert s3.get_object(Bucket="b12", Key="7")["Body"].read() == body_of(7)
        assert_peak_is_low(server, "stalled GETs")

        def copy(number):
            response = servers.request("PUT", f"/b12/copy-{number}", b"", {"x-amz-copy-source": f"b12/{number}"})
            return response.status, response.code

        with ThreadPoolExecutor(CLIENTS) as pool:
            assert set(pool.map(copy, range(CLIENTS))) == {(200, "")}
        assert_peak_is_low(server, "copies")

        document = b"<Tagging>" + b"<TagSet></TagSet></Tagging>".rjust(4 * MIB - 9)
        with crowd(server) as connections:
            for connection in connections:
                connection.sendall(head("PUT", "/b12/7?tagging", len(document)) + document[:-1])
            s3.put_object_tagging(Bucket="b12", Key="7", Tagging={"TagSet": []})
            assert_peak_is_low(server, "XML")
            for connection in connections:
                with contextlib.suppress(ConnectionError):
                    connection.sendall(document[-1:])
            assert (statuses := set(map(status_of, connections))) == {200, 503}, statuses
        assert servers.request("PUT", "/b12/7?tagging", document).status == 200
