"""Options and probes of nats-server 2.15.4 either work or are refused by name."""

import signal
import subprocess
import tempfile
import urllib.error

from lib.blackbox.leafnodes import hub_block, node, remote_block
from lib.server import Server, free_port, until
from lib.wire import Wire
from run import test


def probe(server, query):
    try:
        server.get(f"/healthz?{query}")
    except urllib.error.HTTPError as error:
        return error.code
    return 200


@test()
def the_leafnode_probe_fails_when_the_pings_of_the_block_find_a_silent_hub(context):
    port, query = free_port(), "leaf-remotes-connected=true"
    conf = f'ping_interval: "1h", ping_max: 100000\nleafnodes {{ {remote_block(port)} ping_interval: "200ms", ping_max: 3 }}\n'
    with Server(context.binary, conf, jetstream=False, monitor=True) as leaf:
        assert [probe(leaf, query), probe(leaf, "")] == [503, 200]
        with node(context, hub_block(port)) as hub:
            until(lambda: probe(leaf, query) == 200)
            assert probe(hub, query) == 200
            hub.signal(signal.SIGSTOP)
            try:
                until(lambda: probe(leaf, query) == 503)
            finally:
                hub.signal(signal.SIGCONT)


@test()
def a_probe_with_an_unknown_condition_fails(context):
    with Server(context.binary, "accounts { $SYS { users: [{ user: s, password: s }] } }", jetstream=False, monitor=True) as server:
        answers = {"operators-valid=true": 400, "js-setled=1": 400, "operators-valid=false": 200, "_=1&probe-id=a": 200, "leaf-remotes-connected=true": 200}
        assert {query: probe(server, query) for query in answers} == answers
        with Wire(server.port, {"user": "s", "pass": "s"}) as wire:
            assert b"unknown condition" in wire.request("$SYS.REQ.SERVER.PING.HEALTHZ", '{"operators-valid":true}').data


@test()
def newer_options_that_would_have_no_effect_are_refused_by_name(context):
    for conf, name in {
        "max_connect_line: 8192": "max_connect_line",
        "allowed_algorithms: [ed25519]": "allowed_algorithms",
        'ocsp { allowed_clockskew: "10s" }': "allowed_clockskew",
        "tls { verify: optional }": "verify: optional",
        'mappings { "a.{{ Account-Hash() }}": b }': "account-hash",
        'accounts { A { exports: [{ stream: "a.{{account-hash()}}" }] } }': "account-hash",
    }.items():
        with tempfile.NamedTemporaryFile("w") as file:
            print(conf, file=file, flush=True)
            done = subprocess.run([context.binary, "-t", "-c", file.name], capture_output=True, text=True)
        assert done.returncode == 1 and f'"{name}" is not supported' in done.stderr, done.stderr
