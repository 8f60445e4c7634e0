"""What a user cannot make the server, or another account, do in its place."""

import contextlib
import json
import threading

from lib.blackbox.accounts import Operated, Web, accounts, message, service, stream
from lib.blackbox.reloads import login, reload
from lib.identity import Key, answer, body, enter
from lib.server import Server, until
from lib.wire import Closed, Wire
from run import test

NEXT, GET = "$JS.API.CONSUMER.MSG.NEXT.S.C", "$JS.API.DIRECT.GET.S.orders.none"
READER = f"""
leafnodes {{ listen: "127.0.0.1:-1" }}
accounts {{
  A {{ jetstream: enabled, users: [ {{ user: owner, password: pw }}
    {{ user: reader, password: pw, permissions {{ publish: [
        "orders.>", "{NEXT}", "{GET}", "$JS.API.INFO", "$JS.hub.API.INFO" ] }} }}
    {{ user: responder, password: pw, permissions {{ allow_responses: true }} }} ] }}
  SYS {{ users: [ {{ user: watcher, password: pw
                     permissions {{ publish: "$SYS.REQ.ACCOUNT.SYS.STATZ" }} }} ] }}
}}
system_account: SYS
"""
ACK = "$JS.ACK.S.C.1.1.1.1.1"


def leafnode(server, user, **more):
    port = int(server.ports["leafnodes"][0].rsplit(":", 1)[1])
    leaf = Wire(port, {"user": user, "pass": "pw", "lang": "", "version": "2.15.1", **more})
    leaf.flush()
    return leaf


def by_the_stored_subject(reader, _):
    reader.request("orders.xSTREAM.DELETE.V")
    reader.pub(NEXT, reply="$JS.API.INFO")


def by_a_status(reader, _):
    reader.pub(NEXT, '{"batch":1,"no_wait":true}', "$JS.API.STREAM.DELETE.V")
    reader.pub(GET, reply="$JS.API.STREAM.DELETE.V")
    reader.pub(GET, reply="$JS.hub.API.STREAM.DELETE.V")


def by_a_leafnode(_, leaf):
    for prefix in ("$JS.API", "$JS.hub.API"):
        leaf.send(f"LMSG {prefix}.INFO {ACK}@{prefix}.STREAM.DELETE.V 0\r\n\r\n")


@test(workers=(1,))
def what_the_server_sends_for_a_user_is_no_request_to_jetstream(context, conf):
    with (
        Server(context.binary, conf + READER, jetstream="domain: hub\n") as server,
        login(server, "owner") as owner,
        login(server, "reader") as reader,
        leafnode(server, "reader") as leaf,
    ):
        owner.api("STREAM.CREATE.S", {"name": "S", "subjects": ["orders.>"], "allow_direct": True})
        owner.api(
            "CONSUMER.CREATE.S.C",
            {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}},
        )
        owner.api("STREAM.CREATE.V", {"name": "V", "subjects": ["v"]})
        for attempt in (by_the_stored_subject, by_a_status, by_a_leafnode):
            attempt(reader, leaf)
            reader.flush(), leaf.flush()
            for name in ("X", "Y"):  # a deletion is in the catalog's log ahead of these
                (
                    owner.api(f"STREAM.CREATE.{name}", {"name": name}),
                    owner.api(f"STREAM.DELETE.{name}"),
                )
            assert "error" not in owner.api("STREAM.INFO.V"), attempt.__name__


@test()
def a_leafnode_asks_the_system_only_what_it_may_publish(context):
    with Server(context.binary, READER) as server, leafnode(server, "watcher") as leaf:
        leaf.send(f"LS+ {ACK}\r\nLS+ inbox\r\n")
        leaf.send(f"LMSG $SYS.REQ.ACCOUNT.SYS.STATZ {ACK}@$SYS.REQ.ACCOUNT.A.STATZ 0\r\n\r\n")
        leaf.send("LMSG $SYS.REQ.ACCOUNT.SYS.STATZ inbox 0\r\n\r\n")
        assert leaf.take(lambda op: op.startswith("LMSG")).startswith("LMSG inbox")


@test(workers=(1,))
def a_leafnode_that_says_it_is_a_hub_keeps_its_permissions(context, conf):
    with (
        Server(context.binary, conf + READER) as server,
        login(server, "owner") as owner,
        leafnode(server, "responder", is_hub=True) as leaf,
    ):
        owner.sub("*")
        leaf.send("LS+ ask\r\n"), leaf.flush()
        owner.pub("ask", reply="inbox")
        leaf.take(lambda op: op.startswith("LMSG ask"))
        leaf.send("LMSG forbidden 0\r\n\r\nLMSG inbox 0\r\n\r\n")
        assert [message(owner).subject for _ in range(2)] == ["ask", "inbox"]


THREE = """accounts {
  ECHO { users: [ { user: echo, password: pw } ], exports: [ { service: echo } ] }
  BANK { users: [ { user: bank, password: pw } ], exports: [ { service: pay } ] }
  USER { users: [ { user: user, password: pw } ], imports: [
    { service: { account: ECHO, subject: echo }, share: true }
    { service: { account: BANK, subject: pay } } ] }
}
"""


@test(workers=(1, 3))
def a_response_that_is_sent_to_a_service_names_who_sent_it_there(context, conf):
    with (
        Server(context.binary, conf + THREE, jetstream=False) as server,
        login(server, "echo") as echo,
        login(server, "bank") as bank,
        login(server, "user") as user,
    ):
        echo.sub("echo"), echo.flush(), bank.sub("pay"), bank.flush()
        user.pub("echo", "all", reply="pay")
        asked = message(echo)
        echo.pub(asked.reply, asked.data)
        info = message(bank).headers.split("Nats-Request-Info: ")[1]
        assert json.loads(info) == {"acc": "USER"}, info


@test()
def a_header_that_only_looks_like_request_info_does_not_cross(context):
    with (
        Server(context.binary, accounts(service("ask"))) as server,
        login(server, "a") as exporter,
        login(server, "b") as importer,
    ):
        exporter.sub("ask"), exporter.flush()
        names = ("nats-request-info", "Nats-Request-Info ", " Nats-Request-Info")
        importer.pub("ask", headers=dict.fromkeys(names, '{"acc":"forged"}'))
        assert "forged" not in message(exporter).headers


@test()
def the_origin_of_a_mirror_cannot_have_it_publish_elsewhere(context):
    conf = accounts(service("origin.>"), stream("to.>")).replace("jetstream: enabled, ", "")
    with (
        Server(context.binary, "workers: 1\n" + conf) as server,
        login(server, "a") as origin,
        login(server, "b") as owner,
    ):
        origin.sub("origin.CONSUMER.CREATE.>"), origin.flush()
        owner.sub("victim"), owner.sub("$JS.FC.S.C.1")
        mirror = {"name": "S", "external": {"api": "origin", "deliver": "to"}}
        owner.api("STREAM.CREATE.M", {"name": "M", "mirror": mirror})
        asked = message(origin)
        config = json.loads(asked.data)["config"]
        origin.pub(asked.reply, json.dumps({"name": config["name"], "config": config}))
        for reply in ("victim", "$JS.FC.S.C.1"):
            status = "NATS/1.0 100 FlowControl Request\r\n\r\n"
            origin.pub(config["deliver_subject"], reply=reply, headers=status)
        assert message(owner).subject == "$JS.FC.S.C.1"


@test()
def the_users_of_a_callout_go_with_their_account(context):
    issuer = Key("A")

    def conf(more):
        return f"""accounts {{ AUTH {{ users: [ {{ user: auth, password: pw }} ] }}, KEPT {{}}, {more} }}
            authorization {{ timeout: 600, auth_callout {{ issuer: {issuer.public}, account: AUTH, auth_users: [ auth ] }} }}"""

    def place(account):
        wire = enter(server.port, user="joe")
        asked = message(desk)
        desk.pub(asked.reply, answer(body(asked.data.decode()), issuer, {"top": {"aud": account}}))
        return wire

    def is_open(wire):
        try:
            return wire.flush() is not None
        except (Closed, ConnectionError):
            return False

    with (
        Server(
            context.binary,
            "workers: 1\n# changes\n" + conf("GONE {}"),
            jetstream=False,
            monitor=True,
        ) as server,
        login(server, "auth") as desk,
    ):
        desk.sub("$SYS.REQ.USER.AUTH"), desk.flush()
        with place("KEPT") as kept, place("GONE") as gone:
            assert is_open(kept) and is_open(gone)
            reload(server, conf(""))
            assert "-ERR 'Authorization Violation'" in gone.until_closed()
            with place("GONE") as late:
                assert is_open(kept) and not is_open(late)


class SlowPages(dict):
    """A page that is not there is not refused before the gate opens."""

    gate = threading.Event()

    def get(self, key, default):
        if key not in self:
            self.gate.wait()
        return super().get(key, default)


@test()
def strangers_who_wait_for_a_slow_resolver_leave_threads_to_others(context):
    world, count = Operated(context), 400
    with contextlib.ExitStack() as stack:
        stack.callback(world.server.close)
        web = stack.enter_context(contextlib.closing(Web(world)))
        web.pages = SlowPages(web.pages)
        web.server.handle_error = lambda *_: None  # the server has given up on that request
        stack.callback(web.pages.gate.set)
        world.server = stack.enter_context(Server(context.binary, web.conf, jetstream=False))
        root = stack.enter_context(world.enter(world.system))
        root.flush()
        known = len(web.asked)
        strangers = [stack.enter_context(world.enter(Key("A"))) for _ in range(count)]
        until(lambda: len(web.asked) > known)
        update = f"$SYS.REQ.ACCOUNT.{world.system.public}.CLAIMS.UPDATE"  # takes an offload thread
        known = len(web.asked)  # some fetches may have timed out while the strangers connected
        assert b"updated" in root.request(update, world.operator.account(world.system)).data
        assert len(web.asked) < known + count * 3 // 4
        web.pages.gate.set()
        for stranger in strangers:
            assert stranger.until_closed() == ["-ERR 'Authorization Violation'"]


@test()
def a_token_that_ends_after_the_range_of_the_clock_lasts_as_long_as_that(context):
    """An end that overflows is due at once, again and again."""
    world = Operated(context, jetstream=False)
    token = world.app.user(world.user, top={"exp": 2**62})
    with world.server as server, enter(server.port, world.user, token) as wire:
        info = json.loads(wire.request("$SYS.REQ.USER.INFO").data)["data"]
        assert info["expires"] > 10**18, info


@test(workers=(1,))
def a_subject_that_a_transform_makes_too_long_goes_nowhere(context, conf):
    dest = "to" + ".$1" * 100
    conf += f'mappings {{ "mapped.*": "{dest}" }}'
    with Server(context.binary, conf) as server, Wire(server.port) as wire:
        republish = {"src": "s.*", "dest": dest}
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"], "republish": republish})
        wire.sub("to.>")
        for token in ("x" * 1000, "y"):
            wire.pub("mapped." + token), wire.request("s." + token)
        assert [message(wire).subject[:5] for _ in range(2)] == ["to.y.", "to.y."]
