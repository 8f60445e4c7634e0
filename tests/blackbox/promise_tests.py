"""What docs/reference/compatibility.md and docs/reference/configuration.md promise is there."""

import os
import re
import subprocess
import tempfile
from pathlib import Path

from lib.certs import Certs
from lib.server import Server
from lib.wire import Wire
from run import test

DOCS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "docs")


def page(name):
    with open(os.path.join(DOCS, name), encoding="utf-8") as file:
        return file.read()


def block(text, kind):
    return re.search(rf"^```{kind}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)[1]


def blocks(text, kind):
    return re.findall(rf"^```{kind}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def ended(context, *args):
    """What a process that ends at once has said."""
    return subprocess.run([context.binary, *args], check=False, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


@test()
def every_promised_option_is_taken(context):
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "all.conf")
        Certs(folder).make("server")
        names = "reference/configuration.md", "reference/accounts.md", "reference/clusters.md", "reference/regions.md"
        most_options = Path(__file__).with_name("most_options.conf").read_text()
        for text in most_options, *blocks("".join(map(page, names)), "conf"):
            with open(path, "w", encoding="utf-8") as file:
                file.write(text.replace("/etc/holdwater", folder))
            done = ended(context, "-t", "-c", path)
            assert done.returncode == 0, done.stdout


@test()
def every_promised_flag_is_known(context):
    for flag in block(page("reference/compatibility.md"), "flags").split():
        said = ended(context, f"-{flag}=0", "-no_such_flag")  # the first that is not known ends it
        assert said.returncode == 2 and "not defined: -no_such_flag" in said.stdout, said.stdout


@test()
def every_promised_subject_answers(context):
    with Server(context.binary) as server, Wire(server.port) as wire:
        for subject in block(page("reference/compatibility.md"), "subjects").split():
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["s"]})
            wire.api("CONSUMER.DURABLE.CREATE.S.C", {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}})
            answer = wire.request("$JS.API." + subject, b"{}")
            assert answer is not None and "503" not in (answer.headers or ""), subject


@test()
def every_promised_page_has_its_fields(context):
    rows = re.findall(r"^\| `(/\w+)` \| (.*) \|$", page("reference/compatibility.md"), re.M)
    assert len(rows) > 10
    with Server(context.binary, monitor=True) as server:
        for path, fields in rows:
            missing = set(fields.split()) - set(server.get(path))
            assert not missing, (path, missing)
