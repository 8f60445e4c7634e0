"""What a new operator meets: -t, passwords in URLs, JSON files, and the commands that we print."""

import json
import re

from lib.blackbox.starts import checked
from lib.paths import ROOT
from lib.server import Server
from run import test


@test()
def the_check_fails_on_an_s3_port_that_cannot_start(context):
    for text, cause in (
        ("s3 { port: -1 }", "needs JetStream"),
        ("jetstream {}, s3 { port: -1, replicas: 3 }", "need a cluster"),
    ):
        code, said = checked(context, text)
        assert code == 1 and cause in said and "is valid" not in said, said
    assert checked(context, "s3 { port: -1 }", "-js")[0] == 0


@test()
def a_strict_check_fails_on_what_a_start_refuses(context):
    for text, cause in (
        ("gateway { name: east }", "has no port"),
        ("max_payload: 2MB, max_pending: 1MB", "cannot be higher"),
    ):
        code, said = checked(context, text)
        assert code == 0 and "--strict" in said, said
        code, said = checked(context, text, "--strict")
        assert code == 1 and cause in said and "is valid" not in said, said
    assert checked(context, "port: -1", "--strict")[0] == 0


@test()
def a_slash_in_the_password_of_a_url_is_explained_and_not_shown(context):
    for text in (
        'gateway { name: a, port: -1, gateways: [{name: b, url: "nats://%s"}] }',
        'cluster { name: a, port: -1, routes: ["nats://%s"] }',
        'leafnodes { remotes: [{url: "nats://%s"}] }',
        'leafnodes { remotes: [{url: "ws://127.0.0.1:1", proxy { url: "http://%s" }}] }',
    ):
        # With digits before the slash the URL is valid, and has the host "u".
        for password, wanted in ("top/secret", 1), ("12/secret", 0), ("top%2Fsecret", 0):
            code, said = checked(context, text % f"u:{password}@127.0.0.1:1")
            assert code == wanted and "secret" not in said, said
            assert ("escaped as %2F" in said) == ("/" in password), said
    url = "nats://u:top/secret@127.0.0.1:1"
    for flags in ["--cluster", url], ["--cluster", "nats://127.0.0.1:2", "--routes", url]:
        code, said = checked(context, "port: -1", *flags)
        assert code == 1 and "escaped as %2F" in said and "secret" not in said, said


@test()
def a_configuration_takes_the_escapes_of_json(context):
    metadata = {"place": "café 水 \U0001f30a/\b\f"}
    text = json.dumps(metadata).replace("/", r"\/")
    with Server(context.binary, f"server_metadata: {text}\n", jetstream=False, monitor=True) as server:
        assert server.get("/varz")["metadata"] == metadata
    for escape, cause in (
        (r"\u", "four hexadecimal digits"),
        (r"\u00g9", "four hexadecimal digits"),
        (r"\ud83c", "surrogate"),
        (r"\ud83c\u0041", "surrogate"),
        (r"\udf0a\udf0a", "surrogate"),
    ):
        code, said = checked(context, f'server_name: "{escape}"')
        assert code == 1 and cause in said, said


@test()
def the_readme_the_banners_and_the_guides_create_no_name_in_two_ways(context):
    creation = re.compile(r"(kv add |stream add |object add |s3 mb s3://|PUT \$url/|PUT http://[\d.:]+/)(\w+)( .*|$)", re.M)
    paths = [ROOT / name for name in ("README.md", "run", "tools/local-cluster", "tools/s3-hint")]
    paths += [ROOT / f"docs/guide/{name}.md" for name in ("key-value", "files", "streams")]
    first = {}
    for path in paths:
        found = creation.findall(path.read_text())
        assert found, path
        for verb, name, flags in found:
            kind = verb if verb.startswith(("kv", "stream")) else "object"
            assert first.setdefault((kind, name), verb + flags) == verb + flags, (path, name)
