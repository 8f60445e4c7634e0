"""Which servers and histories still make backups: removal, the drill, and the choice of a history."""

import os
import pty
import shutil
import subprocess
import time
from pathlib import Path

from lib.blackbox.init import Folder
from lib.blackbox.repositories import TO, new_site
from lib.fake_s3 import error
from lib.server import HANG_S, Server, until
from run import test

HOUR_S = 3600


def configuration(site, store, every):
    path = store.with_suffix(".conf")
    path.write_text(f'server_name: n1\njetstream {{ store_dir: "{store}" }}\nbackup {{ to: "{site.folder}", every: {every} }}\n')
    return "-c", path


def with_a_rehearsal(site, every, every_there):
    """Returns the histories of production and of the rehearsal, which has the newest backup."""
    site.put("a")
    site.run("backup", *configuration(site, site.store, every))
    spare = configuration(site, site.store.with_name("spare"), every_there)
    site.run("restore", *spare), site.run("backup", *spare)
    return [one["history"] for one in site.backups()]


def alive(site):
    return [one["alive"] for one in site.run("backup", "list", TO, "--json")["histories"]]


def answer(site, words, line):
    """Runs the command in a terminal. Returns its exit code and what it has shown."""
    ours, theirs = pty.openpty()
    try:
        os.write(ours, line)
        done = subprocess.run([site.server.binary, *words], stdin=theirs, stdout=theirs, env=site.env, timeout=HANG_S)
        os.write(theirs, b"<end>")
        shown = b""
        while not shown.endswith(b"<end>"):
            shown += os.read(ours, 4096)
        return done.returncode, shown.decode()
    finally:
        os.close(ours), os.close(theirs)


@test()
def a_history_that_is_alive_is_removed_only_by_force(context):
    for every in "1h", "off":
        with new_site(context) as site:
            production, rehearsal = with_a_rehearsal(site, every, every)
            before = site.files()
            assert alive(site) == [True, True]
            assert "is alive" in site.run("backup", "--remove-history", production, TO, code=2)
            assert "--force" in site.run("backup", "--remove-history", rehearsal, TO, code=2)
            assert site.files() == before and "--history" in site.run("backup", "drill", TO, "--work-dir", site.server.dir, code=2)
            site.run("backup", "remove-history", rehearsal, TO, "--force")
            assert "only ones" in site.run("backup", "--remove-history", production, TO, "--force", code=2)
            assert site.restored() == site.values and len(site.files("schedule*")) == (every != "off")


@test()
def an_ended_history_is_removed_by_a_script_or_after_a_question(context):
    with new_site(context) as site:
        lost, present = with_a_rehearsal(site, "1s", "1h")
        overdue_at = time.time() + 12
        until(lambda: time.time() > overdue_at, "two intervals")
        assert alive(site) == [False, True]
        assert site.run("backup", "drill", TO, "--work-dir", site.server.dir, "--json")["history"] == present
        assert "older than two intervals" in site.run("backup", "drill", TO, "--work-dir", site.server.dir, "--history", lost, code=1)
        assert "from the backup of n1" in site.run("restore", TO, "--stream", "S", "--as", "T", "--to", f"127.0.0.1:{site.server.port}", "--work-dir", site.server.dir)
        assert "--history" in site.run("restore", "--plan", TO, code=2)

        copy = shutil.copytree(site.folder, site.store.with_name("copy"))
        assert site.run("backup", "--remove-history", lost, copy) == "1 backups removed\n"
        words = "backup", "--remove-history", lost, TO
        code, shown = answer(site, words, b"no\n")
        assert code == 2 and "n1: 1 backups, from " in shown and len(site.backups()) == 2, shown
        assert answer(site, words, b"yes\n")[0] == 0
        assert [one["history"] for one in site.backups()] == [present]


@test()
def a_backup_records_a_new_schedule_and_one_by_hand_leaves_it(context):
    with new_site(context) as site:
        site.put("a")
        for every in "off", "1h", "1h", None, "off":
            site.run("backup", *configuration(site, site.store, every)) if every else site.back_up()
        assert [path.name.split("_")[2:] for path in site.files("schedule*")] == [["2", f"{HOUR_S * 10**9}"], ["5", "0"]]


@test()
def backups_go_on_in_a_bucket_that_lets_no_file_be_replaced(context):
    with new_site(context) as site:
        def lock(request):
            is_there = (site.s3.root / request.path.lstrip("/")).is_file()
            return request.command != "GET" and is_there and error(403, "RetentionPolicyNotMet")

        with site.s3.intercepted(lock):
            for key in "abc":
                site.put(key), site.back_up()
            site.run("backup", "--verify", TO)
            assert site.restored() == site.values
            assert "old ones were not removed" in site.back_up("--keep", "1ns", code=1)["error"]
        site.back_up()
        with site.s3.intercepted(lambda request: request.path.endswith("INDEX") and lock(request)):
            assert "RetentionPolicyNotMet" in site.back_up("--keep", "1ns", code=1)["error"]  # its names are outdated


@test()
def the_operators_folder_gives_the_target_and_the_key(context):
    with Folder(context) as folder:
        folder.init("--hosts", "127.0.0.1", "--store-dir", folder.path / "data", "--backup-to", folder.path / "backups")
        assert "env.sh" in folder.run(context.binary, "backup", "--list", code=2, HOLDWATER_OPERATOR_DIR="")
        operator = {"HOLDWATER_OPERATOR_DIR": str(folder.path / "out/operator")}
        assert "run this on a host" in folder.run(context.binary, "backup", "list", code=2, **operator)
        key = Path(folder.path, "out/operator/store-key").read_text().strip()
        with Server(context.binary, "server_name: 127.0.0.1\n", jetstream=f'key: "{key}"\n') as server:
            server.stop()
            folder.run(context.binary, "backup", f"{server.dir}/store", "backups", "--keep", "1d", HOLDWATER_KEY=key)
            (folder.path / "list").symlink_to(f"{server.dir}/store")
            assert "backed up to" in folder.run(context.binary, "backup", "list", "plain")  # a store of that name
        _, _, backups, intact, *_ = folder.run(context.binary, "backup", "--list", **operator).splitlines()[1].split()
        assert (backups, intact) == ("1", "1")
        assert "no key was given" not in folder.run(context.binary, "backup", "verify", "--operator-dir", "out/operator")
        assert "latest common point" in folder.run(context.binary, "restore", "--plan", **operator)
