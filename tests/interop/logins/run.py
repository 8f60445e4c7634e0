#!/usr/bin/env python3
"""Every way of logging in over TLS, rightly and wrongly, with real clients: nats.py, nats.js in Node
and in Chromium (wss), nats.go and the nats tool. Each asks the server who it is."""
import argparse
import asyncio
import contextlib
import json
import os
import ssl
import subprocess
import sys
import tempfile
import threading
from pathlib import Path

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, str(Path(__file__).resolve().parents[2]))
from lib.certs import Certs
from lib.identity import Key, answer, body, creds, seal, unseal
from lib.patient import nats
from lib.results import Results, add_options, is_chosen
from lib.server import HANG_S, Server
from lib.wire import Closed, Msg, Wire

HASH = "$2a$04$abcdefghijklmnopqrstuuFmEfrkTQnczNzw475xE2VhDrK1uwJiC"  # of "right"
REFUSED = None


def setups(certs, issuer, box):
    """(name, configuration, more of the tls block, [(name of a way, who it is, what the client has)])"""
    ann, eve, operator, account = Key("U"), Key("U"), Key("O"), Key("A")

    def passwords(user, who):
        return [(user, who, {"user": user, "password": "right"}), (f"{user}, wrong", REFUSED, {"user": user, "password": "wrong"}), (f"{user} in cookies", who, {"cookies": {"u": user, "p": "right"}})]

    yield "users", f'authorization {{ timeout: 60, users: [ {{user: plain, password: right}}, {{user: hashed, password: "{HASH}"}}, {{nkey: {ann.public}}} ] }}', "", [
        *passwords("plain", "plain"), *passwords("hashed", "hashed"), ("nothing", REFUSED, {}),
        ("nkey", ann.public, {"seed": certs.write("ann.nk", ann.seed)}), ("nkey, wrong", REFUSED, {"seed": certs.write("eve.nk", eve.seed)})]
    yield "token", "authorization { timeout: 60, token: right }", "", [
        ("right", "[REDACTED]", {"token": "right"}), ("wrong", REFUSED, {"token": "wrong"}), ("in a cookie", "[REDACTED]", {"cookies": {"t": "right"}})]
    yield "certificate", "authorization { timeout: 60, users: [ {user: ann.example} ] }", "verify_and_map: true", [
        (name, who, {"cert": certs.make(name, names=f"DNS:{name}.example")[name + ".pem"], "key": certs[name + ".key"]}) for name, who in (("ann", "ann.example"), ("eve", REFUSED))]
    yield "operator", f"authorization {{ timeout: 60 }}\noperator: {operator.operator()}\nresolver: MEMORY\nresolver_preload {{ {account.public}: {operator.account(account)} }}", "", [
        ("credentials", ann.public, {"creds": certs.write("ann.creds", creds(account.user(ann), ann))}),
        ("another's token", REFUSED, {"creds": certs.write("eve.creds", creds(account.user(ann), eve))}),
        ("bearer token in a cookie", ann.public, {"cookies": {"j": account.user(ann, bearer_token=True)}})]
    yield "callout", f"authorization {{ timeout: 60, users: [ {{user: auth, password: p}} ], auth_callout {{ issuer: {issuer.public}, xkey: {box.public}, auth_users: [auth] }} }}", "", passwords("joe", "made")


def serve_callout(wire, issuer, box):
    with contextlib.suppress(Closed, OSError):
        while True:
            if asked := wire.take(lambda op: isinstance(op, Msg)):
                sender = asked.headers.split("Nats-Server-Xkey: ")[1].split()[0]
                request = body(unseal(asked.data, sender, box).decode())
                verdict = {"user": {"top": {"aud": "$G"}}} if request["nats"]["connect_opts"]["pass"] == "right" else {"error": "no"}
                wire.pub(asked.reply, seal(answer(request, issuer, **verdict).encode(), box, sender))


def start_servers(stack, binary):
    certs, issuer, box = Certs(stack.enter_context(tempfile.TemporaryDirectory())).make("server"), Key("A"), Key("X")
    for name, conf, more, ways in setups(certs, issuer, box):
        cookies = "jwt_cookie: j" if name == "operator" else "user_cookie: u, pass_cookie: p, token_cookie: t"
        conf += f'\nhttps: "127.0.0.1:-1"\ntls {{ timeout: 60, {certs.block(more=more)} }}\nwebsocket {{ listen: "127.0.0.1:-1", handshake_timeout: "60s", compression: true, {cookies}, tls {{ {certs.block()} }} }}'
        server = stack.enter_context(Server(binary, conf, jetstream=False))
        if name == "callout":
            wire = Wire(server.port, {"user": "auth", "pass": "p"}, tls=ssl.create_default_context(cafile=certs["ca.pem"]))
            wire.sub("$SYS.REQ.USER.AUTH"), wire.flush()
            threading.Thread(target=serve_callout, args=(wire, issuer, box), daemon=True).start()
        where = {"url": server.ports["nats"][0], "websocket": server.ports["websocket"][0], "site": server.ports["monitoring"][0] + "/healthz", "ca": certs["ca.pem"]}
        yield from ({"name": f"{name}: {way}", "who": who, **where, **has} for way, who, has in ways)


async def with_python(way):
    async def ignore(_):
        pass

    tls = ssl.create_default_context(cafile=way["ca"])
    if "cert" in way:
        tls.load_cert_chain(way["cert"], way["key"])
    try:
        client = await nats.connect(way["url"], tls=tls, allow_reconnect=False, error_cb=ignore, user=way.get("user"), password=way.get("password"),
                                    token=way.get("token"), nkeys_seed=way.get("seed"), user_credentials=way.get("creds"))
    except nats.errors.Error as error:
        return str(error)
    async with client:
        return (await client.request("$SYS.REQ.USER.INFO", b"")).data.decode()


def with_tool(tool, way):
    flags = {"url": "server", "ca": "tlsca", "cert": "tlscert", "key": "tlskey", "seed": "nkey", "creds": "creds", "user": "user", "password": "password", "token": "token"}
    words = [f"--{flag}={way[key]}" for key, flag in flags.items() if key in way]
    done = subprocess.run([tool, "--no-context", f"--timeout={HANG_S}s", *words, "request", "--raw", "$SYS.REQ.USER.INFO", ""], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    return done.stdout or done.stderr


def program(*words):
    return lambda ways: json.loads(subprocess.run(words, cwd=HERE, input=json.dumps(ways), stdout=subprocess.PIPE, text=True, check=True).stdout)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--cli", required=True)
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    results = Results(options.results)
    clients = {"nats.py": lambda ways: [asyncio.run(with_python(way)) for way in ways], "nats.js": program("node", "client.mjs"), "nats.go": program("go", "run", "."),
               "nats tool": lambda ways: [with_tool(options.cli, way) for way in ways], "Chromium": program("node", "client.mjs", "browser")}
    with contextlib.ExitStack() as stack:
        every_way = list(start_servers(stack, options.binary))
        for client, log_in in clients.items():
            ways = [way for way in every_way if ("cert" if client == "Chromium" else "cookies") not in way and is_chosen(options, f"{client}, {way['name']}")]
            for way, said in zip(ways, log_in(ways) if ways else [], strict=True):
                is_right = "authorization violation" in said.lower() if way["who"] is REFUSED else f'"user":"{way["who"]}"' in said
                results.add(f"{client}, {way['name']}", "passed" if is_right else "failed", "" if is_right else said)
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
