"""A reload that fails changes nothing, and one that is held up loses nothing and lets no requests pile up."""

import contextlib
import json
import os
import signal

from lib.blackbox.accounts import Operated, conf_with, reload
from lib.blackbox.tls import is_refused, made, trusting
from lib.identity import Key
from lib.server import HANG_S, Server, until
from lib.wire import Msg, Wire
from run import test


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


@test()
def the_server_serves_while_a_reload_reads_and_later_requests_read_again(context):
    conf = "accounts { SYS { users: [ { user: s, password: pw } ] } }\nsystem_account: SYS\n"
    login = {"user": "s", "pass": "pw"}
    with Server(context.binary, conf, jetstream=False, monitor=True) as server:
        conf = conf_of(server)
        with begin_reload(server, conf + "include pipe\n", f"{server.dir}/pipe") as waiting:
            system = Wire(server.port, login)
            with open(f"{server.dir}/server.conf", "w") as file:
                file.write(conf + "max_payload: 2000\n")
            system.sub("answers")
            for _ in range(3):
                system.pub(f"$SYS.REQ.SERVER.{system.info['server_id']}.RELOAD", reply="answers")
            assert "error" not in json.loads(system.request("$SYS.REQ.SERVER.PING.IDZ").data)
            assert "Reloaded" not in server.log_text() and not any(isinstance(op, Msg) for op in system.pending)
            waiting.write("max_payload: 1000\n")
        with system:
            for _ in range(3):
                assert "error" not in json.loads(system.take(lambda op: isinstance(op, Msg)).data)
        assert server.get("/varz")["max_payload"] == 2000
        assert server.log_text().count("Reloaded server configuration") == 2


@test()
def a_server_that_stops_while_a_reload_reads_applies_nothing(context):
    with Server(context.binary) as server:
        with begin_reload(server, conf_of(server) + "include pipe\n", f"{server.dir}/pipe"):
            server.signal(signal.SIGTERM)
            until(lambda: "Initiating Shutdown" in server.log_text(), server.log_text)
        assert server.process.wait(HANG_S) == 0
        assert "Reloaded" not in server.log_text()


@test()
def an_account_that_is_pushed_while_a_reload_reads_stays_apart_from_those_of_the_file(context):
    world = Operated(context, resolver="{ type: full, dir: $HW_ACCOUNTS }", jetstream=False)
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    pushed, preloaded = [Key("A"), Key("A")], Key("A")
    with world.server as server:
        conf = conf_with(world, {preloaded: world.operator.account(preloaded)}) + "include pipe\n"
        with begin_reload(server, conf, f"{server.dir}/pipe"):
            for account in pushed:
                assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(account)).data
            ears = [world.enter(account) for account in pushed]
            for ear in ears:
                ear.sub("s"), ear.flush()
            os.remove(f"{server.dir}/pipe")
            open(f"{server.dir}/pipe", "w").close()
        until(lambda: "Reloaded server configuration" in server.log_text(), server.log_text)
        for account in (preloaded, *pushed):
            with world.enter(account) as wire:
                wire.pub("s", account.public), wire.flush()
        for account, ear in zip(pushed, ears):
            with ear:
                assert ear.take(lambda op: isinstance(op, Msg)).data.decode() == account.public


@contextlib.contextmanager
def main_worker_held(server, key_file):
    """The main worker itself reads the key for the monitoring port, after the reload has read it once."""
    pipe = f"{server.dir}/key"
    with open(key_file) as file:
        key = file.read()
    with begin_reload(server, conf_of(server).replace(key_file, pipe), pipe) as first:
        os.remove(pipe)
        os.mkfifo(pipe)
        first.write(key)
    with open(pipe, "w") as second:
        yield
        second.write(key)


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
    conf = f'workers: 1\naccounts {{ {accounts} }}\nsystem_account: SYS\nhttps: "127.0.0.1:-1"\n'
    with made() as certs, Server(context.binary, conf + f"tls {{ {certs.block()} }}\n") as server:
        a, b, system = (Wire(server.port, {"user": name, "pass": "pw"}, tls=trusting(certs)) for name in ("A", "B", "SYS"))
        with a, b, system:
            with main_worker_held(server, certs["server.key"]):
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
            assert f"the listener for {name} would stay open" in server.log_text(), server.log_text()
        reload(server, whole.replace(login, 'listen: "127.0.0.1:-1"'), "Reloaded server configuration")
