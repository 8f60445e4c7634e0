"""Accounts from a configuration, an operator or a resolver, and their logins."""

import http.server
import signal
import ssl
import threading

from lib.identity import Key, enter
from lib.server import Server, until
from lib.wire import Closed, Msg


def accounts(*shared, importer="jetstream: enabled"):
    """B imports all that A exports. shared: (kind, subject, more of the export, more of the import)."""
    exports = "\n".join(f'{{{kind}: "{name}"\n {more}}}' for kind, name, more, _ in shared)
    imports = "\n".join(
        f'{{{kind}: {{account: A, subject: "{name}"}}\n {more}}}' for kind, name, _, more in shared
    )
    return f"""accounts {{
      A {{ users: [{{user: a, password: pw}}], jetstream: enabled, exports: [{exports}] }}
      B {{ users: [{{user: b, password: pw}}], imports: [{imports}]\n {importer} }}
    }}\n"""


def service(subject, export="", local=""):
    return "service", subject, export, local


def stream(subject, local=""):
    return "stream", subject, "", local


def message(wire):
    return wire.take(lambda op: isinstance(op, Msg))


def comes_in(server, *args, **options):
    with enter(server.port, *args, **options) as wire:
        try:
            wire.flush()
            return True
        except (Closed, ConnectionError):
            return False


class Operated:
    """An operator, its system account and one other, with a server that knows them."""

    def __init__(self, context, resolver="MEMORY", more="", **options):
        self.operator, self.system, self.app, self.user = Key("O"), Key("A"), Key("A"), Key("U")
        rows = {self.system: self.operator.account(self.system, "SYS"), self.app: self.token()}
        self.conf = (f"operator: {self.operator.operator()}\nsystem_account: {self.system.public}\nresolver: {resolver}\n"
                     "resolver_preload: { " + ", ".join(f"{key.public}: {token}" for key, token in rows.items()) + " }\n" + more)
        self.server = Server(context.binary, conf=self.conf, **options)

    def token(self, **claims):
        return self.operator.account(self.app, "APP", limits={"mem_storage": -1, "disk_storage": -1, **claims.pop("limits", {})}, **claims)

    def enter(self, account=None, **options):
        return enter(self.server.port, self.user, (account or self.app).user(self.user), **options)

    def ask(self, subject, body=""):
        with self.enter(self.system) as wire:
            return wire.request(subject, body)


class Web:
    """Serves tokens of accounts, and notes what it is asked for."""

    def __init__(self, world, certs=None):
        self.asked, self.pages = [], {world.system.public: world.operator.account(world.system, "SYS"), world.app.public: world.token()}
        web = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                web.asked.append(self.path.removeprefix("/jwt/"))
                page = web.pages.get(web.asked[-1], "").encode()
                self.send_response(200 if page else 404)
                self.send_header("Content-Length", str(len(page)))
                self.end_headers()
                self.wfile.write(page)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.server.socket.listen(128)
        if certs:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certs["server.pem"], certs["server.key"])
            self.server.socket = context.wrap_socket(self.server.socket, server_side=True)
        threading.Thread(target=self.server.serve_forever, daemon=True).start()
        scheme = "https" if certs else "http"
        self.conf = (f"operator: {world.operator.operator()}\nsystem_account: {world.system.public}\n"
                     f'resolver: URL("{scheme}://127.0.0.1:{self.server.server_address[1]}/jwt/")\n')

    def close(self):
        self.server.shutdown()
        self.server.server_close()


def reload(server, conf, said):
    count = server.log_text().count(said)
    with open(f"{server.dir}/server.conf", "w") as file:
        file.write(conf)
    server.signal(signal.SIGHUP)
    until(lambda: server.log_text().count(said) > count, server.log_text)


def conf_with(world, tokens):
    """The configuration, with further accounts at the end of resolver_preload."""
    with open(f"{world.server.dir}/server.conf") as file:
        head, preload = file.read().split("resolver_preload: {")
    rows = "".join(f", {account.public}: {token}" for account, token in tokens.items())
    return head + "resolver_preload: {" + preload.replace(" }", rows + " }", 1)
