"""holdwater healthcheck. tests/s3/containers.py runs it without arguments, as the image does."""

import os
import signal
import subprocess
import tempfile

from lib.certs import Certs
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import Skip, test


def healthcheck(context, *words):
    done = subprocess.run([context.binary, "healthcheck", *words], capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == (1 if done.stderr else 0), done
    return done.stderr


@test()
def healthcheck_finds_an_https_port_in_the_configuration(context):
    with tempfile.TemporaryDirectory() as folder:
        tls = Certs(folder).make("server", names="DNS:n1.invalid").block(more="verify: true, timeout: 60")
        with Server(context.binary, f'tls {{ {tls} }}\nhttps: "127.0.0.1:{free_port()}"\nhttp_base_path: "hw/"\n') as server:
            assert healthcheck(context, "-c", f"{server.dir}/server.conf") == ""
            server.stop()
            assert "connect" in healthcheck(context, "-c", f"{server.dir}/server.conf")


ON_A_HOST = """
ip link set lo up; mount -t tmpfs none /etc; mkdir /etc/holdwater
"$HOLDWATER" healthcheck && exit 1
"$HOLDWATER" -c "$1" & trap 'kill $!; wait' EXIT
[ -z "$2" ] || cp "$1" /etc/holdwater/holdwater.conf
until "$HOLDWATER" healthcheck -c "$1"; do kill -0 $!; sleep 0.1; done
"$HOLDWATER" healthcheck
"""


@test()
def healthcheck_without_arguments_finds_the_server_of_a_package(context):
    apart = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc", "sh", "-ec"]
    if subprocess.run([*apart, "ip link set lo up"], capture_output=True).returncode:
        raise Skip("no namespaces")
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server", names="DNS:n1.invalid")
        for port, installed in (8222, ""), (8333, "readable"):
            certs.write("server.conf", f"tls {{ {certs.block(more='timeout: 60')} }}\nhttps: {port}\nmonitor_auth {{ token: secret }}\n")
            words = [*apart, ON_A_HOST, "sh", f"{folder}/server.conf", installed]
            done = subprocess.run(words, env=os.environ | {"HOLDWATER": context.binary}, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 0, done


@test()
def healthcheck_passes_only_for_a_server_that_takes_clients(context):
    conf = 'lame_duck_grace_period: "10m"\nlame_duck_duration: "20m"\n'
    with Server(context.binary, conf, monitor=True) as server, Wire(server.port):
        assert healthcheck(context, server.monitor) == ""
        assert "404" in healthcheck(context, server.monitor + "/healthz?account=NONE")
        assert "not that of a monitoring port" in healthcheck(context, server.monitor + "/varz?")
        assert "no fixed monitoring port" in healthcheck(context, "-js")
        assert "missing.conf" in healthcheck(context, "-c", f"{server.dir}/missing.conf")
        server.signal(signal.SIGUSR2)
        until(lambda: "status 500" in healthcheck(context, server.monitor))
        server.kill()
