"""Messages that cross a cluster, from clients, leafnodes and MQTT."""

import itertools
import os

from lib.mqtt_wire import device
from lib.server import Server, free_port, until
from lib.wire import Msg, Wire

NUMBERS = itertools.count(1)
MQTT = 'mqtt { listen: "127.0.0.1:-1", ack_wait: "2s" }\n'
PIECE = os.urandom(128 * 1024)


def login(server, user):
    return Wire(server.port, {"user": user, "pass": "p"})


def leafnode(context, name, url):
    conf = f'server_name: {name}\nleafnodes {{ remotes: [{{ url: "nats://{url}" }}] }}\n'
    return Server(context.binary, conf, jetstream=False)


def is_known(wire, subject):
    """A request that nobody wants is refused before the PONG."""
    inbox = wire.new_inbox()
    wire.pub(subject, reply=inbox)
    seen = wire.flush()
    refused = [op for op in seen if isinstance(op, Msg) and op.subject == inbox]
    wire.pending.extend(op for op in seen if op not in refused)
    return not refused


def settle(*wires):
    """Each server knows what clients at the others want by now: it hears of it in order."""
    for listener in wires:
        subject = f"known.{next(NUMBERS)}"
        listener.sub(subject)
        for other in wires:
            if other is not listener:
                until(lambda other=other: is_known(other, subject), subject)


def take(wire, count=1):
    """The next messages that a test has sent."""
    ops = [
        wire.take(lambda op: isinstance(op, Msg) and not op.subject.startswith("known."))
        for _ in range(count)
    ]
    assert None not in ops, f"{len(ops) - ops.count(None)} of {count} came"
    return ops


def end(sender, *listeners):
    """What came at each of them before this. They listen to "end"."""
    sender.pub("end")
    result = []
    for wire in listeners:
        result.append([])
        while (op := take(wire)[0]).subject != "end":
            result[-1].append(op)
    return result


def add_leafnode_ports(cluster):
    ports = {}
    for member in cluster:
        ports[member.name] = free_port()
        member.more += f'leafnodes {{ no_advertise: true, listen: "127.0.0.1:{ports[member.name]}" }}\n'
    return [f"127.0.0.1:{port}" for port in ports.values()]


def connected(member, *args, then=lambda one: True, **options):
    """A server closes a client whose request was lost in an election, and the client comes again."""

    def attempt():
        try:
            one = device(member, *args, **options)
            return then(one) is not False and one
        except ValueError:
            return None

    return until(attempt, member.log_text)


def messages(member):
    return member.get("/jsz").get("messages")
