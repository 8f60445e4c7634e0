"""The Redis guide runs as printed, and the reference has the commands of the code's table."""

import os
import re
import subprocess
from pathlib import Path

from lib.paths import ROOT
from lib.resp.valkey import valkey_program
from lib.resp.wire import Error
from lib.s3.manual import script_of, text_of
from lib.server import HANG_S
from run import test


def listed(title):
    """The words in capitals of that section's tables."""
    rows = [
        line for line in text_of("reference/redis.md", title).splitlines() if line.startswith("|")
    ]
    return sorted(word for row in rows for word in row.split() if re.fullmatch("[A-Z_]{3,}", word))


def in_table(kinds):
    table = Path(ROOT, "src/proto/redis/redis_commands.def").read_text()
    return sorted(name.upper() for name in re.findall(rf"(?m)^(?:{kinds})\((\w+)", table))


@test(servers=(1,))
def the_reference_lists_each_command_and_the_port_refuses_the_others_by_name(context):
    assert listed("Commands") == in_table("DATABASE|PLAIN|PORT")
    assert listed("Refused commands") == in_table("REFUSED")
    with context.start() as servers, servers.client() as client:
        for name in listed("Refused commands"):
            words = f"ERR unknown command '{name.lower()}', with args beginning with: 'k'"
            assert client.call(name.lower(), "k") == Error(f"{words} ({name} is not supported)")
        rows = re.findall(
            r"(?m)^\| ([A-Z]+) \| (.*) \|$", text_of("reference/redis.md", "Commands")
        )
        assert len(rows) == 9
        for name, cell in rows:
            for subcommand in re.findall("`([A-Z-]+)`", cell):
                reply = client.call(name, subcommand, *(["get"] if subcommand == "DOCS" else []))
                assert not isinstance(reply, Error) or "wrong number of arguments" in reply.text, (
                    reply
                )
            assert "other" in client.call(name, "other").text.lower()


@test(servers=(3,))
def the_guide_runs_as_printed(context):
    text = text_of("guide/redis.md", "One value, two protocols")
    with context.start(conf="") as servers:
        script = re.sub(
            r"-p (63\d\d)",
            lambda port: f"-p {servers[int(port[1]) - 6379].redis_port}",
            "".join(script_of(text)),
        )
        path = f"{Path(valkey_program('redis-cli')).parent}:{ROOT}/.deps:{os.environ['PATH']}"
        env = {
            "PATH": path,
            "HOME": servers[0].dir,
            "NATS_URL": servers[0].url,
            "NATS_TIMEOUT": "60s",
        }
        done = subprocess.run(
            ["bash", "-ec", script], env=env, capture_output=True, text=True, timeout=HANG_S
        )
        assert done.returncode == 0, done
        assert servers.stream_info()["config"]["num_replicas"] == 3
    rest = done.stdout
    for promised in re.findall(r"# prints: (.*)", text):
        _, found, rest = rest.partition(promised)
        assert found, f"{promised!r} is not in:\n{done.stdout}"
