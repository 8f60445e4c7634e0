#!/usr/bin/env python3
"""What stored keys cost: CPU for a put, the time of many logins, and of a revocation."""

import argparse
import json
import resource
import socket
import statistics
import sys
import time
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import Server, Wire, ask, started
from lib.cluster.rig import ACCOUNTS  # type: ignore[import-not-found]
from lib.cluster.stored_keys import credentials, key, until_level  # type: ignore[import-not-found]

WINDOW, WINDOWS, ROUNDS = 256, 100, 15
Login = dict[str, str]


def cpu_s(servers: list[Server]) -> float:
    files = (
        file
        for one in servers
        for file in Path(f"/proc/{one.process.pid}").glob("task/*/schedstat")
    )
    return sum(int(file.read_text().split()[0]) for file in files) / 1e9


def connect(server: Server, login: Login) -> socket.socket:
    client = socket.create_connection(("127.0.0.1", server.port))
    client.sendall(f"CONNECT {json.dumps({'verbose': False, **login})}\r\nPING\r\n".encode())
    return client


def read_until(client: socket.socket, text: bytes, count: int = 1) -> None:
    seen = b""
    while seen.count(text) < count:
        if not (more := client.recv(1 << 20)):
            raise RuntimeError(f"closed after {seen[-200:]!r}")
        seen += more


def put_us(servers: list[Server], leader: Server, bucket: str, login: Login) -> float:
    inbox, value = "_INBOX." + "i" * 22, "v" * 128
    puts = [
        f"PUB $KV.{bucket}.k{n} {inbox}.{n} 128\r\n{value}\r\n" for n in range(WINDOW * WINDOWS)
    ]
    with connect(leader, login) as client:
        client.sendall(f"SUB {inbox}.* 1\r\n".encode())
        before = cpu_s(servers)
        for at in range(0, len(puts), WINDOW):
            client.sendall("".join(puts[at : at + WINDOW]).encode())
            read_until(client, b'{"stream"', WINDOW)
        return (cpu_s(servers) - before) / len(puts) * 1e6


def compare_puts(servers: list[Server], login: Login) -> None:
    leaders = {}
    with Wire(servers[0].port) as wire:
        for bucket, metadata in (("plain", {}), ("audit", {"holdwater.audit": "true"})):
            config = {
                "name": f"KV_{bucket}",
                "subjects": [f"$KV.{bucket}.>"],
                "num_replicas": 3,
                "max_msgs_per_subject": 1,
                "metadata": metadata,
            }
            name = ask(wire, f"STREAM.CREATE.KV_{bucket}", config)["cluster"]["leader"]
            leaders[bucket] = next(server for server in servers if server.name == name)
    cases = {"user": ("plain", {}), "key": ("plain", login), "key and author": ("audit", login)}
    costs: dict[str, list[float]] = {name: [] for name in cases}
    for _ in range(ROUNDS):
        for name, (bucket, who) in cases.items():
            costs[name].append(put_us(servers, leaders[bucket], bucket, who))
    for name, values in costs.items():
        cost = statistics.median(values)
        print(f"put, {name}: {cost:.2f} µs of CPU, {cost / statistics.median(costs['user']):.2f}x")


def log_in_and_revoke(servers: list[Server], login: Login, count: int) -> None:
    began, before = time.monotonic(), cpu_s(servers)
    clients = [connect(servers[n % len(servers)], login) for n in range(count)]
    for client in clients:
        read_until(client, b"PONG")
    print(
        f"{count} logins: {time.monotonic() - began:.2f} s, {cpu_s(servers) - before:.2f} s of CPU"
    )
    began = time.monotonic()
    key(servers[0], "revoke shop")
    for client in clients:
        read_until(client, b"Revoked")
    print(f"their revocation: {time.monotonic() - began:.2f} s")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path)
    parser.add_argument("--clients", type=int, default=10000)
    options = parser.parse_args()
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with started(
        str(options.binary.resolve()), 3, "max_file: 4GB", ACCOUNTS + "workers: 1\n"
    ) as servers:
        until_level(servers[0], 11)
        login = credentials(
            key(
                servers[0],
                "create shop --kv plain:rw --kv audit:rw --stream ORDERS:rw --pub orders.>",
            )
        )
        compare_puts(servers, login)
        log_in_and_revoke(servers, login, options.clients)


if __name__ == "__main__":
    main()
