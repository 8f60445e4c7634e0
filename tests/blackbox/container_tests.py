"""What a server needs in a container, where no script writes its configuration or sends it signals."""

import contextlib
import os
import signal
import ssl
import subprocess
import tempfile
import urllib.error

from lib.certs import Certs
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import Skip, test

USERS = """accounts {
  APP { jetstream: enabled, users: [{ user: app, password: "app secret" }] }
  SYS { users: [{ user: sys, password: "sys secret" }] }
}
system_account: SYS
server_name: one
"""
CLEAN = {name: value for name, value in os.environ.items() if not name.startswith(("NATS_", "HOLDWATER_"))}


def holdwater(context, *words, code=0, **variables):
    done = subprocess.run([context.binary, *words], env=CLEAN | variables, capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == code, done
    return done.stdout + done.stderr


@test()
def an_optional_variable_that_is_unset_or_empty_leaves_its_option_out(context):
    conf = "server_tags: [$UNSET?, $TAG?, $EMPTY?]\nmax_payload: $EMPTY?\nmax_connections: $MOST?\n"
    env = {"TAG": "ssd", "EMPTY": "", "MOST": "7"}
    with Server(context.binary, conf, jetstream="cipher: aes, key: $EMPTY?\n", monitor=True, env=env) as server:
        varz = server.get("/varz")
        assert (varz["tags"], varz["max_payload"], varz["max_connections"]) == (["ssd"], 1 << 20, 7)


@test()
def a_password_that_looks_like_an_optional_variable_stays(context):
    with Server(context.binary, "authorization { token: $TOKEN }\n", monitor=True, env={"TOKEN": "$what?"}) as server:
        assert server.get("/varz")["auth_required"]
        Wire(server.port, {"auth_token": "$what?"}).close()


@test()
def a_reload_keeps_a_client_until_its_previous_password_is_dropped(context):
    def users(login):
        return f"authorization {{ users: [{{ user: app, {login} }}] }}\n"

    def reload(old, new):
        path, before = f"{server.dir}/server.conf", server.log_text().count("Reloaded server")
        with open(path) as file:
            text = file.read()
        with open(path, "w") as file:
            file.write(text.replace(old, new))
        server.signal(signal.SIGHUP)
        until(lambda: server.log_text().count("Reloaded server") > before)

    with Server(context.binary, users("password: old")) as server, Wire(server.port, {"user": "app", "pass": "old"}) as early:
        reload("password: old", "password: new, prev_password: old")
        early.flush()
        for password in "old", "new":
            Wire(server.port, {"user": "app", "pass": password}).close()
        reload(", prev_password: old", "")
        assert "Authorization Violation" in str(early.until_closed())
        with open(f"{server.dir}/lone.conf", "w") as file:
            file.write(users("prev_password: old"))
        assert "prev_password needs a password" in holdwater(context, "-t", "-c", file.name, code=1)


def is_ready(server):
    try:
        return bool(server.get("/healthz?js-server-only=true"))
    except urllib.error.HTTPError:
        return False


@test()
def the_ports_stay_open_for_the_lame_duck_delay(context):
    with Server(context.binary, 'lame_duck_delay: "1h"\n', monitor=True) as server:
        server.signal(signal.SIGUSR2)
        until(lambda: not is_ready(server))
        server.signal(signal.SIGTERM)
        until(lambda: '"terminated" signal' in server.log_text())
        with Wire(server.port) as wire:
            assert "error" not in wire.api("STREAM.CREATE.S", {"name": "S"})
        assert server.get("/healthz?js-enabled-only=true")["status"] == "ok"
        server.signal(signal.SIGINT)
        assert server.process.wait(HANG_S) == 0
    with Server(context.binary, 'lame_duck_delay: "50ms"\n') as server:
        server.signal(signal.SIGUSR2)
        assert server.process.wait(HANG_S) == 0


@test()
def a_probe_without_the_token_leaves_its_reason_in_the_log_and_healthcheck_prints_it(context):
    conf = f'http: "127.0.0.1:{free_port()}"\nmonitor_auth {{ token: secret }}\nlame_duck_delay: "1h"\n'
    with Server(context.binary, conf, monitor=True) as server:
        server.signal(signal.SIGUSR2)
        until(lambda: not is_ready(server))
        until(lambda: "a health check has failed" in server.log_text())
        assert "not ready for connections: lame duck mode" in server.log_text()
        own = {"HOLDWATER_CONFIG": f"{server.dir}/server.conf"}
        assert "lame duck" in holdwater(context, "healthcheck", server.monitor + "/healthz", code=1, **own)
        with open(own["HOLDWATER_CONFIG"], "a") as file:
            file.write(f'http: "127.0.0.1:{free_port()}"\n')
        assert "lame duck" not in holdwater(context, "healthcheck", server.monitor + "/healthz", code=1, **own)
        server.signal(signal.SIGINT)


@test()
def a_renewed_certificate_is_served_without_a_signal(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("old").make("new")
        for name in "old", "new":
            os.mkdir(certs[name])
            for end in "pem", "key":
                os.rename(certs[f"{name}.{end}"], certs[f"{name}/tls.{end}"])
        os.symlink("old", certs["data"])
        conf = f"watch_certificates: true\ntls {{ {certs.block('data/tls', 'handshake_first: true, timeout: 60')} }}\n"
        with Server(context.binary, conf) as server:

            def serves(name):
                served = ssl.get_server_certificate(("127.0.0.1", server.port), timeout=HANG_S)
                return served.strip() in certs.read(f"{name}/tls.pem")

            assert serves("old")
            os.symlink("new", certs["next"])  # as a kubelet does it
            os.rename(certs["next"], certs["data"])
            until(lambda: serves("new"), server.log_text)


@contextlib.contextmanager
def configuration_with_tls():
    """The certificate does not name the loopback address."""
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server", names="DNS:*.pods.invalid")
        yield certs, f"""{USERS}listen: "127.0.0.1:{free_port()}"
tls {{ {certs.block(more="timeout: 60")} }}
backup {{ to: "{folder}/backups", every: "1y" }}
buckets: [{{ name: flags, kind: kv }}]
"""


@test()
def commands_find_their_server_and_login_in_the_configuration(context):
    with configuration_with_tls() as (certs, conf), Server(context.binary, conf, monitor=True) as server:
        own = {"HOLDWATER_CONFIG": f"{server.dir}/server.conf"}
        until(lambda: is_ready(server))
        assert "Status: ok" in holdwater(context, "status", **own)
        assert "NATS_USER=HWK" in holdwater(context, "key", "create", "shop", "--kv", "flags:r", **own)
        holdwater(context, "bucket", "set", "flags", "--authors", "on", **own)
        holdwater(context, "bucket", "import", "flags", certs.write("keys", '{"key":"a","value":"b"}\n'), **own)
        holdwater(context, "backup", "--cluster", **own)
        assert "one" in holdwater(context, "backup", "--list", **own)
        holdwater(context, "backup", "--drill", **own)
        holdwater(context, "restore", "--stream", "KV_flags", "--as", "KV_copy", **own)
        as_system = own | {"NATS_USER": "sys", "NATS_PASSWORD": "sys secret"}
        assert '"value":"b"' in holdwater(context, "bucket", "export", "copy", **as_system)
        other = own | {"NATS_USER": "app", "NATS_PASSWORD": "wrong"}
        assert "login was refused" in holdwater(context, "bucket", "list", code=2, **other)
        assert "missing.conf" in holdwater(context, "bucket", "list", code=2, HOLDWATER_CONFIG=certs["missing.conf"])


AS_FIRST_PROCESS = """
ip link set lo up
(
  until grep -q "Server is ready" "$2"; do sleep 0.05; done
  "$HOLDWATER" key list && "$HOLDWATER" backup --cluster && "$HOLDWATER" backup --list && echo found
  "$HOLDWATER" key list --server tls://127.0.0.1:"$3" --tlsca "$4" || echo refused
  "$HOLDWATER" --signal quit=1
) &
exec "$HOLDWATER" -c "$1" -l "$2"
"""


@test()
def commands_find_the_server_that_is_process_1(context):
    apart = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-c"]
    if subprocess.run([*apart, "ip link set lo up"], capture_output=True).returncode:
        raise Skip("no namespaces")
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        text = f'{USERS}port: 4333\ntls {{ {certs.block(more="timeout: 60")} }}\n'
        text += f'jetstream {{ store_dir: "{folder}/store" }}\nbackup {{ to: "{folder}/backups", every: "1y" }}\n'
        words = [*apart, AS_FIRST_PROCESS, "sh", certs.write("server.conf", text), certs.write("log", ""), "4333", certs["ca.pem"]]
        done = subprocess.run(words, env=CLEAN | {"HOLDWATER": context.binary}, capture_output=True, text=True, timeout=HANG_S)
        assert done.stdout.split()[-2:] == ["found", "refused"], done
