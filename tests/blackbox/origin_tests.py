"""Mirrors and sources whose origin went back, was recreated or was restored: nothing is skipped
without an error, and nothing is copied twice."""

import base64
import shutil
import subprocess

from lib.blackbox.backups import back_up_and_delete, cli, genuine
from lib.blackbox.streams import create, error_of, stopped
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import test


def fill(wire, stream, numbers):
    for number in numbers:
        assert b"error" not in wire.request(f"{stream}.{number}", str(number)).data


def numbers_in(wire, stream):
    last = wire.api(f"STREAM.INFO.{stream}")["state"]["last_seq"]
    answers = [wire.api(f"STREAM.MSG.GET.{stream}", {"seq": seq + 1}) for seq in range(last)]
    return [int(base64.b64decode(each["message"]["data"])) for each in answers if "message" in each]


def until_has(wire, stream, numbers):
    until(lambda: numbers[-1] in numbers_in(wire, stream), lambda: wire.api(f"STREAM.INFO.{stream}"))
    assert numbers_in(wire, stream) == list(numbers), (stream, numbers_in(wire, stream))


def until_stopped(wire, mirror, numbers):
    until(lambda: "create it again" in error_of(wire, mirror), lambda: wire.api(f"STREAM.INFO.{mirror}"))
    assert numbers_in(wire, mirror) == list(numbers)


def go_back_behind_a_leafnode(context, hub_binary, origins):
    """Each origin goes back from 20 messages to 10, and takes 15 while its copies are away."""
    port = free_port()
    hub = Server(hub_binary, f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n', jetstream="domain: hub\n")
    remote = f'leafnodes {{ reconnect: "50ms", remotes: [{{url: "nats://127.0.0.1:{port}"}}] }}\n'
    with hub, Server(context.binary, remote, jetstream="domain: leaf\n") as leaf:
        with Wire(hub.port) as far, Wire(leaf.port) as near:
            for name, retention in origins.items():
                create(far, name, subjects=[f"{name}.*"], retention=retention)
                origin = {"name": name, "external": {"api": "$JS.hub.API"}}
                if name == "NAMED":
                    config = {"durable_name": "C", "deliver_subject": "to", "ack_policy": "flow_control"}
                    assert "error" not in far.api("CONSUMER.CREATE.NAMED.C", {"stream_name": name, "config": config})
                    origin["consumer"] = {"name": "C", "deliver_subject": "to"}
                create(near, f"S_{name}", sources=[origin])
                if retention == "limits":
                    create(near, f"M_{name}", mirror=origin)
                fill(far, name, range(10))
        with stopped(hub):
            shutil.copytree(f"{hub.dir}/store", f"{hub.dir}/earlier")
        mirrors = [f"M_{name}" for name, retention in origins.items() if retention == "limits"]
        with Wire(hub.port) as far, Wire(leaf.port) as near:
            for name in origins:
                fill(far, name, range(10, 20))
            for name in mirrors + [f"S_{name}" for name in origins]:
                until_has(near, name, range(20))
        with stopped(leaf):
            with stopped(hub):
                shutil.rmtree(f"{hub.dir}/store")
                shutil.move(f"{hub.dir}/earlier", f"{hub.dir}/store")
            with Wire(hub.port) as far:
                for name in origins:
                    fill(far, name, range(20, 35))
                if "GAP" in origins:
                    assert far.api("STREAM.MSG.DELETE.GAP", {"seq": 20, "no_erase": True})["success"]
        with Wire(leaf.port) as near:
            for name in origins:
                until_has(near, f"S_{name}", [n for n in range(35) if (name, n) != ("GAP", 29)])
            for name in mirrors:
                until_stopped(near, name, range(20))
        assert "was rolled back account=$G stream=M_O origin=O last_copied=20" in leaf.log_text(), leaf.log_text()


@test()
def copies_notice_that_their_origin_went_back(context):
    origins = {"O": "limits", "GAP": "limits", "QUEUE": "workqueue", "NAMED": "workqueue"}
    go_back_behind_a_leafnode(context, context.binary, origins)


@test()
def copies_notice_that_an_origin_on_nats_server_went_back(context):
    go_back_behind_a_leafnode(context, genuine(), {"O": "limits", "QUEUE": "workqueue"})


@test()
def a_mirror_stays_stopped_until_its_origin_has_the_history_again(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            create(wire, "O", subjects=["O.*"])
            fill(wire, "O", range(5))
            for name in ("M", "KEPT"):
                create(wire, name, mirror={"name": "O"})
                until_has(wire, name, range(5))
            restore = back_up_and_delete(wire, "O")
            create(wire, "O", subjects=["O.*"])
            until_stopped(wire, "M", range(5)), until_stopped(wire, "KEPT", range(5))
            edit = [cli(), "-s", server.url, "stream", "edit", "KEPT", "--no-mirror", "--subjects", "KEPT.*", "-f"]
            subprocess.run(edit, check=True, capture_output=True, timeout=HANG_S)
            fill(wire, "KEPT", [5]), until_has(wire, "KEPT", range(6))
            fill(wire, "O", range(100, 108))
            wire.api("STREAM.PURGE.O", {"keep": 1})  # nothing is left to compare
        server.kill()
        logged = server.log_text().count("stream=M origin=O")
        with Wire(server.start().port) as wire:
            until(lambda: server.log_text().count("stream=M origin=O") > logged)
            until_stopped(wire, "M", range(5))
            wire.api("STREAM.DELETE.O")
            restore(wire)
            fill(wire, "O", [5])
        server.stop()  # a start does not wait for the next try
        with Wire(server.start().port) as wire:
            until_has(wire, "M", range(6))
            assert not error_of(wire, "M")


def restore_account(context, old_binary, has_positions):
    def account(server, *words):
        subprocess.run([cli(), "-s", server.url, "account", *words], check=True, capture_output=True, timeout=HANG_S)

    with Server(old_binary) as old, Server(context.binary) as new:
        with Wire(old.port) as wire:
            create(wire, "O", subjects=["O.*"])
            fill(wire, "O", range(20))
            create(wire, "M", mirror={"name": "O"})
            for name in ("A", "PURGED", "Z"):  # restored before and after their origin
                create(wire, name, sources=[{"name": "O"}])
            for name in ("A", "M", "PURGED", "Z"):
                until_has(wire, name, range(20))
            wire.api("STREAM.PURGE.PURGED")
        account(old, "backup", f"{old.dir}/backup", "-f")
        account(new, "restore", f"{old.dir}/backup")
        with Wire(new.port) as wire:
            fill(wire, "O", [20])
            for name in ("A", "M", "Z"):
                until_has(wire, name, range(21))
            if has_positions:
                until_has(wire, "PURGED", [20])


@test()
def a_restored_account_has_each_sourced_message_once(context):
    restore_account(context, context.binary, has_positions=True)


@test()
def an_account_restored_from_nats_server_has_each_sourced_message_once(context):
    restore_account(context, genuine(), has_positions=False)
