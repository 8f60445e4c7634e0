"""A Redis of the test's own, on loopback. REDIS_SERVER names another program, such as valkey-server."""

import os
import subprocess
import tempfile

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from lib.cluster.rig import hold_port
from lib.server import HANG_S, until


class Redis:
    """with Redis() as old: old.client.set(...), old.url. tls: Certs with "server" and "client"."""

    def __init__(self, *options, password=None, tls=None):
        self.held = hold_port()
        self.port = self.held.getsockname()[1]
        self.folder = tempfile.TemporaryDirectory(prefix="hw-redis-")
        self.words = [os.environ.get("REDIS_SERVER", "redis-server"), "--bind", "127.0.0.1", "--save", ""]
        self.words += ["--dir", self.folder.name, "--logfile", "log", *options]
        self.options = {"password": password, "socket_timeout": HANG_S, "protocol": 2, "retry": Retry(NoBackoff(), 0)}
        if password:
            self.words += ["--requirepass", password]
        if tls:
            self.words += ["--port", "0", "--tls-port", str(self.port), "--tls-ca-cert-file", tls["ca.pem"]]
            self.words += ["--tls-cert-file", tls["server.pem"], "--tls-key-file", tls["server.key"]]
            self.options |= {"ssl": True, "ssl_ca_certs": tls["ca.pem"]}
            self.options |= {"ssl_certfile": tls["client.pem"], "ssl_keyfile": tls["client.key"]}
        else:
            self.words += ["--port", str(self.port)]
        self.url = f"redis://127.0.0.1:{self.port}"
        self.client = self.connect()

    def connect(self, db=0):
        return redis.Redis("127.0.0.1", self.port, db, **self.options)

    def start(self):
        self.process = subprocess.Popen(self.words)

        def answers():
            assert self.process.poll() is None, open(f"{self.folder.name}/log").read()
            try:
                return self.client.ping()
            except redis.ConnectionError:
                return False

        until(answers, "Redis")
        return self

    def kill(self):
        self.process.kill()
        self.process.wait()

    def fill(self, count, prefix="key:"):
        for at in range(0, count, 5000):
            self.client.mset({f"{prefix}{n}": f"value {n}" for n in range(at, min(count, at + 5000))})

    __enter__ = start

    def __exit__(self, *_):
        self.kill()
        self.held.close()
        self.folder.cleanup()
