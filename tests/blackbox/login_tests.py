"""Who gets in: secrets from the environment, hashes, and many who guess."""
import os
import subprocess
import tempfile

from lib.server import HANG_S, Server, free_port, until
from lib.wire import Closed, Wire
from run import test

SECRET = "%s04$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"  # "secret"
SLOW = "$2a$12$abcdefghijklmnopqrstuu2r9OfJnfCsdneAXAGHnS4UpFFP8WIrW"


def enters(server, **connect):
    with Wire(server.port, connect) as wire:
        try:
            wire.flush()
            return True
        except (Closed, ConnectionError):
            return False


def refused(context, text="", *args, **env):
    """What a start that must fail says."""
    with tempfile.NamedTemporaryFile("w", suffix=".conf") as file:
        file.write('listen: "127.0.0.1:-1"\n' + text)
        file.flush()
        done = subprocess.run([context.binary, "-c", file.name, *args], capture_output=True, text=True, timeout=HANG_S, env=dict(os.environ, **env))
    assert done.returncode == 1, done
    return done.stderr


@test()
def a_secret_from_the_environment_is_text_and_not_empty(context):
    for password in ("12345678", "5MB", "true", "two words", "a;b", "it's"):
        with Server(context.binary, conf="authorization { user: u, password: $HW_SECRET }\n", jetstream=False, env={"HW_SECRET": password}) as server:
            assert enters(server, user="u", **{"pass": password}), password
            assert not enters(server), password
    assert "HW_SECRET" in refused(context, "authorization { token: $HW_SECRET }\n", HW_SECRET="")
    assert "-auth is empty" in refused(context, "", "--auth", "")


@test()
def a_secret_under_a_wrong_name_is_not_traced(context):
    with Server(context.binary, conf="authorization { user: u, password: sesame }\n", args=["-V"], jetstream=False) as server:
        for name in ("password", "Passwd", "token"):
            assert not enters(server, user="u", **{name: "sesame"})
        server.stop()
        assert "[REDACTED]" in server.log_text() and "sesame" not in server.log_text()


@test()
def a_secret_behind_a_protocol_error_is_not_logged(context):
    with Server(context.binary, jetstream=False) as server:
        for start in (" CONNECT", "\r\nCONNECT", "CONNEC", "X\r\nCONNECT"):
            with Wire(server.port, None) as wire:
                wire.send(start + ' {"pass":"sesame"}\r\n')
                wire.until_closed()
        server.stop()
        assert server.log_text().count("parser ERROR") == 4 and "sesame" not in server.log_text(), server.log_text()


@test()
def the_token_of_a_refused_leafnode_is_not_logged(context):
    port = free_port()
    door = f'authorization {{ token: right }}\nleafnodes {{ listen: "127.0.0.1:{port}" }}\n'
    remote = f'leafnodes {{ remotes: [ {{ url: "nats://sesame@127.0.0.1:{port}" }} ] }}\n'
    with Server(context.binary, conf=door, jetstream=False) as hub, Server(context.binary, conf=remote, jetstream=False):
        until(lambda: "authentication error" in hub.log_text(), hub.log_text)
        assert "sesame" not in hub.log_text()


@test()
def a_hash_opens_for_its_password_only(context):
    users = "".join('{user: "%s", password: "%s"},' % (kind, SECRET % kind) for kind in ("$2a$", "$2b$", "$2x$", "$2y$"))
    with Server(context.binary, conf=f"authorization {{ users: [ {users} ] }}\n", jetstream=False) as server:
        for kind in ("$2a$", "$2b$", "$2x$", "$2y$"):
            assert enters(server, user=kind, **{"pass": "secret"}), kind
            assert not enters(server, user=kind, **{"pass": SECRET % kind}), kind
    text = refused(context, 'authorization { user: joe, password: "$6$salt$hash" }\n')
    assert "joe" in text and "salt" not in text, text


@test()
def guesses_do_not_hold_up_others(context):
    """The answer to another's log-in comes while most guesses still wait for theirs."""
    conf = 'authorization { users: [ {user: ann, password: "%s"}, {user: bob, password: "%s"} ] }\n' % (SLOW, SECRET % "$2a$")
    with Server(context.binary, conf=conf, jetstream=False, args=["-V"]) as server:
        guesses = [Wire(server.port, {"user": "ann", "pass": f"guess {i}"}) for i in range(16)]
        assert enters(server, user="bob", **{"pass": "secret"})
        before, _ = server.log_text().split('user:bob" - ->> [PONG]', 1)
        answered = before.count('authentication error - User "ann"')
        assert answered < 8, answered
        for wire in guesses:
            wire.close()
