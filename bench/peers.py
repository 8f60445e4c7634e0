"""Starts Valkey, etcd and MinIO on loopback, each time on a new store."""

import os
import socket
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from harness import free_port, until
from lib.resp.wire import Resp  # type: ignore[import-not-found]
from lib.s3.deployments import PASSWORD, USER  # type: ignore[import-not-found]

START_S_MAX = 60


class Peer(NamedTuple):
    port: int
    process: subprocess.Popen[bytes]


@contextmanager
def running(words: list[str], port: int, env: dict[str, str] | None = None) -> Iterator[Peer]:
    """In a temporary working directory, and without settings from the environment."""
    with tempfile.TemporaryDirectory() as folder, Path(folder, "log").open("wb") as log:
        process = subprocess.Popen(words, cwd=folder, env=env or {}, stdout=log, stderr=log)

        def listens() -> bool:
            if process.poll() is not None:
                raise RuntimeError(f"{words[0]} did not start:\n{Path(log.name).read_text()}")
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        try:
            until(listens, words[0], START_S_MAX)
            yield Peer(port, process)
        finally:
            process.kill()
            process.wait()


@contextmanager
def valkey(program: str, count: int) -> Iterator[list[Peer]]:
    """The first is the primary. All sync each write."""
    words = [program, "--bind", "127.0.0.1", "--save", "", "--repl-diskless-sync-delay", "0"]
    # A rewrite of its log would run in a child process, at a moment that decides the figures.
    words += "--appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0".split()
    with ExitStack() as stack:
        members: list[Peer] = []
        for _ in range(count):
            port = free_port()
            role = ["--replicaof", "127.0.0.1", str(members[0].port)] if members else []
            members.append(stack.enter_context(running([*words, "--port", str(port), *role], port)))
        with Resp(members[0].port) as client:

            def have_all_synced() -> bool:
                client.ok("SET", "first", "v")
                return bool(client.call("WAITAOF", 1, count - 1, 200)[1] == count - 1)

            until(have_all_synced, "the replicas of Valkey", START_S_MAX)
        yield members


def answers(member: Peer, path: str) -> bool:
    """Returns whether that page has the status 200."""
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{member.port}{path}", timeout=5):
            return True
    except OSError:
        return False


@contextmanager
def etcd(program: str, count: int) -> Iterator[list[Peer]]:
    urls = {f"n{at}": f"http://127.0.0.1:{free_port()}" for at in range(count)}
    cluster = ",".join(f"{name}={url}" for name, url in urls.items())
    with ExitStack() as stack:
        members = []
        for name, url in urls.items():
            port = free_port()
            words = [program, f"--name={name}", f"--initial-cluster={cluster}"]
            words += [f"--{flag}-peer-urls={url}" for flag in ("listen", "initial-advertise")]
            for flag in "listen", "advertise":
                words.append(f"--{flag}-client-urls=http://127.0.0.1:{port}")
            members.append(stack.enter_context(running(words, port)))
        until(lambda: all(answers(one, "/health") for one in members), "etcd", START_S_MAX)
        yield members


@contextmanager
def minio(program: str, _count: int) -> Iterator[list[Peer]]:
    """It is always one server with one drive: a cluster of MinIO has no replicas."""
    env = {"MINIO_ROOT_USER": USER, "MINIO_ROOT_PASSWORD": PASSWORD, "PATH": os.defpath}
    env |= {"MINIO_BROWSER": "off", "MINIO_UPDATE": "off", "HOME": "."}
    port = free_port()
    words = [program, "server", "--quiet", "--address", f"127.0.0.1:{port}", "data"]
    with running(words, port, env) as peer:
        until(lambda: answers(peer, "/minio/health/cluster"), "MinIO", START_S_MAX)
        yield [peer]
