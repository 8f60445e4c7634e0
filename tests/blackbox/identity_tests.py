"""Keys and tokens instead of passwords."""
import os
import shutil
import signal
import socket
import subprocess
import tempfile
import time

from lib.blackbox.accounts import Operated, Web, comes_in
from lib.blackbox.backups import cli
from lib.blackbox.starts import checked
from lib.certs import Certs
from lib.identity import Key, answer, body, creds, enter
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import test


@test()
def a_seed_in_the_place_of_a_public_key_is_refused_unseen(context):
    seed, account = Key("U").seed, Key("A").seed
    for text, secret in (("authorization { users: [ {nkey: %s} ] }", seed), ("accounts { A { nkey: %s } }", account),
                         ("leafnodes { port: -1, authorization { nkey: %s } }", seed), ("leafnodes { remotes: [ {url: 'nats://h', nkey: x%s} ] }", seed)):
        code, out = checked(context, text % secret)
        assert code == 1 and "nkey" in out and secret not in out, out
    user = Key("U")
    with Server(context.binary, conf="authorization { users: [ {nkey: %s} ] }\n" % user.public, jetstream=False) as server:
        assert not comes_in(server, user, nkey=user.seed)
        assert user.seed not in server.log_text()


@test()
def the_command_line_client_comes_in_with_its_key(context):
    user = Key("U")
    conf = "authorization { users: [ {nkey: %s, permissions: {publish: \"a.>\", subscribe: \"_INBOX.>\"}} ] }\n" % user.public
    with Server(context.binary, conf=conf, jetstream=False) as server, tempfile.NamedTemporaryFile("w") as file:
        file.write(user.seed)
        file.flush()
        done = subprocess.run([cli(), "--server", server.url, "--nkey", file.name, "pub", "a.b", "x"], capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, done


@test(workers=(1, 2))
def leafnodes_come_in_with_keys(context, conf):
    edge, stranger = Key("U"), Key("U")
    for hub_conf in ("leafnodes { listen: \"127.0.0.1:-1\", authorization { nkey: %s } }", "leafnodes { listen: \"127.0.0.1:-1\" }\nauthorization { users: [ {nkey: %s}, {user: u, password: p} ] }"):
        with Server(context.binary, conf=conf + hub_conf % edge.public + "\n", jetstream=False, monitor=True) as hub:
            port = hub.ports["leafnodes"][0].rsplit(":", 1)[1]
            remote = 'leafnodes { remotes [ { url: "nats://127.0.0.1:%s", nkey: %s } ] }\n'
            with Server(context.binary, conf=remote % (port, edge.seed), jetstream=False):
                until(lambda: hub.get("/leafz")["leafnodes"] == 1, hub.log_text)
            with Server(context.binary, conf=remote % (port, stranger.seed), jetstream=False):
                until(lambda: f'authentication error - Nkey "{stranger.public}"' in hub.log_text(), hub.log_text)


@test(workers=(1, 2))
def streams_of_an_account_are_there_after_a_restart(context, conf):
    world = Operated(context, more=conf, resolver="{ type: full, dir: $HW_ACCOUNTS }")
    other = Key("A")
    world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    with world.server as server:
        assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(other, "late", limits={"disk_storage": -1})).data
        for account in (world.app, other):
            with world.enter(account) as wire:
                assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
                assert b'"seq":1' in wire.request("s", b"x").data
        server.kill()
        server.start()
        for account in (world.app, other):
            with world.enter(account) as wire:
                assert wire.api("STREAM.INFO.S")["state"]["messages"] == 1


@test()
def a_credentials_file_opens_for_the_command_line_client(context):
    world = Operated(context, jetstream=False)
    with world.server as server, tempfile.NamedTemporaryFile("w") as file:
        file.write(creds(world.app.user(world.user), world.user))
        file.flush()
        done = subprocess.run([cli(), "--server", server.url, "--creds", file.name, "pub", "a.b", "x"], capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, done


@test()
def accounts_come_from_a_web_server_when_they_are_needed(context):
    world = Operated(context)
    web = Web(world)
    world.server = Server(context.binary, conf=web.conf, jetstream=False)
    with world.server:
        assert web.asked == [world.system.public]
        assert not comes_in(world.server, world.user, Key("A").user(world.user))
        for _ in range(2):
            with world.enter() as wire:
                wire.flush()
        assert web.asked.count(world.app.public) == 1 and len(web.asked) == 3, web.asked
    web.close()


@test()
def a_web_server_with_accounts_shows_a_certificate(context):
    with tempfile.TemporaryDirectory() as folder:
        certs, world = Certs(folder), Operated(context)
        certs.make("server")
        web = Web(world, certs)
        world.server = Server(context.binary, conf=web.conf + 'resolver_tls { ca_file: "%s" }\n' % certs["ca.pem"], jetstream=False)
        with world.server, world.enter() as wire:
            wire.flush()
        certs.run("pkey", "-in", certs["server.key"], "-pubout", "-outform", "DER", "-out", certs["server.der"])
        pinned = certs.run("dgst", "-sha256", "-r", certs["server.der"]).split()[0]
        trust = 'resolver_tls { ca_file: "%s", pinned_certs: ["%s"] }\n'
        with Server(context.binary, conf=web.conf + trust % (certs["ca.pem"], pinned), jetstream=False):
            asked = len(web.asked)
        # A sanitized server can take longer to read the system's authorities than a fetch may last.
        other = Certs(folder, "other")["other.pem"]
        unknown = f'resolver_tls {{ ca_file: "{other}" }}\n' if context.tolerant else ""
        for more, why in ((unknown, "certificate problem"), (trust % (certs["ca.pem"], "0" * 64), "certificate not pinned")):
            stranger = Server(context.binary, conf=web.conf + more, jetstream=False)
            try:
                stranger.start()
                raise AssertionError("it trusts a certificate that it can not know")
            except RuntimeError as error:
                assert why in str(error), error
            stranger.close()
        assert len(web.asked) == asked, "it was told what is looked for"
        web.close()


@test()
def streams_of_an_account_from_a_web_server_are_there_after_a_restart(context):
    """Also when the web server does not answer any more, but for the system account that is in the file."""
    world = Operated(context)
    web = Web(world)
    preload = f"resolver_preload: {{ {world.system.public}: {web.pages[world.system.public]} }}\n"
    world.server = Server(context.binary, conf=web.conf + preload)
    with world.server as server:
        with world.enter() as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        for is_there in (True, False):
            if not is_there:
                web.close()
            server.kill()
            server.start()
            with world.enter() as wire:
                info = wire.api("STREAM.INFO.S")
                assert "config" in info, (is_there, info, server.log_text())


@test()
def no_request_leaves_the_folder_of_accounts(context):
    world = Operated(context, resolver="{ type: full, dir: $HW_ACCOUNTS, allow_delete: true }", jetstream=False)
    folder = world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    with world.server as server:
        with open(f"{server.dir}/secret.jwt", "w") as file:
            file.write("not yours")
        for name in ("../secret", "..%2fsecret", "/etc/passwd", "x" * 200):
            answer = world.ask(f"$SYS.REQ.ACCOUNT.{name.replace('.', '_')}.CLAIMS.LOOKUP")
            assert answer.data == b"", answer
            token = world.operator.token(world.operator, "generic", "", {"accounts": [name]})
            assert b"not a valid account key" in world.ask("$SYS.REQ.CLAIMS.DELETE", token).data
            token = world.operator.token(name, "account", "x", {"limits": {"conn": -1}})
            assert b"its subject is no account" in world.ask("$SYS.REQ.CLAIMS.UPDATE", token).data
        assert os.path.exists(f"{server.dir}/secret.jwt")
        assert sorted(os.listdir(folder)) == sorted(f"{key.public}.jwt" for key in (world.system, world.app))


@test(workers=(1, 2))
def leafnodes_come_in_with_credentials(context, conf):
    world = Operated(context, more=conf + 'leafnodes { listen: "127.0.0.1:-1" }\nwebsocket { listen: "127.0.0.1:-1", no_tls: true }\n', jetstream=False, monitor=True)
    with world.server as hub, tempfile.NamedTemporaryFile("w") as file:
        file.write(creds(world.app.user(world.user, allowed_connection_types=["LEAFNODE"]), world.user))
        file.flush()
        port = hub.ports["leafnodes"][0].rsplit(":", 1)[1]
        remote = 'leafnodes { remotes [ { url: "nats://127.0.0.1:%s", credentials: "%s" } ] }\n'
        with Server(context.binary, conf=remote % (port, file.name), jetstream=False) as leaf, world.enter() as there, Wire(leaf.port) as here:
            until(lambda: hub.get("/leafz")["leafnodes"] == 1, hub.log_text)
            there.sub("a")
            there.flush()
            until(lambda: here.pub("a", b"x") or there.flush(), hub.log_text)
            world.ask(f"$SYS.REQ.ACCOUNT.{world.app.public}.CLAIMS.UPDATE", world.token(revocations={"*": 2**40}))
            until(lambda: hub.get("/leafz")["leafnodes"] == 0, hub.log_text)
        for way, scheme, kind, is_let_in in (("LEAFNODE_WS", "ws", "websocket", True), ("LEAFNODE_WS", "nats", "leafnodes", False), ("LEAFNODE", "ws", "websocket", False)):
            file.seek(0)
            file.truncate()
            file.write(creds(world.app.user(world.user, allowed_connection_types=[way], top={"iat": 2**41}), world.user))
            file.flush()
            to, refused = hub.ports[kind][0].rsplit(":", 1)[1], hub.log_text().count("authentication error")
            with Server(context.binary, conf=(remote % (to, file.name)).replace("nats://", scheme + "://"), jetstream=False):
                until(lambda: (hub.get("/leafz")["leafnodes"] == 1) if is_let_in else hub.log_text().count("authentication error") > refused, hub.log_text)
            until(lambda: hub.get("/leafz")["leafnodes"] == 0, hub.log_text)
        with Server(context.binary, conf=remote % (port, "/no/such.creds"), jetstream=False) as leaf:
            until(lambda: "credentials' file can not be read" in leaf.log_text(), leaf.log_text)


@test(workers=(1, 2))
def whom_another_program_lets_in_can_not_take_its_place(context, conf):
    """Requests hold passwords: he neither hears them nor asks himself. A reload keeps him; without the program nobody new comes in."""
    issuer = Key("A")
    conf += """accounts { AUTH { users: [ {user: auth, password: p} ] }, APP { } }
authorization { timeout: 20, auth_callout { issuer: %s, account: AUTH, auth_users: [ auth ] } }
""" % issuer.public

    def come(account):
        comer = enter(server.port, user="joe", **{"pass": "secret"})
        asked = desk.take(lambda op: not isinstance(op, str))
        desk.pub(asked.reply, answer(body(asked.data.decode()), issuer, {"top": {"aud": account}}))
        comer.flush()
        return comer

    with Server(context.binary, conf=conf, jetstream=False) as server, Wire(server.port, {"user": "auth", "pass": "p"}) as desk:
        desk.sub("$SYS.REQ.USER.AUTH")
        desk.flush()
        spy, plain = come("AUTH"), come("APP")
        for subject in ("$SYS.REQ.USER.AUTH", "$SYS.REQ.USER.*", ">"):
            spy.sub(subject)
        spy.pub("$SYS.REQ.USER.AUTH", b"x")
        assert sum("Permissions Violation" in str(op) for op in spy.flush()) == 2
        come("APP").close()
        assert not [op for op in spy.flush() if "eyJ" in str(op)]
        with open(f"{server.dir}/server.conf", "a") as file:
            file.write("max_payload: 1000\n")
        server.signal(signal.SIGHUP)
        until(lambda: "Reloaded server configuration" in server.log_text(), server.log_text)
        plain.flush(), spy.flush()
        desk.socket.shutdown(socket.SHUT_WR)
        desk.until_closed()
        until(lambda: not comes_in(server, user="joe", **{"pass": "secret"}) and "could not be asked" in server.log_text(), server.log_text)
        assert "secret" not in server.log_text()
        spy.close(), plain.close()


def have_each_others_accounts(context, of_second):
    """One is found when somebody comes with it, and a change is heard by all."""
    world, only_one, changed, ports = Operated(context), Key("A"), Key("A"), [free_port(), free_port()]
    folders = [tempfile.mkdtemp(prefix="hw-test-") for _ in ports]
    with open(f"{folders[0]}/{only_one.public}.jwt", "w") as file:
        file.write(world.operator.account(only_one, "one"))
    routes = ", ".join(f'"nats://127.0.0.1:{port}"' for port in ports)
    servers = [Server(context.binary, jetstream=False, monitor=True, conf=world.conf.replace("resolver: MEMORY", f'resolver: {{ type: {kind}, dir: "{folder}" }}')
                      + f'cluster {{ name: C, listen: "127.0.0.1:{port}", routes: [ {routes} ] }}\n') for kind, folder, port in zip(('full, interval: "1s"', of_second), folders, ports)]
    with servers[0] as first, servers[1] as second:
        until(lambda: second.get("/routez")["num_routes"] > 0, second.log_text)
        until(lambda: comes_in(second, world.user, only_one.user(world.user)), second.log_text)
        world.server = first
        world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(changed, "new"))
        until(lambda: comes_in(second, world.user, changed.user(world.user)), second.log_text)
        if "cache" not in of_second:
            until(lambda: sorted(os.listdir(folders[0])) == sorted(os.listdir(folders[1])), second.log_text)
        # What the second one did not hear of: it looks by itself.
        later = world.operator.account(only_one, "one", {"iat": int(time.time()) + 60}, revocations={"*": 2**40})
        with tempfile.NamedTemporaryFile("w", dir=folders[0], delete=False) as file:
            file.write(later)
        os.rename(file.name, f"{folders[0]}/{only_one.public}.jwt")
        first.kill()
        first.start()
        until(lambda: not comes_in(second, world.user, only_one.user(world.user)), second.log_text)
    for folder in folders:
        shutil.rmtree(folder)


@test()
def servers_of_a_cluster_have_each_others_accounts(context):
    have_each_others_accounts(context, 'full, interval: "1s"')


@test()
def a_cache_asks_other_servers_for_accounts_and_again_later(context):
    have_each_others_accounts(context, 'cache, ttl: "1s"')


@test()
def a_cache_removes_old_files_but_those_that_a_start_needs(context):
    world = Operated(context, resolver='{ type: cache, ttl: "50ms", dir: $HW_ACCOUNTS }', more='leafnodes { listen: "127.0.0.1:-1" }\n')
    folder = world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    plain = Key("A")
    with world.server as server:
        for name in ("first", "second"):
            assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(plain, name)).data
            until(lambda: not os.path.exists(f"{folder}/{plain.public}.jwt"))
        assert sorted(os.listdir(folder)) == sorted(f"{key.public}.jwt" for key in (world.system, world.app))
        assert comes_in(server, world.user, plain.user(world.user))


@test()
def a_cache_removes_the_oldest_files_beyond_its_limit(context):
    world = Operated(context, resolver="{ type: cache, limit: 4, dir: $HW_ACCOUNTS }", more='leafnodes { listen: "127.0.0.1:-1" }\n')
    folder = world.server.env["HW_ACCOUNTS"] = f"{world.server.dir}/accounts"
    first, second, third = Key("A"), Key("A"), Key("A")
    with world.server as server:
        for key in (first, second, first, third):
            assert b"updated" in world.ask("$SYS.REQ.CLAIMS.UPDATE", world.operator.account(key, "plain")).data
        until(lambda: not os.path.exists(f"{folder}/{second.public}.jwt"))
        assert sorted(os.listdir(folder)) == sorted(f"{key.public}.jwt" for key in (world.system, world.app, first, third))
        assert comes_in(server, world.user, second.user(world.user))


@test()
def an_account_keeps_its_streams_when_its_limits_exceed_the_servers(context):
    world = Operated(context, jetstream="max_file_store: 10MB\n")
    with world.server, world.enter() as wire:
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})
        world.ask(f"$SYS.REQ.ACCOUNT.{world.app.public}.CLAIMS.UPDATE", world.token(limits={"disk_storage": 10**9}))
        assert wire.api("INFO")["limits"]["max_storage"] == 10**9
        assert b'"seq":1' in wire.request("S", b"x").data
        assert wire.api("STREAM.CREATE.T", {"name": "T", "max_bytes": 10**8})["error"]["err_code"] == 10047


@test()
def who_says_too_much_is_not_heard_out(context):
    world = Operated(context, jetstream=False)
    with world.server as server:
        for begin, end in ((b'CONNECT {"jwt":"', b""), (b'CONNECT {"jwt":"', b'"}\r\n'), (b"CONNECT " + b'{"a":' * 500, b"\r\n")):
            with Wire(server.port, None) as wire:
                wire.send(begin + b"eyJ" * 3000 + end)
                assert wire.until_closed() == ["-ERR 'maximum control line exceeded'"]
        with world.enter() as wire:
            wire.flush()


@test(workers=(1, 2))
def a_reload_keeps_who_may_stay_and_takes_new_accounts(context, conf):
    world, late = Operated(context, more=conf), Key("A")
    with world.server as server, world.enter() as stays:
        assert "error" not in stays.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        path = f"{server.dir}/server.conf"
        with open(path) as file:
            before = file.read()

        def reload(text, said):
            with open(path, "w") as file:
                file.write(text)
            count = server.log_text().count(said)
            server.signal(signal.SIGHUP)
            until(lambda: server.log_text().count(said) > count, server.log_text)

        token = world.operator.account(late, "late", limits={"disk_storage": -1})
        reload(before.replace("resolver_preload: {", f"resolver_preload: {{ {late.public}: {token}, "), "Reloaded server configuration")
        with world.enter(late) as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
        assert b'"seq":1' in stays.request("s", b"x").data
        reload('listen: "127.0.0.1:-1"\n', "TrustedOperators")
        reload(before.replace(world.token()[:40], "eyJ"), "Failed to reload")
        with world.enter(late) as wire:
            wire.flush()
            reload(before, "Reloaded server configuration")
            assert "Authorization Violation" in str(wire.until_closed(30))
        assert not comes_in(server, user := Key("U"), late.user(user))
        assert b'"seq":2' in stays.request("s", b"x").data


@test()
def the_limits_of_a_user_apply_to_its_leafnode(context):
    more = f'leafnodes {{ listen: "127.0.0.1:-1", authorization {{ timeout: {HANG_S} }} }}\n'
    world = Operated(context, more=more, jetstream=False)
    with world.server as hub, world.enter() as client:
        client.sub("in")
        client.flush()
        port = int(hub.ports["leafnodes"][0].rsplit(":", 1)[1])
        with enter(port, world.user, world.app.user(world.user, subs=1, payload=4), lang="") as leaf:
            leaf.send("LS+ a\r\nLS+ b\r\nLMSG in 4\r\nfour\r\n")
            assert client.take(lambda op: not isinstance(op, str)).data == b"four"
            leaf.send("LMSG in 5\r\nfive!\r\n")
            until(lambda: "Payload Exceeded" in hub.log_text(), hub.log_text)
            assert hub.log_text().count("maximum subscriptions exceeded") == 1
