"""Real clients of Sentinel, and HAProxy as the guide sets it up, while servers fail.

The programs count with each library twice: as LIBRARY:direct with the addresses of all servers, and as LIBRARY:balanced with
that of HAProxy, in BALANCER_URL."""

import contextlib
import itertools
import signal
import tempfile
import time
import types

from lib.resp.haproxy import from_manual, haproxy
from lib.resp.production import CACHE, RedisCluster
from lib.resp.programs import Counter, environment
from lib.resp.sentinel import master_among
from lib.s3.deployments import LEADER_WAIT_S
from lib.server import free_port, until
from run import test

BALANCER = "127.0.0.9"
PROGRAMS = {
    "java/Failover.java": ("Jedis", "Lettuce", "Redisson"),
    "go failover": ("go-redis",),
    "python/failover.py": ("redis-py",),
    "javascript/failover.mjs": ("ioredis",),
}
GLIDE = "GLIDE:balanced"  # It knows no Sentinel, so its server is the one that HAProxy chooses.
FAULTS = {"killed": signal.SIGKILL, "frozen": signal.SIGSTOP, "stopped": signal.SIGTERM}


class BalancedCluster(RedisCluster):
    def init(self, names, *flags):
        super().init(names, "--other-names", BALANCER, *flags)


class Clients:
    """All libraries, side by side."""

    def __init__(self, stack, cluster):
        (url,) = environment(cluster, [types.SimpleNamespace(host=BALANCER)])["REDIS_URLS"].split()
        self.counters = {}
        for program, libraries in PROGRAMS.items():
            counter = stack.enter_context(Counter(cluster, program, cluster, BALANCER_URL=url))
            self.counters |= {f"{library}:{way}": counter for library in libraries for way in ("direct", "balanced")}
        self.counters[GLIDE] = self.counters["redis-py:direct"]

    def steps(self):
        return {name: counter.steps(name) for name, counter in self.counters.items()}

    def until_counting_at(self, address):
        """Waits until each has made a step there that began after this call. Returns the seconds that each took."""
        began, before, seconds = time.monotonic(), self.steps(), {}

        def are_counting():
            for name, steps in self.steps().items():
                good = [step for step in steps[len(before[name]) + 1 :] if step.count and (step.text == address or name == GLIDE)]
                if good:
                    seconds.setdefault(name, round(time.monotonic() - began, 1))
            return len(seconds) == len(before)

        def describe():
            logs = {counter for name, counter in self.counters.items() if name not in seconds}
            others = [line for counter in logs for line in counter.log.read_text().splitlines() if " count " not in line]
            return f"steps at {address} of { {name: steps[-2:] for name, steps in self.steps().items() if name not in seconds} }\n{others[-20:]}"

        until(are_counting, describe)
        return seconds


def assert_undisturbed(name, steps, address):
    """On a busy machine an election can outlast the servers' wait. They then close the connection."""
    for before, step in itertools.pairwise(steps):
        if before.count and step.seconds < LEADER_WAIT_S:
            assert (step.count, step.text) == (before.count + 1, address), name


@test(servers=(3,), heavy=True)
def libraries_follow_the_master_and_notice_no_other_fault(context):
    with contextlib.ExitStack() as stack:
        cluster = stack.enter_context(BalancedCluster(context.binary, stack.enter_context(tempfile.TemporaryDirectory(prefix="hw-redis-"))))
        cluster.until_ready()
        cluster.user, cluster.password = cluster.create_key("shop", CACHE)
        balancer = stack.enter_context(haproxy(from_manual(cluster, f"{BALANCER}:{cluster.redis_port}")))
        all_up = {f"holdwater/{member.name}": True for member in cluster}
        balancer.until_checks(all_up)
        with cluster.client() as client:
            client.ok("SET", "first", "write")
        master, clients = master_among(cluster, cluster), Clients(stack, cluster)

        def address():
            return f"{master.host}:{cluster.redis_port}"

        clients.until_counting_at(address())
        for is_master, (fault, number) in itertools.product((False, True), FAULTS.items()):
            leader, before = cluster.leader(), clients.steps()
            victim = master if is_master else leader if leader is not master else next(one for one in cluster if one is not master)
            survivors = [member for member in cluster if member is not victim]
            began = time.monotonic()
            victim.signal(number)
            try:
                master, former = master_among(cluster, survivors), master
                agreed_s, seconds = time.monotonic() - began, clients.until_counting_at(address())
                balancer.until_checks({f"holdwater/{victim.name}": False})
            finally:
                victim.signal(signal.SIGCONT)
            if is_master:
                print(f"the master is {fault}: seconds until a client counts:", {name: round(agreed_s + s, 1) for name, s in seconds.items()})
            if number != signal.SIGSTOP:
                victim.process.wait()
                victim.start()
            cluster.until_ready()
            balancer.until_checks(all_up)
            clients.until_counting_at(address())
            assert master_among(cluster, cluster) is master and (is_master or master is former)
            for name, steps in clients.steps().items() if not is_master else ():
                if name != GLIDE:
                    assert_undisturbed(f"{name}, when another server is {fault}", steps[len(before[name]) - 1 :], address())

        # A library may send an INCR again, but no acknowledged one is lost.
        for name, steps in clients.steps().items():
            counts = [step.count for step in steps if step.count]
            assert counts == sorted(set(counts)), name


@test(servers=(3,))
def the_usual_checks_of_HAProxy_fail_without_a_majority(context):
    checks = {
        "redis": "option redis-check",
        "ping": "option tcp-check\n  tcp-check send PING\\r\\n\n  tcp-check expect string +PONG",
        "role": "option tcp-check\n  tcp-check send info\\ replication\\r\\n\n  tcp-check expect string role:master",
    }
    with context.start(conf="") as servers:
        lonely, *others = servers
        proxies = f"frontend unused\n  bind 127.0.0.1:{free_port()}\n"
        proxies += "".join(f"backend {name}\n  {check}\n  server n1 127.0.0.1:{lonely.redis_port} check inter 500\n" for name, check in checks.items())
        with haproxy(proxies) as balancer:

            def until_all(passes):
                balancer.until_checks({f"{name}/n1": passes for name in checks})

            until_all(True)
            for other in others:
                other.kill()
            until_all(False)
            others[0].start()
            until_all(True)
