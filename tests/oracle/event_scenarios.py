"""What the system account is told of connections (who came, who went and why, how many there are) and of the server itself."""
import json, re, signal

from oracle import scenario
from lib.wire import Msg, Wire

CONF = """
accounts { $SYS { users [{user: sys, password: sys}] }, A { users [{user: a, password: a}] }, B { users [{user: b, password: b}] } }
no_auth_user: a
server_name: here
server_tags: [x, y]
"""
GLOBAL = """
accounts { $SYS { users [{user: sys, password: sys}] } }
authorization { users [{user: g, password: g}] }
no_auth_user: g
"""
HUB = 'leafnodes { listen: "127.0.0.1:-1" }\n'
A, B, G, SYSTEM = ({"user": name, "pass": name} for name in ("a", "b", "g", "sys"))


def listener(trial, *subjects, user=SYSTEM):
    wire = trial.wire(user)
    for subject in subjects:
        wire.sub(subject)
    wire.flush()
    return wire


def note(trial, event):
    """All of it, but for numbers that are others on each server."""
    data = json.loads(event.data)
    data["server"]["seq"] = data.get("client", {})["id"] = 0
    if "num_subscriptions" in data:
        data["num_subscriptions"] = 0
    trial.note(event.subject, data)


def of(name, end):
    """The event of the connection of that name: others may come and go."""
    return lambda op: isinstance(op, Msg) and op.subject.endswith(end) and json.loads(op.data)["client"].get("name") == name


@scenario(conf=CONF)
def event_of_a_client_that_comes_and_goes(trial):
    ear = listener(trial, "$SYS.ACCOUNT.>")
    client = trial.wire({**B, "name": "a \"b\"", "lang": "", "version": "7"})
    client.flush()
    note(trial, ear.take(of("a \"b\"", ".CONNECT")))
    client.sub("x")
    client.pub("x", "abc"), client.pub("y", "de")
    client.take(lambda op: isinstance(op, Msg))
    client.flush()
    client.close()
    note(trial, ear.take(of("a \"b\"", ".DISCONNECT")))


@scenario(conf=CONF)
def event_of_a_client_that_was_kicked(trial):
    ear = listener(trial, "$SYS.ACCOUNT.B.DISCONNECT")
    client = trial.wire({**B, "name": "kicked"})
    client.flush()
    ear.request(f"$SYS.REQ.SERVER.{client.info['server_id']}.KICK", json.dumps({"cid": client.info["client_id"]}))
    note(trial, ear.take(of("kicked", ".DISCONNECT")))


@scenario(conf=CONF)
def events_of_clients_that_are_closed(trial):
    ear = listener(trial, "$SYS.ACCOUNT.>")
    for name, connect, line in (("verb", {}, "BAD\r\n"), ("arguments", {}, "SUB\r\n"), ("line", {}, "SUB " + "x" * 5000 + " 1\r\n"), ("payload", {}, "PUB x 99999999\r\n"), ("protocol", {"protocol": 7}, ""),
                                ("headers", {"headers": False}, "")):
        client = trial.wire({**B, **connect, "name": name})
        client.send(line)
        client.until_closed()
        for end in (".CONNECT", ".DISCONNECT"):
            note(trial, ear.take(of(name, end)))


@scenario(conf=CONF)
def events_of_clients_that_are_refused(trial):
    ear = listener(trial, "$SYS.ACCOUNT.>", "$SYS.SERVER.*.CLIENT.AUTH.ERR")
    for name, connect in (("password", {"user": "b", "pass": "a"}), ("user", {"user": "c", "pass": "c"}), ("token", {"auth_token": "t"})):
        trial.wire({**connect, "name": name}).until_closed()
        for end in (".CLIENT.AUTH.ERR", ".DISCONNECT"):
            note(trial, ear.take(of(name, end)))


@scenario(conf=GLOBAL)
def events_in_the_global_account(trial):
    ear, user = listener(trial, "$SYS.ACCOUNT.>"), listener(trial, "$SYS.>", user=G)
    trial.wire({"user": "g", "pass": "x", "name": "refused"}).until_closed()
    note(trial, user.take(of("refused", ".CLIENT.AUTH.ERR")))
    client = trial.wire({**G, "name": "global"})
    client.flush()
    note(trial, ear.take(of("global", ".CONNECT")))
    client.close()
    note(trial, ear.take(of("global", ".DISCONNECT")))


@scenario(conf=CONF, fresh=True)
def events_that_count_connections(trial):
    ear = listener(trial, "$SYS.ACCOUNT.*.SERVER.CONNS", "$SYS.SERVER.ACCOUNT.*.CONNS")
    wires = []

    def both(user):
        for subject in ("$SYS.ACCOUNT.%s.SERVER.CONNS", "$SYS.SERVER.ACCOUNT.%s.CONNS"):
            note(trial, ear.take(lambda op: isinstance(op, Msg) and op.subject == subject % user["user"].upper()))

    for user in (A, B, B):
        wires.append(trial.wire(user))
        wires[-1].flush()
        both(user)
    for user, wire in zip((A, B, B), wires):
        wire.close()
        both(user)


def leafnode(trial, name, **connect):
    """A server that has introduced itself at the port for leafnodes."""
    port = re.search(r"Listening for leafnode connections on \S+:(\d+)", trial.server.log_text())[1]
    leaf = Wire(int(port), None)
    trial.wires.append(leaf)
    leaf.send("CONNECT " + json.dumps({"version": "2.15.1", "server_id": "N" + name, "name": name, "cluster": name, "headers": True, "protocol": 1, **connect}) + "\r\n")
    return leaf


@scenario(conf=CONF + HUB)
def events_of_a_leafnode(trial):
    ear = listener(trial, "$SYS.ACCOUNT.>", "$SYS.SERVER.*.CLIENT.AUTH.ERR")
    leaf = leafnode(trial, "leaf", **B)
    note(trial, ear.take(of("leaf", ".CONNECT")))
    leaf.take(lambda op: op == "PING")
    leaf.send("PONG\r\nLMSG x 3\r\nabc\r\n")
    leaf.flush()
    leaf.close()
    note(trial, ear.take(of("leaf", ".DISCONNECT")))


@scenario(conf=CONF + HUB)
def event_of_a_leafnode_that_was_refused(trial):
    ear = listener(trial, "$SYS.>")
    leafnode(trial, "stranger", user="b", **{"pass": "x"}).until_closed()
    event = json.loads(ear.take(of("stranger", ".CLIENT.AUTH.ERR")).data)
    event["client"].pop("rtt", None)  # the genuine one counts from the first INFO
    trial.note({**event, "server": None, "client": {**event["client"], "id": 0}})


@scenario(conf=CONF + HUB, fresh=True)
def events_that_count_leafnodes(trial):
    ear = listener(trial, "$SYS.ACCOUNT.*.SERVER.CONNS")
    of_b = lambda op: isinstance(op, Msg) and op.subject == "$SYS.ACCOUNT.B.SERVER.CONNS"
    leaf = leafnode(trial, "leaf", **B)
    note(trial, ear.take(of_b))
    leaf.close()
    note(trial, ear.take(of_b))


def without_numbers(event):
    """Types instead of figures, which are others on each server."""
    if isinstance(event, dict):
        return {key: without_numbers(value) for key, value in event.items() if key not in ("config", "limits")}
    return event if isinstance(event, str) else type(event).__name__.replace("float", "int")


@scenario(conf=CONF, fresh=True)
def events_of_a_server_that_runs_and_stops(trial):
    ear = listener(trial, "$SYS.SERVER.>")
    event = ear.take(lambda op: isinstance(op, Msg) and op.subject.endswith(".STATSZ"), timeout=20)
    trial.note(event.subject, without_numbers(json.loads(event.data)))
    trial.server.signal(signal.SIGTERM)
    note_last(trial, ear, ".SHUTDOWN")


@scenario(conf=CONF, fresh=True)
def event_of_a_lame_duck(trial):
    ear = listener(trial, "$SYS.SERVER.>")
    trial.server.signal(signal.SIGUSR2)
    note_last(trial, ear, ".LAMEDUCK")
    trial.server.signal(signal.SIGINT)
    trial.note([op.subject for op in ear.until_closed() if isinstance(op, Msg) and op.subject.endswith(".SHUTDOWN")])


def note_last(trial, ear, end):
    event = ear.take(lambda op: isinstance(op, Msg) and op.subject.endswith(end))
    trial.note(event.subject, {**json.loads(event.data), "seq": 0})


@scenario(conf=CONF)
def requests_that_act_on_a_client(trial):
    client, asker = trial.wire({**B, "protocol": 1}), trial.wire(SYSTEM)
    client.flush()
    for what in ("LDM", "KICK"):
        for to, cid in (("", 999999), ("", 0), ("PING", 0), ("", client.info["client_id"])):
            reply = asker.request(f"$SYS.REQ.SERVER.{to or client.info['server_id']}.{what}", json.dumps({"cid": cid}))
            answer = json.loads(reply.data) if reply.data else {"none": reply.headers}
            trial.note(what, to, {**answer, "server": None})
        if what == "LDM":
            trial.note(json.loads(client.take(lambda op: str(op).startswith("INFO") and '"ldm"' in op)[5:])["ldm"])
    trial.closed(client)
