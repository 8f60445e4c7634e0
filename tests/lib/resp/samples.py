"""A small and a large collection of each type, for tests that copy a database.

fill(client); before = contents(client); ...; assert contents(other) == before; go_on(other)"""

from lib.resp.wire import Error

TYPES = "list", "hash", "set", "zset", "stream"
LARGE = 600  # With so many elements, a tree has inner pages.
READS = {
    "string": ("GET",),
    "list": ("LRANGE", 0, -1),
    "hash": ("HGETALL",),
    "set": ("SMEMBERS",),
    "zset": ("ZRANGE", 0, -1, "WITHSCORES"),
    "stream": ("XRANGE", "-", "+"),
}


def text(number):
    return f"{number:05}".ljust(60, ".")


def run(client, commands):
    replies = client.pipeline(commands)
    assert not (errors := [reply for reply in replies if isinstance(reply, Error)]), errors[:3]


def additions(size, numbers):
    """size is "small" or "large", and begins the keys."""
    yield "RPUSH", f"{size}:list", *map(text, numbers)
    yield "HSET", f"{size}:hash", *(word for n in numbers for word in (text(n), n))
    yield "SADD", f"{size}:set", *map(text, numbers)
    yield "ZADD", f"{size}:zset", *(word for n in numbers for word in (n, text(n)))
    for n in numbers:
        yield "XADD", f"{size}:stream", f"{n + 1}-0", "field", text(n)


def removals(numbers):
    """The numbers are the lowest that the large collections have."""
    yield "LPOP", "large:list", len(numbers)
    yield "HDEL", "large:hash", *map(text, numbers)
    yield "SREM", "large:set", *map(text, numbers)
    yield "ZPOPMIN", "large:zset", len(numbers)
    yield "XTRIM", "large:stream", "MINID", numbers[-1] + 2


def fill(client, large=LARGE):
    """The large collections then have so many elements, and have lost their first ones."""
    run(client, [*additions("small", range(3)), *additions("large", range(large + large // 6))])
    run(client, [*removals(range(large // 6)), ("SET", "plain", "v")])
    run(client, [("PEXPIREAT", key, 2**42) for key in ("plain", "small:hash", "large:hash")])


def contents(client):
    """The type, expiry and elements of each key."""
    found = {}
    for key in client.call("KEYS", "*"):
        kind = client.call("TYPE", key)
        verb, *rest = READS[kind]
        value = client.call(verb, key, *rest)
        assert not isinstance(value, Error), (key, value)
        if kind == "hash":
            value = dict(zip(value[::2], value[1::2], strict=True))
        found[key.decode()] = (
            kind,
            client.call("PEXPIRETIME", key),
            set(value) if kind == "set" else value,
        )
    return found


def numbers_of(entry):
    kind, _, value = entry
    texts = {"zset": lambda: value[::2], "stream": lambda: [fields[1] for _, fields in value]}
    return sorted(int(one[:5]) for one in texts.get(kind, lambda: value)())


def go_on(client):
    """Adds to the large collections, takes from them and makes a new one, and checks them all."""
    had = numbers_of(contents(client)["large:list"])
    added = range(had[-1] + 1, had[-1] + 1 + len(had) // 3)
    run(client, [*additions("large", added), *removals(had[: len(added)]), ("DEL", "new")])
    run(client, [("RPUSH", "new", *map(text, added))])
    now = contents(client)
    for kind in TYPES:
        assert numbers_of(now[f"large:{kind}"]) == [*had[len(added) :], *added], kind
    assert numbers_of(now["new"]) == list(added)
    return now
