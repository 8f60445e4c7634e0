"""A server that stops in order first answers the writes that it has sent on."""

import signal

from lib.resp.deployments import ACCOUNTS
from lib.s3.failover import with_stalls
from lib.server import until
from lib.wire import Closed
from run import test

LAME_DUCK = 'lame_duck_grace_period: "1ms"\nlame_duck_duration: "30s"\n'


def is_closed(client):
    try:
        client.call("PING")
    except Closed, ConnectionError:
        return True
    return False


def check_that_popped_jobs_arrive(context, number):
    with with_stalls(context, conf=LAME_DUCK + ACCOUNTS) as (servers, stalled):
        with servers.client() as client:
            assert client.call("RPUSH", "jobs", "a", "b", "c") == 3
        leader = servers.leader()
        leaving = (leader + 1) % 3
        with (
            servers.client(leader) as observer,
            servers.client(leaving) as popping,
            servers.client(leaving) as blocked,
            servers.client(leaving) as idle,
        ):
            blocked.send("BLPOP", "nothing", 0)
            for client in popping, idle:
                assert client.call("LLEN", "jobs") == 3
            with stalled([(leader, leaving)]):
                popping.send("BLPOP", "jobs", 0)
                until(lambda: observer.call("LLEN", "jobs") == 2, "the pop")
                servers[leaving].signal(number)
                until(lambda: is_closed(idle), "the end of an idle connection")
            assert popping.read() == [b"jobs", b"a"]
            until(lambda: is_closed(popping), "the end of the connection")
            assert servers[leaving].stop() == 0
            assert observer.call("LRANGE", "jobs", 0, -1) == [b"b", b"c"]


@test(servers=(3,))
def a_popped_job_arrives_before_its_server_stops(context):
    check_that_popped_jobs_arrive(context, signal.SIGTERM)


@test(servers=(3,))
def a_popped_job_arrives_before_a_lame_duck_closes_its_client(context):
    check_that_popped_jobs_arrive(context, signal.SIGUSR2)
