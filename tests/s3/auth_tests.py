"""Signatures, logins, the digests and framing of bodies, and forms."""

import contextlib
import hashlib
import http.client
import http.server
import io
import json
import random
import ssl
import tempfile
import time
import urllib.parse
import zlib
from datetime import timedelta

import minio
from botocore import UNSIGNED
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from lib.certs import Certs
from lib.identity import Key
from lib.s3.access import b64, content, login, outcome, post, resolver, signed_form
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, USER, Response, error_of
from lib.server import HANG_S, until
from run import test

BCRYPT = "$2a$04$" + "N9qo8uLOickgx2ZMRZoMye" + "IjZAgcfl7p92ldGxad68LJZdL17lhWy"


def crc32(data):
    return b64(zlib.crc32(data).to_bytes(4, "big"))


def connect(server):
    return contextlib.closing(
        http.client.HTTPConnection("127.0.0.1", server.s3_port, timeout=HANG_S)
    )


def response_of(connection):
    response = connection.getresponse()
    return Response(response.status, response.headers, response.read())


def ask(connection, servers, method, target, body=b"", **login):
    """One more request on an open connection, which must stay the same."""
    before = connection.sock
    connection.request(method, target, body, servers.signed_headers(method, target, body, **login))
    result = outcome(response_of(connection))
    assert before in (None, connection.sock), "the connection was closed"
    return result


@test()
def signatures_of_real_clients_match(context):
    with context.start(s3='domain: "s3.test"') as servers:
        servers.client().create_bucket(Bucket="b12")
        at = servers.leader("b12") + 1
        clients = [servers.client(at, signature_version=version) for version in ("s3v4", "s3")]
        for client in clients:
            for key in ("a b+c", "//x/../y/", "é€😀", "%41?#&=", "~!*'()$,;:@[]"):
                client.put_object(
                    Bucket="b12", Key=key, Body=key.encode(), Metadata={"note": "a   b"}
                )
                assert client.list_objects(Bucket="b12", Prefix=key)["Contents"][0]["Key"] == key
                where = {
                    "Bucket": "b12",
                    "Key": key,
                    "ResponseContentDisposition": 'inline; filename="a b+c"',
                }
                assert (
                    servers.request("GET", client.generate_presigned_url("get_object", where)).body
                    == key.encode()
                )

            where = {
                "Bucket": "b12",
                "Key": "link",
                "ContentType": "text/x",
                "Metadata": {"a": "1"},
            }
            url = client.generate_presigned_url("put_object", where)
            headers = {"Content-Type": "text/x", "x-amz-meta-a": "1"}
            assert outcome(servers.request("PUT", url, b"by link", headers)) == 200
            assert client.head_object(Bucket="b12", Key="link")["Metadata"] == {"a": "1"}
            for method, changed_url, changed_headers in (
                ("DELETE", url, headers),
                ("PUT", url.replace("/link", "/other"), headers),
                ("PUT", url + "&x-amz-copy-source=b12/other", headers),
                ("PUT", url + "&tagging", headers),
                ("PUT", url, headers | {"Content-Type": "text/html"}),
                ("PUT", url, headers | {"x-amz-tagging": "a=b"}),
            ):
                assert (
                    servers.request(method, changed_url, b"forged", changed_headers).status == 403
                ), changed_url
            expired = servers.request(
                "PUT", client.generate_presigned_url("put_object", where, ExpiresIn=0)
            )
            assert expired.code == "AccessDenied" and b"expired" in expired.body
            assert content(client, "b12", "link") == b"by link"

        for client in clients:  # boto3 makes no virtual hosts of an IP address
            client.meta.events.register(
                "before-sign",
                lambda request, **_: setattr(request, "url", "http://b12.s3.test/link"),
            )
            query = urllib.parse.urlsplit(
                client.generate_presigned_url("get_object", {"Bucket": "b12", "Key": "link"})
            )
            got = servers.request(
                "GET", f"/link?{query.query}", headers={"Host": "b12.s3.test"}, at=at, key=None
            )
            assert got.body == b"by link", got

        other = minio.Minio(
            f"127.0.0.1:{servers[at].s3_port}",
            access_key=USER,
            secret_key=PASSWORD,
            secure=False,
            region="mars-1",
        )
        other.put_object("b12", "m ~+é", io.BytesIO(b"minio"), 5)
        url = other.presigned_get_object("b12", "m ~+é", expires=timedelta(days=7))
        assert servers.request("GET", url).body == b"minio"

        with connect(servers[at]) as connection:
            headers = servers.signed_headers(
                "PUT", "/b12/twice", headers={"x-amz-meta-a": "1,2 3"}, at=at
            )
            connection.putrequest("PUT", "/b12/twice")
            for name, value in [
                *headers.items(),
                ("Content-Length", "0"),
                ("x-amz-meta-a", " 2 \t 3 "),
            ]:
                connection.putheader(name, "1" if value == "1,2 3" else value)
            connection.endheaders()
            assert outcome(response_of(connection)) == 200

        wrong = servers.request("GET", "/b12/link", at=at, secret="guess")
        assert wrong.code == "SignatureDoesNotMatch" and b"<CanonicalRequest>GET" in wrong.body
        assert servers.request("GET", "/", at=at, key="nobody").code == "InvalidAccessKeyId"
        assert servers.request("GET", "/b12/link", at=at, key=None).code == "AccessDenied"
        token = servers.request("GET", "/", headers={"x-amz-security-token": "t"}, key=None)
        assert token.status == 501 and b"x-amz-security-token" in token.body


class DeclaredPayload(S3SigV4Auth):
    """Signs the x-amz-content-sha256 that it is given."""

    def __init__(self, mode):
        super().__init__(Credentials(USER, PASSWORD), "s3", "us-east-1")
        self.mode = mode

    def payload(self, request):
        return self.mode


def put_as(servers, at, mode, headers, body):
    """body: bytes, or a function that makes them, given one that signs the next chunk or trailer."""
    request, signer = (
        AWSRequest("PUT", servers[at].s3_url + "/b12/k", headers),
        DeclaredPayload(mode),
    )
    signer.add_auth(request)
    previous = request.headers["Authorization"].rpartition("=")[2]

    def sign(kind, *texts):
        nonlocal previous
        hashes = [hashlib.sha256(text).hexdigest() for text in texts]
        lines = [
            f"AWS4-HMAC-SHA256-{kind}",
            request.context["timestamp"],
            signer.credential_scope(request),
            previous,
        ]
        previous = signer.signature("\n".join(lines + hashes), request)
        return previous.encode()

    body = body(sign) if callable(body) else body
    return outcome(servers.request("PUT", "/b12/k", body, dict(request.headers), at, key=None))


def in_chunks(data, trailer=b"", is_signed=True, change=lambda body: body):
    def make(sign):
        body = b""
        for chunk in [data[start : start + 65536] for start in range(0, len(data), 65536)] + [b""]:
            signature = b";chunk-signature=" + sign("PAYLOAD", b"", chunk) if is_signed else b""
            body += b"%x%s\r\n%s" % (len(chunk), signature, chunk + b"\r\n" if chunk else b"")
        if trailer:
            body += trailer + b"\r\n"
        if trailer and is_signed:
            body += b"x-amz-trailer-signature:" + sign("TRAILER", trailer + b"\n") + b"\r\n"
        return change(body + b"\r\n")

    return make


@test()
def a_body_is_stored_only_if_its_signatures_and_digests_match(context):
    signed, unsigned = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
    plain = "UNSIGNED-PAYLOAD"
    with context.start() as servers:
        client = servers.client()
        client.create_bucket(Bucket="b12")
        at = servers.leader("b12") + 1
        data = b"flip" + random.randbytes(600_000)
        sized = {"x-amz-decoded-content-length": str(len(data))}
        trailed = sized | {
            "x-amz-trailer": "x-amz-checksum-crc32",
            "Content-Encoding": "aws-chunked",
        }
        trailer, md5 = (
            b"x-amz-checksum-crc32:" + crc32(data).encode(),
            b64(hashlib.md5(data).digest()),
        )
        for mode, headers, body in (
            (signed, sized, in_chunks(data)),
            (signed + "-TRAILER", trailed, in_chunks(data, trailer)),
            (unsigned, trailed, in_chunks(data, trailer, False)),
            (plain, {"Content-MD5": md5, "Content-Encoding": "aws-chunked"}, data),
            (
                hashlib.sha256(data).hexdigest(),
                {"x-amz-checksum-sha1": b64(hashlib.sha1(data).digest())},
                data,
            ),
        ):
            assert put_as(servers, at, mode, headers, body) == 200, mode
            assert content(client, "b12", "k") == data
            client.put_object(Bucket="b12", Key="k", Body=b"old")

        def changed(old, new, trailer=b""):
            return in_chunks(data, trailer, change=lambda body: body.replace(old, new))

        def length(more):
            return {"x-amz-decoded-content-length": str(len(data) + more)}

        bad_trailer = b"x-amz-checksum-crc32:AAAAAQ=="
        for want, mode, headers, body in (
            ("SignatureDoesNotMatch", signed, sized, changed(b"flip", b"flop")),
            (
                "SignatureDoesNotMatch",
                signed + "-TRAILER",
                trailed,
                changed(bad_trailer, trailer, bad_trailer),
            ),
            ("IncompleteBody", signed, sized, in_chunks(data, is_signed=False)),
            ("IncompleteBody", signed, sized, in_chunks(data, change=lambda body: body[:-86])),
            ("IncompleteBody", signed, length(1), in_chunks(data)),
            ("IncompleteBody", signed, length(-1), in_chunks(data)),
            ("BadDigest", unsigned, trailed, in_chunks(data, bad_trailer, False)),
            ("MalformedTrailerError", unsigned, trailed, in_chunks(data, b"", False)),
            ("MalformedTrailerError", unsigned, sized, in_chunks(data, trailer, False)),
            ("XAmzContentSHA256Mismatch", hashlib.sha256(b"other").hexdigest(), {}, data),
            ("InvalidArgument", "no hash", {}, b"new"),
            ("BadDigest", plain, {"Content-MD5": md5}, b"new"),
            ("InvalidDigest", plain, {"Content-MD5": "YQ=="}, b"new"),
            ("BadDigest", plain, {"x-amz-checksum-crc64nvme": "AAAAAAAAAAE="}, b"new"),
            ("InvalidRequest", plain, {"x-amz-checksum-crc32": "YQ=="}, b"new"),
            (
                "InvalidRequest",
                plain,
                {"x-amz-checksum-crc32": "AAAAAQ==", "x-amz-checksum-crc32c": "AAAAAQ=="},
                b"",
            ),
            ("InvalidRequest", plain, {"x-amz-sdk-checksum-algorithm": "CRC32"}, b"new"),
            ("NotImplemented", plain, {"x-amz-sdk-checksum-algorithm": "XXHASH3"}, b"new"),
            ("NotImplemented", unsigned, {"x-amz-trailer": "x-amz-checksum-sha512"}, b"0\r\n\r\n"),
        ):
            assert (got := put_as(servers, at, mode, headers, body)) == want, (
                got,
                want,
                mode,
                headers,
            )
        assert content(client, "b12", "k") == b"old"


NKEY = Key("U").public
USERS = f"""accounts {{
  A {{ jetstream: enabled, users: [
    {{user: {USER}, password: {PASSWORD}}}
    {{user: hashed, password: "{BCRYPT}"}}
    {{nkey: {NKEY}}}
    {{user: public, permissions: {{publish: "$JS.API.STREAM.MSG.GET.OBJ_b12"}}}}
    {{user: writer, password: first-secret, permissions: {{publish: ["$O.b12.>"]}}}}
    {{user: nats, password: nats-secret, allowed_connection_types: [STANDARD]}}
    {{user: only, password: only-secret, allowed_connection_types: [s3]}}
    {{user: proxied, password: proxied-secret, proxy_required: true}}
  ] }}
  B {{ jetstream: enabled, users: [{{user: bob, password: bob-secret}}] }}
}}
"""
HASHED_KEY = "{id: HASHED, secret: hashed-secret, user: hashed}"
KEYS = f"no_auth_user: public, keys: [{HASHED_KEY}, {{id: NK, secret: nkey-secret, user: {NKEY}}}]"


@test()
def each_request_has_its_own_user_and_a_reload_holds_from_the_next(context):
    with context.start(conf=USERS + "debug: true\n", s3=KEYS) as servers:
        for key, secret in ((USER, PASSWORD), ("bob", "bob-secret")):
            client = servers.client(key=key, secret=secret)
            client.create_bucket(Bucket="b12")
            client.put_object(Bucket="b12", Key="k", Body=key.encode())
        at = servers.leader("b12") + 1
        server = servers[at]
        for key, secret, want in (
            ("bob", "bob-secret", b"bob"),
            ("HASHED", "hashed-secret", b"app"),
            ("NK", "nkey-secret", b"app"),
            ("only", "only-secret", b"app"),
            (None, None, b"app"),
            ("hashed", BCRYPT, "InvalidAccessKeyId"),
            (NKEY, "", "InvalidAccessKeyId"),
            ("public", "", "InvalidAccessKeyId"),
            ("nobody", "guess", "InvalidAccessKeyId"),
            (USER, "guess", "SignatureDoesNotMatch"),
            ("writer", "first-secret", "AccessDenied"),
            ("nats", "nats-secret", "AccessDenied"),
            ("proxied", "proxied-secret", "AccessDenied"),
        ):
            got = servers.request("GET", "/b12/k", at=at, key=key, secret=secret)
            assert (got.code or got.body) == want, (key, got)
        assert servers.request("PUT", "/b12/k", at=at, key=None).code == "AccessDenied"
        server.until_logged('authentication error - Key "nats": connection type not allowed')
        server.until_logged(
            'Publish Violation - User "writer", Subject "$JS.API.STREAM.MSG.GET.OBJ_b12"'
        )

        with connect(server) as connection, connect(server) as slow:

            def put(key, secret):
                return ask(
                    connection, servers, "PUT", "/b12/new", b"new", at=at, key=key, secret=secret
                )

            def reload(old, new):
                assert old in server.more
                server.reload(more=server.more.replace(old, new))

            assert [put("writer", "first-secret"), put("writer", "guess")] == [
                200,
                "SignatureDoesNotMatch",
            ]
            assert [put("HASHED", "first-secret"), put("HASHED", "hashed-secret")] == [
                "SignatureDoesNotMatch",
                200,
            ]
            reload(HASHED_KEY + ",", "")
            until(
                lambda: put("HASHED", "hashed-secret") == "InvalidAccessKeyId", "the end of the key"
            )

            data = random.randbytes(MIB)
            headers = servers.signed_headers(
                "PUT", "/b12/slow", data, at=at, key="writer", secret="first-secret"
            )
            slow.request(
                "PUT",
                "/b12/slow",
                None,
                headers | {"Content-Length": len(data), "Expect": "100-continue"},
            )
            assert slow.sock.recv(100).startswith(b"HTTP/1.1 100")
            assert put("writer", "first-secret") == 200
            reload("first-secret", "second-secret")
            until(
                lambda: put("writer", "first-secret") == "SignatureDoesNotMatch",
                "the end of the password",
            )
            assert put("writer", "second-secret") == 200
            reload('"$O.b12.>"', '"$O.other.>"')
            until(
                lambda: put("writer", "second-secret") == "AccessDenied",
                "the end of the permission",
            )
            slow.send(data)
            assert outcome(response_of(slow)) == 200
            assert content(servers.client(), "b12", "slow") == data

            def guess():
                put(USER, "guess")
                return "Not all refused S3 requests are logged" in server.log_text()

            assert any(guess() for _ in range(5000))
        url = servers.client(at, signature_version="s3v4").generate_presigned_url("list_buckets")
        assert servers.request("PUT", url).status == 403
        assert (
            "-secret" not in server.log_text() and url.rpartition("=")[2] not in server.log_text()
        )


@test(servers=(1,))
def a_single_user_a_token_and_a_callout(context):
    with context.start(conf="authorization { user: ann, password: word }\n") as servers:
        server = servers[0]
        assert [login(servers, "ann", "word"), login(servers, "bo", "word")] == [
            200,
            "InvalidAccessKeyId",
        ]

        server.reload(more=server.more.replace("user: ann, password: word", "token: the-token"))
        until(lambda: login(servers, "bo", "the-token") == 200, "the token")
        assert [login(servers, "the-token"), login(servers, None)] == [
            "SignatureDoesNotMatch",
            "AccessDenied",
        ]
        server.until_logged('Key "[REDACTED]"')
        assert "the-token" not in server.log_text()

    users = "users: [{user: auth, password: word}, {user: ann, password: word}]"
    callout = f"auth_callout {{ issuer: {Key('A').public}, auth_users: [auth] }}"
    with context.start(conf=f"authorization {{ {users}, {callout} }}\n") as servers:
        assert [login(servers, "auth", "word"), login(servers, "ann", "word")] == [
            200,
            "AccessDenied",
        ]
        servers[0].until_logged("cannot serve S3")


@test(servers=(1,))
def a_server_without_logins_takes_any_signature_but_no_foreign_web_page(context):
    only_system = "accounts { SYS { users: [{user: sys, password: sys}] } }\nsystem_account: SYS\n"
    for conf in ("", only_system):
        with context.start(
            conf=conf + "console_hosts: [dev.test]\n", s3='domain: "s3.test"'
        ) as servers:
            client, server = servers.client(), servers[0]
            client.create_bucket(Bucket="b12")
            sized = {"x-amz-decoded-content-length": "3"}
            assert (
                put_as(servers, 0, "STREAMING-AWS4-HMAC-SHA256-PAYLOAD", sized, in_chunks(b"abc"))
                == 200
            )
            assert content(servers.client(signature_version=UNSIGNED), "b12", "k") == b"abc"
            for host in ("localhost:1", "[::1]", "dev.test", "s3.test", "b12.s3.test"):
                assert login(servers, "any", Host=host, Origin=f"http://{host}") == 200, host
            assert login(servers, "any", Host="rebound.test") == "AccessDenied"

            page = {"Origin": "http://page.test"}

            def from_page():
                put = servers.request("PUT", "/b12/k", b"page", page, key=None)
                return [outcome(put), outcome(post(servers, {"key": "k"}, b"page", headers=page))]

            assert from_page() == ["AccessDenied"] * 2
            assert content(client, "b12", "k") == b"abc"
            rule = {"AllowedOrigins": [page["Origin"]], "AllowedMethods": ["PUT", "POST"]}
            client.put_bucket_cors(Bucket="b12", CORSConfiguration={"CORSRules": [rule]})
            assert from_page() == [200, 204]

            server.reload(
                more=server.more.replace("domain:", "keys: [{id: K, secret: word}], domain:")
            )
            until(lambda: login(servers, "any") == "InvalidAccessKeyId", "the keys")
            assert [login(servers, "K", "word"), login(servers, None)] == [200, "AccessDenied"]


@test(servers=(1,))
def with_an_operator_a_key_stands_for_a_jwt(context):
    operator, system, account, scoped, web = Key("O"), Key("A"), Key("A"), Key("A"), Key("U")
    template = {"pub": {"allow": ["$O.{{name()}}.>"]}, "subs": -1, "payload": -1}
    claims = {
        "limits": {"disk_storage": -1, "streams": -1, "consumer": -1},
        "signing_keys": [
            {"kind": "user_scope", "key": scoped.public, "role": "r", "template": template}
        ],
    }
    jwts = {
        "web": account.user(web, allowed_connection_types=["S3"]),
        "scoped": scoped.token(Key("U"), "user", "b12", {"issuer_account": account.public}),
        "expired": account.user(Key("U"), top={"exp": int(time.time()) - 5}),
        "elsewhere": account.user(Key("U"), src=["192.0.2.0/24"]),
        "nats": account.user(Key("U"), allowed_connection_types=["STANDARD"]),
        "stranger": Key("A").user(Key("U")),
    }

    def key(name, jwt):
        return f'{{id: {name}, secret: word, jwt: "{jwt}"}}, '

    def conf(where):
        return f"operator: {operator.operator(system_account=system.public)}\n{where}\n"

    tokens = {
        system.public: operator.account(system),
        account.public: operator.account(account, **claims),
    }
    keys = "keys: [" + "".join(key(*entry) for entry in jwts.items()) + "]"
    with (
        resolver(tokens) as url,
        context.start(conf=conf(f'resolver: URL("{url}")'), s3=keys) as servers,
    ):
        for bucket in ("b12", "b34"):  # the first request has the account fetched
            servers.client(key="web", secret="word").create_bucket(Bucket=bucket)
        client = servers.client(key="scoped", secret="word")
        client.put_object(Bucket="b12", Key="k")
        assert error_of(client.put_object, Bucket="b34", Key="k") == "AccessDenied"
        for name in ("expired", "elsewhere", "nats", "stranger", None):
            assert login(servers, name, "word") == "AccessDenied", name
        assert [login(servers, "web"), login(servers, web.public)] == [
            "SignatureDoesNotMatch",
            "InvalidAccessKeyId",
        ]

    with context.start(
        conf=conf(f"resolver: MEMORY\nresolver_preload: {json.dumps(tokens)}"), s3=keys
    ) as servers:
        server = servers[0]
        with connect(server) as connection:

            def ask_as(name):
                return ask(connection, servers, "GET", "/", key=name, secret="word")

            assert ask_as("web") == 200
            now = int(time.time())
            revoking = operator.account(
                account, top={"iat": now + 1}, revocations={web.public: now}, **claims
            )
            brief = key("brief", account.user(Key("U"), top={"exp": now + 2}))
            server.reload(
                more=server.more.replace(tokens[account.public], revoking).replace(
                    "keys: [", "keys: [" + brief
                )
            )
            until(lambda: ask_as("web") == "AccessDenied", "the revocation")
            assert ask_as("brief") == 200 or time.time() >= now + 2
            until(lambda: ask_as("brief") == "AccessDenied", "the expiry")


@test(servers=(1,))
def a_certificate_names_the_user(context):
    with tempfile.TemporaryDirectory() as folder:
        certs = Certs(folder).make("server")
        for name in ("ann", "bo", "eve"):
            certs.make(name, names=f"email:{name}@example.com")
        users = '{user: "ann@example.com"}, {user: "bo@example.com", password: word}, '
        tls = f"tls {{ {certs.block(more='verify_and_map: true')} }}"
        with context.start(
            conf=ACCOUNTS.replace("users: [", "users: [" + users, 1), s3=tls
        ) as servers:
            for name, key, secret, want in (
                ("ann", "any", "any", 200),
                ("bo", "bo@example.com", "word", 200),
                ("bo", "bo@example.com", "guess", "SignatureDoesNotMatch"),
                ("bo", USER, PASSWORD, "AccessDenied"),
                ("eve", USER, PASSWORD, "AccessDenied"),
            ):
                own = ssl.create_default_context(cafile=certs["ca.pem"])
                own.load_cert_chain(certs[f"{name}.pem"], certs[f"{name}.key"])
                connection = http.client.HTTPSConnection(
                    "127.0.0.1", servers[0].s3_port, timeout=HANG_S, context=own
                )
                with contextlib.closing(connection):
                    assert ask(connection, servers, "GET", "/", key=key, secret=secret) == want, (
                        name,
                        key,
                    )


@test()
def a_form_is_stored_if_it_meets_its_policy(context):
    guest = '{user: guest, permissions: {publish: "$O.drop.>"}}, '
    limits = "limits { max_connections: 100 }"  # so that logins have to wait
    conf = ACCOUNTS.replace("users: [", f"{limits}, users: [{guest}", 1)
    with context.start(conf=conf, s3="no_auth_user: guest") as servers:
        client = servers.client()
        for bucket in ("b12", "drop"):
            client.create_bucket(Bucket=bucket)
        at = servers.leader("b12") + 1
        for version, data in (("s3", b""), ("s3v4", random.randbytes(6 * MIB) + b"\r\n--")):
            fields = {"Content-Type": "text/x", "x-amz-meta-from": "a form", "acl": "private"}
            form = servers.client(signature_version=version).generate_presigned_post(
                "b12", "up/${filename}", fields, [{name: value} for name, value in fields.items()]
            )
            response = post(servers, form["fields"], data, at)
            assert (response.status, response.headers["ETag"]) == (
                204,
                f'"{hashlib.md5(data).hexdigest()}"',
            ), response
            got = client.get_object(Bucket="b12", Key="up/photo é.txt")
            assert (got["ContentType"], got["Metadata"]) == ("text/x", {"from": "a form"})
            assert got["Body"].read() == data
            assert post(servers, form["fields"] | {"key": "down"}, b"", at).code == "AccessDenied"
            assert post(servers, form["fields"], b"", at, bucket="drop").code == "AccessDenied"

        etag = hashlib.md5(b"old").hexdigest()
        moved = post(
            servers,
            signed_form(success_action_redirect="https://app.test/done?a=1#top"),
            b"old",
            at,
        )
        assert moved.status == 303
        assert (
            moved.headers["Location"]
            == f"https://app.test/done?a=1&bucket=b12&key=k&etag=%22{etag}%22#top"
        )
        assert post(servers, signed_form(success_action_status="200"), b"old", at).status == 200
        assert post(servers, signed_form(success_action_status="404"), b"old", at).status == 204
        tagging = "<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"
        form = signed_form(
            [["content-length-range", 3, 3]],
            success_action_status="201",
            tagging=tagging,
            x__amz__checksum__crc32=crc32(b"old"),
        )
        created = post(servers, form | {"x-ignore-this": "1"}, b"old", at)
        assert created.status == 201 and b"<Key>k</Key>" in created.body, created
        assert created.headers["x-amz-checksum-crc32"] == crc32(b"old")
        assert client.get_object_tagging(Bucket="b12", Key="k")["TagSet"] == [
            {"Key": "a", "Value": "1"}
        ]
        assert post(servers, {"key": "k"}, b"anonymous", at, bucket="drop").status == 204
        assert content(client, "drop", "k") == b"anonymous"

        data = random.randbytes(700_000)
        for want, fields, more in (
            ("AccessDenied", {"key": "k"}, {}),
            ("SignatureDoesNotMatch", signed_form(secret="guess"), {}),
            ("AccessDenied", signed_form(expiration="2020-01-01T00:00:00Z"), {}),
            ("AccessDenied", signed_form() | {"x-amz-meta-extra": "1"}, {}),
            ("InvalidPolicyDocument", signed_form([{}]), {}),
            ("InvalidArgument", signed_form() | {"signature": ""}, {}),
            ("InvalidArgument", signed_form(key=""), {}),
            ("InvalidArgument", signed_form(Content__Type="a\r\nb: c"), {}),
            ("KeyTooLongError", signed_form(key="k" * 1025), {}),
            ("EntityTooLarge", signed_form([["content-length-range", 0, len(data) - 1]]), {}),
            ("EntityTooSmall", signed_form([["content-length-range", len(data) + 1, MIB]]), {}),
            ("BadDigest", signed_form(x__amz__checksum__crc32=crc32(b"other")), {}),
            ("BadDigest", signed_form(), {"headers": {"Content-MD5": b64(bytes(16))}}),
            ("MalformedXML", signed_form(tagging="<"), {}),
            ("InvalidArgument", signed_form(acl="everybody"), {}),
            ("NotImplemented", signed_form(x__amz__server__side__encryption="AES256"), {}),
            ("MalformedPOSTRequest", signed_form(), {"cut": 4}),
            ("MalformedPOSTRequest", signed_form(), {"cut": 1000}),
            ("MaxPostPreDataLengthExceededError", {"key": "k", "long": "a" * 21_000}, {}),
            ("PreconditionFailed", signed_form(), {"headers": {"Content-Type": "text/plain"}}),
        ):
            assert (got := outcome(post(servers, fields, data, at, **more))) == want, (
                got,
                want,
                more,
            )
        assert content(client, "b12", "k") == b"old"


@test(servers=(1,))
def a_wrong_signature_names_a_proxy_as_a_cause(context):
    with context.start() as servers:
        changed = servers.request("GET", "/b12/k", headers=servers.signed_headers("HEAD", "/b12/k"), key=None)
        assert outcome(changed) == "SignatureDoesNotMatch" and b"no proxy changes the method" in changed.body, changed
