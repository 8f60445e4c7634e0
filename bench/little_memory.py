#!/usr/bin/env python3
"""The cluster of `holdwater init` with little memory for each server. Needs root and cgroups.

It loads a bucket, overwrites random keys beside uploads and backups, loses a disk, is killed, and
then serves the recipes. It exits with 0 if the kernel has killed no server, and each replica has
each acknowledged value."""

import argparse
import hashlib
import json
import os
import random
import re
import shutil
import signal
import ssl
import subprocess
import sys
import tempfile
import time
from array import array
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from threading import Event

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
import boto3  # type: ignore[import-untyped]
from botocore.config import Config  # type: ignore[import-untyped]
from harness import ROOT, Wire, ask, free_port, until
from lib.wire import Closed  # type: ignore[import-not-found]
from small_machine import CGROUPS

HOSTS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"]
BATCH, PULL = 4000, 20_000
PATIENCE_S = 1800
READ_ATTEMPTS = 3
OBJECTS, OBJECT_BYTES = 8, 16 << 20
RECIPES = ("job_queue", "rate_limiter", "bounded_cache", "sessions", "leader_election")
PUT = b"PUB $KV.b.%036x acks 100\r\n<%09d:%05d>" + b"v" * 83 + b"\r\n"
VALUE = re.compile(rb"<(\d{9}):(\d{5})>")


class Host:
    """A server in a cgroup of its own."""

    def __init__(self, stack: ExitStack, folder: Path, name: str, options: argparse.Namespace):
        self.name, self.store, self.log = name, folder / "store" / name, folder / f"{name}.log"
        self.words = [options.binary, "-c", str(folder / "cluster" / name / "holdwater.conf")]
        lines = (line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines())
        own = next((path for _, kind, path in lines if kind == "memory"), None)
        parent = CGROUPS / "memory" / own.lstrip("/") if own else CGROUPS
        self.group = parent / f"{folder.name}-{name}"
        self.group.mkdir()
        stack.callback(self.group.rmdir)
        limit = self.group / ("memory.limit_in_bytes" if own else "memory.max")
        limit.write_text(str(options.memory_mb << 20))
        self.start()
        stack.callback(self.kill)

    def start(self) -> None:
        enter = f'echo 0 > "{self.group}/cgroup.procs" && exec "$@"'
        with self.log.open("a") as log:
            self.process = subprocess.Popen(["sh", "-c", enter, "sh", *self.words], stderr=log)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def peak_mb(self) -> int:
        if self.process.poll() is not None:
            sys.exit(
                f"{self.name} ended: {self.process.returncode}\n{self.log.read_text()[-2000:]}"
            )
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) >> 10


class Run:
    def __init__(self, stack: ExitStack, options: argparse.Namespace):
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="hw-memory-")))
        self.options, self.operator = options, folder / "cluster/operator"
        self.ports = {kind: free_port() for kind in ("", "cluster-", "monitor-", "s3-")}
        words = [options.binary, "init", "--hosts", ",".join(HOSTS), "--bind-host"]
        words += ["--out", folder / "cluster", "--store-dir", folder / "store"]
        words += ["--backup-to", folder / "backups", "--backup-every", options.backup_every]
        words += [f"--{kind}port={port}" for kind, port in self.ports.items()]
        subprocess.run(words, check=True, stdout=subprocess.DEVNULL)
        self.password = json.loads((self.operator / "nats-app.json").read_text())["password"]
        self.hosts = [Host(stack, folder, name, options) for name in HOSTS]
        self.versions = array("H", bytes(2 * options.keys))
        self.digests: dict[str, bytes] = {}
        self.repeats, self.longest_s = 0, 0.0

    def wire(self, host: str = HOSTS[0]) -> Wire:
        tls = ssl.create_default_context(cafile=self.operator / "ca.pem")
        return Wire(self.ports[""], {"user": "app", "pass": self.password}, host, tls=tls)

    def as_operator(self, *words: str | Path) -> subprocess.CompletedProcess[str]:
        script = ["bash", "-c", '. "$0"; exec env "$@"', str(self.operator / "env.sh")]
        script += [f"NATS_URL=tls://{HOSTS[0]}:{self.ports['']}", "REPLICAS=3"]
        return subprocess.run([*script, *words], capture_output=True, text=True, timeout=PATIENCE_S)

    def settle(self) -> None:
        def is_settled() -> bool:
            self.peaks()
            words = ["curl", "-sf", "--noproxy", "*", "--cacert", str(self.operator / "ca.pem")]
            page = f"{self.ports['monitor-']}/healthz?js-settled=true"
            asked = ([*words, f"https://{host}:{page}"] for host in HOSTS)
            time.sleep(0.5)
            return all(subprocess.run(a, capture_output=True).returncode == 0 for a in asked)

        until(is_settled, "the cluster to settle", PATIENCE_S)

    def peaks(self) -> list[int]:
        return [host.peak_mb() for host in self.hosts]

    def on_refusal(self) -> None:
        self.peaks()  # It ends the run if a server has ended.

    def try_batch(self, wire: Wire, text: bytes, count: int) -> bool:
        with suppress(OSError, Closed):
            wire.send(text)
            while count:
                lines = b"\n".join(wire.lines())
                if b'"error"' in lines or b"NATS/1.0" in lines:
                    break
                count -= lines.count(b'{"stream"')
        return count == 0

    def put_all(self, batches: Iterator[list[int]]) -> str:
        """Repeats a batch on a new connection until all of it is acknowledged."""
        began, total, wire = time.monotonic(), 0, self.wire()
        wire.sub("acks")
        for numbers in batches:
            for number in numbers:
                self.versions[number] += 1
            puts = (
                PUT % (n * 0x9E3779B97F4A7C15**2 % 2**144, n, self.versions[n]) for n in numbers
            )
            text, sent = b"".join(puts), time.monotonic()
            while not self.try_batch(wire, text, len(numbers)):
                self.on_refusal()
                self.repeats += 1
                if time.monotonic() - sent > PATIENCE_S:
                    sys.exit("puts are refused for good")
                wire.close()
                time.sleep(1)
                wire = self.wire()
                wire.sub("acks")
            self.longest_s = max(self.longest_s, time.monotonic() - sent)
            total += len(numbers)
        wire.close()
        rate = total / (time.monotonic() - began)
        return f"{rate:.0f} puts/s; longest wait {self.longest_s:.1f} s, {self.repeats} repeats"

    def load(self) -> str:
        self.settle()
        with self.wire() as wire:
            config = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1}
            ask(wire, "STREAM.CREATE.KV_b", config | {"num_replicas": 3, "allow_direct": True})
        keys = range(self.options.keys)
        return self.put_all(list(keys[at : at + BATCH]) for at in keys[::BATCH])

    def s3(self):  # type: ignore[no-untyped-def]
        names = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
        words = ["bash", "-c", 'for n; do aws configure get "${n,,}"; done', "bash", *names]
        key, secret = self.as_operator(*words).stdout.split()
        return boto3.client(
            "s3",
            endpoint_url=f"https://{HOSTS[1]}:{self.ports['s3-']}",
            verify=str(self.operator / "ca.pem"),
            region_name="us-east-1",
            aws_access_key_id=key,
            aws_secret_access_key=secret,
            config=Config(retries={"max_attempts": 20}, proxies={}),
        )

    def upload(self, stop: Event) -> int:
        count = 0
        with closing(self.s3()) as s3:  # type: ignore[no-untyped-call]
            s3.create_bucket(Bucket="files")
            while not count or not stop.wait(5):
                name, data = str(count % OBJECTS), os.urandom(OBJECT_BYTES)
                s3.put_object(Bucket="files", Key=name, Body=data)
                self.digests[name] = hashlib.sha256(data).digest()
                count += 1
        return count

    def overwrite(self) -> str:
        end, stop, rand = time.monotonic() + self.options.seconds, Event(), random.Random(1)
        self.repeats, self.longest_s = 0, 0.0

        def batches() -> Iterator[list[int]]:
            while time.monotonic() < end:
                yield rand.sample(range(self.options.keys), BATCH)

        with ThreadPoolExecutor(1) as pool:
            uploads = pool.submit(self.upload, stop)
            try:
                result = self.put_all(batches())
            finally:
                stop.set()
            return f"{result}; {uploads.result()} uploads"

    def lose_a_disk(self) -> str:
        self.hosts[-1].kill()
        shutil.rmtree(self.hosts[-1].store)
        self.hosts[-1].start()
        self.settle()
        return ""

    def kill_all(self) -> str:
        for host in self.hosts:
            host.kill()
        for host in self.hosts:
            host.start()
        self.settle()
        return ""

    def read_replica(self, host: str) -> array | None:  # type: ignore[type-arg]
        """The server that leads a stream serves its durable consumers from its own copy. None: it
        has handed the lead over, as the leaders even out some time after a start."""
        found = array("H", bytes(2 * self.options.keys))
        with self.wire(host) as wire:

            def leads() -> bool:
                if ask(wire, "STREAM.INFO.KV_b")["cluster"].get("leader") == host:
                    return True
                wire.api("STREAM.LEADER.STEPDOWN.KV_b", {"placement": {"preferred": host}}, 5)
                return False

            until(leads, f"{host} to lead")
            wire.api("CONSUMER.DELETE.KV_b.all")  # of an earlier attempt
            config = {"durable_name": "all", "ack_policy": "none"}
            made = ask(wire, "CONSUMER.CREATE.KV_b.all", {"stream_name": "KV_b", "config": config})
            inbox, left = wire.new_inbox(), made["num_pending"]
            while left:
                wanted = min(left, PULL)
                wire.pub("$JS.API.CONSUMER.MSG.NEXT.KV_b.all", str(wanted), inbox)
                left -= wanted
                while wanted:
                    lines = b"".join(wire.lines())
                    if b"NATS/1.0 409" in lines:
                        return None
                    for number, version in VALUE.findall(lines):
                        found[int(number)] = int(version)
                        wanted -= 1
            ask(wire, "CONSUMER.DELETE.KV_b.all")
            return found if leads() else None

    def compare(self) -> str:
        for host in HOSTS:
            attempts = (self.read_replica(host) for _ in range(READ_ATTEMPTS))
            if (found := next(filter(None, attempts), None)) is None:
                sys.exit(f"{host} does not keep the lead while its replica is read")
            if found != self.versions:
                sys.exit(f"the replica on {host} differs from what was acknowledged")
        with closing(self.s3()) as s3:  # type: ignore[no-untyped-call]
            for name, digest in self.digests.items():
                data = s3.get_object(Bucket="files", Key=name)["Body"].read()
                if hashlib.sha256(data).digest() != digest:
                    sys.exit(f"object {name} differs from what was acknowledged")
        return f"{self.options.keys} keys on each replica, and {len(self.digests)} objects"

    def serve(self) -> str:
        login = ["NATS_USER=app", f"NATS_PASSWORD={self.password}"]
        programs: list[list[str | Path]] = [
            [*login, sys.executable, ROOT / f"examples/python/{recipe}.py"] for recipe in RECIPES
        ]
        for words in (*programs, [self.options.binary, "backup", "--cluster"]):
            if (done := self.as_operator(*words)).returncode:
                sys.exit(f"{words[-1]} ended with {done.returncode}:\n{done.stdout}{done.stderr}")
        return f"{len(RECIPES)} recipes and a backup"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--memory-mb", type=int, default=256, help="with the page cache")
    parser.add_argument("--keys", type=int, default=10_000_000)
    parser.add_argument("--seconds", type=int, default=600, help="of overwrites")
    parser.add_argument("--backup-every", default="4m")
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with ExitStack() as stack:
        run = Run(stack, parser.parse_args())
        steps: list[Callable[[], str]] = [run.load, run.overwrite, run.lose_a_disk, run.kill_all]
        for step in (*steps, run.compare, run.serve):
            began, result = time.monotonic(), step()
            cells = f"{time.monotonic() - began:.0f} s | {run.peaks()} MiB | {result}"
            print(f"| {step.__name__.replace('_', ' ')} | {cells} |", flush=True)


if __name__ == "__main__":
    main()
