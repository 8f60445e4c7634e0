"""Feature flags: the forms of acks, flow control and the replies to copies, with and without a domain."""
import hashlib, json, urllib.request
from oracle import scenario
from lib.wire import Msg

ON = "feature_flags { js_ack_fc_v2: true, js_api_reply_v2: true, js_raft_delete_range: false, js_snapshot_sources: true, bogus: true }\n"
DIGITS = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
HASH = "".join(DIGITS[byte % 62] for byte in hashlib.sha256(b"$G").digest()[:8])


def everywhere(function):
    """One scenario for each: flags at their defaults and not, no domain and one."""
    for flags, conf in (("default", ""), ("on", ON)):
        for domain in ("_", "hub"):
            scenario(f"flags {flags}, domain {domain}: {function.__name__.replace('_', ' ')}", conf=conf, jetstream=f"domain: {domain}\n" if domain != "_" else True)(
                lambda trial, domain=domain: function(trial, domain))
    return function


def form(subject, ends=0):
    """The tokens of a subject without what differs each time: so that no mask hides the account."""
    tokens = subject.split(".")
    return ["<ns>" if len(t) > 16 and t.isdigit() else t for t in tokens[:len(tokens) - ends]]


def is_message(op):
    return isinstance(op, Msg) and (op.reply or "").startswith("$JS.ACK.")


def fetch(trial, count, consumer="C"):
    trial.main.pub(f"$JS.API.CONSUMER.MSG.NEXT.S.{consumer}", str(count), trial.main.new_inbox())
    return [trial.main.take(is_message).reply for _ in range(count)]


@everywhere
def acks_of_every_form(trial, domain):
    trial.stream(), trial.consumer()
    trial.publish("s.a", *"123456789")
    replies = fetch(trial, 9)
    trial.note([form(reply) for reply in replies])
    trial.request(replies[0], "+ACK"), trial.info()
    for subject in ("$JS.ACK.S.C.1.2.2.5.0", f"$JS.ACK.{domain}.{HASH}.S.C.1.3.3.5.0", f"$JS.ACK.{domain}.{HASH}.S.C.1.4.4.5.0.x", f"$JS.ACK.{domain}.{HASH}.S.C.1.5.5.5.0.x.y.z",
                    f"$JS.ACK.{domain}.{HASH}.S.C.1.6.6.5", f"$JS.ACK.other.{HASH}.S.C.1.6.6.5.0", f"$JS.ACK.{domain}.ABCDEFGH.S.C.1.6.6.5.0", "$JS.ACK.S.C.1.6.6.5.0.x"):
        trial.request(subject, "+ACK"), trial.info()


@everywhere
def other_answers_to_a_delivery(trial, domain):
    trial.stream(), trial.consumer(max_deliver=2)
    told = trial.wire()
    told.sub("$JS.EVENT.ADVISORY.CONSUMER.>"), told.flush()
    trial.publish("s.a", *"123")
    first, second, third = fetch(trial, 3)
    trial.main.request(first, "-NAK"), trial.main.request(second, "+TERM why")
    trial.note(form(fetch(trial, 1)[0]))
    trial.publish("s.a", "4")
    inbox = trial.main.new_inbox()
    trial.main.pub(third, "+NXT", inbox)
    trial.note(form(trial.main.take(is_message).reply)), trial.info()
    trial.main.api("CONSUMER.DELETE.S.C")
    for _ in range(3):
        trial.note(told.take(lambda op: isinstance(op, Msg)).subject)


def heartbeat(trial):
    return trial.main.take(lambda op: isinstance(op, Msg) and "Idle Heartbeat" in (op.headers or "")).headers


@everywhere
def flow_control(trial, domain):
    """Five of six messages fill the window: the last one comes once the request was answered. The next heartbeat tells whether an answer counted.
    The form that was not asked in is left out: the genuine server passes it over, ours takes both."""
    trial.stream(), trial.publish("s.a", *["x" * 500_000] * 6)
    for name, prefix in (("A", None), ("B", f"$JS.FC.other.{HASH}."), ("C", f"$JS.FC.{domain}.ABCDEFGH.")):
        trial.main.sub(name)
        trial.consumer(name=name, ack_policy="none", deliver_subject=name, flow_control=True, idle_heartbeat=200_000_000)
        asked = trial.main.take(lambda op: isinstance(op, Msg) and "FlowControl" in (op.headers or "")).reply
        stalled = heartbeat(trial).split("Stalled: ")[1].strip()
        trial.note(form(asked, 1), form(stalled, 1), stalled == asked)
        trial.main.pub(prefix + ".".join(asked.split(".")[-3:]) if prefix else asked)
        trial.main.flush(), trial.main.pending.clear()
        trial.note(name, "is stalled" if "Stalled" in heartbeat(trial) else "goes on")
        trial.main.pub(asked), trial.until(lambda: "Stalled" not in heartbeat(trial))
        trial.info("S", name)
        trial.main.api(f"CONSUMER.DELETE.S.{name}")
        trial.main.flush(), trial.main.pending.clear()


@everywhere
def push_and_ordered_deliveries(trial, domain):
    trial.stream(), trial.main.sub("d"), trial.main.sub("o")
    trial.consumer(name="P", deliver_subject="d")
    trial.consumer(name="O", durable_name=None, ack_policy="none", max_deliver=1, mem_storage=True, num_replicas=1, deliver_subject="o", flow_control=True, idle_heartbeat=5_000_000_000, inactive_threshold=9_000_000_000)
    trial.publish("s.a", "1", "2")
    trial.note(sorted(form(trial.main.take(is_message).reply) for _ in range(4)))
    trial.request(f"$JS.ACK.{domain}.{HASH}.S.O.1.1.1.5.0", "+ACK")


@everywhere
def copies_ask_and_are_answered(trial, domain):
    """What a copy asks its origin for, and where it wants the answer."""
    trial.stream("O"), trial.publish("o.a", "1", "2")
    trial.consumer("O", "F", ack_policy="flow_control", deliver_subject="dd")
    spy = trial.wire()
    spy.sub("*.API.CONSUMER.>"), spy.sub("$JS.*.API.CONSUMER.>"), spy.flush()
    for name, config in (("M", {"mirror": {"name": "O"}}), ("S", {"sources": [{"name": "O", "filter_subject": "o.a"}]}), ("D", {"mirror": {"name": "O", "consumer": {"name": "F", "deliver_subject": "dd"}}}),
                         ("E", {"mirror": {"name": "O", "external": {"api": "$JS.far.API"}}}), ("X", {"mirror": {"name": "O", "external": {"api": "ext.API"}}})):
        prefix = config.get("mirror", {}).get("external", {}).get("api", "")
        trial.stream(name, subjects=None, **config)
        asked = spy.take(lambda op: isinstance(op, Msg) and (op.reply or "").startswith("$JSC.R.") and op.subject.startswith(prefix))
        trial.note(name, form(asked.subject)[:5], [token[:token.rfind("_") + 1] or token for token in form(asked.reply, 1)])
        if not prefix:
            trial.until(lambda: trial.main.api(f"STREAM.INFO.{name}")["state"]["messages"] == 2)
            trial.state(name, "messages", "last_seq")
        spy.flush(), spy.pending.clear()  # what it asked again is not the next one's


@everywhere
def what_the_server_says_of_them(trial, domain):
    trial.note(json.loads(trial.main.request("$SYS.REQ.USER.INFO").data)["server"]["feature_flags"])


@scenario(conf=ON, monitor=True)
def flags_in_varz(trial):
    with urllib.request.urlopen(trial.server.monitor + "/varz") as answer:
        trial.note(json.load(answer)["feature_flags"])


@scenario(conf="feature_flags { js_ack_fc_v2: true, js_ack_fc_v2: false, JS_API_REPLY_V2: true }\n", monitor=True)
def flags_said_twice_or_in_capitals(trial):
    flags_in_varz(trial)
