"""The rows of the NATS protocol, also over WebSocket. In a load, {n} is the size of the input."""

from harness import Figures

from rows import redis
from rows.row import Load, Row
from rows.servers import ETCD, NATS, OURS, VALKEY, Deployment


def core(load: str) -> dict[str, Load]:
    def run(servers: Deployment, size: int) -> Figures:
        return servers.c_load(f"{load} --time {servers.rig.options.time}".format(n=size))

    return {OURS: run, NATS: run}


def stored(stream: str, first: str, load: str) -> dict[str, Load]:
    """A first load makes the stream, so that the measured one can connect to its leader."""

    def run(servers: Deployment, size: int) -> Figures:
        servers.delete_streams()
        servers.c_load(first.format(n=size))
        timed = f"--time {servers.rig.options.time}"
        return servers.c_load(load.format(n=size, time=timed), servers.leader(stream))

    return {OURS: run, NATS: run}


def filled_bucket(load: str) -> dict[str, Load]:
    fill = "kvput --keys {n} --n {n} --seqkeys --window 1024"
    return stored("KV_b", fill, f"{load} --keys {{n}} --reuse")


def stream(load: str) -> dict[str, Load]:
    return stored("BENCH", "jspub --n 1", load)


def filled_stream(load: str) -> dict[str, Load]:
    return stored("BENCH", "jspub --n {n} --window 1024", f"{load} --n {{n}} --reuse")


def bucket(load: str) -> dict[str, Load]:
    return stored("KV_b", "bucket", load)


def objects(load: str) -> dict[str, Load]:
    return stored("OBJ_b", "objstore", load)


def go_client(load: str, protocol: str = "nats") -> dict[str, Load]:
    def run(servers: Deployment, size: int) -> Figures:
        servers.delete_streams()
        scheme = "ws" if protocol == "websocket" else "nats"
        urls = [f"{scheme}://{address}" for address in servers.addresses(protocol)]
        return servers.go_load(urls, *load.format(n=size).split())

    return {OURS: run, NATS: run}


def etcd(load: str) -> dict[str, Load]:
    def run(servers: Deployment, size: int) -> Figures:
        return servers.go_load(servers.addresses("etcd"), *load.format(n=size).split())

    return {ETCD: run}


def valkey(load: str, do: str = "", fill: str = "", writes: bool = True) -> dict[str, Load]:
    return {VALKEY: redis.load(load, do, fill, writes=writes)}


def puts(name: str, options: str, servers: int = 3) -> Row:
    options += " --keys 10000 --size {n}"
    loads = bucket(f"kvput {options} {{time}}") | etcd(f"etcd-put {options}")
    loads |= valkey(f"redis {options}", redis.SET)
    return Row(f"KV put, {name}", 128, "bytes", loads, servers, is_whole=True)


def gets(name: str, options: str) -> Row:
    loads = filled_bucket(f"kvget {options} {{time}}")
    loads |= valkey(f"redis {options} --keys {{n}}", redis.GET, redis.SET, writes=False)
    return Row(f"KV get, {name}", 5_000, "keys", loads)


def by_size(name: str, loads: dict[str, Load], servers: int = 3) -> Row:
    return Row(name, 128, "bytes", loads, servers, is_whole=True)


def swaps(options: str) -> dict[str, Load]:
    loads = bucket(f"kvcas {options} {{time}}")
    return loads | etcd(f"etcd-cas {options}") | valkey(f"redis-cas {options}")


TRANSACTION = "--conns 30 --keys 10000 --batch {n}"
ROWS = [
    by_size("Core publish", core("pubsub --size {n}"), 1),
    by_size("Core publish, to another server", core("pubsub --size {n} --spread")),
    Row("Core publish, per delivery", 5, "subscribers", core("pubsub --subs {n}"), 1),
    by_size("Core request, 64 outstanding", core("reqrep --window 64 --size {n}"), 1),
    by_size(
        "Stream publish, 64 outstanding",
        stream("jspub --window 64 --size {n} {time}")
        | valkey("redis --window 64 --size {n}", "XADD s * v $ -> bulk"),
    ),
    Row(
        "Stream atomic batch, 30 clients",
        5,
        "messages",
        go_client("nats-batch --conns 30 --batch {n}"),
        is_whole=True,
    ),
    Row(
        "Stream counter, 30 clients",
        100,
        "counters",
        go_client("nats-counter --conns 30 --keys {n}"),
    ),
    Row(
        "Consumer, pull and ack",
        10_000,
        "messages",
        filled_stream("pull --window 2") | valkey("redis-pull --window 2 --n {n}"),
    ),
    Row("Consumer, push and ack", 10_000, "messages", filled_stream("push")),
    puts("one at a time", "--conns 1"),
    puts("30 clients", "--conns 30"),
    puts("64 outstanding", "--window 64"),
    puts("64 outstanding, one server", "--window 64", 1),
    by_size("KV put with a TTL, 30 clients", go_client("nats-ttl --conns 30 --size {n}")),
    gets("30 clients", "--conns 30"),
    gets("64 outstanding", "--window 64"),
    Row("KV compare-and-swap, 8 clients", 10, "keys", swaps("--conns 8 --keys {n}")),
    Row(
        "KV transaction, 30 clients",
        2,
        "keys",
        {OURS: go_client(f"nats-txn {TRANSACTION}")[OURS]} | etcd(f"etcd-txn {TRANSACTION}"),
        is_whole=True,
    ),
    Row(
        "KV watch, per delivery",
        50,
        "watchers",
        bucket("kvwatch --watchers {n} --updates 50 --gap 0"),
    ),
    Row("KV watch, initial values", 5_000, "keys", filled_bucket("replay")),
    Row("KV list, per key", 1_000, "keys", go_client("nats-keys --keys {n}")),
    Row("Object put, per 128 KiB", 100, "chunks", objects("objput --n {n} --window 16")),
    Row("Object get, per 128 KiB", 100, "chunks", objects("objget --n {n}")),
    by_size("WebSocket publish", go_client("nats-pubsub --window 500 --size {n}", "websocket"), 1),
    by_size(
        "WebSocket KV put, 30 clients", go_client("nats-put --conns 30 --size {n}", "websocket")
    ),
]
