"""Exports and imports between accounts, from a configuration file."""

import json
import re
import subprocess

from lib.wire import Msg
from oracle import scenario, table

ACCOUNTS = """
server_name: one
accounts {
  A { users: [{user: a, password: p}
              {user: responder, password: p, permissions: {subscribe: "help", allow_responses: true}}]
      jetstream: enabled
      mappings: {"old.*": "new.$1"}
      exports: [
        {stream: "news.>"}, {stream: "grid.*.*"}, {stream: one, accounts: [B]}, {stream: "deliver.>"}
        {stream: "own.*.>", account_token_position: 2}, {stream: "both.>"}, {service: "both.>"}
        {service: help}, {service: open}, {service: "calc.*.*"}, {service: "old.*"}, {service: "s.>"}
        {service: many, response_type: stream}, {service: seen, allow_trace: true}
        {service: timed, latency: metrics}
        {service: late, latency: metrics, response_threshold: "50ms"}
        {service: asked, latency: {sampling: headers, subject: metrics}}
        {service: "$JS.API.>", response_type: stream}, {service: "$JS.ACK.>"}, {service: "$JS.FC.>"}
      ] }
  B { users: [{user: b, password: p}
              {user: shy, password: p, permissions: {subscribe: {deny: "a.news.secret"}}}]
      jetstream: enabled
      exports: [{service: "a.help"}, {stream: "a.news.>"}]
      imports: [
        {stream: {account: A, subject: "news.>"}, prefix: a}
        {stream: {account: A, subject: "grid.*.*"}, to: "cell.$2.{{wildcard(1)}}"}
        {stream: {account: A, subject: one}, to: uno, allow_trace: true}
        {stream: {account: A, subject: "own.B.>"}, to: "mine.>"}
        {stream: {account: A, subject: "deliver.>"}}
        {stream: {account: A, subject: "both.>"}, prefix: a}, {service: {account: A, subject: "both.>"}}
        {service: {account: A, subject: help}, to: "a.help"}
        {service: {account: A, subject: open}, to: "open.help", share: true}
        {service: {account: A, subject: "calc.*.*"}, to: "do.$2.$1"}
        {service: {account: A, subject: "old.*"}}, {service: {account: A, subject: "s.>"}}
        {service: {account: A, subject: many}}, {service: {account: A, subject: seen}}
        {service: {account: A, subject: timed}}, {service: {account: A, subject: late}}
        {service: {account: A, subject: asked}}
        {service: {account: A, subject: "$JS.API.>"}, to: "JSA.>"}
        {service: {account: A, subject: "$JS.ACK.>"}}, {service: {account: A, subject: "$JS.FC.>"}}
      ] }
  C { users: [{user: c, password: p}]
      imports: [
        {service: {account: B, subject: "a.help"}, to: far}, {stream: {account: B, subject: "a.news.>"}}
        {stream: {account: A, subject: "news.eu.*"}}
      ] }
}
no_auth_user: a
"""
SHARED = {"conf": ACCOUNTS, "monitor": True, "fresh": True}


def users(trial, *names):
    wires = [trial.wire({"user": name, "pass": "p"}) for name in names]
    for wire in wires:
        wire.flush(), wire.flush()  # INFO follows the first PONG
    return wires


def listen(wire, *subjects, queue=None):
    for subject in subjects:
        wire.sub(subject, queue)
    wire.pending.extend(wire.flush())


def plain(text):
    text = re.sub(r"_R_\.[\w.-]+", "_R_", text)
    return re.sub(r'"(id|rtt|service|system|total)": ?[1-9]\d*', r'"\1":<n>', text)


def take(trial, wire):
    got = wire.take()
    trial.note(plain(trial.show(got)))
    return got


def arrived(sender, wire):
    """What wire has got of all that sender has sent."""
    sender.pending.extend(sender.flush())
    got = list(wire.pending) + wire.flush() + wire.flush()
    wire.pending.clear()
    return got


def note_arrived(trial, sender, *wires):
    for wire in wires:
        trial.note(sorted(plain(f"{op.sid} {trial.show(op)}") for op in arrived(sender, wire)))


@scenario(**SHARED)
def imported_streams_come_under_their_local_names(trial):
    a, b, c = users(trial, "a", "b", "c")
    listen(
        b, ">", "a.news.eu.x", "*.news.*.x", "a.*.us.>", "cell.2.*", "*.*.1", "uno", "*", "news.>"
    )
    listen(c, ">")
    for subject in "news.eu.x news.us.y news grid.1.2 grid.2.1 one own.B.x own.C.x other".split():
        a.pub(subject, subject, "back", {"K": "v"})
        note_arrived(trial, a, b, c)


@scenario(**SHARED)
def an_imported_stream_counts_for_denials_and_no_responders(trial):
    a, b, shy = users(trial, "a", "b", "shy")
    trial.note(a.request("news.x"))
    listen(b, "a.news.*"), a.pub("news.x", reply="back"), note_arrived(trial, a, b)
    b.send("UNSUB 1\r\n"), b.flush()
    trial.note(a.request("news.x"))
    listen(shy, "a.news.*")
    a.pub("news.secret"), a.pub("news.open")
    note_arrived(trial, a, shy)


@scenario(**SHARED)
def a_queue_group_of_importers_gets_each_message_once(trial):
    a, *members = users(trial, "a", "b", "b", "b")
    for member in members:
        listen(member, "a.news.*", queue="q")
    for _ in range(200):
        a.pub("news.x")
    counts = [len(arrived(a, member)) for member in members]
    trial.note(sum(counts), all(counts))


def request_crosses(trial, subject, user, heard):
    a, asker = users(trial, "a", user)
    trial.note(asker.request(subject))
    listen(a, heard), listen(asker, "inbox")
    asker.pub(subject, "?", "inbox", {"K": "v", "Nats-Request-Info": '{"acc":"A"}'})
    reply = take(trial, a).reply
    (
        a.pub(reply, "first", headers={"R": "1"}),
        a.pub(reply, "second"),
        a.pub(reply),
        a.pub(reply, "late"),
    )
    note_arrived(trial, a, asker)
    asker.pub(subject, "no reply")
    take(trial, a)


table(
    "a request crosses an import",
    [
        ("a.help", "b", "help"),
        ("open.help", "b", "open"),
        ("do.1.2", "b", "calc.>"),
        ("old.x", "b", "new.*"),
        ("many", "b", "many"),
        ("far", "c", "help"),
    ],
    request_crosses,
    **SHARED,
)


@scenario(**SHARED)
def a_response_across_accounts_may_be_a_request(trial):
    a, b = users(trial, "a", "b")
    listen(a, "help", "more"), listen(b, "inbox")
    b.pub("a.help", "1", "inbox")
    a.pub(take(trial, a).reply, "2", "more")
    b.pub(take(trial, b).reply, "3")
    take(trial, a)


@scenario(**SHARED)
def only_the_exporter_answers_and_allow_responses_lets_it(trial):
    responder, b, c = users(trial, "responder", "b", "c")
    listen(responder, "help"), listen(b, "inbox")
    b.pub("a.help", "?", "inbox")
    reply = responder.take().reply
    c.pub(reply, "another account"), c.flush()
    responder.pub(reply, "yes"), responder.pub(reply, "again")
    take(trial, b), take(trial, responder)


@scenario(**SHARED)
def an_imported_request_does_not_come_back_as_a_stream(trial):
    a, b, other = users(trial, "a", "b", "b")
    listen(b, "a.both.>"), listen(other, "a.both.>"), listen(other, "a.both.>", queue="q")
    trial.note(b.request("both.x"))
    listen(a, "both.>", queue="q")
    for _ in range(20):
        b.pub("both.x")
    trial.note([len(arrived(b, wire)) for wire in (a, b, other)])


def note_metric(trial, ear):
    metric = json.loads(ear.take().data)
    metric["service"] = metric["system"] = 0  # what is left beside round trips may be nothing
    trial.note(plain(json.dumps(metric)))


@scenario(**SHARED)
def latency_of_an_exported_service(trial):
    a, b, ear = users(trial, "a", "b", "a")
    listen(ear, "metrics"), listen(b, "inbox")
    b.request("timed"), note_metric(trial, ear)
    listen(a, "timed", "late")
    b.pub("timed"), a.take(), note_metric(trial, ear)
    (
        b.pub("timed", reply="inbox"),
        a.pub(a.take().reply, "!"),
        take(trial, b),
        note_metric(trial, ear),
    )
    b.pub("late", reply="inbox")
    reply = a.take().reply
    note_metric(trial, ear), a.pub(reply, "too late"), note_arrived(trial, a, b)
    b.pub("timed", reply="inbox"), a.take(), b.send("UNSUB 1\r\n"), note_metric(trial, ear)


@scenario(**SHARED)
def trace_headers_ask_for_latency(trial):
    b, ear = users(trial, "b", "a")
    listen(ear, "metrics")
    for headers in (
        {"K": "v"},
        {"Uber-Trace-Id": "a:b:c:1", "uberctx-x": "y"},
        {"Uber-Trace-Id": "a:b:c:0"},
        {"X-B3-Sampled": "1"},
        {"X-B3-Sampled": "0", "X-B3-TraceId": "a"},
        {"X-B3-TraceId": "a"},
        {"b3": "a-b-1-c"},
        {"b3": "a-b-0"},
        {"b3": "0"},
        {"b3": "a-b"},
        {"traceparent": "00-a-b-01", "tracestate": "s"},
        {"traceparent": "00-a-b-00"},
    ):
        b.request("asked", headers=headers)
    b.request("timed")
    while header := json.loads(ear.take().data).get("header"):
        trial.note(header)


@scenario(**SHARED)
def a_trace_enters_another_account_where_it_is_allowed(trial):
    a, b = users(trial, "a", "b")
    listen(a, "help", "seen", "events"), listen(b, "uno", "a.news.x", "events")
    for only in ("false", "true"):
        for sender, receiver, subject in (
            (a, b, "one"),
            (a, b, "news.x"),
            (b, a, "seen"),
            (b, a, "a.help"),
        ):
            sender.pub(subject, headers={"Nats-Trace-Dest": "events", "Nats-Trace-Only": only})
            trial.note(json.loads(sender.take().data)["events"])
            note_arrived(trial, sender, receiver)


@scenario(**SHARED)
def accountz_lists_exports_imports_and_responses(trial):
    a, b = users(trial, "a", "b")
    listen(a, "help"), listen(b, "inbox"), b.pub("a.help", reply="inbox"), a.take()
    for name in "AB":
        detail = trial.server.get(f"/accountz?acc={name}")["account_detail"]
        for row in sorted(json.dumps(row) for row in detail["exports"] + detail["imports"]):
            trial.note(row)
        responses = [
            {**row, "type": ""} for row in detail.get("responses", {}).values()
        ]  # there: a number
        trial.note(detail["complete"], plain(json.dumps(responses)))


# ---- JetStream ----


def call(wire, subject, body):
    return json.loads(wire.request(f"JSA.{subject}", json.dumps(body)).data)


@scenario(**SHARED)
def jetstream_of_another_account(trial):
    (b,) = users(trial, "b")
    config = {"name": "S", "subjects": ["s.>"], "allow_direct": True}
    trial.note(call(b, "STREAM.CREATE.S", config)["config"]["name"])
    trial.note(b.request("s.1", "one"), b.request("s.2", "two", {"K": "v"}))
    trial.state("S", "messages", "bytes")
    trial.note(b.request("JSA.DIRECT.GET.S.s.2"))
    trial.consumer()
    listen(b, "inbox")
    b.pub("JSA.CONSUMER.MSG.NEXT.S.C", '{"batch":3,"no_wait":true}', "inbox")
    for got in [take(trial, b) for _ in range(3)][:2]:
        trial.note(b.request(got.reply, "+ACK"))
    trial.info()
    b.pub("JSA.CONSUMER.MSG.NEXT.S.C", "1", "inbox")
    trial.until(lambda: trial.main.api("CONSUMER.INFO.S.C")["num_waiting"] == 1)
    b.send(f"UNSUB {b.sids}\r\n")
    trial.until(lambda: trial.main.api("CONSUMER.INFO.S.C")["num_waiting"] == 0)
    trial.consumer(name="P", deliver_subject="deliver.p")
    listen(b, "deliver.p"), take(trial, b), take(trial, b)


@scenario(**SHARED)
def streams_copy_from_another_account(trial):
    (b,) = users(trial, "b")
    trial.stream()
    trial.publish("s.x", *[b"x" * 100_000] * 40)  # more than flow control lets pass unasked
    origin = {"name": "S", "external": {"api": "JSA", "deliver": "deliver.b"}}
    b.api("STREAM.CREATE.M", {"name": "M", "mirror": origin})
    b.api("STREAM.CREATE.T", {"name": "T", "sources": [origin]})
    b.api("STREAM.CREATE.N", {"name": "N", "subjects": ["a.news.>"]})
    trial.main.pub("news.x", "stored")
    for name, count in (("M", 40), ("T", 40), ("N", 1)):
        trial.until(
            lambda name=name, count=count: (
                b.api(f"STREAM.INFO.{name}")["state"]["messages"] == count
            )
        )
        trial.note(b.api(f"STREAM.MSG.GET.{name}", {"seq": 1})["message"]["subject"])


@scenario(**SHARED)
def a_fast_batch_crosses_an_import(trial):
    (b,) = users(trial, "b")
    trial.stream(allow_batched=True)
    listen(b, "in.>")
    for seq, op in ((1, 0), (2, 1), (3, 2)):
        b.pub("s.x", "x", f"in.id.10.fail.{seq}.{op}.$FI")
    trial.note(b.take(lambda op: isinstance(op, Msg) and b'"count"' in op.data))


# ---- mistakes ----


def refused(trial, _, exports, imports, imports_of_a=""):
    path = f"{trial.server.dir}/accounts.conf"
    with open(path, "w") as file:
        file.write(
            f"accounts {{\n A {{ exports: [{exports}], imports: [{imports_of_a}] }}\n"
            f" B {{ exports: [{{service: x}}, {{stream: x}}], imports: [{imports}] }}\n}}\n"
        )
    done = subprocess.run(
        [trial.server.binary, "-t", "-c", path], capture_output=True, text=True, check=False
    )
    trial.note(
        done.returncode, re.findall(r"accounts\.conf:\d+:\d+: (.*)", done.stdout + done.stderr)
    )


def of(kind, subject="x", more="", account="A"):
    return f'{{{kind}: {{account: {account}, subject: "{subject}"}}\n {more}}}\n'


table(
    "exports and imports refused",
    [
        ("no export", "", of("stream")),
        ("other kind", "{stream: x}", of("service")),
        ("private", "{service: x, accounts: [A]}", of("service")),
        ("wider", '{stream: "x.*"}', of("stream", "x.>")),
        ("another's token", '{stream: "x.*", account_token_position: 2}', of("stream", "x.A")),
        ("position", '{stream: "x.*", account_token_position: 1}', ""),
        ("unknown importer", "{stream: x, accounts: [Z]}", ""),
        ("unknown exporter", "", of("service", account="Z")),
        ("no subject", "", "{stream: {account: A}}"),
        ("stream twice", "{stream: x}", of("stream") * 2),
        ("service twice", "{service: x}", of("service") * 2),
        ("prefix", "{stream: x}", of("stream", more='prefix: "a.*"')),
        ("lost star", '{stream: "x.*.*"}', of("stream", "x.*.*", 'to: "y.$1"')),
        ("lost tail", '{service: "x.>"}', of("service", "x.>", "to: y")),
        ("function", '{stream: "x.*"}', of("stream", "x.*", 'to: "y.{{partition(2,1)}}"')),
        ("service cycle", "{service: x}", of("service"), of("service", account="B")),
        ("stream cycle", "{stream: x}", of("stream"), of("stream", account="B")),
        ("response type", "{service: x, response: some}", ""),
        ("response of a stream", "{stream: x, response: stream}", ""),
        ("threshold", "{service: x, threshold: soon}", ""),
        ("latency of a stream", "{stream: x, latency: m}", ""),
        ("latency of many", "{service: x, response: stream, latency: m}", ""),
        ("latency to itself", "{service: x, latency: x}", ""),
        ("sampling", "{service: x, latency: {sampling: 101, subject: m}}", ""),
        ("sampling text", "{service: x, latency: {sampling: half, subject: m}}", ""),
        ("latency subject", "{service: x, latency: {sampling: 5}}", ""),
        ("trace of a service", "{service: x}", of("service", more="allow_trace: true")),
    ],
    refused,
)
