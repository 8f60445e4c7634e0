"""Who comes in at the door, what the greeting says, and who is sent away."""
from lib.wire import Wire
from oracle import scenario, table


def greeting(trial, _):
    with Wire(trial.server.port) as wire:
        trial.note({key: wire.info.get(key) for key in ("host", "connect_urls", "auth_required")}, "port is its own:", wire.info["port"] == trial.server.port)


for text in ("me.example:4300", "me.example", "me.example:0", ":4300", "[::1]:4300"):
    table("advertised", [(text,)], lambda trial, text: greeting(trial, text), conf=f'client_advertise: "{text}"\n', jetstream=False)


def comes_in_vain(trial, _):
    wire = Wire(trial.server.port, connect=None)
    trial.closed(wire)


for most in (0, -1):
    table("max_connections", [(str(most),)], comes_in_vain, conf=f"max_connections: {most}\n", jetstream=False)


@scenario(conf='accounts { A { limits { max_connections: 0 }, users: [ {user: a, password: a} ] } }\n', jetstream=False)
def an_account_with_no_connections_takes_nobody(trial):
    trial.closed(Wire(trial.server.port, {"user": "a", "pass": "a"}))


@scenario(conf='authorization { timeout: 1, users: [ {user: a, password: a} ] }\nno_auth_user: a\n', jetstream=False)
def silence_where_somebody_stands_in(trial):
    silent, speaking = Wire(trial.server.port, connect=None), Wire(trial.server.port, connect=None)
    speaking.send("SUB a 1\r\n")
    trial.closed(silent)
    trial.quiet(speaking)
    speaking.close()


@scenario(conf='ping_interval: "20ms"\nping_max: 2\n', jetstream=False)
def pings_of_less_than_100_ms(trial):
    with Wire(trial.server.port, connect=None) as wire:
        trial.note([wire.line() for _ in range(3)])


HASH = "$2x$04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # of "secret"


@scenario(conf=f'authorization {{ user: a, password: "{HASH}" }}\n', jetstream=False)
def a_hash_of_the_kind_2x_is_no_password(trial):
    for password in (HASH, "secret"):
        wire = trial.wire({"user": "a", "pass": password})
        wire.send("PING\r\n")
        trial.note(wire.next())
