"""A backup of a stream is whole or fails, and its restore brings back when messages end."""

import base64
import glob
import subprocess
import time

from lib import archive
from lib.blackbox.backups import back_up_and_delete, cli, genuine, store_of
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test

CONFIG = {"name": "S", "subjects": ["s.>"], "allow_msg_ttl": True}


def last(wire, subject, stream="S"):
    return wire.api(f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject}).get("message")


def headers_of(message):
    return base64.b64decode(message.get("hdrs", "")).decode()


@test()
def a_backup_that_lacks_damaged_messages_fails(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", CONFIG)
            for seq in range(1, 51):
                wire.request("s.x", f"<payload {seq}>" * 20)
        server.stop()
        with open(min(glob.glob(store_of(server) + "/log/*.log")), "r+b") as file:
            file.seek(file.read().index(b"<payload 25>"))
            file.write(b"rotten bytes")
        server.start()
        back_up = [cli(), "-s", server.url, "stream", "backup", "S", server.dir + "/s"]
        done = subprocess.run(back_up, capture_output=True, text=True, timeout=HANG_S, check=False)
        told = "500 1 damaged messages left out, the first is sequence 25"
        assert done.returncode and told in done.stderr, done
        with Wire(server.port) as wire:
            assert wire.api("STREAM.MSG.DELETE.S", {"seq": 25}).get("success")
        subprocess.run(back_up, capture_output=True, timeout=HANG_S, check=True)


@test()
def restored_leases_end_with_their_markers(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", CONFIG)
            wire.sub("holder")
            for key in ("short", "long", "replaced"):
                wire.request(f"s.{key}", "x", {"HW-Lease": "1s" if key == "short" else "1h"})
            wire.request("s.replaced", "for good")
            wire.request("s.bound", "x", {"HW-Lease": "1s", "HW-Lease-Bind": "holder"})
            restore = back_up_and_delete(wire)
        with Wire(server.port) as wire:
            restore(wire)
        for _ in ("at once", "from the log"):
            with Wire(server.port) as wire:
                for key, why in (("short", "expired"), ("bound", "gone holder")):
                    until(lambda key=key, why=why: why in headers_of(last(wire, f"s.{key}")), key)
                assert wire.api("HW.TOUCH.S", {"subject": "s.long"}).get("success")
                assert "error" in wire.api("HW.TOUCH.S", {"subject": "s.replaced"})
            server.kill()
            server.start()


@test()
def a_restored_lease_is_kept_beyond_max_age(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "max_age": 200_000_000})
        wire.request("s.lock", "me", {"HW-Lease": "1h"})
        wire.request("s.other", "v")
        until(lambda: wire.api("STREAM.INFO.S")["state"]["messages"] == 1, "the other message to expire")
        back_up_and_delete(wire)(wire)
        wire.request("s.other", "v")
        assert wire.api("HW.TOUCH.S", {"subject": "s.lock", "seq": 1})["success"]


@test()
def a_restored_mirror_keeps_leases_for_its_promotion_and_a_source_has_none(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", CONFIG)
        wire.request("s.key", "x", {"HW-Lease": "1h"})
        for name, config in (("M", {"mirror": {"name": "S"}}), ("C", {"sources": [{"name": "S"}]})):
            wire.api(f"STREAM.CREATE.{name}", {"name": name} | config)
            until(lambda name=name: last(wire, "s.key", name), name)
            back_up_and_delete(wire, name)(wire)
        assert "error" in wire.api("HW.TOUCH.C", {"subject": "s.key"})
        wire.api("STREAM.UPDATE.M", {"name": "M", "subjects": ["m"]})
        assert wire.api("HW.TOUCH.M", {"subject": "s.key", "ttl": "1s"}).get("success")
        until(lambda: "expired" in headers_of(last(wire, "s.key", "M")), "the end of the lease")


@test()
def a_restore_keeps_what_a_touch_gave(context):
    def touch(wire, key, first_ttl, ttl):
        def attempt():
            wire.request(f"s.{key}", "x", {"Nats-TTL": first_ttl})
            return wire.api("HW.TOUCH.S", {"subject": f"s.{key}", "ttl": ttl}).get("success")

        until(attempt, key)

    with Server(context.binary) as server, Server(genuine()) as other:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", CONFIG)
            touch(wire, "never", "1s", "never")
            touch(wire, "later", "1s", "1h")
            touch(wire, "sooner", "1h", "2s")
            touched = time.time()
            restore = back_up_and_delete(wire)
            until(lambda: time.time() > touched + 1, "the first times to live are over")
            restore(wire)
        for end in (server.kill, server.stop, server.stop):
            with Wire(server.port) as wire:
                until(lambda: not last(wire, "s.sooner"), "it expires")
                assert last(wire, "s.never") and last(wire, "s.later")
            end()
            server.start()
        with Wire(other.port) as wire:
            restore(wire)


@test()
def a_restore_takes_every_subject_that_a_publish_can_have(context):
    subjects = {"s.*": 1, "s.>": 1, "s.>.a": 1, "s.a\fb": 1, "s.a": 1}
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", CONFIG)
        for subject in subjects:
            wire.request(subject, "x")
        back_up_and_delete(wire)(wire)
        assert wire.api("STREAM.INFO.S", {"subjects_filter": ">"})["state"]["subjects"] == subjects
        for subject in ("t a", "t\ta", "t\ra", "t\na"):
            answer = archive.restore(wire, "T", archive.v2({}, [(1, subject, b"x")]), {"name": "T"})
            assert "bad subject" in answer["error"]["description"], answer


@test()
def a_restore_refuses_two_consumers_of_one_name(context):
    consumer = b'{"config":{"durable_name":"D","ack_policy":"explicit"},"state":{}}'
    whole = archive.v2({}, [(0, "consumers/D", consumer)] * 2)
    with Server(context.binary) as server, Wire(server.port) as wire:
        answer = archive.restore(wire, "S", whole, CONFIG)
        assert 'two consumers named "D"' in answer.get("error", {}).get("description", ""), answer


@test()
def a_value_that_expired_since_the_backup_ends_as_in_the_running_bucket(context):
    markers = {"KV_none": 0, "KV_gone": 10**9, "KV_marked": 3600 * 10**9}

    def held(wire, name):
        state = wire.api(f"STREAM.INFO.{name}", {"subjects_filter": ">"})["state"]
        key = last(wire, f"{name}.key", name)
        return state.get("subjects"), key and headers_of(key)

    def back_up(wire, name):
        """None: the values expired before the snapshot had them."""
        wire.api(f"STREAM.DELETE.{name}")
        config = CONFIG | {"name": name, "subjects": [f"{name}.>"], "max_msgs_per_subject": 5}
        config |= {"allow_rollup_hdrs": True, "deny_delete": True}
        assert "error" not in wire.api(f"STREAM.CREATE.{name}", config)
        for key in ("key", "key", "kept"):
            wire.request(f"{name}.{key}", "old")
        wire.request(f"{name}.kept", "expires", {"Nats-TTL": "2s"})
        wire.request(f"{name}.kept", "newest")
        wire.request(f"{name}.key", "expires", {"Nats-TTL": "2s"})
        config["subject_delete_marker_ttl"] = markers[name]  # earlier, it would raise the TTLs
        assert "error" not in wire.api(f"STREAM.UPDATE.{name}", config)
        snapshot = archive.snapshot(wire, name)
        return wire.api(f"STREAM.INFO.{name}")["state"]["messages"] == 6 and snapshot

    with Server(context.binary) as server, Server(context.binary) as other:
        with Wire(server.port) as wire:
            backups = {name: until(lambda n=name: back_up(wire, n), name) for name in markers}
            until(lambda: all(held(wire, name)[1] is None for name in ("KV_none", "KV_gone")), "gone")
            until(lambda: "MaxAge" in held(wire, "KV_marked")[1], "its marker")
            wanted = {name: held(wire, name) for name in markers}
        with Wire(other.port) as wire:
            for name, (response, whole, _) in backups.items():
                assert "error" not in archive.restore(wire, name, whole, response["config"], response["state"])
        for _ in ("at once", "from the log"):
            with Wire(other.port) as wire:
                for name in markers:
                    until(lambda n=name: held(wire, n) == wanted[n], lambda n=name: (held(wire, n), wanted[n]))
            other.kill()
            other.start()


@test()
def a_marker_is_restored_though_it_exceeds_max_msg_size(context):
    config = CONFIG | {"max_msg_size": 40, "max_msgs_per_subject": 1, "subject_delete_marker_ttl": 3600 * 10**9}
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", config)
        wire.request("s.key", "x", {"Nats-TTL": "1s"})
        marker = until(lambda: (message := last(wire, "s.key"))["seq"] == 2 and message, "its marker")
        back_up_and_delete(wire)(wire)
        assert last(wire, "s.key") == marker


@test()
def a_stream_of_three_replicas_is_restored_with_one_on_a_single_server(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        wire.api("STREAM.CREATE.S", CONFIG)
        wire.request("s.x", "one")
        response, whole, _ = archive.snapshot(wire, "S")
        wire.api("STREAM.DELETE.S")
        config = {**response["config"], "num_replicas": 3}
        answer = archive.restore(wire, "S", whole, config, response["state"])
        assert (answer["config"]["num_replicas"], answer["state"]["messages"]) == (1, 1), answer
        until(lambda: "replica" in server.log_text(), server.log_text)


@test()
def a_restore_is_refused_for_too_many_consumers_and_for_a_cycle(context):
    limited = "accounts { A { jetstream: {max_consumers: 2}, users: [{user: a, password: a}] }\n"
    limited += "B { jetstream: enabled, users: [{user: b, password: b}] } }\nno_auth_user: b\n"
    for binary in (genuine(), context.binary):
        with Server(binary, limited) as server, Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", CONFIG)
            for name in "ABC":
                config = {"durable_name": name, "deliver_subject": f"to.{name}"}
                wire.api(f"CONSUMER.CREATE.S.{name}", {"stream_name": "S", "config": config})
            response, whole, _ = archive.snapshot(wire, "S")
            wire.api("STREAM.DELETE.S")

            def why(to, whole=whole, response=response, **changes):
                answer = archive.restore(to, "S", whole, response["config"] | changes)
                until(lambda: "error" in to.api("STREAM.DELETE.S"))
                return answer.get("error", {}).get("description", "")

            assert "maximum consumers limit reached" in why(wire, max_consumers=2)
            assert binary != context.binary or "3 consumers; raise max_consumers" in why(wire, max_consumers=2)
            assert why(wire, max_consumers=3) == ""
            cycle = 'failed to add consumer "B": consumer deliver subject forms a cycle (10081)'
            assert why(wire, subjects=["s.>", "to.B"]) == f"restore failed: {cycle}"
            with Wire(server.port, {"user": "a", "pass": "a"}) as other:
                assert "maximum consumers limit reached" in why(other)
