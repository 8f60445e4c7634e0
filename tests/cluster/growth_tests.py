"""The table of what can grow a server (docs/internals/memory.md). Each source runs on three servers
with little memory, one of which leads: once when they are full already, and once before a start.
Consumers also meet a change of leader.
New keys and message ids have the tests in memory_rule_tests.py."""

import collections
import contextlib
import itertools
import json
import select

from lib.cluster import replicated
from lib.cluster.rig import Cluster, ask
from lib.memory_limit import FULL, LIMIT, SMALL_SEGMENTS, peak, set_limit
from lib.server import until
from lib.wire import Closed, Wire
from run import test

HOUR = 3600 * 10**9
MIB = 1 << 20
KEYS = 30_000
MARKERS = {"max_msgs_per_subject": 1, "allow_msg_ttl": True, "subject_delete_marker_ttl": HOUR}
# Linux does not enforce the limit, and a server without CPU measures late. A source that nothing
# stops takes one and a half to four times the limit.
PEAK_MAX = LIMIT + LIMIT // 4
# A load moves on after such a silence. If that comes from an election, the load is only smaller.
QUIET_S = 3

# prepare runs while there is memory, and end after the start.
Source = collections.namedtuple("Source", "what grow prepare stream end", defaults=(None, {}, None))


def pub(subject, data=b"", header="", reply="answers"):
    head = f"NATS/1.0\r\n{header}\r\n\r\n".encode() if header else b""
    sizes = f"HPUB {subject} {reply} {len(head)}" if head else f"PUB {subject} {reply}"
    return f"{sizes} {len(head) + len(data)}\r\n".encode() + head + data + b"\r\n"


def pour(member, requests, window, refusals_max=100):
    """Sends them with so many unanswered at most. Returns the refusals, and ends at enough."""
    requests, unanswered, refusals = iter(requests), 0, []
    with member.wire() as wire, contextlib.suppress(Closed, ConnectionError):
        wire.sub("answers")
        while len(refusals) < refusals_max:
            more = list(itertools.islice(requests, window - unanswered))
            wire.send(b"".join(more))
            if not (unanswered := unanswered + len(more)):
                break
            try:
                lines = wire.lines(QUIET_S)
            except TimeoutError:
                unanswered = 0
                continue
            answers = sum(line.startswith((b"MSG ", b"HMSG ")) for line in lines)
            unanswered = max(0, unanswered - answers)
            refusals += [line.decode() for line in lines if b'"err_code"' in line]
    return refusals


def drain(wire):
    with contextlib.suppress(ConnectionError):
        while select.select([wire.socket], [], [], QUIET_S)[0] and wire.socket.recv(MIB):
            pass


def creation(name, **config):
    body = {"stream_name": "S", "config": {"name": name, "ack_policy": "explicit", **config}}
    return pub(f"$JS.API.CONSUMER.CREATE.S.{name}", json.dumps(body).encode())


def add_devices(cluster, messages=0):
    pour(cluster["n1"], (pub("S.job") for _ in range(messages)), 2000)
    config = {"max_ack_pending": -1, "ack_wait": HOUR}
    pour(cluster["n1"], (creation(f"d{n}", durable_name=f"d{n}", **config) for n in range(200)), 50)


def fetch_without_acks(cluster):
    with cluster["n1"].wire() as wire:
        wire.sub("jobs")
        for n in range(200):
            wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.d{n}", "20000", "jobs")
        drain(wire)


def leave_pulls_waiting(cluster):
    inbox = "i" * 2000
    with cluster["n1"].wire() as wire, contextlib.suppress(Closed, ConnectionError):
        wire.sub(inbox)
        for n in range(200):
            wire.send(pub(f"$JS.API.CONSUMER.MSG.NEXT.S.d{n}", b"1", reply=inbox) * 500)
            wire.send("PING\r\n")
            if any(b" 409 " in line for line in lines_before_pong(wire)) and n % 10 == 9:
                break


def lines_before_pong(wire):
    lines = []
    while b"PONG" not in lines:
        lines += wire.lines()
    return lines


def create_consumers(cluster, is_durable):
    def one(n):
        kind = {"durable_name": f"c{n}"} if is_durable else {"mem_storage": True, "num_replicas": 1}
        return creation(f"c{n}", description=str(n).ljust(4000), inactive_threshold=HOUR, **kind)

    pour(cluster["n2"], map(one, range(40_000)), 100, 1000)


def subscribe(cluster):
    with cluster["n1"].wire() as wire:
        for first in range(0, 100_000, 100):
            wire.send("".join(f"SUB {n:x<2000} {n}\r\n" for n in range(first, first + 100)))
            wire.send("PING\r\n")
            if any(line.startswith(b"-ERR") for line in lines_before_pong(wire)):
                break


def leave_values_unfinished(cluster):
    text = memoryview(pub("S.large", bytes(10**6))[:-100])
    with contextlib.ExitStack() as stack:
        sent = {stack.enter_context(cluster["n1"].wire()).socket: 0 for _ in range(250)}
        for socket in sent:
            socket.setblocking(False)
        while sent and (ready := select.select([], sent, [], QUIET_S)[1]):
            for socket in ready:
                try:
                    sent[socket] += socket.send(text[sent[socket] :][: 1 << 16])
                except BlockingIOError:
                    continue
                except ConnectionError:  # it has stalled for long
                    sent[socket] = len(text)
                if sent[socket] == len(text):
                    del sent[socket]
        ask(stack.enter_context(cluster["n1"].wire()), "STREAM.INFO.S")


def leave_batches_open(cluster):
    def member(seq, batch):
        return pub("S.a", bytes(100_000), f"Nats-Batch-Id: {batch}\r\nNats-Batch-Sequence: {seq}")

    pour(cluster["n2"], (member(seq, batch) for seq in range(1, 101) for batch in range(25)), 20)


def put_large_values(cluster):
    """They come through another server, and meet a stream that waits for a checkpoint."""
    with cluster["n2"].wire() as wire:
        wire.sub("answers")
        with contextlib.suppress(ConnectionError):
            for n in range(250):
                wire.send(pub(f"n1.{n}", bytes(10**6)))
        drain(wire)


def publish_to_stalled_subscribers(cluster):
    with contextlib.ExitStack() as stack:
        for n in range(50):
            reader = stack.enter_context(cluster["n1"].wire())
            reader.sub(f"stalled.{n}")
            reader.flush()
        writer = stack.enter_context(cluster["n1"].wire())
        for n in range(50 * 100):
            writer.pub(f"stalled.{n % 50}", bytes(60_000))
        writer.flush()


def put_keys(cluster, header=""):
    pour(cluster["n1"], (pub(f"S.{n:x<2000}", b"v", header) for n in range(KEYS)), 500)


def shorten_ttl(cluster):
    with cluster["n1"].wire() as wire:
        config = ask(wire, "STREAM.INFO.S")["config"]
        ask(wire, "STREAM.UPDATE.S", config | {"max_age": 10**9, "duplicate_window": 10**9})


def until_half_expired(cluster):
    def is_far(info):
        state = info.get("state")
        return state and 2 * state["first_seq"] >= min(KEYS, state["last_seq"])

    with cluster["n1"].wire() as wire:
        ask(wire, "STREAM.INFO.S", wanted=is_far)


SOURCES = (
    Source("pending acks", fetch_without_acks, lambda cluster: add_devices(cluster, 20_000)),
    Source("waiting pulls", leave_pulls_waiting, add_devices),
    Source("durable consumers", lambda cluster: create_consumers(cluster, True)),
    Source("ephemeral consumers", lambda cluster: create_consumers(cluster, False)),
    Source("subscriptions", subscribe),
    Source("unfinished values", leave_values_unfinished),
    Source("open batches", leave_batches_open, stream={"allow_atomic": True}),
    Source("large values for many keys", put_large_values),
    Source("stalled subscribers", publish_to_stalled_subscribers),
    Source("markers of expired keys", shorten_ttl, put_keys, MARKERS, until_half_expired),
    Source("keys with TTLs", lambda cluster: put_keys(cluster, "Nats-TTL: 1s"), None, MARKERS),
)


@contextlib.contextmanager
def prepared(context, source):
    """n1 leads S, and each server has a memory stream of its own name."""
    cluster = Cluster(context.binary, conf="workers: 2\n", jetstream=True)
    for member in cluster:
        block = f'jetstream {{ store_dir: "{member.dir}/store", {SMALL_SEGMENTS}, max_mem: 1GB }}\n'
        member.store = lambda block=block: block
        member.routes = [other.route for other in cluster]
        member.more += f"server_tags: [{member.name}]\n"
        set_limit(member)
    with cluster:
        cluster.until_healthy()
        with cluster["n1"].wire() as wire:
            for name in (member.name for member in cluster):
                config = {"name": name, "subjects": [f"{name}.*"], "placement": {"tags": [name]}}
                ask(wire, f"STREAM.CREATE.{name}", config | {"storage": "memory"})
        replicated.create(cluster, "S", **source.stream)
        if source.prepare:
            source.prepare(cluster)
        yield cluster


def fill(member):
    def is_refused():
        ballast = (pub(f"{member.name}.a", bytes(100_000)) for _ in range(LIMIT // 100_000))
        return any(FULL in refusal for refusal in pour(member, ballast, 10, 1))

    until(is_refused, f"{member.name} to be full")


def check_peaks(cluster):
    for member in cluster:
        with open(f"/proc/{member.process.pid}/status") as file:
            code = next(int(line.split()[1]) << 10 for line in file if line.startswith("RssFile"))
        assert peak(member) - code < PEAK_MAX, member.name


def check_purge(cluster):
    with Wire(cluster["n3"].client_port) as wire:
        assert ask(wire, "STREAM.PURGE.S")["success"]
    check_peaks(cluster)


def on_full_servers(context, source):
    with prepared(context, source) as cluster:
        for member in reversed(list(cluster)):  # or the leader would hand over
            fill(member)
        source.grow(cluster)
        check_purge(cluster)


def before_a_start(context, source):
    with prepared(context, source) as cluster:
        source.grow(cluster)
        check_peaks(cluster)
        for member in cluster:
            member.kill()
        for member in cluster:
            member.start()
        if source.end:
            source.end(cluster)
        check_purge(cluster)


def at_a_new_leader(context, source):
    with prepared(context, source) as cluster:
        source.grow(cluster)
        with cluster["n1"].wire() as wire:
            leader = ask(wire, "STREAM.INFO.S")["cluster"]["leader"]
        cluster[leader].stop()
        others = [member for member in cluster if member.name != leader]
        with others[0].wire() as wire:
            ask(
                wire,
                "STREAM.INFO.S",
                wanted=lambda info: info.get("cluster", {}).get("leader") not in (None, leader),
            )
            ask(wire, "STREAM.PURGE.S")
        check_peaks(others)


CONSUMERS = [source for source in SOURCES if source.what.endswith(" consumers")]
for way, source in (
    *itertools.product((on_full_servers, before_a_start), SOURCES),
    *itertools.product((at_a_new_leader,), CONSUMERS),
):

    def run(context, way=way, source=source):
        way(context, source)

    run.__name__ = f"growth_by_{source.what}_is_bounded_{way.__name__}"
    test(only_ours=True)(run)
