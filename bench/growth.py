#!/usr/bin/env python3
"""How the cost of one operation grows with the number of consumers: server CPU in µs per operation, the
longest turn of a worker (the main one too) meanwhile in ms (by the clock on the wall: run it as "chrt -r 1 growth.py ..." on a
busy machine), and memory per consumer. A column that grows with n faster than a logarithm is a fault, and so
is a turn of more than 5 ms.

  growth.py --binary PATH [--max 100000] [--only NAME[,NAME]] [--start 100]

watch    ephemeral watchers of one bucket, each of a key of its own, over four connections
fanout   watchers that all want every key: single puts and (up to 1,000) a burst; then their connections close and they end by themselves
durable  durable pull consumers of one stream, each with a filter of its own
queue    a work queue whose consumers have a subject each, with one message pending in every consumer
shared   a work queue of n subjects that 10 and 1000 consumers share
interest a stream kept while one of n equal consumers needs the message
pulls    a request waits in each of n consumers
waiting  n requests wait in one consumer
keys     a bucket of n keys: what a watcher's start costs
bounded  consumers of a stream with max_consumers, all created at once
streams  streams, at most 10,000
purges   n messages of as many subjects, purged by pattern, by pattern but for some, by sequence, wholly
pages    stream info with subjects of n, page by page; 50 such requests at once, and 50 of HW.KEYS
lists    one stream of n subjects, one consumer of n filters, a get of n patterns, n metadata keys (per item)
removals what else takes n messages at once: lower limits, a rollup, their age, deleting their consumer or stream
reads    of n keys: batches, last of many subjects, a watcher's start, a snapshot
crowd    a stream with n consumers is updated, purged, shown on monitoring pages, put in a snapshot, deleted
leader   a stream with n consumers on three servers changes its leader, unheard and with its advisories heard, and is deleted; one with n subjects changes its leader
subs     a client makes n subscriptions, is shown on monitoring pages, leaves; the same in queue groups
wide     100 messages at once for n subscriptions of one client, then (up to 10,000) of a connection each
leaving  clients with 500 subscriptions each, n in all, subscribe at once, see a reload and close at once; the same in queue groups
leaf     a leafnode connects to a server with n subscriptions, and shows them on monitoring pages
flood    n messages that are sent without waiting for anything, and a new mirror of them
configs  n wildcards of a consumer, n / 10 of two on a work queue; n subjects or n / 2 sources are set, replaced, listed, deleted; the subjects are restored
imports  a reload with n imports from n exports, at most 10,000: new ones, the same ones, and beside n subscriptions
mqtt     a SUBSCRIBE with n filters, a reload, the return of its session, an UNSUBSCRIBE
costly   3,000 at once: increments of a counter with n digits (60,000 at most), pulls among n priority groups
large    an ack for all of n messages, deleted_details of as many and of one among as many, a message of 8 MB, /connz of n / 100 closed connections
checkpoints  of n messages that await an ack, of n consumers, of n streams (at most 10,000)"""
import argparse, os, pathlib, re, resource, shutil, signal, socket, subprocess, tempfile, time, urllib.request

WINDOW = 256

class Server:
    def __init__(self, binary, folder, more=""):
        self.folder = folder
        with socket.socket() as s, socket.socket() as m:
            s.bind(("127.0.0.1", 0)); m.bind(("127.0.0.1", 0))
            self.port, self.monitor = s.getsockname()[1], m.getsockname()[1]
        with open(f"{folder}/server.conf", "w") as f:
            f.write(f'listen: "127.0.0.1:{self.port}"\nhttp: "127.0.0.1:{self.monitor}"\nmax_control_line: 4096\nmax_payload: 8MB\n'
                    f'jetstream {{ store_dir: "{folder}/js", max_mem: 4GB, max_file: 16GB }}\n' + more)
        self.binary, self.is_alone = binary, not more
        self.start()
    def start(self):
        began = time.monotonic()
        self.process = subprocess.Popen([self.binary, "-c", f"{self.folder}/server.conf"], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        while True:
            try:
                client = Client(self.port)
                if self.is_alone:
                    client.request("$JS.API.INFO")
                return time.monotonic() - began
            except OSError:
                if self.process.poll() is not None or time.monotonic() - began > 120:
                    raise RuntimeError("the server does not answer")
                time.sleep(0.005)
    def stop(self):
        self.process.send_signal(signal.SIGTERM)
        self.process.wait(60)
    def cpu_us(self):
        """By the process's CPU clock, as clock_getcpuclockid names it: a reload may end threads."""
        return time.clock_gettime_ns(~self.process.pid << 3 | 2) / 1000
    def longest_turn_ms(self):
        """Since it was last asked."""
        with urllib.request.urlopen(f"http://127.0.0.1:{self.monitor}/metrics?streams=0&consumers=0", timeout=60) as page:
            return 1000 * max(map(float, re.findall(r"^holdwater_worker_longest_turn_seconds\{.*\} (\S+)$", page.read().decode(), re.M)))
    def page(self, path):
        with urllib.request.urlopen(f"http://127.0.0.1:{self.monitor}/{path}", timeout=60) as page:
            return page.read()
    def until_idle(self):
        """What is left to do after an answer counts too."""
        before = 0
        while self.cpu_us() - before > 1000:
            before = self.cpu_us()
            time.sleep(0.2)
    def reload(self):
        self.process.send_signal(signal.SIGHUP)
        self.until_idle()
    def at_once(self, run):
        """The server finds all that run has sent in one turn."""
        self.until_idle()
        self.process.send_signal(signal.SIGSTOP)
        try:
            run()
        finally:
            self.process.send_signal(signal.SIGCONT)
    def rss(self):
        with open(f"/proc/{self.process.pid}/smaps_rollup") as f:
            return next(int(line.split()[1]) * 1024 for line in f if line.startswith("Rss:"))

class Client:
    """Just enough of the protocol, pipelined."""
    def __init__(self, port, buffer=1 << 20):
        self.socket = socket.create_connection(("127.0.0.1", port), 5)
        self.socket.settimeout(60)
        self.reader = self.socket.makefile("rb", buffer)
        self.reader.readline()
        self.inbox = f"_INBOX.{id(self):x}"
        self.send(b'CONNECT {"verbose":false,"headers":true,"no_responders":true,"protocol":1}\r\n' + f"SUB {self.inbox}.> 1\r\n".encode())
    def send(self, data):
        self.socket.sendall(data)
    def close(self):
        self.reader.close(); self.socket.close()
    def next(self):
        """Payload of the next message, (reply subject, payload)."""
        while True:
            line = self.reader.readline()
            if line.startswith((b"MSG", b"HMSG")):
                parts = line.split()
                reply = parts[3] if len(parts) > (5 if line[:1] == b"H" else 4) else b""
                return reply, self.reader.read(int(parts[-1]) + 2)[:-2]
            if line.startswith(b"PING"):
                self.send(b"PONG\r\n")
            elif line.startswith(b"-ERR") or not line:
                raise RuntimeError(f"the server said {line!r}")
    def request(self, subject, body=b""):
        self.send(b"PUB %s %s.r %d\r\n%s\r\n" % (subject.encode(), self.inbox.encode(), len(body), body))
        return self.next()[1]
    def many(self, operations, window=WINDOW):
        """operations: (subject, body) each; every answer must be without an error."""
        waiting, batch = 0, []
        for subject, body in operations:
            batch.append(b"PUB %s %s.r %d\r\n%s\r\n" % (subject.encode(), self.inbox.encode(), len(body), body))
            if len(batch) + waiting < window and len(batch) < window:
                continue
            self.send(b"".join(batch)); waiting += len(batch); batch = []
            while waiting > window // 2:
                self.check(self.next()[1]); waiting -= 1
        self.send(b"".join(batch))
        for _ in range(waiting + len(batch)):
            self.check(self.next()[1])
    def check(self, answer):
        if b'"error"' in answer:
            raise RuntimeError(answer.decode(errors="replace"))

class Table:
    def __init__(self, name, server, n):
        self.name, self.server, self.n, self.row, self.turns = name, server, n, {}, {}
    def measure(self, what, count, run):
        self.server.longest_turn_ms()
        cpu = self.server.cpu_us()
        run()
        self.row[what] = (self.server.cpu_us() - cpu) / max(count, 1)
        self.turns[what] = f" ({self.server.longest_turn_ms():.1f} ms)"
    def show(self):
        print(f"{self.name:8} n={self.n:<7} " + "  ".join(f"{k} {v:,.1f}{self.turns.get(k, '')}" for k, v in self.row.items()), flush=True)

def pages(client, stream, kind, n):
    """All pages of the consumer names or infos."""
    at = 0
    while at < n:
        answer = client.request(f"$JS.API.CONSUMER.{kind}.{stream}", b'{"offset":%d}' % at)
        if kind == "NAMES":
            at += answer[answer.index(b'"consumers":['):].count(b'",') + 1
        else:
            at += answer.count(b'"stream_name":')

def create(stream, name, **config):
    import json
    return f"$JS.API.CONSUMER.CREATE.{stream}.{name}", json.dumps({"stream_name": stream, "config": {"name": name, **config}}).encode()

def watch(server, n):
    clients = [Client(server.port) for _ in range(4)]
    first = clients[0]
    first.check(first.request("$JS.API.STREAM.CREATE.KV_b", BUCKET))
    first.many(((f"$KV.b.other.{i}", b"v") for i in range(1000)))
    table = Table("watch", server, n)
    per, before = n // 4, server.rss()
    for k, client in enumerate(clients):
        client.send(b"".join(b"SUB w.%d %d\r\n" % (i, i + 10) for i in range(k * per, (k + 1) * per)))
        client.request("$JS.API.INFO")
    subscribed = server.rss()
    def make():
        for k, client in enumerate(clients):
            client.many(create("KV_b", f"w{i}", deliver_subject=f"w.{i}", deliver_policy="last_per_subject", ack_policy="none", max_deliver=1,
                               filter_subject=f"$KV.b.key.{i}", mem_storage=True, num_replicas=1, inactive_threshold=300_000_000_000) for i in range(k * per, (k + 1) * per))
    table.measure("create", n, make)
    table.row["B/sub"], table.row["B/watcher"] = (subscribed - before) / n, (server.rss() - subscribed) / n
    table.measure("put", 4000, lambda: first.many((f"$KV.b.other.{i % 1000}", b"v") for i in range(4000)))
    some = [k * per + i for k in range(4) for i in range(0, per, max(per // 500, 1))]
    other = Client(server.port)
    def matching():
        other.many((f"$KV.b.key.{i}", b"v") for i in some)
        for client in clients:
            for _ in range(len(some) // 4):
                client.next()
    table.measure("put+watch", len(some), matching)
    table.measure("info", 1000, lambda: first.many((f"$JS.API.CONSUMER.INFO.KV_b.w{i % n}", b"") for i in range(1000)))
    table.measure("names", n, lambda: pages(first, "KV_b", "NAMES", n))
    table.measure("stream info", 200, lambda: first.many(("$JS.API.STREAM.INFO.KV_b", b"") for _ in range(200)))
    table.measure("purge key", 400, lambda: first.many(("$JS.API.STREAM.PURGE.KV_b", b'{"filter":"$KV.b.other.%d"}' % i) for i in range(400)))
    def page():
        for i in range(20):
            first.many([create("KV_b", f"extra{i}", deliver_subject="extra", ack_policy="none", filter_subject="$KV.b.extra", mem_storage=True)])
            first.request("$JS.API.CONSUMER.NAMES.KV_b")
    table.measure("create+names", 20, page)
    table.measure("delete", n, lambda: first.many((f"$JS.API.CONSUMER.DELETE.KV_b.w{i}", b"") for i in range(per * 4)))
    table.show()

BUCKET = (b'{"name":"KV_b","subjects":["$KV.b.>"],"max_msgs_per_subject":1,"discard":"new","allow_direct":true,"allow_rollup_hdrs":true,'
          b'"deny_delete":true,"storage":"file","num_replicas":1}')

def fanout(server, n):
    first, clients = Client(server.port), [Client(server.port) for _ in range(4)]
    first.check(first.request("$JS.API.STREAM.CREATE.KV_b", BUCKET))
    table, per = Table("fanout", server, n), n // 4
    config = dict(deliver_policy="last_per_subject", ack_policy="none", max_deliver=1, filter_subject="$KV.b.>", mem_storage=True, num_replicas=1, inactive_threshold=1_000_000_000)
    def make():
        for k, client in enumerate(clients):
            client.send(b"".join(b"SUB w.%d %d\r\n" % (i, i + 10) for i in range(k * per, (k + 1) * per)))
            client.many(create("KV_b", f"w{i}", deliver_subject=f"w.{i}", **config) for i in range(k * per, (k + 1) * per))
    table.measure("create", n, make)
    puts = max(4, 20000 // n)
    def put():
        for _ in range(puts):
            first.send(b"PUB $KV.b.key 1\r\nv\r\n")
            for client in clients:
                for _ in range(per):
                    client.next()
    table.measure("put per delivery", puts * n, put)
    def burst():
        first.many((f"$KV.b.{i}", b"v") for i in range(200))
        for client in clients:
            for _ in range(200 * per):
                client.next()
    if n <= 1000:
        table.measure("200 puts at once", 200 * n, burst)
        first.check(first.request("$JS.API.STREAM.PURGE.KV_b"))
    def end():
        for client in clients:
            client.close()
        while b'"consumer_count":0' not in first.request("$JS.API.STREAM.INFO.KV_b"):
            time.sleep(0.2)
    table.measure("close", n, end)
    clients = [Client(server.port) for _ in range(1)]
    clients[0].send(b"SUB one 7\r\n")
    table.measure("create, one inbox", n, lambda: first.many(create("KV_b", f"w{i}", deliver_subject="one", **config) for i in range(n)))
    table.measure("delete", n, lambda: first.many((f"$JS.API.CONSUMER.DELETE.KV_b.w{i}", b"") for i in range(n)))
    table.show()

def shared(server, n):
    client, table = Client(server.port), Table("shared", server, n)
    for consumers in (10, 1000):
        name = f"S{consumers}"
        client.check(client.request(f"$JS.API.STREAM.CREATE.{name}", b'{"name":"%s","subjects":["%s.>"],"retention":"workqueue","storage":"file"}' % (name.encode(), name.encode())))
        client.many(create(name, f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject=f"{name}.{i}.*", max_ack_pending=-1) for i in range(consumers))
        table.measure(f"put/{consumers}", n, lambda: client.many((f"{name}.{i % consumers}.{i}", b"v") for i in range(n)))
        acks = []
        def pull():
            for start in range(0, n, WINDOW):
                part = range(start, min(start + WINDOW, n))
                client.send(b"".join(b"PUB $JS.API.CONSUMER.MSG.NEXT.%s.c%d %s.m 0\r\n\r\n" % (name.encode(), i % consumers, client.inbox.encode()) for i in part))
                acks.extend(client.next()[0] for _ in part)
        table.measure(f"pull/{consumers}", n, pull)
        table.measure(f"ack/{consumers}", n, lambda: client.many((a.decode(), b"+ACK") for a in acks))
    table.show()

def interest(server, n):
    client, table = Client(server.port), Table("interest", server, n)
    client.check(client.request("$JS.API.STREAM.CREATE.I", b'{"name":"I","subjects":["i.>"],"retention":"interest","storage":"file"}'))
    table.measure("create", n, lambda: client.many(create("I", f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject="i.>") for i in range(n)))
    puts, acks = 4, []
    table.measure("put", puts * n, lambda: client.many((f"i.{i}", b"v") for i in range(puts)))
    def pull():
        for start in range(0, n, 64):
            part = range(start, min(start + 64, n))
            client.send(b"".join(b'PUB $JS.API.CONSUMER.MSG.NEXT.I.c%d %s.m 11\r\n{"batch":%d}\r\n' % (i, client.inbox.encode(), puts) for i in part))
            acks.extend(client.next()[0] for _ in part for _ in range(puts))
    table.measure("pull", puts * n, pull)
    table.measure("ack", puts * n, lambda: client.many((a.decode(), b"+ACK") for a in acks))
    assert b'"messages":0,' in client.request("$JS.API.STREAM.INFO.I")
    acks.clear()
    client.many((f"i.{i}", b"v") for i in range(puts))
    pull()
    table.measure("ack all but the first", (puts - 1) * n, lambda: client.many((a.decode(), b"+ACK") for k in range(1, puts) for a in acks[k::puts]))
    table.show()

def pulls(server, n):
    client, table = Client(server.port), Table("pulls", server, n)
    client.check(client.request("$JS.API.STREAM.CREATE.P", b'{"name":"P","subjects":["p.>"],"storage":"file"}'))
    client.many(create("P", f"c{i}", durable_name=f"c{i}", ack_policy="none", filter_subject=f"p.{i}") for i in range(n))
    before, body = server.rss(), b'{"batch":1,"expires":300000000000}'
    def wait():
        for start in range(0, n, 10000):
            client.send(b"".join(b"PUB $JS.API.CONSUMER.MSG.NEXT.P.c%d %s.m%d %d\r\n%s\r\n" % (i, client.inbox.encode(), i, len(body), body)
                                 for i in range(start, min(start + 10000, n))))
        client.request("$JS.API.INFO")
    table.measure("request", n, wait)
    table.row["B/request"] = (server.rss() - before) / n
    other = Client(server.port)
    def put():
        for start in range(0, n, WINDOW):
            other.many((f"p.{i}", b"v") for i in range(start, min(start + WINDOW, n)))
            for _ in range(start, min(start + WINDOW, n)):
                client.next()
    table.measure("put", n, put)
    table.show()

def waiting(server, n):
    with open(path := f"{server.folder}/server.conf") as f:
        base = f.read()
    def switch(jetstream):
        with open(path, "w") as f:
            f.write(f"{base}no_auth_user: a\naccounts {{ A {{ jetstream: {jetstream}, users: [{{ user: a, password: a }}] }} }}\n")
        server.reload()
    switch("enabled")
    client, other, table = Client(server.port), Client(server.port), Table("waiting", server, n)
    client.check(client.request("$JS.API.STREAM.CREATE.W", b'{"name":"W","subjects":["w.>"],"storage":"file"}'))
    client.many([create("W", "c", durable_name="c", ack_policy="none", max_waiting=2 * n + 1000)])
    other.send(b"SUB none.* 5\r\n")
    before = server.rss()
    def ask(count, seconds, beat=0):
        for start in range(0, count, 1000):
            some = []
            for i in range(start, min(start + 1000, count)):
                body = b'{"batch":1,"expires":%d%s}' % (int(seconds * 1e9), b',"idle_heartbeat":%d' % int(beat * 1e9) if beat else b"")
                some.append(b"PUB $JS.API.CONSUMER.MSG.NEXT.W.c %s.m%d %d\r\n%s\r\n" % (client.inbox.encode(), i, len(body), body))
            client.send(b"".join(some))
        other.request("$JS.API.INFO")
    table.measure("request", n, lambda: ask(n, 300))
    table.row["B/request"] = (server.rss() - before) / n
    table.measure("no wait", 200, lambda: [other.request("$JS.API.CONSUMER.MSG.NEXT.W.c", b'{"batch":1,"no_wait":true}') for _ in range(200)])
    table.measure("info", 50, lambda: other.many(("$JS.API.CONSUMER.INFO.W.c", b"") for _ in range(50)))
    def put():
        other.many((f"w.{i}", b"v") for i in range(n))
        for _ in range(n):
            client.next()
    table.measure("put", n, put)
    def expire():
        ask(n, 5)
        for _ in range(n):
            client.next()
    table.measure("expire", n, expire)
    ask(n, 300)
    client.request("$JS.API.CONSUMER.INFO.W.c")
    table.measure("switch off", n, lambda: switch("disabled"))
    for _ in range(n):
        client.next()
    switch("enabled")
    ask(n, 300)
    client.request("$JS.API.CONSUMER.INFO.W.c")
    table.measure("delete", n, lambda: other.check(other.request("$JS.API.CONSUMER.DELETE.W.c")))
    table.show()

def keys(server, n):
    client, other, table = Client(server.port), Client(server.port), Table("keys", server, n)
    client.check(client.request("$JS.API.STREAM.CREATE.KV_b", BUCKET))
    client.check(client.request("$JS.API.STREAM.CREATE.H", b'{"name":"H","subjects":["h.>"],"storage":"file","max_msgs_per_subject":5}'))
    before = server.rss()
    table.measure("put", n, lambda: client.many((f"$KV.b.{i % 100}.{i}", b"v") for i in range(n)))
    table.row["B/key"] = (server.rss() - before) / n
    table.measure("put, history", n, lambda: client.many((f"h.{i % 100}.{i}", b"v") for i in range(n)))
    for what, stream, prefix in (("", "KV_b", "$KV.b."), (" hist", "H", "h.")):
        for name, tail, count in (("literal", "7.7", 200), ("1% *", "7.*", 50), ("all >", ">", 10)):
            table.measure(f"{name}{what}", count, lambda: client.many(
                create(stream, f"w{i}", deliver_subject=f"nobody.{i}", deliver_policy="last_per_subject", ack_policy="none", filter_subject=prefix + tail, mem_storage=True)
                for i in range(count)))
            client.many((f"$JS.API.CONSUMER.DELETE.{stream}.w{i}", b"") for i in range(count))
    table.show()

def bounded(server, n):
    client, table = Client(server.port), Table("bounded", server, n)
    for name, retention, limit in (("limits", "limits", n), ("queue", "workqueue", 0)):
        client.check(client.request(f"$JS.API.STREAM.CREATE.{name}", b'{"name":"%s","subjects":["%s.>"],"retention":"%s","max_consumers":%d,"storage":"file"}' % (
            name.encode(), name.encode(), retention.encode(), limit or -1)))
        table.measure(name, n, lambda: client.many((create(name, f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject=f"{name}.{i}") for i in range(n)), 8000))  # the server drops requests beyond 10,000
    table.show()

def streams(server, n):
    if n > 10000:
        return
    client, table, before = Client(server.port), Table("streams", server, n), server.rss()
    table.measure("create", n, lambda: client.many((f"$JS.API.STREAM.CREATE.S{i}", b'{"name":"S%d","subjects":["s.%d.>"],"storage":"file"}' % (i, i)) for i in range(n)))
    table.row["B/stream"] = (server.rss() - before) / n
    table.measure("put", 4000, lambda: client.many((f"s.{i % n}.x", b"v") for i in range(4000)))
    table.measure("info", 1000, lambda: client.many((f"$JS.API.STREAM.INFO.S{i % n}", b"") for i in range(1000)))
    table.measure("names page", 20, lambda: [client.request("$JS.API.STREAM.NAMES") for _ in range(20)])
    table.measure("names of subject", 50, lambda: [client.request("$JS.API.STREAM.NAMES", b'{"subject":"s.7.x"}') for _ in range(50)])
    table.measure("names of all", 5, lambda: [client.request("$JS.API.STREAM.NAMES", b'{"subject":">"}') for _ in range(5)])
    table.measure("list page", 20, lambda: [client.request("$JS.API.STREAM.LIST") for _ in range(20)])
    table.measure("account", 20, lambda: [client.request("$JS.API.INFO") for _ in range(20)])
    server.stop()
    table.row["restart ms"] = server.start() * 1000
    client = Client(server.port)
    table.measure("delete", n, lambda: client.many((f"$JS.API.STREAM.DELETE.S{i}", b"") for i in range(n)))
    for verb, body in (("CREATE", '{"name":"S%d"}'), ("DELETE", "")):
        table.measure(f"{verb.lower()} at once", n, lambda: client.many(((f"$JS.API.STREAM.{verb}.S{i}", (body and body % i).encode()) for i in range(n)), 8000))
    table.show()

def fill(client, stream, n, **config):
    import json
    client.check(client.request(f"$JS.API.STREAM.CREATE.{stream}", json.dumps(dict(name=stream, subjects=[f"{stream}.>"], **config)).encode()))
    client.many(((f"{stream}.{i % 100}.{i}", b"v") for i in range(n)), 20000)

def purges(server, n):
    client, table = Client(server.port), Table("purges", server, n)
    for storage in ("file", "memory"):
        for what, body in (("pattern", b'{"filter":"P.*.*"}'), ("but 10", b'{"filter":"P.*.*","keep":10}'), ("below", b'{"seq":%d}' % n), ("all", b"")):
            fill(client, "P", n, storage=storage)
            table.measure(f"{what}, {storage}", n, lambda: client.check(client.request("$JS.API.STREAM.PURGE.P", body)))
            client.check(client.request("$JS.API.STREAM.DELETE.P"))
    table.show()

def pages_of_subjects(server, n):
    client, table = Client(server.port), Table("pages", server, n)
    fill(client, "P", n)
    def page(at):
        answer = client.request("$JS.API.STREAM.INFO.P", b'{"subjects_filter":">","offset":%d}' % at)
        client.check(answer)
        assert b'"subjects":{' in answer
    before = server.rss()
    table.measure("first page", 1, lambda: page(0))
    table.measure("last page", 1, lambda: page(n - 1))
    table.measure("10 pages", 10, lambda: [page(i * n // 10) for i in range(10)])
    table.row["B more"] = server.rss() - before
    fill(client, "Q", n)
    table.measure("50 at once", 50, lambda: client.many([("$JS.API.STREAM.INFO.Q", b'{"subjects_filter":">"}')] * 50))
    table.measure("50 counts of keys", 50, lambda: client.many([("$JS.API.HW.KEYS.Q", b'{"count_only":true}')] * 50))
    table.show()

def lists(server, n):
    import json
    client, table = Client(server.port), Table("lists", server, n)
    order = sorted(range(n), key=lambda i: -i)
    def ask(subject, **config):
        table.answer = client.request(subject, json.dumps(config).encode())
    table.measure("stream", n, lambda: ask("$JS.API.STREAM.CREATE.L", name="L", subjects=[f"l.{i}.x" for i in order], allow_direct=True))
    client.check(table.answer)
    config = dict(name="c", ack_policy="explicit", filter_subjects=[f"l.{i}.x" for i in order])
    table.measure("consumer", n, lambda: ask("$JS.API.CONSUMER.CREATE.L.c", stream_name="L", config=config))
    client.check(table.answer)
    table.measure("put", 1000, lambda: client.many((f"l.{i % n}.x", b"v") for i in range(1000)))
    table.measure("multi_last", n, lambda: ask("$JS.API.DIRECT.GET.L", multi_last=[f"m.{i}.*" for i in order]))
    table.measure("delete", n, lambda: (client.check(client.request("$JS.API.STREAM.DELETE.L")), server.until_idle()))
    table.measure("metadata", n, lambda: ask("$JS.API.STREAM.CREATE.M", name="M", metadata={f"{i:07}": "" for i in order}))
    table.show()

def durable(server, n):
    client = Client(server.port)
    client.check(client.request("$JS.API.STREAM.CREATE.D", b'{"name":"D","subjects":["d.>"],"max_msgs_per_subject":1,"storage":"file","num_replicas":1}'))
    table, before = Table("durable", server, n), server.rss()
    table.measure("create", n, lambda: client.many(create("D", f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject=f"d.{i}") for i in range(n)))
    table.row["B/consumer"] = (server.rss() - before) / n
    table.measure("put", 4000, lambda: client.many((f"d.other.{i % 1000}", b"v") for i in range(4000)))
    some = range(0, n, max(n // 1000, 1))
    client.many((f"d.{i}", b"v") for i in some)
    def take():
        for start in range(0, len(some), WINDOW):
            part = some[start:start + WINDOW]
            client.send(b"".join(b"PUB $JS.API.CONSUMER.MSG.NEXT.D.c%d %s.m 0\r\n\r\n" % (i, client.inbox.encode()) for i in part))
            acks = [client.next()[0] for _ in part]
            client.many((a.decode(), b"+ACK") for a in acks)
    table.measure("pull+ack", len(some), take)
    table.measure("info", 1000, lambda: client.many((f"$JS.API.CONSUMER.INFO.D.c{i % n}", b"") for i in range(1000)))
    table.measure("names", n, lambda: pages(client, "D", "NAMES", n))
    table.measure("list", n, lambda: pages(client, "D", "LIST", n))
    server.stop()
    table.row["restart ms"] = server.start() * 1000
    table.row["restart cpu"] = server.cpu_us() / n
    table.row["B after"] = (server.rss() - before) / n
    client = Client(server.port)
    table.measure("delete", n, lambda: client.many((f"$JS.API.CONSUMER.DELETE.D.c{i}", b"") for i in range(n)))
    table.show()

def queue(server, n):
    client = Client(server.port)
    client.check(client.request("$JS.API.STREAM.CREATE.Q", b'{"name":"Q","subjects":["q.>"],"retention":"workqueue","storage":"file","num_replicas":1}'))
    table, before = Table("queue", server, n), server.rss()
    table.measure("create", n, lambda: client.many(create("Q", f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject=f"q.{i}.*", ack_wait=3600_000_000_000) for i in range(n)))
    table.row["B/consumer"] = (server.rss() - before) / n
    table.measure("put", n, lambda: client.many((f"q.{i}.x", b"v") for i in range(n)))
    acks = []
    def pull():
        for start in range(0, n, WINDOW):
            part = range(start, min(start + WINDOW, n))
            client.send(b"".join(b"PUB $JS.API.CONSUMER.MSG.NEXT.Q.c%d %s.m 0\r\n\r\n" % (i, client.inbox.encode()) for i in part))
            acks.extend(client.next()[0] for _ in part)
    table.measure("pull", n, pull)
    table.row["B pending"] = (server.rss() - before) / n
    def ack():
        for start in range(0, n, WINDOW):
            part = acks[start:start + WINDOW]
            client.send(b"".join(b"PUB %s %s.a 4\r\n+ACK\r\n" % (a, client.inbox.encode()) for a in part))
            for _ in part:
                client.next()
    table.measure("ack", n, ack)
    table.measure("delete", n, lambda: client.many((f"$JS.API.CONSUMER.DELETE.Q.c{i}", b"") for i in range(n)))
    table.show()

def ask(client, subject, **body):
    import json
    answer = client.request(subject, json.dumps(body).encode() if body else b"")
    client.check(answer.partition(b'"sources":')[0])  # a source may show an error of its own
    return answer

def until_empty(client, stream):
    while b'"messages":0,' not in client.request(f"$JS.API.STREAM.INFO.{stream}"):
        time.sleep(0.05)

def removals(server, n):
    client, table = Client(server.port), Table("removals", server, n)
    for storage in ("file", "memory"):
        config = dict(name="P", subjects=["P.>"], storage=storage, allow_rollup_hdrs=True)
        def update(**more):
            ask(client, "$JS.API.STREAM.UPDATE.P", **config, **more)
        def roll_up():
            headers = b"NATS/1.0\r\nNats-Rollup: all\r\n\r\n"
            client.send(b"HPUB P.x %s.r %d %d\r\n%s\r\n" % (client.inbox.encode(), len(headers), len(headers), headers))
            client.check(client.next()[1])
        for what, run in (("max_msgs", lambda: update(max_msgs=10)), ("per subject", lambda: update(max_msgs_per_subject=1)), ("rollup", roll_up),
                          ("max_age", lambda: (update(max_age=100_000_000), until_empty(client, "P"))),
                          ("consumer", lambda: (ask(client, "$JS.API.CONSUMER.DELETE.P.c"), until_empty(client, "P"))), ("delete", lambda: None)):
            ask(client, "$JS.API.STREAM.CREATE.P", **config, retention="interest" if what == "consumer" else "limits")
            client.many([create("P", "c", durable_name="c", ack_policy="explicit")])
            client.many(((f"P.{i % 100}.{i // 200}", b"v") for i in range(n)), 20000)
            if what == "delete":
                table.measure(f"{what}, {storage}", n, lambda: (ask(client, "$JS.API.STREAM.DELETE.P"), server.until_idle()))
            else:
                table.measure(f"{what}, {storage}", n, run)
                ask(client, "$JS.API.STREAM.DELETE.P")
    table.show()

def snapshot(client, stream):
    ask(client, f"$JS.API.STREAM.SNAPSHOT.{stream}", deliver_subject=f"{client.inbox}.s")
    pieces = []
    while (piece := client.next())[1] and not piece[1].startswith(b"NATS/1.0"):
        if piece[0]:
            client.send(b"PUB %s 0\r\n\r\n" % piece[0])
        pieces.append(piece[1])
    return pieces

def restore(client, pieces, **config):
    answer = ask(client, f"$JS.API.STREAM.RESTORE.{config['name']}", config=config)
    subject = re.search(rb'"deliver_subject":"([^"]*)"', answer)[1].decode()
    for piece in (*pieces, b""):
        client.check(client.request(subject, piece))

def reads(server, n):
    client, table = Client(server.port), Table("reads", server, n)
    fill(client, "P", n, allow_direct=True, max_msgs_per_subject=5)
    def batch(body):
        client.send(b"PUB $JS.API.DIRECT.GET.P %s.r %d\r\n%s\r\n" % (client.inbox.encode(), len(body), body))
        while not client.next()[1].startswith(b"NATS/1.0 "):
            pass
    table.measure("batch", n, lambda: batch(b'{"seq":1,"batch":%d,"next_by_subj":"P.*.*"}' % n))
    table.measure("last of all", 1, lambda: batch(b'{"multi_last":["P.>"]}'))
    table.measure("last of few", 1, lambda: batch(b'{"multi_last":["P.*.7"]}'))
    table.measure("last by pattern", 1, lambda: client.request("$JS.API.DIRECT.GET.P", b'{"last_by_subj":"P.*.7"}'))
    for i, (what, pattern, policy) in enumerate((("watch all", "P.>", "last_per_subject"), ("watch some", "P.7.*", "last_per_subject"), ("consume some", "P.7.*", "all"))):
        table.measure(what, 1, lambda: client.many([create("P", f"w{i}", deliver_subject="nobody", deliver_policy=policy, ack_policy="none", filter_subject=pattern)]))
    table.measure("snapshot", n, lambda: snapshot(client, "P"))
    table.show()

def crowd(server, n):
    client, table = Client(server.port), Table("crowd", server, n)
    config = dict(name="C", subjects=["c.>"], storage="file")
    ask(client, "$JS.API.STREAM.CREATE.C", **config)
    table.measure("create", n, lambda: client.many(create("C", f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject="c.>") for i in range(n)))
    table.measure("put", n, lambda: client.many([("c.x", b"v")]))
    table.measure("names", 1, lambda: ask(client, "$JS.API.CONSUMER.NAMES.C"))
    table.measure("update", n, lambda: ask(client, "$JS.API.STREAM.UPDATE.C", description="other", **config))
    table.measure("purge", n, lambda: ask(client, "$JS.API.STREAM.PURGE.C"))
    for page in ("jsz", "jsz?consumers=1", "metrics", "healthz"):
        table.measure(page, n, lambda: server.page(page))
    table.measure("snapshot", n, lambda: snapshot(Client(server.port), "C"))
    table.measure("delete", n, lambda: (ask(client, "$JS.API.STREAM.DELETE.C"), server.until_idle()))
    table.show()

class Cluster(list):
    """Servers that are measured together."""
    def cpu_us(self):
        return sum(server.cpu_us() for server in self)
    def longest_turn_ms(self):
        return max(server.longest_turn_ms() for server in self)
    def until_idle(self):
        for server in self:
            server.until_idle()

def leader(server, n):
    with socket.socket() as a, socket.socket() as b, socket.socket() as c:
        ports = [s.bind(("127.0.0.1", 0)) or s.getsockname()[1] for s in (a, b, c)]
    routes, cluster = ", ".join(f'"nats://127.0.0.1:{port}"' for port in ports), Cluster()
    try:
        for i, port in enumerate(ports):
            os.mkdir(folder := f"{server.folder}/{i}")
            cluster.append(Server(server.binary, folder, f'server_name: s{i}\ncluster {{ name: c, listen: "127.0.0.1:{port}", routes: [{routes}] }}\n'))
        client, listener, table = Client(cluster[0].port), Client(cluster[0].port), Table("leader", cluster, n)
        ask(client, "$JS.API.STREAM.CREATE.R", name="R", subjects=["r.>"], num_replicas=3)
        client.many(create("R", f"c{i}", durable_name=f"c{i}", ack_policy="explicit", filter_subject=f"r.{i}") for i in range(n))
        def change(advisories):
            ask(client, "$JS.API.STREAM.LEADER.STEPDOWN.R")
            for _ in range(advisories):
                listener.next()
            time.sleep(1)
            ask(client, "$JS.API.CONSUMER.INFO.R.c0")
        time.sleep(1)
        cluster.until_idle()  # the creations bring a checkpoint
        table.measure("unheard", n, lambda: change(0))
        listener.send(b"SUB $JS.EVENT.ADVISORY.CONSUMER.LEADER_ELECTED.> 2\r\n")
        listener.request("$JS.API.INFO")
        table.measure("heard", n, lambda: change(n))
        table.measure("delete", n, lambda: (ask(client, "$JS.API.STREAM.DELETE.R"), cluster.until_idle()))
        ask(client, "$JS.API.STREAM.CREATE.S", name="S", subjects=[f"s.{i}.*" for i in range(n)], num_replicas=3)
        time.sleep(1)
        table.measure("subjects", n, lambda: (ask(client, "$JS.API.STREAM.LEADER.STEPDOWN.S"), time.sleep(2)))
        table.show()
    finally:
        for member in cluster:
            member.process.kill(); member.process.wait()

def subs(server, n):
    client, table = Client(server.port), Table("subs", server, n)
    def subscribe():
        client.send(b"".join(b"SUB s.%d.%s %d\r\n" % (i, b"*" if i % 2 else b"x", i + 10) for i in range(n)))
        client.request("$JS.API.INFO")
    table.measure("subscribe", n, subscribe)
    for page in ("subsz", "subsz?subs=1", f"subsz?subs=1&offset={n - 1}", "subsz?subs=1&test=s.1.x", "connz?subs=1", "connz?subs=detail", "varz", "metrics"):
        table.measure(page, n, lambda: server.page(page))
    table.measure("leave", n, lambda: (client.close(), server.until_idle()))
    for what, line in (("queue members", b"SUB s.%d q %d\r\n"), ("groups", b"SUB s q%d %d\r\n")):
        client = Client(server.port)
        table.measure(what, n, lambda: (client.send(b"".join(line % (i, i + 10) for i in range(n))), client.request("$JS.API.INFO")))
        table.measure(f"{what} leave", n, lambda: (client.close(), server.until_idle()))
    table.show()

def settle(client):
    client.send(b"PING\r\n")
    while not client.reader.readline().startswith(b"PONG"):
        pass

def wide(server, n):
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    table, publishers = Table("wide", server, n), [Client(server.port), Client(server.port)]  # on two workers
    def publish(publisher, subscribers):
        publisher.send(b"PUB wide 1\r\nv\r\n" * 100)
        for subscriber in subscribers:
            subscriber.reader.read(100 * n // len(subscribers) * len(b"MSG wide 100000 1\r\nv\r\n"))
    for what, count in (("one client", 1), ("a connection each", n))[:2 if n <= 10000 else 1]:
        subscribers = [Client(server.port, 4096) for _ in range(count)]
        for subscriber in subscribers:
            subscriber.send(b"".join(b"SUB wide %d\r\n" % (100000 + i) for i in range(n // count)))
            settle(subscriber)
        for i, publisher in enumerate(publishers):
            table.measure(f"{what}, publisher {i}", 100 * n, lambda: publish(publisher, subscribers))
        for subscriber in subscribers:
            subscriber.close()
    table.show()

def leaving(server, n):
    table = Table("leaving", server, n)
    for what, queue in (("", b""), (", queue", b" q")):
        clients = [Client(server.port) for _ in range(max(n // 500, 1))]
        lines = [b"".join(b"SUB s.%d.%d%s %d\r\n" % (k, i, queue, i + 10) for i in range(500)) for k in range(len(clients))]
        table.measure(f"subscribe{what}", n, lambda: ([client.send(text) for client, text in zip(clients, lines)], [settle(client) for client in clients]))
        table.measure(f"reload{what}", n, server.reload)
        table.measure(f"close{what}", n, lambda: (server.at_once(lambda: [client.close() for client in clients]), server.until_idle()))
    table.show()

def leaf(server, n):
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        address = "127.0.0.1:%d" % s.getsockname()[1]
    servers = []
    def start(name, leafnodes):
        os.mkdir(f"{server.folder}/{name}")
        servers.append(Server(server.binary, f"{server.folder}/{name}", f"leafnodes {{ {leafnodes} }}"))
    try:
        start("hub", f'listen: "{address}"')
        hub, table = Client(servers[0].port), Table("leaf", servers[0], n)
        hub.send(b"".join(b"SUB s.%d %d\r\n" % (i, i + 10) for i in range(n)))
        settle(hub)
        table.measure("connect", n, lambda: (start("leaf", f'remotes: [{{ url: "nats://{address}" }}]'), servers[1].until_idle()))
        table.server = servers[1]
        for page in ("leafz?subs=1", "connz?subs=1"):
            table.measure(page, n, lambda: servers[1].page(page))
        table.show()
    finally:
        for one in servers:
            one.process.kill(); one.process.wait()

def flood(server, n):
    client, table = Client(server.port), Table("flood", server, n)
    for storage in ("file", "memory"):
        ask(client, "$JS.API.STREAM.CREATE.F", name="F", subjects=["f.>"], storage=storage)
        messages = b"".join(b"PUB f.%d 1\r\nv\r\n" % i for i in range(n))
        table.measure(storage, n, lambda: (client.send(messages), client.many([("f.end", b"v")]), server.until_idle()))
        table.measure(f"mirror, {storage}", n, lambda: (ask(client, "$JS.API.STREAM.CREATE.M", name="M", mirror=dict(name="F"), storage=storage), server.until_idle()))
        ask(client, "$JS.API.STREAM.DELETE.M")
        ask(client, "$JS.API.STREAM.DELETE.F")
    table.show()

def configs(server, n):
    client, table = Client(server.port), Table("configs", server, n)
    def measure(what, subject, **body):
        rest = (lambda: None) if "sources" in body else server.until_idle  # sources ask for their origins for ever
        table.measure(what, n, lambda: (ask(client, f"$JS.API.{subject}", **body), rest()))
    ask(client, "$JS.API.STREAM.CREATE.W", name="W", subjects=["w.>"])
    measure("consumer", "CONSUMER.CREATE.W.c", stream_name="W", config=dict(name="c", durable_name="c", filter_subjects=[f"w.{i}.*" for i in range(n)]))
    measure("delete it", "CONSUMER.DELETE.W.c")
    ask(client, "$JS.API.STREAM.CREATE.Q", name="Q", subjects=["q.>"], retention="workqueue")
    for name, pattern in (("a", "q.%d.*.a"), ("b", "q.*.%d.b")):
        measure(f"work queue's {name}", f"CONSUMER.CREATE.Q.{name}", stream_name="Q", config=dict(durable_name=name, ack_policy="explicit", filter_subjects=[pattern % i for i in range(n // 10)]))
    ask(client, "$JS.API.STREAM.DELETE.Q")
    for what, tail in (("subjects", "x"), ("wildcards", "*")):
        measure(what, "STREAM.CREATE.S", name="S", subjects=[f"s.{i}.{tail}" for i in range(n)])
        measure(f"other {what}", "STREAM.UPDATE.S", name="S", subjects=[f"t.{i}.{tail}" for i in range(n)])
        measure(f"overlapping {what}", "STREAM.UPDATE.S", name="S", subjects=[f"t.*.{i}" if i else "t.*.x" for i in range(n)])
        measure(f"list {what}", "STREAM.LIST")
        pieces = snapshot(client, "S")
        measure(f"delete {what}", "STREAM.DELETE.S")
        table.measure(f"restore {what}", n, lambda: restore(client, pieces, name="S", subjects=[f"s.{i}.{tail}" for i in range(n)]))
        ask(client, "$JS.API.STREAM.DELETE.S")
        server.until_idle()
    measure("sources", "STREAM.CREATE.S", name="S", sources=[dict(name=f"a{i}") for i in range(n // 2)])
    measure("other sources", "STREAM.UPDATE.S", name="S", sources=[dict(name=f"b{i}") for i in range(n // 2)])
    measure("delete sources", "STREAM.DELETE.S")
    table.show()

def imports(server, n):
    if n > 10000:
        return
    client, table = Client(server.port), Table("imports", server, n)
    with open(path := f"{server.folder}/server.conf") as f:
        base = f.read()
    def reload(kind, prefix):
        exports = ", ".join(f'{{ {kind}: "{prefix}.{i}.*" }}' for i in range(n))
        wanted = ", ".join(f'{{ {kind}: {{ account: E, subject: "{prefix}.{i}.x" }} }}' for i in range(n))
        with open(path, "w") as f:
            f.write(f"{base}no_auth_user: i\naccounts {{ E {{ exports: [{exports}] }}\nI {{ users: [{{ user: i, password: i }}], imports: [{wanted}] }} }}\n")
        before = re.search(rb'"config_load_time": *"[^"]*"', server.page("varz"))[0]
        server.reload()
        assert before not in server.page("varz")
    for kind in ("service", "stream"):
        table.measure(f"{kind}s", n, lambda: reload(kind, "a"))
        table.measure(f"the same {kind}s", n, lambda: reload(kind, "a"))
    client = Client(server.port)
    table.measure("subscribe", n, lambda: (client.send(b"".join(b"SUB b.%d.x %d\r\n" % (i, i + 10) for i in range(n))), settle(client)))
    table.measure("other streams", n, lambda: reload("stream", "b"))
    table.show()

def mqtt_packet(kind, body):
    size, head = len(body), bytes([kind])
    while size > 127:
        head, size = head + bytes([size & 127 | 128]), size >> 7
    return head + bytes([size]) + body

def mqtt(server, n):
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        port = s.getsockname()[1]
    os.mkdir(folder := f"{server.folder}/mqtt")
    broker = Server(server.binary, folder, f'server_name: m\nmqtt {{ listen: "127.0.0.1:{port}" }}\n')
    table, topics = Table("mqtt", broker, n), [b"\0\7t/%05x" % i for i in range(n)]
    def exchange(kind, body, answer):
        table.socket.sendall(mqtt_packet(kind, body))
        assert len(table.reader.read(len(answer))) == len(answer)
        broker.until_idle()
    def connect():
        table.socket = socket.create_connection(("127.0.0.1", port), 60)
        table.reader = table.socket.makefile("rb")
        exchange(0x10, b"\0\4MQTT\4\0\0\0\0\1c", mqtt_packet(0x20, bytes(2)))
    try:
        broker.until_idle()
        connect()
        table.measure("subscribe", n, lambda: exchange(0x82, b"\0\1" + b"\0".join(topics) + b"\0", mqtt_packet(0x90, bytes(2 + n))))
        table.measure("reload", n, broker.reload)
        table.measure("leave", n, lambda: (table.reader.close(), table.socket.close(), broker.until_idle()))
        table.measure("return", n, connect)
        table.measure("unsubscribe", n, lambda: exchange(0xa2, b"\0\2" + b"".join(topics), mqtt_packet(0xb0, bytes(2))))
        table.show()
    finally:
        broker.process.kill(); broker.process.wait()

def costly(server, n):
    client, table = Client(server.port), Table("costly", server, n)
    def burst(request, answers):
        server.at_once(lambda: client.send(request * 500))  # what the socket takes
        client.send(request * 2500)
        for _ in range(answers):
            client.next()
        server.until_idle()
    def increment(by):
        headers = b"NATS/1.0\r\nNats-Incr: %s\r\n\r\n" % by
        return b"HPUB n %d %d\r\n%s\r\n" % (len(headers), len(headers), headers)
    ask(client, "$JS.API.STREAM.CREATE.N", name="N", subjects=["n"], allow_msg_counter=True, max_msgs=10, storage="memory")
    client.send(increment(b"1" * min(n, 60000)))
    for i, client in enumerate((client, Client(server.port))):  # on two workers
        table.measure(f"increments, publisher {i}", 3000, lambda: burst(increment(b"1"), 0))
    ask(client, "$JS.API.STREAM.CREATE.G", name="G")
    for policy in ("overflow", "pinned_client"):
        request = create("G", policy, ack_policy="explicit", priority_policy=policy, priority_groups=[f"g{i}" for i in range(n)])
        table.measure(f"{policy}, create", n, lambda: client.many([request]))
        for what, group in (("known", n - 1), ("unknown", n)):
            body = b'{"no_wait":true,"group":"g%d"}' % group
            pull = b"PUB $JS.API.CONSUMER.MSG.NEXT.G.%s %s.r %d\r\n%s\r\n" % (policy.encode(), client.inbox.encode(), len(body), body)
            table.measure(f"{policy}, {what}", 3000, lambda: burst(pull, 3000))
    table.show()

def leave_unacked(client, n):
    """Returns the subject that acknowledges the last of n messages."""
    fill(client, "U", n)
    client.many([create("U", "c", durable_name="c", ack_policy="all", max_ack_pending=-1, ack_wait=3600_000_000_000)])
    client.send(b"PUB $JS.API.CONSUMER.MSG.NEXT.U.c %s.m %d\r\n%d\r\n" % (client.inbox.encode(), len(str(n)), n))
    return [client.next()[0] for _ in range(n)][-1].decode()

def large(server, n):
    client, table = Client(server.port), Table("large", server, n)
    last = leave_unacked(client, n)
    table.measure("ack for all", n, lambda: client.request(last, b"+ACK"))
    ask(client, "$JS.API.STREAM.CREATE.D", name="D", subjects=["d.*"], max_msgs_per_subject=1, allow_direct=True)
    client.many((("d.again" if i else "d.first", b"v") for i in range(n)), 20000)
    table.measure("deleted_details", n, lambda: ask(client, "$JS.API.STREAM.INFO.D", deleted_details=True))
    ask(client, "$JS.API.STREAM.MSG.DELETE.U", seq=n - 1, no_erase=True)
    table.measure("one deleted", n, lambda: ask(client, "$JS.API.STREAM.INFO.U", deleted_details=True))
    table.measure("8 MB", 1, lambda: client.check(client.request("d.large", bytes(8_000_000))))
    table.measure("its direct get", 1, lambda: client.request("$JS.API.DIRECT.GET.D.d.large"))
    table.measure("its MSG.GET", 1, lambda: ask(client, "$JS.API.STREAM.MSG.GET.D", last_by_subj="d.large"))
    table.measure("8 MB, core", 1, lambda: client.request(f"{client.inbox}.large", bytes(8_000_000)))
    for _ in range(n // 100):
        settle(other := Client(server.port, 4096))
        other.close()
    for page in ("connz?state=closed&limit=10000", "connz?state=closed&limit=10000&subs=1"):
        table.measure(page, 1, lambda: server.page(page))
    table.show()

def checkpoints(server, n):
    table, path = Table("checkpoints", server, n), pathlib.Path(server.folder, "server.conf")
    usual = path.read_text()
    def restart(conf):
        server.stop()
        path.write_text(conf)
        server.start()
        server.until_idle()
        return Client(server.port)
    def consumers(client):
        fill(client, "U", 1)
        client.many(create("U", f"c{i}", durable_name=f"c{i}", ack_policy="explicit") for i in range(n))
    def streams(client):
        fill(client, "U", 1)
        client.many((f"$JS.API.STREAM.CREATE.S{i}", b'{"name":"S%d"}' % i) for i in range(min(n, 10000)))
    client = Client(server.port)
    ask(client, "$JS.API.STREAM.CREATE.B", name="B", subjects=["ballast"])
    for what, make in (("unacked", lambda client: leave_unacked(client, n)), ("consumers", consumers), ("streams", streams)):
        make(client)
        client = restart(usual.replace("jetstream {", "jetstream { checkpoint_bytes: 1MB,"))
        table.measure(what, n, lambda: (client.many([("ballast", bytes(4096))] * 400, 16), server.until_idle()))
        client = restart(usual)
        ask(client, "$JS.API.STREAM.DELETE.U")
    table.show()

def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--start", type=int, default=100)
    parser.add_argument("--max", type=int, default=100000)
    parser.add_argument("--only", default="")
    args = parser.parse_args()
    for run in (watch, fanout, durable, queue, shared, interest, pulls, waiting, keys, bounded, streams, purges, pages_of_subjects, lists,
                removals, reads, crowd, leader, subs, wide, leaving, leaf, flood, configs, imports, mqtt, costly, large, checkpoints):
        if args.only and run.__name__.split("_")[0] not in args.only.split(","):
            continue
        n = args.start
        while n <= args.max:
            folder = tempfile.mkdtemp(prefix="growth-")
            server = Server(args.binary, folder)
            try:
                run(server, n)
            finally:
                server.process.kill(); server.process.wait()
                shutil.rmtree(folder, ignore_errors=True)
            n *= 10

if __name__ == "__main__":
    main()
