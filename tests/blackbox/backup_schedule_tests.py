"""The backup block: its errors, the schedule, and targets that misbehave."""

import datetime
import json
import os
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from lib.blackbox.checks import find_in, flip
from lib.blackbox.repositories import NEVER, SYSTEM, back_up, metrics, reload, serve, status, write
from lib.server import HANG_S, Server, free_port, until
from lib.wire import Wire
from run import Skip, test

SECRET = "very-secret"


def s3(port):
    login = f'access_key: id, secret_key: "{SECRET}"'
    return f'to: "s3://offsite/hw", endpoint: "http://127.0.0.1:{port}", {login}'


def until_status(server, member, other_than=None):
    until(lambda: status(server).get(member) != other_than, server.log_text)
    return status(server).get(member)


def seconds(text):
    return datetime.datetime.fromisoformat(text).timestamp()


@test()
def a_wrong_backup_block_is_refused_with_line_and_cause(context):
    local = 'endpoint: "http://127.0.0.1:1"'
    cases = {
        "every: 1h": '"to" is missing',
        'to: "/b", keep: 14': '"keep" must be a time with a unit',
        'to: "/b", keep: "6M"': '"keep" must be',
        'to: "/b", every: "-1h"': '"every" must be',
        'to: "/b", every: "0s"': '"every" must be',
        'to: "/b", every: "99999999999999999999d"': '"every" must be',
        'to: "/b", evry: 1h': 'unknown field "evry"',
        'to: "me@127.0.0.1:/b"': "must be a folder or",
        f'to: "bucket/hw", {local}': "is a local folder",
        f'to: "s3://id:{SECRET}@b", {local}': "no valid bucket name",
        f'to: "s3://b", endpoint: "http://id:{SECRET}@127.0.0.1:1"': "without a login",
        f'to: "s3://b", {local}, secret_key: "{SECRET}"': "must be set together",
        f'{s3(1)}, credentials_file: "/c"': "set either",
    }
    with tempfile.TemporaryDirectory() as folder:
        conf = Path(folder, "a.conf")
        for block, cause in cases.items():
            conf.write_text(f"jetstream {{}}\nbackup {{ {block} }}\n")
            words = [context.binary, "-t", "-c", conf]
            done = subprocess.run(words, capture_output=True, text=True)
            assert done.returncode == 1 and "a.conf:2:" in done.stderr, done
            assert cause in done.stderr and SECRET not in done.stderr, done


@test()
def backups_follow_the_schedule_and_a_reload(context):
    with (
        tempfile.TemporaryDirectory() as folder,
        serve(context, f'to: "{folder}", every: off') as server,
    ):
        write(server)
        assert not status(server)["scheduled"] and not os.listdir(folder)
        for text, every in ("15m", 900), ('"1d12h"', 129600), ('"1.5 hours"', 5400), ("1s", 1):
            reload(server, f'to: "{folder}", every: {text}')
            assert metrics(server)["interval_seconds"] == every
        times = [until_status(server, "last_success")]
        for _ in range(2):
            times.append(until_status(server, "last_success", other_than=times[-1]))
        assert len({int(seconds(one)) for one in times}) == 3, times
        assert f"n1: backed up to {folder}/n1" in back_up(server)
        reload(server, f'to: "{folder}/other", every: off')
        assert "last_success" not in status(server)


@test()
def the_result_of_a_backup_outlasts_a_restart_and_a_failed_one_is_retried(context):
    with tempfile.TemporaryDirectory() as folder:
        obstacle = Path(folder, "b")
        obstacle.touch()
        with serve(context, f'to: "{obstacle}", {NEVER}') as server:
            assert "backup { to }: " in back_up(server, code=2)
            server.kill()
            server.start()
            assert str(obstacle) in status(server)["last_error"] and metrics(server)["failed"] == 1
            assert "the last backup failed" in server.get("/healthz")["warning"]
            back_up(server, code=2)
            obstacle.unlink()
            success = until_status(server, "last_success")
            server.kill()
            server.start()
            assert server.get("/clusterz")["backup"]["last_success"] == success
            assert metrics(server)["last_success_timestamp_seconds"] == int(seconds(success))
            assert server.get("/healthz") == {"status": "ok"}


@test()
def an_overdue_backup_is_reported_and_tried_soon_after_a_start(context):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(HANG_S)
        port = silent.getsockname()[1]
        with serve(context, f"{s3(port)}, every: off") as server:
            server.stop()
            saved = {"target": "s3://offsite/hw/n1", "endpoint": f"http://127.0.0.1:{port}"}
            saved |= {"since": 1, "last_success": time.time_ns() - 3 * 86400 * 10**9}
            Path(server.dir, "store/jetstream/LAST_BACKUP").write_text(json.dumps(saved))
            server.conf = server.conf.replace("every: off", "every: 1d")
            server.start()
            assert status(server)["overdue"] and metrics(server)["overdue"] == 1
            assert "backup is overdue" in server.get("/healthz")["warning"]
            with silent.accept()[0]:
                assert server.stop() == 0
            assert "backup failed" not in server.log_text()


@test()
def a_silent_unreachable_or_full_s3_target_stalls_nothing(context):
    keys = f'keys: [{{ id: id, secret: "{SECRET}", user: u }}]'
    login = "authorization { users: [{ user: u, password: u }] }\nno_auth_user: u\n"
    port = free_port()
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        Server(context.binary, f'{login}s3 {{ listen: "127.0.0.1:{port}", {keys} }}') as offsite,
        Wire(offsite.port) as wire,
        serve(context, f"{s3(silent.getsockname()[1])}, every: 1s") as server,
    ):
        silent.settimeout(HANG_S)
        with silent.accept()[0]:
            write(server, 3, 100_000)
            assert status(server)["running"]
            reload(server, f"{s3(free_port())}, every: off")
            assert "NOT backed up" in back_up(server, code=2)
        bucket = {"name": "OBJ_offsite", "subjects": ["$O.offsite.C.>", "$O.offsite.M.>"]}
        bucket |= {"allow_rollup_hdrs": True, "discard": "new"}
        assert "error" not in wire.api("STREAM.CREATE.OBJ_offsite", bucket | {"max_bytes": 50_000})
        reload(server, f"{s3(port)}, every: off")
        shown = back_up(server, code=2) + json.dumps([server.get("/varz"), server.get("/jsz")])
        write(server)
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_offsite", bucket)
        assert "backed up to s3://offsite/hw/n1" in back_up(server)
        assert SECRET not in shown + server.log_text()

        words = ["restore", "-c", f"{server.dir}/server.conf", "--stream", "S", "--to", offsite.url]
        subprocess.run([context.binary, *words], check=True, capture_output=True)
        assert wire.api("STREAM.INFO.S")["state"]["messages"] == 4


@test()
def a_backup_that_hangs_in_the_file_system_stalls_no_reload_or_shutdown(context):
    with tempfile.TemporaryDirectory() as folder:
        os.mkfifo(f"{folder}/login")  # a read blocks, as on a dead mount
        block = 'to: "s3://offsite", endpoint: "http://127.0.0.1:1", every: 1s'
        with serve(context, f'{block}, credentials_file: "{folder}/login"') as server:
            until(lambda: status(server)["running"])
            write(server)
            reload(server, f'to: "{folder}/b", every: off')
            back_up(server)
            assert server.stop() == 0
            assert "without waiting for a backup" in server.log_text()


class MountedServer(Server):
    """It alone sees a small disk at store/, and a read-only one at ro/."""

    def launch(self, words, expected=(), env=None):
        script = """mkdir "$0/store" "$0/ro" && mount -t tmpfs -o size=64m none "$0/store" &&
            mount -t tmpfs -o ro none "$0/ro" && exec "$@" """
        super().launch(["unshare", "--mount", "sh", "-c", script, self.dir, *words], expected, env)


@test()
def a_backup_leaves_room_on_the_disk_of_the_store_and_explains_a_read_only_folder(context):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        raise Skip("may not mount")
    server = MountedServer(context.binary, jetstream="segment_bytes: 1MB")
    server.conf = f'{SYSTEM}backup {{ to: "{server.dir}/ro/b", every: off }}'
    with server:
        said = back_up(server, code=2)
        assert "backup { to }" in said and said.count("ReadWritePaths=") == 1, said
        write(server, 320, 100_000)
        reload(server, f'to: "{server.dir}/store/b", every: off')
        assert "is left for the store" in back_up(server, code=2)
        write(server, 10, 100_000)


@test()
def a_backup_follows_a_key_change(context):
    with tempfile.TemporaryDirectory() as folder, serve(context, block := f'to: "{folder}", {NEVER}', jetstream="key: old\n") as server:
        write(server), back_up(server)
        count, conf = server.log_text().count("backup finished"), Path(server.dir, "server.conf")
        for before, after in ("key: old", "key: new, prev_key: old"), (", prev_key: old", ""):
            conf.write_text(conf.read_text().replace(before, after))
            reload(server, block)
        until(lambda: server.log_text().count("backup finished") > count, server.log_text)
        subprocess.run([server.binary, "backup", "--verify", "-c", conf], check=True, capture_output=True)


@test()
def a_key_change_without_a_schedule_warns_until_a_backup(context):
    with tempfile.TemporaryDirectory() as folder, serve(context, f'to: "{folder}", every: off', jetstream="key: old\n") as server:
        write(server), back_up(server)
        for keys in "key: new, prev_key: old\n", "key: new\n":
            server.stop()
            server.jetstream = keys
            server.start()
            assert "previous store key" in until_status(server, "last_error")
        back_up(server)
        assert "last_error" not in status(server)


def check_backups_recover(context, later_messages):
    with tempfile.TemporaryDirectory() as folder, serve(context, f'to: "{folder}", every: off') as server:
        write(server, 20, 20_000)
        with Wire(server.port) as wire:
            lost = json.loads(wire.request("S", b"<lost>" + bytes(1000)).data)["seq"]
        write(server, later_messages, 20_000)
        log = f"{server.dir}/store/jetstream/log/1.log"
        flip(log, find_in(log, b"<lost>") + 500)
        back_up(server, 1)
        until(lambda: "corrupt log segments are still needed" in server.log_text(), server.log_text)
        back_up(server, 1)
        with Wire(server.port) as wire, Wire(server.port, {"user": "sys", "pass": "sys"}) as system:
            assert wire.api("STREAM.INFO.S")["state"]["lost"]["msgs"] == [lost]
            assert wire.api("STREAM.MSG.DELETE.S", {"seq": lost, "no_erase": True})["success"]
            system.request("$SYS.REQ.SERVER.PING.SCRUB")
        until(lambda: not os.path.exists(log), server.log_text)
        back_up(server)
        drill = subprocess.run([context.binary, "backup", "--drill", folder], capture_output=True, text=True)
        assert drill.returncode == 0, drill
        server.kill()
        with Wire(server.start().port) as wire:
            readable = [seq for seq in range(1, lost + later_messages + 1) if "message" in wire.api("STREAM.MSG.GET.S", {"seq": seq})]
            assert len(readable) == 20 + later_messages


@test()
def backups_are_whole_again_when_a_corrupt_message_is_deleted(context):
    check_backups_recover(context, 300)


@test()
def backups_are_whole_again_after_damage_in_the_newest_segment(context):
    check_backups_recover(context, 10)


@test()
def a_corrupt_segment_is_not_kept_for_the_next_backup(context):
    with tempfile.TemporaryDirectory() as folder, serve(context, f'to: "{folder}", {NEVER}') as server:
        write(server), back_up(server)
        with Wire(server.port) as wire, Wire(server.port, {"user": "sys", "pass": "sys"}) as system:
            seq = json.loads(wire.request("S", b"<lost>" + bytes(1000)).data)["seq"]
            assert wire.api("STREAM.MSG.DELETE.S", {"seq": seq, "no_erase": True})["success"]
            write(server, 20, 20_000)
            log = f"{server.dir}/store/jetstream/log/1.log"
            flip(log, find_in(log, b"<lost>") + 500)
            system.request("$SYS.REQ.SERVER.PING.SCRUB")
        until(lambda: not os.path.exists(log), server.log_text)
        assert "a segment is corrupt" in server.log_text()
        back_up(server)
        subprocess.run([context.binary, "backup", "--drill", folder], capture_output=True, check=True)


@test()
def a_restored_store_soon_survives_a_corrupt_checkpoint(context):
    small = "segment_bytes: 256KB, checkpoint_bytes: 64KB\n"
    with tempfile.TemporaryDirectory() as folder, serve(context, f'to: "{folder}", every: off', jetstream=small) as server:
        store = Path(server.dir, "store/jetstream")
        write(server, 30, 20_000)
        with Wire(server.port) as wire:
            assert wire.api("STREAM.PURGE.S")["success"]
            until(lambda: write(server, 5, 20_000) or not (store / "log/1.log").exists(), "the log's beginning is recycled")
            count = wire.api("STREAM.INFO.S")["state"]["messages"]
        back_up(server)
        server.stop()
        store.rename(store.with_name("old"))
        subprocess.run([context.binary, "restore", "-c", f"{server.dir}/server.conf"], capture_output=True, check=True)

        def checkpoints():
            return sorted(store.glob("checkpoint.*[0-9]"), key=lambda path: int(path.suffix[1:]))

        for older in checkpoints()[:-1]:  # as when the newer one is after the time of --at
            older.unlink()
        server.jetstream = True
        server.start()
        until(lambda: len(checkpoints()) == 2, checkpoints)
        server.kill()
        checkpoints()[-1].write_bytes(bytes(4096))
        with Wire(server.start().port) as wire:
            assert wire.api("STREAM.INFO.S")["state"]["messages"] == count
