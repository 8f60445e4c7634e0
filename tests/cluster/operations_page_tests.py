"""The everyday commands of docs/operations run as printed, on init's cluster and in the shell of its env.sh."""

import re
from datetime import UTC, datetime

from replicas import create_filled, messages_of, until_on
from run import test
from runbook import PAGE, indented, on_call
from server import until

PRINTED_TIME = "2026-12-01T09:00:00Z"


def quoted(page, start):
    """The first command in the page's text that begins so."""
    return re.search(rf"`({re.escape(start)}[^`]*)`", PAGE.with_name(f"{page}.md").read_text())[1]


@test(only_ours=True)
def the_page_on_backups_runs_as_printed(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        messages = create_filled(wire, "ORDERS", 3)
        runbook.shell("nats kv add config; nats kv put config flags.checkout on")
        runbook.until_over()
        good = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
        runbook.shell("nats kv put config flags.checkout off; nats stream rm ORDERS --force")
        check = indented("backup", "Check and trigger backups")
        assert runbook.shell(check).count("backed up to") == 3

        def follow(script):
            return runbook.shell(f"{check.split()[0]}\n{script.replace(PRINTED_TIME, good)}")

        assert "KV_config" in follow(indented("backup", "Prove that the backups restore"))
        follow("echo yes | " + indented("backup", "Undo a mistake"))
        get_back = indented("backup", "Get one stream back")
        follow(get_back)
        for bucket in "config", "config-old":
            until(lambda bucket=bucket: runbook.shell(f"nats kv get {bucket} flags.checkout --raw").strip() == "on", bucket)
        gather = re.search(r"^    mkdir gathered\n(?:    .*\n)+", PAGE.with_name("backup.md").read_text(), re.M)[0]
        target = re.search(r"backed up to (\S+)/", runbook.shell("holdwater backup --cluster"))[1]
        follow('rm -rf gathered; ssh() { shift 2; "$@"; }\n' + gather.replace("/var/backups/holdwater", target))
        follow(get_back.replace("-c $conf --stream KV_config --as config-old", "--stream ORDERS"))
        until_on(wire, "ORDERS", 3)
        assert messages_of(wire, "ORDERS") == messages
        assert re.search(r"│ config +│", follow("trap 'kill $!; wait' EXIT\n" + indented("backup", "Look into a backup")))


@test(only_ours=True)
def the_pages_on_keys_authors_sequences_and_placement_run_as_printed(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        create_filled(wire, "ORDERS", 3)
        runbook.shell("nats kv add flags")
        turn_on, show = indented("audit", "Authors").splitlines()
        runbook.shell(f"{turn_on}; nats kv put flags checkout on")
        runbook.until_over()
        assert "HW-Author: app" in runbook.shell(show)
        assert "sequence_jump" in runbook.shell(indented("sequences", "Choose for a stream"))

        runbook.shell(indented("keys", "A key for each application"))
        as_shop = "set -a; . ./shop.env; nats kv get flags checkout --raw"
        assert "flags:r" in runbook.shell("holdwater " + quoted("keys", "key list"))
        runbook.shell("holdwater " + quoted("keys", "key rotate"))
        assert runbook.shell(as_shop).strip() == "on"
        runbook.shell("holdwater " + quoted("keys", "key revoke"))
        assert "Authorization Violation" in runbook.shell(as_shop, codes=(1,))

        cluster.add("n4").start()
        runbook.until_over()
        assert "n1 has no replicas" in runbook.shell("echo yes | " + quoted("placement", "holdwater evacuate"))
        for name in "ORDERS", "KV_flags":
            until_on(wire, name, "n2 n3 n4")
        assert "Done." in runbook.shell(quoted("placement", "holdwater evacuate n1.example --undo"))
        runbook.until_over()
        runbook.shell("echo yes | " + quoted("placement", "holdwater balance"))
        assert "n1" in until_on(wire, "ORDERS", 3) + until_on(wire, "KV_flags", 3)
        runbook.until_over()
        assert "Status: ok" in runbook.shell(indented("monitoring", "holdwater status"))
        assert '"status": "ok"' in runbook.shell(indented("monitoring", "Monitoring"))
