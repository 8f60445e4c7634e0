"""What the clients of the soak report: failed checks, errors and the times of their calls."""

import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Event, Lock

TIMEOUT_S = 10  # A client gives an attempt up after this time.
RECOVERY_S = 120  # Everything must work again so long after the end of a fault.
RETRY_PAUSE_S = 0.2


class Refused(Exception):
    """A call got an error or no answer."""


def say(text: str) -> None:
    print(time.strftime("%T"), text, flush=True)


class Record:
    """An error is a failed check unless its call overlaps a fault. Either way the call is repeated
    until it is acknowledged, so no outcome stays unknown."""

    def __init__(self, fault_s: float):
        self.patience_s = fault_s + RECOVERY_S
        self.stop, self.lock = Event(), Lock()
        self.complaints: list[str] = []
        self.calm_since = 0.0
        self.errors: Counter[str] = Counter()
        self.longest_s: dict[str, float] = {}
        self.times_ms: dict[str, list[float]] = defaultdict(list)

    def complain(self, text: str) -> None:
        self.complaints.append(text)
        say(f"FAILED: {text}")

    @contextmanager
    def fault(self) -> Iterator[None]:
        self.calm_since = float("inf")
        yield
        self.calm_since = time.monotonic()

    def error(self, name: str, began: float, cause: object) -> None:
        if began > self.calm_since:
            self.complain(f"{name}: an error while all is well: {cause!r}")
        else:
            with self.lock:
                self.errors[name] += 1

    def took(self, name: str, began: float) -> None:
        seconds = time.monotonic() - began
        with self.lock:
            if began > self.calm_since:
                self.times_ms[name].append(seconds * 1e3)
            else:
                self.longest_s[name] = max(self.longest_s.get(name, 0), seconds)

    def insist[T](self, name: str, call: Callable[[], T], errors: tuple[type[Exception], ...]) -> T:
        """Repeats a call that may take effect twice without harm."""
        first = time.monotonic()
        while True:
            began = time.monotonic()
            try:
                result = call()
            except errors as error:
                self.error(name, began, error)
                if time.monotonic() - first > self.patience_s:
                    raise Refused(f"{name} fails for good") from error
                time.sleep(RETRY_PAUSE_S)
            else:
                self.took(name, first)
                return result

    def recovers(self, condition: Callable[[], object]) -> bool:
        end = time.monotonic() + RECOVERY_S
        while not condition():
            if time.monotonic() > end:
                return False
            time.sleep(RETRY_PAUSE_S)
        return True

    def take_times(self) -> dict[str, list[float]]:
        with self.lock:
            times, self.times_ms = self.times_ms, defaultdict(list)
        return times

    def take_effects(self) -> str:
        """Says what the faults since the last call have cost the clients."""
        with self.lock:
            errors, self.errors = self.errors, Counter()
            longest, self.longest_s = self.longest_s, {}
        counts = ", ".join(f"{name} {count}" for name, count in sorted(errors.items()))
        waits = ", ".join(f"{name} {wait:.1f} s" for name, wait in sorted(longest.items()))
        return f"errors: {counts or 'none'}; longest calls: {waits}"
