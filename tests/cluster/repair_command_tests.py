"""The repair commands with the logins of the environment, and what they refuse. runbook_tests.py has their usual cases."""

import os
import re

from lib.cluster.commands import repair, until_found
from lib.cluster.replicas import configure, create_filled, lead_catalog_from, messages_of, until_on, wipe
from lib.cluster.replicated import store_of
from lib.cluster.rig import ask, healthy_cluster, store
from lib.cluster.runbook import PAGE
from lib.server import until
from run import test


@test(only_ours=True)
def the_operations_pages_have_no_raw_request(_):
    for page in PAGE.parent.glob("*.md"):
        assert not re.search(r"\breq(uest)? '\$", page.read_text()), page


@test(only_ours=True)
def a_repair_that_is_not_done_exits_with_2(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1 = cluster["n1"]
        messages = create_filled(wire, "S", 3)
        until_on(wire, "S", 3)
        for user, line, text in (
            ("sys", "rescue --force", "no rescue is needed"),
            ("a", "rescue --force", "not in the system account"),
            ("a", "accept-loss S --force", "A > S is not offline"),
            ("a", "accept-loss NONE --force", "stream not found"),
            ("a", "accept-loss S.x --force", "cannot be the name of a stream"),
            ("a", "accept-loss --force", "only the system account"),
            ("sys", "accept-loss --force", "has lost nothing"),
            ("a", "give-up S n2 --force", "A > S is not offline"),
            ("a", "give-up NONE n2 --force", "no deleted stream"),
            ("sys", "give-up --lost-server n2 --force", "n2 is a member"),
            ("a", "scrub", "system account"),
            ("sys", "scrub n9", "There are n1, n2, n3"),
            ("sys", "evacuate n9 --force", "There are n1, n2, n3"),
            ("sys", "evacuate n2", "nothing was changed"),
            ("sys", "cancel-move S --force", "no stream"),
            ("sys", "scale S --replicas 1 --force", "--account"),
            ("sys", "scale NONE --replicas 1 --account A --force", "stream not found"),
        ):
            assert text in repair(n1, line, 2, user), line
        preview = repair(n1, "evacuate n2 --dry-run", 0)
        assert "Replicas to move away from n2: 1" in preview and "no other server can take any of them" in preview
        assert "n2 is not evacuated" in repair(n1, "evacuate n2 --undo", 0)
        assert len(until_on(wire, "S", 3)) == 3 and messages_of(wire, "S") == messages

        assert "replicas stay there: 1" in repair(n1, "evacuate n2 --force", 1)
        assert "Done" in repair(n1, "evacuate n2 --undo", 0)


@test(only_ours=True)
def an_evacuation_ends_when_the_nats_tool_can_remove_the_server(context):
    """That tool does not find the meta leader among the peers."""
    with healthy_cluster(context.binary) as cluster:
        for member in cluster:
            lead_catalog_from(member)
            assert "Done" in repair(member, f"evacuate {member.name} --force", 0)
            assert member.get("/jsz")["meta_cluster"].get("leader") != member.name
            repair(member, f"evacuate {member.name} --undo", 0)


@test(only_ours=True)
def a_stream_is_scaled_and_a_move_is_cancelled(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1 = cluster["n1"]
        messages = create_filled(wire, "S", 3)
        assert "lost with that disk" in repair(n1, "scale S --replicas 1 --account A --force", 0)
        info = ask(wire, "STREAM.INFO.S")
        assert info["config"]["num_replicas"] == 1 and messages_of(wire, "S") == messages, info

        create_filled(wire, "T", 1, ["on:n1"])
        cluster["n3"].stop()
        configure(wire, "UPDATE", "T", 1)
        configure(wire, "UPDATE", "T", 3)
        until(lambda: "A > T is being moved" in repair(n1, "cancel-move T --dry-run", None), "the move")
        assert "Done" in repair(n1, "cancel-move T --force", 0)
        until_on(wire, "T", "n1")


@test(only_ours=True)
def a_rescue_continues_without_servers_that_stay_down(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, n2, n3 = cluster
        messages = create_filled(wire, "S", 3)
        create_filled(wire, "ALONE", 1, ["on:n3"])
        until_on(wire, "S", 3)
        n2.kill(), n3.kill()
        until(lambda: "no majority" in n1.get("/clusterz")["cluster"].get("summary", ""), "the outage")

        with healthy_cluster(context.binary) as others:  # as the other side of a cut would answer
            assert "no rescue is needed" in repair(n1, f"rescue --force --server {n1.url},{others['n1'].url}", 2)
        said = repair(n1, "rescue --force", 1)
        assert "n2: cannot be reached" in said and "A > ALONE: n3 is offline" in said.partition("do not serve yet")[2], said
        assert "A > S: n2 and n3 are offline" in said.partition("do not serve yet")[2], said
        for member in n2, n3:
            wipe(member)
            member.start()
        until_on(wire, "S", "n1 n2 n3")
        assert messages_of(wire, "S") == messages and store(wire, "S", "new")


@test(only_ours=True)
def a_scrub_reports_damage_and_a_server_that_is_down(context):
    with healthy_cluster(context.binary) as cluster, cluster["n1"].wire() as wire:
        n1, n3 = cluster["n1"], cluster["n3"]
        create_filled(wire, "S", 3)
        for text in "the victim", os.urandom(10_000).hex(), "the last":  # later writes touch other blocks
            store(wire, "S", text)

        def log_with(text):
            return next((path for path in store_of(n3).glob("log/*.log") if text in path.read_bytes()), None)

        until(lambda: log_with(b"the last"), "the write on n3")
        with open(log_with(b"the victim"), "r+b") as file:
            file.seek(file.read().index(b"the victim"))
            file.write(b"damage")
        said = repair(n1, "scrub", 1)
        assert "n3: " in next(line for line in said.splitlines() if "DAMAGED" in line) and said.count("no damage") == 2, said
        assert until_found(context, n1, "corrupt_data", "damaged bytes")["servers"] == ["n3"]
        n3.kill()
        until(lambda: "n3 is offline" in n1.get("/clusterz")["cluster"].get("summary", "") and "meta_leader" in n1.get("/clusterz")["cluster"])
        said = repair(n1, "scrub", 2)
        assert "n3: NOT scrubbed" in said and said.count("no damage") == 2, said
