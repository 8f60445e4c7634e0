"""The rows of the Redis port. go_load/command.go explains how their commands are written."""

import json
import time

from harness import ROOT, Figures, cpu_us
from lib.resp.wire import Resp  # type: ignore[import-not-found]

from rows.row import Load, Row
from rows.servers import OURS, VALKEY, Deployment, run

SET, GET, INCR = "SET k# $ -> OK", "GET k# -> $", "INCR k# -> int"
HSET, SADD = "HSET h f# $ -> int", "SADD s m# -> int"
RPUSH, ZADD, XADD = "RPUSH q $ -> int", "ZADD z # m# -> int", "XADD x * v $ -> bulk"
SCRIPT = "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], 60000) return n"
JOBS = ROOT / "tests/redis/jobs/javascript/rate.mjs"


def emptied(servers: Deployment) -> str:
    """Deletes all keys, and returns the address of the leader or the primary."""
    if servers.members:
        servers.delete_streams()
    with Resp(servers.ports["redis"][0]) as client:
        client.ok("SET", "first", "v")  # Holdwater creates the bucket.
        client.ok("FLUSHALL")
    servers.until_at_rest()
    return servers.addresses("redis", servers.leader("KV_redis0"))[0]


def load(
    options: str, do: str = "", fill: str = "", *, writes: bool = True, pause_s: float = 0
) -> Load:
    """{n} is the size of the input. {keys} and {sets} repeat for each key."""

    def run_load(servers: Deployment, size: int) -> Figures:
        blanks = {"n": size, "keys": "", "sets": ""}
        if "{keys}" in do or "{sets}" in do:
            blanks["keys"] = " ".join(f"k{at}" for at in range(size))
            blanks["sets"] = " ; ".join(f"SET k#:{at} $ -> QUEUED" for at in range(size))
        words = options.format(**blanks).split()
        words += ["--do", do.format(**blanks), "--fill", fill, "--script", SCRIPT]
        if writes and servers.name == VALKEY and len(servers.pids) > 1:
            words.append("--waitaof")
        address = emptied(servers)
        time.sleep(pause_s)
        return servers.go_load([address], *words)

    return run_load


def both(one: Load) -> dict[str, Load]:
    return {OURS: one, VALKEY: one}


def write(name: str, do: str, fill: str = "", options: str = "", servers: int = 3) -> Row:
    """The input is the number of keys or elements."""
    one = load(f"redis --conns 50 --keys {{n}} {options}", do, fill)
    return Row(f"Redis {name}", 10_000, "items", both(one), servers)


def read(
    name: str, do: str, fill: str, options: str = "", servers: int = 3, small: int = 10_000
) -> Row:
    one = load(f"redis --conns 50 --keys {{n}} {options}", do, fill, writes=False)
    return Row(f"Redis {name}", small, "items", both(one), servers)


def read_all(name: str, do: str, fill: str) -> Row:
    one = load("redis --conns 50 --keys {n}", do, fill, writes=False)
    return Row(f"Redis {name}", 20, "items", both(one), is_whole=True)


def sets(name: str, small: int, servers: int = 3, pause_s: float = 0) -> Row:
    one = load("redis --conns 50 --keys 10000 --size {n}", SET, pause_s=pause_s)
    return Row(f"Redis {name}", small, "bytes", both(one), servers, is_whole=True)


def jobs(servers: Deployment, count: int) -> Figures:
    """BullMQ adds the jobs, and one worker then finishes them. It cannot wait for a replica."""
    url, before = f"redis://{emptied(servers)}", cpu_us(servers.pids)
    rates = json.loads(run("node", JOBS, url, count, 100))
    return {
        "ops_s": 1 / (1 / rates["adds"] + 1 / rates["finishes"]),
        "cpu_us_op": (cpu_us(servers.pids) - before) / count,
    }


PIPELINES = "--window 32"
MULTI = load("redis --conns 50", "MULTI -> OK ; {sets} ; EXEC -> *{n}")
CHANNEL = load("redis-channel --window 100 --subs {n}", writes=False)
SCAN = load("redis-scan --keys {n}", fill=SET, writes=False)
ROWS = [
    sets("SET", 128),
    sets("SET, one server", 128, 1),
    # Large values yield the disk for two seconds after a small write, such as that of the set-up.
    sets("SET, large values", 5_000, pause_s=2),
    write("SET in pipelines", SET, options=PIPELINES),
    write("INCR", INCR),
    write("SET with an expiry", "SET k# $ EX 3600 -> OK"),
    write("EXPIRE", "EXPIRE k# 3600 -> :1", SET),
    read("GET", GET, SET),
    read("GET in pipelines, one server", GET, SET, PIPELINES, 1, small=100_000),
    read_all("MGET", "MGET {keys} -> *{n}", SET),
    Row("Redis SCAN, per key", 10_000, "items", both(SCAN)),
    Row("Redis MULTI of SETs", 2, "commands", both(MULTI), is_whole=True),
    write("script of two calls", "EVAL @ 1 k# -> int"),
    Row("Redis PUBLISH, per delivery", 2, "subscribers", both(CHANNEL), 1),
    write("HSET", HSET, HSET),
    read("HGET", "HGET h f# -> $", HSET),
    read_all("HVALS", "HVALS h -> *{n}", HSET),
    write("RPUSH and LPOP", f"{RPUSH} ; LPOP q -> bulk", RPUSH),
    read_all("LRANGE", "LRANGE q 0 -1 -> *{n}", RPUSH),
    write("SADD and SREM", f"{SADD} ; SREM s m# -> int", SADD),
    read("SISMEMBER", "SISMEMBER s m# -> :1", SADD),
    write("ZINCRBY", "ZINCRBY z 1000 m# -> bulk", ZADD),
    read("ZRANK", "ZRANK z m# -> int", ZADD),
    read_all("ZRANGE", "ZRANGE z 0 -1 -> *{n}", ZADD),
    write("XADD", XADD, XADD),
    read_all("XRANGE", "XRANGE x - + -> *{n}", XADD),
    Row("Redis BullMQ job, added and finished", 300, "jobs", both(jobs), 1),
]
