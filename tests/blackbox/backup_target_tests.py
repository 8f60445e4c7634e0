"""A backup is only "ok" if it can be restored, whatever its target does and whichever key it has."""

import base64
import hashlib
import json
import os
import shutil
import subprocess
import threading
from pathlib import Path

from lib import fake_s3
from lib.blackbox.repositories import KEEP_TWO, SMALL, TO, back_up, metrics, new_site, now, serve, write
from lib.fake_s3 import error
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import Skip, test


def is_log_chunk(request, method="GET"):
    return request.command == method and "/log-" in request.path


@test()
def a_restore_without_any_one_chunk_of_the_log_brings_the_rest(context):
    with new_site(context, "segment_bytes: 10M\n") as site:
        site.put("first"), site.back_up()
        site.put(*range(30), size=500_000)
        site.put("last")
        time = now()
        site.put("later"), site.back_up()
        chunks, counts = site.files("log-*"), []
        for at, chunk in enumerate(chunks):
            folder = site.store.with_name(f"new{at}")
            chunk.rename(aside := site.store.with_name("aside"))
            said = site.run("restore", TO, folder / "store", *(["--at", time] if at % 2 else []), code=1)
            assert f"{chunk.name} is missing" in said and "is restored to" not in said, said
            aside.rename(chunk)
            with Server(context.binary, directory=folder) as server, Wire(server.port) as wire:
                counts.append(wire.api("STREAM.INFO.S").get("state", {}).get("messages"))
        assert len(chunks) > 4 and min(counts[1:]) >= 20, counts  # the first has the stream's creation


@test()
def a_restore_outlasts_errors_and_continues_after_a_failure(context):
    with new_site(context) as site:
        site.put(*range(12), size=250_000)
        site.server.stop(), site.back_up()
        answers, fetched = [(200, b"wrong"), *[error(503, "SlowDown")] * 5, None, None], []

        def before(request):
            if is_log_chunk(request):
                return answers.pop(0) if answers else error(403, "AccessDenied")
            return None

        site.server.kill(), shutil.rmtree(site.store)
        with site.s3.intercepted(before):
            said = site.run("restore", TO, site.store, code=2)
        assert all(text in said for text in ("waiting for the target", "n1: fetched", "again to continue")), said
        assert "corrupt" not in said and "did not finish" in site.run("check-store", site.store, code=2)
        assert "did not finish" in site.run("-js", "-sd", site.store, "-a", "127.0.0.1", "-p", "-1", code=1)
        (site.store / "download/log/999.log").write_text("of another backup")
        with site.s3.intercepted(lambda request: is_log_chunk(request) and fetched.append(request.path)):
            site.run("restore", TO, site.store)
        assert len(fetched) == len(site.files("log-*")) - 2 and not (site.store / "log/999.log").exists()
        site.back_up()
        assert site.restored() == site.values


@test()
def backups_that_vanish_are_reported_until_the_loss_is_accepted(context):
    with new_site(context) as site, serve(context, f'to: "{site.folder}", every: off') as server:
        write(server)
        for lose in lambda: site.files("*_ok")[0].unlink(), lambda: shutil.rmtree(site.folder):
            back_up(server), back_up(server)
            server.stop(), lose(), server.start()
            for _ in range(2):
                assert "have vanished" in back_up(server, code=1)
            assert "is missing" in site.run("backup", "--list", TO, code=1)
            assert metrics(server)["failed"] and "warning" in server.get("/healthz")
            (warning,) = site.run("status", "--server", server.url.replace("//", "//sys:sys@"), "--json", code=1)["warnings"]
            assert "--accept-loss" in warning["text"]
            assert site.run("backup", "--accept-loss", TO, "--json")["backups_lost"] == 1
        back_up(server), site.run("backup", "--verify", TO)


@test()
def archived_chunks_are_reported_and_sent_again(context):
    with new_site(context) as site:
        site.put(*range(5), size=250_000)
        site.back_up()
        site.s3.archived.update(site.files("log-*"))
        assert "archive storage class" in site.run("backup", "--list", TO, code=1)
        assert "has archived it" in site.run("restore", TO, site.store.with_name("new"), code=2)
        assert "archive storage class" in site.back_up(code=1)["error"]
        assert site.restored() == site.values
        site.s3.archived.update(site.files())
        assert "archive storage class" in site.back_up(code=1)["error"]
        assert site.restored() == site.values


@test()
def a_put_has_its_md5_and_counts_only_if_it_is_stored(context):
    with new_site(context) as site:
        site.put(*range(3), size=500_000)
        puts = []
        with site.s3.intercepted(lambda request: request.command == "PUT" and puts.append((request.headers, request.body))):
            site.back_up()
        assert all(base64.b64decode(head["Content-MD5"]) == hashlib.md5(body).digest() and "Expect" not in head for head, body in puts)
        for answers, code in ([error(200, "InternalError")], 0), ([(200, b"")], 2):
            with site.s3.intercepted(lambda request, left=answers: request.command == "PUT" and "manifests" in request.path and left and left.pop()):
                site.back_up(code=code)
            assert not answers and len(site.backups()) == 2


@test()
def a_backup_beside_many_chunks_lists_them_once(context):
    fake_s3.PAGE = 10_000
    with new_site(context) as site:
        site.put("a"), site.back_up()
        folder, paths = site.files("log-*")[0].parent, []
        for at in range(1100):
            (folder / f"other{at}").touch()
        with site.s3.intercepted(lambda request: paths.append(request.path)):
            site.back_up()
        assert sum(path.endswith(f"{folder.name}%2F") for path in paths) == 1, paths
        assert sum(path.endswith("manifests%2F") for path in paths) == 1, paths


@test()
def a_backup_leaves_what_another_history_has_written_meanwhile(context):
    with new_site(context) as site:
        site.put("a"), site.back_up(), site.back_up()
        site.run("restore", TO, copy := site.store.with_name("copy"))
        site.put("b")
        waiting = [copy]

        def meanwhile(request):
            if is_log_chunk(request, "PUT") and waiting:
                site.run("backup", waiting.pop(), TO)

        with site.s3.intercepted(meanwhile):
            assert site.back_up(*KEEP_TWO)["backups_removed"] and not waiting
        site.run("backup", "--verify", TO)


@test()
def an_address_that_cannot_work_fails_init_and_the_strict_test(context):
    with new_site(context) as site:
        conf = site.store.with_name("a.conf")
        for to, endpoint in ("s3://b//x", site.s3.url), (TO, f"{site.s3.url}/bucket"):
            conf.write_text(f'jetstream {{}}\nbackup {{ to: "{to}", endpoint: "{endpoint}" }}')
            assert "must look like" in site.run("-t", "--strict", "-c", conf, code=1)
            words = "--hosts", "127.0.0.1", "--out", conf.with_name("out"), "--backup-to", to, "--backup-endpoint", endpoint
            assert "must look like" in site.run("init", *words, code=2)


@test()
def the_present_key_opens_the_backups_from_before_a_key_change(context):
    with new_site(context, SMALL + "key: old\n") as site:
        site.put("a")
        site.env["HOLDWATER_KEY"] = "old"
        values, time = dict(site.values), site.back_up()["time"]
        site.server.stop()
        site.server.jetstream = SMALL + "key: new\nprev_key: old\n"
        site.server.conf += f'backup {{ to: "{site.folder}", every: off }}'
        site.server.start(), site.put("b")
        site.server.jetstream = SMALL + "key: new\n"
        site.env["HOLDWATER_KEY"] = "new"
        assert site.run("backup", "--verify", TO, "--json", code=1)["backups"][0]["state"] == "locked"
        assert "not the backup's" in site.run("restore", TO, site.store.with_name("new"), code=2)
        conf = "-c", Path(site.server.dir, "server.conf")
        site.run("backup", "--verify", *conf)
        site.run("restore", *conf, site.store.with_name("new")), site.run("check-store", site.store.with_name("new"))
        site.back_up()
        site.run("backup", "--verify", TO)
        assert site.restored("--at", time) == values


@test()
def an_unchecked_backup_displaces_no_checked_one(context):
    with new_site(context, SMALL + "key: hush\n") as site:
        site.put("a"), site.server.stop()
        checked = subprocess.check_output([context.binary, "backup", site.store, TO, "--json"], env=site.env | {"HOLDWATER_KEY": "hush"})
        assert "unchecked" not in json.loads(checked)
        for _ in range(3):
            assert site.back_up(*KEEP_TWO)["unchecked"]
        assert [one["state"] for one in site.backups()] == ["ok", "unchecked", "unchecked"]
        assert "no key was given" in site.run("backup", "--verify", TO)


@test()
def a_backup_leaves_out_the_padding_of_encrypted_blocks(context):
    with new_site(context, SMALL + "key: hush\n") as site:
        site.put("a"), site.back_up()
        site.put(*["a"] * 200)
        assert site.back_up()["bytes_written"] < 200 * 330
        chunk = max(site.files("log-*"), key=os.path.getsize)
        chunk.write_bytes(chunk.read_bytes()[::-1])
        assert f"{chunk.name} is corrupt" in site.run("backup", "--verify", TO, code=1)
        site.back_up("--repair")
        assert site.restored() == site.values


@test()
def large_chunks_travel_together_and_the_failure_of_one_counts(context):
    with new_site(context, "segment_bytes: 32M\n") as site:
        site.put(*range(40), size=500_000)
        site.server.stop()
        meeting = threading.Barrier(2, timeout=HANG_S)
        with site.s3.intercepted(lambda request: "_4194304_" in request.path and error(403, "AccessDenied")):
            assert "AccessDenied" in site.back_up(to=TO + "-other", code=2)["error"]
        largest = max(site.s3.root.rglob("log-*_8388608_*")).name.split("_")[0]

        def meet(request):
            if any(f"{largest}_{at << 22}_" in request.path for at in (0, 1)):
                meeting.wait()

        with site.s3.intercepted(meet):
            site.back_up()
            assert site.restored() == site.values and not meeting.broken


@test()
def a_copy_of_a_store_expires_no_backup_of_its_running_original(context):
    with new_site(context) as site:
        site.put("a"), site.server.stop(), site.back_up()
        copy = shutil.copytree(site.store, site.store.with_name("copy"))
        site.run("backup", copy, TO)
        originals = {site.back_up()["time"] for _ in range(2)}
        site.run("backup", copy, TO, "--keep", "1ns")
        assert originals <= {backup["time"] for backup in site.backups()}
        site.run("backup", "--verify", TO)


@test()
def a_restore_needs_no_more_room_than_its_store(context):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        raise Skip("may not mount")
    with new_site(context) as site:
        site.put(*range(32), size=250_000), site.back_up()
        site.put("early")
        early = now()
        old = site.segments()
        until(lambda: site.put(*range(32), size=250_000) or not any(path.exists() for path in old), "recycling")
        site.server.stop()
        site.server.jetstream = "clean: false\n"
        site.server.start(), site.put("large", size=900_000)
        late = now()
        site.put("last")
        size = site.back_up()["bytes"] + 400_000
        (volume := site.store.with_name("volume")).mkdir()
        script = f'mount -t tmpfs -o size={size} none "$0" && exec "$@"'
        words = ["unshare", "--mount", "sh", "-c", script, volume, context.binary, "restore", TO, volume / "store", "--at"]
        done = subprocess.run([*words, late], env=site.env, capture_output=True, text=True)
        assert done.returncode == 0, done
        done = subprocess.run([*words, early], env=site.env, capture_output=True, text=True)
        assert done.returncode == 2 and "room for both" in done.stderr, done
