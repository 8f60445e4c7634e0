"""The cluster block and the flags: what is taken, and what is said of mistakes."""

import os
import subprocess
import tempfile

from lib.cluster.rig import Cluster
from lib.server import free_port, until
from run import test

MISTAKES = [
    ("cluster: 5", "Expected map to define cluster"),
    ('cluster { name: "a b" }', "cluster name cannot contain spaces"),
    ('cluster { listen: "x" }', 'could not parse address string "x"'),
    (
        "cluster { authorization { users: [{user: a, password: b}] } }",
        "Cluster authorization does not allow multiple users",
    ),
    ("cluster { authorization { token: b } }", "Cluster authorization does not support tokens"),
    ('cluster { routes: ["nats://h:xx"] }', 'error parsing route url ["nats://h:xx"]'),
    (
        "cluster { permissions { allow_responses: true } }",
        "Cluster permissions do not support dynamic responses",
    ),
    ("cluster { compression: 5 }", 'field "compression" should be a boolean or a structure'),
    ("cluster { write_timeout: zz }", "write_timeout must be 'default', 'close' or 'retry'"),
    ("cluster { bogus: 1 }", 'unknown field "bogus"'),
]


@test()
def mistakes_are_named_alike(context):
    with tempfile.TemporaryDirectory() as folder:
        path = os.path.join(folder, "c.conf")
        for text, said in MISTAKES:
            with open(path, "w") as file:
                file.write(text)
            done = subprocess.run(
                [context.binary, "-t", "-c", path], capture_output=True, text=True, check=False
            )
            assert done.returncode == 1 and said in done.stderr + done.stdout, (text, done)


@test()
def flags_are_enough(context):
    """Without a file and without a name, which is that of the higher one then."""
    with Cluster(context.binary, 0) as cluster:
        route = f"nats://u:p@127.0.0.1:{free_port()}"
        one, two = (cluster.add(name) for name in ("n1", "n2"))
        for member in (one, two):
            member.text = lambda: ""
        one.args += ["--cluster", route, "-n", "n1"]
        two.args += ["--cluster", "nats://127.0.0.1:-1", "--routes", route, "-n", "n2"]
        one.start(), two.start()
        cluster.until_whole()
        assert one.get("/varz")["cluster"]["name"] == two.get("/varz")["cluster"]["name"] != ""


@test()
def routes_need_a_port(context):
    done = subprocess.run(
        [context.binary, "-p", "-1", "--routes", "nats://127.0.0.1:1"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 1
    assert "solicited routes require cluster capabilities, e.g. --cluster" in done.stderr


@test(only_ours=True)  # there only one of the two dials
def others_hear_the_advertised_address(context):
    """The third server dials the second where that says, which is not where it listens."""
    with Cluster(context.binary, 1, conf="debug: true\n") as cluster:
        cluster.add("n2", block='advertise: "127.0.0.2:1"').start()
        third = cluster.add("n3").start()
        third.until_logged("127.0.0.2:1")


@test(only_ours=True)
def a_route_to_a_server_that_is_known_changes_no_link(context):
    with Cluster(context.binary) as cluster:
        cluster.until_whole()
        pair = cluster["n2"], cluster["n3"]  # they know each other from n1

        def links():
            return [sorted((r["rid"], r["remote_name"]) for r in m.get("/routez")["routes"]) for m in pair]

        before = links()
        for member, other in (pair, pair[::-1]):
            member.reload(routes=[*member.routes, other.route])
            member.until_logged("Reloaded")
        cluster.until_whole()
        assert links() == before


@test()
def a_configured_route_is_shown_so_whichever_server_has_dialled(context):
    def shown(member):
        return {(r["is_configured"], r["did_solicit"]) for r in member.get("/routez")["routes"]}

    with Cluster(context.binary, 2) as cluster:
        cluster.until_whole()
        assert [shown(member) for member in cluster] == [{(False, False)}, {(True, True)}]
        cluster["n1"].reload(routes=[cluster["n2"].route])
        until(lambda: all(shown(member) == {(True, True)} for member in cluster), "both have the route")


@test(only_ours=True)
def connect_retries_bring_back_a_server_whichever_had_dialled(context):
    for name in ("n2", "n3"):
        with Cluster(context.binary, block="connect_retries: 1000") as cluster:
            cluster.until_whole()
            cluster["n1"].stop()
            cluster[name].stop()
            cluster[name].start()
            until(lambda: cluster[name].remotes() == 1, f"a link to {name}")
