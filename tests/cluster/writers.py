"""Clients that publish through any server, and remember each answer."""

import contextlib
import itertools
import json
import random
import re
import threading
import time

from lib.cluster.replicated import messages_of
from lib.cluster.rig import store
from lib.wire import Closed, Msg

PUBLISH_EVERY_S = 0.1
ROUNDS_PER_CONNECTION = 50


class Writers:
    """Publishes numbers to each of `streams`, whose subjects are their names."""

    def __init__(self, deployment, streams):
        self.deployment, self.streams = deployment, streams
        self.numbers = itertools.count()
        self.answers = {}  # (stream, number) -> bodies
        self.given_up = []  # (stream, numbers) that the operator has asked to lose
        self.is_over = threading.Event()
        self.threads = [threading.Thread(target=self.write, daemon=True) for _ in range(2)]

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.is_over.set()
        for thread in self.threads:
            thread.join()

    def write(self):
        while not self.is_over.wait(PUBLISH_EVERY_S):
            with contextlib.suppress(OSError, Closed), random.choice(self.deployment.hosts).wire() as wire:
                inbox = f"answers{next(self.numbers)}"
                wire.sub(f"{inbox}.>")
                for _ in range(ROUNDS_PER_CONNECTION):
                    if self.is_over.is_set():
                        return
                    for stream in self.streams:
                        number = next(self.numbers)
                        wire.pub(stream, str(number), f"{inbox}.{stream}.{number}")
                    self.listen(wire)

    def listen(self, wire):
        end = time.monotonic() + PUBLISH_EVERY_S
        while answer := wire.take(lambda op: isinstance(op, Msg), max(0.001, end - time.monotonic())):
            _, stream, number = answer.subject.split(".")
            key = stream, int(number)
            self.answers[key] = [*self.answers.get(key, ()), answer.data]  # Another thread reads it, so it is never empty.

    def acknowledged(self):
        """(stream, number) -> sequence"""
        found = {}
        for key, bodies in self.answers.copy().items():
            assert len(bodies) == 1, f"publish {key} has the answers {bodies}"
            if bodies[0] and "error" not in (answer := json.loads(bodies[0])):
                found[key] = answer["seq"]
        return found

    def give_up(self, stream, but=()):
        """What was published so far may be lost, except for `but`: an earlier acknowledged()."""
        numbers = range(next(self.numbers))
        self.given_up.append((stream, {number for number in numbers if (stream, number) not in but}))

    def audit(self, host):
        """Each acknowledged publish is stored at its sequence. Returns how many there are."""
        wanted = self.acknowledged()
        for stream, numbers in self.given_up:
            for number in numbers:
                wanted.pop((stream, number), None)
        with host.wire() as wire:
            for stream in self.streams:
                store(wire, stream, str(next(self.numbers)))  # the reads below show all before it
                stored = {
                    int(re.search(r"Nats-Sequence: (\d+)", headers)[1]): int(data)
                    for headers, data in messages_of(wire, stream)
                }
                lost = [seq for (name, number), seq in wanted.items() if name == stream and stored.get(seq) != number]
                assert not lost, f"{stream} has lost {len(lost)} messages on {host.name}: {sorted(lost)[:10]}"
                assert len(set(stored.values())) == len(stored), f"{stream} has a message twice"
        return len(wanted)
