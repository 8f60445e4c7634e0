#!/usr/bin/env python3
"""Runs examples/ and the code of the guides, on one server and on three. The guides also run on the
cluster that `holdwater init` writes, and so do the recipes, with stored keys.

An example must print what examples/README.md shows. A guide's blocks of one language form one
program, which must print the text of its "prints:" comments, in order."""

import argparse
import contextlib
import functools
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import textwrap
from pathlib import Path
from urllib.parse import urlsplit

ROOT = Path(__file__).resolve().parents[2]
sys.path[:0] = [str(ROOT / "tests"), str(ROOT / "tests/examples")]  # lives load this file too
import failover
from lib import runner
from lib.cluster.init_cluster import InitCluster
from lib.cluster.rig import healthy_cluster
from lib.cluster.stored_keys import until_level
from lib.processes import Process
from lib.server import HANG_S, Server, until
from lib.wire import Wire

EXAMPLES = ROOT / "examples"
MODULES = EXAMPLES / "javascript/node_modules"
GUIDES = ("key-value", "files", "streams")
LOGIN = "Connect in production"  # a section of the key-value guide
RECIPES = ("job_queue", "rate_limiter", "bounded_cache", "sessions", "leader_election")
ONE, THREE, INIT = "one server", "three servers", "init's cluster"
DECLARED = "a declared bucket"
LANGUAGES = {
    "sh": ("guide.sh", ["bash", "-euo", "pipefail"]),
    "js": ("guide.mjs", ["node"]),
    "python": ("guide.py", [sys.executable]),
}
# These loops replace a line of the programs in the section LOGIN.
WRITERS = {
    "js": (
        'await profiles.put("ada", "London");',
        """for (;;) {
          await profiles.put("ada", "London").then(() => console.log("put through", nc.info.server_name), console.error);
          await new Promise((resolve) => setTimeout(resolve, 100));
        }""",
    ),
    "python": (
        'profiles = await nc.jetstream().key_value("profiles")',
        """while True:
        try:
            await (await nc.jetstream().key_value("profiles")).put("ada", b"London")
            print("put through", nc._server_info["server_name"], flush=True)
        except nats.errors.Error as error:
            print(repr(error), flush=True)
        await asyncio.sleep(0.1)""",
    ),
}


@contextlib.contextmanager
def started(binary, where, folder):
    if where == ONE:
        with Server(binary) as server:
            yield [server]
    elif where == DECLARED:
        (line,) = re.findall(r"(?m)^    (buckets: .*example_sessions.*)", (EXAMPLES / "README.md").read_text())
        with Server(binary, line + "\n") as server:
            yield [server]
    elif where == THREE:
        with healthy_cluster(binary) as cluster:
            yield list(cluster)
    else:
        with InitCluster(binary, folder) as cluster:
            cluster.until_healthy()
            yield list(cluster)


def environment(folder, servers, **more):
    """The user's own NATS variables and contexts must not lead a program to other servers."""
    env = {name: value for name, value in os.environ.items() if not name.startswith("NATS_")}
    env.update(more, NATS_URL=",".join(server.url for server in servers), NO_COLOR="1")
    env.update(XDG_CONFIG_HOME=str(folder), PATH=f"{folder}:{env['PATH']}")
    return env


def output_of(words, folder, servers, **more):
    env = environment(folder, servers, **more)
    done = subprocess.run(words, cwd=folder, env=env, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == 0, f"{words[-1]} ended with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


def topics():
    programs = {path.stem for pattern in ("javascript/*.mjs", "python/*.py") for path in EXAMPLES.glob(pattern)}
    # tests/s3/multipart_tests.py runs the upload, and tests/redis/move_tests.py the way back.
    return sorted(programs - {"cluster_client", "resume_upload", "back_to_redis"})


def key_files(folder, servers):
    """Made by the commands in the README."""
    until_level(servers[0], 11)
    commands = re.findall(r"(?m)^    (NATS_USER=.* key create .*)", (EXAMPLES / "README.md").read_text())
    output_of(["bash", "-ec", "\n".join(commands).replace("./run", servers[0].binary)], folder, servers)
    return [command.rpartition("--out ")[2] for command in commands]


def login_of(server):
    """Of a client without credentials."""
    with Wire(server.port, host=urlsplit(server.url).hostname) as wire:
        return json.loads(wire.request("$SYS.REQ.USER.INFO").data)["data"]["user"] or "(anonymous)"


def shown_output(topic):
    shown = re.search(rf"\(python/{topic}\.py\).*?```text\n(.*?)```", (EXAMPLES / "README.md").read_text(), re.S)
    assert shown, f"examples/README.md does not show the output of {topic}"
    return shown[1]


def example(topic, folder, servers, other_streams=0):
    shown = shown_output(topic)
    keys = key_files(folder, servers) if topic == "feature_flags" and len(servers) > 1 and not other_streams else []
    wanted = shown if keys else shown.replace("by release", f"by {login_of(servers[0])}")
    for program, path in (("node", f"javascript/{topic}.mjs"), (sys.executable, f"python/{topic}.py")):
        output = output_of([program, EXAMPLES / path, *keys], folder, servers, REPLICAS=str(len(servers)))
        assert output == wanted, f"{path} printed:\n{output}instead of:\n{wanted}"
        with Wire(servers[0].port, host=urlsplit(servers[0].url).hostname) as wire:
            names = wire.api("STREAM.NAMES")
            assert "error" not in names and names["total"] == other_streams, f"{path} left {names}"


def key_for(topic, folder, servers):
    """The variables of a program whose key has the README's grants for that recipe, or for all."""
    rows = re.findall(r"(?m)^\| \[(.*?)\].* \| `(--.*)` \|$", (EXAMPLES / "README.md").read_text())
    grants = " ".join(flags for name, flags in rows if topic in (None, name.lower().replace(" ", "_")))
    operator = folder / "cluster/operator"
    until_level(servers[0], 11)
    command = [servers[0].binary, "key", "create", "recipes", *shlex.split(grants)]
    printed = output_of(["bash", "-ec", '. "$0"; exec "$@"', operator / "env.sh", *command], folder, servers)
    return dict(line.split("=", 1) for line in printed.split()) | {"NATS_CA": str(operator / "ca.pem"), "REPLICAS": "3"}


def assert_nothing_was_refused(servers):
    assert [line for server in servers for line in server.log_text().splitlines() if "key recipes lacks" in line] == []


def recipe(topic, folder, servers):
    key = key_for(topic, folder, servers)
    for program, path in (("node", f"javascript/{topic}.mjs"), (sys.executable, f"python/{topic}.py")):
        assert output_of([program, EXAMPLES / path], folder, servers, **key) == shown_output(topic)
    assert_nothing_was_refused(servers)


def leader_gets(topic, folder, servers):
    """A declared bucket allows direct gets, which a follower may answer without the last login."""
    with Wire(servers[0].port) as wire:
        until(lambda: "error" not in wire.api("STREAM.INFO.KV_example_sessions"), "the declared bucket")
        wire.sub("$JS.API.DIRECT.GET.>")
        wire.sub("$JS.API.STREAM.DELETE.>")
        assert output_of([sys.executable, EXAMPLES / f"python/{topic}.py"], folder, servers) == shown_output(topic)
        assert wire.take(lambda op: op.subject.startswith("$JS.API.")).subject == "$JS.API.STREAM.DELETE.KV_example_sessions"


def failovers(language, folder, servers):
    failover.run(language, folder, servers, environment(folder, servers, **key_for(None, folder, servers)))
    assert_nothing_was_refused(servers)


def text_of(page, title):
    return (ROOT / f"docs/guide/{page}.md").read_text().partition(f"\n## {title}\n")[2].partition("\n## ")[0]


def code_of(text, language):
    return "".join(re.findall(rf"^```{language}\n(.*?)^```", text, re.S | re.M))


def assert_printed(code, output):
    rest = output
    for promised in re.findall(r"(?:#|//) prints: (.*)", code):
        _, found, rest = rest.partition(promised)
        assert found, f"{promised!r} was not printed:\n{output}"


def as_operator(language, code, words, operator):
    """The program and its command, with the login that the key-value guide shows for init's cluster.
    It uses one server, because a get through another one may not show the last put yet."""
    cluster = json.loads((operator / "cluster.json").read_text())
    variables = [f"NATS_URL={cluster['servers'][0]}"]
    if language != "sh":
        variables += ["NATS_USER=app", f"NATS_PASSWORD={cluster['app']['password']}"]
        options = re.search(r'split\(","\)(,\n.*?\n) *\}?\);?\n', code_of(text_of("key-value", LOGIN), language), re.S)[1]
        code = ("import ssl\n" if language == "python" else "") + re.sub(r'connect\(.*split\(","\)', rf"\g<0>{options}", code)
    return code, ["bash", "-ec", '. "$0"; exec env "$@"', operator / "env.sh", *variables, *words]


def guide(page, folder, servers):
    """tests/s3 runs the sections on S3."""
    text = text_of(page, "With NATS clients") or (ROOT / f"docs/guide/{page}.md").read_text().partition(f"\n## {LOGIN}\n")[0]
    assert set(re.findall(r"^```(\w*)\n.*?^```", text, re.S | re.M)) == set(LANGUAGES), "a language is missing, or would not be run"
    for language, (name, words) in LANGUAGES.items():
        code = code_of(text, language)
        if len(servers) == 1:  # as the guides tell the reader
            code = re.sub(r"(replicas[ :=]+)3", r"\g<1>1", code)
        if (operator := folder / "cluster/operator").exists():
            code, words = as_operator(language, code, words, operator)
        (folder / name).write_text(code)
        assert_printed(code, output_of([*words, name], folder, servers[:1]))


def application(page, folder, servers):
    """The command before a program that has only the access key and the CA."""
    text = text_of(page, LOGIN)
    create, start = (textwrap.dedent(block) for block in re.findall(r"(?m)(?:^    .*\n)+", text.partition("```")[0]))
    until_level(servers[0], 11)
    output_of(["bash", "-ec", f"unset NATS_URL\n{create}cp cluster/operator/ca.pem ."], folder, servers)
    urls = json.loads((folder / "cluster/operator/cluster.json").read_text())["servers"]
    start = re.sub(r"tls://n(\d)\.example:4222", lambda host: urls[int(host[1]) - 1], start)
    return ["bash", "-ec", start + 'exec "$@"', "-"]


def login(page, folder, servers):
    start = application(page, folder, servers)
    for language in ("js", "python"):
        name, words = LANGUAGES[language]
        (folder / name).write_text(code := code_of(text_of(page, LOGIN), language))
        assert_printed(code, output_of([*start, *words, name], folder, servers))


def silent_host(language, folder, servers):
    """With the clients' default ping interval, it would take longer than HANG_S."""
    (name, words), (last_line, writer), log = LANGUAGES[language], WRITERS[language], folder / "writer.log"
    start = application("key-value", folder, servers)
    before, found, after = code_of(text_of("key-value", LOGIN), language).partition(last_line)
    assert found
    (folder / name).write_text(before + writer + after)

    def servers_used():
        return re.findall(r"(?m)^put through (.*)\n", log.read_text())

    program = Process(["env", "-C", folder, *start, *words, name], log, env=environment(folder, servers))
    try:
        until(servers_used, log.read_text)
        silent = next(server for server in servers if server.name == servers_used()[-1])
        silent.signal(signal.SIGSTOP)
        known = len(servers_used())
        until(lambda: set(servers_used()[known:]) - {silent.name}, log.read_text)
        silent.kill()
    finally:
        program.kill()
        program.wait()


def run_one(options, test, topic, where):
    with tempfile.TemporaryDirectory() as name, started(options.binary, where, name) as servers:
        folder = Path(name)
        (folder / "node_modules").symlink_to(MODULES)
        (folder / "nats").symlink_to(options.cli.resolve())
        (folder / "holdwater").symlink_to(options.binary)
        test(topic, folder, servers)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--binary", required=True, type=os.path.abspath)
    parser.add_argument("--cli", type=Path, default=ROOT / ".deps/nats", help="the nats tool")
    options = runner.parse(parser, jobs=4)
    for test, names, places in (
        (failovers, failover.WORKLOADS, (INIT,)),
        (example, topics(), (ONE, THREE)),
        (recipe, RECIPES, (INIT,)),
        (leader_gets, ("sessions",), (DECLARED,)),
        (guide, GUIDES, (ONE, THREE, INIT)),
        (login, ("key-value",), (INIT,)),
        (silent_host, WRITERS, (INIT,)),
    ):
        for topic in names:
            for where in places:
                runner.add(f"{test.__name__} {topic} on {where}", functools.partial(run_one, test=test, topic=topic, where=where), topic)
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
