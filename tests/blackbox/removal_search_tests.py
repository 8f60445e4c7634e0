"""`restore --stream` finds the point before a mistake in the log of the backups."""

import base64
import contextlib
import json
import re
import shlex
import subprocess
import tempfile
from datetime import UTC, datetime, timedelta

from lib.blackbox.backups import cli, pull
from lib.blackbox.repositories import NEVER, SECRET, SMALL, TO, Site, back_up, flip, new_site, serve
from lib.fake_s3 import FakeS3
from lib.server import Server, until
from lib.wire import Wire
from run import test

DELETE = {"KV-Operation": "DEL"}
ZONE = "Asia/Kolkata"  # it has no hour that occurs twice


@contextlib.contextmanager
def site_with_bucket(context, **config):
    with new_site(context) as site, Wire(site.server.port) as wire:
        create(wire, **config)
        yield site, wire


@contextlib.contextmanager
def encrypted_site_that_keeps_its_log(context):
    with tempfile.TemporaryDirectory() as folder, FakeS3(f"{folder}/s3") as s3:
        block = f'to: "{TO}", endpoint: "{s3.url}", access_key: id, secret_key: "{SECRET}", {NEVER}'
        with serve(context, block, jetstream=SMALL + "key: secret\n") as server, Wire(server.port) as wire:
            site = Site(server, s3)
            site.env["HOLDWATER_KEY"] = "secret"
            create(wire)
            yield site, wire


def create(wire, **config):
    config = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1, "allow_msg_ttl": True} | config
    assert "error" not in wire.api("STREAM.CREATE.KV_b", config)


def put(wire, keys, value="v", headers=None):
    for key in keys:
        assert "error" not in json.loads(wire.request(f"$KV.b.{key}", value, headers).data)


def values(wire, stream="KV_b"):
    entries = wire.api(f"HW.KEYS.{stream}", {"values": True})["keys"]
    return {one["key"].split(".", 2)[2]: base64.b64decode(one["value"]).decode() for one in entries}


def restore(site, *words, stream="KV_b", to=TO, code=0):
    return site.run("restore", to, "--stream", stream, "--to", site.server.url, "--work-dir", site.server.dir, *words, code=code)


def list_removals(site, *words, to=TO, code=0):
    return site.run("restore", to, "--deleted", "--to", site.server.url, "--work-dir", site.server.dir, *words, code=code)


@test()
def removals_are_listed_without_a_name_and_their_commands_preview_them(context):
    with site_with_bucket(context) as (site, wire):
        assert "has no backup" in list_removals(site, code=2)
        put(wire, "abc")
        for name in "it's", "KV_gone":
            wire.api(f"STREAM.CREATE.{name}", {"name": name, "subjects": ["$KV.gone.>" if "KV" in name else name]})
        wire.request("it's", "purged")
        wire.request("$KV.gone.k", "v")
        site.back_up()
        assert "show no deletion" in list_removals(site)
        put(wire, "ab", "", DELETE)
        wire.api("STREAM.PURGE.it's")
        wire.request("it's", "later")
        wire.api("STREAM.DELETE.KV_gone")
        plain = f"{site.server.dir}/plain"
        site.back_up(), site.back_up(to=plain)

        shown = list_removals(site)
        rows = re.findall(r"(?m)^(.*)\n  at .* ago\)\n  holdwater restore --stream (.*)$", shown)
        assert [row for row, _ in rows] == ["KV_gone: the deletion of the bucket", "it's: 1 purge", "KV_b: 2 deletes (a, b)"], shown
        for (_, command), preview in zip(rows, ("1 key (k)", "1 message", "2 to put"), strict=True):
            stream, *words = shlex.split(command)
            assert preview in restore(site, *words, stream=stream)
        assert set(values(wire)) == {"c"} and "error" in wire.api("STREAM.INFO.KV_gone")
        removals = list_removals(site, "--json", to=plain)["removals"]
        assert list_removals(site, "--json", "--at", removals[1]["last"])["removals"] == removals[1:]

        said = restore(site, "--dry-run", stream="gone", code=2)
        assert "have no stream gone" in said and "--stream KV_gone" in said and "show no" not in said, said
        assert "--stream KV_b" in restore(site, "--dry-run", stream="b", code=2)
        assert "a bucket of that name" not in restore(site, "--dry-run", stream="typo", code=2)


@test()
def the_list_has_only_the_account_of_the_login_and_names_the_rest_of_a_long_one(context):
    users = ", ".join(f"{name}: {{jetstream: enabled, users: [{{user: {name}, password: p}}]}}" for name in ("A", "AB"))
    with Server(context.binary, f"accounts {{ {users} }}\nno_auth_user: A\n") as server, FakeS3(f"{server.dir}/s3") as s3:
        site = Site(server, s3)
        other = server.url.replace("//", "//AB:p@")
        for words in ["add", "THEIRS", "--subjects", "t", "--defaults"], ["rm", "THEIRS", "--force"]:
            subprocess.run([cli(), "--server", other, "--timeout", "4m", "stream", *words], env=site.env, capture_output=True, check=True)
        with Wire(server.port) as wire:
            for number in range(21):
                wire.api(f"STREAM.CREATE.S{number}", {"name": f"S{number}"})
                wire.api(f"STREAM.DELETE.S{number}")
        site.back_up()
        shown = list_removals(site)
        assert shown.count("the deletion") == 20, shown
        rest = list_removals(site, "--at", re.search(r"add --at (\S+)", shown)[1])
        assert re.findall(r"(\w+): the deletion", rest) == ["S0"], rest
        assert [one["stream"] for one in list_removals(site, "--json", "--to", other)["removals"]] == ["THEIRS"]


@test()
def deleted_keys_come_back_from_an_older_encrypted_backup_and_later_writes_stay(context):
    with encrypted_site_that_keeps_its_log(context) as (site, wire):
        put(wire, "abcdx")
        back_up(site.server)
        for key in "abc":
            put(wire, key, "", DELETE)
            put(wire, "xy", "meanwhile")
        put(wire, "c", "again")
        first = site.segments()[0]
        until(lambda: site.put("hot", "hot", "hot", size=400_000) or not back_up(site.server) or not first.exists(), "recycling")
        back_up(site.server)

        live = {"c": "again", "d": "v", "x": "meanwhile", "y": "meanwhile"}
        shown = restore(site, "--dry-run")
        assert "3 deletes (a, b, c)" in shown and "5 keys" in shown and "2 to put, 0 to delete" in shown, shown
        assert "--deleted --at" in restore(site, "--keys", "b", "--force", code=2)
        assert values(wire) == live
        assert "1 put" in restore(site, "--keys", "a", "--deleted", "--force")
        said = restore(site, "--force", code=1)
        assert "1 put, 0 deleted, 1 not restored" in said and "\nc: refused: it was removed" in said, said
        assert values(wire) == live | {"a": "v", "b": "v"}
        put(wire, "c")
        assert "can still be undone" in restore(site, "--force", code=2)


@test()
def only_a_removed_key_is_missed_unless_the_backups_lack_the_removal(context):
    def missed(*words, code=1):
        report = restore(site, "--json", "--force", *words, code=code)
        return {key["key"]: key["reason"] for key in report["keys"] if key["result"] != "done"}, report

    with site_with_bucket(context) as (site, wire):
        put(wire, ["a.1", "a.2", "b.1", "b.2"])
        before = wire.api("STREAM.INFO.KV_b")["ts"]
        wire.api("STREAM.PURGE.KV_b", {"filter": "$KV.b.a.*"})
        put(wire, ["a.1", "b.1"], "new")
        site.back_up()
        keys, report = missed("--to", site.server.url.replace("//", "//me:hush@"))
        assert keys == {"a.1": "it was removed, and has another value now"}
        assert shlex.split(report["copy_command"])[-2:] == ["--to", site.server.url] and "hush" not in report["copy_command"], report
        assert values(wire) == {"a.1": "new", "a.2": "v", "b.1": "new", "b.2": "v"}

        wire.api("STREAM.PURGE.KV_b", {"filter": "$KV.b.b.*"})
        put(wire, ["b.1"], "newer")
        assert "may have been removed" in missed("--deleted", "--at", before)[0]["b.1"]


@test()
def keys_that_are_not_UTF_8_go_back_under_their_own_names(context):
    def put_bytes(key, value):
        wire.send(b"PUB $KV.b.%b %d\r\n%b\r\n" % (key, len(value), value))
        put(wire, "z")

    with site_with_bucket(context) as (site, wire):
        put_bytes(b"n\xe4me", b"old"), put_bytes(b"n\xf6me", b"same")
        before, wanted = wire.api("STREAM.INFO.KV_b")["ts"], values(wire)
        put_bytes(b"n\xe4me", b"bad"), put_bytes(b"n\xfcme", b"new")
        site.back_up()
        assert "0 put, 1 deleted" in restore(site, "--keys", b"n\xfcme", "--at", before, "--force")
        said = restore(site, "--keys", ">", "--at", before, "--force")
        assert 'put     n\\xe4me  "bad" -> "old"' in said and "1 put, 0 deleted" in said, said
        assert values(wire) == wanted and len(wanted) == 3


@test()
def a_deleted_bucket_needs_no_time_even_after_an_empty_one_took_its_place(context):
    with site_with_bucket(context, max_msgs_per_subject=5) as (site, wire):
        put(wire, "abc", "old")
        put(wire, "a", "", DELETE)
        put(wire, "bd", "last")
        for _ in range(2):
            create(wire, max_msgs_per_subject=5)
            assert wire.api("STREAM.DELETE.KV_b")["success"]
        plain = f"{site.server.dir}/plain"
        site.back_up(), site.back_up(to=plain)

        shown = restore(site, "--dry-run")
        assert "the deletion of the bucket" in shown and "3 keys (c, b, d)" in shown and "1 delete (a)" in shown, shown
        assert "error" in wire.api("STREAM.INFO.KV_b")
        restore(site)
        restore(site, "--as", "copy", to=plain)
        assert values(wire) == values(wire, "KV_copy") == {"b": "last", "c": "old", "d": "last"}


@test()
def an_empty_restore_fails_and_names_the_point_before_a_transaction(context):
    with site_with_bucket(context) as (site, wire):
        put(wire, "ab")
        assert "error" not in wire.api("HW.TXN", {"ops": [{"op": "delete", "bucket": "b", "key": key} for key in "ab"]})
        late = wire.api("STREAM.INFO.KV_b")["ts"]
        site.back_up()
        assert "--deleted" in restore(site, "--keys", ">", "--at", late, "--force", code=2)
        said = restore(site, "--as", "copy", "--at", late, code=2)
        assert "error" in wire.api("STREAM.INFO.KV_copy")
        restore(site, "--as", "copy", "--at", re.search(r"again with --at (\S+)", said)[1])
        assert values(wire, "KV_copy") == {"a": "v", "b": "v"}
        restore(site, "--as", "empty", "--at", late, "--allow-empty")
        assert values(wire, "KV_empty") == {}


@test()
def expiry_limits_and_acks_are_no_mistakes_and_a_purge_is_one(context):
    with site_with_bucket(context, max_msgs=3, subject_delete_marker_ttl=3600 * 10**9) as (site, wire):
        put(wire, "abcd")
        put(wire, "t", headers={"Nats-TTL": "1s"})
        put(wire, "l", headers={"HW-Lease": "1s"})
        wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s.>"], "retention": "workqueue"})
        wire.api("CONSUMER.CREATE.S.D", {"stream_name": "S", "config": {"durable_name": "D", "ack_policy": "explicit"}})
        wire.api("STREAM.CREATE.OLD", {"name": "OLD", "max_age": 10**9})
        wire.request("OLD", "brief")
        for job in "123":
            wire.request("s.job", job)
        wire.request(pull(wire, "D", 1)[0].reply, "+ACK")
        until(lambda: not {"t", "l"} & set(values(wire)) and wire.api("STREAM.INFO.S")["state"]["messages"] == 2)
        until(lambda: not wire.api("STREAM.INFO.OLD")["state"]["messages"])
        wire.api("STREAM.DELETE.OLD")
        site.back_up()
        for stream in "KV_b", "S":
            assert "show no deletion, purge or delete" in restore(site, stream=stream, code=2)
        restore(site, stream="OLD", code=2)
        assert "error" in wire.api("STREAM.INFO.OLD")

        wire.api("STREAM.PURGE.S")
        wire.request("s.job", "4")
        site.back_up()
        said = restore(site, stream="S", code=2)
        assert "1 purge" in said and "2 messages" in said and "--as NAME" in said, said
        assert restore(site, "--as", "T", "--deleted", "--json", stream="S")["messages"] == 2


@test()
def a_gap_or_damage_is_never_taken_for_the_absence_of_a_removal(context):
    with site_with_bucket(context) as (site, wire):
        wire.api("STREAM.CREATE.GONE", {"name": "GONE"})
        wire.request("GONE", "kept")
        put(wire, "ab")
        site.put("hot")
        site.back_up()
        site.recycle()
        put(wire, "a", "", DELETE)
        wire.api("STREAM.DELETE.GONE")
        site.recycle()
        site.back_up()
        said = restore(site, code=2)
        assert "lacks the stream's log" in said and "damaged or incomplete" in said and "show no" not in said, said
        said = list_removals(site, code=1)
        assert "lacks the log" in said and "may be missing" in said and "GONE: the deletion" in said, said
        assert "1 messages" in restore(site, stream="GONE", code=1)

    with site_with_bucket(context) as (site, wire):
        put(wire, "ab")
        site.back_up()
        before = site.files()
        put(wire, "a", "", DELETE)
        site.back_up()
        new = [file for file in site.files() if file not in before]
        for chunk in (file for file in new if "log" in file.name):
            flip(chunk, 0)
        said = restore(site, "--force", code=2)
        assert "/chunks/" in said and "show no" not in said, said
        said = list_removals(site, code=1)
        assert "/chunks/" in said and "show no" not in said, said
        next(file for file in new if file.parent.name == "manifests").unlink()
        said = restore(site, "--force", code=2)
        assert "is missing" in said and "show no" not in said, said


@test()
def the_time_that_nats_kv_history_prints_is_local(context):
    with site_with_bucket(context, max_msgs_per_subject=5) as (site, wire):
        def server_second():
            return wire.api("STREAM.INFO.KV_b")["ts"][:19]

        put(wire, "k", "good")
        written = server_second()
        until(lambda: server_second() > written, "the next second")
        put(wire, "k", "wrong")
        site.back_up()
        site.env["TZ"] = ZONE
        words = [cli(), "--server", site.server.url, "--timeout", "4m", "kv", "history", "b", "k"]
        history = subprocess.run(words, env=site.env, capture_output=True, text=True, check=True).stdout
        printed = re.search(r"(\d{4}-\d\d-\d\d \d\d:\d\d:\d\d).*wrong", history)[1]
        said = restore(site, "--keys", "k", "--at", printed, "--force")
        assert re.search(rf"Z \({printed} \w+, \d+ \w+ ago\)", said) and values(wire) == {"k": "good"}, said
        ahead = (datetime.now(UTC) + timedelta(hours=1)).strftime("%Y-%m-%d %H:%M:%SZ")
        assert "in the future" in restore(site, "--keys", "k", "--at", ahead, code=2)
        assert "local one" in restore(site, "--at", "yesterday", code=2)
