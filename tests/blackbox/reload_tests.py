"""A reload applies all that can change while the server runs, and names the rest."""
import json
import re

from lib.blackbox.reloads import login, reload
from lib.server import HANG_S, Server
from lib.wire import Msg, Wire
from run import test

ACCOUNT = "  %s { jetstream { max_file: %s }, users: [ { user: %s, password: pw } ] }\n"


def limit(server, user):
    with login(server, user) as wire:
        return wire.api("INFO")["limits"]["max_storage"]


@test(workers=(1, 3))
def accounts_come_grow_go_and_come_again(context, conf):
    first = conf + "# changes\naccounts {\n" + ACCOUNT % ("A", "10MB", "ann") + ACCOUNT % ("B", "10MB", "bob") + "}\n"
    with Server(context.binary, conf=first, monitor=True) as server:
        with login(server, "ann") as ann, login(server, "bob") as bob:
            for wire, name in ((ann, "A"), (bob, "B")):
                assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
                wire.request("s", "kept by " + name)
            reload(server, "accounts {\n" + ACCOUNT % ("A", "20MB", "ann") + "".join(ACCOUNT % (f"C{i}", "5MB", f"cid{i}") for i in range(20)) + "}")
            assert limit(server, "ann") == 20 << 20 and limit(server, "cid19") == 5 << 20
            ann.request("s", "the old connection goes on")
            assert ann.api("STREAM.INFO.S")["state"]["messages"] == 2
            assert any("Violation" in str(op) or "Expired" in str(op) for op in bob.until_closed(20))
            for i in (0, 7, 19):
                with login(server, f"cid{i}") as wire, login(server, f"cid{i}") as other:
                    other.sub("x"), other.flush()
                    wire.pub("x", str(i)), wire.flush()
                    assert other.take(lambda op: isinstance(op, Msg)).data == str(i).encode()
                    assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
                    assert json.loads(wire.request("s", "x").data)["seq"] == 1
            assert {a["acc"] for a in server.get("/accstatz?unused=1")["account_statz"]} >= {"A", "C0", "C19"}
            assert len(server.get("/jsz?accounts=1")["account_details"]) == 21
        reload(server, "accounts {\n" + ACCOUNT % ("B", "30MB", "bob") + "}")
        with login(server, "bob") as bob:
            assert bob.api("STREAM.MSG.GET.S", {"seq": 1})["message"]["data"] == "a2VwdCBieSBC"
            assert json.loads(bob.request("s", "again").data)["seq"] == 2
        assert "restart" not in server.log_text()


@test(workers=(1, 2))
def what_waits_for_a_restart_holds_up_nothing_else(context, conf):
    conf += "# changes\nmax_payload: 1000\nserver_tags: [a]\n"
    with Server(context.binary, conf=conf, monitor=True) as server:
        reload(server, "max_payload: 2000\nserver_tags: [b, c]\nserver_name: other\nmax_subs: 7\nwrite_deadline: 3s")
        varz = server.get("/varz")
        assert (varz["max_payload"], varz["tags"], varz["max_subscriptions"], varz["write_deadline"]) == (2000, ["b", "c"], 7, 3_000_000_000)
        assert varz["server_name"] != "other"
        assert re.search(r"\[WRN\] Waits for a restart: config reload not supported for ServerName: old=.*, new=other", server.log_text()), server.log_text()


@test(workers=(1, 2))
def limits_of_jetstream_change(context, conf):
    with Server(context.binary, conf=conf, monitor=True, jetstream="max_file: 1MB\nmax_mem: 1MB\n") as server, Wire(server.port) as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        seqs = [json.loads(wire.request("s", b"x" * 400_000).data) for _ in range(5)]
        assert "error" in seqs[-1], seqs
        path = f"{server.dir}/server.conf"
        with open(path) as file:
            text = file.read()
        with open(path, "w") as file:
            file.write(text.replace("max_file: 1MB", "max_file: 50MB\nlimits { max_ack_pending: 10 }"))
        reload(server, "")
        assert server.get("/varz")["jetstream"]["config"]["max_storage"] == 50 << 20
        assert "seq" in json.loads(wire.request("s", b"x" * 400_000).data)
        answer = wire.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit", "max_ack_pending": 100}})
        assert "error" in answer, answer


@test(workers=(1, 2))
def jetstream_is_switched_on_and_off(context, conf):
    with Server(context.binary, conf=conf, monitor=True, jetstream=False) as server:
        block = 'jetstream { store_dir: "%s/late" }' % server.dir
        with Wire(server.port) as wire:
            wire.sub("there"), wire.flush()
            reload(server, block)
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            assert "error" not in wire.api("CONSUMER.CREATE.S.P", {"stream_name": "S", "config": {"durable_name": "P", "deliver_subject": "there"}})
            wire.request("s", "one")
            assert wire.take(lambda op: isinstance(op, Msg) and op.subject == "s").data == b"one"
            assert wire.info["server_id"] and server.get("/jsz")["messages"] == 1
            reload(server, "")
            assert server.get("/jsz")["disabled"] and server.get("/healthz") == {"status": "ok"}
            assert wire.api("INFO")["error"]["code"] == 503
            wire.pub("s", "nobody listens"), wire.flush()
            reload(server, block)
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 1
            wire.request("s", "two")
            assert wire.take(lambda op: isinstance(op, Msg) and op.subject == "s").data == b"two"
        server.stop()
        server.start()
        reload(server, block)
        with Wire(server.port) as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 2


@test()
def a_store_that_cannot_be_opened_late_leaves_the_server_running(context):
    with Server(context.binary) as owner, Server(context.binary, monitor=True, jetstream=False) as server, Wire(server.port) as wire:
        wire.sub("x"), wire.flush()
        reload(server, 'jetstream { store_dir: "%s/store" }' % owner.dir)
        wire.pub("x", "1")
        assert wire.take(lambda op: isinstance(op, Msg)).data == b"1"
        assert "another server has it" in server.log_text() and server.get("/jsz")["disabled"]
        reload(server, 'jetstream { store_dir: "%s/own" }' % server.dir)
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})


@test(workers=(1, 4))
def a_reload_changes_what_subscriptions_are_denied(context, conf):
    def users(denied):
        return f'authorization {{ users: [{{user: u, password: p, permissions: {{subscribe: {{deny: "{denied}"}}}}}}, {{user: free, password: p}}] }}\nno_auth_user: free\n'

    with Server(context.binary, conf=conf, jetstream=False, monitor=True) as server:
        reload(server, users("x.a"))
        denied, publishers = [Wire(server.port, {"user": "u", "pass": "p"}) for _ in range(4)], [Wire(server.port) for _ in range(4)]
        for wire in denied:
            wire.sub("x.*"), wire.sub("x.*", "q")

        def counts():
            """Of each subject: to all four, and to the group."""
            for wire in denied + publishers:
                wire.flush()
            for subject in ("x.a", "x.b"):
                for wire in publishers:
                    wire.pub(subject)
                    wire.flush()
            got = {}
            for wire in publishers:  # the last one to each subscriber says that all before it came
                wire.pub("x.end")
            for wire in denied:
                ends = 0
                while ends < 4:
                    op = wire.take(lambda op: not isinstance(op, str))
                    ends += op.subject == "x.end" and op.sid == "1"
                    got[op.subject, op.sid] = got.get((op.subject, op.sid), 0) + 1
            return [got.get((subject, sid), 0) for subject in ("x.a", "x.b") for sid in ("1", "2")]

        assert counts() == [0, 0, 16, 4]
        reload(server, users("x.b"))
        assert counts() == [16, 4, 0, 0]
        reload(server, users("x.b q"))
        assert counts() == [16, 4, 16, 0]


@test()
def a_limit_of_no_connections_closes_all(context):
    with Server(context.binary, conf="# changes\n", monitor=True, jetstream=False) as server:
        with Wire(server.port) as wire:
            wire.flush()
            reload(server, "max_connections: 0")
            assert "maximum connections exceeded" in str(wire.until_closed(HANG_S))
