"""The S3 port gives nobody what the client port refuses."""

import contextlib
import json
import tempfile

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from lib.certs import Certs
from lib.identity import Key
from lib.s3.access import login, outcome, post
from lib.s3.deployments import ACCOUNTS, PASSWORD, USER
from lib.s3.port import Raw, head, reload
from lib.server import until
from run import test

DENIED = "AccessDenied"


@test(servers=(1,))
def web_pages_cannot_use_the_no_auth_user_of_the_server(context):
    conf = ACCOUNTS.replace(PASSWORD, USER) + f"no_auth_user: {USER}\n"
    with context.start(conf=conf, s3=f"keys: [{{id: K, secret: word, user: {USER}}}]") as servers:
        server, page = servers[0], {"Origin": "http://page.test"}
        assert servers.request("PUT", "/b12", key=None).status == 200

        def attempts(key, secret=None):
            foreign = (page, {"Host": "rebound.test"})
            return {outcome(servers.request("PUT", "/b12/k", b"", each, key=key, secret=secret)) for each in foreign}

        assert (attempts(None), attempts(USER, USER), attempts("K", "word")) == ({DENIED}, {DENIED}, {200})
        assert outcome(post(servers, {"key": "k"}, b"", headers=page)) == DENIED
        assert login(servers, USER, USER) == 200
        warning = server.get("/varz")["s3"]["warning"]
        assert "Unsigned S3 requests" in warning
        server.until_logged(warning)
        reload(server, "keys:", f"no_auth_user: {USER}, keys:")
        until(lambda: attempts(None) == {200}, "the user of the s3 block")
        assert "warning" not in server.get("/varz")["s3"]


@test(servers=(1,))
def logins_of_clients_need_the_tls_of_the_client_port(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        for users, demand, password_beside_keys in (
            ("", "verify: true", DENIED),
            (ACCOUNTS + f"no_auth_user: {USER}\n", "verify_and_map: true", DENIED),
            (ACCOUNTS, f'verify: true, pinned_certs: ["{"a" * 64}"]', DENIED),
            (ACCOUNTS, "", 200),
        ):
            with context.start(conf=f"{users}tls {{ {certs.block(more=demand)} }}\n", s3="replicas: 1") as servers:
                assert [login(servers, None), login(servers, USER, PASSWORD)] == [DENIED] * 2, demand
                servers[0].until_logged("The S3 port refuses all requests")
                reload(servers[0], "replicas: 1", f"keys: [{{id: K, secret: word {users and ', user: ' + USER} }}]")
                until(lambda: login(servers, "K", "word") == 200, "the key")
                assert [login(servers, None), login(servers, USER, PASSWORD)] == [DENIED, password_beside_keys]


@test()
def only_users_that_could_read_through_nats_read(context):
    deaf = 'subscribe { deny: ">" }'
    users = {  # name: permissions, and the buckets that it reads
        "device": (deaf, ()),
        "broad": (f'publish: ["$JS.API.>", "$O.>"], {deaf}', ()),
        "cancelled": ('subscribe { allow: "a.b", deny: "a.>" }', ()),
        "named": (f'publish: ["$JS.API.STREAM.MSG.GET.OBJ_plain", "$O.out.>"], {deaf}', ("plain",)),
        "direct": ('publish { deny: ["$O.plain.>", "$JS.API.STREAM.>", "$JS.API.CONSUMER.>"] }', ("fast",)),
        "tokens": ('publish: ["$O.out.C.*", "$O.out.M.*", "$JS.API.>"], subscribe: "own.>"', ("plain", "fast")),
    }
    listed = "".join(f"{{user: {name}, password: word, permissions {{ {rules} }} }}, " for name, (rules, _) in users.items())
    with context.start(conf=ACCOUNTS.replace("users: [", "users: [" + listed, 1)) as servers, servers.wire() as wire:
        client = servers.client()
        for bucket in "plain", "fast", "out":
            client.create_bucket(Bucket=bucket)
            client.put_object(Bucket=bucket, Key="k", Body=b"data")
        upload = client.create_multipart_upload(Bucket="plain", Key="k")["UploadId"]
        link = {"name": "lnk", "bucket": "fast", "nuid": "n", "options": {"link": {"bucket": "plain", "name": "k"}}}
        assert b"error" not in wire.request("$O.fast.M.bG5r", json.dumps(link)).data
        config = servers.stream_info("plain")["config"] | {"allow_direct": False}
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_plain", config)
        at = servers.leader("plain") + 1

        def ask(name, target, method="GET", headers=None):
            return outcome(servers.request(method, target, b"", headers, at, name, "word"))

        for name, (_, readable) in users.items():
            assert ask(name, "/out/k", "PUT") == 200, name
            for bucket in "plain", "fast":
                reads = ("/k", "/k?tagging", "/k?acl", "", "?uploads", "?location")
                got = [ask(name, f"/{bucket}{read}") for read in reads]
                got.append(ask(name, "/out/copy", "PUT", {"x-amz-copy-source": f"{bucket}/k"}))
                assert set(got) == {200 if bucket in readable else DENIED}, (name, bucket, got)
        for target in "/fast/lnk", f"/plain/k?uploadId={upload}":
            assert (ask("direct", target), ask("tokens", target)) == (DENIED, 200), target
        assert (ask("device", "/"), ask("tokens", "/")) == (DENIED, 200)


@test(servers=(1,))
def a_jwt_without_subscriptions_writes_and_does_not_read(context):
    operator, system, account = Key("O"), Key("A"), Key("A")
    tokens = {
        system.public: operator.account(system),
        account.public: operator.account(account, limits={"disk_storage": -1, "streams": -1, "consumer": -1}),
    }
    conf = f"operator: {operator.operator(system_account=system.public)}\nresolver: MEMORY\nresolver_preload: {json.dumps(tokens)}\n"
    keys = f'keys: [{{id: {USER}, secret: {PASSWORD}, jwt: "{account.user(Key("U"), subs=0)}"}}]'
    with context.start(conf=conf, s3=keys) as servers:
        requests = ("PUT", "/b12"), ("PUT", "/b12/k"), ("GET", "/b12/k")
        assert [outcome(servers.request(*request)) for request in requests] == [200, 200, DENIED]


@test(servers=(1,))
def visitors_leave_connections_for_logins(context):
    of_account = ACCOUNTS.replace("users:", "limits { max_connections: 10 }, users:", 1)
    upload = head("PUT", "/b12/k", "Expect: 100-continue", length=1)
    for conf in of_account, ACCOUNTS + "max_connections: 10\n":
        for request, statuses in (head("GET", "/b12/k"), [404] * 10), (upload, [100] * 5 + [503] * 5):
            with context.start(conf=conf, s3=f"no_auth_user: {USER}") as servers, contextlib.ExitStack() as stack:
                assert servers.request("PUT", "/b12").status == 200
                for status in statuses:
                    visitor = stack.enter_context(Raw(servers[0]))
                    response = visitor.ask(request)
                    assert response.status == status, response
                    if response.headers["Connection"] == "close":
                        visitor.half_close()
                        assert visitor.file.read() == b""
                with servers.wire() as wire:
                    assert "error" not in wire.api("INFO")
                    assert servers.request("PUT", "/b12/signed").status == 200


@test(servers=(1,))
def a_signature_holds_without_the_headers_that_proxies_remove(context):
    class SignsEverything(S3SigV4Auth):
        def headers_to_sign(self, request):
            headers = super().headers_to_sign(request)
            for name, value in request.headers.items():
                if name not in headers:
                    headers[name.lower()] = value
            return headers

    with context.start() as servers:
        servers.client().create_bucket(Bucket="b12")

        def put_without(name, value):
            request = AWSRequest("PUT", servers[0].s3_url + "/b12/k", {name: value}, b"data")
            SignsEverything(Credentials(USER, PASSWORD), "s3", "us-east-1").add_auth(request)
            assert name in request.headers["Authorization"]
            del request.headers[name]
            return servers.request("PUT", "/b12/k", b"data", dict(request.headers), key=None)

        for header in ("expect", "100-continue"), ("expect", "100-Continue"), ("transfer-encoding", "chunked"):
            assert put_without(*header).status == 200, header
        assert put_without("expect", "other").code == "SignatureDoesNotMatch"
        response = put_without("if-none-match", "*")
        assert response.status == 403 and b"missing from the request: if-none-match" in response.body


@test(servers=(1,))
def a_file_name_cannot_inflate_a_form(context):
    with context.start(conf="") as servers:
        fields = {"key": "k", "a": "${filename}" * 1750}
        assert post(servers, fields, b"").code == "MaxPostPreDataLengthExceededError"
