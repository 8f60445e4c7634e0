"""`holdwater bucket export` and `import` outlast their leader, and work with access keys."""

import json
import subprocess
import tempfile

from lib.bucket_data import as_lines, bucket, environment, exported, keys_of, kv_config
from lib.cluster.connections import leader_of
from lib.cluster.rig import ACCOUNTS, ask, healthy_cluster
from lib.cluster.stored_keys import key
from lib.server import HANG_S, Server, until
from lib.wire import Wire
from run import test


def kill_leader(cluster):
    with cluster["n1"].wire() as wire:
        leader = cluster[until(lambda: leader_of(wire, "KV_b"), "a leader")]
    leader.kill()
    return leader


@test(only_ours=True)
def an_import_and_an_export_outlast_a_killed_leader(context):
    lines = {f"k.{number}": {"value": f"{number:0100}"} for number in range(10000)}
    text = as_lines({"key": name} | line for name, line in lines.items())
    with healthy_cluster(context.binary) as cluster, tempfile.TemporaryFile() as said:
        with cluster["n1"].wire() as wire:
            ask(wire, "STREAM.CREATE.KV_b", kv_config("b", num_replicas=3))
        options = {"env": environment(",".join(member.url for member in cluster)), "stderr": said, "stdout": subprocess.PIPE}

        def finish(process, rest=None):
            output = process.communicate(rest, HANG_S)[0]
            said.seek(0)
            assert process.returncode == 0, said.read()
            return output

        # A pipe holds far less than half of the lines, so each command is under way at its kill.
        with subprocess.Popen([context.binary, "bucket", "import", "b"], stdin=subprocess.PIPE, **options) as process:
            process.stdin.write(text[:len(text) // 2])
            killed = kill_leader(cluster)
            assert b"Imported 10000 keys" in finish(process, text[len(text) // 2:])
        killed.start()
        cluster.until_healthy()
        with subprocess.Popen([context.binary, "bucket", "export", "b"], bufsize=0, **options) as process:
            first = process.stdout.read(1)
            kill_leader(cluster)
            assert keys_of((first + finish(process)).decode()) == lines


@test(only_ours=True)
def an_access_key_exports_and_imports_what_it_is_granted(context):
    with Server(context.binary, ACCOUNTS) as server, Wire(server.port) as wire:
        for name in "bc":
            ask(wire, f"STREAM.CREATE.KV_{name}", kv_config(name, max_msgs_per_subject=5, allow_msg_ttl=True))
        reader, writer = ({"NATS_USER": made["access_key"], "NATS_PASSWORD": made["secret_key"]}
                          for made in (key(server, f"create {right} --kv b:{right}") for right in "rw"))
        lines = as_lines([{"key": "k", "value": "v"}, {"key": "t", "value": "w", "expires": "2100-01-01T00:00:00Z"}])
        assert "lacks --kv b:" in bucket(server, "import", "b", stdin=lines, login=reader, code=2).stderr
        for _ in range(2):
            bucket(server, "import", "b", stdin=lines, login=writer)
        assert set(exported(server, "b", login=reader)) == {"k", "t"}
        assert "    v\n" in bucket(server, "history", "b", "k", login=reader).stdout
        refused = bucket(server, "export", "b", login=writer, code=2)
        assert "lacks --kv b:" in refused.stderr and not refused.stdout
        (unread,) = json.loads(bucket(server, "list", "--json", login=writer, code=1).stdout)["buckets"]
        assert "lacks --kv b:" in unread["error"] and "current" not in unread
