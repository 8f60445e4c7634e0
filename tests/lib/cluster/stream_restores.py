"""Runs `restore --stream`."""

import os
import tempfile

from lib.cluster.backups import tool


def restore(context, member, *words, code=0):
    with tempfile.TemporaryDirectory() as work:
        to = ["--to", f"nats://a:a@{member.client_url}", "--work-dir", work]
        said = tool(context, "restore", *words, *to, code=code)
        assert not os.listdir(work)
    return said
