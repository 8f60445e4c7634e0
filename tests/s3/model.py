"""What a key or a part may hold, given when its writes began and ended, and what reads have seen."""

import hashlib
import itertools
import math
import random
import threading
from dataclasses import dataclass

NOISE = random.Random(0).randbytes(6 << 20)
CLOCK, LOCK = itertools.count(1), threading.Lock()


def now():
    return next(CLOCK)


@dataclass(frozen=True)
class Content:
    """pieces: (name, size) of each. No chunk of a piece equals one of another name. etag None: any."""

    pieces: tuple
    etag: str | None = None

    @classmethod
    def of(cls, *pieces):
        return cls(pieces, hashlib.md5(cls(pieces).body).hexdigest())

    @classmethod
    def of_parts(cls, parts):
        digest = hashlib.md5(b"".join(bytes.fromhex(part.etag) for part in parts)).hexdigest()
        return cls(sum((part.pieces for part in parts), ()), f"{digest}-{len(parts)}")

    @property
    def size(self):
        return sum(size for _, size in self.pieces)

    @property
    def body(self):
        starts = ((name.encode(), int(hashlib.md5(name.encode()).hexdigest()[:4], 16), size) for name, size in self.pieces)
        return b"".join((name + NOISE[at : at + size])[:size] for name, at, size in starts)

    def fits(self, size, etag=None, data=b"", offset=0):
        if size != self.size or (etag and self.etag and etag.strip('"') != self.etag):
            return False
        return not data or self.body.startswith(data, offset)


@dataclass
class Write:
    content: Content | None  # None: absent
    began: float
    ended: float = math.inf  # one that got no answer may take effect at any later time
    is_certain: bool = False
    is_refused: bool = False
    hidden: float = math.inf  # when a read ended that began after this write, and saw another

    def acknowledge(self):
        with LOCK:
            self.is_certain, self.ended = True, min(self.ended, now())

    def answer(self):
        """With an error that leaves the outcome open: it has taken effect by now, or never will."""
        with LOCK:
            self.ended = min(self.ended, now())

    def hide(self):
        with LOCK:
            self.hidden = min(self.hidden, now())

    def refuse(self):
        with LOCK:
            assert not self.is_certain, f"a refused write was read: {self}"
            self.is_refused = True


class Register:
    def __init__(self, name):
        self.name, self.writes = name, [Write(None, 0, 0, True)]

    def begin(self, content):
        with LOCK:
            self.writes.append(write := Write(content, now()))
        return write

    def possible(self, since):
        """The writes that a read which began then may see: no other one lies wholly between."""
        last = max(write.began for write in self.writes if write.is_certain and write.ended <= since)
        return [write for write in self.writes if not write.is_refused and write.ended >= last and write.hidden > since]

    def saw(self, since, fits, what):
        """Returns the content. If only one write fits, later reads must not see what came before it."""
        with LOCK:
            possible = self.possible(since)
        found = [write for write in possible if fits(write.content)]
        assert found, f"{self.name}: a read from {since} saw {what}, but not one of {possible}"
        if len(found) == 1:
            assert not found[0].is_refused, f"{self.name}: a refused write was read: {found}"
            found[0].acknowledge()
            for write in possible:
                if write is not found[0] and write.ended <= since:
                    write.hide()
        return found[0].content

    def saw_absent(self, since):
        self.saw(since, lambda content: content is None, "nothing")

    def saw_object(self, since, size, etag=None, data=b"", offset=0):
        what = f"{size} bytes with ETag {etag}, {len(data)} from {offset}: {data[:40]}"
        return self.saw(since, lambda content: content and content.fits(size, etag, data, offset), what)
