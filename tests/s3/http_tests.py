"""HTTP on the S3 port, seen through raw sockets: connections, limits, routing and refusals."""

import contextlib
import http.client
import os
import re
import select
import signal
import socket
import ssl
import subprocess
import tempfile
import urllib.parse
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

import botocore.session
from botocore.exceptions import ClientError
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, SESSION, USER
from lib.s3.port import Raw, crc32, head
from lib.server import HANG_S, until
from run import test

PUBLIC = f"no_auth_user: {USER}\n"


def put(target, body, *headers, **options):
    return head("PUT", target, *headers, length=len(body), **options) + body


def ask(member, data):
    with Raw(member, data) as raw:
        return raw.response()


def follower(servers, bucket):
    servers.client().create_bucket(Bucket=bucket)
    return servers[servers.leader(bucket) + 1]


def check_order_and_framing(member):
    large = os.urandom(3 * MIB + 1)
    chunked = head("PUT", "/box/chunked", "Transfer-Encoding: chunked")
    chunked += b"2;a=b\r\nab\r\n%x\r\n%s\r\n0\r\nA-Trailer: 1\r\n\r\n" % (len(large), large)
    requests = [
        put("/box/a", b"first"),
        head("GET", "/box/a"),
        put("/box/a", large),
        head("HEAD", "/box/a"),
    ]
    requests += [head("HEAD", "/box/none"), head("GET", "/box/a", "If-None-Match: *"), chunked]
    requests += [head("GET", "/box/a"), head("DELETE", "/box/a"), head("GET", "/box/a")]
    with Raw(member, b"".join(requests)) as raw:
        got = [raw.response(not request.startswith(b"HEAD")) for request in requests]
        assert [each.status for each in got] == [
            200,
            200,
            200,
            200,
            404,
            304,
            200,
            200,
            204,
            404,
        ], got
        assert got[1].body == b"first" and got[7].body == large
        assert got[3].headers["Content-Length"] == str(len(large))
        assert len({each.headers["x-amz-request-id"] for each in got}) == len(got)
        error = ElementTree.fromstring(got[-1].body)
        assert (error.findtext("Code"), error.findtext("Resource")) == ("NoSuchKey", "/box/a")
        assert (
            error.findtext("Message")
            and error.findtext("RequestId") == got[-1].headers["x-amz-request-id"]
        )

        old = raw.ask(head("GET", "/box/chunked", "Connection: keep-alive", version="1.0"))
        assert old.body == b"ab" + large and old.headers["Connection"] == "keep-alive"
        raw.send(b"GET /box/chunked HTTP/1.0\r\n\r\n" + head("DELETE", "/box/chunked"))
        assert raw.last_response().body == b"ab" + large
    assert ask(member, head("GET", "/box/chunked")).status == 200


def check_continue(member):
    with Raw(member) as raw:
        assert raw.ask(head("PUT", "/box/a", "Expect: 100-continue", length=4)).status == 100
        assert raw.ask(b"body").status == 200
        assert raw.ask(head("GET", "/box/a")).body == b"body"
        raw.send(head("PUT", "/box/a?retention", "Expect: 100-continue", length=4))
        refused = raw.response()
        assert (refused.status, refused.headers["Connection"]) == (501, "close")
        raw.send(b"body" + head("DELETE", "/box/a"))
        assert raw.file.read() == b""
    assert ask(member, head("GET", "/box/a")).body == b"body"


def check_unread_bodies(member):
    trap = head("DELETE", "/box/a")
    with Raw(member) as raw:
        assert raw.ask(put("/box/a", b"kept")).status == 200
        assert raw.ask(put("/box/a?retention", trap)).status == 501
        assert raw.ask(head("PUT", "/box/a?retention", length=len(trap))).status == 501
        assert raw.ask(trap + head("GET", "/box/a", length=len(trap)) + trap).body == b"kept"
        raw.send(put("/box/a?retention", trap * (16 * MIB // len(trap))) + trap)
        assert raw.last_response().status == 501
    chunked = b"%x\r\n%s\r\n0\r\n\r\n" % (len(trap), trap)
    with Raw(
        member, head("PUT", "/box/a?retention", "Transfer-Encoding: chunked") + chunked
    ) as raw:
        assert raw.last_response().status == 501
    assert ask(member, head("GET", "/box/a")).body == b"kept"


def check_half_close(member):
    large = os.urandom(12 * MIB)  # more than the sockets hold
    with Raw(member, put("/box/a", large) + head("GET", "/box/a")) as raw:
        raw.half_close()
        assert raw.response().status == 200 and raw.response().body == large
        assert raw.file.read() == b""
    chunked = head("PUT", "/box/a", "Transfer-Encoding: chunked")
    cut = [
        put("/box/a", b"new")[:-1],
        put("/box/a", bytes(MIB))[:-1],
        head("PUT", "/box/a", length=1),
    ]
    for request in [*cut, chunked + b"1\r\nx\r\n", chunked + b"1\r\nxyz0\r\n\r\n"]:
        with Raw(member, request) as raw:
            raw.half_close()
            assert raw.last_response().code == "IncompleteBody", request[:200]
    assert ask(member, head("GET", "/box/a")).body == large


@test()
def a_connection_serves_requests_in_order_and_never_takes_a_body_for_one(context):
    with context.start(s3=PUBLIC) as servers:
        member = follower(servers, "box")
        check_order_and_framing(member)
        check_continue(member)
        check_unread_bodies(member)
        check_half_close(member)


def send_with_close_notify(member, tls, request):
    """Returns all that the server sends. The request and the end of TLS arrive together."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    session = tls.wrap_bio(incoming, outgoing, server_hostname="127.0.0.1")
    with socket.create_connection(("127.0.0.1", member.s3_port), HANG_S) as plain:
        while True:
            try:
                session.do_handshake()
                break
            except ssl.SSLWantReadError:
                plain.sendall(outgoing.read())
                incoming.write(plain.recv(MIB))
        session.write(request)
        try:
            session.unwrap()
        except ssl.SSLWantReadError:
            plain.sendall(outgoing.read())
        with plain.makefile("rb") as file:
            incoming.write(file.read())
    received = b""
    try:
        while piece := session.read(MIB):
            received += piece
    except ssl.SSLZeroReturnError:
        pass
    return received


@test(servers=(1,))
def a_client_that_ends_its_side_of_tls_gets_its_response(context):
    with tempfile.TemporaryDirectory() as folder:
        cert, key = f"{folder}/cert.pem", f"{folder}/key.pem"
        command = (
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test"
        )
        names = ["-addext", "subjectAltName=IP:127.0.0.1", "-out", cert, "-keyout", key]
        subprocess.run([*command.split(), *names], check=True, capture_output=True)
        tls = ssl.create_default_context(cafile=cert)
        with context.start(
            s3=f'{PUBLIC} tls {{ cert_file: "{cert}", key_file: "{key}" }}'
        ) as servers:
            large = os.urandom(2 * MIB + 1)
            with Raw(servers[0], put("/box", b"") + put("/box/a", large), tls) as raw:
                assert raw.response().status == raw.response().status == 200
            assert send_with_close_notify(servers[0], tls, head("GET", "/box/a")).endswith(large)
            assert b"200 OK" in send_with_close_notify(servers[0], tls, put("/box/b", b"whole"))
            assert b"IncompleteBody" in send_with_close_notify(
                servers[0], tls, put("/box/b", b"cut")[:-1]
            )


def check_limits(member):
    start = b"GET /box HTTP/1.1\r\n"
    never_ending = {
        b"GET /" + b"x" * 16384: "InvalidURI",
        start + b"A: " + b"x" * 32768: "RequestHeaderSectionTooLarge",
        start + b"A: b\r\n" * 257: "RequestHeaderSectionTooLarge",
        start + b"Bad Name: 1\r\n": "BadRequest",
        b'CONNECT {"verbose":false}\r\nPING\r\n': "BadRequest",
        b"\x16\x03\x01\x02\x00\x01": "BadRequest",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n": "BadRequest",
        head("PUT", "/box/a", "Transfer-Encoding: chunked", length=1): "BadRequest",
        head("PUT", "/box/a", "Transfer-Encoding: gzip, chunked"): "NotImplemented",
    }
    for request, code in never_ending.items():
        with Raw(member, request) as raw:
            assert raw.last_response().code == code, request[:80]

    def delete(document):
        return (
            head(
                "POST",
                "/box?delete",
                "x-amz-checksum-crc32: " + crc32(document),
                length=len(document),
            )
            + document
        )

    key = b"<Delete><Object><Key>%s</Key></Object></Delete>"
    with Raw(member) as raw:
        for request, code in {
            put("/box/" + "%C3%A9" * 512, b""): "",
            put("/box/x" + "%C3%A9" * 512, b""): "KeyTooLongError",
            head("GET", "/box/%zz"): "InvalidURI",
            head("GET", "/box/%ff"): "InvalidURI",
            head("GET", "/a.b_c/k"): "InvalidBucketName",
            head("PATCH", "/box/k"): "MethodNotAllowed",
            start + b"\r\n": "BadRequest",
            delete(key % b"a"): "",
            delete(b'<!DOCTYPE Delete [<!ENTITY a "a">]>' + key % b"&a;"): "MalformedXML",
            delete(b"<Delete>" * 1000): "MalformedXML",
        }.items():
            assert raw.ask(request).code == code, request[:80]
        too_long = head(
            "POST", "/box?delete", "Content-MD5: " + "A" * 22 + "==", length=4 * MIB + 1
        )
        assert raw.ask(too_long).code == "MaxMessageLengthExceeded"


def check_names(servers):
    member, client = servers[0], servers.client()
    keys = [
        "a//b",
        "/a",
        "a/./b",
        "a/../b",
        "..",
        "a+b",
        "a b",
        "a%2Fb",
        "a/",
        "é?#",
        "<&\"'>]]>",
        "a\r\n\x01b",
    ]
    client.create_bucket(Bucket="a.b.c")
    with Raw(member) as raw:
        for key in keys:
            path = urllib.parse.quote(key, safe="/+")
            assert raw.ask(put(f"/a_b_c/{path}", key.encode())).status == 200
            assert raw.ask(head("GET", f"/{path}", host="A.b.c.s3.test:80")).body == key.encode()
        assert [
            each["Key"] for each in client.list_objects_v2(Bucket="a.b.c")["Contents"]
        ] == sorted(keys)
        listing = raw.ask(head("GET", "/", host="a.b.c.s3.test")).body
        assert b"<Key>a&#xD;&#xA;&#x1;b</Key>" in listing
        listed = ElementTree.fromstring(listing.replace(b"&#x1;", b"")).findall(".//{*}Key")
        assert [each.text for each in listed] == [key.replace("\x01", "") for key in sorted(keys)]
        missing = raw.ask(head("GET", "/a.b.c/%01%0A%3Cforged?X-Secret=hidden", host="s3.test"))
        assert ElementTree.fromstring(missing.body).findtext("Key") == "\ufffd\n<forged"

        assert (
            raw.ask(
                put("/box/m?X-Amz-Meta-A=plain", b"", "x-amz-meta-b: 1", "X-Amz-Meta-B: 2")
            ).status
            == 200
        )
        target = "/box/m?response-content-language=a%0D%0AForged:+1"
        got = raw.ask(
            head(
                "GET", "/box/m", "x-amz-request-payer: requester", "x-amz-expected-bucket-owner: A"
            )
        )
        assert (got.headers["x-amz-meta-a"], got.headers["x-amz-meta-b"]) == ("plain", "1,2")
        assert "Forged" not in servers.request("GET", target).headers
        assert (
            raw.ask(head("DELETE", "/box/m", "x-amz-expected-bucket-owner: B")).code
            == "AccessDenied"
        )
        assert raw.ask(head("GET", "/box/m")).status == 200
    member.until_logged("forged")
    assert "hidden" not in member.log_text() and "\n<forged" not in member.log_text()


@test(servers=(1,))
def names_are_taken_as_sent_and_limits_are_kept(context):
    with context.start(conf=ACCOUNTS + "debug: true\n", s3=PUBLIC + 'domain: "s3.test"') as servers:
        check_limits(follower(servers, "box"))
        check_names(servers)


@test(servers=(1,))
def a_slow_head_and_an_idle_connection_are_closed(context):
    with context.start(s3=PUBLIC + 'head_timeout: "1s"') as servers:
        with Raw(servers[0]) as silent, Raw(servers[0], b"GET / HTTP/1.1\r\nHost") as slow:
            assert silent.file.read() == b""
            assert slow.last_response().code == "RequestTimeout"
    with context.start(s3=PUBLIC + 'idle_timeout: "50ms"') as servers:
        with Raw(servers[0], head("GET", "/")) as idle:
            assert idle.response().status == 200 and idle.file.read() == b""


def set_stall_timeout(member, text):
    member.more = re.sub(r'stall_timeout: ".*"', f'stall_timeout: "{text}"', member.more)
    member.reload()


@test(servers=(1,))
def a_stalled_body_and_a_reader_that_takes_nothing_are_cut_off(context):
    with context.start(s3=PUBLIC + 'stall_timeout: "1h"') as servers:
        member = follower(servers, "box")
        assert ask(member, put("/box/a", bytes(32 * MIB))).status == 200
        set_stall_timeout(member, "200ms")
        with Raw(member, put("/box/a", b"new")[:-1]) as stalled:
            assert stalled.last_response().code == "RequestTimeout"
        with Raw(member, head("GET", "/box/a")) as reader:
            assert reader.response(has_body=False).headers["Content-Length"] == str(32 * MIB)

            def is_closed():
                return any(
                    "Write Deadline" in each["reason"]
                    for each in member.get("/connz?state=closed")["connections"]
                )

            until(is_closed, "the close of the reader")
            member.until_logged("S3 responses are cut off")
            assert len(reader.file.read()) < 32 * MIB


@test(servers=(1,))
def the_server_stops_with_requests_in_every_state(context):
    with context.start(s3=PUBLIC) as servers, contextlib.ExitStack() as stack:
        member = follower(servers, "box")
        assert ask(member, put("/box/a", bytes(12 * MIB))).status == 200
        for sent in [
            b"",
            b"GET / HT",
            put("/box/b", bytes(MIB))[:-1],
            put("/box?cors", b"<a/>")[:-1],
        ]:
            stack.enter_context(Raw(member, sent))
        for sent in [head("GET", "/box/a") * 2, head("PUT", "/box?website", length=1)]:
            stack.enter_context(Raw(member, sent)).response(has_body=False)
        assert member.stop() == 0


@contextlib.contextmanager
def alone(member, servers):
    """The other servers stand still."""
    others = [other for other in servers if other is not member]
    try:
        for other in others:
            other.signal(signal.SIGSTOP)
        yield
    finally:
        for other in others:
            other.signal(signal.SIGCONT)


def begin_completion(client):
    """The target and the body of a CompleteMultipartUpload."""
    upload = client.create_multipart_upload(Bucket="box", Key="m")["UploadId"]
    etag = client.upload_part(Bucket="box", Key="m", UploadId=upload, PartNumber=1, Body=b"x")[
        "ETag"
    ]
    part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
    return f"/box/m?uploadId={upload}", f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>"


@test(servers=(3,))
def while_the_server_waits_a_body_does_not_time_out_and_a_completion_sends_spaces(context):
    with (
        context.start(s3=PUBLIC + 'stall_timeout: "1500ms"') as servers,
        ThreadPoolExecutor() as pool,
    ):
        servers.client().create_bucket(Bucket="box")
        member = servers[servers.leader("box")]
        completion = begin_completion(servers.client())
        connection = http.client.HTTPConnection("127.0.0.1", member.s3_port, timeout=HANG_S)
        upload = Raw(member, head("PUT", "/box/a", "Expect: 100-continue", length=24 * MIB))
        with upload, contextlib.closing(connection):
            assert upload.response().status == 100
            with alone(member, servers):
                pool.submit(upload.send, bytes(24 * MIB))
                connection.request("POST", *completion)
                until(lambda: member.get("/varz")["s3"]["in_bytes"] > MIB, "the body's beginning")
                with Raw(member, head("POST", "/", length=1)) as stalled:  # needs no leader
                    assert stalled.response().code == "RequestTimeout"
                taken = member.get("/varz")["s3"]["in_bytes"]
                has_answered = select.select([upload.socket], [], [], 0)[0]
                assert taken < 12 * MIB or has_answered
                response = connection.getresponse()
                assert (response.status, response.chunked) == (200, True)
            # The leader may have stepped down meanwhile.
            assert upload.response().code in ("", "SlowDown", "InternalError")
            body = response.read()
            assert b"?>\n " in body, body
            assert re.search("(UploadResult|^Error)$", ElementTree.fromstring(body).tag), body
            connection.request("GET", "/box/a?torrent")
            assert connection.getresponse().status == 501


@test(servers=(3,))
def a_slow_completion_in_a_versioned_bucket_gets_no_early_200(context):
    with context.start(s3=PUBLIC) as servers:
        client = servers.client()
        client.create_bucket(Bucket="box")
        client.put_bucket_versioning(Bucket="box", VersioningConfiguration={"Status": "Enabled"})
        member, completion = servers[servers.leader("box")], begin_completion(client)
        connection = http.client.HTTPConnection("127.0.0.1", member.s3_port, timeout=HANG_S)
        with contextlib.closing(connection), alone(member, servers):
            connection.request("POST", *completion)
            assert connection.getresponse().status in (500, 503)


IMPLEMENTED = """AbortMultipartUpload CompleteMultipartUpload CopyObject CreateBucket CreateMultipartUpload DeleteBucket
DeleteBucketCors DeleteBucketTagging DeleteObject DeleteObjectTagging DeleteObjects GetBucketAcl GetBucketCors
GetBucketLocation GetBucketPolicy GetBucketTagging GetBucketVersioning GetObject GetObjectAcl GetObjectAttributes
GetObjectTagging HeadBucket HeadObject ListBuckets ListMultipartUploads ListObjectVersions ListObjects ListObjectsV2
PutBucketLifecycle PutBucketLifecycleConfiguration PutBucketVersioning
ListParts PutBucketNotification PutBucketNotificationConfiguration
PutBucketCors PutBucketPolicy PutBucketTagging PutObject PutObjectTagging UploadPart UploadPartCopy""".split()
ABSENT_FEATURES = re.compile(
    "server-side-encryption|object-lock|grant-|website-redirect|write-offset|-mfa|annotation|namespace"
    "|checksum-(md5|sha512|xxhash)"
)
SAMPLES = {
    "x-amz-copy-source": "/box/key",
    "x-amz-object-attributes": "ETag",
    "x-amz-bucket-object-lock-enabled": "true",
    "x-amz-acl": "public-read",
    "x-amz-server-side-encryption": "AES256",
}


def members_of(operation, location):
    members = operation.input_shape.members.items()
    return {
        name: shape.serialization["name"]
        for name, shape in members
        if shape.serialization.get("location") == location
    }


def call(servers, operation, bucket, *more):
    """With its required members and those of more, and a body that is no XML."""
    wanted = {*operation.input_shape.required_members, *more}
    target = operation.http["requestUri"].replace("{Bucket}", bucket).replace("{Key+}", "key")
    for name, parameter in members_of(operation, "querystring").items():
        if name in wanted:
            target += ("&" if "?" in target else "?") + parameter + "=1"
    headers = {
        text: SAMPLES.get(text, "1")
        for name, text in members_of(operation, "header").items()
        if name in wanted
    }
    method = operation.http["method"]
    return servers.request(method, target, b"new" if method in ("PUT", "POST") else b"", headers)


def check_refusal(operation, response, name):
    assert response.status == 501, (operation.name, name, response)
    assert operation.http["method"] == "HEAD" or name.lower().encode() in response.body.lower(), (
        name,
        response,
    )


def check_implemented(servers, operation):
    assert call(servers, operation, operation.name.lower()).status not in (405, 501), operation.name
    for member, name in (
        members_of(operation, "header") | members_of(operation, "querystring")
    ).items():
        if ABSENT_FEATURES.search(name):
            check_refusal(operation, call(servers, operation, "box", member), name)


def check_other(servers, operation):
    """Getters and deleters of absent features may answer as for a bucket without them."""
    if operation.name.endswith("Acl"):
        return check_refusal(operation, call(servers, operation, "box", "ACL"), "public-read")
    response = call(servers, operation, "box", "MaxDirectoryBuckets")
    if operation.http["method"] == "DELETE" and response.status == 204:
        return None
    if operation.http["method"] != "GET" or response.status == 501:
        return check_refusal(operation, response, operation.name)
    assert response.status in (200, 400, 404) and response.body.startswith(b"<?xml"), (
        operation.name,
        response,
    )
    assert not re.search(b"<List(Bucket|Parts|AllMyBuckets)Result", response.body), operation.name


@test(servers=(1,))
def every_operation_of_s3_is_implemented_or_refused_by_name(context):
    with context.start() as servers:
        client = servers.client()
        client.create_bucket(Bucket="box")
        client.put_object(Bucket="box", Key="key", Body=b"old")
        before = servers.stream_info("box")
        # A client takes the bucket out of the paths in its own model.
        model = botocore.session.get_session().get_service_model("s3")
        assert set(IMPLEMENTED) < set(model.operation_names)
        for name in model.operation_names:
            (check_implemented if name in IMPLEMENTED else check_other)(
                servers, model.operation_model(name)
            )
        after = servers.stream_info("box")
        assert (after["config"], after["state"]) == (before["config"], before["state"])

        keys = {
            "aws_access_key_id": USER,
            "aws_secret_access_key": PASSWORD,
            "region_name": "us-east-1",
        }
        try:
            SESSION.client("sts", endpoint_url=servers[0].s3_url, **keys).get_caller_identity()
            raise AssertionError("STS has answered")
        except ClientError as error:
            assert error.response["Error"][
                "Code"
            ] == "NotImplemented" and "GetCallerIdentity" in str(error)
