"""The master that the servers name to the clients of Sentinel, their events, and the checks of load balancers."""

import contextlib
import dataclasses
import signal
import ssl
import tempfile

from lib.certs import Certs
from lib.cluster.levels import OWN_LEVEL, lift_pin, pin, until_level
from lib.cluster.replicas import wipe
from lib.cluster.repositories import as_admin, tool
from lib.cluster.rig import SYSTEM, ask
from lib.resp.production import production
from lib.resp.sentinel import address_of, client_of, clients_of, lead_meta_group, master_among, master_of, meta_leader, named, until_agreed
from lib.resp.wire import Error, Push
from lib.s3.deployments import ACCOUNTS, PASSWORD, running
from lib.s3.failover import with_stalls
from lib.server import HANG_S, free_port, until
from run import test

SWITCH = b"+switch-master"
ONLY_THE_SERVER = Error("NOPERM No permissions to access a channel (only the server publishes Sentinel's events)")
LAME_DUCK = f'lame_duck_grace_period: "{HANG_S}s"\nlame_duck_duration: "{2 * HANG_S}s"\n'


def but(servers, *left_out):
    return [server for server in servers if server not in left_out]


@contextlib.contextmanager
def subscribers_of(servers, some):
    with clients_of(servers, some) as clients:
        for client in clients:
            assert client.call("SUBSCRIBE", SWITCH) == [b"subscribe", SWITCH, 1]
        yield clients


def switch(old, new):
    return "mymaster {} {} {} {}".format(*address_of(old), *address_of(new)).encode()


def has_heard_nothing(subscriber):
    return subscriber.call("PING") == [b"pong", b""]


def sentinels(client):
    return sorted((row[b"ip"].decode(), int(row[b"port"])) for row in client.call("SENTINEL", "SENTINELS", "mymaster"))


def is_offline_for(server, other):
    return any(row["name"] == other.name and row["state"] == "offline" for row in server.get("/clusterz")["cluster"]["servers"])


def checks(client):
    """What a load balancer looks at."""
    ping, info, role = client.pipeline([("PING",), ("INFO", "replication"), ("ROLE",)])
    return ping if ping == "PONG" else ping.code, b"role:master" in info, role[0]


PASSED, FAILED = ("PONG", True, b"master"), ("MASTERDOWN", False, b"slave")


# ---- answers ----


@test()
def all_servers_name_one_master_from_the_start_and_the_others_as_sentinels(context):
    with context.start() as servers, clients_of(servers, servers, protocol=3) as clients:
        (address,) = {named(client) for client in clients}
        assert address in map(address_of, servers)
        for server, client in zip(servers, clients, strict=True):
            others = sorted(map(address_of, but(servers, server)))
            until(lambda: sentinels(client) == others, "the addresses")
            wanted = {b"name": b"mymaster", b"ip": b"127.0.0.1", b"port": b"%d" % address[1], b"flags": b"master",
                      b"num-slaves": b"0", b"num-other-sentinels": b"%d" % len(others)}  # fmt: skip
            assert wanted.items() <= client.call("SENTINEL", "MASTER", "mymaster").items()
            assert wanted.items() <= client.call("SENTINEL", "MASTERS")[0].items()
            assert client.call("SENTINEL", "REPLICAS", "mymaster") == client.call("SENTINEL", "SLAVES", "mymaster") == []
            assert checks(client) == PASSED


@test(servers=(1,))
def the_block_gives_the_name_and_the_address(context):
    with context.start(redis='name: shop, advertise: "redis.example:7000"') as servers, servers.client() as client:
        assert (named(client, "shop"), named(client)) == (("redis.example", 7000), None)
        assert client.pipeline([("SENTINEL", "MASTER", "mymaster"), ("SENTINEL", "MASTER"), ("SENTINEL", "FAILOVER", "shop")]) == [
            Error("ERR No such master with that name"),
            Error("ERR wrong number of arguments for 'sentinel|master' command"),
            Error("ERR unknown subcommand 'FAILOVER'. Try SENTINEL HELP. (SENTINEL FAILOVER is not supported)"),
        ]


@test(servers=(1,))
def with_TLS_a_server_has_the_name_in_its_certificate(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server", names="DNS:*.example,DNS:localhost,DNS:one.example,DNS:two.example")
        tls = ssl.create_default_context(cafile=certs["ca.pem"])
        tls.check_hostname = False
        with context.start(redis="tls { %s }" % certs.block(more=f"timeout: {HANG_S}")) as servers, servers.client(tls=tls) as client:
            assert named(client) == ("one.example", servers[0].redis_port)


@test(servers=(3,))
def all_name_the_advertised_address_of_the_master_although_the_cluster_advertises_nothing(context):
    servers = context.prepare(redis="name: mymaster")
    for server in servers:
        server.block += "no_advertise: true"
        server.more = server.more.replace("name: mymaster", f'advertise: "{server.name}.example:7000"')
    with running(servers), clients_of(servers, servers) as clients:
        until_agreed(clients, {(f"{server.name}.example", 7000): server for server in servers})


@test(servers=(3,))
def only_a_server_with_a_Redis_port_becomes_the_master(context):
    servers = context.prepare()
    portless, *others = servers
    portless.more = ACCOUNTS
    with servers.cluster:
        servers.cluster.until_healthy()
        lead_meta_group(portless)
        master = master_of(servers, others)
        master.kill()
        master_of(servers, but(others, master))


@test(servers=(3,), heavy=True)
def each_region_has_a_master_of_its_own(context):
    with production(context.binary, west=("w1", "w2", "w3")) as cluster:
        east, west = list(cluster)[:3], list(cluster)[3:]
        in_east, in_west = master_among(cluster, east), master_among(cluster, west)
        in_west.kill()
        master_among(cluster, but(west, in_west))
        assert master_among(cluster, east) is in_east

        for member in west:  # The east is left without a majority of the meta group, and its buckets serve.
            member.kill()
        until(lambda: not meta_leader(in_east), "no meta leader")
        assert master_among(cluster, east) is in_east


# ---- changes ----


@test(servers=(3,))
def each_server_announces_the_successor_of_a_killed_master_and_that_stays(context):
    users = "users: [{user: mute, password: %s, permissions: {publish: none, subscribe: none}}, " % PASSWORD
    with context.start(conf=ACCOUNTS.replace("users: [", users, 1)) as servers:
        old = master_of(servers)
        one, other = but(servers, old)
        lead_meta_group(old)
        with (
            client_of(servers, one, user="mute") as by_name,
            client_of(servers, one) as by_pattern,
            client_of(servers, other, protocol=3) as by_both,
            client_of(servers, other) as asker,
        ):
            assert by_name.call("SUBSCRIBE", SWITCH) == [b"subscribe", SWITCH, 1]
            assert by_name.call("SUBSCRIBE", "other").code == by_name.call("PSUBSCRIBE", "*").code == "NOPERM"
            by_pattern.call("PSUBSCRIBE", "*")
            by_both.pipeline([("SUBSCRIBE", SWITCH), ("PSUBSCRIBE", "+switch-*"), ("PSUBSCRIBE", "news:*")])
            old.kill()
            new = master_of(servers, [one, other])
            assert by_name.read() == [b"message", SWITCH, switch(old, new)]
            assert by_pattern.read() == [b"pmessage", b"*", SWITCH, switch(old, new)]
            pushes = [by_both.read(), by_both.read()]
            assert sorted(pushes) == [[b"message", SWITCH, switch(old, new)], [b"pmessage", b"+switch-*", SWITCH, switch(old, new)]]
            assert all(isinstance(push, Push) for push in pushes)

            asker.send("PSUBSCRIBE", "*")  # Its subscription might have been at the former master.
            assert [asker.read(), asker.read()] == [
                [b"psubscribe", b"*", 1],
                [b"pmessage", b"*", b"+reset-master", b"master mymaster 127.0.0.1 %d" % new.redis_port],
            ]

            old.start()
            old.until_logged("Server is ready")
            with client_of(servers, old) as returned:
                assert until(lambda: named(returned)) == address_of(new)
            servers.until_ready()
            assert master_of(servers) is new
            assert has_heard_nothing(by_name) and has_heard_nothing(by_pattern) and by_both.call("PING") == "PONG"


@test(servers=(3,))
def a_frozen_master_is_replaced_and_does_not_name_itself_when_it_wakes(context):
    with context.start() as servers:
        old = master_of(servers)
        with subscribers_of(servers, servers) as subscribers, client_of(servers, old) as asker:
            old.signal(signal.SIGSTOP)
            try:
                new = master_of(servers, but(servers, old))
                asker.send("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster")
            finally:
                old.signal(signal.SIGCONT)
            assert asker.read() in ([b"127.0.0.1", b"%d" % new.redis_port], None)
            assert master_of(servers) is new
            assert [subscriber.read()[2] for subscriber in subscribers] == [switch(old, new)] * 3
            assert all(map(has_heard_nothing, subscribers))


@test(servers=(3,))
def a_master_that_stops_tells_its_own_clients_of_its_successor(context):
    with context.start(conf=ACCOUNTS + LAME_DUCK) as servers:
        old = master_of(servers)
        lead_meta_group(old)
        with subscribers_of(servers, [old]) as (subscriber,):
            old.stop()
            new = master_of(servers, but(servers, old))
            assert subscriber.read()[2] == switch(old, new)
        old.start()
        servers.until_ready()

        with subscribers_of(servers, [new]) as (subscriber,), client_of(servers, new) as client, client_of(servers, old, protocol=3) as other:
            new.signal(signal.SIGUSR2)
            third = master_of(servers, but(servers, new))
            assert subscriber.read()[2] == switch(new, third) and named(client) == address_of(third)
            until(lambda: sentinels(other) == [*map(address_of, but(servers, old, new))], "one sentinel less")
        new.kill()


@test(servers=(3,))
def the_master_stays_when_the_meta_leader_is_frozen_killed_or_stopped(context):
    with context.start() as servers:
        master = master_of(servers)
        victim, third = but(servers, master)
        with clients_of(servers, [master, third]) as clients, subscribers_of(servers, [master, third]) as subscribers:

            def ask_until(condition):
                def is_over():
                    assert [(named(client), checks(client)) for client in clients] == [(address_of(master), PASSED)] * 2
                    return condition()

                until(is_over, "the end of the fault")

            for number in signal.SIGSTOP, signal.SIGKILL, signal.SIGTERM:
                lead_meta_group(victim)
                victim.signal(number)
                ask_until(lambda: meta_leader(third) in (master.name, third.name) and is_offline_for(third, victim))
                victim.kill()
                victim.start()
                ask_until(lambda: victim.health()[0] == 200)
            assert all(map(has_heard_nothing, subscribers))


@test(servers=(3,), heavy=True)
def the_master_stays_beside_a_broken_link_and_goes_when_it_is_cut_off(context):
    with with_stalls(context) as (servers, stalled), subscribers_of(servers, servers) as subscribers:
        old = master_of(servers)
        leader, third = but(servers, old)
        lead_meta_group(leader)

        def links_to(*others):
            at = servers.members.index
            return [pair for other in others for pair in ((at(old), at(other)), (at(other), at(old)))]

        with stalled(links_to(leader)):
            leader.until_logged("the link to another server is broken")
            assert master_of(servers) is old and all(map(has_heard_nothing, subscribers))

        with client_of(servers, old) as client:
            with stalled(links_to(leader, third)):
                new = master_of(servers, [leader, third])
                until(lambda: checks(client) == FAILED, "a failed check")
                assert named(client) is None
            assert master_of(servers) is new and checks(client) == PASSED
        assert [subscriber.read()[2] for subscriber in subscribers] == [switch(old, new)] * 3


@test(servers=(3,))
def a_master_that_is_replaced_or_removed_gets_a_successor(context):
    with context.start() as servers:
        replaced = master_of(servers)
        wipe(replaced)
        removed = master_of(servers, but(servers, replaced))
        replaced.start()
        servers.until_ready()
        assert master_of(servers) is removed

        with replaced.wire(**SYSTEM) as system, client_of(servers, removed) as client:
            ask(system, "SERVER.REMOVE", {"peer": removed.name})
            master_of(servers, but(servers, removed))
            until(lambda: checks(client) == FAILED and named(client) is None, "a failed check")


@test(servers=(3,))
def a_server_without_a_majority_fails_the_checks_and_names_nobody_until_a_rescue(context):
    with context.start() as servers:
        master = master_of(servers)
        survivor, other = but(servers, master)
        master.signal(signal.SIGSTOP)
        other.kill()
        with client_of(servers, survivor, protocol=3) as client:
            until(lambda: checks(client) == FAILED, "a failed check")
            assert named(client) is None and b"s_down" in client.call("SENTINEL", "MASTERS")[0][b"flags"]
        master.kill()
        survivor.kill()
        survivor.start()
        survivor.until_logged("Server is ready")
        with client_of(servers, survivor) as client, survivor.wire(**SYSTEM) as system:
            assert checks(client) == FAILED and named(client) is None
            ask(system, "META.RESCUE", {"quorum_needed": 1})
            assert master_of(servers, [survivor]) is survivor and checks(client) == PASSED


@test(servers=(3,))
def a_restored_cluster_has_a_master_and_replaces_it(context):
    with tempfile.TemporaryDirectory() as folder, context.start(conf=ACCOUNTS + f'backup {{ to: "{folder}", every: off }}\n') as servers:
        master_of(servers)
        as_admin(servers[0], "backup", "--cluster")
        for server in servers:
            wipe(server)
        for server in servers:
            tool(server, "restore")
            server.start()
        servers.until_ready()
        master = master_of(servers)
        master.kill()
        master_of(servers, but(servers, master))


@test(servers=(3,))
def below_its_level_each_server_names_itself_and_then_announces_the_master(context):
    servers = context.prepare(conf=ACCOUNTS + LAME_DUCK)
    pin(servers[0], 13)
    with running(servers):
        until_level(servers, 13)
        with clients_of(servers, servers) as clients, subscribers_of(servers, [servers[2]]) as (subscriber,):
            until(lambda: [*map(named, clients)] == [*map(address_of, servers)], "each names itself")
            servers[2].signal(signal.SIGUSR2)
            event = subscriber.read()[2]
            (peer,) = [server for server in servers if event == switch(servers[2], server)]
            assert peer is not servers[2] and {named(clients[2]) for _ in range(20)} == {address_of(peer)}
        servers[2].kill()
        servers[2].start()
        servers.until_ready()

        with subscribers_of(servers, servers) as subscribers:
            lift_pin(servers[0])
            until_level(servers, OWN_LEVEL)
            master = master_of(servers)
            for server, subscriber in zip(servers, subscribers, strict=True):
                assert has_heard_nothing(subscriber) if server is master else subscriber.read()[2] == switch(server, master)


# ---- who publishes ----


@test()
def no_client_publishes_an_event(context):
    port, events = free_port(), [SWITCH, b"+sdown", b"-odown", b"+reset-master"]
    servers = context.prepare()
    servers[-1].more += f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n'
    remote = f'leafnodes {{ remotes: [{{url: "nats://app:{PASSWORD}@127.0.0.1:{port}", account: A}}] }}\n'
    with (
        running(servers),
        dataclasses.replace(context, servers=1).start(conf=ACCOUNTS + remote, jetstream="domain: edge") as edge,
        servers.client() as subscriber,
        servers.client(-1) as client,
        servers.wire(-1) as by_route,
        edge.wire() as by_leafnode,
    ):
        subscriber.call("SUBSCRIBE", SWITCH)
        subscriber.call("PSUBSCRIBE", "*")
        for event in events:
            assert client.call("PUBLISH", event, "forged") == ONLY_THE_SERVER
            replies = client.pipeline([("MULTI",), ("PUBLISH", event, "forged"), ("EXEC",)])
            assert replies[1] == ONLY_THE_SERVER and replies[2].code == "EXECABORT"
            assert client.call("EVAL", "return redis.pcall('PUBLISH', ARGV[1], 'forged')", 0, event) == ONLY_THE_SERVER

        until(lambda: by_leafnode.request("redis.redis0.link", b"", timeout=0.2) is None, "interest at the leafnode")
        for name, wire in (b"by-route", by_route), (b"by-leafnode", by_leafnode):
            for token in "=2Bswitch-master", "=2Bsdown", "-odown":
                wire.pub(f"redis.redis0.{token}", "forged")
            wire.pub("redis.redis0.=2B15550100", name)
            while (message := subscriber.read())[2] == b"link":
                pass
            assert message == [b"pmessage", b"*", b"+15550100", name]
        assert client.call("PUBLISH", "-100", "no event") == 1
