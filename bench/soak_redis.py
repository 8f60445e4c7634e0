"""The Redis clients of the soak: sessions that expire, scores that stay, and a cache."""

import hashlib
import random
import time
from collections import deque
from collections.abc import Callable

from little_memory import HOSTS
from redis.backoff import NoBackoff
from redis.retry import Retry
from soak_cluster import DATABASES, REDIS_PORT, Cluster
from soak_record import TIMEOUT_S, Record

from redis import Redis, RedisError

PAUSE_S = 0.05
SESSION_BYTES = 300
READ_AHEAD_S = 10  # A session is read so long before its end.
EXPIRY_MARGIN_S = 1
PLAYERS = 20_000
PAGES, PAGE_BYTES = 10, 2000


def content(key: str, size: int) -> bytes:
    return hashlib.shake_128(key.encode()).digest(size)


class Client:
    """It goes on to the next server after an error. The library repeats nothing by itself."""

    database, first_host = "sessions", 0

    def __init__(self, cluster: Cluster, record: Record, login: tuple[str, str]):
        self.options, self.record = cluster.options, record
        self.servers = deque(
            Redis(
                host,
                REDIS_PORT,
                DATABASES.index(self.database),
                username=login[0],
                password=login[1],
                ssl=True,
                ssl_ca_certs=str(cluster.operator / "ca.pem"),
                socket_timeout=TIMEOUT_S,
                socket_connect_timeout=TIMEOUT_S,
                retry=Retry(NoBackoff(), 0),
            )
            for host in HOSTS
        )
        self.servers.rotate(-self.first_host)

    def call[T](self, name: str, commands: Callable[[Redis], T]) -> T:
        def attempt() -> T:
            try:
                return commands(self.servers[0])
            except RedisError:
                self.servers[0].connection_pool.disconnect()
                self.servers.rotate(-1)
                raise

        return self.record.insist(name, attempt, (RedisError,))


class Sessions(Client):
    """Each session must be there shortly before its end, and gone after it."""

    first_host = 1

    def create(self, key: str, end: int) -> None:
        value = content(key, SESSION_BYTES)
        self.call("session", lambda redis: redis.set(key, value, exat=end))

    def read(self, key: str) -> object:
        return self.call("session", lambda redis: redis.get(key))

    def run(self) -> str:
        living: deque[tuple[str, int]] = deque()
        ending: deque[tuple[str, int]] = deque()
        created = found = late = expired = 0
        while not self.record.stop.wait(PAUSE_S):
            created += 1
            living.append((f"session:{created}", int(time.time()) + self.options.session_s))
            self.create(*living[-1])
            while living and living[0][1] - READ_AHEAD_S < time.time():
                ending.append(living.popleft())
                key, end = ending[-1]
                if self.read(key) == content(key, SESSION_BYTES):
                    found += 1
                elif time.time() < end:
                    self.record.complain(f"{key} is lost or wrong")
                else:
                    late += 1
            while ending and ending[0][1] + EXPIRY_MARGIN_S < time.time():
                key, _ = ending.popleft()
                expired += 1
                if self.read(key) is not None:
                    self.record.complain(f"{key} has not expired")
        for key, end in living:
            if self.read(key) != content(key, SESSION_BYTES) and time.time() < end:
                self.record.complain(f"{key} is lost or wrong")
        if not found or not expired:
            self.record.complain("no session was followed to its end")
        return f"{created} sessions: {found} found, {late} ended before a read, {expired} expired"


class Scores(Client):
    """Each score is read before it is raised, and at the end. With GT, a write that a frozen
    server applies late does no harm."""

    first_host = 2

    def check(self, player: int, found: object, score: int) -> None:
        if (found or 0) != score:
            self.record.complain(f"player {player} has the score {found}, not {score}")

    def raise_score(self, player: int, score: int) -> None:
        name = str(player)
        self.check(player, self.call("score", lambda redis: redis.zscore("scores", name)), score)
        self.call("score", lambda redis: redis.zadd("scores", {name: score + 1}, gt=True))

    def run(self) -> str:
        scores, rand = [0] * PLAYERS, random.Random(2)
        while not self.record.stop.wait(PAUSE_S):
            player = rand.randrange(PLAYERS)
            self.raise_score(player, scores[player])
            scores[player] += 1
        names = [str(player) for player in range(PLAYERS)]
        found = self.call("score", lambda redis: redis.zmscore("scores", list(names)))
        for player, (value, score) in enumerate(zip(found, scores, strict=True)):
            self.check(player, value, score)
        return f"{sum(scores)} raised scores"


class Cache(Client):
    """It has four times as many pages as fit. A page may be missing, but never wrong."""

    database = "cache"

    def look_up(self, keys: list[str]) -> list[str]:
        """Fills in the pages that are missing, and returns their keys."""
        pages = self.call("cache", lambda redis: redis.mget(keys))
        missing = {}
        for key, page in zip(keys, pages, strict=True):
            if page is None:
                missing[key] = content(key, PAGE_BYTES)
            elif page != content(key, PAGE_BYTES):
                self.record.complain(f"the cache has a wrong {key}")
        if missing:
            self.call("cache", lambda redis: redis.mset(missing))
        return list(missing)

    def run(self) -> str:
        room, rand = (self.options.cache_mb << 20) // PAGE_BYTES, random.Random(3)
        written: set[str] = set()
        hits = 0
        while not self.record.stop.wait(2 * PAUSE_S):
            missing = self.look_up([f"page:{n}" for n in rand.sample(range(4 * room), PAGES)])
            written.update(missing)
            hits += PAGES - len(missing)
        kept = self.call("cache", lambda redis: redis.dbsize())
        result = f"the cache had {hits} hits, and keeps {kept} of {len(written)} pages"
        if not hits or not room // 2 < kept <= room < len(written):
            self.record.complain(f"{result}, with room for {room}")
        return result
