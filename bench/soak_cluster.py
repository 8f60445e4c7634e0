"""The cluster of the soak, with each server in a network namespace, and the faults it suffers."""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
from array import array
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from harness import Wire, until
from lib.network import Machine, Network, become_router  # type: ignore[import-not-found]
from lib.wire import Closed  # type: ignore[import-not-found]
from little_memory import HOSTS, PATIENCE_S, Host, Run
from soak_record import TIMEOUT_S

REDIS_PORT = 6379
DATABASES = ("sessions", "cache", "jobs")
BUCKETS = """buckets: [
  { name: sessions, kind: kv }
  { name: cache, kind: kv, max_bytes: %dMB, evict: true, backup: false }
  { name: jobs, kind: kv }
]
"""


class NetworkHost(Host):
    """All hosts have the same path for their store, so each mounts its own folder there."""

    def __init__(self, stack: ExitStack, folder: Path, machine: Machine, binary: str, mb: int):
        self.machine = machine
        options = argparse.Namespace(binary=binary, memory_mb=mb)
        super().__init__(stack, folder, machine.address, options)

    def start(self) -> None:
        self.store.mkdir(parents=True, exist_ok=True)
        mount = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" "$0/.." && exec "$@"']
        words = self.words
        self.words = [*self.machine.prefix, *mount, str(self.store), *words]
        super().start()
        self.words = words


class Cluster(Run):
    """It moves this process to a network of its own, so make it before any thread."""

    def __init__(self, stack: ExitStack, options: argparse.Namespace):
        os.unshare(os.CLONE_NEWNET)
        become_router()
        machines = [Machine(number) for number in (1, 2, 3)]
        HOSTS[:] = [machine.address for machine in machines]  # The methods of Run read this list.
        self.network, self.options = Network(), options
        self.folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hw-soak-")))
        self.operator, self.backups = self.folder / "cluster/operator", self.folder / "backups"
        self.ports = {"": 4222, "cluster-": 6222, "monitor-": 8222, "s3-": 9000}
        first = options.earlier or options.binary
        words = [
            "--hosts",
            ",".join(HOSTS),
            "--bind-host",
            "--store-dir",
            str(self.folder / "store"),
        ]
        words += ["--backup-to", str(self.backups), "--backup-every", options.backup_every]
        self.init(first, *words, "--backup-keep", options.backup_keep)
        if not options.earlier:
            self.configure_redis()
        self.password = json.loads((self.operator / "nats-app.json").read_text())["password"]
        self.hosts = [
            NetworkHost(stack, self.folder, m, first, options.memory_mb) for m in machines
        ]
        self.versions = array("H", bytes(2 * options.keys))
        self.digests = {}
        self.repeats, self.longest_s = 0, 0.0

    def init(self, binary: str, *words: str) -> None:
        command = [binary, "init", *words, "--out", str(self.operator.parent)]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    def configure_redis(self) -> None:
        """A server opens the port and creates the databases at its next start."""
        with (self.operator / "common.conf").open("a") as common:
            common.write(BUCKETS % self.options.cache_mb)
        self.init(self.options.binary, "--update", "--redis-port", str(REDIS_PORT))

    def create_redis_login(self) -> tuple[str, str]:
        grants = [word for name in DATABASES for word in ("--redis", name)]
        done = self.as_operator(self.options.binary, "key", "create", "soak", *grants)
        if done.returncode:
            sys.exit(f"key create ended with {done.returncode}:\n{done.stderr}")
        script = f'{done.stdout}\necho "$NATS_USER" "$NATS_PASSWORD"'
        user, password = subprocess.check_output(["sh"], input=script, text=True).split()
        return user, password

    def connect(self, host: str) -> Wire:
        return Run.wire(self, host)

    def wire(self, host: str = "") -> Wire:
        def attempt() -> Wire | None:
            with suppress(OSError, Closed):
                return self.connect(host or HOSTS[0])
            return None

        wire = until(attempt, f"a connection to {host or HOSTS[0]}", PATIENCE_S)
        wire.lines = partial(wire.lines, 3 * TIMEOUT_S)  # The default is minutes.
        return wire

    def on_refusal(self) -> None:
        """A server may be down on purpose. The soak looks for ended ones between the faults."""

    def restart(self, host: Host) -> int:
        """Starts the server again as --binary, and returns the exit code of its stop."""
        host.process.terminate()
        code = host.process.wait(PATIENCE_S)
        host.words[0] = self.options.binary
        host.start()
        return code

    @contextmanager
    def kill(self, turn: int) -> Iterator[str]:
        """The first server is spared, so that a leak has the whole run to show."""
        host = self.hosts[1 + turn % 2]
        host.kill()
        yield f"{host.name} is killed"
        host.start()

    @contextmanager
    def freeze(self, turn: int) -> Iterator[str]:
        host = self.hosts[turn % 3]
        host.process.send_signal(signal.SIGSTOP)
        try:
            yield f"{host.name} is frozen"
        finally:
            host.process.send_signal(signal.SIGCONT)

    @contextmanager
    def cut(self, turn: int) -> Iterator[str]:
        one, other = self.hosts[turn % 3], self.hosts[(turn + 1) % 3]
        assert isinstance(one, NetworkHost) and isinstance(other, NetworkHost)
        self.network.part(one.machine, other.machine)
        try:
            yield f"the link between {one.name} and {other.name} is cut"
        finally:
            self.network.heal()
