"""Links between servers and clusters: their logins, and what crosses them."""

import base64
import hashlib
import hmac
import itertools
import json
import ssl

from lib.server import until
from lib.wire import Msg, Wire

GATEWAY_LOGIN = "authorization { user: gw, password: gw-secret }"
ROUTE_LOGIN = "authorization { user: route, password: route-secret }"
MARKS = itertools.count()
HASH_OF_RIGHT = "$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC"


def proof_of(password, nonce, server_id):
    code = hmac.digest(password.encode(), f"{nonce} {server_id}".encode(), hashlib.sha256)
    return base64.urlsafe_b64encode(code).decode()


def greet(port, user, password, **hello):
    """Our handshake, as a server would speak it; returns the answer to CONNECT."""
    with Wire(port, None) as wire:
        hello = {"link": 1, "server_id": "GUEST", "server_name": "guest", "nonce": "n", "user": user, **hello}
        hello["proof"] = proof_of(password, wire.info["nonce"], hello["server_id"])
        wire.send(f"CONNECT {json.dumps(hello)}\r\n")
        return wire.line()


def settle(publisher, *subscribers):
    """Until the publisher's server knows all that each subscriber has subscribed to, and they have
    all that it has published. Returns the messages of each."""
    all_seen = []
    for wire in subscribers:
        mark = f"mark.{next(MARKS)}"
        wire.sub(mark)
        seen = []

        def has_mark(wire=wire, mark=mark, seen=seen):
            publisher.pub(mark)
            publisher.flush()
            seen.extend(op for op in wire.flush() if isinstance(op, Msg))
            return any(op.subject == mark for op in seen)

        until(has_mark, mark)
        all_seen.append([op for op in seen if not op.subject.startswith("mark.")])
    return all_seen


def subscriber(server, subject, queue=None):
    wire = server.wire()
    wire.sub(subject, queue)
    wire.flush()
    return wire


def counts_of(publisher, subject, wires, total):
    """Publishes so many messages; how many each of the wires gets."""
    settle(publisher, *wires)
    for at in range(total):
        publisher.pub(subject, str(at))
    return [len(seen) for seen in settle(publisher, *wires)]


def pin_of(certs, name):
    key = certs.run("pkey", "-in", certs[name + ".key"], "-pubout")
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert(key.replace("PUBLIC KEY", "CERTIFICATE"))).hexdigest()
