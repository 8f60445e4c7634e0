"""A server that runs out of file descriptors."""

import contextlib
import json
import os
import resource
import socket

from lib.s3.deployments import ACCOUNTS, MIB, error_of
from lib.s3.objects import make_bucket, read
from lib.s3.port import PATIENT
from lib.s3.versions import KEY, history, put, versioned_bucket
from lib.server import HANG_S, until
from lib.wire import Wire
from run import test


@test(servers=(3,))
def clients_leave_descriptors_for_the_store_routes_and_monitoring(context):
    conf = ACCOUNTS + f"workers: 2\nauthorization {{ timeout: {HANG_S} }}\n"
    with context.start(conf=conf, s3=PATIENT, jetstream="max_file: 1GB, segment_bytes: 1MB") as servers:
        make_bucket(servers, "one")
        crowded, s3, body = servers[0], servers.client(), os.urandom(4 * MIB)
        resource.prlimit(crowded.process.pid, resource.RLIMIT_NOFILE, (400, 400))
        put(s3, b"opens the connection")
        with contextlib.ExitStack() as stack:
            address = "127.0.0.1", crowded.client_port
            greetings = [stack.enter_context(socket.create_connection(address, HANG_S)).recv(1) for _ in range(400)]
            assert greetings[50] == b"I" and greetings[-1] == b""
            servers[1].kill()
            servers[1].start()
            servers.until_ready()
            put(s3, body)
            assert read(s3, "one", "k") == body and "warning" not in crowded.get("/healthz")
        crowded.until_logged("new connections are refused")
        until(lambda: crowded.get("/varz")["connections"] < 10, "the clients' end")
        assert servers.stream_info("one")["state"]["bytes"] > len(body)


@test(servers=(1,))
def a_file_that_cannot_be_opened_is_not_damaged(context):
    with context.start(s3=PATIENT) as servers:
        server = servers[0]
        put(versioned_bucket(servers), b"first")
        server.stop()
        server.start()
        s3 = servers.client()
        s3.head_bucket(Bucket="one")
        with servers.wire() as wire, Wire(server.client_port, {"user": "sys", "pass": "sys"}) as system:
            def scrub():
                return json.loads(system.request("$SYS.REQ.SERVER.PING.JSZ").data)["data"]["scrub"]

            limits = resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE)
            resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
            assert "cannot be read now" in wire.api("STREAM.MSG.GET.OBJ_one", {"seq": 1})["error"]["description"]
            assert error_of(s3.get_object, **KEY) == error_of(s3.put_object, **KEY, Body=b"second") == "SlowDown"
            passes = scrub()["passes"]
            system.request("$SYS.REQ.SERVER.PING.SCRUB")
            until(lambda: scrub()["passes"] > passes, scrub)
            resource.prlimit(server.process.pid, resource.RLIMIT_NOFILE, limits)
        until(lambda: servers.request("GET", "/one/k").status == 200, "the object")
        assert history(s3) == [b"first"] and "warning" not in server.get("/healthz")
        assert "too many open files" in server.log_text() and "store damaged" not in server.log_text()
