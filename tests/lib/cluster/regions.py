"""Super-clusters on loopback, of either kind of server.

with SuperCluster(context, {"east": 3, "west": 3}, jetstream=True) as regions:
    regions["east"][0].wire()          # the server "east-1"
    regions.server("west-2").kill()

All servers have ACCOUNTS, and a cluster of one has no cluster block. Entering waits for all links,
and with JetStream for /healthz. With `rtt_s`, each pair of clusters has a line of its own, which
cut() and heal() stop and resume."""

import contextlib
import itertools
import json
import threading

from lib.cluster.rig import ACCOUNTS, Cluster, Member, hold_port
from lib.line import Direction, Line
from lib.server import until


class Gate(Direction):
    """Carries nothing while is_open is clear."""

    def __init__(self, is_open):
        super().__init__()
        self.is_open = is_open

    def take_turn(self, size, bytes_per_s):
        self.is_open.wait()
        super().take_turn(size, bytes_per_s)


class WideLine(Line):
    def __init__(self, rtt_s):
        super().__init__(rtt_s / 2)
        self.is_open = threading.Event()
        self.is_open.set()
        self.out, self.back = Gate(self.is_open), Gate(self.is_open)

    def __exit__(self, *_):
        self.is_open.set()
        super().__exit__()


class RegionServer(Member):
    """gateway: more of its gateway block. remotes_by_name: the URLs of other clusters. remote_block:
    more of each of their entries."""

    def __init__(self, regions, name, region, *, gateway=None, has_routes=True, **options):
        super().__init__(regions, name, cluster_name=region, routes=[], **options)
        self.held.append(hold_port())
        self.gateway_port = self.held[-1].getsockname()[1]
        self.gateway = regions.gateway if gateway is None else gateway
        self.remotes_by_name, self.remote_block, self.has_routes = {}, "", has_routes

    @property
    def region(self):
        return self.cluster_name

    def gateway_url(self, credentials=""):
        return f"nats://{credentials}127.0.0.1:{self.gateway_port}"

    def text(self):
        remotes = ", ".join(
            f"{{ name: {name}, urls: {json.dumps(urls)}, {self.remote_block} }}" for name, urls in self.remotes_by_name.items()
        )
        rest = super().text() if self.has_routes else f"server_name: {self.name}\n{self.store()}{self.more}"
        return (
            f'{rest}\ngateway {{ name: {self.region}, listen: "127.0.0.1:{self.gateway_port}"\n'
            f" gateways: [{remotes}]\n {self.gateway} }}\n"
        )

    def far_clusters(self):
        """Names of the clusters that it sends to."""
        return set(self.get("/gatewayz")["outbound_gateways"])

    def far_servers(self):
        """Of ours: names of the servers of other clusters that it has links to."""
        inbound = self.get("/gatewayz")["inbound_gateways"]
        return {entry["connection"]["hw_server_name"] for entries in inbound.values() for entry in entries}


class SuperCluster(Cluster):
    """sizes: servers by cluster. gateway, block, conf: more of each gateway block, cluster block and
    file. rtt_s: the round trip between any two clusters, or a dict by pairs of names; 0 still gives
    lines. knows: by cluster, the clusters whose first server it names; by default each names all
    servers of all others. is_awaited=False: entering only starts the servers."""

    def __init__(self, context, sizes, *, gateway="", conf="", rtt_s=None, knows=None, is_awaited=True, **options):
        super().__init__(context.binary, 0, conf=ACCOUNTS + conf, **options)
        self.is_ours, self.gateway, self.is_awaited = context.is_ours, gateway, is_awaited
        self.lines, self.stack = {}, contextlib.ExitStack()
        for region, size in sizes.items():
            for at in range(size):
                self.add(f"{region}-{at + 1}", region, has_routes=size > 1)
        if rtt_s is not None:
            self.lay_lines(list(sizes), rtt_s)
        for server in self:
            server.routes = [other.route for other in self[server.region]]
            for region in sizes if knows is None else knows.get(server.region, []):
                if region != server.region:
                    named = self[region] if knows is None else self[region][:1]
                    server.remotes_by_name[region] = [self.url_between(server, other) for other in named]

    def lay_lines(self, names, rtt_s):
        """Servers advertise a closed port, so that gossip leads no connection past the lines."""
        closed = self.stack.enter_context(hold_port()).getsockname()[1]
        for a, b in itertools.combinations(names, 2):
            seconds = rtt_s.get((a, b), rtt_s.get((b, a), 0)) if isinstance(rtt_s, dict) else rtt_s
            self.lines[frozenset((a, b))] = self.stack.enter_context(WideLine(seconds))
        for server in self:
            server.gateway += f'\n advertise: "127.0.0.1:{closed}"'

    def url_between(self, server, other):
        line = self.lines.get(frozenset((server.region, other.region)))
        return f"nats://127.0.0.1:{line.to(other.gateway_port)}" if line else other.gateway_url()

    def add(self, name, region, key=None, **options):
        """A further server, not started, which has no routes or remotes yet."""
        self.members[key or name] = server = RegionServer(self, name, region, **options)
        return server

    def __getitem__(self, region):
        return [server for server in self if server.region == region]

    @property
    def servers(self):
        return list(self)

    def server(self, name):
        return self.members[name]

    def line(self, a, b):
        return self.lines[frozenset((a, b))]

    def cut(self, region):
        """Nothing passes between that cluster and the others; connections stay open."""
        for pair, line in self.lines.items():
            if region in pair:
                line.is_open.clear()

    def heal(self):
        for line in self.lines.values():
            line.is_open.set()

    def until_whole(self, members=None):
        """Each has routes to the others of its cluster, and gateways to all the rest."""
        members = self.running() if members is None else members

        def is_whole(server):
            far = [other for other in members if other.region != server.region]
            near = {other.name for other in members if other.region == server.region} - {server.name}
            if server.knows() != near or server.far_clusters() != {other.region for other in far}:
                return False
            return not self.is_ours or server.far_servers() == {other.name for other in far}

        until(lambda: all(map(is_whole, members)), lambda: {m.name: (m.knows(), m.far_clusters()) for m in members})

    def __enter__(self):
        super().__enter__()
        try:
            if self.is_awaited:
                self.until_whole()
            if self.is_awaited and self.has_jetstream:
                until(lambda: all(s.health()[0] == 200 for s in self), lambda: {s.name: s.health() for s in self})
        except BaseException:
            self.close()
            raise
        return self

    def close(self):
        super().close()
        self.stack.close()
