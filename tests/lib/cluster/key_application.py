"""Runs an application with the stored keys of a writer and of a reader."""

import os
import subprocess
import tempfile
from pathlib import Path

from lib.cluster.rig import ask, healthy_cluster
from lib.cluster.stored_keys import run_key, until_level
from lib.paths import ROOT
from lib.server import HANG_S

WITHOUT_QUORUM = "max_file: 1GB, keys_without_quorum: true"


def run_application(context, application):
    """application(run, role) creates its buckets and uses them: first as the writer, then as a reader."""
    with healthy_cluster(context.binary, room=WITHOUT_QUORUM + ", min_replicas: 3") as cluster, tempfile.TemporaryDirectory() as folder:
        n1, n2, n3 = cluster
        until_level(n1, 11)
        with n1.wire() as admin:
            ask(admin, "STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>"]})
        Path(folder, "node_modules").symlink_to(ROOT / "examples/javascript/node_modules")
        Path(folder, "cat").write_bytes(bytes(3 << 20))
        for member, role, access, more in ((n2, "writer", "rw", "--pub orders.>"), (n3, "reader", "r", "")):
            printed = run_key(n1, f"create {role} --kv flags:{access} --bucket photos:{access} --stream ORDERS:{access} {more}").stdout
            env = os.environ | dict(line.split("=") for line in printed.split()) | {"NATS_URL": member.url, "XDG_CONFIG_HOME": folder}

            def run(*words, env=env, cwd=folder):
                done = subprocess.run(words, env=env, cwd=cwd, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=HANG_S)
                assert done.returncode == 0, done
                return done.stdout

            application(run, role)
            with n1.wire() as admin:
                info = ask(admin, f"CONSUMER.INFO.ORDERS.{role}", wanted=lambda info: info.get("num_ack_pending") == 0)
                assert info["ack_floor"]["stream_seq"] == 1
                assert info["config"]["metadata"].get("holdwater.key") == (role if role == "reader" else None)
        assert [line for member in cluster for line in member.log_text().splitlines() if "Violation" in line] == []
