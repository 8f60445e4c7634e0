"""Runs `copy-redis`, and prepares its source."""

import contextlib
import os
import signal
import subprocess
import tempfile
from pathlib import Path

from lib.s3.deployments import PASSWORD, USER
from lib.server import HANG_S, until

READER = ("--user", "reader", "on", ">word", "~*", "&*", "+@read", "+@connection", "+time", "+subscribe")
PRIMARY = ("--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1")
BUCKET = {"name": "KV_cache", "subjects": ["$KV.cache.>"], "allow_direct": True, "discard": "new", "max_msgs_per_subject": 1}


def as_reader(old):
    return old.url.replace("//", "//reader:word@")


def until_link(replica, status):
    until(lambda: replica.client.info("replication")["master_link_status"] == status, f"the link {status}")


def last_revision(wire):
    return wire.api("STREAM.INFO.KV_cache")["state"]["last_seq"]


def stop(copy):
    copy.send_signal(signal.SIGTERM)
    return copy.wait(HANG_S)


def command(context, source, servers, *words):
    urls = ",".join(f"nats://{USER}:{PASSWORD}@{member.client_url}" for member in servers)
    return [context.binary, "copy-redis", "--from", source, "--to", urls, "--bucket", "cache", *words]


def ends_with(code, words, **env):
    done = subprocess.run(words, capture_output=True, text=True, timeout=HANG_S, env=os.environ | env)
    assert done.returncode == code, done
    return done.stdout + done.stderr


@contextlib.contextmanager
def in_background(words):
    """The process, whose said() is its output so far."""
    with tempfile.NamedTemporaryFile() as output:
        process = subprocess.Popen(words, stdout=output, stderr=output)
        process.said = Path(output.name).read_text
        try:
            yield process
        except Exception as error:
            error.add_note(process.said()[-2000:])
            raise
        finally:
            process.kill()
            process.wait()


def until_said(process, text, times=1):
    until(lambda: process.said().count(text) >= times or process.poll() is not None, text)
    assert process.said().count(text) >= times


def value_of(wire, key):
    """None if the bucket has none."""
    answer = until(lambda: wire.request(f"$JS.API.DIRECT.GET.KV_cache.$KV.cache.{key}", b"", timeout=3), key)
    is_gone = "KV-Operation" in answer.headers or "Marker-Reason" in answer.headers or "Nats-Sequence" not in answer.headers
    return None if is_gone else answer.data
