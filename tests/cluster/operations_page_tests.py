"""The everyday commands of the manual run as printed, on init's cluster and in the shell of its env.sh."""

import re
import time
from base64 import b64encode

from lib.cluster.replicas import create_filled, messages_of, until_on
from lib.cluster.rig import ask, store
from lib.cluster.runbook import on_call
from lib.paths import ROOT
from lib.server import until
from run import test

PRINTED_TIME = "2026-12-01 04:00:00"


def section(page, title):
    text = (ROOT / f"docs/{page}.md").read_text().partition(f"# {title}\n")[2]
    assert text, (page, title)
    return re.split(r"^##+ ", text, flags=re.M)[0]


def commands(page, title):
    """The section's blocks for the shell, fenced or indented."""
    found = re.findall(r"^```(\w+)\n((?s:.*?))^```$|((?:^    .*\n)+)", section(page, title), re.M)
    return [fenced or indented for language, fenced, indented in found if language in ("sh", "")]


def remove(runbook, command):
    """An attempt that fails during an election may still take effect."""
    runbook.shell(f"{command} >said 2>&1 || {{ cat said; grep -qE 'not found|could not pick' said; }}")


@test(only_ours=True)
def the_page_on_backups_runs_as_printed(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        messages = create_filled(wire, "ORDERS", 3)
        runbook.shell("nats kv add config; nats kv put config flags.checkout on; nats kv put config flags.search v2")
        for bucket in "photos", "invoices":
            runbook.shell(f"nats object add {bucket}; echo cat >cat.jpg; nats object put {bucket} cat.jpg --force")
        runbook.until_over()
        good = runbook.shell("date '+%F %T.%N'").strip()
        runbook.shell("nats kv put config flags.checkout off")
        for mistake in "stream rm ORDERS", "object rm photos cat.jpg", "kv del config flags.search", "object rm invoices cat.jpg", "object rm invoices":
            remove(runbook, f"nats {mistake} --force")

        def backup_page(title):
            return [block.replace(PRINTED_TIME, good) for block in commands("operations/backup", title)]

        def until_flag_is_on(bucket):
            until(lambda: runbook.shell(f"nats kv get {bucket} flags.checkout --raw").strip() == "on", bucket)

        checked = runbook.shell(*backup_page("Check the backups"))
        assert checked.count("backed up to") == 3 and "KV_config" in checked, checked
        listed = runbook.shell(*backup_page("Undo a mistake"))
        assert "ORDERS: the deletion of the stream" in listed and re.search(r"KV_config: \d+ deletes? \(flags.search[,)]", listed), listed
        assert "1 object (cat.jpg)" in runbook.shell(re.search(r"holdwater restore --stream OBJ_photos .*", listed)[0])
        deleted, overwritten = backup_page("Put keys back")
        runbook.shell(f"{{\n{deleted}}} <<<yes")
        until(lambda: runbook.shell("nats kv get config flags.search --raw").strip() == "v2", "the deleted key")
        runbook.shell(f"{{\n{overwritten}}} <<<yes")
        until_flag_is_on("config")

        for line in "".join(backup_page("Get one stream back")).splitlines():
            runbook.shell(line)
        until_on(wire, "ORDERS", 3)
        assert messages_of(wire, "ORDERS") == messages
        for bucket in "photos-old", "invoices":
            assert "cat.jpg" in runbook.shell(f"nats object ls {bucket}")

        create_filled(wire, "EVENTS", 3, duplicate_window=10**9)
        store(wire, "EVENTS", "purged")
        runbook.shell("nats stream purge EVENTS --force")
        window_end = time.time() + 1
        later = store(wire, "EVENTS", "later")["seq"]
        copy, append, tidy = backup_page("Get purged messages back")
        assert re.search(r"(?m)^first \d$", "".join(map(runbook.shell, copy.splitlines())))
        until(lambda: time.time() > window_end, "the end of the duplicate window")
        for line in append.splitlines():
            runbook.shell(line)
        last = {"last_by_subj": "EVENTS"}
        ask(wire, "STREAM.MSG.GET.EVENTS", last, lambda got: got.get("message", {}).get("data") == b64encode(b"purged").decode())
        drop_source, drop_copy = tidy.splitlines()
        runbook.shell(drop_source)
        remove(runbook, drop_copy)
        ask(wire, "STREAM.INFO.EVENTS-old", None, lambda got: got.get("error", {}).get("err_code") == 10059)
        info = ask(wire, "STREAM.INFO.EVENTS", None, lambda got: "config" in got and not got["config"].get("sources"))
        assert info["state"]["first_seq"] <= later < info["state"]["last_seq"], info

        (gather,) = backup_page("Backups in a folder")
        target = re.search(r"backed up to (\S+)/", checked)[1]
        runbook.shell('rm -rf gathered; ssh() { shift 2; "$@"; }\n' + gather.replace("/var/backups/holdwater", target))
        until_flag_is_on("config-old")

        (look,) = commands("reference/store-commands", "Look into a backup")
        assert re.search(r"│ config +│", runbook.shell("trap 'kill $!; wait' EXIT\n" + look))
        assert "sequence_jump" in runbook.shell(*backup_page("Sequences after a restore"))


@test(only_ours=True)
def the_page_on_data_runs_as_printed(context):
    with on_call(context) as (_, runbook):
        runbook.shell("nats kv add config --history 64 --marker-ttl 1m")
        runbook.shell("holdwater bucket set config --authors on")
        runbook.until_over()
        for entry in "flags.checkout off", "flags.checkout on", "other 1":
            runbook.shell(f"nats kv put config {entry}")
        runbook.shell("""echo '{"key":"flags.sale","value":"20%","expires":"2100-01-01T00:00:00Z"}' | holdwater bucket import config""")

        def run(title):
            return "".join(map(runbook.shell, commands("operations/data", title)))

        assert re.search(r"^config +key-value .* none +3 \(", run("Count keys, and see what fills a bucket"), re.M)
        lines = run("Export keys")
        assert '{"key":"flags.checkout","value":"on"}\n{"key":"flags.sale","value":"20%","expires":"2100-' in lines, lines
        assert '{"export":"end","keys":2}' in lines
        assert re.findall(r"Imported (\d+) keys? into staging", run("Import keys")) == ["2", "1"]
        until(lambda: runbook.shell("nats kv get staging flags.sale --raw").strip() == "20%")
        history = run("See a key's history")
        assert re.search(r"put at \S+Z by app:\n    off\nRevision \d+, put at \S+Z by app:\n    on\n", history), history
        for command in re.findall(r"`(nats kv .*?)`", section("operations/data", "Count keys, and see what fills a bucket")):
            runbook.shell(command + (" --force" if "compact" in command else ""))


@test(only_ours=True)
def the_page_on_access_runs_as_printed(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        create_filled(wire, "ORDERS", 3)
        runbook.shell("nats kv add flags")
        turn_on, show = commands("operations/access", "Who changed what")
        runbook.shell(f"{turn_on}nats kv put flags checkout on")
        runbook.until_over()
        assert "Z by app:\n    on\n" in runbook.shell(show)

        def put_with(file, codes=(0,)):
            return runbook.shell(f"set -a; . ./{file}; nats kv put flags checkout off", codes)

        assert "flags:r " in runbook.shell(*commands("operations/access", "Create an access key"))
        refusal = "key shop lacks --kv flags:rw"
        assert refusal in put_with("shop.env", codes=(1,)) and refusal in section("operations/access", "Grants")
        runbook.shell(*commands("operations/access", "Grants"))
        runbook.shell(*commands("operations/access", "Redis databases"))
        assert " --redis blog-cache --redis blog-jobs\n" in runbook.shell("holdwater key list")
        rotate, revoke = commands("operations/access", "Rotate or revoke an access key")
        runbook.shell(rotate)
        for file in "shop.env", "shop-new.env":
            put_with(file)
        runbook.shell(revoke)
        for file in "shop.env", "shop-new.env":
            assert "Authorization Violation" in put_with(file, codes=(1,))


@test(only_ours=True)
def the_pages_on_moving_replicas_and_monitoring_run_as_printed(context):
    with on_call(context) as (cluster, runbook), cluster["n1"].wire() as wire:
        create_filled(wire, "ORDERS", 3)
        runbook.shell("nats kv add flags; nats kv put flags checkout on")
        cluster.add("n4").start()
        runbook.until_over()
        evacuate, _ = commands("operations/maintenance", "Retire a host")
        assert "n1 has no replicas" in runbook.shell(f"{{\n{evacuate}}} <<<yes")
        for name in "ORDERS", "KV_flags":
            until_on(wire, name, "n2 n3 n4")
        undo = re.search(r"`(holdwater evacuate [^`]*--undo)`", section("operations/maintenance", "Retire a host"))[1]
        assert "Done." in runbook.shell(undo)
        runbook.until_over()
        (balance,) = commands("operations/maintenance", "Balance")
        runbook.shell(f"{{\n{balance}}} <<<yes")
        assert "n1" in until_on(wire, "ORDERS", 3) + until_on(wire, "KV_flags", 3)
        runbook.until_over()
        status, clusterz = commands("operations/monitoring", "holdwater status")
        assert "Status: ok" in runbook.shell(status)
        assert '"status": "ok"' in runbook.shell(clusterz)
