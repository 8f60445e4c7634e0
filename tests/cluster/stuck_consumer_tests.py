"""Consumers that make no progress. consumer_progress_test.c has the rules, and finding_tests.py a cluster."""

import json
import re
import tempfile
import urllib.request

from lib.cluster.commands import follow, listed, until_found, until_shown
from lib.cluster.replicas import configure
from lib.cluster.rig import ACCOUNTS, ask, store
from lib.server import Server, until
from lib.wire import Wire
from run import test

HOUR = 3600 * 10**9


def add_queue(wire, name, jobs=3, **config):
    config = {"durable_name": name, "filter_subject": f"jobs.{name}", "ack_policy": "explicit", "ack_wait": HOUR, **config}
    ask(wire, f"CONSUMER.CREATE.JOBS.{name}", {"stream_name": "JOBS", "config": config})
    for at in range(jobs):
        store(wire, f"jobs.{name}", f"{name}-{at}")


def fetch(wire, name):
    wire.pub(f"$JS.API.CONSUMER.MSG.NEXT.JOBS.{name}", b"1", wire.new_inbox())
    return wire.take(lambda op: getattr(op, "subject", "") == f"jobs.{name}")


def progress_of(wire, name):
    return ask(wire, f"CONSUMER.INFO.JOBS.{name}", {"hw_progress": True})["hw_progress"]


def stuck_seconds(server):
    with urllib.request.urlopen(server.monitor + "/metrics") as page:
        series = re.findall(r'(?m)^holdwater_consumer_stuck_seconds{.*consumer_name="(.*?)".*} (\S+)$', page.read().decode())
    return {name: float(value) for name, value in series}


@test(only_ours=True)
def three_stuck_queues_are_notes_whose_steps_mend_them(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as server, Wire(server.port) as wire, tempfile.TemporaryDirectory() as home:
        configure(wire, "CREATE", "JOBS", 1, subjects=["jobs.*"], retention="workqueue")
        add_queue(wire, "later", jobs=1)
        wire.request(fetch(wire, "later").reply, "-NAK 1h")
        add_queue(wire, "unused")
        add_queue(wire, "it's-blocked", max_ack_pending=1)
        wire.request(fetch(wire, "it's-blocked").reply, "-NAK")
        fetch(wire, "it's-blocked")
        add_queue(wire, "mailer", jobs=2, max_deliver=1)
        wire.request(fetch(wire, "mailer").reply, "-NAK")
        wire.request(fetch(wire, "mailer").reply, "+ACK")

        until(lambda: listed(server)["consumer_stuck"] == 3)
        until_shown(context, server.url, "ok", "consumer A > JOBS > unused has been stuck for")
        assert {name for name, seconds in stuck_seconds(server).items() if seconds >= 45} == {"unused", "it's-blocked", "mailer"}
        assert progress_of(wire, "later")["state"] == "delayed"

        finding = until_found(context, server, "consumer_stuck", "no worker asks for its 3 messages")
        follow(server, home, finding, "nats consumer rm", "--force")
        finding = until_found(context, server, "consumer_stuck", "message 5 was delivered 2 times without an ack, and max_ack_pending holds back 2")
        assert "it's-blocked-0" in follow(server, home, finding, "nats stream get")
        follow(server, home, finding, "nats request")
        assert fetch(wire, "it's-blocked").data == b"it's-blocked-1"
        finding = until_found(context, server, "consumer_stuck", "it has given up on 1 message")
        follow(server, home, finding, "nats consumer reset", "--force")
        assert fetch(wire, "mailer").data == b"mailer-0"
        until(lambda: "consumer_stuck" not in listed(server))


@test(only_ours=True)
def consumer_info_names_the_awaited_message_on_request(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as server, Wire(server.port) as wire:
        configure(wire, "CREATE", "JOBS", 1, subjects=["jobs.*"], deny_delete=True)
        add_queue(wire, "w", max_ack_pending=1, ack_policy="all")
        fetch(wire, "w")
        [listed_info] = ask(wire, "CONSUMER.LIST.JOBS", {"hw_progress": True})["consumers"]
        [account] = [each for each in server.get("/jsz?consumers=1&hw-progress=1")["account_details"] if each["name"] == "A"]
        [shown] = account["stream_detail"][0]["consumer_detail"]
        for progress in progress_of(wire, "w"), listed_info["hw_progress"], shown["hw_progress"]:
            assert (progress["state"], progress["stuck"], progress["blocked"]) == ("unacknowledged", False, True)
            assert progress["message"]["seq"] == 1 and progress["message"]["delivered"] == progress["since"]
        assert "hw_progress" not in json.dumps([ask(wire, "CONSUMER.INFO.JOBS.w"), ask(wire, "CONSUMER.LIST.JOBS"), server.get("/jsz?consumers=1")])
        assert wire.api("CONSUMER.INFO.JOBS.w", {"other": True})["error"]["err_code"] == 10038
        wire.request(progress["message"]["ack_subject"], "+TERM")
        assert fetch(wire, "w").data == b"w-1"


@test(only_ours=True)
def a_limit_on_a_stream_makes_warnings_of_all_its_stuck_consumers(context):
    with Server(context.binary, ACCOUNTS, monitor=True) as server, Wire(server.port) as wire:
        refused = wire.api("STREAM.CREATE.JOBS", {"name": "JOBS", "metadata": {"holdwater.stuck_after": "soon"}})
        assert "must be a time" in refused["error"]["description"]
        configure(wire, "CREATE", "JOBS", 1, subjects=["jobs.*"], metadata={"holdwater.stuck_after": "1ms"})
        add_queue(wire, "nightly", jobs=1, metadata={"holdwater.stuck_after": "off"})
        for at in range(20):
            add_queue(wire, f"w{at}", jobs=1)
        until_shown(context, server.url, "warning", "4 more of the kind consumer_overdue are not listed", "has been stuck for")
        assert [name for name, seconds in stuck_seconds(server).items() if not seconds] == ["nightly"]
