"""Clusters of servers on loopback, each on ports of its own that it keeps over restarts.

with Cluster(context.binary) as cluster: cluster.until_whole(); cluster["n1"].wire()"""

import contextlib
import http.client
import json
import signal
import socket
import urllib.error

from lib.server import Server, free_port, until
from lib.wire import Wire


def hold_port():
    """A port that nobody else takes, also while its server is down: bound, but not listened to, it
    is free to whoever asks with SO_REUSEADDR, as servers do."""
    while True:
        held = socket.socket()
        try:
            held.bind(("127.0.0.1", free_port()))
            held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            return held
        except OSError:
            held.close()


class Member(Server):
    """A server of a cluster. block: more of its cluster block, instead of what the cluster has."""

    def __init__(self, cluster, name, *, block=None, conf="", routes=None, cluster_name=None):
        self.name = name
        self.held = [hold_port() for _ in range(3)]
        self.client_port, self.cluster_port, monitor_port = (held.getsockname()[1] for held in self.held)
        self.cluster = cluster
        self.routes = cluster.seed_routes() if routes is None else routes
        self.block = cluster.block if block is None else block
        self.cluster_name = cluster.name if cluster_name is None else cluster_name
        self.more = cluster.conf + conf
        super().__init__(
            cluster.binary, "", ["-p", str(self.client_port), "-m", str(monitor_port)], jetstream=False, monitor=True
        )

    def text(self):
        name = f"name: {self.cluster_name}, " if self.cluster_name else ""
        return (
            f"server_name: {self.name}\n"
            f'cluster {{ {name}listen: "127.0.0.1:{self.cluster_port}"\n'
            f" routes: {json.dumps(self.routes)}\n {self.block} }}\n{self.store()}{self.more}"
        )

    def store(self):
        if not self.cluster.has_jetstream:
            return ""
        domain = f"domain: {self.cluster.domain}, " if self.cluster.domain else ""
        return f'jetstream {{ {domain}store_dir: "{self.dir}/store", {self.cluster.room} }}\n'

    def start(self):
        self.conf = self.text()
        return super().start()

    def close(self):
        try:
            super().close()
        finally:
            for held in self.held:
                held.close()

    def reload(self, **changes):
        """changes: of routes, block or more."""
        for name, value in changes.items():
            setattr(self, name, value)
        with open(f"{self.dir}/server.conf", "r+") as file:
            text = file.read().replace(self.conf, self.text())
            file.seek(0)
            file.truncate()
            file.write(text)
        self.conf = self.text()
        reloads = self.reloads()
        self.signal(signal.SIGHUP)
        until(lambda: self.reloads() > reloads, f"the reload of {self.name}")

    def reloads(self):
        return sum(map(self.log_text().count, ("Reloaded server configuration", "Failed to reload")))

    @property
    def client_url(self):
        """As connect_urls have it."""
        return f"127.0.0.1:{self.client_port}"

    @property
    def route(self):
        return f"nats://{self.cluster.credentials}127.0.0.1:{self.cluster_port}"

    def wire(self, **options):
        return Wire(self.client_port, options)

    def remotes(self):
        """How many other servers it has links to."""
        return self.get("/varz")["remotes"]

    def knows(self):
        """Names of the servers that it has routes to."""
        return {route["remote_name"] for route in self.get("/routez")["routes"]}

    def health(self, query=""):
        """Status code and page of /healthz; 0 while the server restarts itself."""
        try:
            return 200, self.get("/healthz" + query)
        except urllib.error.HTTPError as error:
            return error.code, json.loads(error.read())
        except (OSError, http.client.HTTPException):
            if self.process.poll() is not None:
                raise
            return 0, {}

    def until_logged(self, text):
        until(lambda: text in self.log_text(), lambda: f"{text!r} in the log of {self.name}:\n{self.log_text()[-3000:]}")


class Cluster:
    """size servers n1, n2, ...: the first is the seed, the only one that the others have as a route.

    block, conf, jetstream: for all of them; credentials: "user:password@" of their routes."""

    def __init__(
        self, binary, size=3, *, block="", conf="", credentials="", name="C1", jetstream=False, domain=None,
        room="max_mem: 100MB, max_file: 1GB"
    ):
        self.binary, self.block, self.conf, self.credentials = binary, block, conf, credentials
        self.name, self.has_jetstream = name, jetstream
        self.domain, self.room = domain, room
        self.members = {}
        for at in range(size):
            self.add(f"n{at + 1}")

    def seed_routes(self):
        return [next(iter(self.members.values())).route] if self.members else []

    def add(self, name, key=None, **options):
        """A further member, not started; key: for one whose name is taken."""
        self.members[key or name] = member = Member(self, name, **options)
        return member

    def __getitem__(self, name):
        return self.members[name]

    def __iter__(self):
        return iter(self.members.values())

    def running(self):
        return [member for member in self if member.process and member.process.poll() is None]

    def until_whole(self, members=None):
        """Each has links to all others, and tells its clients of all."""
        members = self.running() if members is None else members
        names, urls = {m.name for m in members}, {m.client_url for m in members}

        def is_whole():
            return all(
                m.knows() == names - {m.name}
                and set(m.get("/varz").get("connect_urls", [])) == urls
                for m in members
            )

        until(is_whole, lambda: {m.name: (m.knows(), m.get("/varz").get("connect_urls")) for m in members})

    def until_healthy(self):
        """All that run pass /healthz, and the meta leader has heard them."""
        members = self.running()

        def is_healthy():
            if any(member.health()[0] != 200 for member in members):
                return False
            metas = [member.get("/jsz").get("meta_cluster", {}) for member in members]
            return any(
                sum(peer["current"] for peer in meta.get("replicas", [])) == len(members) - 1
                for meta in metas
            )

        until(is_healthy, lambda: {member.name: member.health() for member in members})

    def __enter__(self):
        try:
            for member in self:
                member.start()
        except BaseException:
            self.close()
            raise
        return self

    def close(self):
        with contextlib.ExitStack() as stack:  # all of them, also if one has crashed
            for member in reversed(list(self)):
                stack.callback(member.close)
            for member in self:  # before any folder goes: one may have files of the others
                member.stop()

    def __exit__(self, *_):
        self.close()


# Clients without credentials are in account A; SYSTEM are the options of a wire into the other.
ACCOUNTS = """accounts {
  A { jetstream: enabled, users: [{user: a, password: a}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
no_auth_user: a
"""
SYSTEM = {"user": "sys", "pass": "sys"}


@contextlib.contextmanager
def healthy_cluster(binary, size=3, *, conf="", **options):
    """JetStream and ACCOUNTS on servers of either kind; n1 has the tag "on:n1", and so on."""
    cluster = Cluster(binary, size, jetstream=True, conf=ACCOUNTS + conf, **options)
    for member in cluster:
        member.routes = [other.route for other in cluster]
        member.more += f'\nserver_tags: ["on:{member.name}"]\n'
    with cluster:
        cluster.until_healthy()
        yield cluster


def ask(wire, subject, body=None, wanted=lambda answer: "error" not in answer):
    """An API call, repeated until its answer is the wanted one: leaders may be changing."""
    answers = []

    def attempt():
        answers.append(answer := wire.api(subject, body, timeout=6))
        return isinstance(answer, dict) and wanted(answer) and answer

    return until(attempt, lambda: f"{subject}: {answers[-1]}")


def store(wire, subject, data, headers=None):
    """Publishes until it is acknowledged, under data as its id; returns the acknowledgement."""

    def attempt():
        answer = wire.request(subject, data, {"Nats-Msg-Id": data, **(headers or {})}, timeout=2)
        return answer and answer.data and b'"error"' not in answer.data and json.loads(answer.data)

    return until(attempt, f"an acknowledgement of {data} on {subject}")
