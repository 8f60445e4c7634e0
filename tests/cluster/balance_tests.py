"""holdwater balance. BALANCE_STREAMS=100 gives the first test its full size."""

import os
import random
import re
import subprocess

from lib.cluster.disks import refusal
from lib.cluster.failover import interrupt_at
from lib.cluster.monitoring import groups
from lib.cluster.replicas import administer, as_operator, configure, create_filled, messages_of, until_on, writing
from lib.cluster.replicated import publish_many
from lib.cluster.rig import SYSTEM, healthy_cluster
from lib.server import HANG_S, until
from run import test

STREAMS = int(os.environ.get("BALANCE_STREAMS", "30"))


def command(server, *more):
    return [server.binary, "balance", "--server", f"nats://sys:sys@{server.client_url}", *more]


def plan_of(server):
    return administer(server, "META.BALANCE.PLAN")


def moved(cluster):
    return [name for member in cluster for name in re.findall(r"replica moves.* stream=(\S+)", member.log_text())]


@test(only_ours=True)
def a_balance_fills_new_servers_and_can_be_interrupted(context):
    with healthy_cluster(context.binary, room=f"max_file: {STREAMS * 400}KB") as cluster, cluster["n1"].wire() as wire:
        first, chance = cluster["n1"], random.Random(1)
        for at in range(STREAMS):
            configure(wire, "CREATE", f"S{at}", 3 if at % 5 else 1)
            publish_many(wire, [(f"S{at}", bytes(int(1000 * 2 ** chance.uniform(0, 8))))] * 4)
        messages = create_filled(wire, "LIVE", 3)
        sizes = {name: info["state"]["bytes"] for name, info in groups(wire).items()}
        cluster.add("n4").start(), cluster.add("n5").start()
        cluster.until_healthy()

        def stored():
            return [member.get("/jsz")["storage"] for member in cluster]

        until(lambda: sum(one["bytes"] for one in plan_of(first)["servers"]) > 0.99 * sum(stored()), "the sizes")
        before = stored()
        assert " to n5, " in as_operator(first, "balance", "--dry-run")
        refused = subprocess.run(command(first), input="no\n", capture_output=True, text=True, timeout=HANG_S)
        assert refused.returncode == 2 and "nothing was changed" in refused.stderr and not moved(cluster)
        with writing(cluster["n2"], "LIVE", messages):
            interrupt_at("Ctrl-C", command(first, "--force"))
            end = subprocess.run(command(cluster["n4"]), input="yes\n", capture_output=True, text=True, timeout=HANG_S)
            assert end.returncode == 0, end
        until(lambda: max(stored()) - min(stored()) < max(before) / 10, stored)
        ratio = sum(sizes[name] for name in moved(cluster)) / (sum(before) * 2 / 5)
        assert ratio <= 1.2
        assert messages_of(wire, "LIVE") == messages
        assert {name: info["state"]["bytes"] for name, info in groups(wire).items()} | {"LIVE": sizes["LIVE"]} == sizes


@test(only_ours=True)
def a_balance_moves_replicas_out_of_a_shared_zone(context):
    with healthy_cluster(context.binary, 4, room='unique_tag: "az:"') as cluster, cluster["n1"].wire() as wire:
        first = cluster["n1"]
        messages = create_filled(wire, "S", 3, ["!on:n4"])
        assert "Nothing to move" in as_operator(first, "balance")
        for member, zone in zip(cluster, "aabc", strict=True):
            member.reload(more=member.more.replace('["on:', f'["az:{zone}", "on:'))
        until(lambda: plan_of(first)["misplaced"], "the zones")
        assert "with no server to go to: 1" in as_operator(first, "balance", code=1)
        configure(wire, "UPDATE", "S", 3)
        (move,) = plan_of(first)["moves"]

        administer(first, "SERVER.EVACUATE", {"peer": "n4"})
        answers = administer(first, "META.BALANCE.MOVE", {"moves": [move, move | {"id": 2**40}, move | {"to": "n3"}, {}]})
        assert answers["moves"] == [{"state": "blocked", "problem": "n4 is evacuated"}] + [{"state": "obsolete"}] * 3
        with first.wire(**SYSTEM) as system:
            assert refusal(system, "META.BALANCE.MOVE", {"moves": [move] * 257}) == "bad request"
        administer(first, "SERVER.EVACUATE", {"peer": "n4", "undo": True})

        assert "system account" in as_operator(first, "balance", "--force", user="a", code=2)
        assert "for its tags or zones" in as_operator(first, "balance", "--force")
        assert until_on(wire, "S", 3)[1:] == ["n3", "n4"] and messages_of(wire, "S") == messages
        cluster["n4"].stop()
        until(lambda: plan_of(first)["skipped"], "the absence")
        assert "Streams left out" in as_operator(first, "balance", code=1)
