"""One server or three with an S3 port each, and clients for them.

with context.start() as servers: servers.client().create_bucket(Bucket="b12")"""

import contextlib
import html
import http.client
import itertools
import os
import time
import urllib.parse
import uuid
from dataclasses import dataclass

# The clients get a loopback endpoint and static keys, and look for nothing else.
for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[name]
os.environ |= {
    "AWS_EC2_METADATA_DISABLED": "true",
    "AWS_CONFIG_FILE": os.devnull,
    "AWS_SHARED_CREDENTIALS_FILE": os.devnull,
}

import boto3
import nats
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.config import Config
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from lib.cluster.rig import Cluster, Member, hold_port
from lib.runner import Skip  # noqa: F401
from lib.server import HANG_S, until
from lib.wire import Wire

USER, PASSWORD = "app", "app-secret"
ACCOUNTS = f"""accounts {{
  A {{ jetstream: enabled, users: [{{user: {USER}, password: {PASSWORD}}}] }}
  SYS {{ users: [{{user: sys, password: sys}}] }}
}}
system_account: SYS
"""
MIB = 1024 * 1024
SESSION = boto3.session.Session()

# A server that gets no CPU for a second loses its lead, so a busy machine can cause these errors in
# any cluster. No other error is repeated: not a lack of memory, and no other 500.
LEADERLESS = {
    "SlowDown": (
        "the bucket has no leader",
        "The bucket has no leader",
        "The bucket's leader was lost",
        "The bucket's leader has changed",
        "The part was interrupted",
        "JetStream system temporarily unavailable",
    ),
    "InternalError": ("the bucket's leader was lost before it confirmed",),
    "ServiceUnavailable": ("The server cannot check the access key",),
}
# The leader drops the chunks of a part whose server it has not heard for 10 s.
DROPPED_PART = ("UploadPart", "SlowDown", "A part of the upload has expired or was purged before its end.")
LEADERLESS_ATTEMPTS_MAX, LEADERLESS_PAUSE_S = 40, 1
LEADER_WAIT_S = 4  # of a server, before it refuses a request


def may_repeat(what, code, message, attempts):
    is_leaderless = message.startswith(LEADERLESS.get(code, ())) or (what, code, message) == DROPPED_PART
    if attempts >= LEADERLESS_ATTEMPTS_MAX or not is_leaderless:
        return False
    print(f"{what} is sent again after {code}: {message}", flush=True)
    return True


def pause_if_leaderless(response, attempts, operation, **_):
    """For boto3's event needs-retry. Its repeats have the id of the first attempt."""
    error = response[1].get("Error", {}) if response else {}
    if may_repeat(operation.name, error.get("Code"), error.get("Message") or "", attempts):
        return LEADERLESS_PAUSE_S
    return None


class Single(Member):
    """A server without a cluster, which keeps its ports over restarts as a member does."""

    def text(self):
        return f"server_name: {self.name}\n{self.store()}{self.more}"


@dataclass
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    @property
    def code(self):
        return self.body.partition(b"<Code>")[2].partition(b"</Code>")[0].decode()

    @property
    def message(self):
        return html.unescape(self.body.partition(b"<Message>")[2].partition(b"</Message>")[0].decode())


class Servers:
    """servers[0] and so on are rig.Members with s3_port and s3_url. Where a method takes `at`, that
    is the index of the server to ask, modulo their number."""

    def __init__(self, cluster):
        self.cluster, self.members = cluster, list(cluster)

    def __getitem__(self, at):
        return self.members[at % len(self.members)]

    def __iter__(self):
        return iter(self.members)

    def __len__(self):
        return len(self.members)

    def client(self, at=0, key=USER, secret=PASSWORD, **config):
        """boto3. Unless config has `retries`, it repeats only what a cluster refuses as LEADERLESS."""
        usual = {"retries": {"total_max_attempts": 1}, "read_timeout": HANG_S, "connect_timeout": HANG_S}
        client = SESSION.client(
            "s3",
            endpoint_url=self[at].s3_url,
            aws_access_key_id=key,
            aws_secret_access_key=secret,
            region_name="us-east-1",
            config=Config(**usual | config),
        )
        if len(self) > 1 and "retries" not in config:
            client.meta.events.register("needs-retry.s3", pause_if_leaderless)
        return client

    def signed_headers(self, method, target, body=b"", headers=None, at=0, key=USER, secret=PASSWORD):
        request = AWSRequest(method, self[at].s3_url + target, dict(headers or {}), body)
        S3SigV4Auth(Credentials(key, secret), "s3", "us-east-1").add_auth(request)
        return dict(request.headers)

    def request(self, method, target, body=b"", headers=None, at=0, key=USER, secret=PASSWORD):
        """One request as given; key None: without a signature. target may be a presigned URL."""
        if "://" in target:
            parts = urllib.parse.urlsplit(target)
            port, target, key = parts.port, f"{parts.path}?{parts.query}", None
        else:
            port = self[at].s3_port
        if key:
            headers = self.signed_headers(method, target, body, headers, at, key, secret)
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=HANG_S)) as connection:
            connection.request(method, target, body, headers or {})
            response = connection.getresponse()
            return Response(response.status, response.headers, response.read())

    def patient_request(self, method, target, body=b"", headers=None, **options):
        """With an id, and repeated as by client(), but only if the server has waited for a leader itself."""
        headers = {"Idempotency-Key": str(uuid.uuid4())} | (headers or {})
        for attempts in itertools.count(1):
            began = time.monotonic()
            response = self.request(method, target, body, headers, **options)
            has_waited = len(self) > 1 and time.monotonic() - began >= LEADER_WAIT_S
            if not (has_waited and may_repeat(f"{method} {target}", response.code, response.message, attempts)):
                return response

    def wire(self, at=0):
        return Wire(self[at].client_port, {"user": USER, "pass": PASSWORD})

    @contextlib.asynccontextmanager
    async def jetstream(self, at=0):
        """Of nats-py."""
        connection = await nats.connect(self[at].url, user=USER, password=PASSWORD, connect_timeout=HANG_S)
        try:
            yield connection.jetstream(timeout=HANG_S)
        finally:
            await connection.close()

    def stream_info(self, bucket, at=0, **body):
        with self.wire(at) as wire:

            def answer():
                info = wire.api(f"STREAM.INFO.OBJ_{bucket}", body or None, timeout=6)
                return isinstance(info, dict) and "error" not in info and info

            return until(answer, f"the info of {bucket}")

    def leader(self, bucket, at=0):
        """Its index."""
        if len(self) == 1:
            return 0
        name = until(lambda: self.stream_info(bucket, at).get("cluster", {}).get("leader"), "a leader")
        return [member.name for member in self].index(name)

    def until_ready(self):
        running = self.cluster.running()
        if len(self) > 1:
            self.cluster.until_healthy()
        until(lambda: all(member.health()[0] == 200 for member in running), "healthy servers")


@dataclass
class Context:
    binary: str
    servers: int
    layer: str | None = None

    def prepare(self, conf=ACCOUNTS, s3="", jetstream="max_mem: 100MB, max_file: 4GB"):
        """Not started yet. conf, s3, jetstream: more of the file and of those two blocks."""
        cluster = Cluster(self.binary, 0, conf=conf, jetstream=True, room=jetstream)
        for at in range(self.servers):
            name = f"n{at + 1}"
            cluster.members[name] = (Member if self.servers > 1 else Single)(cluster, name)
        for member in cluster:
            member.routes = [other.route for other in cluster]
            member.held.append(hold_port())
            member.s3_port = member.held[-1].getsockname()[1]
            member.s3_url = f"http://127.0.0.1:{member.s3_port}"
            member.more += f'\ns3 {{\n listen: "127.0.0.1:{member.s3_port}"\n {s3}\n}}\n'
        return Servers(cluster)

    def start(self, **options):
        return running(self.prepare(**options))


@contextlib.contextmanager
def running(servers):
    """Ends with an error if a server has crashed."""
    with servers.cluster:
        try:
            servers.until_ready()
            yield servers
        except Exception as error:
            error.add_note("\n".join(f"{m.name}:\n{m.log_text()[-1500:]}" for m in servers))
            raise


def error_of(call, **arguments):
    """The code of the error that a boto3 call must have."""
    try:
        call(**arguments)
    except ClientError as error:
        return error.response["Error"]["Code"]
    raise AssertionError(f"{call.__name__} has succeeded")
