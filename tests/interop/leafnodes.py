#!/usr/bin/env python3
"""Leafnodes between pairs of servers: ours and the genuine one in both roles, and ours with itself.

  leafnodes.py --ours PATH [--genuine PATH] [--pairs ours:genuine,...] [WORD ...]     a pair is HUB:LEAF"""
import argparse, asyncio, contextlib, itertools, json, os, signal, sys, time, urllib.request

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from lib import runner
from lib.certs import Certs
from lib.identity import Key, answer, body
from lib.line import Line
from lib.patient import nats
from nats.errors import NoRespondersError
from nats.js.api import ExternalStream, StreamSource
from lib.server import HANG_S, Server, free_port

TESTS = []
DOMAINS = {"hub": "domain: hub\n", "leaf": "domain: leaf\n"}
LONG_FORMS = "feature_flags { js_ack_fc_v2: true, js_api_reply_v2: true }\n"


def test(hub="", leaf="", block="", user="", remote="", domains=False):
    """Configuration of both sides; block: within the hub's leafnodes; user: "name:password@"; remote: within the leaf's remote."""
    def add(function):
        TESTS.append((function.__name__.replace("_", " "), function, dict(hub=hub, leaf=leaf, block=block, user=user, remote=remote, domains=domains)))
        return function
    return add


async def until(ask, what):
    end = time.monotonic() + HANG_S
    while True:
        value = ask()
        if asyncio.iscoroutine(value):
            value = await value
        if value:
            return value
        assert time.monotonic() < end, f"not in time: {what() if callable(what) else what}"
        await asyncio.sleep(0.02)


class Node(Server):
    def __init__(self, binary, name, block, conf, domains):
        super().__init__(binary, f"server_name: {name}\nleafnodes {{\n{block}\n}}\n{conf}", monitor=True, jetstream=DOMAINS[name] if domains else False)

    def page(self, path):
        with urllib.request.urlopen(self.monitor + path, timeout=HANG_S) as answer:
            return json.load(answer)

    def linked(self):
        return self.page("/leafz")["leafnodes"]

    def reload(self, old, new):
        assert old in self.conf
        self.conf = self.conf.replace(old, new)
        path = f"{self.dir}/server.conf"
        with open(path) as file:
            text = file.read()
        with open(path, "w") as file:
            file.write(text.replace(old, new))
        self.process.send_signal(signal.SIGHUP)


class Pair:
    def __init__(self, binaries, ours, setting):
        self.ours = ours
        self.port, self.clients, self.more = free_port(), [], []
        self.binaries = binaries
        self.hub = Node(binaries[0], "hub", f'listen: "127.0.0.1:{self.port}"\n{setting["block"]}', setting["hub"], setting["domains"])
        self.leaf = Node(binaries[1], "leaf", self.remotes(setting["user"], setting["remote"]), setting["leaf"], setting["domains"])
        self.hub.start()
        self.leaf.start()

    def remotes(self, user="", remote=""):
        more = f", {remote}" if remote else ""
        return f'reconnect: "1s"\nremotes: [ {{ url: "nats-leaf://{user}127.0.0.1:{self.port}"{more} }} ]'

    async def client(self, node, **options):
        client = await nats.connect(node.url, allow_reconnect=False, **options)
        self.clients.append(client)
        return client

    async def both(self, **options):
        await until(lambda: self.hub.linked() == 1 and self.leaf.linked() == 1, "linked")
        return await self.client(self.hub, **options), await self.client(self.leaf, **options)

    async def settle(self, reach):
        """Interest has crossed: a subscription made on one side after those of a test is known on the other."""
        for here in reach:
            there = [c for c in reach if c is not here] or reach
            subject = here.new_inbox()
            probe = await here.subscribe(subject)
            await here.flush()
            for other in there:
                async def answered():
                    await other.publish(subject, b"")
                    try:
                        return await probe.next_msg(0.1)
                    except nats.errors.TimeoutError:
                        return None
                await until(answered, "interest crosses")
            await probe.unsubscribe()
            await here.flush()

    async def close(self):
        for client in self.clients:
            try:
                await client.close()
            except Exception:  # its server is gone
                pass
        for node in (*self.more, self.leaf, self.hub):
            node.close()


async def drained(subscription):
    subjects = []
    while subscription.pending_msgs:
        subjects.append((await subscription.next_msg()).subject)
    return subjects


@test()
async def messages_with_headers_and_replies_cross_once(pair):
    a, b = await pair.both()
    at_hub, at_leaf = await a.subscribe("x.>"), await b.subscribe("y.*")
    await pair.settle([a, b])
    await b.publish("x.1", b"one", headers={"A": "b"})
    await a.publish("y.1", b"two", reply="answer.here")
    message = await at_hub.next_msg()
    assert (message.data, message.headers) == (b"one", {"A": "b"})
    message = await at_leaf.next_msg()
    assert (message.data, message.reply) == (b"two", "answer.here")
    large = os.urandom(500_000)
    await b.publish("x.large", large)
    assert (await at_hub.next_msg()).data == large
    await a.publish("y.large", large)
    assert (await at_leaf.next_msg()).data == large
    second = await a.subscribe("x.*")
    await pair.settle([a, b])
    await b.publish("x.2", b"")
    await b.publish("x.last", b"")
    assert [(await at_hub.next_msg()).subject for _ in range(2)] == ["x.2", "x.last"]
    assert [(await second.next_msg()).subject for _ in range(2)] == ["x.2", "x.last"]
    shown = pair.hub.page("/leafz?subs=1")["leafs"][0]
    assert (shown["name"], shown["account"], shown["is_spoke"]) == ("leaf", "$G", False) and "y.*" in shown["subscriptions_list"]
    assert len(shown["subscriptions_list"]) == shown["subscriptions"]
    assert pair.leaf.page("/leafz")["leafs"][0]["is_spoke"] and pair.hub.page("/varz")["leafnodes"] == 1


@test()
async def requests_are_answered_and_lost_interest_is_no_responder(pair):
    a, b = await pair.both()

    async def answer(message):
        await message.respond(b"re:" + message.data)
    far = await a.subscribe("at.hub", cb=answer)
    await b.subscribe("at.leaf", cb=answer)
    await pair.settle([a, b])
    for i in range(20):
        assert (await b.request("at.hub", b"%d" % i)).data == b"re:%d" % i
        assert (await a.request("at.leaf", b"%d" % i)).data == b"re:%d" % i
    await far.unsubscribe()
    await a.flush()

    async def is_alone():
        try:
            await b.request("at.hub", b"", timeout=0.3)
        except NoRespondersError:
            return True
        except nats.errors.TimeoutError:
            return False
    await until(is_alone, "no responders")


@test()
async def queue_groups_prefer_their_own_side(pair):
    a, b = await pair.both()
    count = {"hub": 0, "leaf": 0}

    def counter(side):
        async def add(message):
            count[side] += 1
        return add
    at_hub = await a.subscribe("q", "g", cb=counter("hub"))
    for _ in range(3):
        await b.subscribe("q", "g", cb=counter("leaf"))
    await pair.settle([a, b])
    for wanted, publisher in ((dict(hub=50, leaf=0), a), (dict(hub=50, leaf=50), b)):
        for _ in range(50):
            await publisher.publish("q", b"")
        await until(lambda: sum(count.values()) >= sum(wanted.values()), "all came")
        assert count == wanted, count
    await at_hub.unsubscribe()
    await pair.settle([a, b])
    for _ in range(50):
        await a.publish("q", b"")
    await until(lambda: count == dict(hub=50, leaf=100), "the other side has them")


@test(domains=True)
async def jetstream_is_reached_by_its_domain(pair):
    a, b = await pair.both()
    at_hub, at_leaf = a.jetstream(), b.jetstream()
    await at_hub.add_stream(name="H", subjects=["h.>"])
    await at_leaf.add_stream(name="L", subjects=["l.>"])
    for i in range(10):
        await at_hub.publish(f"h.{i}", b"", headers={"N": str(i)})
        await at_leaf.publish(f"l.{i}", b"")
    for js, stream in ((a.jetstream(domain="leaf"), "L"), (b.jetstream(domain="hub"), "H")):
        assert (await js.stream_info(stream)).state.messages == 10
        pull = await js.pull_subscribe(f"{stream.lower()}.>", durable="D")
        messages = await pull.fetch(10)
        assert [m.subject for m in messages] == [f"{stream.lower()}.{i}" for i in range(10)]
        for message in messages:
            await message.ack_sync()
        info = await js.consumer_info(stream, "D")
        assert (info.num_ack_pending, info.ack_floor.consumer_seq) == (0, 10)
        push = await js.subscribe(f"{stream.lower()}.>", stream=stream, durable="P")
        for i in range(10):
            message = await push.next_msg()
            assert message.subject == f"{stream.lower()}.{i}"
            await message.ack()
    await at_leaf.add_stream(name="SOURCED", sources=[StreamSource(name="H", external=ExternalStream(api="$JS.hub.API"))])
    await at_hub.add_stream(name="MIRROR", mirror=StreamSource(name="L", external=ExternalStream(api="$JS.leaf.API")))

    async def has(js, stream, count):
        return (await js.stream_info(stream)).state.messages == count
    await until(lambda: has(at_leaf, "SOURCED", 10), "source")
    await until(lambda: has(at_hub, "MIRROR", 10), "mirror")
    await at_hub.publish("h.late", b"late", headers={"A": "B"})
    await until(lambda: has(at_leaf, "SOURCED", 11), "what came late")
    late = await at_leaf.get_msg("SOURCED", 11)
    assert (late.subject, late.data, late.headers["A"]) == ("h.late", b"late", "B")
    assert (await at_hub.publish("l.from.afar", b"")).stream == "L"


@test(hub=LONG_FORMS, leaf=LONG_FORMS, domains=True)
async def jetstream_is_reached_with_acks_that_name_the_domain(pair):
    await jetstream_is_reached_by_its_domain(pair)


@test(domains=True)
async def a_source_goes_on_when_the_hub_is_back(pair):
    a, b = await pair.both()
    await a.jetstream().add_stream(name="H", subjects=["h"])
    js = b.jetstream()
    await js.add_stream(name="S", sources=[StreamSource(name="H", external=ExternalStream(api="$JS.hub.API"))])

    async def has(count):
        return (await js.stream_info("S")).state.messages == count
    for _ in range(5):
        await a.jetstream().publish("h", b"")
    await until(lambda: has(5), "before")
    await a.close()
    pair.hub.stop()
    pair.hub.start()
    await until(lambda: pair.hub.linked() == 1, "linked again")
    a = await pair.client(pair.hub)
    for _ in range(5):
        await a.jetstream().publish("h", b"")
    await until(lambda: has(10), "after")


@test()
async def either_side_may_come_back(pair):
    _, b = await pair.both()
    subscription = await b.subscribe("y")
    await b.flush()
    pair.hub.stop()
    await until(lambda: pair.leaf.linked() == 0, "left")
    pair.hub.start()
    await until(lambda: pair.hub.linked() == 1, "linked again")
    a = await pair.client(pair.hub)
    await pair.settle([b, a])
    await a.publish("y", b"")
    await subscription.next_msg()
    pair.leaf.process.kill()
    await until(lambda: pair.hub.linked() == 0, "gone")


ACCOUNTS = "accounts { A { users [{user: a, password: a}] }, B { users [{user: b, password: b}] } }\n"


@test(hub=ACCOUNTS, leaf=ACCOUNTS, block="authorization { users [{user: la, password: la, account: A}, {user: lb, password: lb, account: B}] }", user="lb:lb@", remote="account: A")
async def a_remote_joins_two_accounts(pair):
    await until(lambda: pair.hub.linked() == 1 and pair.leaf.linked() == 1, "linked")
    assert pair.hub.page("/leafz")["leafs"][0]["account"] == "B" and pair.leaf.page("/leafz")["leafs"][0]["account"] == "A"
    b, wrong = await pair.client(pair.hub, user="b", password="b"), await pair.client(pair.hub, user="a", password="a")
    a = await pair.client(pair.leaf, user="a", password="a")
    here, there = await b.subscribe("t"), await wrong.subscribe("t")
    await wrong.flush()
    await pair.settle([b, a])
    await a.publish("t", b"")
    await here.next_msg()
    await wrong.flush()
    assert there.pending_msgs == 0 and pair.hub.page("/leafz?acc=A")["leafnodes"] == 0
    figures = [one for one in pair.hub.page("/accstatz?unused=1")["account_statz"] if one["acc"] == "B"]
    assert figures[0]["leafnodes"] == 1


@test(block="authorization { user: u, password: p }", user="u:wrong@")
async def a_wrong_password_is_refused(pair):
    await until(lambda: "Authorization Violation" in pair.leaf.log_text(), "refused")
    assert pair.hub.linked() == 0


@test(hub='accounts { A { users [{user: a, password: a}, {user: l, password: l, permissions: {publish: ["up.>", "_INBOX.>"], subscribe: {allow: ["down.>", "_INBOX.>"], deny: down.secret}}}] } }\n', user="l:l@", remote="deny_exports: [up.own]")
async def permissions_of_the_hubs_user_and_denials_of_the_remote_hold(pair):
    await until(lambda: pair.hub.linked() == 1, "linked")
    a, b = await pair.client(pair.hub, user="a", password="a"), await pair.client(pair.leaf)
    everything, down, other = await a.subscribe(">"), await b.subscribe("down.>"), await b.subscribe("other")
    await pair.settle([a, b])
    await drained(everything)
    sent, came = ("up.1", "up.own", "nope", "up.last"), []
    for subject in sent:
        await b.publish(subject, b"")
    while came[-1:] != ["up.last"]:
        subject = (await everything.next_msg()).subject
        came += [subject] * (subject in sent)  # servers and clients say more than that
    assert came == ["up.1", "up.last"], came
    for subject in ("down.1", "down.secret", "other", "down.last"):
        await a.publish(subject, b"")
    assert [(await down.next_msg()).subject for _ in range(2)] == ["down.1", "down.last"]
    assert other.pending_msgs == 0 and pair.hub.linked() == 1


@test(hub='accounts { A { users [{user: a, password: a}, {user: l, password: l, permissions: {subscribe: "help", allow_responses: true}}] } }\n', user="l:l@")
async def allow_responses_lets_a_leafnode_answer_once(pair):
    if pair.hub.binary != pair.ours:  # the genuine hub tells the leafnode of no reply subject
        return
    await until(lambda: pair.hub.linked() == 1, "linked")
    a, b = await pair.client(pair.hub, user="a", password="a"), await pair.client(pair.leaf)
    asker, numbers = await pair.client(pair.hub, user="a", password="a"), itertools.count()
    requests, answers = await b.subscribe("help"), await a.subscribe("answer.*")
    await a.flush()

    async def ask():
        await asker.publish("help", b"", reply=f"answer.{next(numbers)}")
        with contextlib.suppress(nats.errors.TimeoutError):
            return (await requests.next_msg(0.1)).reply

    for _ in range(2):
        reply = await until(ask, "a request crosses")
        for subject, data in (("answer.unasked", b"no"), (reply, b"first"), (reply, b"second")):
            await b.publish(subject, data)
        answer = await answers.next_msg()
        assert (answer.subject, answer.data) == (reply, b"first")


TRACED = """accounts { A { users: [{user: a, password: a}, {user: l, password: l, permissions: {
  publish: ["up.>", "trace.>", "_INBOX.>"], subscribe: {allow: ["down.>", "trace.>", "_INBOX.>"], deny: down.secret}}}] } }
"""


async def traces(subscription, count):
    """By the server that sent each: (hops, [(type, kind, hop, error) of each event])."""
    events = {}
    for _ in range(count):
        told = json.loads((await subscription.next_msg(5)).data)
        events[told["server"]["name"]] = told.get("hops"), [tuple(event.get(k) for k in ("type", "kind", "hop", "error")) for event in told["events"]]
    return events


@test(hub=TRACED, user="l:l@")
async def a_trace_crosses_or_says_why_not(pair):
    await until(lambda: pair.hub.linked() == 1, "linked")
    a, b = await pair.client(pair.hub, user="a", password="a"), await pair.client(pair.leaf)
    told, up, everything = await a.subscribe("trace.x"), await a.subscribe("up.*"), await b.subscribe(">")
    await pair.settle([a, b])
    for only in ({}, {"Nats-Trace-Only": "true"}):
        headers = {"Nats-Trace-Dest": "trace.x", **only}
        await a.publish("down.x", b"", headers=headers)
        assert await traces(told, 2) == {"hub": (1, [("in", 0, None, None), ("eg", 4, "1", None)]), "leaf": (None, [("in", 4, None, None), ("eg", 0, None, None)])}
        await b.publish("up.x", b"", headers=headers)
        assert await traces(told, 2) == {"leaf": (1, [("in", 0, None, None), ("eg", 0, None, None), ("eg", 4, "1", None)]), "hub": (None, [("in", 4, None, None), ("eg", 0, None, None)])}
        for subject, why in (("down.secret", "subscription denies"), ("other", "publish denied for")):
            await a.publish(subject, b"", headers=headers)
            assert await traces(told, 1) == {"hub": (1, [("in", 0, None, None), ("eg", 4, "1", f"Not delivered because {why} this subject")])}
    await pair.settle([a, b])
    came = [subject for subject in await drained(everything) if subject.startswith(("down", "up", "other"))]
    assert came == ["down.x", "up.x"], came  # but once: nobody gets what is only traced
    assert len(await drained(up)) == 1


@test(hub='accounts { A { users: [{user: a, password: a}, {user: l, password: l, permissions: {subscribe: {deny: "q.secret workers"}}}] } }\n', user="l:l@")
async def what_is_denied_to_a_queue_group_is_denied_there_too(pair):
    await until(lambda: pair.hub.linked() == 1, "linked")
    a, b = await pair.client(pair.hub, user="a", password="a"), await pair.client(pair.leaf)
    workers, others = await b.subscribe("q.*", "workers"), await b.subscribe("q.*", "others")
    await pair.settle([a, b])
    for subject in ("q.secret", "q.open"):
        await a.publish(subject, b"")
    await pair.settle([a, b])
    assert await drained(workers) == ["q.open"] and await drained(others) == ["q.secret", "q.open"]


@test()
async def leafs_reach_each_other_through_the_hub(pair):
    second = Node(pair.binaries[1], "leaf", pair.remotes(), "", False)
    second.conf = second.conf.replace("server_name: leaf", "server_name: leaf2")
    pair.more.append(second.start())
    await until(lambda: pair.hub.linked() == 2, "two")
    b, c = await pair.client(pair.leaf), await pair.client(second)
    plain, count = await b.subscribe("z"), []

    async def add(message):
        count.append(message)
    await c.subscribe("w", "g", cb=add)
    await pair.settle([b, c])
    await c.publish("z", b"")
    await plain.next_msg()
    await b.publish("w", b"")
    await until(lambda: len(count) == 1, "a group two hops away")
    await pair.settle([b, c])
    assert plain.pending_msgs == 0 and len(count) == 1


@test()
async def connz_lists_leafnodes(pair):
    a, b = await pair.both()
    for node in (pair.hub, pair.leaf):
        for query in ("", "?acc=$G&subs=1"):
            rows = node.page("/connz" + query)["connections"]
            assert sorted(row["kind"] for row in rows) == ["Client", "Leafnode"], rows
    await a.subscribe("wanted.x")
    await pair.settle([a, b])
    rows = pair.leaf.page("/connz?acc=$G&subs=1&filter_subject=wanted.x")["connections"]
    assert ["wanted.x" in row["subscriptions_list"] for row in rows if row["kind"] == "Leafnode"] == [True], rows
    pair.leaf.stop()
    closed = await until(lambda: pair.hub.page("/connz?state=closed")["connections"], "closed")
    assert [(row["kind"], row["name"], bool(row["reason"]), "stop" in row) for row in closed] == [("Leafnode", "leaf", True, True)], closed


IMPORTING = """accounts {
  A { users: [{user: a, password: a}], exports: [{stream: ">"}] }
  B { imports: [{stream: {account: A, subject: ">"}}] }
}
"""


@test(leaf=IMPORTING, remote="account: B")
async def an_imported_stream_reaches_a_hub_that_alone_wants_it(pair):
    news = await (await pair.client(pair.hub)).subscribe("news")
    senders = [await pair.client(pair.leaf, user="a", password="a") for _ in range(8)]  # one shares the link's worker

    async def arrived():
        for sender in senders:
            await sender.publish("news", b"")
            await sender.flush()
        return news.pending_msgs >= 2 * len(senders)
    await until(arrived, "the import")


@test(remote="hub: true")
async def who_connects_may_be_the_hub(pair):
    a, b = await pair.both()
    assert pair.hub.page("/leafz")["leafs"][0]["is_spoke"] and not pair.leaf.page("/leafz")["leafs"][0]["is_spoke"]
    await pair.settle([a, b])


@test(hub='mappings { "from.*": "to.$1" }\n')
async def mappings_draw_messages_from_the_other_side(pair):
    a, b = await pair.both()
    subscription = await a.subscribe("to.*")
    await pair.settle([a, b])
    await b.publish("from.x", b"")
    assert (await subscription.next_msg()).subject == "to.x"


@test(hub='mappings { "old": "to" }\n')
async def a_reload_of_mappings_keeps_the_link(pair):
    a, b = await pair.both()
    subscription = await a.subscribe("to")
    pair.hub.reload('"old"', '"new"')
    await until(lambda: "Reloaded server configuration" in pair.hub.log_text(), "reloaded")
    await pair.settle([a, b])
    await b.publish("new", b"")
    assert (await subscription.next_msg()).subject == "to"
    assert "Leafnode connection closed" not in pair.hub.log_text()


@test(block="authorization { user: edge, password: right }", user="edge:wrong@")
async def connz_lists_refused_leafnodes(pair):
    closed = await until(lambda: pair.hub.page("/connz?state=closed")["connections"], "closed")
    assert (closed[0]["kind"], closed[0]["reason"]) == ("Leafnode", "Authentication Failure"), closed


@test(block='min_version: "9.0.0"')
async def older_versions_may_be_refused(pair):
    await until(lambda: "minimum version" in pair.leaf.log_text(), "refused")


@test()
async def a_loop_is_found(pair):
    ports = free_port(), free_port()
    for i, name in enumerate(("one", "two")):
        node = Node(pair.binaries[i], "leaf", f'listen: "127.0.0.1:{ports[i]}"\nreconnect: "1s"\nremotes: [ {{ url: "nats-leaf://127.0.0.1:{ports[1 - i]}" }} ]', "", False)
        node.conf = node.conf.replace("server_name: leaf", f"server_name: {name}")
        pair.more.append(node.start())
    await until(lambda: any("Loop detected" in node.log_text() for node in pair.more), "loop")


@test(block="authorization { user: u, password: first }", user="u:first@")
async def a_reload_of_the_leaf_changes_its_remotes(pair):
    await until(lambda: pair.hub.linked() == 1, "linked")
    pair.leaf.reload("url:", "disabled: true, url:")
    await until(lambda: pair.hub.linked() == 0, "disabled")
    pair.leaf.reload("disabled: true, url:", "url:")
    await until(lambda: pair.hub.linked() == 1, "back")


def start_node(pair, name, block, conf=""):
    pair.more.append(Node(pair.binaries[name == "leaf"], name, block, conf, False).start())
    return pair.more[-1]


TEXT = b"".join(b"order %d of customer %d, " % (i % 100, i % 7) for i in range(30_000))


async def exchange_text(pair, hub, leaf):
    await until(lambda: hub.linked() and leaf.linked(), lambda: hub.log_text()[-900:] + leaf.log_text()[-900:])
    clients = await pair.client(hub), await pair.client(leaf)
    ears = [await client.subscribe(f"text.{i}") for i, client in enumerate(clients)]
    await pair.settle(clients)
    for i in (0, 1):
        await clients[1 - i].publish(f"text.{i}", TEXT)
        assert (await ears[i].next_msg()).data == TEXT
    return [node.page("/leafz")["leafs"][0]["compression"] for node in (hub, leaf)]


@test()
async def both_sides_agree_on_compression(pair):
    far = '{ mode: s2_auto, rtt_thresholds: ["0s", "0s", "1h"] }'
    for of_hub, of_leaf, agreed in (("s2_fast", "s2_best", ["s2_fast", "s2_best"]), ("s2_better", "accept", ["s2_better"] * 2), ("accept", far, ["s2_fast", "s2_better"]),
                                    ("accept", "accept", ["off"] * 2), ("s2_best", "off", ["off"] * 2), ("not_supported", "s2_fast", ["not supported"] * 2)):
        line, port = Line(), free_port()
        hub = start_node(pair, "hub", f'listen: "127.0.0.1:{port}", no_advertise: true, compression: {of_hub}')
        leaf = start_node(pair, "leaf", f'remotes: [ {{ url: "nats://127.0.0.1:{line.to(port)}", ignore_discovered_servers: true, compression: {of_leaf} }} ]')
        assert await exchange_text(pair, hub, leaf) == agreed, (of_hub, of_leaf)
        assert (line.carried < len(TEXT)) == agreed[0].startswith("s2_"), (of_hub, of_leaf, line.carried)


@test()
async def websockets_carry_leafnodes_through_an_http_proxy(pair):
    certs = Certs(pair.hub.dir + "/certs").make("server")
    for scheme, door, more, agreed in (("ws", "no_tls: true", "ws_compression: true, ws_no_masking: true", "off"),
                                       ("wss", f"tls {{ {certs.block()} }}", f'tls {{ ca_file: "{certs["ca.pem"]}" }}', "s2_fast")):
        line, port = Line(is_proxy=True), free_port()
        hub = start_node(pair, "hub", 'listen: "127.0.0.1:-1", compression: s2_fast', f'websocket {{ listen: "127.0.0.1:{port}", compression: true, {door} }}')
        proxy = f'proxy {{ url: "http://127.0.0.1:{line.to(port)}", username: u, password: p }}'
        leaf = start_node(pair, "leaf", f'remotes: [ {{ url: "{scheme}://127.0.0.1:{port}", compression: s2_fast, {proxy}, {more} }} ]')
        assert await exchange_text(pair, hub, leaf) == [agreed] * 2
        assert [node.page("/leafz")["leafs"][0].get("websocket") for node in (hub, leaf)] == [True] * 2
        assert 0 < line.carried < len(TEXT)
        assert line.requests[-1].startswith(b"CONNECT 127.0.0.1:%d HTTP/1.1\r\n" % port) and b"Proxy-Authorization: Basic dTpw\r\n" in line.requests[-1]


@test()
async def a_key_opens_a_compressed_link_with_tls(pair):
    certs, key = Certs(pair.hub.dir + "/certs").make("server"), Key("U")
    for first in ("false", "true"):
        port, both = free_port(), f"compression: s2_fast, tls {{ {certs.block(more='verify: true, handshake_first: ' + first)} }}"
        hub = start_node(pair, "hub", f'listen: "127.0.0.1:{port}", authorization {{ nkey: {key.public} }}, {both}')
        leaf = start_node(pair, "leaf", f'remotes: [ {{ url: "tls://127.0.0.1:{port}", nkey: {key.seed}, {both} }} ]')
        assert await exchange_text(pair, hub, leaf) == ["s2_fast"] * 2


@test()
async def an_auth_callout_decides_about_leafnodes(pair):
    issuer, port = Key("A"), free_port()
    hub = start_node(pair, "hub", f'listen: "127.0.0.1:{port}"', "accounts { AUTH { users: [ {user: auth, password: p} ] }, APP {} }\n"
                     f"authorization {{ timeout: 30, auth_callout {{ issuer: {issuer.public}, account: AUTH, auth_users: [ auth ] }} }}")
    service, kinds = await pair.client(hub, user="auth", password="p"), set()

    async def decide(message):
        request = body(message.data.decode())
        kinds.add(request["nats"]["client_info"]["kind"])
        verdict = {"user": {"top": {"aud": "APP"}}} if request["nats"]["connect_opts"]["pass"] == "right" else {"error": "no"}
        await message.respond(answer(request, issuer, **verdict).encode())
    await service.subscribe("$SYS.REQ.USER.AUTH", cb=decide)
    await service.flush()
    wrong = start_node(pair, "leaf", f'remotes: [ {{ url: "nats://edge:wrong@127.0.0.1:{port}" }} ]')
    await until(lambda: "Authorization Violation" in wrong.log_text(), "refused")
    assert not hub.linked()
    start_node(pair, "leaf", f'remotes: [ {{ url: "nats://edge:right@127.0.0.1:{port}" }} ]')
    assert (await until(lambda: hub.page("/leafz")["leafs"], "linked"))[0]["account"] == "APP" and kinds == {"Leafnode"}


@test()
async def an_empty_default_domain_lets_jetstream_cross(pair):
    port, both = free_port(), 'accounts { A { users: [ {user: a, password: p} ], jetstream: %s } }\nno_auth_user: a\n'
    start_node(pair, "hub", f'listen: "127.0.0.1:{port}"', both % "true" + f'jetstream {{ store_dir: "{pair.hub.dir}/more" }}')
    client = await pair.client(start_node(pair, "leaf", f'remotes: [ {{ url: "nats://127.0.0.1:{port}", account: A }} ]', both % "false" + 'default_js_domain { A: "" }'))

    async def is_answered():
        with contextlib.suppress(NoRespondersError):
            return "error" not in json.loads((await client.request("$JS.API.STREAM.CREATE.S", b'{"name":"S"}')).data)
    await until(is_answered, "the hub's JetStream answers")


@test()
async def a_hub_without_jetstream_for_the_account_leaves_the_answer_to_the_leafnode(pair):
    port, both = free_port(), 'accounts { A { users: [ {user: a, password: p} ], jetstream: %s } }\nno_auth_user: a\n'
    hub = start_node(pair, "hub", f'listen: "127.0.0.1:{port}"', both % "false" + f'jetstream {{ store_dir: "{pair.hub.dir}/more" }}')
    leaf = start_node(pair, "leaf", f'remotes: [ {{ url: "nats://127.0.0.1:{port}", account: A }} ]', both % "true" + f'default_js_domain {{ A: "" }}\njetstream {{ store_dir: "{pair.leaf.dir}/more" }}')
    await until(lambda: hub.linked() == 1 and leaf.linked() == 1, "linked")
    above, below = await pair.client(hub), await pair.client(leaf)
    answers = await below.subscribe("answers")
    await pair.settle([above, below])
    await below.publish("$JS.API.STREAM.NAMES", b"", reply="answers")
    assert "error" not in json.loads((await answers.next_msg()).data)
    await pair.settle([above, below])
    assert await drained(answers) == []


@test()
async def leafnodes_fail_over_to_servers_that_the_hub_told_of(pair):
    seed, tcp, web = free_port(), free_port(), free_port()

    def start_hub(name, route, tcp, web):
        conf = f'cluster {{ name: C, listen: "127.0.0.1:{route}", routes: ["nats://127.0.0.1:{seed}"] }}\nwebsocket {{ listen: "127.0.0.1:{web}", no_tls: true }}\nserver_name: {name}'
        return start_node(pair, "hub", f'listen: "127.0.0.1:{tcp}", authorization {{ user: u, password: p }}', conf)
    first = start_hub("first", seed, tcp, web)
    leafs = [start_node(pair, "leaf", f'reconnect: "50ms", remotes: [ {{ url: "{scheme}://u:p@127.0.0.1:{port}" }} ]', f"server_name: {scheme}") for scheme, port in (("nats", tcp), ("ws", web))]
    await until(lambda: first.linked() == 2, "linked")
    second = start_hub("second", -1, free_port(), free_port())
    await until(lambda: len(first.page("/varz").get("ws_connect_urls", ())) == 2, "a cluster")
    await pair.settle([await pair.client(node) for node in (second, *leafs)])
    first.kill()
    await until(lambda: second.linked() == 2, "failed over")


def name_of(kinds, at):
    return f"{TESTS[at][0]} (hub {kinds[0]}, leaf {kinds[1]})"


async def run_one(binaries, kinds, at):
    _, function, setting = TESTS[at]
    pair = Pair([binaries[kind] for kind in kinds], binaries["ours"], setting)
    try:
        await function(pair)
    finally:
        await pair.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours", required=True)
    parser.add_argument("--genuine")
    parser.add_argument("--pairs", default="")
    options = runner.parse(parser, jobs=6)
    binaries = {"ours": os.path.abspath(options.ours), "genuine": options.genuine and os.path.abspath(options.genuine)}
    pairs = [tuple(one.split(":")) for one in options.pairs.split(",")] if options.pairs else [("ours", "ours")] + ([("ours", "genuine"), ("genuine", "ours")] if options.genuine else [])
    for kinds in pairs:
        for at in range(len(TESTS)):
            runner.add(name_of(kinds, at), lambda _, kinds=kinds, at=at: run_one(binaries, kinds, at))
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
