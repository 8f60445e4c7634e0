"""The door of monitoring: clients of all manners, and probes of whoever runs the server."""
import json
import resource
import socket
import urllib.error
import urllib.request

from lib.server import HANG_S, Server
from lib.wire import Wire
from run import test


def open_socket(server):
    return socket.create_connection(("127.0.0.1", int(server.monitor.rsplit(":", 1)[1])), HANG_S)


def answers(sock, count):
    """The heads and bodies of the next responses."""
    reader, found = sock.makefile("rb"), []
    for _ in range(count):
        head = b""
        while not head.endswith(b"\r\n\r\n"):
            line = reader.readline()
            assert line, (found, head)
            head += line
        length = int(head.lower().split(b"content-length: ")[1].split(b"\r\n")[0])
        found.append((head.decode(), reader.read(length)))
    return found


def status(server, path):
    try:
        with urllib.request.urlopen(server.monitor + path, timeout=HANG_S) as response:
            return response.status, json.loads(response.read())
    except urllib.error.HTTPError as error:
        return error.code, None


@test()
def silent_connections_keep_nobody_out(context):
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(max(soft, 4096), hard), hard))
    with Server(context.binary, monitor=True, jetstream=False) as server:
        silent = []
        try:
            for _ in range(1100):
                silent.append(open_socket(server))
            for _ in range(3):
                assert server.get("/healthz") == {"status": "ok"}
        finally:
            for one in silent:
                one.close()


@test()
def who_does_not_end_a_request_is_closed(context):
    with Server(context.binary, monitor=True, jetstream=False) as server:
        with open_socket(server) as silent, open_socket(server) as half, open_socket(server) as second:
            half.sendall(b"GET /healthz HTTP/1.1\r\nHost")
            second.sendall(b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n")
            assert answers(second, 1)[0][1] == b'{"status":"ok"}'
            second.sendall(b"GET")
            for one in (silent, half, second):
                assert one.recv(1) == b""


@test()
def odd_requests_get_there(context):
    with Server(context.binary, monitor=True, jetstream=False, conf='http_base_path: "/nats"\n') as server:
        for path in ("//varz", "/./varz", "/x/../varz", "/nats//varz", "//nats//varz", "/%76arz"):
            code, page = status(server, path)
            assert code == 200 and "server_id" in page, (path, code)
        with open_socket(server) as sock:
            sock.sendall(b"GET //jsz?acc=a//b HTTP/1.1\r\nHost: x\r\n\r\nGET http://host/healthz HTTP/1.1\r\nHost: host\r\n\r\n")
            moved, whole = answers(sock, 2)
            assert moved[0].startswith("HTTP/1.1 307 Temporary Redirect\r\n") and "\r\nLocation: /jsz?acc=a//b\r\n" in moved[0], moved
            assert whole[0].startswith("HTTP/1.1 200 OK\r\n") and "Location" not in whole[0] and whole[1] == b'{"status":"ok"}', whole
            offer = b"GET /healthz HTTP/1.1\r\nHost: x\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\nHTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n\r\n"
            for request in (offer, offer, b"GET /healthz HTTP/1.1\r\nHost: x\r\n\r\n"):
                sock.sendall(request)
                assert answers(sock, 1)[0][1] == b'{"status":"ok"}'


@test()
def a_load_balancer_may_probe_with_options(context):
    """HAProxy's `option httpchk` does."""
    with Server(context.binary, monitor=True, jetstream=False) as server:
        for path, code in (("/", 200), ("/healthz", 200), ("/healthz?stream=S", 400)):
            with open_socket(server) as sock:
                sock.sendall(f"OPTIONS {path} HTTP/1.0\r\n\r\n".encode())
                assert answers(sock, 1)[0][0].startswith(f"HTTP/1.1 {code} "), path


@test()
def a_server_without_jetstream_is_well(context):
    with Server(context.binary, monitor=True, jetstream=False) as server:
        for query in ("", "?js-enabled-only=true", "?js-enabled=true", "?js-server-only=true", "?js-meta-only=1", "?account=A&stream=S"):
            assert status(server, "/healthz" + query) == (200, {"status": "ok"}), query
        try:
            raise AssertionError(server.get("/jsz?accounts=x"))
        except urllib.error.HTTPError as error:
            assert error.code == 400


@test()
def probes_of_the_server_ask_for_no_stream(context):
    with Server(context.binary, monitor=True) as server:
        assert status(server, "/healthz?account=NONE")[0] == 404
        for query in ("js-enabled-only=true", "js-enabled=true", "js-server-only=true"):
            assert status(server, "/healthz?account=NONE&" + query) == (200, {"status": "ok"}), query


@test()
def a_page_of_many_pieces_is_whole_and_its_client_may_leave(context):
    subjects = {f'a.{{"\\,{i}' for i in range(20_000)}
    request = b"GET /connz?subs=detail HTTP/1.1\r\nHost: x\r\n\r\n"
    with Server(context.binary, monitor=True, jetstream=False) as server, Wire(server.port) as wire:
        wire.send("".join(f"SUB {subject} {i}\r\n" for i, subject in enumerate(subjects)))
        wire.flush()
        with open_socket(server) as sock:
            sock.sendall(request)
        with open_socket(server) as sock:
            sock.sendall(request * 2)
            for _, body in answers(sock, 2):
                page = json.loads(body)
                assert {sub["subject"] for sub in page["connections"][0]["subscriptions_list_detail"]} == subjects
                assert body.decode() == json.dumps(page, indent=2, ensure_ascii=False)
