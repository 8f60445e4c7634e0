"""What a row of the table is."""

from collections.abc import Callable
from dataclasses import dataclass

from harness import Figures

from rows.servers import Deployment

# It gets the size of the input, and raises RuntimeError if a result is wrong.
Load = Callable[[Deployment, int], Figures]
LARGE = 10  # The large input is so many times the small one.


@dataclass(frozen=True)
class Row:
    name: str
    small: int
    unit: str  # of the input
    loads: dict[str, Load]  # by the server's name
    servers: int = 3
    # One operation handles the whole input, so its cost may grow with it. Otherwise the input is
    # the data among which it works, or the number of operations, and its cost should stay.
    is_whole: bool = False
    is_fresh: bool = False  # Each run needs servers with an empty store.

    @property
    def sizes(self) -> tuple[int, int]:
        return self.small, self.small * LARGE
