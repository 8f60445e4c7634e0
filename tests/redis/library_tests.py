"""Real libraries and tools run unchanged on the cluster that `init` writes, with an access key."""

import contextlib
import csv
import itertools
import os
import re
import shutil
import subprocess

from lib.resp.production import production
from lib.resp.programs import Counter, run_all
from lib.resp.valkey import valkey_program
from lib.resp.wire import encode
from lib.s3.deployments import LEADER_WAIT_S
from lib.server import HANG_S
from run import test

KILLS_MAX = 5


@test(servers=(3,), heavy=True)
def libraries_keep_caches_and_sessions(context):
    with production(context.binary) as cluster:
        run_all(
            cluster, "python/django_cache.py", "python/flask_sessions.py", "javascript/sessions.mjs", "javascript/keyv.mjs",
            "ruby/rails_cache.rb", "php/sessions.php", "go transactions",
        )


@test(servers=(3,), heavy=True)
def libraries_share_locks_rate_limits_and_channels(context):
    with production(context.binary) as cluster:
        run_all(
            cluster, "python/django_redis_cache.py", "python/flask_limits.py", "python/redis_lock.py",
            "javascript/rate_limits.mjs", "javascript/redlock.mjs", "javascript/socket_io.mjs", "go redsync",
        )


def tool(cluster, program, name, *words, input=b""):
    """The output of a tool that is a client of the server `name`."""
    address = ["-h", cluster[name].host, "-p", str(cluster.redis_port), "--tls", "--cacert", cluster.ca]
    login = ["--user", cluster.user, "-a", cluster.password]
    env = {"PATH": os.environ["PATH"], "HOME": cluster.folder}
    done = subprocess.run([program, *address, *login, *words], input=input, env=env, capture_output=True, timeout=HANG_S)
    complaints = [line for line in done.stderr.splitlines() if b"Using a password" not in line]
    assert done.returncode == 0 and not complaints, done
    return done.stdout.decode()


def check_cli(cluster, cli):
    assert tool(cluster, cli, "n1", "FLUSHALL") == "OK\n"
    assert tool(cluster, cli, "n1", "-x", "SET", "poem", input=b"two\nlines") == "OK\n"
    assert tool(cluster, cli, "n2", "--no-raw", "MGET", "poem", "missing") == '1) "two\\nlines"\n2) (nil)\n'
    assert tool(cluster, cli, "n3", "-3", "-n", "1", "-r", "3", "INCR", "poem") == "1\n2\n3\n"
    assert tool(cluster, cli, "n1", input=b"MULTI\nSTRLEN poem\nDEL poem\nEXEC\n").split() == ["OK", "QUEUED", "QUEUED", "9", "1"]

    keys = [f"page:{n}" for n in range(1500)]
    commands = b"".join(encode("SET", key, "x" * (100 if key == "page:7" else 1)) for key in keys)
    assert "errors: 0, replies: 1500" in tool(cluster, cli, "n2", "--pipe", "--pipe-timeout", "0", input=commands)
    assert set(tool(cluster, cli, "n3", "--scan", "--pattern", "page:1*").split()) == {key for key in keys if key.startswith("page:1")}
    report = tool(cluster, cli, "n1", "--bigkeys")
    assert re.search(r"Biggest string found \S*page:7\S* has 100 bytes", report), report


def check_benchmark(cluster, benchmark):
    with cluster.client("n3") as client:
        for name, options in (("n1", []), ("n2", ["-P", "10"])):
            client.ok("FLUSHDB")
            output = tool(cluster, benchmark, name, "-t", "ping,set,get,incr,mset", "-n", "500", "-c", "10", "--csv", *options)
            tests = [row["test"] for row in csv.DictReader(output.splitlines())]
            assert tests == ["PING_INLINE", "PING_MBULK", "SET", "GET", "INCR", "MSET (10 keys)"]
            assert (client.call("GET", "counter:__rand_int__"), client.call("STRLEN", "key:__rand_int__")) == (b"500", 3)


@test(servers=(3,))
def the_cli_and_the_benchmark_of_Redis_and_Valkey_run(context):
    with production(context.binary) as cluster:
        for cli in (shutil.which("redis-cli"), valkey_program("valkey-cli")):
            check_cli(cluster, cli)
        for benchmark in (shutil.which("redis-benchmark"), valkey_program("valkey-benchmark")):
            check_benchmark(cluster, benchmark)


def steps_around_a_kill(cluster, programs):
    """For each program, which is a client of a server that stays."""
    leader = cluster.leader()
    others = [member for member in cluster if member is not leader]
    with contextlib.ExitStack() as stack:
        counters = [stack.enter_context(Counter(cluster, program, [others[at % 2]] * 3)) for at, program in enumerate(programs)]
        for counter in counters:
            counter.until_counting()
        still_leads = cluster.leader() is leader
        leader.kill()
        steps = {counter.program: counter.until_counting() for counter in counters}
    leader.start()
    cluster.until_ready()
    return steps if still_leads else None


@test(servers=(3,), heavy=True)
def libraries_see_only_a_pause_when_the_leader_is_killed(context):
    programs = "python/counter.py django", "python/counter.py lock", "javascript/counter.mjs limiter", "go counter"
    with production(context.binary) as cluster:
        for _ in range(KILLS_MAX):
            with cluster.client() as client:
                assert client.pipeline([("FLUSHDB",), ("SET", "first", "write")]) == ["OK", "OK"]
            steps = steps_around_a_kill(cluster, programs)
            # On a busy machine, an election can outlast the servers' wait. They then close their connections,
            # and a library may send its write again.
            if steps and all(step.seconds < LEADER_WAIT_S for step in itertools.chain(*steps.values())):
                break
        else:
            raise AssertionError(f"none of {KILLS_MAX} kills has hit the leader and caused only a short pause")
        for program, own in steps.items():
            assert [step.count or step.text for step in own] == list(range(1, len(own) + 1)), program
