"""The cluster that `holdwater init` writes, with a Redis port under TLS and an application's access key.

with production(context.binary) as cluster, cluster.client("n2") as client: client.ok("SET", "k", "v")"""

import contextlib
import json
import os
import subprocess
import tempfile

from lib.cluster.init_cluster import InitCluster
from lib.resp.deployments import LISTENING, leader_name
from lib.resp.wire import Resp
from lib.server import HANG_S, free_port, until

CACHE, JOBS = "shop-cache", "shop-jobs"  # databases 0 and 1 of the key
LEVEL = 13


class RedisCluster(InitCluster):
    """Each member listens on member.host and redis_port. redis: more of that block."""

    def __init__(self, binary, folder, redis="", west=()):
        self.redis_port = free_port()
        super().__init__(binary, folder, west, self.redis_port)
        self.ca, self.user, self.password = str(self.out / "operator/ca.pem"), None, None
        for member in self:
            member.edit("\nredis {\n", f"\nmemory_limit: 256MB\nredis {{\n  {redis}\n")

    def until_ready(self):
        self.until_healthy()
        for member in self.running():
            member.until_logged(f"{LISTENING} {member.host}:{self.redis_port}")
            until(lambda: member.get("/jsz")["meta_cluster"].get("hw_level", 0) >= LEVEL, f"level {LEVEL}")

    def command(self, *words):
        """The output of a command of holdwater that must succeed, as the operator runs it."""
        env = {"PATH": os.environ["PATH"], "HOLDWATER_OPERATOR_DIR": str(self.out / "operator")}
        env |= {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")}
        done = subprocess.run([self.binary, *words], env=env, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, done
        return done.stdout

    def create_key(self, name, *buckets):
        """Its user and password. The buckets are its databases."""
        grants = [word for bucket in buckets for word in ("--redis", bucket)]
        created = json.loads(self.command("key", "create", name, *grants, "--json"))
        return created["access_key"], created["secret_key"]

    def client(self, name="n1", **options):
        """A Resp that has logged in with the key shop."""
        return Resp(self.redis_port, self[name].host, **{"tls": self.tls, "user": self.user, "password": self.password} | options)

    def leader(self, bucket=CACHE):
        """The member. The bucket exists after its first write."""
        with self.running()[0].wire() as wire:
            return self[leader_name(wire, bucket)]


@contextlib.contextmanager
def production(binary, redis="", west=()):
    with tempfile.TemporaryDirectory(prefix="hw-redis-") as folder, RedisCluster(binary, folder, redis, west) as cluster:
        cluster.until_ready()
        cluster.user, cluster.password = cluster.create_key("shop", CACHE, JOBS)
        yield cluster
