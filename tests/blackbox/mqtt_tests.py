"""MQTT with a real client, across crashes, and where it promises more than the genuine server."""

import contextlib
import itertools
import queue
import socket
import ssl
import subprocess
import tempfile
import threading

import paho.mqtt.client as paho
from lib import mqtt_wire as mq
from lib.blackbox.backups import genuine
from lib.blackbox.mqtt import PATIENT, broker, state
from lib.blackbox.reloads import reload
from lib.certs import Certs
from lib.identity import Key, answer, body
from lib.mqtt_wire import MqttWire, Publish, connect_packet, device, mqtt_block, mqtt_port, publish_packet
from lib.server import HANG_S, Server, until
from lib.wire import Msg, Wire
from run import test

HASH_OF_P = "$2a$04$abcdefghijklmnopqrstuudMegMbPN37MbpdEfAtP66w1z0RBCtLG"


@contextlib.contextmanager
def paho_client(port, name, tls=None, **options):
    """Its events are what CONNACK and SUBACK say, and messages."""
    client, events = paho.Client(paho.CallbackAPIVersion.VERSION2, name, reconnect_on_failure=False, **options), queue.Queue()
    client.on_connect = lambda _, __, flags, code, ___: events.put(str(code))
    client.on_subscribe = lambda _, __, ___, codes, ____: events.put([code.value for code in codes])
    client.on_message = lambda _, __, message: events.put((message.topic, message.payload, message.qos, bool(message.retain)))
    client.connect_timeout = HANG_S
    if tls:
        client.tls_set_context(tls)
    client.connect("127.0.0.1", port, keepalive=int(HANG_S))
    client.loop_start()
    try:
        yield client, lambda: events.get(timeout=HANG_S)
    finally:
        client.disconnect()
        with contextlib.suppress(AttributeError):  # paho raises it if its thread ends at this moment.
            client.loop_stop()


@test()
def paho_speaks_mqtt_over_tcp_tls_and_websockets(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server")
        block, tls = "tls { %s }" % certs.block(more=f"timeout: {HANG_S}"), ssl.create_default_context(cafile=certs["ca.pem"])
        conf = f'allow_non_tls: true\nwebsocket {{ listen: "127.0.0.1:-1", handshake_timeout: "{HANG_S:g}s", {block} }}\n'
        with broker(context, block, conf) as server:
            port, websocket = mqtt_port(server), int(server.ports["websocket"][0].rsplit(":", 1)[1])
            ways = [(port, None, "tcp"), (port, tls, "tcp"), (websocket, tls, "websockets")]
            for at, (port, tls, transport) in enumerate(ways * 3):  # most names belong to another worker
                with paho_client(port, f"paho{at}", tls, transport=transport) as (client, event):
                    assert event() == "Success"
                    client.publish(f"{at}/kept", b"old", 1, retain=True)
                    client.subscribe(f"{at}/#", 2)
                    assert (event(), event()) == ([2], (f"{at}/kept", b"old", 1, True))
                    for qos in range(3):
                        client.publish(f"{at}/x", b"%d" % qos * 20000, qos)
                        assert event() == (f"{at}/x", b"%d" % qos * 20000, qos, False)
            until(lambda: server.get("/varz")["connections"] == 0)


@test()
def other_versions_of_mqtt_are_refused_by_name(context):
    with broker(context) as server:
        for protocol in (paho.MQTTv31, paho.MQTTv5):
            with paho_client(mqtt_port(server), "other", protocol=protocol) as (_, event):
                assert event() == "Unsupported protocol version"
        until(lambda: server.log_text().count("use MQTT 3.1.1") == 2)


@test()
def mqtt_options_that_cannot_work_refuse_the_start(context):
    for text, said in (
        ("mqtt { port: -1 }", "mqtt requires JetStream to be enabled"),
        ("mqtt { port: -1 }\ncluster { port: -1 }", "mqtt requires server name"),
        ("mqtt: 1883", "Expected mqtt to be a map"),
        ("mqtt { max_ack_pending: 65536 }", "should in [0..65535] range"),
        ('mqtt { port: -1, ack_wait: "-1s" }', "ack wait must be a positive value"),
        ('mqtt { port: -1, js_api_timeout: "-1s" }', "JS API timeout must be a positive value"),
        ('mqtt { port: -1, js_domain: "a.b" }\nleafnodes { port: -1 }', 'invalid js_domain "a.b"'),
        ("mqtt { port: -1, no_auth_user: x }", 'no_auth_user: "x"'),
        ("mqtt { port: -1, authorization { token: t } }\nauthorization { users: [{user: a}] }", "token not compatible"),
    ):
        with tempfile.NamedTemporaryFile("w") as file:
            print(text, file=file, flush=True)
            done = subprocess.run([context.binary, "-c", file.name], capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 1 and said in done.stderr, (text, done.stderr)


def code_of(server, tls=None, **options):
    return MqttWire(mqtt_port(server), tls).connect("login", **options)[1]


@test()
def mqtt_clients_log_in_by_certificate_hashed_token_and_bearer_jwt(context):
    patient = f"authorization {{ timeout: {HANG_S} }}\n"
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server")
        block = "tls { %s }" % certs.block(more=f"verify_and_map: true, timeout: {HANG_S}")
        with broker(context, patient + block, 'authorization { users: [{user: "CN=ann"}] }') as server:
            for name, code in (("eve", 5), ("ann", 0)):
                certs.make(name, f"/CN={name}")
                tls = ssl.create_default_context(cafile=certs["ca.pem"])
                tls.load_cert_chain(certs[f"{name}.pem"], certs[f"{name}.key"])
                assert code_of(server, tls) == code
    with broker(context, patient, f'authorization {{ token: "{HASH_OF_P}" }}') as server:
        assert [code_of(server, user="any", password=secret) for secret in "qp"] == [5, 0]
    operator, system, account = Key("O"), Key("A"), Key("A")
    limits = {"disk_storage": -1, "streams": -1, "consumer": -1}
    conf = f"""operator: {operator.operator()}\nsystem_account: {system.public}\nresolver: MEMORY
        resolver_preload {{ {system.public}: {operator.account(system)}, {account.public}: {operator.account(account, limits=limits)} }}"""
    with broker(context, patient, conf) as server:
        for is_bearer, way, code in ((False, "MQTT", 5), (True, "STANDARD", 5), (True, "MQTT", 0)):
            token = account.user(Key("U"), bearer_token=is_bearer, allowed_connection_types=[way])
            assert code_of(server, user="any", password=token) == code


@test()
def an_auth_callout_decides_about_mqtt_clients(context):
    issuer = Key("A")
    conf = f"authorization {{ timeout: {HANG_S}, users: [{{user: auth, password: p}}], auth_callout {{ issuer: {issuer.public}, auth_users: [auth] }} }}"
    with broker(context, conf=conf) as server, Wire(server.port, {"user": "auth", "pass": "p"}) as service:
        service.sub("$SYS.REQ.USER.AUTH")
        service.flush()
        for verdict, code in (({"error": "no"}, 5), ({"user": {"top": {"aud": "$G"}}}, 0)):
            one = MqttWire(mqtt_port(server))
            one.send(connect_packet("meter", user="ann", password="secret"))
            message = service.take(lambda op: not isinstance(op, str))
            request = body(message.data.decode())
            assert request["nats"]["client_info"]["mqtt_id"] == "meter" and request["nats"]["connect_opts"]["pass"] == "secret"
            service.pub(message.reply, answer(request, issuer, **verdict).encode())
            assert one.answer(mq.CONNACK)[1] == code


def leave_state(server):
    """A session with a message that waits, a retained message, and both halves of QoS 2."""
    away, sender = device(server, "away", clean=False), device(server, "sender", clean=False)
    away.subscribe(("a/#", 2))
    away.disconnect()
    with Wire(server.port) as wire:
        until(lambda: not any(one.get("push_bound") for one in wire.api("CONSUMER.LIST.$MQTT_msgs")["consumers"]))
    sender.publish("kept", "retained", 1, retain=True)
    sender.publish("a/x", "waits", 2)
    sender.send(publish_packet("a", "held", 2, 9999))
    sender.answer(mq.PUBREC)
    return sender


def find_state(server):
    away = device(server, "away", clean=False, present=True)
    assert away.receive()[:3] == ("a/x", b"waits", 2)
    sender = device(server, "sender", clean=False, present=True)
    sender.ack(mq.PUBREL, 9999)
    sender.answer(mq.PUBCOMP)
    assert away.receive()[:3] == ("a", b"held", 2)
    sender.subscribe(("+", 0))
    assert sender.flush() == [Publish("kept", b"retained", retain=True)]


@test()
def what_mqtt_has_acknowledged_survives_a_kill(context):
    with broker(context) as server:
        counter = device(server, "counter", clean=False)
        counter.subscribe(("n", 1))
        counter.disconnect()
        sender = leave_state(server)
        sender.send(b"".join(publish_packet("n", str(at), 1, at) for at in range(1, 3000)))
        for at in range(1, 1500):
            assert sender.answer(mq.PUBACK) == mq.number(at)
        server.kill()
        find_state(server.start())
        counter = device(server, "counter", clean=False, present=True)
        assert [int(counter.receive().payload) for _ in range(1, 1500)] == list(range(1, 1500))


@test()
def mqtt_goes_on_with_the_store_of_the_genuine_server(context):
    with tempfile.TemporaryDirectory() as folder:
        with Server(genuine(), conf=mqtt_block(), directory=folder) as server:
            leave_state(server)
        with broker(context, directory=folder) as server:
            find_state(server)


@test()
def mqtt_uses_the_streams_of_a_hub(context):
    own_store = ("js_domain: hub", "", "domain: leaf\n")
    no_store = ("", 'default_js_domain { "$G": hub }\n', False)
    for binary, (more, conf, jetstream) in itertools.product((context.binary, genuine()), (own_store, no_store)):
        with Server(binary, conf='leafnodes { listen: "127.0.0.1:-1" }\n' + mqtt_block(), jetstream="domain: hub\n", monitor=True) as hub:
            remote = 'leafnodes { remotes: [{url: "nats://127.0.0.1:%d"}] }' % hub.get("/varz")["leaf"]["port"]
            with broker(context, more, conf + remote, jetstream=jetstream) as leaf:
                sender = leave_state(hub)
                find_state(leaf)
                assert sender.until_closed() == []
                first = device(leaf, "twin")
                device(hub, "twin")
                assert first.until_closed() == []


@test()
def mqtt_asks_only_its_own_jetstream_though_the_hub_shares_the_api(context):
    shared = 'default_js_domain { "$G": "" }\n'
    with Server(context.binary, conf=shared + 'leafnodes { listen: "127.0.0.1:-1" }\n' + mqtt_block(), monitor=True) as hub:
        device(hub)  # its streams are there, and it would say so first
        remote = 'leafnodes { remotes: [{url: "nats://127.0.0.1:%d"}] }' % hub.get("/varz")["leaf"]["port"]
        with Wire(hub.port) as spy, broker(context, conf=shared + remote) as leaf, Wire(leaf.port) as wire:
            spy.sub("$MQTT.sess.>")
            spy.sub("$JS.API.>")
            until(lambda: wire.pub("$JS.API.LINKED", "") or any(isinstance(op, Msg) for op in spy.flush()))
            one = device(leaf, "one")
            assert one.subscribe(("a", 1)) == [1]
            one.publish("a", "x", 1)
            assert one.receive()[:2] == ("a", b"x")
            wire.pub("$JS.API.LAST", "")
            while (subject := spy.take(lambda op: isinstance(op, Msg)).subject) != "$JS.API.LAST":
                assert subject == "$JS.API.LINKED"


@test()
def an_account_without_jetstream_leaves_the_shared_api_and_mqtt_to_the_hub(context):
    account = 'default_js_domain { A: "" }\nno_auth_user: a\naccounts { A { users: [{user: a, password: p}] } }\n'
    with Server(context.binary, conf='leafnodes { listen: "127.0.0.1:-1" }\n', monitor=True) as hub:
        remote = 'leafnodes { remotes: [{url: "nats://127.0.0.1:%d", account: A}] }' % hub.get("/varz")["leaf"]["port"]
        with Server(context.binary, conf=account + mqtt_block(PATIENT) + remote) as leaf, Wire(leaf.port) as wire:
            until(lambda: "error" not in wire.api("STREAM.NAMES"))
            one = device(leaf, "one")
            assert one.subscribe(("a", 1)) == [1]
            one.publish("a", "x", 1)
            assert one.receive()[:2] == ("a", b"x")
            assert state(hub, "sess")["messages"] == 1


@contextlib.contextmanager
def hub_and_leafnode_of_another_domain(context):
    """Account A of the leafnode has no JetStream, and uses that of the hub, which has no domain."""
    account = 'default_js_domain { A: "" }\nno_auth_user: a\naccounts { A { users: [{user: a, password: p}] } }\n'
    with broker(context, conf='leafnodes { listen: "127.0.0.1:-1" }\n') as hub:
        remote = 'leafnodes { remotes: [{url: "nats://127.0.0.1:%d", account: A}] }' % hub.get("/varz")["leaf"]["port"]
        with broker(context, conf=account + remote, jetstream="domain: edge\n") as leaf, Wire(leaf.port) as wire:
            until(lambda: "error" not in wire.api("STREAM.NAMES"))
            yield hub, leaf


@test()
def sessions_at_a_hub_without_a_domain_do_not_take_the_domain_of_the_leafnode(context):
    with hub_and_leafnode_of_another_domain(context) as (hub, leaf):
        first = device(leaf, "one", clean=False)
        with Wire(hub.port) as wire:
            assert wire.api("STREAM.INFO.$MQTT_sess")["config"]["subjects"] == ["$MQTT.sess.>"]
        device(hub, "one", clean=False, present=True)
        assert first.until_closed() == []


@test()
def a_stream_of_sessions_that_has_the_domain_of_the_leafnode_goes_on(context):
    with hub_and_leafnode_of_another_domain(context) as (hub, leaf), Wire(hub.port) as wire:
        config = {"name": "$MQTT_sess", "subjects": ["$MQTT.sess.edge.>"], "max_msgs_per_subject": 1}
        assert "error" not in wire.api("STREAM.CREATE.$MQTT_sess", config)
        device(leaf, "one", clean=False).disconnect()
        device(leaf, "one", clean=False, present=True)


@test()
def sessions_that_have_the_domain_of_the_leafnode_go_on(context):
    with hub_and_leafnode_of_another_domain(context) as (hub, leaf), Wire(hub.port) as wire:
        config = {"name": "$MQTT_sess", "subjects": ["$MQTT.sess.edge.>"], "max_msgs_per_subject": 1}
        assert "error" not in wire.api("STREAM.CREATE.$MQTT_sess", config)
        device(leaf, "one", clean=False).disconnect()
        assert "error" not in wire.api("STREAM.UPDATE.$MQTT_sess", config | {"subjects": ["$MQTT.sess.>"]})
        leaf.stop()
        leaf.start()
        with Wire(leaf.port) as again:
            until(lambda: "error" not in again.api("STREAM.NAMES"))
        device(leaf, "one", clean=False, present=True)


@test()
def a_leafnode_with_the_subjects_of_mqtt_in_its_allow_lists_uses_the_hubs_streams(context):
    rights = '{publish: [a, "$JS.hub.API.>", "$JS.ACK.>", "$MQTT.>"], subscribe: {allow: [a, "$MQTT.>"], deny: "$MQTT.msgs.secret"}}'
    door = f'leafnodes {{ listen: "127.0.0.1:-1" }}\nno_auth_user: all\naccounts {{ A {{ jetstream: true, users: [{{user: all, password: p}}, {{user: edge, password: p, permissions: {rights}}}] }} }}\n'
    for above, below in ((context.binary, context.binary), (context.binary, genuine()), (genuine(), context.binary)):
        with Server(above, conf=door + mqtt_block(), jetstream="domain: hub\n", monitor=True) as hub:
            remote = 'leafnodes { remotes: [{url: "nats://edge:p@127.0.0.1:%d"}] }' % hub.get("/varz")["leaf"]["port"]
            with Server(below, conf=f'server_name: edge\ndefault_js_domain {{ "$G": hub }}\n{mqtt_block(PATIENT)}{remote}', jetstream=False) as leaf, Wire(leaf.port) as spy:
                until(lambda hub=hub: hub.get("/leafz")["leafnodes"])
                sender = device(hub)
                spy.sub("$MQTT.msgs.*")
                spy.flush()
                receiver = device(leaf)
                assert receiver.subscribe(("a", 1)) == [1]
                for topic in ("secret", "a"):
                    sender.publish(topic, "down", 1)
                assert receiver.receive()[:2] == ("a", b"down")
                assert "$MQTT.msgs.secret" not in [op.subject for op in spy.flush() if isinstance(op, Msg)]


@test()
def an_allow_list_keeps_a_leafnode_from_the_messages_of_mqtt(context):
    def crossing(below, more):
        """The subjects that the leafnode hears, and the payloads that a subscriber of the hub gets."""
        rights = f"{{allow: [open {more}]}}"
        edge = f"{{user: edge, password: p, permissions: {{publish: {rights}, subscribe: {rights}}}}}"
        users = f"no_auth_user: all\nauthorization {{ users: [{{user: all, password: p}}, {edge}] }}\n"
        with broker(context, conf='leafnodes { listen: "127.0.0.1:-1" }\n' + users) as hub, Wire(hub.port) as here:
            remote = f'leafnodes {{ remotes: [{{url: "nats://edge:p@127.0.0.1:{hub.get("/varz")["leaf"]["port"]}"}}] }}'
            with Server(below, conf=remote, jetstream=False) as leaf, Wire(leaf.port) as there:
                for subject in ("$MQTT.>", ">", "open"):
                    there.sub(subject)
                until(lambda: here.pub("open", "") or any(isinstance(op, Msg) for op in there.flush()))
                receiver, sender = device(hub), device(hub)
                assert receiver.subscribe(("secret", 1)) == [1]
                sender.publish("secret", "first", 1)
                here.pub("open", "down")
                heard = set()
                while (message := there.take(lambda op: isinstance(op, Msg))).data != b"down":
                    heard.add(message.subject)
                here.sub("open")
                there.pub("$MQTT.msgs.secret", "forged", headers={"Nmqtt-Pub": "1"})
                until(lambda: there.pub("open", "up") or any(isinstance(op, Msg) for op in here.flush()))
                sender.publish("secret", "last", 1)
                return heard, list(iter(lambda: receiver.receive()[1], b"last"))

    for below in (context.binary, genuine()):
        heard, got = crossing(below, ', "$MQTT.>"')
        assert "$MQTT.msgs.secret" in heard and got == [b"first", b"forged"], (heard, got)
        heard, got = crossing(below, "")
        assert heard <= {"open"} and got == [b"first"], (heard, got)


@test()
def clean_mqtt_sessions_leave_nothing_behind(context):
    with broker(context) as server:
        for end in (lambda: one.drop(), lambda: (server.kill(), device(server.start()).disconnect())):
            one = device(server)
            one.subscribe(("a", 2))
            one.publish("a", "unread", 1)
            one.send(publish_packet("a", "unreleased", 2))
            one.answer(mq.PUBREC)
            end()
            until(lambda: all(state(server, name)[key] == 0 for name in ("sess", "msgs", "out", "qos2in") for key in ("messages", "consumer_count")))


@test()
def a_resumed_mqtt_session_gets_at_once_what_it_has_not_acknowledged(context):
    with broker(context) as server:
        one, sender = device(server, "one", clean=False), device(server)
        one.subscribe(("a", 2))
        for qos in (2, 1, 2):
            sender.publish("a", f"with {qos}", qos)
        first, *others = (one.next() for _ in range(3))
        one.ack(mq.PUBREC, first.id)
        one.answer(mq.PUBREL)
        one.drop()
        with Wire(server.port) as wire:  # until then the consumer sends, and a repeat is marked
            until(lambda: not wire.api("CONSUMER.LIST.$MQTT_msgs")["consumers"][0].get("push_bound"))
        sender.publish("a", "later", 1)
        again = device(server, "one", clean=False, present=True)
        assert again.answer(mq.PUBREL) == mq.number(first.id)
        got = [again.next() for _ in range(3)]
        assert got == [*(m._replace(dup=True) for m in others), Publish("a", b"later", 1, 4)], got


@test()
def a_resumed_mqtt_session_gets_at_once_what_was_on_its_way_to_the_former_connection(context):
    for is_former_gone in (True, False):
        with broker(context) as server, Wire(server.port) as former:
            one, sender = device(server, "one", clean=False), device(server)
            one.subscribe(("a", 2))
            sender.publish("a", "released", 2)
            released = one.next()
            one.drop()
            inboxes = [former.api(f"CONSUMER.LIST.$MQTT_{name}")["consumers"][0]["config"]["deliver_subject"] for name in ("msgs", "out")]
            sids = [former.sub(inbox) for inbox in inboxes]  # they take what the session never sees
            former.flush()
            for qos in (1, 2):
                sender.publish("a", f"with {qos}", qos)
            former.take(lambda op: isinstance(op, Msg) and op.data == b"with 2")
            stored = former.api("CONSUMER.LIST.$MQTT_out")["consumers"][0]["config"]["filter_subject"]
            former.request(stored, b"", {"Nmqtt-PubRel": "77"})
            if is_former_gone:
                former.send("".join(f"UNSUB {sid}\r\n" for sid in sids).encode())
            former.flush()
            again = device(server, "one", clean=False, present=True)
            assert again.answer(mq.PUBREL) == mq.number(77)
            got = [again.next() for _ in range(3)]
            assert got[0] == released._replace(dup=True)
            assert [message[:3] for message in got[1:]] == [("a", b"with 1", 1), ("a", b"with 2", 2)]


@test()
def an_mqtt_connection_gets_no_message_twice_before_ack_wait(context):
    with broker(context) as server, Wire(server.port) as other:
        one, sender = device(server, "one", clean=False), device(server)
        one.subscribe(("a", 1))
        sender.publish("a", "first", 1)
        assert one.next().payload == b"first"
        other.sub(other.api("CONSUMER.LIST.$MQTT_msgs")["consumers"][0]["config"]["deliver_subject"])
        other.take(lambda op: isinstance(op, Msg) and op.data == b"first")  # the consumer has repeated it
        sender.publish("a", "second", 1)
        assert one.next().payload == b"second"


@test()
def unacknowledged_mqtt_messages_come_first_after_a_restart(context):
    with broker(context) as server:
        one, sender = device(server, "one", clean=False), device(server)
        one.subscribe(("a", 1))
        sender.publish("a", "first", 1)
        one.next()
        server.stop()
        device(server.start()).publish("a", "second", 1)
        again = device(server, "one", clean=False, present=True)
        assert [again.receive().payload for _ in range(2)] == [b"first", b"second"]


@test()
def retained_mqtt_messages_in_the_layout_before_2_10_are_refused_with_advice(context):
    with broker(context) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.$MQTT_rmsgs", {"name": "$MQTT_rmsgs", "subjects": ["$MQTT.rmsgs"]})
        one = MqttWire(mqtt_port(server))
        one.send(connect_packet("one"))
        assert one.until_closed() == []
        until(lambda: "the layout of nats-server before 2.10: let an MQTT client connect to a newer" in server.log_text())
        wire.api("STREAM.DELETE.$MQTT_rmsgs")
        device(server).publish("a", "kept", 1, retain=True)


@test()
def the_window_of_an_mqtt_session_holds_over_its_filters(context):
    with broker(context, "max_ack_pending: 2") as server:
        one, sender = device(server), device(server)
        one.subscribe(*((topic, 1) for topic in "abc"))
        for at in range(30):
            sender.publish("abc"[at % 3], str(at), 1)
        got = [one.next(), one.next()]
        assert one.flush() == []
        for at in range(28):
            one.ack(mq.PUBACK, got[at].id)
            got.append(one.next())
        for at, topic in enumerate("abc"):
            assert [int(m.payload) for m in got if m.topic == topic] == list(range(at, 30, 3))


@test()
def retained_mqtt_messages_beyond_max_pending_reach_their_subscriber(context):
    with broker(context, conf="max_pending: 2MB\nwrite_deadline: '1h'") as server:
        one, sender = device(server), device(server)
        one.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        sender.send(b"".join(publish_packet(f"r/{at:03}", bytes([at]) * 100_000, retain=True) for at in range(100)))
        for topic in ("$hidden", "r/*"):
            sender.publish(topic, "x", retain=True)
        one.subscribe(("#", 0))
        sender.publish("r/099", "live")
        got = [one.next() for _ in range(101)]
        assert sorted(got[:100]) == [Publish(f"r/{at:03}", bytes([at]) * 100_000, retain=True) for at in range(100)]
        assert got[100] == Publish("r/099", b"live")


@test()
def retained_mqtt_messages_come_whole_over_many_pages(context):
    kept = [Publish(f"r/{at:03}/ü", bytes(range(at % 256 + 1)), retain=True) for at in range(600)]
    with broker(context) as server:
        one = device(server)
        one.send(b"".join(publish_packet(message.topic, message.payload, retain=True) for message in kept))
        one.publish("r/300/other", "x", retain=True)
        one.publish(kept.pop(256).topic, "", retain=True)
        one.flush()
        one.subscribe(("r/+/ü", 0))
        assert sorted(one.flush()) == kept


@test()
def mqtt_messages_of_qos_2_keep_their_order_beyond_the_cache(context):
    with broker(context) as server:
        one, sender = device(server), device(server)
        one.subscribe(("a", 1))
        payloads = [bytes([at]) * (300_000 if at % 2 else 1) for at in range(12)]
        sender.send(b"".join(publish_packet("a", data, 2, at + 1) for at, data in enumerate(payloads)))
        sender.send(b"".join(mq.packet(mq.PUBREL, mq.number(at + 1)) for at in range(12)))
        assert [one.receive().payload for _ in payloads] == payloads
        assert [sender.next() for _ in range(24)] == [(kind, mq.number(at + 1)) for kind in (mq.PUBREC, mq.PUBCOMP) for at in range(12)]


@test()
def mqtt_client_ids_with_dots_have_sessions_of_their_own(context):
    with broker(context) as server:
        one, sender = device(server), device(server, "pi.1", clean=False)
        one.subscribe(("a", 1))
        sender.send(publish_packet("a", "held", 2, 1))
        assert sender.next() == (mq.PUBREC, mq.number(1))
        other = device(server, "pi", clean=False)
        other.send(publish_packet("a", "discarded", 2, 1))
        assert other.next() == (mq.PUBREC, mq.number(1))
        other = device(server, "pi")
        sender = device(server, "pi.1", clean=False, present=True)
        sender.send(mq.packet(mq.PUBREL, mq.number(1)))
        assert one.receive().payload == b"held"


@test()
def mqtt_acknowledges_nothing_that_jetstream_refuses(context):
    with broker(context) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.$MQTT_msgs", {"name": "$MQTT_msgs", "subjects": ["$MQTT.msgs.>"], "max_msg_size": 100, "max_consumers": 1})
        one = device(server, "one", clean=False)
        assert one.subscribe(("a", 1)) == [1] and one.subscribe(("b/#", 2), ("c", 0)) == [128, 0]
        one.send(publish_packet("a", "x" * 200, 1))
        assert one.until_closed() == []
        wire.api("STREAM.DELETE.$MQTT_msgs")
        one = device(server, "one", clean=False, present=True)
        for topic in "bca":
            one.publish(topic, "x", 1)
        assert [one.receive()[:3] for _ in range(2)] == [("c", b"x", 0), ("a", b"x", 1)]


@test()
def mqtt_bounds_what_a_connection_may_send(context):
    with broker(context) as server:
        stranger = MqttWire(mqtt_port(server))
        stranger.send(mq.packet(mq.CONNECT, bytes(400_000))[:10])
        assert stranger.until_closed() == []
        longest = "t" * 60 * 1024
        one = device(server, longest)
        assert one.subscribe((longest, 2), ("." * 65535, 0)) == [2, 128]
        one.publish(longest, "x", 2, retain=True)
        assert one.receive().topic == longest
        one.send(publish_packet(longest + "t"))
        assert one.until_closed() == []
    with broker(context, "authorization { token: t, timeout: 0.05 }") as server:
        assert MqttWire(mqtt_port(server)).until_closed() == []


@test()
def mqtt_clients_may_leave_in_the_middle_of_anything(context):
    def come_and_go(name):
        script = connect_packet(name, will=("a/w", "x", 1, True)) + mq.packet(mq.SUBSCRIBE, mq.number(1) + mq.string("a/#") + b"\2")
        script += publish_packet("a", "x", 2, retain=True) + mq.packet(mq.PUBREL, mq.number(1)) + mq.packet(mq.UNSUBSCRIBE, mq.number(2) + mq.string("a/#"))
        for answers in range(6):
            one = MqttWire(port)
            one.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, b"\1\0\0\0\0\0\0\0")
            one.send(script)
            for _ in range(answers):
                one.read()
            one.close()

    with broker(context) as server:
        port = mqtt_port(server)
        threads = [threading.Thread(target=come_and_go, args=(name,)) for name in ("", "", "a", "b", "b")]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        until(lambda: all(state(server, name)[key] == 0 for name in ("sess", "msgs", "out", "qos2in") for key in ("messages", "consumer_count")))


@test()
def a_reload_changes_mqtt_settings_and_rights(context):
    def text(window, rights):
        return mqtt_block(f"{PATIENT}max_ack_pending: {window}") + f"no_auth_user: all\nauthorization {{ timeout: {HANG_S}, users: [{{user: all, password: p}}, {{user: ann, password: p, permissions: {{publish: {rights}, subscribe: {rights}}}}}] }}"

    with Server(context.binary, conf="# changes\n" + text(1, "[a, b]"), monitor=True) as server:
        ann, other = device(server, user="ann", password="p"), device(server)
        ann.subscribe(("a", 1))
        for topic in "ab":
            ann.publish(topic, "kept", retain=True)
        ann.flush()
        reload(server, text(3, "[b]"))
        until(lambda: state(server, "rmsgs")["messages"] == 1)
        assert ann.subscribe(("b", 1)) == [1]
        for topic in "abbb":
            other.publish(topic, "new", 1)
        assert [ann.next()[:2] for _ in range(4)] == [("b", b"kept")] + [("b", b"new")] * 3
        until(lambda: "Reloaded: max_ack_pending = 3" in server.log_text())


@test()
def a_sweep_of_retained_mqtt_messages_is_repeated_after_a_failure(context):
    def text(rights, more=""):
        users = f"[{{user: all, password: p}}, {{user: ann, password: p, permissions: {{publish: {rights}}}}}]"
        return mqtt_block() + f"no_auth_user: all\nauthorization {{ timeout: {HANG_S}, users: {users} }}\n{more}"

    with Server(context.binary, conf="# changes\n" + text("[a]"), monitor=True) as server, Wire(server.port) as wire:
        ann = device(server, user="ann", password="p")
        ann.publish("a", "kept", 1, retain=True)
        until(lambda: state(server, "rmsgs")["messages"] == 1)
        wire.sub("listing")
        wire.flush()
        reload(server, text("[b]", "mappings { '$JS.API.STREAM.INFO.$MQTT_rmsgs': listing }"))
        for listing in ('{"error":{"err_code":10008,"description":"unavailable"}}', '{"total":1,"state":{"subjects":{"$MQTT.rmsgs.a":1}}}'):
            wire.pub(wire.take(lambda op: isinstance(op, Msg) and op.subject == "listing").reply, listing)
        until(lambda: "error" in wire.api("STREAM.MSG.GET.$MQTT_rmsgs", {"seq": 1}))


@test()
def retained_mqtt_messages_come_and_go_by_a_source(context):
    with broker(context) as server, Wire(server.port) as wire:
        one = device(server)
        wire.api("STREAM.CREATE.FAR", {"name": "FAR", "subjects": ["far.>"]})
        source = {"name": "FAR", "subject_transforms": [{"src": "far.>", "dest": "$MQTT.rmsgs.>"}]}
        wire.api("STREAM.UPDATE.$MQTT_rmsgs", {**wire.api("STREAM.INFO.$MQTT_rmsgs")["config"], "sources": [source]})
        wire.request("far.a", b"kept", {"Nmqtt-RFlags": "1"})
        until(lambda: (now := state(server, "rmsgs"))["messages"] and now["consumer_count"])
        one.subscribe(("a", 0))
        assert one.next() == Publish("a", b"kept", retain=True)
        wire.request("far.a", b"", {"Nmqtt-RFlags": "-1"})
        until(lambda: state(server, "rmsgs")["messages"] == 0)


@test()
def a_clean_mqtt_session_is_deleted_when_jetstream_works_again(context):
    broken = '# changes\nmappings { "$JS.API.CONSUMER.DELETE.*.*": broken }'
    with Server(context.binary, conf="workers: 1\n" + mqtt_block() + broken, monitor=True) as server, Wire(server.port) as wire:
        wire.sub("broken")
        wire.flush()
        one = device(server)
        one.subscribe(("a", 1))
        one.disconnect()
        wire.pub(wire.take(lambda op: not isinstance(op, str)).reply, b'{"error":{"err_code":10008,"description":"unavailable"}}')
        until(lambda: "unable to delete consumer: unavailable (10008)" in server.log_text())
        reload(server, "")
        device(server).disconnect()
        until(lambda: state(server, "msgs")["consumer_count"] == state(server, "sess")["messages"] == 0)


@test()
def mqtt_clients_cannot_write_to_the_streams_of_mqtt(context):
    conf = f"no_auth_user: ann\nauthorization {{ timeout: {HANG_S}, users: [{{user: ann, password: p, permissions: {{publish: {{deny: valve}}}}}}] }}"
    with broker(context, conf=conf) as server:
        valve, one = device(server), device(server)
        valve.subscribe(("+", 1))
        for qos in (1, 2):
            one.publish("$MQTT/msgs/valve", "open", qos)
        one.publish("end", "", 1)
        assert valve.receive().topic == "end"


@test()
def mqtt_waits_for_its_stream_although_somebody_subscribes_to_everything(context):
    """A stream between two leaders has no subscription either."""
    with broker(context, 'js_api_timeout: "1h"\n') as server, Wire(server.port) as wire:
        watcher, one = device(server), device(server, "one")
        watcher.subscribe(("#", 0))
        config = wire.api("STREAM.INFO.$MQTT_msgs")["config"]
        wire.api("STREAM.DELETE.$MQTT_msgs")
        one.send(publish_packet("a", b"late", 1))
        while watcher.next().payload != b"late":
            pass
        wire.api("STREAM.CREATE.$MQTT_msgs", config)
        one.answer(mq.PUBACK)


@test()
def mqtt_takes_no_new_message_for_a_duplicate_after_a_stream_was_deleted(context):
    with broker(context) as server, Wire(server.port) as wire:
        reader, one = device(server), device(server, "one")
        reader.subscribe(("a", 1))
        one.publish("a", "first", 2)
        config = wire.api("STREAM.INFO.$MQTT_qos2in")["config"]
        wire.api("STREAM.DELETE.$MQTT_qos2in")
        wire.api("STREAM.CREATE.$MQTT_qos2in", config)
        one.publish("a", "second", 2)
        one.publish("a", "end", 1)
        assert [reader.receive().payload for _ in range(2)] == [b"first", b"second"]


@test()
def a_held_mqtt_message_may_have_any_topic(context):
    with broker(context) as server:
        reader, one = device(server), device(server, "one", clean=False)
        reader.subscribe(("a/#", 0))
        one.send(publish_packet("a/>/b", "held", 2))
        one.answer(mq.PUBREC)
        one.drop()
        one = device(server, "one", clean=False, present=True)
        one.ack(mq.PUBREL, 1)
        one.answer(mq.PUBCOMP)
        assert reader.next() == Publish("a/>/b", b"held")


@test()
def a_reload_keeps_the_certificates_of_permitted_sparkplug_births(context):
    def text(rights):
        return mqtt_block() + f'no_auth_user: ann\nauthorization {{ timeout: {HANG_S}, users: [{{user: ann, password: p, permissions: {{publish: ["$JS.>", "{rights}"]}}}}] }}'

    with Server(context.binary, conf="# changes\n" + text("spBv1//0.>"), monitor=True) as server:
        one = device(server)
        for group in "ab":
            one.publish(f"spBv1.0/{group}/NBIRTH/node", "born", 1)
        reload(server, text("spBv1//0.a.>"))
        until(lambda: "b.NBIRTH.node" in server.log_text() and state(server, "rmsgs")["messages"] < 2)
        one.subscribe(("$sparkplug/#", 0))
        assert [message.topic for message in one.flush()] == ["$sparkplug/certificates/spBv1.0/a/NBIRTH/node"]


@test()
def an_mqtt_filter_that_changes_within_a_packet_floods_no_api(context):
    with broker(context) as server, Wire(server.port) as wire:
        one = device(server)
        assert one.subscribe(*[("a", 1), ("a", 0)] * 500) == [1, 0] * 500
        assert wire.api("INFO")["api"]["total"] < 1100  # 1000 look for retained messages
