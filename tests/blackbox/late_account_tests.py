"""An account that a start does not know, or knows without JetStream, gets its streams when it comes."""

import base64
import json
import os

from lib.blackbox.reloads import accounts, login, reload, restart_with
from lib.server import Server, until
from lib.wire import Msg
from run import test

LONG_ACKS = "feature_flags { js_ack_fc_v2: true }\n"


def must(wire, subject, body):
    answer = wire.api(subject, body)
    assert "error" not in answer, answer
    return answer


def fill(wire, large):
    """A stream with a shared payload and a consumer, and the mirror of a work queue."""
    must(wire, "STREAM.CREATE.S", {"name": "S", "subjects": ["s"], "max_bytes": 1 << 24})
    must(wire, "STREAM.CREATE.Q", {"name": "Q", "subjects": ["q"], "retention": "workqueue"})
    must(wire, "STREAM.CREATE.M", {"name": "M", "mirror": {"name": "Q"}})
    must(wire, "CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}})
    for payload in (b"small", large, large):
        wire.request("s", payload)
    mirror_one(wire, 1)


def mirror_one(wire, seq):
    wire.request("q", b"x")
    until(lambda: wire.api("STREAM.INFO.M")["state"]["last_seq"] == seq, "the mirror")
    until(lambda: wire.api("STREAM.INFO.Q")["state"]["messages"] == 0, "its acknowledgement")


def pull(wire):
    wire.sub("pulled")
    wire.pub("$JS.API.CONSUMER.MSG.NEXT.S.C", reply="pulled")
    return wire.take(lambda op: isinstance(op, Msg) and op.subject == "s")


def usage(wire):
    info = wire.api("INFO")
    return [info[name] for name in ("storage", "reserved_storage", "streams", "consumers")]


@test(workers=(1, 3))
def streams_are_served_when_their_account_comes_after_the_start(context, conf):
    conf, large = conf + LONG_ACKS, os.urandom(100_000)
    with Server(context.binary, f"{conf}# changes\n{accounts('A', 'B')}", monitor=True) as server:
        for name in ("A", "B"):
            with login(server, name) as wire:
                fill(wire, large)
                before = usage(wire)
        with login(server, "A") as wire:
            first = pull(wire)
            wire.request(first.reply, "+ACK")
        restart_with(server, conf, accounts("B", jetstream="disabled"))
        reload(server, accounts("A", "B"))
        with login(server, "B") as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 3
            assert usage(wire) == before
        with login(server, "A") as wire:
            second = pull(wire)
            assert (second.data, second.reply.split(".")[:6]) == (large, first.reply.split(".")[:6])
            wire.request(second.reply, "+ACK")
            assert wire.api("CONSUMER.INFO.S.C")["ack_floor"]["stream_seq"] == 2
            mirror_one(wire, 2)
            assert len(wire.api("CONSUMER.NAMES.Q")["consumers"]) == 1
            assert json.loads(wire.request("s", large).data)["seq"] == 4
            chunks = server.get("/jsz")["hw_chunks"]
            assert (chunks["messages"], chunks["chunks"]) == (5, 2), chunks  # one for each account
            must(wire, "STREAM.PURGE.S", {"seq": 4})
        with login(server, "B") as wire:
            for name in "MQS":
                must(wire, f"STREAM.DELETE.{name}", None)
            assert usage(wire) == [0, 0, 0, 0]
        restart_with(server, conf, accounts("A", "B"))
        with login(server, "A") as wire:
            assert base64.b64decode(wire.api("STREAM.MSG.GET.S", {"seq": 4})["message"]["data"]) == large


@test(workers=(1, 3))
def a_purge_deletes_the_streams_of_an_account_that_is_not_served(context, conf):
    def with_system(text):
        return text.replace("accounts {", "system_account: SYS\naccounts { SYS { users: [ { user: SYS, password: pw } ] }\n")

    served = with_system(accounts("A", "B", "C"))
    with Server(context.binary, f"{conf}# changes\n{served}", monitor=True) as server:
        for name in "ABC":
            with login(server, name) as wire:
                fill(wire, os.urandom(100_000))
        restart_with(server, conf, with_system(accounts("B", "C", jetstream="disabled")))
        with login(server, "SYS") as wire:
            for name in "AB":
                assert must(wire, f"ACCOUNT.PURGE.{name}", None)["initiated"]
        for bring in (lambda: reload(server, served), lambda: restart_with(server, conf, served)):
            bring()
            for name, streams in (("A", 0), ("B", 0), ("C", 3)):
                with login(server, name) as wire:
                    assert wire.api("INFO")["streams"] == streams, name
            assert server.get("/jsz")["hw_chunks"]["chunks"] == 1
