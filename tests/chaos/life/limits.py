"""Events that take the servers to the limits of their memory and their volumes."""

import json
import shutil
import time

from lib.server import until
from life import space
from life.applications import Bucket
from life.hosts import Host
from life.maintenance import take_down
from life.volume import MIB

KEYS_PER_MIB = 4000  # of memory: their names alone take three quarters of it
BATCH, SAMPLE = 2000, 500


class SmallValues(Bucket):
    """Too many keys for a model: they are put in order, and each value follows from its key."""

    def __init__(self, life, name, prefix):
        super().__init__(life, name, keys=0, sizes=(0, 0), writes=0, prefix=prefix)
        self.first = self.end = 0  # the keys between them are stored
        self.create()

    def key(self, number):
        """Long and in no order, so that few keys take much memory."""
        return f"$KV.{self.name}.{number * 0x9E3779B97F4A7C15 % 2**64:016x}{'k' * 184}"

    def value(self, number):
        return b"%020d" % number

    def put_batch(self, wire):
        """Returns the codes of its errors. None stands for a put without an answer."""
        numbers = range(self.end, self.end + BATCH)
        answers = wire.requests(((self.key(number), "", self.value(number)) for number in numbers), silence_s=15)
        texts = (answer and answer.data or b'{"error": {}}' for answer in answers)
        errors = {json.loads(text)["error"].get("err_code") for text in texts if b'"error"' in text}
        self.end += 0 if errors else BATCH
        self.last_error = errors
        return errors

    def put_until(self, end, final_errors=frozenset()):
        """Repeats a batch after any other error. Returns whether all are stored."""
        with self.nodes[0].wire() as wire:

            def is_decided():
                for node in self.nodes:
                    node.check_alive()
                errors = self.put_batch(wire)
                time.sleep(0.2 if errors else 0)
                return not errors or errors & final_errors

            while self.end < end:
                until(is_decided, lambda: f"{self.stream} stores key {self.end}: {self.last_error}")
                if self.last_error:
                    return False
        return True

    def check(self, chance):
        """A refused batch may have left some of its keys."""
        count = self.nodes.ask(f"STREAM.INFO.{self.stream}")["state"]["num_subjects"]
        assert 0 <= count - (self.end - self.first) < BATCH, f"{self.stream} has {count} keys, not those from {self.first} to {self.end}"
        for node in self.nodes.group(self.stream):
            self.nodes.lead(node, self.stream)
            numbers = chance.sample(range(self.first, self.end), SAMPLE)
            with node.wire() as wire:
                answers = wire.requests(((f"$JS.API.DIRECT.GET.{self.stream}.{self.key(number)}", "", b"") for number in numbers), silence_s=60)
            assert [answer and answer.data for answer in answers] == [self.value(number) for number in numbers], node.name


def many_keys(life):
    """No server is killed for its memory, neither by the load nor by the start after it."""
    bucket = SmallValues(life, "life-many", "KV_")
    bucket.put_until(life.settings.memory_mib * KEYS_PER_MIB)
    life.tell(f"  {bucket.end} keys are stored")
    take_down(life, life.nodes)
    life.settle()
    bucket.check(life.chance)
    space.remove_stream(life, bucket)


def small_values(life):
    """A marker is as large as such a value, so the manual's remedy is a purge of the stream."""
    bucket = SmallValues(life, "life-small", "")  # the nats tool purges a KV_ stream only at a terminal
    assert not bucket.put_until(life.settings.volume_mib * MIB // 200, space.NO_SPACE), "more is acknowledged than a volume holds"
    life.tell(f"  full at {bucket.end} keys; {space.usage_of_fullest(life)}")
    bucket.first = bucket.end // 2
    seq = life.nodes.ask(f"STREAM.MSG.GET.{bucket.stream}", {"last_by_subj": bucket.key(bucket.first)})["message"]["seq"]
    life.nats("stream", "purge", bucket.stream, f"--seq={seq}", "--force")
    bucket.put_until(bucket.end + bucket.first // 3)
    life.settle()
    bucket.check(life.chance)
    space.remove_stream(life, bucket)


def local_backups(life):
    """They are on the store's volume, as after `init`, and more is backed up than that holds."""
    life.site.has_local_backups = True
    life.reload()
    bucket, attempts = space.new_bucket(life, "sessions"), []

    def backs_up():
        """One may not fit until the log is cleaned."""
        attempts.append(life.holdwater("backup", "--cluster", codes=(0, 1, 2)))
        time.sleep(attempts[-1].returncode // 2)
        return attempts[-1].returncode < 2

    for _ in range(16):
        bucket.put([bucket.key(number % 8) for number in range(space.values_in(life, 8))])
        until(backs_up, lambda: f"a backup: {attempts[-1].stdout}")
    bucket.keys = [bucket.key(number) for number in range(space.values_in(life, 40))]
    space.store_all(life, bucket, bucket.keys)
    life.site.has_local_backups = False
    life.reload()
    life.restart_each(lambda node: shutil.rmtree(node.volume.path / "backups"))


def death_without_room(life):
    """Other files have grown on all volumes. Healing waits, writes go on, and status says what is lacking."""
    buckets = [space.new_bucket(life, f"share-{at}") for at in range(len(life.nodes))]
    for bucket in buckets:
        bucket.put(map(bucket.key, range(space.values_in(life, 13))))
    life.site.heal_after = "5s"
    life.reload()
    for node in life.nodes:
        node.volume.occupy_all_but(life.settings.volume_mib * MIB * 13 // 100)
    node = life.nodes.group(buckets[0].stream)[0]
    life.tell(f"  {node.name}; {space.usage_of_fullest(life)}")
    before = {other.name: len(other.log_text()) for other in life.nodes}

    def check_that_none_was_full():
        full = [other.name for other in life.nodes if "no space for more log" in other.log_text()[before[other.name] :]]
        assert not full, f"healing has filled {full}"

    def waits_for_room(report):
        check_that_none_was_full()
        return "waiting for room" in json.dumps(report)

    node.end(Host.kill)
    life.until_status(waits_for_room, "healing waits for room")
    life.work()
    check_that_none_was_full()
    life.site.heal_after = None
    for other in life.nodes:
        other.volume.vacate()
    life.settle()
    life.reload()
    for bucket in buckets:
        life.check_replicas(bucket)
        space.remove_stream(life, bucket)
