"""A FLUSHDB is undone while the application goes on writing."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
from pathlib import Path
from urllib.parse import unquote, urlsplit

from lib.resp.deployments import ACCOUNTS, PASSWORD, USER
from lib.server import HANG_S
from run import test

JOBS = [f"job-{n:04}-for-somebody@example.org" for n in range(500)]


@contextlib.contextmanager
def backed_up(context):
    """Yields the servers, and a shell that has the login of the application or of the system."""
    with tempfile.TemporaryDirectory(prefix="hw undo's ") as folder:
        conf = f'{ACCOUNTS}backup {{ to: "{folder}/backups", every: off }}\n'
        with context.start(conf=conf) as servers:

            def shell(command, code=0):
                is_of_system = command.split()[1] in ("backup", "key")
                user, password = ("sys", "sys") if is_of_system else (USER, PASSWORD)
                env = {
                    "PATH": f"{Path(context.binary).parent}:{os.environ['PATH']}",
                    "NATS_URL": servers[0].url,
                    "NATS_USER": user,
                    "NATS_PASSWORD": password,
                    "TMPDIR": folder,
                    "BACKUPS": f"{folder}/backups",
                }
                done = subprocess.run(
                    ["sh", "-c", command],
                    cwd=folder,
                    env=env,
                    stdin=subprocess.DEVNULL,
                    capture_output=True,
                    text=True,
                    timeout=HANG_S,
                )
                assert done.returncode == code, done
                return done.stdout + done.stderr

            yield servers, shell


def not_restored(said):
    return re.findall(r"(?m)^(\S+): refused: ", said)


@test()
def keys_that_were_written_after_a_flush_are_named_and_their_old_contents_can_be_read(context):
    with backed_up(context) as (servers, shell), servers.client() as client:
        assert client.call("RPUSH", "queue:mail", *JOBS) == 500
        assert client.call("RPUSH", "queue:small", "a", "b", "c") == 3
        client.ok("MSET", "flag", "on", "orders", 4711, "same", "v")
        client.ok("FLUSHDB")
        assert [client.call("RPUSH", f"queue:{name}", "new") for name in ("mail", "small")] == [1, 1]
        assert client.call("INCR", "orders") == 1
        client.ok("MSET", "same", "v", "fresh", "v")
        shell("holdwater backup --cluster")

        restore = 'holdwater restore "$BACKUPS" --stream KV_redis0'
        said = shell(f"{restore} --force", code=1)
        assert not_restored(said) == ["queue.mail", "queue.small", "orders"], said
        assert "1 put, 0 deleted, 3 not restored" in said and "2 unchanged" in said, said
        assert 'the Redis list "queue:mail"' in said, said
        assert client.call("MGET", "flag", "orders") == [b"on", b"1"]
        assert client.call("LLEN", "queue:mail") == 1
        assert "0 put, 0 deleted, 3 not restored" in shell(restore, code=1)

        copy, create = re.findall(r"(?m)^  (holdwater .*)$", said)
        report = json.loads(shell(f"{restore} --json --force", code=1))
        assert report["copy_command"] == copy, report
        shell(copy), shell(create)
        url = urlsplit(re.search("REDIS_URL=(.*)", shell(f"cat {create.split()[-1]}"))[1])
        with servers.client(user=unquote(url.username), password=unquote(url.password)) as old:
            assert old.call("LRANGE", "queue:mail", 0, -1) == [job.encode() for job in JOBS]
            assert old.call("GET", "orders") == b"4711"
