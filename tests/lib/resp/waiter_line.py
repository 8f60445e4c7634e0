"""Clients of all servers that block on a new list, one after the other, and the order in which they are served."""

import contextlib
import itertools
from random import Random
from typing import Any, Self

from lib.resp.histories import log_in
from lib.resp.wire import Resp
from lib.server import until
from lib.wire import Closed

WAITERS = 6
LISTS = itertools.count()


class WaiterLine(contextlib.ExitStack):
    def __init__(self, servers: Any, chance: Random) -> None:
        super().__init__()
        self.servers, self.chance, self.key = servers, chance, f"line{next(LISTS)}"
        self.waiters: list[Resp] = []

    def __enter__(self) -> Self:
        super().__enter__()
        for _ in range(WAITERS):
            with contextlib.suppress(Closed, ConnectionError):
                self._add(self.chance.randrange(len(self.servers)))
        return self

    def _add(self, at: int) -> None:
        waiter = self.enter_context(log_in(self.servers, at))
        number = waiter.call("CLIENT", "ID")
        with log_in(self.servers, at) as observer:
            waiter.send("BLPOP", self.key, 0)
            self.waiters.append(waiter)
            until(lambda: b" flags=b " in observer.call("CLIENT", "LIST", "ID", number), "a waiter blocks")

    def is_served_in_order(self) -> bool | None:
        """Pushes an element for each waiter. None may go to two, or to a waiter whose server has ended.
        The result is None if fewer than two are served, or if the push has no reply."""
        taken = []
        with contextlib.suppress(Closed, ConnectionError), log_in(self.servers, 0) as client:
            assert client.call("RPUSH", self.key, *range(WAITERS)) == WAITERS
            for waiter in self.waiters:
                with contextlib.suppress(Closed, ConnectionError):
                    taken.append(int(waiter.read()[1]))
            left = [int(element) for element in client.call("LRANGE", self.key, 0, -1)]
            assert sorted(taken + left) == list(range(WAITERS)), (taken, left)
            return taken == sorted(taken) if len(taken) > 1 else None
        return None
