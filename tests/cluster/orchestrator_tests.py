"""What an orchestrator such as Kubernetes does to a cluster: it probes, scales, and rolls out secrets."""

import contextlib
import json
import os
import re
import socket
import subprocess
import tempfile

from lib.cluster.commands import until_found, until_reported
from lib.cluster.replicas import as_operator, create_filled, lead_catalog_from, messages_of, until_meta, until_on, wipe
from lib.cluster.rig import ACCOUNTS, SYSTEM, Cluster, ask, healthy_cluster, store
from lib.server import HANG_S, until
from lib.wire import Wire
from run import test


@contextlib.contextmanager
def five_with_two_streams(context):
    """MAIN is on n1 to n3, and SIDE on n1, n4 and n5."""
    with healthy_cluster(context.binary, 5) as cluster:
        with cluster["n2"].wire() as wire:
            create_filled(wire, "MAIN", 3, ["!on:n4", "!on:n5"])
            create_filled(wire, "SIDE", 3, ["!on:n2", "!on:n3"])
        yield cluster


def until_started_beside(member, stream):
    def warns():
        status, page = member.health()
        return status == 200 and f"'A > {stream}'" in page.get("warning", "")

    until(warns, member.health)


@test(only_ours=True)
def a_stream_without_a_majority_does_not_fail_the_startup_probe(context):
    with five_with_two_streams(context) as cluster:
        n1 = cluster["n1"]
        for name in "n4", "n5", "n1":
            cluster[name].kill()
        until_started_beside(n1.start(), "SIDE")
        assert n1.health("?js-server-only=true")[0] == 200
        assert n1.get("/jsz")["messages"] >= 10
        assert n1.health("?js-settled=true")[0] == 503
        probe = [context.binary, "healthcheck", n1.monitor + "/healthz?account=A&stream=SIDE"]

        def gives_the_reason():
            done = subprocess.run(probe, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 1, done
            return "SIDE' is not current" in done.stderr and "n4 and n5 are offline" in done.stderr

        until(gives_the_reason)


@test(only_ours=True)
def a_stream_that_waits_for_a_rescue_does_not_fail_the_startup_probe(context):
    with five_with_two_streams(context) as cluster:
        n4, n5 = cluster["n4"], cluster["n5"]
        wipe(n4), wipe(n5)
        n4.start(), n5.start()
        until_started_beside(cluster["n1"], "SIDE")
        until(lambda: n4.health()[0] == n5.health()[0] == 200, lambda: (n4.health(), n5.health()))


def remove(member, *words, code=0, text=""):
    """A refusal changes nothing, and is repeated if an election has caused it. Returns the output."""
    line = [member.binary, "remove-server", "--server", f"nats://sys:sys@127.0.0.1:{member.port}", *words]

    def attempt():
        done = subprocess.run(line, capture_output=True, text=True, timeout=HANG_S)
        if done.returncode == code and text in done.stdout + done.stderr:
            return done.stdout + done.stderr
        assert done.returncode == 2 and re.search("no meta leader|has no leader|no majority|is offline", done.stderr), done
        assert "nothing was changed" in done.stderr, done
        return None

    return until(attempt, line)


def members_of(member):
    return [server["name"] for server in member.get("/clusterz")["cluster"]["servers"]]


@test(only_ours=True)
def a_cluster_shrinks_by_its_meta_leader_and_grows_again_with_an_old_and_a_new_store(context):
    with healthy_cluster(context.binary, 5) as cluster, cluster["n1"].wire() as wire:
        n1, _, _, n4, n5 = cluster
        streams = {name: create_filled(wire, name, replicas) for name, replicas in zip("ABCDEF", (3, 3, 3, 3, 1, 1))}
        lead_catalog_from(n5)
        remove(n5, "n4", "n6", "--force", code=2, text="no server is called")
        said = remove(n5, "n5", "n4", "n6", "--if-member", "--force")
        assert "Removed n4" in said and "Removed n5" in said, said
        until(lambda: n4.health("?js-server-only=true")[0] == 503, "a removed server is not ready")
        n4.stop(), n5.stop()
        until_meta(n1, 3, 2)
        assert {name: messages_of(wire, name) for name in streams} == streams
        until_reported(context, n1.url, "ok")
        remove(n1, "n4", "n5", "--if-member", "--force", text="n4 is not a member")

        wipe(n5)
        n4.start(), n5.start()
        until_meta(n1, 5, 3)
        cluster.until_healthy()
        create_filled(wire, "ALL", 5)
        until_on(wire, "ALL", "n1 n2 n3 n4 n5")


@test(only_ours=True)
def a_removal_that_cannot_end_changes_nothing(context):
    with five_with_two_streams(context) as cluster, cluster["n2"].wire() as wire:
        n1 = cluster["n1"]
        remove(n1, "n4", "--force", code=2, text="nothing was changed: stream A > SIDE cannot leave n4: n2 ")
        ask(wire, "STREAM.DELETE.SIDE")
        ask(wire, "STREAM.UPDATE.MAIN", {"name": "MAIN", "num_replicas": 4})
        before = until_on(wire, "MAIN", 4)
        remove(n1, "n1", "n2", "--force", code=2, text="it has 4 replicas, and too few servers would remain")
        remove(n1, "n2", "--dry-run", text="can take them")
        assert "evacuated" not in "".join(member.log_text() for member in cluster)
        assert until_on(wire, "MAIN", 4) == before and len(members_of(n1)) == 5


@test(only_ours=True)
def a_dead_server_is_removed_unless_it_has_the_only_copy(context):
    with healthy_cluster(context.binary, 4) as cluster, cluster["n1"].wire() as wire:
        n1 = cluster["n1"]
        messages = create_filled(wire, "S", 3, ["!on:n3"])
        ask(wire, "STREAM.UPDATE.S", {"name": "S", "num_replicas": 3})
        create_filled(wire, "ONLY", 1, ["on:n4"])
        ask(wire, "STREAM.UPDATE.ONLY", {"name": "ONLY", "num_replicas": 1})
        cluster["n4"].kill()
        until_found(context, n1, "stream_offline", "ONLY")
        until_meta(n1, 4, 3)
        remove(n1, "n4", "--force", code=2, text="stream A > ONLY cannot leave n4")
        cluster["n4"].start()
        ask(wire, "STREAM.DELETE.ONLY")
        cluster.until_healthy()
        lead_catalog_from(n1)
        cluster["n4"].kill()
        until_found(context, n1, "server_offline", "n4")
        remove(n1, "n4", "--force")
        until_on(wire, "S", "n1 n2 n3")
        assert messages_of(wire, "S") == messages and members_of(n1) == ["n1", "n2", "n3"]


@test(only_ours=True)
def a_server_that_dies_as_the_cluster_begins_can_be_removed(context):
    cluster = Cluster(context.binary, 4, jetstream=True, conf=ACCOUNTS)
    for member in cluster:
        member.routes = [other.route for other in cluster]
    with cluster:
        n1, n2, n3, n4 = cluster
        until(lambda: all(each.get("/jsz").get("meta_cluster", {}).get("leader") for each in (n1, n2, n3)))
        n4.kill()
        with n1.wire() as wire:
            create_filled(wire, "S", 3)
            remove(n1, "n4", "--if-member", "--force")
            until_meta(n1, 3, 2)
            until_on(wire, "S", "n1 n2 n3")


SECRETS = """accounts {
  A { jetstream: enabled, users: [{user: a, password: $APP, prev_password: $PREV_APP?}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
"""
ROUTE_LOGIN = "authorization { user: route, password: $ROUTE, prev_password: $PREV_ROUTE? }"
STORE_KEY = "max_mem: 100MB, max_file: 1GB, cipher: aes, key: $KEY?, prev_key: $PREV_KEY?"
OLD = {"APP": "old-app", "ROUTE": "old-route", "KEY": "old-key"}
NEW = {"APP": "new-app", "ROUTE": "new-route", "KEY": "new-key"}
BOTH = NEW | {f"PREV_{name}": value for name, value in OLD.items()}


@contextlib.contextmanager
def cluster_with_secrets(context):
    with tempfile.TemporaryDirectory() as backups:
        conf = SECRETS + f'backup {{ to: "{backups}", every: "1y" }}\n'
        cluster = Cluster(context.binary, jetstream=True, conf=conf, block=ROUTE_LOGIN, room=STORE_KEY)
        for member in cluster:
            member.routes = [other.route for other in cluster]
            member.env |= OLD
        with cluster:
            cluster.until_healthy()
            yield cluster


def restart_with(member, secrets):
    member.stop()
    member.env = os.environ | secrets
    member.start()


def as_app(member, password):
    return Wire(member.port, {"user": "a", "pass": password})


@test(only_ours=True)
def two_rollouts_change_all_secrets_while_the_cluster_serves(context):
    with cluster_with_secrets(context) as cluster:
        n1 = cluster["n1"]
        with as_app(n1, "old-app") as wire:
            messages = create_filled(wire, "S", 3)
        for secrets, password in (BOTH, "old-app"), (NEW, "new-app"):
            for member in cluster:
                restart_with(member, secrets)
                cluster.until_whole()
                cluster.until_healthy()
                with as_app(member, password) as wire:
                    messages.append(f"{password} on {member.name}")
                    store(wire, "S", messages[-1])
            as_operator(n1, "backup", "--cluster")
        assert "authentication error" not in "".join(member.log_text() for member in cluster)
        with as_app(n1, "new-app") as wire:
            assert messages_of(wire, "S") == messages
        drill = [context.binary, "backup", "--drill", "-c", f"{n1.dir}/server.conf"]
        done = subprocess.run(drill, env=n1.env, capture_output=True, text=True, timeout=HANG_S)
        assert done.returncode == 0, done


@test(only_ours=True)
def status_names_a_refused_route_login(context):
    with cluster_with_secrets(context) as cluster:
        n1, _, n3 = cluster
        restart_with(n3, OLD | {"ROUTE": "new-route"})
        finding = until_found(context, n1, "route_passwords_differ", f"refused by 127.0.0.1:{n3.cluster_port} (n3)")
        assert "prev_password" in finding["next"]
        restart_with(n3, OLD | {"ROUTE": "new-route", "PREV_ROUTE": "old-route"})
        until_reported(context, n1.url, "ok")


@test(only_ours=True)
def key_set_makes_a_key_with_a_given_secret_and_may_be_repeated(context):
    key, first, second = "HWK" + "A" * 17, "first-secret-0123456789", "second/secret+0123456789"
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster

        def set_key(secret, *words, name="shop", access_key=key, code=0):
            with open(f"{n1.dir}/secret", "w") as file:
                file.write(secret + "\n")
            login = {"NATS_URL": n2.url, "NATS_USER": "sys", "NATS_PASSWORD": "sys"}
            line = [context.binary, "key", "set", name, "--id", access_key, "--secret-file", file.name, *words]
            done = subprocess.run(line, env=os.environ | login, capture_output=True, text=True, timeout=HANG_S)
            # A server that is starved of CPU may confirm too late, which is code 1.
            assert done.returncode in ((0, 1) if code == 0 else (code,)) and secret not in done.stdout + done.stderr, done
            return done.stdout + done.stderr

        def logs_in(secret):
            with contextlib.closing(socket.create_connection(("127.0.0.1", n3.port), HANG_S)) as raw, raw.makefile("rb") as lines:
                raw.sendall(b"CONNECT %b\r\nPING\r\n" % json.dumps({"user": key, "pass": secret, "verbose": False}).encode())
                lines.readline()
                return lines.readline() == b"PONG\r\n"

        until(lambda: n2.get("/jsz")["meta_cluster"].get("hw_level", 0) >= 13, "the cluster's level")
        with n1.wire(**SYSTEM) as spy:
            spy.sub("$JS.>")
            spy.flush()
            assert "--redis cache" in set_key(first, "--redis", "cache")
            seen = spy.take(lambda op: b"sealed_secret" in (getattr(op, "data", None) or b""))
            assert first.encode() not in seen.data
        until(lambda: logs_in(first))
        assert "old secret" not in set_key(first, "--redis", "cache", "--keep", "1h")
        said = set_key(second, "--kv", "flags:r", "--keep", "1h")
        assert "old secret works" in said and "--redis" not in said, said
        until(lambda: logs_in(second) and logs_in(first))
        set_key(first + "x", "--kv", "flags:r")
        until(lambda: logs_in(first + "x") and not logs_in(second) and not logs_in(first))

        assert "16 to 128" in set_key("too-short", "--kv", "b:r", code=2)
        assert "16 to 128" in set_key(first + ":", "--kv", "b:r", code=2)
        assert "an id is HWK" in set_key(first, "--kv", "b:r", access_key="shop", code=2)
        assert f"has the id {key}" in set_key(first, "--kv", "b:r", access_key="HWK" + "B" * 17, code=2)
        assert "the key shop has that id" in set_key(first, "--kv", "b:r", name="blog", code=2)
