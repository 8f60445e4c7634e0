"""The workload of a life on the Redis port, through redis-py. One database holds:

string:N          plain values
session:N         values that expire long after the life, each at a time that follows from its write
brief:N           values that expire within a second, so the model does not have them
players, scores   a large hash and a large sorted set, which each MULTI changes alike
orders, count     a large list and its length, which a script keeps equal"""

import random
import time

from lib.server import until
from life.applications import Application
from life.hosts import DATABASE
from life.model import ABSENT, TEXT, UNREADABLE, Write, content_of, value_of
from workloads import numbers

from redis import RedisError, ResponseError

STRINGS = [f"string:{number}" for number in range(200)] + [f"session:{number}" for number in range(100)]
BRIEF = [f"brief:{number}" for number in range(20)]
PLAYERS, ORDERS = "players", "orders"
KEYS = {PLAYERS: (PLAYERS, "scores"), ORDERS: (ORDERS, "count")}  # those that change together
ELEMENTS, PAGES_MIN = 400, 40  # of each collection, and of all
NAMES = [f"player-{number}" for number in range(ELEMENTS)]
READABLE = "readable"
NEXT_WEEK_MS = (int(time.time()) + 7 * 86400) * 1000
# The first argument is an order to remove, and the others are new ones.
ORDER_SCRIPT = """
local added = #ARGV - 1 - redis.call('LREM', KEYS[1], 1, ARGV[1])
redis.call('RPUSH', KEYS[1], unpack(ARGV, 2))
return redis.call('INCRBY', KEYS[2], added)
"""


def new_write(deletes=0):
    """deletes: their share."""
    return Write(ABSENT) if random.random() < deletes else Write.of_size(random.randint(20, 150))


def expiry_of(name, content):
    """As PEXPIRETIME gives it."""
    return NEXT_WEEK_MS + content[0] if name.startswith("session:") else -1


def errors_in(replies):
    return [reply for reply in replies if isinstance(reply, RedisError)]


class Database(Application):
    """The model's keys are (name, element). The element is "" for a string, and for a collection as a whole.
    That is READABLE since the collection's creation, so only a later hole excuses its loss."""

    def __init__(self, life):
        super().__init__(life, f"KV_{DATABASE}")
        self.clients, self.whole_steps = {}, 0
        self.unanswered = set()  # the keys of such writes

    def progress(self):
        """The strings must not hide that a collection or the script takes no writes."""
        return self.whole_steps

    def pipeline(self, node, is_multi=False):
        client = self.clients[node.address] = self.clients.get(node.address) or node.redis()
        return client.pipeline(transaction=is_multi)

    def send(self, pipeline):
        """A reply for each command. A ResponseError is a refusal, and any other error leaves the outcome unknown."""
        count = len(pipeline)
        try:
            replies = pipeline.execute(raise_on_error=False)
        except RedisError as error:
            replies = [error] * count
        for error in errors_in(replies):
            self.last_error = f"{type(error).__name__}: {error}"
        return replies

    def is_lost(self, reply):
        """An error is final only where no other replica can help."""
        return bool(self.model.holes) and isinstance(reply, ResponseError) and "value is damaged" in str(reply)

    # Each of these writes returns its errors.

    def commit(self, pipeline, units):
        """units: {key: Write} for each command, or for the whole of a MULTI."""
        number = next(numbers)  # they may share a record of the log, so a hole takes them as one
        for writes in units:
            for key, write in writes.items():
                write.number = number
                self.model.begin(key, write)
        replies = self.send(pipeline)
        if pipeline.transaction:
            assert len(errors_in(replies)) in (0, len(replies)), f"only a part of a MULTI is refused: {replies}"
        for writes, reply in zip(units, replies):
            for key, write in writes.items():
                if isinstance(reply, ResponseError):
                    self.model.withdraw(key, write)
                elif isinstance(reply, RedisError):
                    self.unanswered.add(key)
                else:
                    self.model.confirm(key, write)
        return errors_in(replies)

    def write_strings(self, node, names, deletes=0):
        pipeline, writes = self.pipeline(node), {name: new_write(deletes) for name in names}
        for name, write in writes.items():
            if write.content == ABSENT:
                pipeline.delete(name)
            else:
                expiry = expiry_of(name, write.content)
                pipeline.set(name, value_of(name, write.content, TEXT), pxat=expiry if expiry > 0 else None)
        end = int(time.time() * 1000) + random.randint(100, 1000)
        pipeline.set(random.choice(BRIEF), end, pxat=end)
        return self.commit(pipeline, [{(name, ""): write} for name, write in writes.items()])

    def write_players(self, node, count, deletes=0):
        multi = self.pipeline(node, is_multi=True)
        writes = {player: new_write(deletes) for player in random.sample(NAMES, count)}
        for player, write in writes.items():
            if write.content == ABSENT:
                multi.hdel(PLAYERS, player).zrem("scores", player)
            else:
                multi.hset(PLAYERS, player, value_of(player, write.content, TEXT)).zadd("scores", {player: write.content[0]})
        return self.commit(multi, [{(PLAYERS, player): write for player, write in writes.items()}])

    def write_orders(self, node, count):
        """The oldest one leaves a list that is long enough."""
        writes = {(ORDERS, write.content[0]): write for write in (new_write() for _ in range(count))}
        values, oldest = [value_of(ORDERS, write.content, TEXT) for write in writes.values()], ""
        waiting = [key for key in self.elements(ORDERS) if self.model.last(key).content != ABSENT]
        if len(waiting) >= ELEMENTS:
            oldest = value_of(ORDERS, self.model.last(min(waiting)).content, TEXT)
            writes[min(waiting)] = Write(ABSENT)
        return self.commit(self.pipeline(node).eval(ORDER_SCRIPT, 2, *KEYS[ORDERS], oldest, *values), [writes])

    def remove(self, node, name):
        writes = {key: Write(ABSENT) for key in self.elements(name)} | {(name, ""): Write(READABLE)}
        return self.commit(self.pipeline(node).delete(*KEYS[name]), [writes])

    def elements(self, name):
        return [key for key in self.model.keys() if key[0] == name and key[1]]

    def work(self, wire, node):
        errors = self.write_strings(node, random.sample(STRINGS, 10), deletes=0.1)
        errors += self.write_players(node, 2, deletes=0.1) + self.write_orders(node, 1)
        self.whole_steps += all(map(self.is_lost, errors))

    def insist(self, write, *words):
        until(lambda: not write(self.nodes[0], *words), lambda: f"{self.stream} takes writes: {self.last_error}")

    def fill(self, name):
        self.insist(self.remove, name)
        self.insist(self.write_players if name == PLAYERS else self.write_orders, ELEMENTS)

    def create(self):
        """The first write creates the bucket, as soon as the cluster has the level for it."""
        self.insist(self.write_strings, STRINGS)
        config = self.nodes.ask(f"STREAM.INFO.{self.stream}")["config"]
        self.nodes.ask(f"STREAM.UPDATE.{self.stream}", {**config, "compression": self.compression, "num_replicas": self.nodes.replicas})
        for name in KEYS:
            self.fill(name)

        def has_trees(info):
            return len(info.get("state", {}).get("subjects", ())) >= PAGES_MIN

        self.nodes.ask(f"STREAM.INFO.{self.stream}", {"subjects_filter": "$HW.C.>"}, wanted=has_trees)

    def mend(self, keys):
        names = {name for name, _ in keys}
        self.insist(self.write_strings, names - KEYS.keys())
        for name in names & KEYS.keys():
            self.fill(name)

    # Reading

    def ask(self, node, commands, is_multi=False):
        """The only errors among the replies are those of lost values."""

        def attempt():
            pipeline = self.pipeline(node, is_multi)
            commands(pipeline)
            replies = self.send(pipeline)
            return all(map(self.is_lost, errors_in(replies))) and replies

        return until(attempt, lambda: f"{node.name} answers Redis clients: {self.last_error}")

    def read(self, node):
        until(lambda: not self.overdue(node), lambda: f"the expiry of {self.overdue(node)} on {node.name}")
        found = dict(self.read_strings(node))
        for name, read in ((PLAYERS, self.read_players), (ORDERS, self.read_orders)):
            elements, flaw = read(node)
            assert not flaw or self.model.is_excused((name, "")), f"{name} on {node.name}: {flaw}"
            found[name, ""] = UNREADABLE if flaw else READABLE
            if flaw:  # a page is lost or outdated, and the whole collection counts as one loss
                found |= {key: self.model.last(key).content for key in self.elements(name)}
            else:
                found |= {(name, element): content for element, content in elements.items()}
        return {key: (content, 0) for key, content in found.items()}

    def overdue(self, node):
        now = time.time() * 1000
        ends = self.ask(node, lambda pipeline: [pipeline.get(name) for name in BRIEF])
        return [name for name, end in zip(BRIEF, ends) if isinstance(end, bytes) and int(end) < now]

    def read_strings(self, node):
        replies = self.ask(node, lambda pipeline: [pipeline.get(name).pexpiretime(name) for name in STRINGS])
        for name, value, expiry in zip(STRINGS, replies[::2], replies[1::2]):
            if errors_in((value, expiry)):
                yield (name, ""), UNREADABLE
            elif value is not None:
                content = content_of(name, value, TEXT)
                assert expiry == expiry_of(name, content), f"{name} on {node.name} is {content}, and expires at {expiry}"
                yield (name, ""), content

    def read_players(self, node):
        """Returns the elements, and what is wrong with the collection or None. So does read_orders."""

        def commands(multi):
            multi.hgetall(PLAYERS).zrange("scores", 0, -1, withscores=True).zmscore("scores", NAMES)

        replies = self.ask(node, commands, is_multi=True)
        if errors_in(replies):
            return {}, self.last_error
        players = {player.decode(): content_of(player.decode(), value, TEXT) for player, value in replies[0].items()}
        wanted = sorted((number, player) for player, (number, _) in players.items())
        by_rank = [(score, player.decode()) for player, score in replies[1]]
        by_name = sorted((score, player) for player, score in zip(NAMES, replies[2]) if score is not None)
        for scores in (by_rank, by_name):
            if scores != wanted:
                return {}, f"the scores do not fit the hash: {sorted({*scores} ^ {*wanted})[:8]}"
        return players, None

    def read_orders(self, node):
        replies = self.ask(node, lambda multi: multi.lrange(ORDERS, 0, -1).get("count"), is_multi=True)
        if errors_in(replies):
            return {}, self.last_error
        values, count = replies[0], int(replies[1] or 0)
        orders = {content[0]: content for content in (content_of(ORDERS, value, TEXT) for value in values)}
        if not len(values) == len(orders) == count:
            return {}, f"the list has {len(values)} elements, {len(orders)} different ones, and a count of {count}"
        answered = [number for number in orders if (ORDERS, number) not in self.unanswered]
        return orders, None if answered == sorted(answered) else f"elements have changed places: {answered}"
