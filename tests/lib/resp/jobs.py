"""Runs the job runners in tests/redis/jobs. Each finds its one server in REDIS_URLS.

With the argument "produce", a program queues a job for each line "NAME PAYLOAD" of its input. With "work", it is a worker.
A job whose name begins with "delayed" waits a second or more, and one that begins with "retried" fails once.
RQ and BullMQ keep finished jobs, except those whose names begin with "unkept".
Both roles append lines "EVENT NAME SECONDS" to the file JOB_RECORD: queued or refused, and failed or done."""

import contextlib
import os
import random
import re
import signal
import subprocess
import tempfile
import time
from dataclasses import dataclass
from pathlib import Path

from lib.cluster.rig import ask
from lib.paths import ROOT
from lib.resp.programs import INTERPRETERS, environment
from lib.server import until

FOLDER = ROOT / "tests/redis/jobs"


@dataclass(frozen=True)
class Runner:
    name: str
    program: str
    kinds: tuple = ("plain", "delayed", "retried")

    def command(self, cluster):
        if self.program != "go":
            return [*INTERPRETERS[Path(self.program).suffix], FOLDER / self.program]
        binary = Path(cluster.folder, "go-jobs")
        if not binary.exists():
            subprocess.run(["go", "build", "-buildvcs=false", "-o", binary], cwd=FOLDER / "go", check=True)
        return [binary]


RUNNERS = (
    Runner("asynq", "go"),
    Runner("celery", "python/celery_jobs.py"),
    Runner("rq", "python/rq_jobs.py"),
    Runner("bullmq", "javascript/bullmq.mjs"),
    Runner("sidekiq", "ruby/sidekiq_jobs.rb"),
    Runner("laravel", "php/laravel.php"),
    Runner("channels", "python/channels_jobs.py", ("plain", "grouped")),
)


class Program(contextlib.AbstractContextManager):
    """A producer or a worker. It has a process group of its own, which ends with it."""

    def __init__(self, cluster, runner, role, member, env):
        folder = Path(tempfile.mkdtemp(dir=cluster.folder))
        self.title, self.log, self.record = f"{runner.name} {role} on {member.name}", folder / "log", folder / "record"
        self.record.touch()
        env = env | {"JOB_RECORD": str(self.record)}
        words = [*runner.command(cluster), role, folder.name]
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(words, env=env, stdin=subprocess.PIPE, stdout=log, stderr=log, process_group=0)

    def events(self, event):
        """The first time of that event, by the job's name."""
        lines = [line.split() for line in self.record.read_text().split("\n")[:-1]]
        return {name: float(seconds) for own, name, seconds in reversed(lines) if own == event}

    def report(self):
        log = self.log.read_text(errors="replace")
        errors = dict.fromkeys(line[:200] for line in log.splitlines() if re.search("Error|Exception", line))
        return "\n".join([f"---- {self.title}, exit code {self.process.poll()}", *list(errors)[:10], "...", log[-1000:]])

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, signal.SIGKILL)
        self.process.wait()


class Queue(contextlib.ExitStack):
    """One runner's producer, which is a client of that member, and its workers. All use the key that the cluster has now."""

    def __init__(self, cluster, runner, member, payload_bytes=100):
        super().__init__()
        self.cluster, self.runner, self.payload_bytes = cluster, runner, payload_bytes
        self.sent, self.workers, self.random = {}, [], random.Random(1)
        self.environments = {own.name: environment(cluster, [own]) for own in cluster}
        self.producer = self._start("produce", member)

    def _start(self, role, member):
        return self.enter_context(Program(self.cluster, self.runner, role, member, self.environments[member.name]))

    def add_worker(self, member):
        self.workers.append(self._start("work", member))

    def send(self, kind="plain"):
        """Does not wait for the producer."""
        name = f"{kind}-{len(self.sent)}"
        self.sent[name] = time.time()
        self.producer.process.stdin.write(f"{name} {self.random.randbytes(self.payload_bytes // 2).hex()}\n".encode())
        self.producer.process.stdin.flush()
        return name

    def events(self, event):
        return {name: seconds for program in (self.producer, *self.workers) for name, seconds in program.events(event).items()}

    def unanswered(self):
        return self.sent.keys() - self.producer.events("queued").keys() - self.producer.events("refused").keys()

    def undone(self):
        """The jobs that are not refused, and not done yet."""
        return self.sent.keys() - self.producer.events("refused").keys() - self.events("done").keys()

    def check_running(self):
        for program in (self.producer, *self.workers):
            assert program.process.poll() is None, program.report()

    def report(self):
        reports = [program.report() for program in (self.producer, *self.workers)]
        return "\n".join([f"{self.runner.name} has not done {sorted(self.undone())[:10]} of {len(self.sent)} jobs", *reports])


def until_working(queues, condition):
    """Waits until the condition has held once for each queue. None of their programs may end meanwhile."""
    left = list(queues)

    def is_over():
        for queue in queues:
            queue.check_running()
        left[:] = [queue for queue in left if not condition(queue)]
        return not left

    until(is_over, lambda: "\n".join(queue.report() for queue in left))


def limit_bucket(cluster, bucket, max_bytes):
    """Creates it by a first write, as database 0 of the cluster's key."""
    with cluster.client() as client:
        client.ok("SET", "first", "write")
    with cluster["n1"].wire() as wire:
        config = ask(wire, f"STREAM.INFO.KV_{bucket}")["config"]
        ask(wire, f"STREAM.UPDATE.KV_{bucket}", config | {"max_bytes": max_bytes})
