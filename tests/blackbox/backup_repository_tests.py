"""Backups into a repository in S3 or a folder: what is sent, what is kept, and what comes back."""

import itertools
import os
import random
import signal
import subprocess
from pathlib import Path

from lib.blackbox.repositories import KEEP_TWO, SECRET, SMALL, TO, flip, new_site, now
from lib.fake_s3 import error
from lib.server import Server, free_port, until
from lib.wire import Wire
from run import test


@test()
def another_holdwater_takes_backups_and_only_what_is_new(context):
    port, to = free_port(), "s3://offsite/a b+c/"
    conf = f'''authorization {{ users: [{{user: u, password: p}}] }}
        s3 {{ listen: "127.0.0.1:{port}", keys: [{{id: id, secret: "{SECRET}", user: u}}] }}'''
    with new_site(context, SMALL + "key: hush\nclean: false\n") as site, Server(context.binary, conf) as remote:
        site.env["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{port}"
        site.put(*range(12), size=250_000)
        assert "NoSuchBucket" in site.back_up(to=to, code=2)["error"]
        with Wire(remote.port, {"user": "u", "pass": "p"}) as wire:
            wire.api("STREAM.CREATE.OBJ_offsite", {"name": "OBJ_offsite", "subjects": ["$O.offsite.C.>", "$O.offsite.M.>"], "allow_rollup_hdrs": True, "discard": "new"})
        assert site.back_up(to=to)["bytes_written"] > 3_000_000
        site.put("between")
        values, time = dict(site.values), now()
        site.put("last")
        assert site.back_up(to=to)["bytes_written"] < 1_000_000
        assert not any(site.values["s.last"] in path.read_bytes() for path in Path(remote.dir).rglob("*.log"))
        assert site.restored(to=to + "n1") == site.values
        assert "key is needed" in site.run("restore", to, site.store.with_name("new"), "--at", time, code=2)
        assert not os.listdir(site.store.with_name("new"))
        site.env["HOLDWATER_KEY"] = "hush"
        assert site.restored("--at", time, to=to) == values
        assert site.back_up(*KEEP_TWO, to=to)["backups_removed"] == 1
        assert len(site.run("backup", "--verify", to, "--json")["backups"]) == 2
        site.env["AWS_SECRET_ACCESS_KEY"] += "x"
        assert "SignatureDoesNotMatch" in site.back_up(to=to, code=2)["error"]


@test()
def credentials_for_backups_come_from_a_file_or_the_variables(context):
    seen = []
    with new_site(context) as site, site.s3.intercepted(lambda request: seen.append(request.headers)):
        file = site.store.with_name("credentials")
        file.write_text("[default]\naws_access_key_id=wrong\n[hw]\r\naws_access_key_id = filed\r\naws_secret_access_key = x\r\n")
        site.env.update(AWS_SESSION_TOKEN="token", AWS_REGION="eu-west-3", AWS_PROFILE="hw")
        site.back_up()
        assert seen[-1]["x-amz-security-token"] == "token" and "/eu-west-3/" in seen[-1]["Authorization"]
        site.back_up("--credentials-file", file)
        assert "x-amz-security-token" not in seen[-1] and "Credential=filed/" in seen[-1]["Authorization"]
        seen.clear()
        assert "must look like" in site.back_up("--endpoint", site.s3.url.replace("//", f"//id:{SECRET}@"), code=2)["error"]
        for to in "s3://", f"s3://id:{SECRET}@bucket", "s3://bucket/../other":
            assert "must look like" in site.back_up(to=to, code=2)["error"]
        del site.env["AWS_ACCESS_KEY_ID"]
        assert "no credentials" in site.back_up(code=2)["error"] and not seen


def back_up_until_killed(site, method, count):
    """Kills it at that request. Returns whether it came so far."""
    requests, started = itertools.count(), []

    def before(request):
        if request.command == method and next(requests) == count:
            until(lambda: started)[0].kill()
            return error(500, "InternalError")
        return None

    with site.s3.intercepted(before):
        started.append(subprocess.Popen([site.server.binary, "backup", site.store, TO, *KEEP_TWO], env=site.env, stdout=subprocess.DEVNULL))
        assert started[0].wait() in (0, -signal.SIGKILL)
    return started[0].returncode != 0


@test()
def the_last_complete_backup_restores_after_a_kill_in_backup_or_retention(context):
    rand = random.Random(int(os.environ.get("CHECK_SEED", 1)))
    with new_site(context) as site:
        site.put("first")
        site.back_up()
        states, killed = {site.back_up()["time"]: dict(site.values)}, set()
        for turn, (method, most) in enumerate([("PUT", 8), ("DELETE", 5), ("GET", 24)] * 4):
            site.put(*rand.choices("abc", k=4), size=rand.randrange(300_000))
            if back_up_until_killed(site, method, rand.randrange(most) if turn > 2 else 0):
                killed.add(method)
            newest = site.run("backup", "--verify", site.folder, "--json")["backups"][-1]["time"]
            assert site.restored(to=site.folder) == states.setdefault(newest, dict(site.values)), turn
        assert len(killed) == 3, killed


def schedule_until_killed(site, kind, count):
    """Kills the server at that request of that kind."""
    requests, phase, killed = itertools.count(), "backup", []

    def before(request):
        nonlocal phase
        if request.command == "PUT":  # retention begins by writing INDEX
            phase = "retention" if request.path.endswith("INDEX") else "backup"
        if (phase, request.command) == kind[:2] and kind[2] in request.path and next(requests) == count:
            site.server.kill()
            killed.append(request.path)
            return error(500, "InternalError")
        return None

    with site.s3.intercepted(before):
        with open(f"{site.server.dir}/server.conf", "a") as file:
            file.write(f'backup {{ to: "{TO}", endpoint: "{site.s3.url}", access_key: id, secret_key: x, every: "1s", keep: "1s" }}')
        site.server.signal(signal.SIGHUP)
        until(lambda: killed, f"request {count} of {kind}")


@test()
def the_last_complete_backup_restores_after_the_server_is_killed_in_backup_or_retention(context):
    rand = random.Random(int(os.environ.get("CHECK_SEED", 1)))
    kinds = [("backup", "PUT", "chunks"), ("backup", "PUT", "manifests"), ("retention", "PUT", "INDEX")]
    kinds += [("retention", "DELETE", "manifests"), ("retention", "DELETE", "chunks")]
    with new_site(context) as site:
        site.put("first")
        for turn, kind in enumerate(rand.sample(kinds, len(kinds))):
            site.put(*"abcde", size=250_000)  # at least two chunks that will expire
            states = {site.back_up()["time"]: dict(site.values)}
            site.put(turn, *"abcde"), site.recycle()
            schedule_until_killed(site, kind, rand.randrange(2))
            newest = site.run("backup", "--verify", site.folder, "--json")["backups"][-1]["time"]
            assert kind[0] == "backup" or newest not in states
            assert site.restored(to=site.folder) == states.get(newest, site.values), kind
            site.server.start()


@test()
def a_repair_says_which_backups_it_does_not_cover(context):
    with new_site(context) as site:
        site.put("a")
        site.back_up()
        site.lose_store()
        site.run("restore", TO, site.store)
        flip(site.files("log-*")[0], 100)
        assert "1 of 2 backups are not repaired" in site.back_up("--repair", code=1)["error"]
        site.run("backup", "--remove-history", site.backups()[0]["history"], TO)
        site.back_up("--repair")
        site.run("backup", "--verify", TO)


@test()
def a_backup_resumes_and_repeats_a_failed_request(context):
    with new_site(context) as site:
        site.put(*range(20), size=250_000)
        site.server.stop()
        assert back_up_until_killed(site, "PUT", 4)
        failures = [error(503, "SlowDown")]
        with site.s3.intercepted(lambda request: request.command == "PUT" and failures and failures.pop()):
            report = site.back_up()
        assert not failures and report["bytes_written"] < report["bytes"] - 2_000_000, report
        assert site.restored() == site.values


@test()
def a_slow_backup_finishes_although_the_store_recycles_its_segments(context):
    with new_site(context) as site:
        site.put(*"abcdefgh", size=250_000)
        second = []

        def before(request):
            if request.command == "PUT" and not second:
                second.append(site.back_up(code=2)["error"])
                site.put(*"abcdefgh")
                site.recycle()

        with site.s3.intercepted(before):
            site.back_up()
        assert "another backup" in second[0] and site.restored() == site.values


@test()
def a_repository_stays_bounded_and_keeps_files_of_others(context):
    with new_site(context) as site:
        written = 0
        for turn in range(8):
            site.put(*["object"] * 10, size=300_000)
            written += site.back_up(*KEEP_TWO, to=site.folder)["bytes_written"]
            if turn == 0:
                others = {path.with_name("notes.tmp") for path in site.files()}
                unfinished = Path(f"{site.files('log-*')[0]}.123.tmp")
                for path in *others, unfinished:
                    path.touch()
                site.recycle()
        first, last = site.backups()
        assert sum(path.stat().st_size for path in site.files()) < first["bytes"] + last["bytes"] + 10_000
        assert sum(path.stat().st_size for path in site.files()) < written and not site.files("log-1.log_*")
        assert others <= set(site.files()) and not unfinished.exists()
        assert site.restored(to=site.folder) == site.values


@test()
def a_missing_or_corrupt_file_of_a_repository_is_named(context):
    with new_site(context) as site:
        site.put(*range(5), size=250_000)
        site.server.stop()
        site.back_up()
        for path in site.files():
            data = path.read_bytes()
            flip(path, len(data) // 2)
            assert f"{path} is corrupt" in site.run("backup", "--verify", site.folder, code=1)
            path.unlink()
            assert f"{path} is missing" in site.run("backup", "--verify", site.folder, code=1)
            path.write_bytes(data)
        lost, corrupt = site.files("log-*")[:2]
        lost.unlink(), flip(corrupt, 5000)
        said = site.run("restore", TO, site.store.with_name("new"), code=1)
        assert f"{lost.name} is missing" in said and f"{corrupt.name} is corrupt" in said, said
        site.back_up()
        assert lost.exists()
        site.back_up("--repair")
        site.run("backup", "--verify", TO)

        files, newest = site.files(), site.files("*_ok")[-1]
        flip(newest, 30)
        assert f"{newest.name} is corrupt" in site.run("restore", TO, site.store.with_name("other"), code=2)
        assert newest.name in site.back_up(*KEEP_TWO, code=1)["error"]
        with site.s3.intercepted(lambda request: "chunks" in request.path and (200, b"<html/>")):
            assert "listing" in site.back_up(*KEEP_TWO, code=2)["error"]
        assert set(files) < set(site.files()) and site.restored() == site.values
        newest = site.back_up(*KEEP_TWO) and site.files("*_ok")[-1]
        newest.unlink()
        assert site.restored(code=1, says=f"{newest.name} is missing") == site.values


@test()
def a_plain_backup_is_listed_and_verified(context):
    with new_site(context) as site:
        site.put("a")
        plain = site.store.with_name("plain")
        assert site.back_up(to=plain)["time"] in site.run("backup", "--list", plain)
        site.run("backup", "--verify", plain)
        assert "plain backup" in site.back_up(*KEEP_TWO, to=plain, code=2)["error"]
        for name, text, code in ("log/1.log", "damaged: segment 1 ", 1), ("BACKUP", "BACKUP is missing", 2):
            (plain / name).unlink()
            said = site.run("backup", "--verify", plain, code=code)
            assert text in said, said


@test()
def a_server_that_restarts_empty_neither_removes_nor_hides_its_backups(context):
    with new_site(context) as site:
        site.put("precious")
        values, time = site.values, site.back_up()["time"]
        site.lose_store(), site.server.start()
        for _ in range(3):
            assert "began without" in site.back_up(*KEEP_TWO, code=1)["error"]
        assert [one["state"] for one in site.backups()] == ["ok", "empty", "empty"]
        assert site.restored(says="2 later backups are not used") == values
        site.put("made-at-a-start")
        for _ in range(3):
            assert f"its backups up to {time}" in site.back_up(*KEEP_TWO, code=1)["error"]
        first, _, last = site.backups()
        assert first["time"] == time and site.restored("--at", last["time"]) == site.values
        site.back_up(to=TO + "-new")
        site.lose_store()
        _, earlier, later = site.run("restore", TO, site.store, code=2).split("--history ")
        assert earlier.startswith(first["history"]) and "new stores" not in earlier
        assert later.startswith(last["history"]) and "it began with new stores" in later
        site.run("restore", TO, site.store, "--at", time)
        site.server.start()
        site.back_up()
        assert len({one["series"] for one in site.backups()}) == 3 and site.restored() == values
        assert site.back_up(*KEEP_TWO)["backups_removed"] == 0
        for ended in first, last:
            site.run("backup", "--remove-history", ended["history"], TO)
        assert len({path.parent for path in site.files("SUPER*")}) == 1


@test()
def a_damaged_store_displaces_no_good_backup(context):
    with new_site(context) as site:
        site.put(*range(9), size=250_000)
        site.server.stop()
        time = site.back_up()["time"]
        site.segments()[1].unlink()
        for _ in range(3):
            assert "the store is damaged" in site.back_up(*KEEP_TWO, code=1)["error"]
        assert [one["state"] for one in site.backups()] == ["ok", "damaged", "damaged"]
        assert f"--at {time}" in site.run("restore", TO, site.store.with_name("new"), code=1)
        assert site.restored("--at", time) == site.values


@test()
def a_scheduled_backup_notices_a_lost_segment_of_an_encrypted_store(context):
    with new_site(context, SMALL + "key: hush\nclean: false\n") as site:
        site.put(*range(9), size=250_000)
        for _ in range(3):  # the log's floor passes the first segment
            site.put("a"), site.server.stop(), site.server.start()
        site.segments()[0].unlink()
        with open(f"{site.server.dir}/server.conf", "a") as file:
            file.write(f'backup {{ to: "{TO}", endpoint: "{site.s3.url}", access_key: id, secret_key: x, every: "1s" }}')
        site.server.signal(signal.SIGHUP)
        assert until(lambda: site.files("manifests/*"), "a backup")[0].name.endswith("_damaged")


@test()
def a_time_that_no_backup_has_gives_the_backup_before_it(context):
    with new_site(context) as site:
        early = now()
        site.put("a")
        values, backed_up = dict(site.values), site.back_up()["time"]
        site.put("b")
        time = now()
        site.recycle()
        site.back_up()
        assert site.restored("--at", time, code=1, says=f"is restored to {backed_up}") == values
        assert backed_up in site.run("restore", TO, site.store.with_name("new"), "--at", early, code=2)


@test()
def a_backup_fails_if_another_writer_changes_its_target(context):
    with new_site(context) as site:
        site.put("a")
        site.back_up()
        manifest = site.files("*_ok")[0]
        chunk = site.files("SERVER*")[0]
        clones = manifest.with_name(manifest.name.replace("_1_", "_2_"))
        site.put("b")
        with site.s3.intercepted(lambda request: request.command == "PUT" and chunk.unlink(missing_ok=True)):
            assert "has lost a chunk" in site.back_up(code=2)["error"]
        with site.s3.intercepted(lambda request: request.command == "PUT" and "manifests" in request.path and clones.touch()):
            assert "another server" in site.back_up(code=2)["error"]
        assert site.files("*_ok") == [manifest, clones]


@test()
def a_restored_or_empty_server_expires_only_its_own_backups(context):
    with new_site(context) as site, Server(context.binary, "server_name: n1\n") as empty:
        site.put("a")
        times = {site.back_up()["time"] for _ in range(4)}
        copy = site.store.with_name("copy")
        site.run("restore", TO, copy)
        (copy / "HISTORY").write_text("2" + (copy / "HISTORY").read_text()[1:])  # corrupt, and far ahead
        for _ in range(3):
            site.run("backup", copy, TO, *KEEP_TWO)
            site.run("backup", f"{empty.dir}/store", TO, *KEEP_TWO, code=1)
            (copy / "HISTORY").unlink(missing_ok=True)  # the target still knows
        assert times < {one["time"] for one in site.backups()} and len(site.backups()) == 8
        site.put("b")
        assert site.back_up(*KEEP_TWO)["backups_removed"] == 3
        assert "--history" in site.run("restore", "--plan", TO, code=2)
        assert site.restored("--history", site.backups()[0]["history"]) == site.values
        assert site.run("backup", "--verify", TO).count("\nn1 ") == 3
        for wrong, said in ("1", "hexadecimal"), ("f" * 16, "has no"):
            assert said in site.run("restore", TO, copy.with_name("new"), "--history", wrong, code=2)
            assert said in site.run("backup", TO, "--remove-history", wrong, code=2)
