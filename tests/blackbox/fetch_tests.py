"""The HTTP requests of the URL resolver and of OCSP."""

import base64
import contextlib
import http.server
import json
import pathlib
import signal
import socket
import ssl
import subprocess
import sys
import tempfile
import threading

from lib.blackbox.accounts import comes_in
from lib.blackbox.tls import admits, authority
from lib.identity import Key
from lib.responder import Responder
from lib.server import HANG_S, Server, free_port
from lib.wire import Wire
from run import Skip, test


@contextlib.contextmanager
def web_server(respond, tls=None, host="127.0.0.1"):
    """Its port. respond(request) gives status, headers and body."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, headers, page = respond(self)
            self.send_response(status)
            for name, value in {**headers, "Content-Length": len(page)}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(page)

        def do_POST(self):
            self.do_GET()

        def log_message(self, *_):
            pass

    class Web(http.server.ThreadingHTTPServer):
        request_queue_size = 128
        address_family = socket.AF_INET6 if ":" in host else socket.AF_INET

        def handle_error(self, *_):
            pass  # a client that gives up

    with Web((host, 0), Handler) as web:
        if tls:
            web.socket = tls.wrap_socket(web.socket, server_side=True)
        threading.Thread(target=web.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield web.server_port
        finally:
            web.shutdown()


class Accounts:
    """An operator that signs each account that it is asked for."""

    def __init__(self, context):
        self.binary, self.operator, self.user = context.binary, Key("O"), Key("U")

    def respond(self, request):
        return 200, {}, self.operator.account(request.path.rsplit("/", 1)[1]).encode()

    def server(self, url, more=""):
        return Server(self.binary, f'operator: {self.operator.operator()}\nresolver: "URL({url})"\n{more}', jetstream=False)

    def failure(self, url, more=""):
        """The log, if the user of a new account is refused."""
        with self.server(url, more) as server:
            return "" if comes_in(server, self.user, Key("A").user(self.user)) else server.log_text()


def web_tls(certs, name):
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(certs[name + ".pem"], certs[name + ".key"])
    tls.load_verify_locations(certs["ca.pem"])
    tls.verify_mode = ssl.CERT_REQUIRED
    return tls


@test()
def a_resolver_logs_in_follows_redirects_and_shows_its_password_to_nobody_else(context):
    accounts, seen = Accounts(context), []

    def second(request):
        seen.append(request.headers)
        request.wfile.write(b"HTTP/1.1 103 Early Hints\r\n\r\n")
        return accounts.respond(request)

    def first(request):
        if request.headers["Authorization"] != "Basic " + base64.b64encode(b"ann:se/cr@t").decode():
            return 401, {}, b""
        return 302, {"Location": f"http://127.0.0.1:{other}{request.path}"}, b""

    with web_server(second) as other, web_server(first) as port:
        assert accounts.failure(f"http://ann:se%2Fcr@t@127.0.0.1:{port}/") == ""
        assert (seen[-1]["Authorization"], seen[-1]["User-Agent"]) == (None, "holdwater")
        log = accounts.failure(f"http://ann:guessed@127.0.0.1:{port}/")
        assert "status 401" in log and "guessed" not in log, log


@test()
def a_resolver_gives_up_on_loops_files_and_huge_answers(context):
    for response, cause in (
        ((302, {"Location": "/again"}, b""), "redirects"),
        ((302, {"Location": "file:///dev/null"}, b""), '"file"'),
        ((200, {}, bytes(2 << 20)), "too large"),
    ):
        with web_server(lambda _, response=response: response) as port:
            assert cause in Accounts(context).failure(f"http://127.0.0.1:{port}/")


@test()
def a_resolver_checks_host_names_as_routes_do(context):
    accounts = Accounts(context)
    with authority() as certs:
        certs.make("server").make("wild", names="DNS:*.localhost").make("common", "/CN=localhost", names="")
        trust = f"resolver_tls {{ {certs.block()} }}"
        with web_server(accounts.respond, web_tls(certs, "common")) as port:
            assert "hostname mismatch" in accounts.failure(f"https://localhost:{port}/", trust)
            assert accounts.failure(f"https://localhost:{port}/", f"resolver_tls {{ {certs.block()} insecure: true }}") == ""
        with web_server(accounts.respond, web_tls(certs, "wild")) as port:  # libcurl knows *.localhost without DNS
            assert accounts.failure(f"https://jwt.localhost:{port}/", trust) == ""
            assert "certificate problem" in accounts.failure(f"https://jwt.localhost:{port}/")
            with web_server(lambda request: (307, {"Location": f"https://localhost:{port}{request.path}"}, b"")) as plain:
                assert "hostname mismatch" in accounts.failure(f"http://jwt.localhost:{plain}/", trust)


@test()
def a_resolver_reaches_an_ipv6_address(context):
    accounts = Accounts(context)
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError as error:
        raise Skip("no IPv6") from error
    with authority() as certs, web_server(accounts.respond, web_tls(certs.make("server"), "server"), "::1") as port:
        assert accounts.failure(f"https://[::1]:{port}/", f"resolver_tls {{ {certs.block()} }}") == ""


@test(heavy=True)
def a_resolver_fetches_many_accounts_at_a_time(context):
    """A fetch ends after 2 s. So the server finds all logins at once, and the answers are ready."""
    accounts, keys = Accounts(context), [Key("A") for _ in range(30)]
    pages = {f"/{key.public}".encode(): accounts.operator.account(key).encode() for key in keys}
    with contextlib.ExitStack() as stack:
        port = free_port()
        server = stack.enter_context(accounts.server(f"http://127.0.0.1:{port}/", f"authorization {{ timeout: {HANG_S} }}"))
        web = stack.enter_context(socket.create_server(("127.0.0.1", port), backlog=len(keys)))
        web.settimeout(HANG_S)
        wires = [stack.enter_context(Wire(server.port, None)) for _ in keys]
        server.signal(signal.SIGSTOP)
        for wire, key in zip(wires, keys, strict=True):
            login = {"verbose": False, "jwt": key.user(accounts.user), "sig": accounts.user.sign(wire.info["nonce"])}
            wire.send(f"CONNECT {json.dumps(login)}\r\n")
        server.signal(signal.SIGCONT)
        for fetch in [stack.enter_context(web.accept()[0]) for _ in keys]:
            page = pages[fetch.recv(4096).split()[1]]
            fetch.sendall(b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(page), page))
        for wire in wires:
            wire.flush()


@test()
def a_start_warns_of_a_resolver_that_does_not_answer(context):
    with Accounts(context).server(f"http://127.0.0.1:{free_port()}/") as server:
        assert "Could not fetch the account resolver's URL" in server.log_text()


# Runs a program in namespaces whose only name server is a socket that nobody reads.
WITH_SILENT_DNS = """
import os, socket, subprocess, sys
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
subprocess.run(["mount", "--bind", sys.argv[1], "/etc/resolv.conf"], check=True)
silent = socket.socket(type=socket.SOCK_DGRAM)
silent.bind(("127.0.0.1", 53))
silent.set_inheritable(True)
os.execvp(sys.argv[2], sys.argv[2:])
"""


@test(heavy=True)
def a_server_starts_and_stops_in_order_while_dns_is_silent(context):
    with tempfile.TemporaryDirectory() as folder:
        names, conf = pathlib.Path(folder, "resolv.conf"), pathlib.Path(folder, "server.conf")
        names.write_text("nameserver 127.0.0.1\noptions timeout:30 attempts:5\n")
        conf.write_text(f'operator: {Key("O").operator()}\nresolver: URL("http://silent.test/")')
        apart = ["unshare", "--net", "--mount", sys.executable, "-c", WITH_SILENT_DNS, names]
        if subprocess.run([*apart, "true"], capture_output=True, check=False).returncode:
            raise Skip("no namespaces")
        with subprocess.Popen([*apart, context.binary, "-c", conf], stderr=subprocess.PIPE, text=True) as server:
            assert any("Server is ready" in line for line in server.stderr)
            server.terminate()
            assert server.wait(HANG_S) == 0


@test()
def a_server_that_fetches_nothing_does_not_load_libcurl(context):
    with Server(context.binary, jetstream=False) as server:
        assert "libcurl" not in pathlib.Path(f"/proc/{server.process.pid}/maps").read_text()


@test()
def a_responder_may_redirect_demand_http_1_1_and_name_certificates_by_sha_256(context):
    def redirect(request):
        is_good = request.request_version == "HTTP/1.1" and request.headers["Host"] == f"127.0.0.1:{port}"
        return (302, {"Location": responder.url + request.path[1:]}, b"") if is_good else (400, {}, b"")

    with authority() as certs, Responder(certs) as responder, web_server(redirect) as port:
        for name in ("good", "revoked"):
            certs.make(name, more=f"authorityInfoAccess = OCSP;URI:http://127.0.0.1:{port}/")
        responder.revoke("revoked")
        conf = f"tls {{ {certs.make('server').block()} verify: true, ocsp_peer {{ verify: true, ca_timeout: {HANG_S} }} }}\nocsp_cache: false"
        with Server(context.binary, conf, jetstream=False) as server:
            assert admits(server, certs, "good") and not admits(server, certs, "revoked"), server.log_text()
            for name in ("good", "revoked"):
                certs.run("ocsp", "-sha256", "-issuer", certs["ca.pem"], "-cert", certs[name + ".pem"], "-reqout", certs["request"])
                responder.term = ("-ndays", "1", "-reqin", certs["request"])  # in place of the server's request
                assert admits(server, certs, "good") == (name == "good"), server.log_text()
                assert not admits(server, certs, "revoked")
