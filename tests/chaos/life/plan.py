"""What a seed chooses. Each choice has a random generator of its own, so the choices are
independent, and a new setting or event changes little of the existing seeds."""

import random
from dataclasses import dataclass
from types import SimpleNamespace

from life.events import EVENTS, UPGRADE
from life.releases import CURRENT, RELEASES, has, is_before

SETTINGS = {
    "servers": (1, 1, 3, 3, 3, 5),
    "replicas": (3, 5),  # as far as there are servers
    "cipher": (None, None, "aes", "chacha"),
    "compression": (False, True),  # of streams and routes
    "tls": (False, True),  # for clients, routes, S3 and Redis
    "workers": (1, 2, 3, 4),
    "volume_mib": (400, 512, 768),
    "memory_mib": (None, 512, 1024),
    "small_segments": (False, False, True),  # and frequent checkpoints
    "redis": (True,),  # its port and its clients
}


def spell(choices):
    return " ".join(f"{name}={value}" for name, value in choices.items())


@dataclass
class Plan:
    seed: int
    settings: SimpleNamespace  # SETTINGS, and the release that writes the store first
    steps: list  # of (event name, choices)

    def __str__(self):
        steps = (f"  {at} {name} {spell(choices)}" for at, (name, choices) in enumerate(self.steps))
        return "\n".join((spell(vars(self.settings)), *steps))


def choose(table, salt):
    return {name: random.Random(f"{salt} {name}").choice(values) for name, values in table.items()}


def settings_of(seed, given, since=RELEASES[0]):
    chosen = choose(SETTINGS, seed) | given
    chosen["replicas"] = min(chosen["replicas"], chosen["servers"])
    needs = {"clusters": chosen["servers"] > 1, "tls": chosen["tls"]}
    able = [release for release in RELEASES[RELEASES.index(since) :] if all(has(release, name) for name in needs if needs[name])]
    return SimpleNamespace(**choose({"release": able}, seed) | chosen)


def possible_events(servers, replicas):
    """A lost server's replicas need another one, and two cores cannot run a cluster that keeps growing."""
    left_out = {"lose": servers <= replicas, "grow": servers > 4}
    return [name for name, event in EVENTS.items() if event.weight and servers >= event.servers and not left_out.get(name)]


def plan_of(seed, length, given, since):
    """given: settings that the seed shall not choose. since: the oldest release that it may choose."""
    settings = settings_of(seed, given, since)
    steps, servers = [], settings.servers
    for at in range(length):
        names = possible_events(servers, settings.replicas)
        name = min(names, key=lambda name: random.Random(f"{seed} {at} {name}").expovariate(EVENTS[name].weight))
        steps.append((name, choices := choose(EVENTS[name].choices, f"{seed} {at}")))
        servers += choices["by"] if name == "grow" else -1 if name == "lose" else 0
    if settings.release != CURRENT:
        too_new = (at for at, (name, _) in enumerate(steps) if is_before(settings.release, EVENTS[name].since))
        at = min(next(too_new, length), random.Random(f"{seed} {UPGRADE}").randint(0, length // 2))
        steps.insert(at, (UPGRADE, choose(EVENTS[UPGRADE].choices, seed)))
    return Plan(seed, settings, steps)


def fixed(steps, **given):
    defaults = {name: values[0] for name, values in SETTINGS.items()}
    return Plan(0, settings_of(0, defaults | given), steps)


FIXED = {
    "a cluster of 0.3.0 grows to five servers, loses two, and has the others replaced": fixed(
        [(UPGRADE, {"how": "rolling"}), ("grow", {"by": 2}), ("lose", {}), ("lose", {}), ("replace all", {})],
        release="0.3.0",
        servers=3,
        cipher="chacha",
        workers=2,
    ),
    "an encrypted cluster of 0.2.0 is upgraded, filled and freed, and serves the examples": fixed(
        [(UPGRADE, {"how": "rolling"}), ("fill", {"by": "clients", "remedy": "purge"}), ("examples", {})],
        release="0.2.0",
        servers=3,
        cipher="aes",
        workers=2,
    ),
    "a server gets more keys than its memory holds": fixed([("many keys", {})], release=CURRENT, workers=2, memory_mib=128, volume_mib=1024, redis=False),
    "a volume fills with small values": fixed([("small values", {})], release=CURRENT, workers=2, volume_mib=160, redis=False),
    "backups go to the store's own volume": fixed([("local backups", {})], release=CURRENT, workers=2, redis=False),
    "one of four servers has read errors, and one dies while the others are nearly full": fixed(
        [("read error", {}), ("death without room", {})], release=CURRENT, servers=4, volume_mib=200, redis=False
    ),
}
