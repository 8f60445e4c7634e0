"""The questions by which the clients of Sentinel find a server."""

import signal
import ssl
import tempfile

from lib.certs import Certs
from lib.resp.wire import Error
from lib.s3.deployments import running
from lib.server import HANG_S, until
from run import test


def master(client, name="mymaster"):
    address = client.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name)
    return address and (address[0].decode(), int(address[1]))


def address_of(server):
    return "127.0.0.1", server.redis_port


def sentinels(client):
    return sorted((row[b"ip"].decode(), int(row[b"port"])) for row in client.call("SENTINEL", "SENTINELS", "mymaster"))


@test()
def each_server_names_itself_as_the_master_and_the_others_as_sentinels(context):
    with context.start() as servers:
        for at, server in enumerate(servers):
            with servers.client(at, protocol=3) as client:
                others = sorted(address_of(other) for other in servers if other is not server)
                until(lambda: master(client) == address_of(server) and sentinels(client) == others, "the addresses")
                wanted = {b"name": b"mymaster", b"ip": b"127.0.0.1", b"port": b"%d" % server.redis_port, b"flags": b"master",
                          b"num-slaves": b"0", b"num-other-sentinels": b"%d" % len(others)}  # fmt: skip
                until(lambda: wanted.items() <= client.call("SENTINEL", "MASTER", "mymaster").items(), "MASTER")
                until(lambda: wanted.items() <= client.call("SENTINEL", "MASTERS")[0].items(), "MASTERS")
                assert client.call("SENTINEL", "REPLICAS", "mymaster") == client.call("SENTINEL", "SLAVES", "mymaster") == []


@test(servers=(1,))
def the_block_gives_the_name_and_the_address(context):
    with context.start(redis='name: shop, advertise: "redis.example:7000"') as servers, servers.client() as client:
        assert (master(client, "shop"), master(client)) == (("redis.example", 7000), None)
        assert client.pipeline([("SENTINEL", "MASTER", "mymaster"), ("SENTINEL", "MASTER"), ("SENTINEL", "FAILOVER", "shop")]) == [
            Error("ERR No such master with that name"),
            Error("ERR wrong number of arguments for 'sentinel|master' command"),
            Error("ERR SENTINEL FAILOVER is not supported"),
        ]


@test(servers=(1,))
def with_TLS_a_server_has_the_name_in_its_certificate(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder)
        certs.make("server", names="DNS:*.example,DNS:localhost,DNS:one.example,DNS:two.example")
        tls = ssl.create_default_context(cafile=certs["ca.pem"])
        tls.check_hostname = False
        with context.start(redis="tls { %s }" % certs.block(more=f"timeout: {HANG_S}")) as servers, servers.client(tls=tls) as client:
            assert master(client) == ("one.example", servers[0].redis_port)


@test(servers=(3,))
def a_server_that_is_stopping_names_another(context):
    servers = context.prepare()
    servers[0].more += f'lame_duck_grace_period: "{HANG_S}s"\nlame_duck_duration: "{2 * HANG_S}s"\n'
    with running(servers), servers.client(protocol=3) as client, servers.client(1, protocol=3) as other:
        until(lambda: len(sentinels(client)) == len(sentinels(other)) == 2, "the addresses")
        servers[0].signal(signal.SIGUSR2)
        until(lambda: master(client) in map(address_of, (servers[1], servers[2])), "another master")
        until(lambda: sentinels(other) == [address_of(servers[2])], "one sentinel less")
        servers[0].kill()


@test(servers=(3,))
def a_server_that_is_alone_names_nobody(context):
    with context.start() as servers, servers.client(protocol=3) as client:
        until(lambda: master(client) == address_of(servers[0]), "a master")
        servers[1].kill()
        servers[2].kill()
        until(lambda: master(client) is None, "no master")
        assert b"s_down" in client.call("SENTINEL", "MASTERS")[0][b"flags"]
