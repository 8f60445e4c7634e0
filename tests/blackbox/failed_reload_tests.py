"""A reload that fails changes nothing, and one that holds up the main thread does not let requests pile up."""

import json
import os
import signal

from resolver_tests import reload
from run import test
from server import Server, until
from tls_tests import is_refused, made, trusting
from wire import Msg, Wire


def conf_of(server):
    with open(f"{server.dir}/server.conf") as file:
        return file.read()


def begin_reload(server, conf, pipe):
    """Returns when the server reads from pipe, which conf names. It waits there until the result is closed."""
    os.mkfifo(pipe)
    with open(f"{server.dir}/server.conf", "w") as file:
        file.write(conf)
    server.signal(signal.SIGHUP)
    return open(pipe, "w")


@test()
def a_certificate_that_goes_during_a_reload_leaves_the_passwords(context):
    with made() as certs:
        conf = f'tls {{ {certs.block()} }}\nhttps: "127.0.0.1:-1"\nauthorization {{ token: old }}\n'
        with Server(context.binary, conf, jetstream=False) as server, open(certs["server.key"]) as key:
            pipe = f"{server.dir}/key"
            conf = conf_of(server).replace(certs["server.key"], pipe).replace("token: old", "token: new")
            with begin_reload(server, conf, pipe) as waiting:
                os.remove(certs["server.pem"])
                waiting.write(key.read())
            until(lambda: "Failed to reload" in server.log_text(), server.log_text)
            assert not is_refused(server, connect={"auth_token": "old"}, tls=trusting(certs))
            assert "no such file" in server.log_text().split("Failed to reload")[1]


def ask_often(wire, subject, count, body=b""):
    wire.sub("answers")
    for _ in range(count):
        wire.pub(subject, body, reply="answers")
    wire.pending += wire.flush()


def refusals_among(wire, count):
    answers = [json.loads(wire.take(lambda op: isinstance(op, Msg)).data) for _ in range(count)]
    return sum(answer.get("error", {}).get("code") == 503 for answer in answers)


@test()
def requests_to_the_system_wait_in_a_bounded_queue_for_each_account(context):
    accounts = ", ".join(f"{name} {{ users: [ {{ user: {name}, password: pw }} ] }}" for name in ("A", "B", "SYS"))
    with Server(context.binary, f"workers: 1\naccounts {{ {accounts} }}\nsystem_account: SYS\n") as server:
        a, b, system = (Wire(server.port, {"user": name, "pass": "pw"}) for name in ("A", "B", "SYS"))
        with a, b, system:
            with begin_reload(server, conf_of(server) + "include pipe\n", f"{server.dir}/pipe"):
                ask_often(a, "$SYS.REQ.ACCOUNT.PING.STATZ", 5000)
                ask_often(b, "$SYS.REQ.ACCOUNT.PING.STATZ", 10)
                ask_often(system, "$SYS.REQ.SERVER.PING.IDZ", 5000)
            assert 0 < refusals_among(a, 5000) < 5000
            assert (refusals_among(b, 10), refusals_among(system, 5000)) == (0, 0)
            for _ in range(3):  # also requests that get no answer give their room back
                for _ in range(500):
                    a.pub("$SYS.REQ.ACCOUNT.PING.STATZ", '{"server_name": "other"}', reply="nobody")
                assert "error" not in json.loads(a.request("$SYS.REQ.ACCOUNT.PING.STATZ").data)


@test()
def a_door_that_stays_open_until_a_restart_keeps_its_login(context):
    login = 'listen: "127.0.0.1:-1", authorization { user: a, password: pw }'
    doors = [f"leafnodes {{ {login} }}\n", f"cluster {{ name: c, {login} }}\n", f"mqtt {{ {login} }}\n"]
    doors.append(f"websocket {{ no_tls: true, {login} }}\n")
    with Server(context.binary, "server_name: s\n" + "".join(doors), jetstream=False) as server:
        whole = conf_of(server)
        for door in doors:
            name = door.split()[0]
            reload(server, whole.replace(door, ""), " server configuration")
            assert f"the door for {name} would stay open" in server.log_text(), server.log_text()
        reload(server, whole.replace(login, 'listen: "127.0.0.1:-1"'), "Reloaded server configuration")
