"""What can happen in a life. An event is a function of the life and of its choices: it does the harm,
and answers it as the manual says. The clients go on meanwhile, and Life.check follows it."""

from collections.abc import Callable
from dataclasses import dataclass, field

from life import backups, damage, limits, maintenance, membership, space
from life.releases import CURRENT, RELEASES

UPGRADE, ANY = "upgrade", RELEASES[0]


@dataclass
class Event:
    happen: Callable
    weight: float  # 0: a plan has to name it
    since: str  # an earlier release lacks its commands or is known to fail, and is upgraded first
    choices: dict = field(default_factory=dict)  # the seed picks one value of each
    servers: int = 1  # at least
    may_lose: bool = False  # a store may lose writes, so that replicas may be archived


SECTOR = {
    "file": ("index", "index", "newest log", *damage.FILES),
    "server": ("running", "running", "stopped", "killed"),
    "sectors": (1, 1, 8),
    "fill": ("zeros", "zeros", "noise"),
}
HOLE = SECTOR | {"file": ("newest log", "newest log", "log", "index", "checkpoint"), "server": ("killed", "killed", "stopped"), "sectors": (512, 4096)}
EVENTS = {
    UPGRADE: Event(maintenance.upgrade, 0, ANY, {"how": ("rolling", "rolling", "rolling", "together", "killed", "full", "overwritten")}),
    "kill": Event(maintenance.kill, 2, ANY, {"whom": ("leader", "minority", "all")}),
    "replace disk": Event(maintenance.replace_disk, 1.5, "0.2.0", {"whom": ("leader", "minority")}, servers=3, may_lose=True),
    "change key": Event(maintenance.change_key, 1, ANY, {"by": ("reload", "restart")}),
    "restore": Event(backups.restore, 1.5, "0.3.0", {"whom": ("all", "all", "minority")}, may_lose=True),
    "restore stream": Event(backups.restore_stream, 0.5, "0.3.0"),
    "restore to a time": Event(backups.restore_to_a_time, 0.5, CURRENT, may_lose=True),
    "restore on other hosts": Event(backups.restore_on_other_hosts, 0.5, CURRENT, may_lose=True),
    "drill": Event(backups.drill, 0.3, CURRENT),
    "rehearse": Event(backups.rehearse, 0.5, CURRENT),
    "overwrite": Event(space.overwrite, 0.7, CURRENT, {"percent": (50, 60, 68)}),
    "fill": Event(space.fill, 1.5, CURRENT, {"by": ("clients", "another program"), "remedy": tuple(space.REMEDIES)}),
    "bad sector": Event(damage.bad_sector, 3, CURRENT, SECTOR, may_lose=True),
    "hole": Event(damage.bad_sector, 1, CURRENT, HOLE, may_lose=True),
    "read error": Event(damage.read_error, 0, CURRENT, servers=3, may_lose=True),
    "many keys": Event(limits.many_keys, 0, CURRENT),
    "small values": Event(limits.small_values, 0, CURRENT),
    "local backups": Event(limits.local_backups, 0, CURRENT),
    "death without room": Event(limits.death_without_room, 0, CURRENT, servers=4),
    "grow": Event(membership.grow, 0.4, CURRENT, {"by": (1, 2)}, servers=3),
    "lose": Event(membership.lose, 0.4, CURRENT, servers=4),
    "replace all": Event(membership.replace_all, 0.2, CURRENT, servers=3),
    "examples": Event(maintenance.examples, 0, CURRENT),
}
