"""Starts the servers of the table, and runs the load generators against them."""

import argparse
import json
import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from pathlib import Path

import peers
from harness import Cluster, Figures, Server, Wire, ask, cpu_us, free_port, until
from lib.s3.deployments import (  # type: ignore[import-not-found]
    ACCOUNTS,
    PASSWORD,
    USER,
    Single,
)

OURS, NATS, VALKEY, ETCD, MINIO = "Holdwater", "nats-server", "Valkey", "etcd", "one MinIO"
NATS_NO_SYNC = "nats-server, no sync"  # Only rows that read its store use it.
# These are the options that name the programs.
PROGRAMS = {
    OURS: "binary",
    NATS: "nats",
    NATS_NO_SYNC: "nats",
    VALKEY: "valkey",
    ETCD: "etcd",
    MINIO: "minio",
}
PEERS = {
    VALKEY: (peers.valkey, "redis"),
    ETCD: (peers.etcd, "etcd"),
    MINIO: (peers.minio, "s3"),
}
LOGIN = ("--user", USER, "--password", PASSWORD)
COMMAND_S_MAX = 180
REST_S_MAX, REST_STEP_S, REST_SHARE = 3, 0.04, 0.15


def run(*words: object, env: dict[str, str] | None = None) -> str:
    """Returns the output, and raises RuntimeError if the command fails."""
    command = [str(word) for word in words]
    try:
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            env=env,
            timeout=COMMAND_S_MAX,
        )
    except subprocess.TimeoutExpired as error:
        raise RuntimeError(str(error)) from None
    if done.returncode:
        raise RuntimeError(f"{Path(command[0]).name}: {(done.stdout + done.stderr)[-1000:]}")
    return done.stdout


@dataclass
class Deployment:
    """One running server or three."""

    rig: Rig
    name: str
    pids: list[int]
    ports: dict[str, list[int]]  # by protocol
    members: list[Server] = field(default_factory=list)  # if they speak the NATS protocol

    def leader(self, stream: str) -> int:
        """Returns its index. Valkey and MinIO are asked at their first server."""
        if len(self.members) < 2:
            return 0
        with Wire(self.ports["nats"][0]) as wire:
            info = ask(
                wire,
                f"STREAM.INFO.{stream}",
                wanted=lambda info: info.get("cluster", {}).get("leader"),
            )
        return [member.name for member in self.members].index(info["cluster"]["leader"])

    def addresses(self, protocol: str, first: int = 0) -> list[str]:
        ports = self.ports[protocol]
        return [f"127.0.0.1:{port}" for port in ports[first:] + ports[:first]]

    def generate(self, program: Path, addresses: list[str], *words: object) -> Figures:
        """Both generators take these options."""
        usual = ["-s", ",".join(addresses), "--pid", ",".join(map(str, self.pids))]
        return dict(json.loads(run(program, *usual, "--replicas", len(self.pids), "-w", *words)))

    def c_load(self, load: str, first: int = 0) -> Figures:
        words = [*load.split(), "--storage", "file"]
        return self.generate(self.rig.options.generator, self.addresses("nats", first), *words)

    def go_load(self, addresses: list[str], *words: object) -> Figures:
        return self.generate(self.rig.go_load, addresses, *words, "--time", self.rig.options.time)

    def delete_streams(self) -> None:
        with Wire(self.ports["nats"][0]) as wire:

            def names() -> list[str]:
                return ask(wire, "STREAM.NAMES")["streams"] or []

            for name in names():
                ask(wire, f"STREAM.DELETE.{name}", wanted=lambda answer: True)
            until(lambda: not names(), "the deletion of the streams", COMMAND_S_MAX)

    def until_at_rest(self) -> None:
        """Waits a little for background work, so that the next run does not pay for it."""
        end = time.monotonic() + REST_S_MAX
        while time.monotonic() < end:
            before = cpu_us(self.pids)
            time.sleep(REST_STEP_S)
            if cpu_us(self.pids) - before < REST_STEP_S * REST_SHARE * 1e6:
                return


class Rig:
    """It starts each deployment when a row first needs it, and keeps it until close()."""

    def __init__(self, options: argparse.Namespace, go_load: Path) -> None:
        self.options, self.go_load = options, go_load
        self.stack = ExitStack()
        self.running: dict[tuple[str, int], Deployment] = {}

    def shared(self, name: str, count: int) -> Deployment:
        if (name, count) not in self.running:
            self.running[name, count] = self.stack.enter_context(self.fresh(name, count))
        return self.running[name, count]

    def close(self) -> None:
        self.running.clear()
        self.stack.close()

    @contextmanager
    def fresh(self, name: str, count: int) -> Iterator[Deployment]:
        program = getattr(self.options, PROGRAMS[name])
        if name in PEERS:
            start, protocol = PEERS[name]
            with start(program, count) as started:
                pids = [peer.process.pid for peer in started]
                yield Deployment(self, name, pids, {protocol: [peer.port for peer in started]})
            return
        cluster, ports = prepare(name, program, count)
        with cluster:
            if count > 1:
                cluster.until_healthy()
            pids = [member.process.pid for member in cluster]
            yield Deployment(self, name, pids, ports, list(cluster))


def prepare(name: str, program: str, count: int) -> tuple[Cluster, dict[str, list[int]]]:
    """Holdwater or nats-server, with a port for each protocol that it has."""
    room = "max_file: 20GB" + (", sync_interval: always" if name == NATS else "")
    conf = f"{ACCOUNTS}no_auth_user: {USER}\n"
    cluster = Cluster(program, count if count > 1 else 0, conf=conf, jetstream=True, room=room)
    if count == 1:
        cluster.members["n1"] = Single(cluster, "n1")
    blocks = {"mqtt": "", "websocket": "no_tls: true"}
    if name == OURS:
        blocks |= {"redis": "", "s3": ""}
    ports = {protocol: [free_port() for _ in cluster] for protocol in blocks}
    for at, member in enumerate(cluster):
        member.routes = [other.route for other in cluster]
        for protocol, more in blocks.items():
            member.more += (
                f'{protocol} {{\n listen: "127.0.0.1:{ports[protocol][at]}"\n{more}\n}}\n'
            )
    return cluster, ports | {"nats": [member.client_port for member in cluster]}
