"""What the clients were told, and so what a stream may hold.

Each write has a number, and its value follows from that. So the model keeps no values."""

import collections
import random
from dataclasses import dataclass, field

from workloads import numbers

# What a key holds, if it is not a value: that is (the write's number, size).
ABSENT, MARKER, UNREADABLE = "absent", "delete marker", "unreadable"
NOISE = random.Random(0).randbytes(4 << 20)
TEXT = b"".join(NOISE[at : at + 32] * 2 for at in range(0, len(NOISE) // 2, 32))  # compresses to about half
SMALLEST_RECORD, FRAME = 48, 64 << 10  # bytes


def value_of(name, content, source):
    number, size = content
    at = number * 7919 % (len(source) - size)
    return f"{number} {size} {name} ".encode() + source[at : at + size]


def content_of(name, value, source):
    """No damage excuses bytes that nobody wrote to this name."""
    content = tuple(int(word) for word in value[:32].split(b" ")[:2] if word.isdigit())
    assert len(content) == 2 and value == value_of(name, content, source), f"{name} has wrong bytes: {value[:80]}"
    return content


@dataclass(eq=False, slots=True)
class Write:
    content: object
    number: int = field(default_factory=lambda: next(numbers))
    seq: int = 0  # 0: unknown, or it has none

    @classmethod
    def of_size(cls, size):
        return cls((number := next(numbers), size), number)


NEVER_WRITTEN = Write(ABSENT, 0)


class Hole:
    """Bad sectors in the log of a single server. They can cost only writes that began before those
    sectors were written, and no more than fit into them."""

    def __init__(self, before, size, is_compressed):
        self.before, self.lost = before, set()
        self.capacity = (4 * size + 2 * FRAME if is_compressed else size) // SMALLEST_RECORD + 2

    def takes(self, write):
        if write.number < self.before and len(self.lost) < self.capacity:
            self.lost.add(write.number)
        return write.number in self.lost


class Model:
    """sure: the last acknowledged write of each key. unsure: its writes that got no answer."""

    def __init__(self, holes):
        self.holes, self.sure, self.unsure = holes, {}, collections.defaultdict(list)
        self.acknowledged = 0
        self.backup = None  # the model of a running backup, which may have any write that begins meanwhile

    def last(self, key):
        return self.sure.get(key, NEVER_WRITTEN)

    def begin(self, key, write):
        self.unsure[key].append(write)
        if self.backup:
            self.backup.begin(key, write)
        return write

    def withdraw(self, key, write):
        self.unsure[key].remove(write)

    def confirm(self, key, write, seq=0):
        last = self.last(key)
        assert not seq or seq > last.seq, f"{key} got sequence {seq} after {last}"
        self.withdraw(key, write)
        self.sure[key], write.seq = write, seq
        self.acknowledged += 1

    def is_excused(self, key):
        return any(hole.takes(self.last(key)) for hole in self.holes)

    def copy(self):
        copy = Model(self.holes)
        copy.sure = dict(self.sure)
        copy.unsure.update((key, list(writes)) for key, writes in self.unsure.items())
        return copy

    def keys(self):
        return self.sure.keys() | self.unsure.keys()

    def check(self, found, where):
        """found: {key: (content, sequence)}. A write that is found counts as acknowledged from now on.
        Returns the keys that a hole has cost."""
        wrong = [key for key in self.keys() | found.keys() if not self.accepts(key, *found.get(key, (ABSENT, 0)))]
        shifted = {key for key in wrong if key in found and found[key][0] == self.last(key).content != MARKER}
        faults = [f"{key} is {found.get(key, ABSENT)}, not {self.last(key)}" for key in wrong if key in shifted or not self.is_excused(key)]
        assert not faults, f"{where}: {len(faults)} keys are wrong:\n" + "\n".join(sorted(faults)[:8])
        return wrong

    def adopt(self, found):
        """Believes what is found. Returns the keys that are gone or unreadable."""
        gone = [key for key, write in self.sure.items() if write.content != ABSENT and key not in found]
        self.sure.update((key, Write(ABSENT)) for key in gone)
        self.sure.update((key, Write(content, seq=seq)) for key, (content, seq) in found.items())
        return gone + [key for key, (content, _) in found.items() if content == UNREADABLE]

    def accepts(self, key, content, seq):
        last = self.last(key)
        if (content, seq) == (last.content, last.seq):
            return True
        for write in self.unsure.get(key, ()):
            if write.content == content and write.seq in (0, seq) and (not seq or seq > last.seq):
                self.withdraw(key, write)
                self.sure[key] = Write(content, next(numbers), seq)  # it may have been stored only now
                return True
        return False
