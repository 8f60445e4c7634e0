"""Replicated mirrors and sources whose replicated origin is restored from an earlier backup."""

import shutil
import subprocess

from lib import archive
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster, hold_port
from lib.cluster.streams import fill, make, until_copied
from lib.server import Server
from lib.wire import Wire
from run import test


def is_stopped(info):
    return "create it again" in info.get("mirror", {}).get("error", {}).get("description", "")


@test(only_ours=True)
def replicated_copies_notice_that_their_origin_went_back(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        make(wire, "O", subjects=["o"])
        make(wire, "M", mirror={"name": "O"})
        make(wire, "S", sources=[{"name": "O"}])
        fill(wire, "o", 0, 10)
        response, whole, _ = archive.snapshot(wire, "O")
        fill(wire, "o", 10, 20)
        until_copied(wire, "M", 20), until_copied(wire, "S", 20)
        ask(wire, "STREAM.DELETE.O")
        assert "error" not in archive.restore(wire, "O", whole, response["config"], response["state"])
        for end in (35, 40):
            fill(wire, "o", 20, end)
            until_copied(wire, "S", end)
            ask(wire, "STREAM.INFO.M", wanted=is_stopped)
            until_copied(wire, "M", 20)
            ask(wire, "STREAM.LEADER.STEPDOWN.M"), ask(wire, "STREAM.LEADER.STEPDOWN.S")


@test(only_ours=True)
def copies_on_a_hub_notice_that_all_stores_of_a_cluster_were_restored(context):
    def store_command(*words):
        subprocess.run([context.binary, *words], check=True, capture_output=True)

    with hold_port() as held:
        address = f"127.0.0.1:{held.getsockname()[1]}"
        remote = f'leafnodes {{ remotes: [{{url: "nats://a:a@{address}", account: A}}] }}\n'
        with (
            Server(context.binary, ACCOUNTS + f'leafnodes {{ listen: "{address}" }}', jetstream="domain: hub\n") as hub,
            healthy_cluster(context.binary, conf=remote, domain="three") as cluster,
            Wire(hub.port) as far,
        ):
            with cluster["n1"].wire() as near:
                origin = {"name": "O", "external": {"api": "$JS.three.API"}}
                make(near, "O", subjects=["o"]), fill(near, "o", 0, 10)
                make(far, "M", 1, mirror=origin), make(far, "S", 1, sources=[origin])
                for member in cluster:
                    store_command("backup", f"{member.dir}/store", f"{member.dir}/backup")
                fill(near, "o", 10, 20)
            until_copied(far, "M", 20), until_copied(far, "S", 20)
            for member in cluster:
                member.kill()
                shutil.rmtree(f"{member.dir}/store")
                store_command("restore", f"{member.dir}/backup", f"{member.dir}/store")
            for member in cluster:
                member.start()
            ask(far, "STREAM.INFO.M", wanted=is_stopped)
            with cluster["n1"].wire() as near:
                fill(near, "o", 20, 35)
            until_copied(far, "S", 35), until_copied(far, "M", 20)
            assert is_stopped(ask(far, "STREAM.INFO.M"))
