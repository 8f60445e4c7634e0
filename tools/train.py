#!/usr/bin/env python3
"""Does to a server binary what busy users do, alone and as three replicas, and checks the answers.
A binary with counters thereby writes the profile that guides its next build (tools/build-trained).

The compiler makes fast what runs often here, and small what runs seldom: give all common paths
counts of a like size."""

import argparse
import http.client
import io
import json
import os
import random
import select
import socket
import subprocess
import sys
import tempfile
import time
import traceback
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

HANG_S = float(os.environ.get("HANG_S", 600))  # what takes longer never comes
HOST = "127.0.0.1"
WINDOW = 64
BODY = random.Random(0).randbytes(128 << 10)
BUCKET = {"discard": "new", "max_msgs_per_subject": 1, "allow_direct": True, "deny_delete": True}


class Failure(Exception):
    pass


class Message(NamedTuple):
    subject: str
    data: bytes = b""
    header: str = ""  # one line to send, or the whole block that came
    reply: str = ""

    def encoded(self, reply: str = "") -> bytes:
        to = f"{self.subject} {reply}" if reply else self.subject
        if not self.header:
            return f"PUB {to} {len(self.data)}\r\n".encode() + self.data + b"\r\n"
        block = f"NATS/1.0\r\n{self.header}\r\n\r\n"
        line = f"HPUB {to} {len(block)} {len(block) + len(self.data)}\r\n"
        return (line + block).encode() + self.data + b"\r\n"

    def is_error(self) -> bool:
        return self.header.startswith("NATS/1.0 ") or b'"error":' in self.data


def until(condition: Callable[[], bool], what: str) -> None:
    """Waits for what nobody announces."""
    end = time.monotonic() + HANG_S
    while not condition():
        if time.monotonic() > end:
            raise Failure(f"waited in vain for {what}")
        time.sleep(0.02)


class Client:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection((HOST, port), HANG_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = io.BufferedReader(socket.SocketIO(self.socket, "rb"), 1 << 16)
        self.inbox, self.last_id = f"_INBOX.{random.randbytes(11).hex()}", 0
        self.socket.sendall(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n')
        self.subscribe(f"{self.inbox}.*")

    def close(self) -> None:
        self.reader.close()
        self.socket.close()

    def line(self) -> list[str]:
        while (line := self.reader.readline().decode()).startswith(("INFO", "PING")):
            if line.startswith("PING"):
                self.socket.sendall(b"PONG\r\n")
        if not line or line.startswith("-ERR"):
            raise Failure(line or "the server closed the connection")
        return line.split()

    def subscribe(self, subject: str) -> None:
        self.last_id += 1
        self.socket.sendall(f"SUB {subject} {self.last_id}\r\nPING\r\n".encode())
        if (line := self.line()) != ["PONG"]:
            raise Failure(f"nobody asked for {line}")

    def next(self) -> Message:
        verb, subject, _, *rest = self.line()
        size = int(rest.pop())
        cut = int(rest.pop()) if verb == "HMSG" else 0
        data = self.reader.read(size + 2)
        return Message(subject, data[cut:size], data[:cut].decode(), *rest)

    def take(self, count: int) -> list[Message]:
        messages = [self.next() for _ in range(count)]
        for message in filter(Message.is_error, messages):
            raise Failure(f"the server answered {message}")
        return messages

    def publish(self, messages: Sequence[Message]) -> None:
        self.socket.sendall(b"".join(message.encoded() for message in messages))

    def request(self, messages: Sequence[Message]) -> None:
        replies = enumerate(messages, self.last_id + 1)
        self.last_id += len(messages)
        self.socket.sendall(b"".join(m.encoded(f"{self.inbox}.{i}") for i, m in replies))

    def ask(self, messages: Sequence[Message]) -> list[Message]:
        self.request(messages)
        return self.take(len(messages))

    def api(self, subject: str, **body: Any) -> Any:
        request = Message(f"$JS.API.{subject}", json.dumps(body).encode())
        return json.loads(self.ask([request])[0].data)

    def is_answered(self, request: Message) -> bool:
        self.request([request])
        return not self.next().is_error()

    def reaches(self, subject: str, other: Client) -> bool:
        """The other client gets the request, or this one hears that nobody has subscribed."""
        self.request([Message(subject)])
        while ready := select.select([self.socket, other.socket], [], [], HANG_S)[0]:
            client = other if other.socket in ready else self
            if client.reader.peek() != b"PING\r\n":
                return not client.next().is_error()
            client.reader.readline()
            client.socket.sendall(b"PONG\r\n")
        raise Failure(f"nobody heard of a request to {subject}")


class Server:
    def __init__(self, binary: str, folder: Path, ports: Sequence[int], routes: list[int]) -> None:
        self.binary, self.folder = binary, folder
        self.port, self.http_port, route_port = ports
        urls = json.dumps([f"nats://{HOST}:{port}" for port in routes])
        cluster = f'cluster {{ name: train, listen: "{HOST}:{route_port}", routes: {urls} }}'
        folder.mkdir()
        (folder / "conf").write_text(
            f'server_name: {folder.name}, listen: "{HOST}:{self.port}", workers: 2\n'
            f'http: "{HOST}:{self.http_port}", ping_interval: "1h"\n'
            f"jetstream {{ store_dir: store }}\n{cluster if len(routes) > 1 else ''}\n"
        )

    @contextmanager
    def running(self) -> Iterator[None]:
        with (self.folder / "log").open("ab") as log:
            command = [self.binary, "-c", "conf"]
            self.process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)
        try:
            yield
            self.process.terminate()  # only a server that ends by itself writes its profile
            if code := self.process.wait(HANG_S):
                raise Failure(f"a server ended with {code}")
        finally:
            self.process.kill()
            self.process.wait()

    def is_healthy(self) -> bool:
        if self.process.poll() is not None:
            raise Failure(f"a server ended with {self.process.returncode}")
        page = http.client.HTTPConnection(HOST, self.http_port, HANG_S)
        with closing(page), suppress(ConnectionError):
            page.request("GET", "/healthz")
            return page.getresponse().status == 200
        return False


def free_ports(count: int) -> list[int]:
    """Below those that the system gives to connections, which could take them meanwhile."""
    ports = []
    for port in random.sample(range(10_000, 32_000), 100):
        with socket.socket() as probe, suppress(OSError):
            probe.bind((HOST, port))
            ports.append(port)
    if len(ports) < count:
        raise Failure(f"found no free ports on {HOST}")
    return ports[:count]


class Users:
    """Three clients take turns, so that they meet a stream on its own worker or server, and not."""

    def __init__(self, stack: ExitStack, servers: list[Server], count: int) -> None:
        self.stack, self.servers, self.count = stack, servers, count
        self.clients = [self.connect(i) for i in range(3)]

    def connect(self, at: int) -> Client:
        return self.stack.enter_context(closing(Client(self.servers[at % len(self.servers)].port)))

    def windows(self) -> Iterator[tuple[Client, range]]:
        """The numbers below `count`: a few one at a time, the others pipelined."""
        starts = [*range(self.count // 50), *range(self.count // 50, self.count, WINDOW)]
        for turn, (start, end) in enumerate(zip(starts, [*starts[1:], self.count], strict=True)):
            yield self.clients[turn // 8 % 3], range(start, end)

    def ask(self, request: Callable[[int], Message]) -> list[Message]:
        return [m for user, window in self.windows() for m in user.ask([*map(request, window)])]

    def subscriber(self, subject: str, copies: int = 1, queue: str = "") -> Client:
        other = self.connect(0)
        other.subscribe(f"{subject} {queue}")
        for user in self.clients:
            until(partial(user.reaches, subject.replace("*", "0"), other), subject)
        for _ in range(copies - 1):
            other.subscribe(f"{subject} {queue}")
        return other

    def messaging(self) -> None:
        for name, copies, queue in ("one", 1, ""), ("many", 4, ""), ("jobs", 3, "pool"):
            other = self.subscriber(f"{name}.*", copies, queue)
            for size, header, subjects in (16, "", 1), (128, "", 1000), (128, "Trace: 1", 1):
                for user, window in self.windows():
                    names = (f"{name}.{i % subjects}" for i in window)
                    user.publish([Message(each, BODY[:size], header) for each in names])
                    other.take(len(window) * (1 if queue else copies))
        other = self.subscriber("echo")
        for user, window in self.windows():
            user.request([Message("echo", BODY[:128])] * len(window))
            other.publish([Message(m.reply, m.data) for m in other.take(len(window))])
            user.take(len(window))
        for _ in range(self.count // 50):
            Client(self.servers[0].port).close()

    def stream(self, name: str, subject: str, **config: Any) -> None:
        config |= {"name": name, "subjects": [subject], "num_replicas": len(self.servers)}
        self.clients[0].api(f"STREAM.CREATE.{name}", **config)
        self.until_stored(subject.replace(">", "first"))

    def until_stored(self, subject: str) -> None:
        until(lambda: all(u.is_answered(Message(subject)) for u in self.clients), subject)

    def consumer(self, stream: str, name: str, **config: Any) -> None:
        request = {"stream_name": stream, "config": {"name": name, **config}}
        self.clients[0].api(f"CONSUMER.CREATE.{stream}.{name}", **request)

    def watcher(self, stream: str, name: str, subjects: str, policy: str) -> Client:
        other = self.subscriber(f"{stream}.{name}")
        config = {"ack_policy": "none", "mem_storage": True, "num_replicas": 1}
        config |= {"deliver_subject": f"{stream}.{name}", "deliver_policy": policy}
        self.consumer(stream, name, filter_subject=subjects, **config)
        return other

    def streams(self, storage: str) -> None:
        self.stream(storage, f"{storage}-events", storage=storage)
        for _ in range(3):
            self.ask(lambda i: Message(f"{storage}-events", BODY[i % 999 : i % 999 + 128]))
        self.ask(lambda i: Message(f"{storage}-events", BODY[:512], f"Nats-Msg-Id: {i}"))
        self.consumer(storage, "pull", durable_name="pull", ack_policy="explicit")
        next_ones = f"$JS.API.CONSUMER.MSG.NEXT.{storage}.pull"
        for user in self.clients:
            until(partial(user.is_answered, Message(next_ones)), "a pull")
        for user, window in self.windows():
            user.request([Message(next_ones, b'{"batch":%d}' % len(window))])
            user.publish([Message(m.reply, b"+ACK") for m in user.take(len(window))])
        self.watcher(storage, "replay", "", "all").take(4 * self.count)

    def bucket(self, storage: str) -> None:
        name, keys = f"KV_{storage}", f"$KV.{storage}"
        self.stream(name, f"{keys}.>", storage=storage, allow_rollup_hdrs=True, **BUCKET)
        self.ask(lambda i: Message(f"{keys}.key.{i}", BODY[:128]))
        self.ask(lambda i: Message(f"{keys}.key.{i * 7919 % self.count}", BODY[:128]))
        acks = self.ask(lambda i: Message(f"{keys}.key.{i}", BODY[:128]))
        revisions = [json.loads(ack.data)["seq"] for ack in acks]
        expected = "Nats-Expected-Last-Subject-Sequence"
        self.ask(lambda i: Message(f"{keys}.key.{i}", BODY[:128], f"{expected}: {revisions[i]}"))
        self.gets(storage)
        watchers = [self.watcher(name, f"watch{i}", f"{keys}.>", "new") for i in range(2)]
        for user, window in self.windows():
            user.ask([Message(f"{keys}.hot.{i % 100}", BODY[:128]) for i in window][::4])
            for watcher in watchers:
                watcher.take(len(window[::4]))

    def gets(self, bucket: str) -> None:
        key = f"$JS.API.DIRECT.GET.KV_{bucket}.$KV.{bucket}.key"
        if {m.data for m in self.ask(lambda i: Message(f"{key}.{i}"))} != {BODY[:128]}:
            raise Failure("a get returned another value than was put")

    def objects(self) -> None:
        self.stream("OBJ_o", "$O.o.C.>", discard="new", allow_direct=True)
        reader = self.watcher("OBJ_o", "get", "$O.o.C.*", "new")
        for turn in range(self.count // 1000 + 1):
            chunks = [Message(f"$O.o.C.{turn}", random.randbytes(len(BODY))) for _ in range(8)]
            self.clients[turn % 3].ask(chunks)
            reader.take(len(chunks))

    def first_run(self) -> None:
        self.messaging()
        for storage in "file", "memory":
            self.streams(storage)
            self.bucket(storage)
        self.objects()

    def after_restart(self) -> None:
        self.until_stored("$KV.file.first")
        self.gets("file")
        self.watcher("KV_file", "keys", "$KV.file.>", "last_per_subject").take(self.count)


def train(binary: str, folder: Path, size: int, count: int) -> None:
    ports = free_ports(3 * size)
    routes = ports[2 * size :]
    servers = [Server(binary, folder / f"{i}of{size}", ports[i::size], routes) for i in range(size)]
    for work in Users.first_run, Users.after_restart:
        with ExitStack() as stack:
            for server in servers:
                stack.enter_context(server.running())
            until(lambda: all(server.is_healthy() for server in servers), "healthy servers")
            work(Users(stack, servers, count))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=os.path.abspath)
    parser.add_argument("--count", type=int, default=20_000, help="messages of each kind")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="holdwater-train-") as name:
        for size, what in (1, "one server"), (3, "three replicas"):
            try:
                train(options.binary, Path(name), size, options.count)
                print(f"trained {what}")
            except (Failure, OSError, subprocess.TimeoutExpired) as error:
                paths = sorted(Path(name).glob(f"*of{size}/log"))
                logs = "\n".join(path.read_text(errors="replace")[-4000:] for path in paths)
                if "built without the consensus engine" not in logs:
                    print(logs, traceback.format_exc(), sep="\n", file=sys.stderr)
                    print(f"the training of {what} failed: {error}", file=sys.stderr)
                    return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
