"""Oversized and endless requests, and clients that do not read: each gets an error or is closed, and others go on."""

import concurrent.futures
import contextlib
import re
import resource
import select
from pathlib import Path

from lib.memory_limit import peak, set_limit
from lib.resp.wire import Error, encode
from lib.runner import Skip
from lib.s3.deployments import ACCOUNTS, MIB, running
from lib.server import HANG_S, until
from lib.wire import Closed
from run import test

LIMIT = 256 * MIB
EXECABORT = Error("EXECABORT Transaction discarded because of previous errors.")


def small_server(context):
    servers = context.prepare()
    set_limit(servers[0], LIMIT)
    return running(servers)


def closed_reasons(server):
    return [row["reason"] for row in server.get("/connz?state=closed")["connections"] if row["type"] == "redis"]


def pour(clients, data):
    """Sends data to each, until it is sent or closed, or the server takes no more from any for a second."""
    left = {client.socket.fileno(): (client.socket, memoryview(data)) for client in clients}
    poll = select.poll()
    for fd, (sock, _) in left.items():
        sock.setblocking(False)
        poll.register(fd, select.POLLOUT)
    while left and (events := poll.poll(1000)):
        for fd, _ in events:
            sock, rest = left.pop(fd)
            with contextlib.suppress(ConnectionError):
                with contextlib.suppress(BlockingIOError):
                    rest = rest[sock.send(rest[: 256 * 1024]) :]
                if rest:
                    left[fd] = sock, rest
            if fd not in left:
                poll.unregister(fd)


@contextlib.contextmanager
def crowd(servers, count):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(servers.client()) for _ in range(count)]


@test(servers=(1,))
def an_oversized_request_gets_an_error_before_it_is_sent(context):
    with context.start() as servers:
        for logs_in, request, why in [
            (False, b"*11\r\n", b"unauthenticated multibulk length"),
            (False, b"*2\r\n$4\r\nAUTH\r\n$20000\r\n", b"unauthenticated bulk length"),
            (False, b"x" * 16384, b"too big inline request"),
            (True, b"*2\r\n$4\r\nECHO\r\n$33554432\r\n", b"invalid bulk length"),
            (True, b"*1048577\r\n", b"invalid multibulk length"),
            (True, b"x" * 65536, b"too big inline request"),
        ]:
            with servers.client(**{} if logs_in else {"password": None}) as client:
                client.send_bytes(request)
                assert client.until_closed() == b"-ERR Protocol error: %b\r\n" % why


@test(servers=(1,))
def large_requests_within_the_limits_work(context):
    keys = [f"k{i}" for i in range(20_000)]
    with context.start() as servers, servers.client() as client:
        client.ok("MSET", *(word for key in keys for word in (key, key * 8)))
        assert client.call("MGET", *keys) == [key.encode() * 8 for key in keys]
        replies = client.pipeline([("SET", "k", b"v" * (2 * MIB), "EX", 1000), ("SET", "k", b"v" * 1_000_000, "EX", 1000), ("STRLEN", "k")])
        assert isinstance(replies[0], Error) and replies[1:] == ["OK", 1_000_000]


@test(servers=(1,))
def an_endless_MULTI_or_WATCH_gets_errors_and_writes_nothing(context):
    with context.start() as servers, servers.client() as client:
        replies = client.pipeline([("MULTI",), *[("SET", "k", b"v" * 1_000_000)] * 35, ("EXEC",), ("GET", "k")])
        assert Error("ERR the transaction exceeds 33554432 bytes") in replies and replies[-2:] == [EXECABORT, None]
        watches = [("WATCH", *(f"{i}-{n}" + "k" * 400 for n in range(1000))) for i in range(12)]
        replies = client.pipeline([*watches, ("MULTI",), ("SET", "k", 1), ("EXEC",), ("GET", "k")])
        assert replies[0] == "OK" and replies[11] == Error("ERR the watched keys exceed 4194304 bytes")
        assert replies[-2:] == [EXECABORT, None]


@test(servers=(1,))
def a_long_pipeline_may_be_sent_before_anything_is_read(context):
    value, count = b"v" * 1000, 20_000
    with context.start() as servers, servers.client() as client:
        client.send_bytes((encode("ECHO", value) * 99 + encode("INCR", "n")) * (count // 100) + encode("QUIT"))
        replies = client.until_closed()
        assert replies.count(value) == count * 99 // 100 and replies.endswith(b":200\r\n+OK\r\n")


@test(servers=(1,))
def replies_beyond_max_pending_wait_for_their_reader(context):
    value = b"v" * 500_000
    with context.start(conf=ACCOUNTS + f'max_pending: 8MB\nwrite_deadline: "{HANG_S}s"') as servers, servers.client() as client:
        client.ok("SET", "k", value)
        client.send_bytes(encode("GET", "k") * 60 + encode("INCR", "n"))
        until(lambda: max(row["pending_bytes"] for row in servers[0].get("/connz")["connections"]) > 4 * MIB, "the pause")
        with servers.client() as other:
            assert other.call("GET", "n") is None
        assert [client.read() for _ in range(61)] == [value] * 60 + [1]


@test(servers=(1,))
def a_client_that_never_reads_is_closed(context):
    with context.start(conf=ACCOUNTS + 'max_pending: 8MB\nwrite_deadline: "200ms"') as servers, servers.client() as other:
        other.ok("SET", "k", b"v" * 500_000)
        with servers.client() as reader, servers.client() as echoer, servers.client(password=None) as stranger:
            pour([reader], encode("GET", "k") * 1000)
            pour([echoer], b"COMMAND\r\n" * 100_000)
            pour([stranger], b"PING\r\n" * 1_000_000)
            until(lambda: len(closed_reasons(servers[0])) == 3, "their ends")
        assert all(reason.startswith("Slow Consumer") for reason in closed_reasons(servers[0]))
        assert other.call("STRLEN", "k") == 500_000


def bulks(count, size):
    return (b"$%d\r\n%b\r\n" % (size, b"v" * size)) * count


FLOODS = {
    "one large argument": b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$30000000\r\n" + b"v" * 600_000,
    "many small arguments": b"*1000000\r\n$3\r\nDEL\r\n" + bulks(6000, 100),
    "several large arguments": b"*9\r\n$3\r\nDEL\r\n" + bulks(1, 20_000) + bulks(3, 200_000),
    "open MULTIs": encode("MULTI") + encode("SET", "k", b"v" * 10_000) * 60,
    "unread replies": encode("GET", "large") * 20,
}


def skip_with_sanitizer(context):
    if re.search(rb"__[at]san_init", Path(context.binary).read_bytes()):
        raise Skip("a sanitizer has memory of its own")


@test(heavy=True)
def large_replies_of_many_databases_stay_within_the_memory(context):
    skip_with_sanitizer(context)
    page, pages, databases = b"p" * 1_000_000, 14, 16
    servers = context.prepare()
    for member in servers:
        set_limit(member, LIMIT)

    def fetch(client, commands):
        """If the unread output of all is too much, a client is closed or gets OOM."""
        with contextlib.suppress(Closed, ConnectionError):
            reply = client.pipeline(commands)[-1]
            if isinstance(reply, Error) and reply.code == "OOM":
                return False
            assert (reply if len(commands) == 1 else reply[1]) == [page] * pages
            return True

    with running(servers), concurrent.futures.ThreadPoolExecutor(2 * databases) as pool:
        for database in range(databases):
            with servers.client(db=database) as client:
                client.ok("SET", "page", page)
        read = ("MGET", *["page"] * pages)
        for commands in [read], [("MULTI",), ("INCR", "n"), read, ("EXEC",)]:
            with contextlib.ExitStack() as stack:
                clients = [stack.enter_context(servers.client(db=n % databases)) for n in range(2 * databases)]
                answered = list(pool.map(fetch, clients, [commands] * len(clients)))
            assert answered.count(True) > len(clients) / 2, answered
            assert max(map(peak, servers)) < LIMIT
        for database in range(databases):
            with servers.client(db=database) as client:
                assert answered[database::databases].count(True) <= int(client.call("GET", "n")) <= 2


@test(servers=(1,), heavy=True)
def a_thousand_greedy_connections_stay_within_the_memory(context):
    skip_with_sanitizer(context)
    for what, flood in FLOODS.items():
        with small_server(context) as servers, servers.client() as other:
            other.ok("SET", "large", b"v" * 1_000_000)
            with crowd(servers, 1000) as clients:
                pour(clients, flood)
                assert other.pipeline([("MULTI",), ("INCR", "n"), ("EXEC",)])[-1] == [1], what
            until(lambda: servers[0].metric("holdwater_redis_connections") == 1, f"the end of {what}")
            assert other.pipeline([("MULTI",), *[("SET", "k", b"v" * 900_000)] * 3, ("EXEC",)])[-1] == ["OK"] * 3, what
            assert peak(servers[0]) < LIMIT, what
