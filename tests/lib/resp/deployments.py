"""One server or three with a Redis port each, and clients for them.

with context.start(redis="databases: [cache]") as servers, servers.client() as client: client.ok("SET", "k", "v")"""

from dataclasses import dataclass

from lib.cluster.rig import Cluster, Member, ask, hold_port
from lib.resp.wire import Resp
from lib.s3 import deployments
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER, Single, running

LISTENING = "Listening for Redis clients on"


def leader_name(wire, bucket):
    """Waits until the bucket has a leader."""
    info = ask(wire, f"STREAM.INFO.KV_{bucket}", wanted=lambda info: info.get("cluster", {}).get("leader"))
    return info["cluster"]["leader"]


class Servers(deployments.Servers):
    """servers[0] and so on are rig.Members with a redis_port. wire() and jetstream() are clients of NATS."""

    def client(self, at=0, **options):
        """A Resp that has logged in as USER. With password=None, it has sent nothing."""
        return Resp(self[at].redis_port, **{"user": USER, "password": PASSWORD} | options)

    def stream_info(self, bucket="redis0", at=0, **body):
        with self.wire(at) as wire:
            return ask(wire, f"STREAM.INFO.KV_{bucket}", body or None)

    def leader(self, bucket="redis0", at=0):
        """Its index."""
        if len(self) == 1:
            return 0
        with self.wire(at) as wire:
            return [member.name for member in self].index(leader_name(wire, bucket))

    def until_ready(self):
        super().until_ready()
        for member in self.cluster.running():
            member.until_logged(f"{LISTENING} 127.0.0.1:{member.redis_port}")


@dataclass
class Context:
    binary: str
    servers: int
    layer: str | None = None

    def prepare(self, conf=ACCOUNTS, redis="", jetstream="max_mem: 100MB, max_file: 4GB"):
        """Not started yet: running() does that. conf, redis, jetstream: more of the file and of those two blocks.
        With redis=None, the file has no such block, and --redis_port opens the port."""
        cluster = Cluster(self.binary, 0, conf=conf, jetstream=True, room=jetstream)
        for at in range(self.servers):
            name = f"n{at + 1}"
            cluster.members[name] = (Member if self.servers > 1 else Single)(cluster, name)
        for member in cluster:
            member.routes = [other.route for other in cluster]
            member.held.append(hold_port())
            member.redis_port = member.held[-1].getsockname()[1]
            if redis is None:
                member.args += ["--addr", "127.0.0.1", "--redis_port", str(member.redis_port)]
            else:
                member.more += f'\nredis {{\n listen: "127.0.0.1:{member.redis_port}"\n {redis}\n}}\n'
        return Servers(cluster)

    def start(self, **options):
        return running(self.prepare(**options))
