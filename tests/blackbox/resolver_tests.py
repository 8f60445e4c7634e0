"""The account resolver keeps the last word on an account, whatever fails or overlaps meanwhile."""

import json
import os
import re
import threading
import time

from lib.blackbox.accounts import Operated, Web, comes_in, conf_with, reload
from lib.identity import Key
from lib.server import HANG_S, Server, until
from lib.wire import Msg
from run import test

REVOKED = {"revocations": {"*": 2**40}}


def lets_in(world, account):
    return comes_in(world.server, world.user, account.user(world.user))


def with_web(context):
    """The system account is in the file, so the server starts without the web server."""
    world = Operated(context)
    web = Web(world)
    preload = f"resolver_preload: {{ {world.system.public}: {web.pages[world.system.public]} }}\n"
    world.server.close()
    world.server = Server(context.binary, conf=web.conf + preload)
    return world, web


def restart(server):
    server.kill()
    server.start()


@test()
def a_pushed_revocation_outlasts_a_start_without_the_web_server(context):
    world, web = with_web(context)
    with world.server as server:
        assert lets_in(world, world.app)
        subject = f"$SYS.REQ.ACCOUNT.{world.app.public}.CLAIMS.UPDATE"
        assert b"jwt updated" in world.ask(subject, world.token(**REVOKED)).data
        web.close()
        restart(server)
        assert not lets_in(world, world.app)


@test()
def a_revocation_that_a_start_fetched_outlasts_a_start_without_the_web_server(context):
    world, web = with_web(context)
    with world.server as server:
        assert lets_in(world, world.app)
        web.pages[world.app.public] = world.token(**REVOKED)
        restart(server)
        web.close()
        restart(server)
        assert not lets_in(world, world.app)


@test()
def an_account_that_the_web_server_has_dropped_stays_out_until_it_is_back(context):
    world, web = with_web(context)
    with world.server as server:
        with world.enter() as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            assert b'"seq":1' in wire.request("s", b"x").data
        token = web.pages.pop(world.app.public)
        restart(server)
        until(lambda: not lets_in(world, world.app), "the removal")
        web.pages[world.app.public] = token
        with world.enter() as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == 1
    web.close()


@test()
def accounts_that_a_start_could_not_fetch_are_fetched_later(context):
    world, web = with_web(context)
    dropped = Key("A")
    web.pages[dropped.public] = world.operator.account(dropped, "dropped")
    with world.server as server:
        assert lets_in(world, world.app) and lets_in(world, dropped)
        web.server.verify_request = lambda *_: False  # it hangs up
        restart(server)
        assert lets_in(world, world.app) and lets_in(world, dropped)
        web.pages[world.app.public] = world.token(**REVOKED)
        del web.pages[dropped.public]
        del web.server.verify_request
        until(lambda: not lets_in(world, world.app), "the revocation")
        until(lambda: not lets_in(world, dropped), "the removal")
    web.close()


def delete_token(world, account):
    return world.operator.token(world.operator, "generic", "", {"accounts": [account.public]})


def send_together(world, requests):
    """Their answers, in no order."""
    with world.enter(world.system) as wire:
        wire.sub("answers")
        for verb, token in requests:
            wire.pub(f"$SYS.REQ.CLAIMS.{verb}", token, reply="answers")
        return [wire.take(lambda op: not isinstance(op, str)).data for _ in requests]


@test()
def changes_of_one_account_take_effect_in_their_order(context):
    resolver = "{ type: full, dir: $HW_ACCOUNTS, allow_delete: true }"
    world = Operated(context, resolver=resolver, jetstream=False)
    folder = world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    account, now = Key("A"), int(time.time())
    tokens = [world.operator.account(account, "x" * (40 - n), {"iat": now + n}) for n in range(20)]
    with world.server:
        answers = send_together(world, [("UPDATE", token) for token in tokens])
        assert all(b"jwt updated" in answer for answer in answers), answers
        assert world.ask(f"$SYS.REQ.ACCOUNT.{account.public}.CLAIMS.LOOKUP").data.decode() == tokens[-1]
        with open(f"{folder}/{account.public}.jwt") as file:
            assert file.read() == tokens[-1]


@test()
def a_delete_right_after_the_first_update_deletes(context):
    resolver = "{ type: full, dir: $HW_ACCOUNTS, allow_delete: true }"
    world = Operated(context, resolver=resolver, jetstream=False)
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    accounts = [Key("A") for _ in range(5)]
    requests = []
    for account in accounts:
        requests += [("UPDATE", world.operator.account(account, "x")), ("DELETE", delete_token(world, account))]
    with world.server:
        answers = send_together(world, requests)
        assert not [answer for answer in answers if b'"error"' in answer], answers
        assert not any(lets_in(world, account) for account in accounts)


@test()
def a_cache_deletes_an_account_whose_file_it_has_evicted(context):
    resolver = '{ type: cache, ttl: "50ms", dir: $HW_ACCOUNTS }'
    world = Operated(context, resolver=resolver, more='leafnodes { listen: "127.0.0.1:-1" }\n', jetstream=False)
    folder = world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    account = Key("A")
    with world.server:
        assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(account, "x")).data
        until(lambda: not os.path.exists(f"{folder}/{account.public}.jwt"), "the eviction")
        answer = world.ask("$SYS.REQ.CLAIMS.DELETE", delete_token(world, account)).data
        assert b"deleted 1 accounts" in answer, answer
        assert not lets_in(world, account)


@test()
def the_log_names_an_account_whose_file_can_not_be_read(context):
    world = Operated(context, resolver="{ type: full, dir: $HW_ACCOUNTS }", jetstream=False)
    folder = world.server.env["HW_ACCOUNTS"] = world.server.dir
    account = Key("A")
    os.symlink("nowhere", f"{folder}/{account.public}.jwt")
    with world.server as server:
        assert f"Account is left out: {account.public}" in server.log_text(), server.log_text()


@test()
def exporters_that_stay_missing_do_not_starve_the_search_for_others(context):
    world, web = with_web(context)
    exporters = [Key("A").public for _ in range(520)]
    imports = [{"subject": f"s.{n}", "account": key, "type": "stream"} for n, key in enumerate(exporters)]
    web.pages[world.app.public] = world.token(imports=imports)
    with world.server:
        lets_in(world, world.app)
        until(lambda: set(exporters) <= set(web.asked), "a search for each exporter")
    web.close()


def fail_to_reload(server, conf):
    reload(server, conf + f'\nlog_file: "{server.dir}/server.conf/log"\n', "Failed to reload")


@test()
def a_reload_that_fails_changes_no_account(context):
    world, late = Operated(context, jetstream=False), Key("A")
    with world.server as server:
        conf = conf_with(world, {late: world.operator.account(late)})
        fail_to_reload(server, re.sub(f", {world.app.public}: [^,]*", "", conf))
        subject = f"$SYS.REQ.ACCOUNT.{world.system.public}.CLAIMS.UPDATE"
        assert b"jwt updated" in world.ask(subject, world.operator.account(world.system, "new")).data
        assert (lets_in(world, world.app), lets_in(world, late)) == (True, False)


@test()
def accounts_stay_apart_after_a_reload_that_failed(context):
    world = Operated(context, jetstream=False)
    accounts = [Key("A") for _ in range(20)]
    tokens = {account: world.operator.account(account) for account in accounts}
    with world.server as server:
        whole = conf_with(world, tokens)
        fail_to_reload(server, conf_with(world, {account: tokens[account] for account in accounts[:5]}))
        reload(server, whole, "Reloaded server configuration")
        for account in accounts:
            with world.enter(account) as wire:
                assert json.loads(wire.request("$SYS.REQ.USER.INFO").data)["data"]["account"] == account.public


def with_folder(context, options=""):
    """With a door for leafnodes, the server asks other servers for accounts."""
    resolver = f'{{ type: full, dir: $HW_ACCOUNTS, allow_delete: true, interval: "50ms", {options} }}'
    world = Operated(context, resolver=resolver, more='leafnodes { listen: "127.0.0.1:-1" }\n', jetstream=False)
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    return world


@test()
def only_a_reload_that_is_applied_writes_its_preloaded_accounts(context):
    world, late = with_folder(context), Key("A")
    with world.server as server:
        conf = conf_with(world, {late: world.operator.account(late)})
        fail_to_reload(server, conf)
        assert not os.path.exists(f"{server.dir}/accounts/{late.public}.jwt")
        reload(server, conf, "Reloaded server configuration")
        assert os.path.exists(f"{server.dir}/accounts/{late.public}.jwt")


def answer_as_peer(world, tokens):
    """Plays another server that has tokens, pairs of account and JWT, until the server has taken its pack."""
    marker = Key("A")
    with world.enter(world.system) as wire:
        wire.sub("$SYS.REQ.CLAIMS.PACK")
        reply = wire.take(lambda op: isinstance(op, Msg)).reply
        pack = [*tokens, (marker, world.operator.account(marker))]
        wire.pub(reply, "\n".join(f"{account.public}|{token}" for account, token in pack))
        until(lambda: jwt_of(world, marker), "the pack")


def jwt_of(world, account):
    return world.ask(f"$SYS.REQ.ACCOUNT.{account.public}.CLAIMS.LOOKUP").data.decode()


def issued(world, account, ago_s, name="acc"):
    return world.operator.account(account, name, {"iat": 1_700_000_000 - ago_s})


@test()
def a_peer_that_missed_a_delete_does_not_bring_the_account_back(context):
    for options in ("hard_delete: false", "hard_delete: true"):
        world, account = with_folder(context, options), Key("A")
        token, later = issued(world, account, 9), issued(world, account, 8)
        with world.server as server:
            for _ in range(2):  # a push brings it back
                assert b"jwt updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", token).data
                assert jwt_of(world, account) == token
                assert b"deleted 1" in world.ask("$SYS.REQ.CLAIMS.DELETE", delete_token(world, account)).data
            if "false" in options:
                restart(server)
            answer_as_peer(world, [(account, token)])
            until(lambda: jwt_of(world, account) or "was deleted here" in server.log_text(), "the verdict")
            assert not jwt_of(world, account)
            answer_as_peer(world, [(account, later)])
            until(lambda: jwt_of(world, account) == later, "the later JWT")


@test()
def an_account_stays_deleted_when_the_file_of_its_deletion_can_not_be_read(context):
    world, account = with_folder(context), Key("A")
    with world.server as server:
        os.symlink("nowhere", f"{server.env['HW_ACCOUNTS']}/{account.public}.jwt.deleted")
        answer_as_peer(world, [(account, issued(world, account, 9))])
        until(lambda: jwt_of(world, account) or "was deleted here" in server.log_text(), "the verdict")
        assert not jwt_of(world, account)


@test()
def of_the_jwts_of_several_peers_the_latest_stays(context):
    world, account = with_folder(context), Key("A")
    tokens = [issued(world, account, ago_s) for ago_s in (5, 1, 9, 3)]
    with world.server:
        answer_as_peer(world, [(account, token) for token in tokens])
        answer_as_peer(world, [])
        until(lambda: jwt_of(world, account) == tokens[1], "the latest JWT")


@test()
def the_log_names_an_account_with_two_jwts_of_one_second(context):
    world, account = with_folder(context), Key("A")
    ours = issued(world, account, 1, "ours")
    with world.server as server:
        assert b"jwt updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", ours).data
        answer_as_peer(world, [(account, issued(world, account, 1, "theirs"))])
        assert f"{account.public}: the two were issued in the same second" in server.log_text()
        assert jwt_of(world, account) == ours


class SlowPages(dict):
    """Pages of a web server that holds back its answer for one account."""

    def __init__(self, pages, slow):
        super().__init__(pages)
        self.slow, self.is_asked, self.may_answer = slow, threading.Event(), threading.Event()

    def get(self, key, default=None):
        if key == self.slow:
            self.is_asked.set()
            self.may_answer.wait(HANG_S)
        return super().get(key, default)


@test()
def a_fetch_does_not_undo_a_push_that_overtook_it(context):
    world, web = with_web(context)
    world.server.conf += f"authorization {{ timeout: {HANG_S} }}\n"
    account = Key("A")
    web.pages[account.public] = world.operator.account(account, top={"exp": 1})
    with world.server:
        assert not lets_in(world, account)
        web.pages = SlowPages({account.public: issued(world, account, 9)}, account.public)
        login = threading.Thread(target=lets_in, args=(world, account))
        login.start()
        assert web.pages.is_asked.wait(HANG_S)
        revoked = world.operator.account(account, **REVOKED)
        assert b"jwt updated" in world.ask(f"$SYS.REQ.ACCOUNT.{account.public}.CLAIMS.UPDATE", revoked).data
        web.pages.may_answer.set()
        login.join()
        assert not lets_in(world, account)
    web.close()


@test()
def an_account_that_the_web_server_has_dropped_comes_in_at_no_start(context):
    for notices_at_start in (True, False):
        world, web = with_web(context)
        with world.server as server:
            assert lets_in(world, world.app)
            del web.pages[world.app.public]
            if notices_at_start:
                restart(server)
            else:
                web.server.verify_request = lambda *_: False  # it hangs up
                restart(server)
                del web.server.verify_request
            until(lambda: "the web server lacks it" in server.log_text(), server.log_text)
            until(lambda: not lets_in(world, world.app), "the removal")
            web.close()
            restart(server)
            assert not lets_in(world, world.app)


@test()
def the_default_domain_serves_an_account_while_its_token_has_no_jetstream(context):
    late = Key("A")
    world = Operated(context, resolver="{ type: full, dir: $HW_ACCOUNTS }", more=f"default_js_domain {{ {late.public}: hub }}\n")
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"

    def answerer(**limits):
        assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(late, "late", limits=limits)).data
        with world.enter(late) as wire:
            wire.send("SUB $JS.hub.API.INFO 1\r\nSUB answer 2\r\nPUB $JS.API.INFO answer 0\r\n\r\n")
            return wire.take(lambda op: isinstance(op, Msg)).subject

    with world.server:
        assert answerer() == "$JS.hub.API.INFO"
        assert answerer(disk_storage=-1) == "answer"
        assert answerer(disk_storage=0) == "$JS.hub.API.INFO"
