"""Going back to the moment before a mistake."""

import base64
import contextlib
import json
import re
import shutil
import subprocess
from pathlib import Path

from lib.cluster.backups import back_up, cluster_with_bucket, logged, now, tool
from lib.cluster.rig import ask
from lib.cluster.stream_restores import restore
from lib.server import until
from run import test


def put(wire, key, value, headers=None):
    def attempt():
        answer = wire.request(f"$KV.b.{key}", value, headers, timeout=10)
        return answer and answer.data and json.loads(answer.data).get("seq")

    return until(attempt, f"a put of {key}")


def get(wire, key, part="data"):
    message = ask(wire, "STREAM.MSG.GET.KV_b", {"last_by_subj": f"$KV.b.{key}"})["message"]
    return base64.b64decode(message.get(part, ""))


def logged_time(cluster, event):
    (line,) = until(lambda: [one for one in logged(cluster, event) if 'user="a"' in one], event)
    return re.search(r"restore_at=(\S+)", line)[1]


@contextlib.contextmanager
def previewing(context, member, *words):
    """Yields the command while it waits for its answer, and the preview."""
    words = [context.binary, "restore", *words, "--to", f"nats://a:a@{member.client_url}"]
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
    with subprocess.Popen([*words, "--work-dir", member.dir], **pipes) as command:
        shown = b""
        while not shown.endswith(b"these changes: "):
            shown += (more := command.stdout.read1())
            assert more, shown
        yield command, shown.decode()


@test(only_ours=True)
def keys_go_back_as_new_revisions_unless_they_changed_since_the_preview(context):
    with cluster_with_bucket(context) as (cluster, wire, words):
        n1, odd = cluster["n1"], b"\x1b[2J\n\xff\0" + b"x" * 900_000
        for key in "f.same", "f.changed", "f.deleted", "f.raced", "f.gone", "other":
            put(wire, key, "older")
            put(wire, key, "old", {"Type": "text", "Nats-Msg-Id": key})
        put(wire, "f.gone", "", {"KV-Operation": "DEL"})
        put(wire, "f.\x1b[31m", odd)
        put(wire, "f.ttl", "old", {"Nats-TTL": "1h"})
        put(wire, "f.touched", "old", {"Nats-TTL": "1h"})
        ask(wire, "HW.TOUCH.KV_b", {"subject": "$KV.b.f.touched", "ttl": "never"})
        put(wire, "f.brief", "old", {"Nats-TTL": "2s"})
        words += ["--at", now().isoformat(), "--keys", "f.>"]
        for key in "changed", "raced", "gone", "created", "\x1b[31m", "ttl", "touched":
            put(wire, f"f.{key}", "new")
        put(wire, "other", "new")
        put(wire, "f.deleted", "", {"KV-Operation": "DEL"})
        put(wire, "f.lock", "me", {"HW-Lease": "1h"})
        ask(wire, "STREAM.MSG.GET.KV_b", {"last_by_subj": "$KV.b.f.brief"}, lambda a: "error" in a)
        back_up(context, n1)

        with previewing(context, n1, *words) as (command, shown):
            command.communicate(b"no\n")
        assert command.returncode == 2 and get(wire, "f.changed") == b"new"
        assert 'f.changed  "new" -> "old"' in shown and "6 to put, 2 to delete" in shown, shown
        assert "\x1b" not in shown and "skip    f.lock" in shown, shown

        with previewing(context, n1, *words) as (command, _):
            last = put(wire, "f.raced", "newer")
            said = command.communicate(b"yes\n")[0].decode()
        assert command.returncode == 1 and "f.raced: left" in said, said
        assert ask(wire, "STREAM.INFO.KV_b")["state"]["last_seq"] == last + 7
        wanted = {"f.changed": b"old", "f.deleted": b"old", "f.\x1b[31m": odd}
        wanted |= {"f.raced": b"newer", "f.lock": b"me", "other": b"new"}
        assert {key: get(wire, key) for key in wanted} == wanted
        headers = {"created": b"DEL", "gone": b"DEL", "changed": b"Type: text"}
        for key, header in (headers | {"ttl": b"TTL: 35", "touched": b"TTL: never"}).items():
            assert header in get(wire, f"f.{key}", "hdrs"), key

        assert not restore(context, n1, *words, "--json", code=2)["done"]
        keys = restore(context, n1, *words, "--json", "--force")["keys"]
        assert [one["key"] for one in keys if one["result"] == "done"] == ["f.raced"]
        assert "0 to put, 0 to delete" in restore(context, n1, *words)
        assert "no key matches" in restore(context, n1, *words[:-1], "typo.>", code=2)


@test(only_ours=True)
def a_purge_is_undone_from_its_log_line_while_the_leader_dies(context):
    with cluster_with_bucket(context) as (cluster, wire, words):
        for i in range(2500):
            wire.pub(f"$KV.b.k{i}", str(i))
        count = put(wire, "last", "v")
        ask(wire, "STREAM.CREATE.OBJ_o", {"name": "OBJ_o", "subjects": ["$O.o.>"]})
        wire.request("$O.o.C.x", "chunk")
        assert ask(wire, "STREAM.PURGE.OBJ_o", {"filter": "$O.o.C.x"})["purged"] == 1
        for body in {"filter": "$KV.b.last"}, {"filter": "$KV.b.k0"}, {"keep": 1200}:
            ask(wire, "STREAM.PURGE.KV_b", body)
        words += ["--at", logged_time(cluster, " filter="), "--keys", ">"]
        back_up(context, cluster["n1"])
        leader = cluster[ask(wire, "STREAM.INFO.KV_b")["cluster"]["leader"]]
        other = next(member for member in cluster if member is not leader)
        with previewing(context, other, *words) as (command, _):
            leader.kill()
            said = command.communicate(b"yes\n")[0]
        assert command.returncode == 0, said
        with other.wire() as again:
            assert ask(again, "STREAM.INFO.KV_b")["state"]["messages"] == count


@test(only_ours=True)
def a_restore_names_the_time_that_it_reached(context):
    with cluster_with_bucket(context) as (cluster, wire, words):
        n1 = cluster["n1"]
        put(wire, "k", "backed up")
        back_up(context, n1)
        put(wire, "k", "later")
        early = now().isoformat()
        said = restore(context, n1, *words, "--at", early, "--keys", ">", "--force", code=2)
        assert "backup --cluster" in said and get(wire, "k") == b"later", said
        ask(wire, "STREAM.DELETE.KV_b")
        at = ["--at", logged_time(cluster, "stream deleted")]
        for report in (
            restore(context, n1, *words, *at, "--as", "old", "--json", code=1),
            tool(context, "restore", *words[:2], f"{n1.dir}/whole", *at, "--json"),
        ):
            assert report["time"] < early and report["requested_time"] == at[1], report

        for member in cluster["n1"], cluster["n2"]:
            tool(context, "backup", "-c", f"{member.dir}/server.conf")
        assert f"as of {at[1]}" in restore(context, n1, *words, *at)
        assert get(wire, "k") == b"later"


@test(only_ours=True)
def one_backup_is_enough_for_a_key_unless_its_replica_lagged(context):
    with cluster_with_bucket(context) as (cluster, wire, bucket), cluster["n2"].wire() as other:
        n1, n2, n3 = cluster
        put(wire, "flag", "first")
        in_step = now().isoformat()
        put(wire, "flag", "second")
        until(lambda: n1.get("/jsz")["messages"] == 2, "both values on n1")
        n1.stop()
        put(other, "flag", "best")
        lagging = now().isoformat()
        n1.start()
        put(other, "flag", "wrong")
        cluster.until_healthy()
        until(lambda: all(member.get("/jsz")["messages"] == 4 for member in cluster), "all replicas")
        back_up(context, n2)
        restore(context, n2, *bucket, "--keys", "flag", "--force", "--at", lagging)
        assert get(other, "flag") == b"best"

        target = Path(tool(context, "backup", *bucket[:2], "--json")["target"]).parent
        for member in n2, n3:
            shutil.rmtree(target / member.name / "chunks")
        said = restore(context, n2, *bucket, "--keys", "flag", "--force", "--at", in_step)
        assert get(other, "flag") == b"first" and "warning" not in said, said


@test(only_ours=True)
def a_removal_is_found_in_another_backup_than_a_stale_and_a_damaged_one(context):
    with cluster_with_bucket(context) as (cluster, wire, bucket):
        n1, n2, n3 = cluster

        def until_all_have(count):
            until(lambda: all(member.get("/jsz")["messages"] >= count for member in cluster), "all replicas")

        def back_up_alone(member):
            return Path(tool(context, "backup", "-c", f"{member.dir}/server.conf", "--json")["target"])

        until_all_have(put(wire, "early", "v"))
        back_up_alone(n1)
        until_all_have(put(wire, "late", "v"))
        ask(wire, "STREAM.DELETE.KV_b", None, lambda answer: answer.get("success") or answer["error"]["err_code"] == 10059)
        until(lambda: all(member.get("/jsz")["streams"] == 0 for member in cluster), "the deletion")
        back_up_alone(n2)
        for chunk in back_up_alone(n3).glob("chunks/*/*log*"):
            chunk.unlink()
        said = restore(context, n1, *bucket[:2], "--deleted", code=1)
        assert "n3/chunks" in said and said.count("KV_b: the deletion of the bucket") == 1, said
        said = restore(context, n1, *bucket, code=1)
        assert "n3/chunks" in said and "from the backup of n2" in said and "2 keys (early, late)" in said, said
        assert get(wire, "late") == b"v"
        said = restore(context, n1, *bucket, "--from", "n3", "--as", "x", code=2)
        assert "damaged or incomplete" in said and "show no" not in said, said
