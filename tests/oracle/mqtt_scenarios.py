"""MQTT: its packets, what NATS clients see of it, and what it stores."""

import base64
import json
import pathlib
import re
import signal

from lib import mqtt_wire as mq
from lib.mqtt_wire import MqttWire, connect_packet, mqtt_block, mqtt_port, number, packet, publish_packet, string
from oracle import scenario, table

USERS = """
accounts {
  A {
    jetstream: true
    mappings { "old.*": "new.{{wildcard(1)}}" }
    users: [
      {user: all, password: p}
      {user: few, password: p, permissions: {publish: "a.>", subscribe: {allow: ["a", "a.>"], deny: "a.secret"}}}
      {user: native, password: p, allowed_connection_types: [STANDARD, MQTT_WS]}
    ]
  }
  SMALL { jetstream: true, limits { max_connections: 1, max_subs: 3, max_payload: 100 }, users: [{user: small, password: p}] }
  PLAIN { users: [{user: plain, password: p}] }
  SYS { users: [{user: sys, password: p}] }
}
system_account: SYS
"""


def mqtt(more="", conf=""):
    return {"conf": "server_name: edge\n" + mqtt_block(more) + conf, "fresh": True, "monitor": True}


def device(trial, *args, **options):
    if "user" in options:
        options.setdefault("password", "p")
    trial.wires.append(mq.device(trial.server, *args, **options))
    return trial.wires[-1]


def note_end(trial, what, data, wire=None):
    wire = wire or MqttWire(mqtt_port(trial.server))
    wire.send(data + packet(mq.DISCONNECT))
    trial.note(what, str(wire.until_closed()))


def unique_masked(value):
    return re.sub(r"(?<=[_.])[0-9A-Za-z]{22}\b", "<nuid>", json.dumps(value) if isinstance(value, dict) else value)


def note_stored(trial, stream, wire=None):
    seq = 1
    while message := (wire or trial.main).api(f"STREAM.MSG.GET.{stream}", {"seq": seq, "next_by_subj": ">"}).get("message"):
        headers, data = (base64.b64decode(message.get(part, "")).decode() for part in ("hdrs", "data"))
        headers = re.sub(r"(Nats-Msg-Id:q2-\d+)-[0-9a-f]+", r"\1", headers)  # ours adds a checksum
        trial.note(stream, message["subject"], "" if stream == "$MQTT_sess" else repr(headers), unique_masked(data))
        seq = message["seq"] + 1


def state(trial, stream):
    return trial.main.api(f"STREAM.INFO.{stream}")["state"]


@scenario(**mqtt(conf="max_payload: 1000"))
def mqtt_connects_that_are_refused(trial):
    for what, data in {
        "good": connect_packet("a/b+ü"),
        "version 5": packet(mq.CONNECT, string("MQTT") + b"\5\2\0\0\0" + string("a")),
        "other protocol": packet(mq.CONNECT, string("QTTM") + b"\4\2\0\0" + string("a")),
        "reserved flag": connect_packet(flags=1),
        "will QoS alone": connect_packet(flags=8),
        "will retain alone": connect_packet(flags=32),
        "will QoS 3": connect_packet(will=("w", "", 3, False)),
        "empty will topic": connect_packet(will=("", "", 0, False)),
        "wildcard will": connect_packet(will=("w/#", "", 0, False)),
        "password alone": connect_packet(password="p"),
        "empty user": connect_packet(user=""),
        "user not UTF-8": connect_packet(user=b"\xff"),
        "no ID, persistent": connect_packet(clean=False),
        **{f"ID {name!r}": connect_packet(name) for name in ("a..b", ".a", "a.", "a b", "*", "a\0", b"\xf1")},
        "too large": connect_packet("x" * 1000),
        "PINGREQ first": packet(mq.PINGREQ),
        "HTTP": b"GET /mqtt HTTP/1.1\r\n\r\n",
        "twice": connect_packet() * 2,
    }.items():
        note_end(trial, what, data)


@scenario(**mqtt(conf="max_payload: 1000"))
def mqtt_packets_that_end_the_connection(trial):
    for what, data in {
        **{f"topic {topic!r}": publish_packet(topic) for topic in ("", "a/+", "#", "a\tb", "a\n", "\x7f", "a\0", b"\xc0")},
        **{f"payload {size}": publish_packet("a", "x" * size) for size in (975, 976)},
        "long topic": publish_packet("a" * 2000),
        "QoS 3": publish_packet("a", qos=3),
        "identifier 0": publish_packet("a", qos=1, packet_id=0),
        "unknown PUBACK": packet(mq.PUBACK, number(9)),
        "unknown PUBREC": packet(mq.PUBREC, number(9)),
        "unknown PUBCOMP": packet(mq.PUBCOMP, number(9)),
        "PUBACK 0": packet(mq.PUBACK, number(0)),
        "long PUBACK": packet(mq.PUBACK, b"\0\1\0"),
        "PUBREL flags": packet(0x60, number(1)),
        "no filter": packet(mq.SUBSCRIBE, number(1)),
        "empty filter": packet(mq.SUBSCRIBE, number(1) + string("") + b"\0"),
        "filter QoS 3": packet(mq.SUBSCRIBE, number(1) + string("a") + b"\3"),
        "unknown filter": packet(mq.UNSUBSCRIBE, number(1) + string("a") + string("a\tb")),
        "length of five bytes": b"\x30\xff\xff\xff\xff\1",
        "CONNACK": packet(mq.CONNACK, b"\0\0"),
        "type 15": b"\xf0\0",
    }.items():
        note_end(trial, what, data + packet(mq.PINGREQ), device(trial))


@scenario(**mqtt())
def mqtt_topics_and_subjects(trial):
    one, ear = device(trial), trial.main
    one.subscribe(("#", 0))
    ear.sub(">")
    ear.flush()
    for topic in ("a", "a/b", "/", "//", "/a", "a/", "a//b", "a///", "a.b", ".", "./.", "a./.b", "ü/€", "a*/>b", "a/*"):
        one.publish(topic, "x")
        trial.note(topic, one.next(), ear.take(lambda op: not op.subject.startswith("$")))
    for subject in ("a.b", "a/b", "/.a", "a./", "a//b", "a/.b", "$hidden"):
        ear.pub(subject, b"y", reply="r", headers={"K": "v"})
    ear.flush()
    trial.note(str(one.flush()))


@scenario(**mqtt())
def mqtt_filters(trial):
    sender = device(trial)
    trial.note(device(trial).subscribe(*((name, 1) for name in ("a/#/b", "a\tb", "$MQTT/#", "$MQTT/sub/x"))))
    devices = {name: device(trial) for name in ("#", "+", "+/+", "/+", "/#", "a/#", "a/+", "+/b/#", "$x/#", "A")}
    for name, one in devices.items():
        one.subscribe((name, 0))
    for topic in ("a", "a/", "/a", "a/b", "a/b/c", "$x", "$x/b"):
        sender.publish(topic)
    for name, one in devices.items():
        trial.note(name, [message.topic for message in one.flush()])


@scenario(**mqtt())
def mqtt_each_qos_to_each_qos(trial):
    sender, receivers = device(trial), [device(trial) for _ in range(3)]
    trial.main.sub("t")
    trial.main.flush()
    for qos, one in enumerate(receivers):
        trial.note(one.subscribe(("t", qos)))
    for qos in range(3):
        sender.publish("t", f"m{qos}", qos)
        trial.note(*(one.receive() for one in receivers), trial.main.take())
    trial.main.pub("t", b"native")
    trial.note(*(one.receive() for one in receivers))
    trial.until(lambda: not any(state(trial, name)["messages"] for name in ("$MQTT_msgs", "$MQTT_out", "$MQTT_qos2in")))
    for one in receivers:
        trial.note(one.disconnect())
    sender.disconnect()
    trial.until(lambda: not state(trial, "$MQTT_sess")["messages"])
    trial.until(lambda: not any(state(trial, name)["consumer_count"] for name in ("$MQTT_msgs", "$MQTT_out")))


@scenario(**mqtt('ack_wait: "1h", max_ack_pending: 9, consumer_inactive_threshold: "2h"', USERS), jetstream="domain: D\n")
def mqtt_state_in_streams(trial):
    one, wire = device(trial, "one", clean=False, user="all"), trial.wire({"user": "all", "pass": "p"})
    one.subscribe(("new/#", 2), ("b/+", 1), ("c", 0))
    one.publish("old/x.y", "kept", 1, retain=True)
    trial.note(one.next())
    one.publish("new", "second", 2)
    note_stored(trial, "$MQTT_msgs", wire)
    one.ack(mq.PUBREC, one.next().id)
    trial.note(one.next())
    one.send(publish_packet("old/z", "held", 2, 77, retain=True))
    trial.note(one.next())
    for name in ("sess", "rmsgs", "qos2in", "out"):
        note_stored(trial, f"$MQTT_{name}", wire)
    for name in ("sess", "msgs", "rmsgs", "qos2in", "out"):
        trial.api(f"STREAM.INFO.$MQTT_{name}", wire=wire, keep=["config"])
    for name in ("msgs", "out"):
        trial.note(*sorted(unique_masked(one["config"]) for one in wire.api(f"CONSUMER.LIST.$MQTT_{name}")["consumers"]))


@scenario(**mqtt())
def mqtt_persistent_session(trial):
    one, sender = device(trial, "one", clean=False), device(trial, "sender")
    one.subscribe(("a", 1), ("b", 0), ("c", 1), ("d", 1))
    trial.note(one.unsubscribe("c"), one.subscribe(("d", 0)), one.disconnect())
    trial.until(lambda: [one.get("push_bound") for one in trial.main.api("CONSUMER.LIST.$MQTT_msgs")["consumers"]] == [None])
    for topic in "bcda":
        sender.publish(topic, "while away", 1)
    one = device(trial, "one", clean=False, present=True)
    trial.note(one.receive(), one.flush())
    sender.publish("b", "back")
    trial.note(one.receive(), one.disconnect())
    device(trial, "one").disconnect()
    device(trial, "one", clean=False)
    note_stored(trial, "$MQTT_sess")
    trial.note(state(trial, "$MQTT_msgs")["consumer_count"])


@scenario(**mqtt('ack_wait: "100ms", max_ack_pending: 1'))
def mqtt_redelivery(trial):
    one, sender = device(trial, "one", clean=False), device(trial)
    one.subscribe(("a", 2))
    sender.publish("a", "first", 1)
    sender.publish("a", "second", 2)
    trial.note(one.next(), one.next())
    one.disconnect()
    one = device(trial, "one", clean=False, present=True)
    trial.note(one.receive())
    while (message := one.next()).qos == 1:
        one.ack(mq.PUBACK, message.id)
    trial.note(message._replace(id=0), one.next().dup)
    one.ack(mq.PUBREC, message.id)
    trial.note([one.answer(mq.PUBREL) == number(message.id) for _ in range(2)])


@scenario(**mqtt())
def mqtt_qos_2_is_passed_on_once(trial):
    one, sender = device(trial), device(trial, "sender", clean=False)
    one.subscribe(("a", 1))
    for payload in ("first", "again"):
        sender.send(publish_packet("a", payload, 2, 5) * 2)
        trial.note(sender.next(), sender.next(), one.flush())
        sender.disconnect()
        sender = device(trial, "sender", clean=False, present=True)
    sender.send(packet(mq.PUBREL, number(5)) * 2)
    trial.note(sender.next(), sender.next())
    sender.publish("a", "next", 2, 5)
    trial.note(one.receive(), one.receive())


def retained(trial, topic, qos, count, **options):
    """The genuine server learns of a retained message a moment after it is stored."""

    def fetch():
        one = device(trial, **options)
        one.subscribe((topic, qos))
        messages[:] = sorted(message._replace(id=0) for message in one.flush())
        one.disconnect()
        return len(messages) == count

    messages = []
    trial.until(fetch)
    trial.note(topic, qos, str(messages))


@scenario(**mqtt())
def mqtt_retained_messages(trial):
    one = device(trial)
    one.subscribe(("r/#", 0))
    for topic, payload, qos in (("r/0", "old", 1), ("r/0", "new", 0), ("r/1", "b", 1), ("r/2/x", "c", 2), ("r", "d", 0)):
        one.publish(topic, payload, qos, retain=True)
    for qos in range(3):
        retained(trial, "r/#", qos, 4)
    one.publish("r/1", "", retain=True)
    retained(trial, "r/+", 1, 1)
    trial.until(lambda: state(trial, "$MQTT_rmsgs")["messages"] == 3)
    trial.main.request("$MQTT.rmsgs.j.bad", b"null")
    trial.main.request("$MQTT.rmsgs.j.old", b'{"subject":"j.old","msg":"YmFy","flags":3}')
    retained(trial, "j/+", 1, 1)
    trial.note(str(one.flush()))


@scenario(**mqtt())
def mqtt_wills_and_takeover(trial):
    ear = device(trial)
    ear.subscribe(("w/+", 2))
    device(trial, will=("w/polite", "x", 0, False)).disconnect()
    first = device(trial, "twin", clean=False, will=("w/replaced", "x", 0, False))
    device(trial, "twin", clean=False, present=True)
    trial.note(first.until_closed())
    for qos in range(3):
        device(trial, will=(f"w/{qos}", "gone", qos, qos == 1)).drop()
        trial.note(ear.receive())
    trial.note(device(trial, will=("w/silent", "gone", 0, False), keep_alive=1).until_closed(), ear.receive())
    trial.until(lambda: trial.server.get("/connz?state=closed")["total"] == 6)
    trial.note([one["reason"] for one in trial.server.get("/connz?state=closed")["connections"]])
    retained(trial, "w/+", 1, 1)


@scenario(**mqtt())
def mqtt_sparkplug(trial):
    one = device(trial)
    one.subscribe(("spBv1.0/#", 0), ("$sparkplug/#", 0))
    one.publish("spBv1.0/g/NBIRTH/n", "born")
    trial.note(str(sorted([one.next(), one.next()])))
    retained(trial, "$sparkplug/certificates/#", 0, 1)
    for payload in (b"\x18\x05\x08\x01\x12\x01a", b"\x12\x01a", b"\x12\x09a"):
        one.publish("spBv1.0/g/NDEATH/n", payload)
        trial.note(re.sub(rb"\x08[\x80-\xff]{5}[\x01-\x7f]", b"<now>", one.next().payload))


@scenario(**mqtt("reject_qos2_publish: true, downgrade_qos2_subscribe: true, max_ack_pending: 20000"))
def mqtt_without_qos_2_and_with_large_windows(trial):
    one = device(trial)
    trial.note(one.subscribe(("a", 2), ("b/#", 1), ("c", 1), ("d", 0)), one.unsubscribe("a"), one.subscribe(("c", 1)))
    note_end(trial, "publish", publish_packet("a", qos=2) + packet(mq.PINGREQ), one)
    note_end(trial, "will", connect_packet(will=("w", "", 2, False)))


def logins(trial, _, *pairs):
    for user, password in ((None, None), *pairs):
        note_end(trial, f"{user} {password}", connect_packet(user=user, password=password))


for name, more, conf in (
    ("users", "", USERS),
    ("no_auth_user", "no_auth_user: all", USERS + "no_auth_user: plain"),
    ("token", "", "authorization { token: p }"),
    ("token of the door", "authorization { token: q }", "authorization { token: p }"),
    ("user of the door", "authorization { user: all, password: q }", "authorization { user: plain, password: p }"),
):
    pairs = [("all", "p"), ("all", "q"), ("all", None), ("native", "p"), ("plain", "p")]
    table("mqtt login", [(name, *pairs)], logins, **mqtt(more, conf))


@scenario(**mqtt(conf=USERS))
def mqtt_permissions_and_limits(trial):
    few, other = device(trial, user="few"), device(trial, user="all")
    other.publish("a/secret", "kept", retain=True)
    other.subscribe(("b", 1))
    trial.note(few.subscribe(("b", 0), ("a/secret", 1), ("#", 0), ("a/#", 2)))
    for qos in range(3):
        few.publish("b", "forbidden", qos, retain=True)
        for topic in ("a/secret", "a/open", "b"):
            other.publish(topic, "x", qos)
        trial.note(few.receive(), other.receive())
    retained(trial, "#", 0, 1, user="all")
    small = device(trial, user="small")
    trial.note(small.subscribe(("a", 1), ("b", 1), ("c", 0), ("d", 0)))
    note_end(trial, "second connection", connect_packet(user="small", password="p"))
    note_end(trial, "payload", publish_packet("x", "x" * 90) + packet(mq.PINGREQ), small)


@scenario(**mqtt('ack_wait: "1m", max_ack_pending: 5, no_auth_user: all, authorization { timeout: 60 }', USERS))
def mqtt_in_monitoring_and_events(trial):
    ear = trial.wire({"user": "sys", "pass": "p"})
    ear.sub("$SYS.ACCOUNT.A.CONNECT")
    ear.sub("$SYS.ACCOUNT.A.DISCONNECT")
    ear.flush()
    one = device(trial, "one")
    one.subscribe(("a/#", 0), ("b", 2))
    trial.note(trial.server.get("/varz")["mqtt"])
    for row in trial.server.get("/connz?mqtt_client=one&subs=1&auth=1")["connections"]:
        row["subscriptions_list"].sort()
        trial.note(unique_masked({**row, "uptime": 0, "idle": 0, "pending_bytes": 0}))
    asker = trial.wire({"user": "sys", "pass": "p"})
    trial.note(json.loads(asker.request("$SYS.REQ.SERVER.PING.CONNZ", b'{"mqtt_client":"one"}').data)["data"]["num_connections"])
    one.disconnect()
    for _ in range(2):
        event = json.loads(ear.take(lambda op: not isinstance(op, str)).data)
        trial.note({**event["client"], "id": 0}, *(event.get(key) for key in ("type", "sent", "received", "reason")))


TENANTS = """
accounts {
  A { jetstream: true, users: [{user: a, password: p}], mappings { ask: asked }, exports: [{service: ask}, {stream: news}] }
  B {
    jetstream: true, users: [{user: b, password: p}]
    imports: [{service: {account: A, subject: ask}}, {stream: {account: A, subject: news}, prefix: a}]
  }
}
"""


@scenario(**mqtt(conf=TENANTS))
def mqtt_between_accounts(trial):
    a, b = device(trial, user="a"), device(trial, user="b")
    a.subscribe(("asked", 2))
    b.subscribe(("a/news", 0))
    for qos in range(3):
        b.publish("ask", "question", qos)
        a.publish("news", "story", qos)
        trial.note(a.receive(), b.receive())


@scenario(**mqtt(conf="no_auth_user: all\nauthorization { users: [{user: all, password: p}, {user: gone, password: p}] }"))
def mqtt_the_will_of_a_user_who_is_removed(trial):
    ear = device(trial)
    ear.subscribe(("w", 0))
    gone = device(trial, user="gone", will=("w", "last words", 1, False))
    conf = pathlib.Path(trial.server.dir, "server.conf")
    conf.write_text(conf.read_text().replace(", {user: gone, password: p}", ""))
    trial.server.signal(signal.SIGHUP)
    trial.note(str(gone.until_closed()), str(ear.receive()))


def end_filter(trial, _, end):
    one, sender = device(trial, "one", clean=False), device(trial)
    sender.publish("a", "kept", 1, retain=True)
    sender.flush()
    one.subscribe(("a", 1))
    trial.note(str(one.next()._replace(id=0)))
    sender.publish("a", "open", 1)
    trial.note(str(one.next()._replace(id=0)))
    end(one)
    one.subscribe(("b", 1))
    for payload in ("first", "second"):
        sender.publish("b", payload, 1)
    while (got := one.next()).payload != b"second":
        trial.note(str(got._replace(id=0)))


table("mqtt unacknowledged messages leave the window", [("with their filter", lambda one: one.unsubscribe("a")), ("with their QoS", lambda one: one.subscribe(("a", 0)))],
      end_filter, **mqtt('max_ack_pending: 2, ack_wait: "1h"'))


@scenario(**mqtt("max_ack_pending: 20000"))
def mqtt_a_filter_that_ends_makes_room_for_others(trial):
    one = device(trial, "one", clean=False)
    trial.note([one.subscribe((topic, 1)) for topic in ("a", "b/#", "c", "a")])
    one.unsubscribe("b/#")
    trial.note([one.subscribe((topic, 1)) for topic in "cde"])


@scenario(**mqtt())
def mqtt_a_held_message_is_retained_when_a_resumed_session_releases_it(trial):
    ear, sender = device(trial), device(trial, "sender", clean=False)
    trial.note(ear.subscribe(("a", 0), ("a", 1)))
    sender.send(publish_packet("a", "held", 2, 7, retain=True))
    sender.answer(mq.PUBREC)
    sender.disconnect()
    sender = device(trial, "sender", clean=False, present=True)
    for _ in range(2):
        sender.ack(mq.PUBREL, 7)
        sender.answer(mq.PUBCOMP)
    sender.publish("a", "next", 1)
    trial.note(str([ear.receive()._replace(id=0) for _ in range(2)]))
    retained(trial, "a", 1, 1)
