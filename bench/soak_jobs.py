"""The jobs of the soak: each one that BullMQ has added must run.

Celery would not do. It pops a job before it notes that it has it, so it loses the job with a lost
reply, whatever the server does."""

import json
import os
import subprocess
import time
from pathlib import Path

from harness import ROOT
from little_memory import HOSTS
from soak_cluster import DATABASES, REDIS_PORT, Cluster
from soak_record import Record

LIBRARIES = ROOT / "tests/redis/jobs/javascript"
PAUSE_MS = 100


class Jobs:
    def __init__(self, cluster: Cluster, record: Record, login: tuple[str, str]):
        self.record = record
        self.added = self.repeats = 0
        self.done: set[int] = set()
        self.has_stopped = False
        settings = {
            "libraries": str(LIBRARIES),
            "sentinels": [{"host": host, "port": REDIS_PORT} for host in HOSTS],
            "db": DATABASES.index("jobs"),
            "username": login[0],
            "password": login[1],
            "pauseMs": PAUSE_MS,
        }
        variables = {
            "SOAK_JOBS": json.dumps(settings),
            "NODE_EXTRA_CA_CERTS": str(cluster.operator / "ca.pem"),
        }
        words = ["node", str(Path(__file__).with_suffix(".mjs"))]
        self.process = subprocess.Popen(
            words,
            env=os.environ | variables,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def run(self) -> str:
        """Returns when the program has ended."""
        began = time.monotonic()
        for line in self.process.stdout or ():
            match line.rstrip().split(" ", 1):
                case "adding", _:
                    began = time.monotonic()
                case "added", _:
                    self.added += 1
                    self.record.took("job", began)
                case "done", number:
                    self.repeats += int(number) in self.done
                    self.done.add(int(number))
                case ["stopped"]:
                    self.has_stopped = True
                case _:
                    self.record.error("job", began, line)
        return f"{self.added} jobs added, {self.repeats} ran twice"

    def audit(self) -> None:
        """While the producer runs, this waits for one more job, which shows that it works."""
        wanted = set(range(self.added if self.has_stopped else self.added + 1))
        if not self.record.recovers(lambda: wanted <= self.done):
            self.record.complain(f"jobs have not run: {sorted(wanted - self.done)[:10]}")

    def finish(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        if not self.record.recovers(lambda: self.has_stopped):
            self.record.complain("the producer of jobs hangs")
        self.audit()
        self.close()
