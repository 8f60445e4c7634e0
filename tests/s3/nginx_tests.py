"""Lock files and large uploads go through nginx, configured as in the guide, while servers are killed or hang."""

import contextlib
import http.client
import io
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import tempfile
import threading
import types
import uuid
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from boto3.s3.transfer import TransferConfig
from botocore.exceptions import ClientError, IncompleteReadError, ResponseStreamingError
from lib.cluster.rig import hold_port
from lib.paths import ROOT
from lib.processes import Process
from lib.s3.deployments import MIB, Servers
from lib.s3.failover import ABSENT, succeed, with_stalls
from lib.s3.objects import make_bucket, read
from lib.server import HANG_S, until
from run import test


def configuration(folder, port, upstream_ports, certificates):
    (site,) = re.findall(r"^    upstream .*?\n\n", (ROOT / "docs/guide/files.md").read_text(), re.S | re.M)
    ports = iter(upstream_ports)
    site, servers = re.subn(r"server [\w.]+:9000", lambda _: f"server 127.0.0.1:{next(ports)}", site)
    site, listeners = re.subn(r"listen 9000", f"listen 127.0.0.1:{port}", site)
    assert (servers, listeners) == (3, 1), site
    if certificates:
        (tls,) = re.findall(r"^    ssl_certificate .*?\n\n", (ROOT / "docs/guide/files.md").read_text(), re.S | re.M)
        site = site.replace(f":{port};", f":{port} ssl;\n" + tls.replace("/etc/holdwater", certificates)).replace("http://", "https://")
    paths = "".join(f"{kind}_temp_path {folder}/{kind};\n" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    user = "user root;" if os.getuid() == 0 else ""
    return f"{user} daemon off; master_process off; pid {folder}/pid; events {{}}\nhttp {{ access_log off;\n{paths}{site}}}"


@contextlib.contextmanager
def nginx(upstreams, certificates=None):
    """Yields Servers with nginx as their only one. Its first request goes to the first of upstreams."""
    program = shutil.which("nginx", path=f"{os.environ['PATH']}:/usr/sbin")
    assert program, "nginx is missing: run tools/install"
    with tempfile.TemporaryDirectory(prefix="hw-nginx-") as folder, hold_port() as held:
        port, log = held.getsockname()[1], Path(folder, "error.log")
        Path(folder, "nginx.conf").write_text(configuration(folder, port, [member.s3_port for member in upstreams], certificates))
        process = Process([program, "-p", folder, "-c", "nginx.conf", "-e", log, "-g", f"error_log {log};"], log)

        def is_listening():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        try:
            until(is_listening, "nginx")
            yield Servers([types.SimpleNamespace(s3_port=port, s3_url=f"http://127.0.0.1:{port}")])
        except Exception as error:
            error.add_note(f"nginx:\n{log.read_text()[-1500:]}")
            raise
        finally:
            process.kill()
            process.wait(HANG_S)


class Users:
    """Each method is one round of a user. Two of them count under a lock, as OpenTofu changes its state."""

    def __init__(self, s3):
        self.s3, self.noise, self.holder = s3, os.urandom(11 * MIB), threading.Lock()

    def apply(self):
        mine = uuid.uuid4().bytes
        try:
            self.s3.put_object(Bucket="one", Key="state.tflock", Body=mine, IfNoneMatch="*")
        except ClientError as error:
            assert error.response["Error"]["Code"] == "PreconditionFailed", error
            with contextlib.suppress(self.s3.exceptions.NoSuchKey):
                assert self.get("state.tflock") != mine, "a lock was refused because of itself"
            return False
        assert self.holder.acquire(blocking=False), "the lock has two holders"
        self.s3.put_object(Bucket="one", Key="state", Body=b"%d" % (int(self.get("state")) + 1))
        assert self.get("state.tflock") == mine
        self.holder.release()
        self.s3.delete_object(Bucket="one", Key="state.tflock")
        return True

    def put(self):
        data = uuid.uuid4().bytes + self.noise[: 8 * MIB]
        self.s3.put_object(Bucket="one", Key="single", Body=data)
        assert self.get("single") == data
        return True

    def upload(self):
        data = uuid.uuid4().bytes + self.noise
        self.s3.upload_fileobj(io.BytesIO(data), "one", "parts", Config=TransferConfig(multipart_chunksize=5 * MIB))
        assert self.get("parts") == data
        return True

    def get(self, key):
        """A response ends with its server."""
        with contextlib.suppress(ResponseStreamingError, IncompleteReadError):
            return read(self.s3, "one", key)
        return read(self.s3, "one", key)


@test(servers=(3,))
def locks_and_uploads_through_nginx_outlast_killed_leaders(context):
    with context.start() as servers, nginx(servers) as proxy, ThreadPoolExecutor(4) as pool:
        s3 = proxy.client(retries={"mode": "standard", "total_max_attempts": 5})
        s3.create_bucket(Bucket="one")
        s3.put_object(Bucket="one", Key="state", Body=b"0")
        users, rounds, is_over = Users(s3), [], threading.Event()

        def repeat(step):
            while not is_over.is_set():
                if step():
                    rounds.append(step.__name__)

        def until_progress():
            since = len(rounds)
            until(lambda: any(job.result() for job in jobs if job.done()) or len(set(rounds[since:])) == 3, "a round of each user")

        jobs = [pool.submit(repeat, step) for step in (users.apply, users.apply, users.put, users.upload)]
        try:
            for _ in range(3):
                until_progress()
                leader = servers[servers.leader("one")]
                leader.kill()
                until_progress()
                leader.start()
                servers.until_ready()
        finally:
            is_over.set()
        for job in jobs:
            job.result()
        assert int(users.get("state")) == rounds.count("apply")
        assert [entry["Key"] for entry in s3.list_objects_v2(Bucket="one")["Contents"]] == ["parts", "single", "state"]


@test(servers=(3,))
def nginx_repeats_a_lock_whose_server_died_after_the_commit(context):
    """The client sends no id and does not retry."""
    with with_stalls(context) as (servers, stalled), ThreadPoolExecutor() as pool:
        at = make_bucket(servers, "one")
        with nginx([servers[at + step] for step in range(3)]) as proxy:
            succeed(servers, "PUT", "/one/state", b"0", at=at)
            with stalled([(at - 1, at)], only_lanes=True):
                lock = pool.submit(proxy.request, "PUT", "/one/lock", b"mine", ABSENT)
                until(lambda: servers.request("GET", "/one/lock", at=at - 1).status == 200, "the commit")
                assert not lock.done()
                servers[at].kill()
                assert lock.result().status == 200, lock.result()
            assert proxy.request("PUT", "/one/lock", b"mine", ABSENT).status == 412


@test(servers=(3,))
def nginx_leaves_a_server_that_hangs(context):
    """Its kernel still accepts the connection, so only the timeouts for sending and reading end the wait."""
    timeouts = dict(re.findall(r"proxy_(\w+)_timeout (\d+)s;", configuration("", 1, [1, 2, 3], None)))
    assert set(timeouts) == {"connect", "send", "read"} and max(map(int, timeouts.values())) <= 10
    with context.start() as servers:
        at = make_bucket(servers, "one")
        with nginx([servers[at + step] for step in range(3)]) as proxy:
            servers[at].signal(signal.SIGSTOP)
            s3 = proxy.client(retries={"mode": "standard", "total_max_attempts": 5})
            s3.put_object(Bucket="one", Key="note", Body=b"mine")
            assert succeed(servers, "GET", "/one/note", at=at + 1).body == b"mine"
            servers[at].kill()


@test(servers=(1,))
def nginx_reaches_ports_with_the_certificates_of_init(context):
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run([context.binary, "init", "--hosts=a", "--other-names=files.example,127.0.0.1", "--out", folder], check=True, capture_output=True)
        tls = f'tls {{ cert_file: "{folder}/a/server.pem", key_file: "{folder}/a/server.key" }}'
        with context.start(s3=tls) as servers, nginx([servers[0]] * 3, f"{folder}/a") as proxy:
            trust = ssl.create_default_context(cafile=f"{folder}/a/ca.pem")
            with contextlib.closing(http.client.HTTPSConnection("127.0.0.1", proxy[0].s3_port, timeout=HANG_S, context=trust)) as link:
                link.request("PUT", "/b12", headers=proxy.signed_headers("PUT", "/b12"))
                assert link.getresponse().status == 200
