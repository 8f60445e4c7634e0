"""What the servers tell the clients of Sentinel."""

import contextlib

from lib.cluster.rig import SYSTEM
from lib.server import until


def named(client, service="mymaster"):
    """The host and port of the master, or None."""
    address = client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", service)
    return address and (address[0].decode(), int(address[1]))


def until_agreed(clients, among):
    """All clients are told of the same master. Returns its value in `among`, whose keys are addresses."""
    answers = set()

    def have_agreed():
        answers.clear()
        answers.update(map(named, clients))
        return len(answers) == 1 and answers <= among.keys()

    until(have_agreed, lambda: f"one of {list(among)} as the master, not {answers}")
    return among[answers.pop()]


def address_of(server):
    return "127.0.0.1", server.redis_port


def client_of(servers, server, **options):
    return servers.client(servers.members.index(server), **options)


@contextlib.contextmanager
def clients_of(servers, some, **options):
    with contextlib.ExitStack() as stack:
        yield [stack.enter_context(client_of(servers, server, **options)) for server in some]


def master_of(servers, some=None):
    """The one of those servers that they all name."""
    some = list(some or servers)
    with clients_of(servers, some) as clients:
        return until_agreed(clients, {address_of(server): server for server in some})


def master_among(cluster, members):
    """As master_of, for a RedisCluster."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(cluster.client(member.name)) for member in members]
        return until_agreed(clients, {(member.host, cluster.redis_port): member for member in members})


def meta_leader(server):
    return server.get("/jsz")["meta_cluster"].get("leader")


def lead_meta_group(server):
    def leads():
        with server.wire(**SYSTEM) as wire:
            wire.api("META.LEADER.STEPDOWN", {"placement": {"preferred": server.name}}, timeout=2)
        return meta_leader(server) == server.name

    until(lambda: meta_leader(server) == server.name or leads(), f"{server.name} leads the meta group")
