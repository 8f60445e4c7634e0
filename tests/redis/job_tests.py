"""Real job runners work unchanged on the cluster that `init` writes, with an access key."""

import contextlib
import re
import signal
import threading
import time

from lib.cluster.rig import ask
from lib.resp.jobs import RUNNERS, Queue, limit_bucket, until_working
from lib.resp.production import CACHE, production
from lib.s3.deployments import LEADER_WAIT_S
from lib.server import until
from lib.wire import Closed
from run import test

ATTEMPTS_MAX = 4
BURST = 6
BACKLOG_MAX = 3


class LongOutage(Exception):
    """A busy machine can stretch an election until the servers close their connections.
    A job that a worker was taking then waits for its runner's visibility timeout, or is lost, as with Redis."""


class Probe(contextlib.ExitStack):
    """Writes through each of these members, to notice a long outage."""

    def __init__(self, cluster, members):
        super().__init__()
        self.longest_s, self.is_over = 0, threading.Event()
        for member in members:
            thread = threading.Thread(target=self._write, args=(self.enter_context(cluster.client(member.name)),))
            thread.start()
            self.callback(thread.join)
            self.callback(self.is_over.set)

    def _write(self, client):
        with contextlib.suppress(Closed):
            began = time.monotonic()
            while not self.is_over.wait(0.1):
                try:
                    client.call("INCR", "probe")
                finally:
                    self.longest_s = max(self.longest_s, time.monotonic() - began)
                began = time.monotonic()

    def __exit__(self, kind, error, _):
        super().__exit__(None, None, None)
        if isinstance(error, AssertionError) and self.longest_s >= LEADER_WAIT_S:
            raise LongOutage(f"a write took {self.longest_s:.1f} s") from error


def lead_on(cluster, member):
    def leads():
        if cluster.leader() is member:
            return True
        with member.wire() as wire:
            wire.api(f"STREAM.LEADER.STEPDOWN.KV_{CACHE}", {"placement": {"preferred": member.name}}, timeout=6)

    until(leads, f"{member.name} does not take the lead")


def until_led_by_one_of(members):
    names = [member.name for member in members]
    with members[0].wire() as wire:
        ask(wire, f"STREAM.INFO.KV_{CACHE}", wanted=lambda info: info.get("cluster", {}).get("leader") in names)


def until_each_worker_takes_a_job(queues):
    """Keeps a few jobs in each queue, until each of its workers has done one of those."""
    earlier = {queue: set(queue.sent) for queue in queues}

    def is_served(queue):
        if all(worker.events("done").keys() - earlier[queue] for worker in queue.workers):
            return True
        if len(queue.undone() - earlier[queue]) < BACKLOG_MAX:
            queue.send()

    until_working(queues, is_served)


def send_burst(queues):
    """Returns while the producers and the workers are busy with it."""
    first = {queue: queue.send(queue.runner.kinds[-1]) for queue in queues}
    until_working(queues, lambda queue: first[queue] not in queue.unanswered())
    for at in range(BURST):
        for queue in queues:
            queue.send(queue.runner.kinds[at % len(queue.runner.kinds)])


def check_all_done(queue):
    assert not queue.events("refused"), queue.report()
    done, failed = queue.events("done"), queue.events("failed")
    assert done.keys() == queue.sent.keys()
    assert failed.keys() == {name for name in done if name.startswith("retried")}, queue.runner.name
    early = [name for name in done if name.startswith("delayed") and done[name] < queue.sent[name] + 0.99]
    assert not early, queue.runner.name


def work_through_faults(cluster, queues, leader, others):
    for queue in queues:
        for member in others:
            queue.add_worker(member)
    until_each_worker_takes_a_job(queues)

    lead_on(cluster, leader)
    send_burst(queues)
    leader.kill()
    until_each_worker_takes_a_job(queues)
    leader.start()
    cluster.until_ready()

    lead_on(cluster, leader)
    send_burst(queues)
    leader.signal(signal.SIGSTOP)
    try:
        until_led_by_one_of(others)
    finally:
        leader.signal(signal.SIGCONT)
    until_each_worker_takes_a_job(queues)

    until_working(queues, lambda queue: not queue.undone() and not queue.unanswered())
    for queue in queues:
        check_all_done(queue)


@test(servers=(3,), heavy=True)
def job_runners_do_every_job_while_the_leader_is_killed_and_frozen(context):
    """The runners are clients of the two servers that stay up, so they can keep their default visibility timeouts."""
    for attempts_left in reversed(range(ATTEMPTS_MAX)):
        with production(context.binary) as cluster, contextlib.ExitStack() as stack:
            with cluster.client() as client:
                client.ok("SET", "probe", 0)
            leader = cluster.leader()
            others = [member for member in cluster if member is not leader]
            queues = [stack.enter_context(Queue(cluster, runner, others[at % 2])) for at, runner in enumerate(RUNNERS)]
            try:
                with Probe(cluster, others):
                    return work_through_faults(cluster, queues, leader, others)
            except LongOutage as outage:
                if not attempts_left:
                    raise
                print(f"{outage}, so the test starts again after: {outage.__cause__}", flush=True)


def is_full(queue):
    if queue.unanswered():
        return False
    if queue.events("refused"):
        return True
    for _ in range(BURST):
        queue.send("unkept")


@test(servers=(3,), heavy=True)
def job_runners_drain_a_full_queue(context):
    """A runner that keeps its finished jobs needs more room for each, so RQ and BullMQ are told to remove them."""
    with production(context.binary) as cluster, contextlib.ExitStack() as stack:
        queues = []
        for runner in RUNNERS:
            cluster.user, cluster.password = cluster.create_key(runner.name, runner.name)
            limit_bucket(cluster, runner.name, 256 << 10)
            queues.append(stack.enter_context(Queue(cluster, runner, cluster["n1"], payload_bytes=8000)))
        until_working(queues, is_full)
        for queue in queues:
            assert len(queue.events("queued")) > 10 and re.search("maximum bytes exceeded|OutOfMemoryError", queue.producer.report()), queue.report()
            queue.add_worker(cluster["n2"])
        # Each wait is for one job, as RQ takes seconds for one on a busy machine.
        for left in reversed(range(max(len(queue.sent) for queue in queues))):
            until_working(queues, lambda queue: len(queue.undone()) <= left)
