"""Stored keys as logins: their ports, their end, outages, and the clients of each language."""

import contextlib
import sys
from pathlib import Path

from lib.cluster.failover import fail_over, until_copied, until_unreachable
from lib.cluster.key_application import WITHOUT_QUORUM, run_application
from lib.cluster.key_logins import assert_names_n3, remove_while_silent, start_from_checkpoints, with_s3
from lib.cluster.regions import SuperCluster
from lib.cluster.replicas import as_operator
from lib.cluster.rig import SYSTEM, ask, healthy_cluster, store
from lib.cluster.stored_keys import add_s3_port, assert_keys, assert_logins, credentials, key, log_in, run_key, try_login, until_level, verdict
from lib.mqtt_wire import MqttWire, device, mqtt_block, mqtt_port
from lib.paths import ROOT
from lib.server import until
from lib.web_wire import WebWire, web_port
from run import test

REVOKED, EXPIRED = "-ERR 'User Authentication Revoked'", "-ERR 'User Authentication Expired'"


@test(only_ours=True)
def rotation_expiry_and_revocation_close_connections(context):
    with with_s3(context, WITHOUT_QUORUM) as cluster, contextlib.ExitStack() as stack:
        n1, n2, n3 = cluster
        cluster.until_healthy()
        until_level(n1, 11)

        def connect(created):
            return [stack.enter_context(log_in(member, created)) for member in cluster]

        def assert_closed(wires, error):
            assert [wire.until_closed()[-1] for wire in wires] == [error] * 3

        first, other = key(n1, "create shop --kv flags:r"), key(n1, "create other --sub a")
        of_first, of_other = connect(first), connect(other)
        second = key(n2, "rotate shop --keep 1h")
        of_second = connect(second)
        counts = until(lambda: (got := key(n3, "list")["connected"])["unreached"] == [] and got["keys"])
        assert counts["shop"] == {"connections": 6, "old_secret_connections": 3} and counts["other"]["connections"] == 3
        assert_keys(cluster, [first, second], [])
        assert_logins([n1], [], [first | {"secret_key": secret} for secret in ("", other["secret_key"])])
        until_level(n1, 12)
        between = key(n3, "rotate shop --keep 1s")
        assert between["older_secrets_expire"] == [second["old_secret_expires"]]
        assert_closed(of_second, EXPIRED)
        assert all(wire.flush() == [] for wire in of_first)
        assert_keys(cluster, [first, between], [])
        assert verdict(n2, second) == "SignatureDoesNotMatch"
        assert "An older secret works until" in run_key(n1, "list").stdout
        third = key(n3, "rotate shop --keep 0")
        assert_closed(of_first, EXPIRED)
        assert_logins(cluster, [third], [first, second, between])
        of_third = connect(third)
        key(n1, "revoke shop")
        assert_closed(of_third, REVOKED)
        assert key(n1, "update other --expires 1s")["sub"] == ["a"]
        assert_closed(of_other, EXPIRED)
        assert_logins(cluster, [], [third, other])
        n1.until_logged("the key has expired (key other)")
        assert verdict(n2, other) == "InvalidAccessKeyId"
        until(lambda: n2.log_text().count("the key has expired (key other)") >= 2, "the refusals by NATS and S3")
        assert "The key expired at" in run_key(n1, "rotate other --keep 0").stderr
        renewed = key(n1, "rotate other --keep 0")
        revived = key(n1, "update other --expires never")
        assert "expires" not in revived and not revived["expired"] and revived["sub"] == ["a"], revived
        assert_logins(cluster, [renewed], [other])
        with n1.wire() as wire:
            ask(wire, "STREAM.CREATE.KV_flags", {"name": "KV_flags", "subjects": ["$KV.flags.>"]})
        said = run_key(n1, "update other --bucket flags:r --kv flgas:r --kv flags:r").stderr
        assert "spelling: --bucket flags (did you mean --kv flags?) --kv flgas\n" in said, said
        logs = "".join(member.log_text() for member in cluster)
        assert all(f"key {event}" in logs for event in ("rotated", "updated", "revoked")) and third["secret_key"] not in logs


@test(only_ours=True)
def a_server_without_a_quorum_closes_the_connections_of_keys(context):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster
        until_level(n1, 11)
        shop = key(n1, "create shop --sub a")
        with log_in(n3, shop) as wire:
            n1.kill()
            n2.kill()
            assert not any("-ERR" in op for op in wire.until_closed())
        assert try_login(n3, shop) is None and "set keys_without_quorum" in n3.log_text()
        cluster.room = WITHOUT_QUORUM
        n3.reload()
        assert_logins([n3], [shop], [])


@test(only_ours=True)
def a_revocation_does_not_count_on_a_server_whose_setting_is_unknown(context):
    with healthy_cluster(context.binary) as cluster:
        n1, n2, n3 = cluster
        until_level(n1, 11)
        assert_logins([n3], [key(n1, f"create {name} --sub a") for name in ("first", "second")], [])
        n3.stop()
        assert key(n1, "revoke first")["unconfirmed"] == ["n3"]
        for member in (n1, n2):
            member.kill()
            member.start()
        with n1.wire(**SYSTEM) as wire:
            ask(wire, "HW.S3KEY.LIST", {})
        done = run_key(n1, "revoke second")
        assert done.returncode == 1 and "n3 has not confirmed it. If it is running, it may still accept" in done.stdout, done


@test(only_ours=True)
def below_level_13_no_checkpoint_says_that_a_server_was_removed_while_silent(context):
    with healthy_cluster(context.binary, room=f"{WITHOUT_QUORUM}, max_cluster_level: 12") as cluster:
        n1, n2, _ = cluster
        until_level(n1, 12)
        remove_while_silent(cluster)
        assert_names_n3(n1)
        start_from_checkpoints([n1, n2])
        assert "n3" not in key(n1, "revoke old")["unconfirmed"]


@test(only_ours=True)
def changes_of_keys_name_a_server_that_was_removed_while_silent_until_it_is_given_up(context):
    with healthy_cluster(context.binary, room=WITHOUT_QUORUM) as cluster:
        n1, n2, _ = cluster
        until_level(n1, 13)
        remove_while_silent(cluster)
        start_from_checkpoints([n1, n2])
        assert_names_n3(n1)
        assert key(n1, "revoke new")["unconfirmed"] == []
        as_operator(n1, "give-up", "--lost-server", "n3", "--force")
        assert key(n1, "revoke old")["unconfirmed"] == []


@test(only_ours=True)
def with_keys_without_quorum_a_region_goes_on_alone(context):
    regions = SuperCluster(context, {"east": 2, "west": 1}, jetstream=True, rtt_s=0.002, room=WITHOUT_QUORUM)
    for server in regions:
        add_s3_port(server)
    with regions:
        east, west = regions.server("east-1"), regions.server("west-1")
        until_level(west, 11)
        kept, early, late = (key(west, f"create {name} --kv flags:rw --bucket photos:rw") for name in ("kept", "early", "late"))
        key(east, "revoke early")
        assert verdict(west, kept, "/photos", "PUT") == 200
        flags = {"name": "KV_flags", "subjects": ["$KV.flags.>"]}
        with log_in(west, kept) as wire:
            ask(wire, "STREAM.CREATE.KV_flags", flags)
            regions.cut("west")
            done = run_key(east, "revoke late")
            assert done.returncode == 1 and "west-1 has not confirmed it. If it is running, it may still accept" in done.stdout, done
            ask(wire, "STREAM.CREATE.KV_flags", flags)
            store(wire, "$KV.flags.k", "in the cut")
        assert verdict(west, kept, "/photos/cat", "PUT") == 200
        west.kill()
        assert_logins([west.start()], [kept], [])
        assert verdict(west, kept, "/photos/cat") == 200
        assert try_login(west, early) is None
        with log_in(west, late) as wire:
            regions.heal()
            assert wire.until_closed()[-1] == REVOKED
        assert_keys(regions, [kept], [early, late])


@test(only_ours=True)
def keys_and_their_connections_outlast_a_forced_failover(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, rtt_s=0, room=WITHOUT_QUORUM) as regions:
        east, west = regions
        regions.until_healthy()
        until_level(east, 11)
        shop = key(east, "create shop --kv flags:rw")
        with log_in(west, shop) as wire:
            east.kill()
            until_unreachable(west, "east")
            done = run_key(west, "revoke shop")
            assert done.returncode == 2 and "cannot be reached: east-1. The key is unchanged" in done.stderr, done
            fail_over(west, "east", "west", answer="yes\n")
            ask(wire, "STREAM.CREATE.KV_flags", {"name": "KV_flags", "subjects": ["$KV.flags.>"]})
            assert_logins([west], [shop], [])
            done = run_key(west, "revoke shop")
            assert done.returncode == 1 and "east-1 has not confirmed it. If it is running, it may still accept" in done.stdout, done
            assert wire.until_closed()[-1] == REVOKED
        key(west, "create later --sub a")
        assert key(west, "revoke later")["unconfirmed"] == []


@test(only_ours=True)
def changes_of_keys_succeed_again_once_a_lost_region_is_removed(context):
    with SuperCluster(context, {"east": 1, "west": 1}, jetstream=True, rtt_s=0, room=WITHOUT_QUORUM) as regions:
        east, west = regions
        regions.until_healthy()
        until_level(east, 11)
        shop = key(east, "create shop --kv flags:rw")
        with east.wire() as wire:
            ask(wire, "STREAM.CREATE.ALONE", {"name": "ALONE"})
            ask(wire, "STREAM.CREATE.MOVED", {"name": "MOVED", "allow_direct": True, "metadata": {"holdwater.read_replicas": "east,west"}})
            store(wire, "MOVED", "kept")
            until_copied(wire, "MOVED", "west")
        east.kill()
        until_unreachable(west, "east")
        fail_over(west, "east", "west", answer="yes\n", code=1)
        assert run_key(west, "update shop --kv flags:r").returncode == 1
        removal = {"peer": "east-1", "hw_force": True}
        with west.wire(**SYSTEM) as system, west.wire() as wire:
            assert "stream ALONE waits for it" in system.api("SERVER.REMOVE", removal)["error"]["description"]
            ask(wire, "STREAM.DELETE.ALONE")
            assert system.api("SERVER.REMOVE", {"peer": "east-1"})["error"]["err_code"] == 10044
            assert system.api("SERVER.REMOVE", removal)["success"]
        assert key(west, "update shop --kv flags:rw")["unconfirmed"] == []
        west.kill()
        west.start()
        with west.wire() as wire:
            assert ask(wire, "STREAM.INFO.MOVED")["state"]["messages"] == 1
        assert key(west, "revoke shop")["unconfirmed"] == []
        east.start()
        regions.until_healthy()
        assert_logins(regions, [], [shop])


@test(only_ours=True)
def each_old_secret_keeps_its_time_or_the_rotation_is_refused(context):
    with with_s3(context, "max_file: 1GB, max_cluster_level: 11") as cluster:
        n1 = cluster["n1"]
        cluster.until_healthy()
        until_level(n1, 11)
        secrets = [key(n1, "create shop --kv flags:r"), key(n1, "rotate shop --keep 1h")]
        done = run_key(n1, "rotate shop --keep 1h")
        assert done.returncode == 2 and "level 12" in done.stderr and "--keep 0" in done.stderr, done
        cluster.room = "max_file: 1GB"
        for member in cluster:
            member.reload()
        for member in cluster:
            until_level(member, 12)
        secrets += [key(n1, "rotate shop --keep 1h") for _ in range(7)]
        done = run_key(n1, "rotate shop --keep 1h")
        assert done.returncode == 2 and "8 old secrets" in done.stderr, done
        key(n1, "update shop --sub a")
        assert_keys(cluster, secrets, [])


@test(only_ours=True)
def new_grants_are_compared_with_what_exists(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as admin:
        n2 = cluster["n2"]
        until_level(n2, 11)
        for name, subject in (("ORDERS", "orders.>"), ("KV_flags", "$KV.flags.>"), ("OBJ_my_logs", "$O.my_logs.>")):
            ask(admin, f"STREAM.CREATE.{name}", {"name": name, "subjects": [subject]})
        assert key(n2, "create shop --kv flags:rw --bucket my.logs:r --stream ORDERS:rw --pub orders.new")["warnings"] == []
        assert key(n2, "update shop --stream ORDERS:r")["warnings"] == []
        (warning,) = key(n2, "update shop --stream ORDERS:rw --pub order.new")["warnings"]
        assert warning.endswith("Besides --stream ORDERS:rw, that needs --pub 'orders.>'.")
        done = run_key(n2, "create typo --kv flag:r --bucket logs:r --stream ORDER:w")
        assert done.returncode == 0 and "spelling: --bucket logs --kv flag --stream ORDER\n" in done.stderr, done
        assert "cannot publish to stream ORDER." in done.stderr and "Warning" not in done.stdout, done
        assert key(n2, "list")["warnings"] == []


@test(only_ours=True)
def keys_from_below_level_11_gain_no_rights(context):
    with with_s3(context, "max_file: 1GB, max_cluster_level: 10") as cluster:
        n1 = cluster["n1"]
        cluster.until_healthy()
        until_level(n1)
        old = key(n1, "create old --bucket photos:rw")
        for words, name in (("create new --kv flags:r", "--kv"), ("update old --bucket b:r", "key update"), ("rotate old --keep 0", "key rotate")):
            done = run_key(n1, words)
            assert done.returncode == 2 and name in done.stderr and "level 11" in done.stderr, done
        assert "?  --bucket photos:rw (only S3)" in run_key(n1, "list").stdout
        cluster.room = "max_file: 1GB"
        for member in cluster:
            member.reload()
        until_level(n1, 11)
        rotated = key(n1, "rotate old --keep 1h")
        key(n1, "update old --expires 1d")
        assert_logins(cluster, [], [old, rotated])
        key(n1, "update old --bucket photos:r")
        assert_logins(cluster, [old, rotated], [])


@test(only_ours=True)
def a_key_logs_in_by_websocket_and_mqtt(context):
    ports = mqtt_block() + 'websocket { listen: "127.0.0.1:-1", no_tls: true }\n'
    with healthy_cluster(context.binary, conf=ports, room=WITHOUT_QUORUM) as cluster:
        n1 = cluster["n1"]
        until_level(n1, 11)
        created = key(n1, "create sensor --kv flags:rwo --pub heat.* --sub heat.*")
        login = {"user": created["access_key"], "password": created["secret_key"]}
        with WebWire(web_port(n1), credentials(created)) as browser:
            ask(browser, "STREAM.CREATE.KV_flags", {"name": "KV_flags", "subjects": ["$KV.flags.>"]})
            assert MqttWire(mqtt_port(n1)).connect("same", **login | {"password": "wrong"}) == (0, 5)
            other = device(n1, "same", clean=False)
            other.subscribe(("#", 1))
            sensor = device(n1, "same", clean=False, **login)
            assert sensor.subscribe(("heat/+", 1), ("#", 0), ("_INBOX/~sensor~x", 0)) == [1, 128, 128]
            for topic in ("cold", "$KV/flags/k", "$JS/API/STREAM/DELETE/KV_flags"):
                sensor.publish(topic)
            other.unsubscribe("#")
            assert all(message.topic != "cold" for message in other.flush())
            sensor.publish("heat/a", b"20", qos=1, retain=True)
            assert sensor.receive().payload == b"20" and ask(browser, "STREAM.INFO.KV_flags")["state"]["messages"] == 0
            n1.until_logged("key sensor lacks --pub cold")
            key(n1, "update sensor --kv flags:rwo --sub heat.>")
            sensor.until_closed()
            sensor = device(n1, "again", **login)
            assert sensor.subscribe(("heat/#", 0)) == [128]
            n1.until_logged('Subject "heat.>": key sensor lacks --sub heat\n')
            key(n1, "revoke sensor")
            sensor.until_closed()
            assert browser.until_closed()[-1] == REVOKED


PROGRAMS = Path(__file__).with_name("watchers") / "with_key"


@test(only_ours=True)
def the_go_client_works_with_a_key(context):
    run_application(context, lambda run, role: run("go", "run", ".", role, cwd=PROGRAMS))


@test(only_ours=True)
def the_javascript_client_works_with_a_key(context):
    run_application(context, lambda run, role: run("node", "--input-type=module", "-e", (PROGRAMS / "app.mjs").read_text(), role))


@test(only_ours=True)
def the_python_client_works_with_a_key(context):
    run_application(context, lambda run, role: run(sys.executable, PROGRAMS / "app.py", role))


@test(only_ours=True)
def the_nats_tool_works_with_a_key(context):
    def application(run, role):
        creates = ["kv add flags --history 5", "object add photos"]
        writes = ["kv put flags dark first", "kv put flags dark second", "kv put flags gone x", "kv purge flags gone -f", "kv compact flags -f",
                  "object put photos cat", "object put photos cat -f", "pub -J orders.new order",
                  "consumer add ORDERS push --target _INBOX.old --defaults", "consumer edit ORDERS push --target _INBOX.push -f"]
        reads = {"kv ls": "flags", "kv ls flags": "dark", "kv get flags dark": "second", "kv history flags dark": "first", "kv info flags": "flags",
                 "object ls": "photos", "object ls photos": "cat", "object get photos cat -f": "3.0 MiB", "stream ls": "ORDERS",
                 "stream info ORDERS": "orders.>", "stream get ORDERS 1": "order", "sub --stream ORDERS --all --count 1": "order",
                 f"consumer add ORDERS {role} --pull --defaults": role, f"consumer next ORDERS {role}": "order", "account info": role}
        for words, shown in (dict.fromkeys(creates + writes * (role == "writer"), "") | reads).items():
            assert shown in run(ROOT / ".deps/nats", *words.split()), words

    run_application(context, application)
