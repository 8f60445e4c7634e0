"""Starts Valkey and etcd on loopback, each time on a new store."""

import json
import socket
import subprocess
import tempfile
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple

from harness import free_port, until

START_S_MAX = 60


class Peer(NamedTuple):
    port: int
    process: subprocess.Popen[bytes]


@contextmanager
def running(words: list[str], port: int) -> Iterator[Peer]:
    """In a temporary working directory, and without settings from the environment."""
    with tempfile.TemporaryDirectory() as folder, Path(folder, "log").open("wb") as log:
        process = subprocess.Popen(words, cwd=folder, env={}, stdout=log, stderr=log)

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
    assert count == 1, "Valkey's replicas do not vote on a write"
    port = free_port()
    words = [program, "--bind", "127.0.0.1", "--port", str(port), "--save", ""]
    # A rewrite of its log would run in a child process, whose CPU nobody counts.
    words += "--appendonly yes --appendfsync always --auto-aof-rewrite-percentage 0".split()
    with running(words, port) as peer:
        yield [peer]


def is_healthy(member: Peer) -> bool:
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{member.port}/health", timeout=5) as answer:
            return bool(json.load(answer)["health"] == "true")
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
        until(lambda: all(map(is_healthy, members)), "a leader of etcd", START_S_MAX)
        yield members
