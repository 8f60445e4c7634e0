"""Exports and imports: real clients, reloads, resolvers, and what keeps accounts apart."""

import asyncio
import json
import subprocess

from lib.blackbox.accounts import Operated, Web, accounts, message, service, stream
from lib.blackbox.backups import cli
from lib.blackbox.reloads import login, reload
from lib.identity import Key, enter
from lib.patient import nats
from lib.server import HANG_S, Server, until
from lib.wire import Msg
from run import test

# As docs/reference/accounts.md has it.
JETSTREAM = (
    service("$JS.API.>", "response_type: stream", 'to: "JS.A.API.>"'),
    service("$KV.>", local='to: "JS.A.API.$KV.>"'),
    service("$O.>"),
    service("$JS.ACK.>"),
    service("$JS.FC.>"),
    stream("_INBOX_B.>"),
)


@test(workers=(1, 3))
def buckets_of_another_account_work_with_the_python_client(context, conf):
    async def use(server):
        async with await nats.connect(
            server.url, user="b", password="pw", inbox_prefix="_INBOX_B"
        ) as client:
            js = client.jetstream(prefix="JS.A.API")
            kv = await js.create_key_value(bucket="K", direct=True)
            await kv.put("k", b"1")
            assert (await kv.get("k")).value == b"1" and await kv.keys() == ["k"]
            objects, data = await js.create_object_store("O"), bytes(range(256)) * 20_000
            await objects.put("o", data)
            assert (await objects.get("o")).data == data
            assert await client.jetstream().streams_info() == []

    with Server(context.binary, conf + accounts(*JETSTREAM, service("$KV.K.>"))) as server:
        asyncio.run(use(server))


@test()
def buckets_of_another_account_work_with_the_command_line_client(context):
    with Server(context.binary, accounts(*JETSTREAM, importer="")) as server:

        def run(*words):
            flags = [
                "--user=b",
                "--password=pw",
                "--js-api-prefix=JS.A.API",
                "--inbox-prefix=_INBOX_B",
            ]
            command = [cli(), "-s", server.url, f"--timeout={HANG_S}s", *flags, *words]
            return subprocess.check_output(
                command, stdin=subprocess.DEVNULL, text=True, timeout=HANG_S
            )

        run("kv", "add", "K"), run("kv", "put", "K", "key", "value")
        assert run("kv", "get", "K", "key", "--raw") == "value"
        assert run("kv", "ls", "K").split() == ["key"]


@test()
def an_account_without_jetstream_imports_the_api_under_its_own_name(context):
    with Server(
        context.binary, accounts(service("$JS.API.INFO"), service("$JS.API.STREAM.>"), importer="")
    ) as server:
        assert "error" not in login(server, "b").api("STREAM.CREATE.S", {"name": "S"})
        assert login(server, "a").api("STREAM.NAMES")["streams"] == ["S"]
        assert "503" in login(server, "b").api("CONSUMER.NAMES.S").headers


@test()
def an_importer_reads_and_writes_no_more_than_it_imports(context):
    conf = accounts(service("$JS.API.HW.TXN", local="to: txn"), service("s.open"))
    with Server(context.binary, conf) as server, login(server, "a") as a, login(server, "b") as b:
        a.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.*"]})
        for subject, is_refused in (("s.open", False), ("s.closed", True)):
            answer = b.request(
                "txn", json.dumps({"ops": [{"stream": "S", "subject": subject, "text": "x"}]})
            )
            assert ("error" in json.loads(answer.data)) == is_refused, answer
        peek = {"Nats-Expected-Last-Subject-Sequence": "9", "HW-Want-Current": "value"}
        assert b'"current"' in a.request("s.open", "", peek).data
        assert b'"current"' not in b.request("s.open", "", peek).data


@test(workers=(1, 3))
def a_reload_changes_imports_under_open_subscriptions(context, conf):
    with Server(context.binary, f"{conf}# changes\n{accounts()}", monitor=True) as server:
        a, b = login(server, "a"), login(server, "b")
        a.sub("help"), b.sub("*.news"), b.sub("inbox"), a.flush(), b.flush()
        for prefix in ("one", "two"):
            reload(server, accounts(stream("news", f"prefix: {prefix}"), service("help")))
            a.pub("news")
            assert message(b).subject == f"{prefix}.news"
        b.pub("help", reply="inbox")
        request = message(a)
        reload(server, accounts())
        assert "503" in a.request("news").headers and "503" in b.request("help").headers
        a.pub(request.reply, "asked before")
        assert message(b).data == b"asked before"


@test(workers=(3,))
def a_pull_across_accounts_ends_with_its_client(context, conf):
    with Server(context.binary, conf + accounts(*JETSTREAM)) as server, login(server, "a") as a:
        a.api("STREAM.CREATE.S", {"name": "S"})
        a.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
        pullers = [login(server, "b") for _ in range(3)]
        for b in pullers:
            b.pub("JS.A.API.CONSUMER.MSG.NEXT.S.C", "1", b.new_inbox())
        until(lambda: a.api("CONSUMER.INFO.S.C")["num_waiting"] == 3)
        for b in pullers:
            b.close()
        until(lambda: a.api("CONSUMER.INFO.S.C")["num_waiting"] == 0)


@test(heavy=True)
def a_finished_pull_leaves_no_reply_subject_behind(context):
    pull = service(
        "$JS.API.CONSUMER.MSG.NEXT.S.C", 'response: stream, threshold: "24h"', "to: pull"
    )
    with Server(context.binary, accounts(pull), monitor=True) as server:
        a, b = login(server, "a"), login(server, "b")
        a.api("STREAM.CREATE.S", {"name": "S"})
        a.api("CONSUMER.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C"}})
        assert "404" in b.request("pull", '{"batch":1,"no_wait":true}').headers
        for body in ("", "1", '{"batch":1}', '{"batch":2}'):
            a.pub("S"), b.pub("pull", body, waiting := b.new_inbox()), message(b)

        def pending():
            responses = server.get("/accountz?acc=A")["account_detail"]["responses"]
            return [row["subject"] for row in responses.values()]

        until(lambda: pending() == [waiting], pending)


@test(workers=(3,), heavy=True)
def a_consumer_waits_for_a_slow_reader_in_another_account(context, conf):
    count = 600
    with Server(
        context.binary, f"{conf}max_pending: 24MB\n{accounts(*JETSTREAM)}", monitor=True
    ) as server:
        a = login(server, "a")
        a.api("STREAM.CREATE.S", {"name": "S", "storage": "memory"})
        for _ in range(count):
            a.request("S", bytes(100_000))
        for name, b in [(f"C{i}", login(server, "b")) for i in range(3)]:
            a.api(
                f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": {"durable_name": name}}
            )
            b.pub(f"JS.A.API.CONSUMER.MSG.NEXT.S.{name}", str(count), b.new_inbox())
            until(lambda name=name: a.api(f"CONSUMER.INFO.S.{name}")["num_pending"] < count - 80)
            assert all(len(message(b).data) == 100_000 for _ in range(count))
        assert server.get("/varz")["slow_consumers"] == 0


@test(heavy=True)
def unanswered_requests_take_bounded_memory(context):
    with Server(context.binary, accounts(service("help")) + "max_pending_responses: 32MB\n") as server:
        a, b = login(server, "a"), login(server, "b")
        a.sub("help"), a.flush(), b.sub("inbox.*")
        replies = []
        for _ in range(12):
            b.send(f"PUB help inbox.{'x' * 3000} 0\r\n\r\n" * 1000)
            replies += [message(a).reply for _ in range(1000)]
        a.pub(replies[0], "oldest"), a.pub(replies[-1], "newest")
        assert message(b).data == b"newest"


@test()
def the_exporter_is_fetched_with_the_account_that_imports(context):
    world = Operated(context)
    web, buyer, middle, seller = Web(world), Key("A"), Key("A"), Key("A")
    offer = {"subject": "help", "type": "service"}
    for one, source in ((buyer, middle), (middle, seller), (seller, None)):
        imports = [{**offer, "account": source.public}] if source else []
        web.pages[one.public] = world.operator.account(one, exports=[offer], imports=imports)
    with Server(context.binary, conf=web.conf, jetstream=False) as server:
        user = Key("U")
        responder, asker = (enter(server.port, user, one.user(user)) for one in (seller, buyer))
        responder.sub("help"), responder.flush()
        asker.pub("help", "?")
        assert f'"svc":"{middle.public}"' in message(responder).headers
    web.close()


@test()
def a_push_is_answered_when_all_workers_follow_its_imports(context):
    """The main thread mails worker after worker, so with many of them the last ones hear it late."""
    offers = [{"subject": "help", "type": "service"}, {"subject": "news", "type": "stream"}]
    buyers = [Key("A") for _ in range(4)]
    world = Operated(context, more="workers: 32\n", resolver="{ type: full, dir: $HW_ACCOUNTS }", jetstream=False)
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    with world.server, world.enter(world.system) as system, world.enter() as seller:
        for buyer in buyers:
            system.request("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(buyer, imports=[{**offer, "account": world.app.public} for offer in offers]))
        askers = [world.enter(buyer) for buyer in buyers * 8]
        for wire, subject in ((seller, "help"), *((asker, "news") for asker in askers)):
            wire.sub(subject), wire.flush()
        for exports in (offers, []) * 30:
            assert b"updated" in system.request("$SYS.REQ.CLAIMS.UPDATE", world.token(exports=exports)).data
            seller.pub("news")
            for asker in reversed(askers):
                asker.pub("help")
            seen = [op for _ in range(2) for wire in (seller, *askers) for op in wire.flush()]
            assert sum(isinstance(op, Msg) for op in seen) == len(askers) * len(exports)


@test()
def a_responder_may_still_answer_after_a_reload(context):
    users = "authorization { users: [{user: b, password: pw}\n {user: a, password: pw, permissions: {allow_responses: true}}] }"
    with Server(context.binary, f"{users}\n# changes\n", jetstream=False, monitor=True) as server:
        a, b = login(server, "a"), login(server, "b")
        a.sub("help"), a.flush(), b.pub("help", reply=b.new_inbox())
        request = message(a)
        reload(server, "")
        a.pub(request.reply, "answer")
        assert a.flush() == [] and message(b).data == b"answer"


@test(workers=(1, 3))
def imported_messages_count_towards_an_automatic_unsubscribe(context, conf):
    with Server(context.binary, conf + accounts(stream("one"), stream("two"))) as server:
        a, b = login(server, "a"), login(server, "b")
        b.send(f"UNSUB {b.sub('*')} 2\r\n"), b.flush()
        a.pub("one"), a.pub("two")
        assert [message(b).subject for _ in range(2)] == ["one", "two"]
        assert "503" in a.request("one").headers


@test()
def a_request_that_doubles_in_each_account_ends(context):
    def account(at):
        imports = ", ".join(
            f'{{service: {{account: A{at + 1}, subject: "s.a"}}, to: "{name}"}}'
            for name in (("s.a", "s.*") if at < 48 else ())
        )
        user = f"{{user: u{at}, password: pw}}"
        return f'A{at} {{ users: [{user}], exports: [{{service: "s.a"}}], imports: [{imports}] }}\n'

    conf = "accounts {\n" + "".join(map(account, range(49))) + "}\n"
    with Server(context.binary, conf=conf, jetstream=False) as server, login(server, "u0") as wire:
        wire.sub("s.a")
        wire.pub("s.a", bytes(1 << 20))  # so large that the server looks for congestion too
        wire.flush()
        until(lambda: "passes too many service imports" in server.log_text())
