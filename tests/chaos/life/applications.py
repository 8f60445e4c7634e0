"""The workloads of a life that use the NATS protocol. workloads.Clients calls their step()."""

import copy
import json
import random
import re
import threading
import time

from lib.server import until
from life.model import ABSENT, MARKER, NOISE, TEXT, UNREADABLE, Model, Write, content_of, value_of
from life.pipeline import SILENCE_S, status_of
from workloads import WRONG_SEQUENCE, error_of, numbers

DELETE, PURGE = "KV-Operation: DEL\r\n", "KV-Operation: PURGE\r\nNats-Rollup: sub\r\n"
SEQUENCE = re.compile(rb"\r\nNats-Sequence: (\d+)")


def batches(items, size):
    items = list(items)
    return (items[at : at + size] for at in range(0, len(items), size))


class Application:
    """It has one stream and its model, which belong to the thread that holds the lock. A subclass has:

    create()          makes the stream, unless it exists
    work(wire, node)  a few operations through that server
    read(node)        what the stream holds, for Model.check
    mend(keys)        writes or removes what a hole has cost, as its owner would"""

    def __init__(self, life, stream):
        self.nodes, self.stream = life.nodes, stream
        self.compression = "s2" if life.settings.compression else "none"
        self.model, self.lock = Model(life.holes), threading.RLock()
        self.last_error = None

    def elsewhere(self, nodes, model):
        """For reading a copy of its stream on other servers."""
        other = copy.copy(self)
        other.nodes, other.model, other.lock = nodes, model, threading.RLock()
        return other

    def progress(self):
        """It grows while the clients get acknowledgements."""
        return self.model.acknowledged

    def step(self, wire, client):
        if self.lock.acquire(blocking=False):
            try:
                self.work(wire, self.nodes.named(client))
            finally:
                self.lock.release()


class Subjects(Application):
    """A stream with at most one message on each subject. The subjects are the model's keys."""

    source, batch, silence_s = TEXT, 500, SILENCE_S

    def create_stream(self, **config):
        config.update(name=self.stream, num_replicas=self.nodes.replicas, allow_direct=True, compression=self.compression)
        self.nodes.ask(f"STREAM.CREATE.{self.stream}", config)

    def publish(self, wire, writes):
        """writes: {key: (Write, header lines)}. Returns the error code of each key that is not acknowledged, or None."""
        requests, failed = [], {}
        for key, (write, lines) in writes.items():
            self.model.begin(key, write)
            requests.append((key, lines, b"" if write.content == MARKER else value_of(key, write.content, self.source)))
        for (key, (write, _)), message in zip(writes.items(), wire.requests(requests, self.silence_s)):
            answer = json.loads(message.data) if message and message.data else {}
            if answer.get("seq"):
                self.model.confirm(key, write, answer["seq"])
                continue
            failed[key], self.last_error = error_of(answer), answer or message
            if "error" in answer:
                self.model.withdraw(key, write)
        return failed

    def insist(self, keys, make):
        """Repeats each write until it is acknowledged. make() returns (Write, header lines)."""
        with self.lock, random.choice(self.nodes).wire() as wire:
            for left in batches(keys, self.batch):

                def is_stored():
                    left[:] = self.publish(wire, {key: make() for key in left})
                    time.sleep(0.2 if left else 0)  # refusals of large values cost CPU too
                    return not left

                until(is_stored, lambda: f"{self.stream} takes writes: {self.last_error}")

    def content(self, key, message):
        return MARKER if b"KV-Operation" in message.headers else content_of(key, message.data, self.source)

    def read(self, node):
        found = {}
        with node.wire() as wire:
            for left in batches(self.model.keys(), self.batch):

                def is_answered():
                    answers = wire.requests((f"$JS.API.DIRECT.GET.{self.stream}.{key}", "", b"") for key in left)
                    left[:] = [key for key, message in zip(left, answers) if not self.note(found, key, message)]
                    return not left

                until(is_answered, lambda: f"{node.name} answers a get of {left[0]}: {self.last_error}")
        count = self.nodes.ask(f"STREAM.INFO.{self.stream}")["state"]["messages"]
        slack = sum(hole.capacity for hole in self.model.holes)
        assert abs(count - len(found)) <= slack, f"{self.stream} on {node.name} counts {count} messages, and gets find {len(found)}"
        return found

    def note(self, found, key, message):
        """False if the get has to be repeated: an error is final only where no other replica can help."""
        status = status_of(message) if message else None
        if status == b"":
            found[key] = self.content(key, message), int(SEQUENCE.search(message.headers)[1])
        elif status == b"500" and self.model.holes:
            found[key] = UNREADABLE, 0
        elif status != b"404":
            self.last_error = message
            return False
        return True

    def removed(self, keys):
        """One acknowledged request has removed them."""
        removal = Write(ABSENT)
        for key in keys:
            self.model.confirm(key, self.model.begin(key, removal))


class Bucket(Subjects):
    """Puts, deletes, purges and compare-and-swaps of random keys."""

    def __init__(self, life, name, keys, sizes, writes, prefix="KV_"):
        """sizes: the least and the most bytes of a value. writes: in each step."""
        super().__init__(life, prefix + name)
        self.name, self.sizes, self.writes = name, sizes, writes
        self.keys = [self.key(number) for number in range(keys)]
        if sizes[0] > 10_000:  # these have to fill a volume
            self.source, self.batch = NOISE, 8

    def key(self, number):
        return f"$KV.{self.name}.k{number}"

    def create(self):
        self.create_stream(subjects=[f"$KV.{self.name}.>"], max_msgs_per_subject=1, discard="new", allow_rollup_hdrs=True, deny_delete=True)

    def new_value(self):
        return Write.of_size(random.randint(*self.sizes)), ""

    def put(self, keys):
        self.insist(keys, self.new_value)

    def delete(self, keys, how=DELETE):
        self.insist(keys, lambda: (Write(MARKER), how))

    mend = put

    def work(self, wire, node):
        writes, must_fail = {}, {}
        for key in random.sample(self.keys, self.writes):
            last, luck = self.model.last(key), random.random()
            write, lines = (Write(MARKER), random.choice((DELETE, PURGE))) if luck < 0.1 else self.new_value()
            if luck > 0.6 and not self.model.unsure.get(key):
                expected = 0 if luck > 0.9 else last.seq
                lines, must_fail[key] = f"Nats-Expected-Last-Subject-Sequence: {expected}\r\n", (last, expected != last.seq)
            writes[key] = write, lines
        failed = self.publish(wire, writes)
        for key, (last, is_stale) in must_fail.items():
            if key not in failed if is_stale else failed.get(key) == WRONG_SEQUENCE:
                outcome = "was created again" if is_stale else f"refuses its own revision: {self.last_error}"
                assert any(hole.takes(last) for hole in self.model.holes), f"{key} holds {last}, but {outcome}"


class Jobs(Subjects):
    """A work queue with a backlog. A job stays until its ack, and is not delivered after a confirmed one."""

    BACKLOG, AT_A_TIME = 300, 10

    def __init__(self, life):
        super().__init__(life, "LIFE_JOBS")

    def create(self):
        self.create_stream(subjects=["life.jobs.*"], retention="workqueue")
        config = {"durable_name": "worker", "ack_policy": "explicit", "ack_wait": 2 * 10**9}
        self.nodes.ask(f"CONSUMER.CREATE.{self.stream}.worker", {"stream_name": self.stream, "config": config})

    def waiting(self):
        return [key for key, write in self.model.sure.items() if write.content != ABSENT]

    def work(self, wire, node):
        jobs = (Write.of_size(random.randint(10, 3000)) for _ in range(self.AT_A_TIME))
        self.publish(wire, {f"life.jobs.{job.number}": (job, "") for job in jobs})
        if len(self.waiting()) > self.BACKLOG:
            self.consume(wire, 2 * self.AT_A_TIME)

    def consume(self, wire, count):
        sid, messages = wire.sub(inbox := f"pull.{next(numbers)}"), []
        wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.{self.stream}.worker", json.dumps({"batch": count, "no_wait": True}), inbox)
        while len(messages) < count and not any(map(status_of, messages)) and (more := wire.receive(SILENCE_S)):
            messages += (message for message in more if message.sid == sid.encode())
        wire.send(f"UNSUB {sid}\r\n")
        jobs, removal = {message.subject.decode(): message for message in messages if message.data}, Write(ABSENT)
        for key, job in jobs.items():
            is_due = self.model.accepts(key, self.content(key, job), int(job.reply.split(b".")[-4]))
            assert is_due or self.model.is_excused(key), f"{key} is delivered as {job.reply} after {self.model.last(key)}"
            self.model.begin(key, removal)
        for key, answer in zip(jobs, wire.requests((job.reply.decode(), "", b"+ACK") for job in jobs.values())):
            if answer and not answer.headers and not answer.data:
                self.model.confirm(key, removal)

    def drain(self):
        """Each job that waits has to reach a worker."""
        with self.lock, random.choice(self.nodes).wire() as wire:

            def left():
                self.consume(wire, 200)
                return [key for key in self.waiting() if not self.model.unsure[key]]

            until(lambda: not left(), lambda: f"the delivery of {left()[:8]}")

    def mend(self, keys):
        for key in keys:
            self.nodes.ask(f"STREAM.PURGE.{self.stream}", {"filter": key})
            self.removed([key])


class Watch:
    """An ordered consumer, as the clients have it: after a gap or a silence it resumes behind its last message."""

    def __init__(self, bucket):
        self.bucket, self.view, self.seq = bucket, {}, 0
        self.wire = self.sid = None
        self.count = self.heard = 0
        self.may_rewind = False  # once, after a restore

    def resume(self, wire):
        if wire is self.wire:
            wire.send(f"UNSUB {self.sid.decode()}\r\n")
        inbox, stream = f"watch.{next(numbers)}", self.bucket.stream
        self.wire, self.sid, self.count, self.heard = wire, wire.sub(inbox).encode(), 0, time.monotonic()
        config = {"deliver_subject": inbox, "filter_subject": f"$KV.{self.bucket.name}.>", "ack_policy": "none", "max_deliver": 1}
        config.update(mem_storage=True, num_replicas=1, flow_control=True, idle_heartbeat=10**9, deliver_policy="last_per_subject")
        if self.seq:
            config.update(deliver_policy="by_start_sequence", opt_start_seq=self.seq + 1)
        wire.pub(f"$JS.API.CONSUMER.CREATE.{stream}", json.dumps({"stream_name": stream, "config": config}), wire.new_inbox())

    def step(self, wire):
        while messages := wire.receive(0):
            for message in messages:
                if wire is self.wire and message.sid == self.sid and not self.take(message):
                    self.resume(wire)
        if wire is not self.wire or time.monotonic() > self.heard + SILENCE_S:
            self.resume(wire)

    def take(self, message):
        """False at a gap."""
        self.heard = time.monotonic()
        if status_of(message):
            fields = dict(re.findall(rb"\n(.+?): (.*)\r", message.headers))
            if reply := message.reply or fields.get(b"Nats-Consumer-Stalled"):
                self.wire.pub(reply.decode())
            return int(fields.get(b"Nats-Last-Consumer", self.count)) == self.count
        seq, count = map(int, message.reply.split(b".")[-4:-2])
        if count != self.count + 1:
            return False
        if seq <= self.seq:
            assert self.may_rewind and count == 1, f"a watcher got sequence {seq} after {self.seq}"
            self.may_rewind = False
        key = message.subject.decode()
        self.seq, self.count, self.view[key] = seq, count, (self.bucket.content(key, message), seq)
        return True


class Watchers:
    """One on each server, for as long as the bucket's history lasts."""

    def __init__(self, bucket):
        self.bucket, self.watches, self.running = bucket, {}, {}
        self.restart(bucket.nodes)

    def restart(self, nodes):
        self.watches.update((node.name, Watch(self.bucket)) for node in nodes)

    def allow_rewind(self):
        """Returns the position of each, by the name of its server."""
        for watch in self.watches.values():
            watch.may_rewind = True
        return {name: watch.seq for name, watch in self.watches.items()}

    def step(self, wire, client):
        watch, old = self.watches[client], self.running.get(client)
        if old and old is not watch and old.wire is wire:
            wire.send(f"UNSUB {old.sid.decode()}\r\n")
        self.running[client] = watch
        watch.step(wire)

    def behind(self):
        """How a watcher's view differs from the model, which must be checked and at rest; or None."""
        for name, watch in self.watches.items():
            for key, write in self.bucket.model.sure.items():
                if (seen := watch.view.get(key)) != (write.content, write.seq):
                    return f"the watcher on {name}, at {watch.seq}, has {seen} for {key}, not {write}"
        return None
