"""What runs at the moment, and how far it has got."""

import contextlib
import threading
from collections.abc import Callable, Iterator

State = Callable[[], str]

_shown: list[tuple[str, State]] = []
_lock = threading.Lock()


@contextlib.contextmanager
def shown(name: str, state: State = str) -> Iterator[None]:
    """The state is asked only inside this block. It hides earlier ones of the same name."""
    entry = (name, state)
    with _lock:
        _shown.append(entry)
    try:
        yield
    finally:
        with _lock:
            _shown.remove(entry)


def line() -> str:
    with _lock:
        return ", ".join(f"{name} {state()}".rstrip() for name, state in dict(_shown).items())
