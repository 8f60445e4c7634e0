"""The S3 guide and the steps of the move from Redis and S3 run as printed."""

import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

from lib.paths import ROOT
from lib.processes import Process
from lib.s3.deployments import MIB, PASSWORD, USER, Context
from lib.s3.manual import END_JOBS, run_script, script_of, text_of
from lib.s3.programs import Programs
from lib.s3.redis_server import Redis
from lib.server import HANG_S, free_port
from run import test

NATS_JS = """node --input-type=module <<'END'
import { readFileSync } from "node:fs";
import { connect } from "@nats-io/transport-node";
const { servers, app } = JSON.parse(readFileSync("operator/cluster.json"));
const nc = await connect({ servers, user: app.user, pass: app.password, tls: { caFile: "operator/ca.pem" } });
await nc.request("$KV.cache.user.3", "Alan", { timeout: 60000 });
await nc.close();
END
"""


def section(title):
    return script_of(text_of("operations/from-redis-and-s3.md", title))


@test(brief=1)
def the_S3_guide_runs_as_printed(context):
    text = text_of("guide/files.md", "With S3 tools")
    with context.start(conf="") as servers, Programs(servers) as programs:
        blocks = [block.replace("http://127.0.0.1:9000", servers[0].s3_url) for block in script_of(text)]
        rest = output = run_script(context, programs, blocks, NATS_URL=servers[1].url)
        for promised in re.findall(r"# prints: (.*)", text):
            _, found, rest = rest.partition(promised)
            assert found, f"{promised!r} is not in:\n{output}"


@test(servers=(3,))
def the_move_from_Redis_and_back_runs_as_printed(context):
    copy, follow, verify, switch, write, back = section("From Redis")
    meanwhile = 'redis-cli -u "$REDIS_URL" set changed:later yes\n'
    odd = {"=.a=2Eb=3D2E=41=3A==": b":a.b=2E=41=3A==", "==.=FF=3D3D20": b"=:\xff=3D20"}
    more = "".join(f"nats kv put cache '{key}' odd\n" for key in odd)
    with context.start() as servers, Redis() as old, Programs(servers) as programs:
        old.client.mset({"user:1": "Ada", "kept": "as it is"})
        old.client.hset("cart:1", "tea", 3)
        steps = [copy, follow, meanwhile, verify, switch, "nats kv get cache changed.later --raw\n", write, more, back]
        output = run_script(context, programs, steps, REDIS_URL=old.url, PYTHONPATH=str(ROOT / "examples/python"))
        assert "Ada" in output and "4 equal, 0 differ, 0 skipped\nyes" in output, output
        assert old.client.mget("user:1", "user:2", "kept", *odd.values()) == [None, b"Grace", b"as it is", b"odd", b"odd"]
        assert old.client.hgetall("cart:1") == {b"tea": b"3"} and old.client.dbsize() == 6


@test(servers=(1,))
def nats_js_and_the_way_back_to_Redis_work_after_init_with_an_address(context):
    copy, follow, _, switch, write, back = section("From Redis")
    ports = " ".join(f"--{name}={free_port()}" for name in ("port", "cluster-port", "monitor-port", "s3-port"))
    with tempfile.TemporaryDirectory(prefix="hw-s3-") as folder, Redis() as old:
        path = f"{Path(context.binary).parent}:{Path(sys.executable).parent}:{ROOT}/.deps:{os.environ['PATH']}"
        env = {"PATH": path, "HOME": folder, "REDIS_URL": old.url, "NATS_TIMEOUT": f"{HANG_S}s", "PYTHONPATH": f"{ROOT}/examples/python"}

        def run(*blocks):
            words = ["timeout", str(HANG_S), "bash", "-euo", "pipefail", "-c", "\n".join(blocks)]
            done = subprocess.run(words, cwd=folder, env=os.environ | env, capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stdout + done.stderr

        old.client.set("user:1", "Ada")
        Path(folder, "node_modules").symlink_to(ROOT / "examples/javascript/node_modules")
        run(f"holdwater init --hosts 127.0.0.1 --out . --store-dir {folder}/store --backup-to {folder}/backups {ports}")
        with Process([context.binary, "-c", f"{folder}/127.0.0.1/holdwater.conf"], Path(folder, "log")) as server:
            start = ". operator/env.sh; until holdwater status; do sleep 0.1; done; holdwater backup --cluster"
            try:
                run(END_JOBS, start, copy, follow, switch, write, NATS_JS, back)
            finally:
                server.terminate()
        assert old.client.mget("user:1", "user:2", "user:3") == [None, b"Grace", b"Alan"]


@test(servers=(3,))
def the_move_from_S3_and_back_runs_as_printed(context):
    configure, copy, follow, *rest = section("From S3")
    meanwhile = "echo later | rclone rcat old:photos/later.txt\nrclone deletefile old:photos/gone\n"
    with Context(context.binary, 1).start() as old, context.start() as servers, Programs(servers) as programs:
        source, target = old.client(), servers.client(2)
        source.create_bucket(Bucket="photos")
        source.put_object(Bucket="photos", Key="2026/é 1.jpg", Body=bytes(MIB), ContentType="image/jpeg", Metadata={"by": "ada"})
        source.put_object(Bucket="photos", Key="gone", Body=b"x")
        remote = f"rclone config create old s3 provider=Other endpoint={old[0].s3_url} access_key_id={USER} secret_access_key={PASSWORD}\n"
        steps = [remote, configure, copy, meanwhile, follow, *rest]
        output = run_script(context, programs, steps, S3_URL=servers[1].s3_url, S3_KEY=USER, S3_SECRET=PASSWORD)
        assert "later.txt" in output, output
        for client in (source, target):
            keys = [entry["Key"] for entry in client.list_objects_v2(Bucket="photos")["Contents"]]
            assert keys == ["2026/é 1.jpg", "later.txt", "note.txt"], keys
        head = target.head_object(Bucket="photos", Key="2026/é 1.jpg")
        assert head["ContentType"] == "image/jpeg" and head["Metadata"]["by"] == "ada", head
