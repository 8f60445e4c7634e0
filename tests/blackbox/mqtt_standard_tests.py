"""Rules of MQTT 3.1.1 about order, topics, passwords and what is sent again."""

from lib import mqtt_wire as mq
from lib.blackbox.mqtt import broker, state
from lib.mqtt_wire import MqttWire, device, mqtt_port
from lib.server import until
from lib.wire import Wire
from run import test

BACKLOG = 40


def return_to_a_backlog(server):
    """The consumers of four filters send 12 MiB more than the session's window of 32 takes."""
    reader, writer = device(server, "reader", clean=False), device(server, "writer")
    reader.subscribe(*((topic, 1) for topic in "abcd")), reader.disconnect()
    for number in range(BACKLOG):
        for topic in "abcd":
            writer.publish(topic, str(number).ljust(128 * 1024), qos=1)
    return device(server, "reader", clean=False, present=True), writer


def until_all_are_pending(server):
    def pending():
        return sum(each["num_ack_pending"] for each in wire.api("CONSUMER.LIST.$MQTT_msgs")["consumers"])

    with Wire(server.port) as wire:
        until(lambda: pending() == 4 * 32)


@test()
def a_backlog_beyond_the_window_keeps_its_order(context):
    with broker(context, "max_ack_pending: 32\n") as server:
        reader, _ = return_to_a_backlog(server)
        messages = [reader.next() for _ in range(32)]
        until_all_are_pending(server)
        for message in messages:
            reader.ack(mq.PUBACK, message.id)
        messages += [reader.receive() for _ in range(4 * BACKLOG - 32)]
        for topic in "abcd":
            assert [int(each.payload[:9]) for each in messages if each.topic == topic] == list(range(BACKLOG))
        until(lambda: state(server, "msgs")["messages"] == 0)


@test()
def a_backlog_that_is_purged_or_unsubscribed_holds_nothing_up(context):
    with broker(context, "max_ack_pending: 32\n") as server, Wire(server.port) as wire:
        reader, writer = return_to_a_backlog(server)
        messages = [reader.next() for _ in range(32)]
        until_all_are_pending(server)
        wire.api("STREAM.PURGE.$MQTT_msgs")
        reader.unsubscribe("b", "c")
        writer.publish("a", "last", qos=1)
        for message in messages:
            reader.ack(mq.PUBACK, message.id)
        while reader.receive().payload != b"last":
            pass


@test()
def an_mqtt_password_is_binary(context):
    hashed = "$2a$04$abcdefghijklmnopqrstuueEWY93.mY0dJ14GP0/SJ8zsafeCJ/Ue"
    for login in (f'user: u, password: "{hashed}"', r'token: "p\xe4ss\x90"'):
        with broker(context, conf=f"authorization {{ {login}, timeout: 600 }}\n") as server:
            for password, code in ((b"p\xe4ss\x90", 0), (b"p\xe5ss\x90", 5), (b"p\xe4ss\x90\0", 5)):
                assert MqttWire(mqtt_port(server)).connect(user="u", password=password)[1] == code, (login, password)


@test()
def a_subject_without_a_topic_is_not_sent(context):
    with broker(context) as server, Wire(server.port) as wire:
        reader = device(server, "reader")
        reader.subscribe(("a/+", 1))
        for subject in (b"a.c++", b"a.#1", b"a.\xff", b"a.\0", b"a.\xed\xa0\x80", "a.ü".encode()):
            wire.send(b"PUB %s 0\r\n\r\n" % subject)
        assert reader.receive().topic == "a/ü"
        for subject in ("a.c++", "a.stored"):
            wire.request(f"$MQTT.msgs.{subject}", "x", {"Nmqtt-Pub": "1"})
        assert reader.receive().topic == "a/stored"
        until(lambda: state(server, "msgs")["messages"] == 0)


@test()
def a_topic_may_have_spaces(context):
    with broker(context) as server, Wire(server.port) as wire:
        reader, writer = device(server, "reader"), device(server, "writer")
        assert reader.subscribe(("z/Living Room/+", 2)) == [2]
        for qos in (0, 1, 2):
            writer.publish("z/Living Room/ lamp. ", "on", qos, retain=True)
            assert reader.receive().topic == "z/Living Room/ lamp. "
        wire.pub("z.Living/%20Room.door", "open")
        assert reader.receive().topic == "z/Living Room/door"
        late = device(server, "late")
        late.subscribe(("z/#", 0))
        assert late.receive().topic == "z/Living Room/ lamp. "


@test()
def a_wildcard_is_a_whole_level(context):
    with broker(context) as server:
        bad, good = ("a+", "a#", "+a/b", "a/b#", "++", "a.+", "#/a"), ("+", "#", "/+/", "+/a/#")
        assert device(server, "d").subscribe(*((each, 0) for each in bad + good)) == [0x80] * 7 + [0] * 4


@test()
def an_unacknowledged_retained_message_is_sent_again(context):
    users = 'authorization { users: [{user: u, password: p}, {user: denied, password: p, permissions: {subscribe: {deny: "r.*"}}}] }\n'
    with broker(context, conf=users) as server:

        def connect(user="u"):
            return device(server, "d", clean=False, present=None, user=user, password="p")

        reader = connect()
        for qos in (1, 2):
            reader.publish(f"r/{qos}", "kept", qos, retain=True)
            reader.subscribe((f"r/{qos}", qos))
            first = reader.next()
            reader.drop()
            reader = connect()
            assert first.retain and reader.receive() == first._replace(dup=True)
        reader.subscribe(("r/1", 1)), reader.next(), reader.drop()
        assert not any(isinstance(each, mq.Publish) for each in connect("denied").disconnect())


@test()
def the_log_quotes_a_refused_client_id(context):
    with broker(context) as server:
        assert MqttWire(mqtt_port(server)).connect("pump.7\n")[1] == 2
        until(lambda: r'invalid character in client ID: "pump.7\n"' in server.log_text(), server.log_text)
