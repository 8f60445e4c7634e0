"""What the server says about mistakes in its configuration and its command line."""

import subprocess
import tempfile

from lib.server import Server
from run import test


@test()
def a_wrong_value_gets_an_example(context):
    for conf, words in [
        ("websocket: 8080", 'instead of "8080" write, for example, websocket: { port'),
        ('leafnodes { remotes: "nats://a:secret@hub" }', "remotes: [{ url"),
        ("jetstream { max_file: lots }", 'instead of "lots" write, for example, 10GB'),
        ("jetstream { max_file: 1.5 }", 'such as 100 or 64MB, but got "1.5"'),
        ("jetstream { max_file: 1.5GB }", "a unit follows a whole number"),
        ("max_payload: 1 MB", "without a blank"),
        ('ping_interval: "2 min"', '"2 min"; write, for example, "250ms"'),
    ]:
        with tempfile.NamedTemporaryFile("w") as file:
            print(conf, file=file, flush=True)
            command = [context.binary, "-t", "-c", file.name]
            done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 1 and words in done.stderr, done.stderr
        assert "secret" not in done.stderr


@test()
def sizes_and_ports_may_stand_in_quotes(context):
    sizes = 'max_file: "2GB", max_mem: "64mb"'
    with Server(context.binary, 'http: "-1"\n', jetstream=sizes, monitor=True) as server:
        config = server.get("/jsz")["config"]
        assert (config["max_storage"], config["max_memory"]) == (2 << 30, 64 << 20)


@test()
def a_wrong_command_gets_a_suggestion(context):
    for command, code, words in [
        (["holdwater", "bakup"], 2, 'did you mean "backup"?'),
        (["holdwater", "-D", "backup"], 2, "before all flags"),
        (["nats-server", "bakup"], 1, 'unrecognized command: "bakup"\n'),
    ]:
        done = subprocess.run(command, executable=context.binary, capture_output=True, text=True)
        assert done.returncode == code and words in done.stderr, done.stderr
