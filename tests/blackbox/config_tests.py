"""Configurations of nats-server that one server of its own can do."""
import os
import shutil
import socket
import tempfile
import urllib.error

from lib.blackbox.starts import checked
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test


@test(workers=(1, 2))
def a_cluster_without_routes_is_one_server(context, conf):
    conf += 'cluster { name: "alone", port: 6222, authorization { user: route, password: pw, timeout: 2 }, routes = [] }\n'
    with Server(context.binary, conf=conf, monitor=True) as server, Wire(server.port) as wire:
        assert wire.info["cluster"] == "alone"
        cluster = server.get("/varz")["cluster"]
        assert (cluster["name"], cluster["cluster_port"]) == ("alone", 6222), cluster
        assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"}) and server.get("/healthz") == {"status": "ok"}


@test()
def what_is_not_supported_is_refused_by_name(context):
    code, out = checked(context, "jetstream { tpm { keys_file: a } }")
    assert code == 1 and 'option "tpm" is not supported yet' in out, out
    for text in ("resolver: MEMORY", "resolver: mem", "no_system_account: true", 'default_js_domain { "$G": hub }', "syslog: true", 'remote_syslog: "udp://127.0.0.1:514"'):
        code, out = checked(context, text)
        assert code == 0, out


@test()
def without_a_system_account_nothing_is_subscribed(context):
    with Server(context.binary, conf="no_system_account: true\n", monitor=True, jetstream=False) as server:
        assert server.get("/subsz")["num_subscriptions"] == 0
        page = server.get("/accountz")
        assert page["accounts"] == ["$G"] and "system_account" not in page
        try:
            server.get("/accountz?acc=$SYS")
            raise AssertionError("it is there")
        except urllib.error.HTTPError as error:
            assert error.code == 400


@test()
def included_files_may_be_many_or_none(context):
    folder = tempfile.mkdtemp(prefix="hw-test-")
    os.mkdir(f"{folder}/conf.d")
    for name, text in (("b.conf", "max_payload: 2000\n"), ("a.conf", "max_payload: 1000\nmax_subs: 5\n"), ("c.txt", "bogus: 1\n")):
        with open(f"{folder}/conf.d/{name}", "w") as file:
            file.write(text)
    conf = f"include {folder}/conf.d/*.conf\ninclude '{folder}/conf.d/*.none'\ninclude? {folder}/none.conf\ninclude? \"{folder}/nowhere/*.conf\"\n"
    with Server(context.binary, conf=conf, monitor=True, jetstream=False) as server:
        varz = server.get("/varz")
        assert (varz["max_payload"], varz["max_subscriptions"]) == (2000, 5)
    code, out = checked(context, f"include {folder}/none.conf")
    assert code == 1 and "no such file or directory" in out, out
    with open(f"{folder}/bad.conf", "w") as file:
        file.write("a: [\n")
    code, out = checked(context, f"include? {folder}/bad.conf")
    assert code == 1 and "Unexpected EOF" in out, out
    shutil.rmtree(folder)


@test()
def jetstream_of_a_domain_serves_accounts_without_any(context):
    with Server(context.binary, jetstream="domain: hub\n", conf='leafnodes { listen: "127.0.0.1:-1" }\n') as hub:
        port = hub.ports["leafnodes"][0].rsplit(":", 1)[1] if "leafnodes" in hub.ports else None
        if port is None:
            port = hub.log_text().split("leafnode connections on 127.0.0.1:")[1].split()[0]
        conf = 'default_js_domain { "$G": hub }\nleafnodes { remotes [ { url: "nats://127.0.0.1:%s" } ] }\n' % port
        with Server(context.binary, jetstream=False, conf=conf, monitor=True) as leaf, Wire(leaf.port) as wire:
            until(lambda: isinstance(wire.api("INFO"), dict), "JetStream of the hub")
            answer = wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            assert answer["config"]["name"] == "S", answer
            with Wire(hub.port) as there:
                assert there.api("STREAM.NAMES")["streams"] == ["S"]


@test()
def lines_go_to_a_syslog(context):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as receiver:
        receiver.bind(("127.0.0.1", 0))
        receiver.settimeout(HANG_S)
        with Server(context.binary, jetstream=False, args=["-r", f"udp://127.0.0.1:{receiver.getsockname()[1]}"]) as server:
            lines = [receiver.recv(4096).decode()]
            while "Server is ready" not in lines[-1]:
                lines.append(receiver.recv(4096).decode())
            assert lines[0].startswith("<29>") and f"[{server.process.pid}]: Starting" in lines[0], lines[0]
            assert server.log_text() == ""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        with Server(context.binary, jetstream=False, conf=f'remote_syslog: "tcp://127.0.0.1:{listener.getsockname()[1]}"\n'):
            with listener.accept()[0] as link:
                link.settimeout(HANG_S)
                assert "Server is ready" in next(line for line in link.makefile() if "ready" in line)
