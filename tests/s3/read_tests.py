"""GetObject, HeadObject and GetObjectAttributes, and what keeps a download whole."""

import base64
import contextlib
import email.utils
import hashlib
import http.client
import json
import os
import random
import socket
import subprocess

from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, USER, Skip, error_of
from lib.s3.port import crc32
from lib.server import HANG_S, until
from nats.js.api import ObjectMeta
from run import test

NATS_CLI = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../.deps/nats")
CHUNK = 128 * 1024


def content(size, seed=0):
    return random.Random(seed).randbytes(size)


def make_bucket(servers, bucket, replicas=None, **config):
    """As NATS clients do. Returns the index of a server that does not lead it, if there is one."""
    usual = {
        "name": f"OBJ_{bucket}",
        "subjects": [f"$O.{bucket}.C.>", f"$O.{bucket}.M.>"],
        "num_replicas": replicas or len(servers),
        "allow_rollup_hdrs": True,
        "allow_direct": True,
        "discard": "new",
    }
    with servers.wire() as wire:
        until(lambda: "config" in (wire.api(f"STREAM.CREATE.OBJ_{bucket}", usual | config) or {}), bucket)
    return servers.leader(bucket) + 1


def store(wire, subject, data, headers=None):
    answer = json.loads(wire.request(subject, data, headers).data)
    assert "error" not in answer, answer
    return answer["seq"]


def describe(wire, bucket, name, encoding="utf-8", **fields):
    token = base64.urlsafe_b64encode(name.encode(encoding)).decode()
    description = json.dumps({"name": name, "bucket": bucket} | fields)
    store(wire, f"$O.{bucket}.M.{token}", description, {"Nats-Rollup": "sub"})


def publish_object(wire, bucket, name, chunks, chunk_headers=None, **fields):
    """As some NATS client might. Every third chunk has chunk_headers. Returns the nuid."""
    nuid, data = os.urandom(11).hex(), b"".join(chunks)
    for at, chunk in enumerate(chunks[:-1]):
        wire.pub(f"$O.{bucket}.C.{nuid}", chunk, None, None if at % 3 else chunk_headers)
    store(wire, f"$O.{bucket}.C.{nuid}", chunks[-1])
    digest = "SHA-256=" + base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode()
    describe(
        wire, bucket, name, nuid=nuid, size=len(data), chunks=len(chunks), digest=digest, **fields
    )
    return nuid


def chunk_counts(servers, bucket, at):
    """By subject."""
    return servers.stream_info(bucket, at, subjects_filter=f"$O.{bucket}.C.>")["state"].get(
        "subjects", {}
    )


@contextlib.contextmanager
def slow_download(servers, target, at):
    """A response whose head is read. The server can send little more until the body is read too."""
    with contextlib.closing(
        http.client.HTTPConnection("127.0.0.1", servers[at].s3_port)
    ) as connection:
        connection.sock = socket.socket()
        connection.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * 1024)
        connection.sock.settimeout(HANG_S)
        connection.sock.connect(("127.0.0.1", servers[at].s3_port))
        connection.request("GET", target, headers=servers.signed_headers("GET", target, at=at))
        with connection.getresponse() as response:
            assert response.status == 200, response.read()
            yield response


def check_ranges(ask, data):
    size = len(data)
    for text, first, last in [
        ("bytes=0-0", 0, 0),
        ("bytes=0-", 0, size - 1),
        (f"bytes={CHUNK - 1}-{CHUNK}", CHUNK - 1, CHUNK),
        (f"bytes=7-{MIB + 6}", 7, MIB + 6),
        (f"bytes=7-{MIB + 7}", 7, MIB + 7),
        (f"bytes={size - 1}-", size - 1, size - 1),
        (f"bytes=5-{2**70}", 5, size - 1),
        ("bytes=-10", size - 10, size - 1),
        (f"bytes=-{size + 1}", 0, size - 1),
    ]:
        for method in "GET", "HEAD":
            response = ask(method, "/files/big", {"Range": text})
            assert (response.status, response.headers["Content-Range"]) == (
                206,
                f"bytes {first}-{last}/{size}",
            ), text
            assert response.headers["Content-Length"] == str(last - first + 1)
            assert response.body == (data[first : last + 1] if method == "GET" else b""), text
    for text in "bytes=5-4", "bytes=0-1,3-4", "bytes=-", "bytes=a-", "bytes=+1-", "lines=1-2":
        response = ask("GET", "/files/small", {"Range": text})
        assert (response.status, response.body, response.headers["Content-Range"]) == (
            200,
            b"0123456789",
            None,
        ), text
    for key, text, length in [
        ("small", "bytes=10-", 10),
        ("small", "bytes=-0", 10),
        ("small", f"bytes={2**70}-", 10),
        ("empty", "bytes=0-", 0),
    ]:
        response = ask("GET", f"/files/{key}", {"Range": text})
        assert (response.status, response.code) == (416, "InvalidRange"), text
        assert response.headers["Content-Range"] == f"bytes */{length}"
    for headers in {}, {"Range": "bytes=-5"}:
        response = ask("GET", "/files/empty", headers)
        assert (response.status, response.body) == (200, b"")


def check_conditions(ask):
    head = ask("HEAD", "/files/small").headers
    etag, modified = head["ETag"], head["Last-Modified"]
    assert etag == f'"{hashlib.md5(b"0123456789").hexdigest()}"'
    time = email.utils.parsedate_to_datetime(modified)
    before = email.utils.formatdate(time.timestamp() - 1, usegmt=True)
    for status, headers in [
        (200, {"If-Match": f'"other", {etag}'}),
        (200, {"If-Match": etag.strip('"')}),
        (200, {"If-Match": "*"}),
        (412, {"If-Match": f"W/{etag}"}),
        (304, {"If-None-Match": f'"other", W/{etag}'}),
        (304, {"If-None-Match": "*"}),
        (200, {"If-None-Match": '"other"'}),
        (304, {"If-Modified-Since": modified}),
        (304, {"If-Modified-Since": time.strftime("%A, %d-%b-%y %H:%M:%S GMT")}),
        (304, {"If-Modified-Since": time.ctime()}),
        (200, {"If-Modified-Since": before}),
        (200, {"If-Modified-Since": "tomorrow"}),
        (200, {"If-Unmodified-Since": modified}),
        (412, {"If-Unmodified-Since": before}),
        (200, {"If-Match": etag, "If-Unmodified-Since": before}),
        (304, {"If-None-Match": etag, "If-Modified-Since": before}),
        (200, {"If-None-Match": '"other"', "If-Modified-Since": modified}),
        (412, {"If-Match": '"other"', "If-None-Match": etag}),
        (412, {"If-Match": '"other"', "Range": "bytes=99-"}),
        (206, {"If-Range": etag, "Range": "bytes=1-2"}),
        (206, {"If-Range": modified, "Range": "bytes=1-2"}),
        (200, {"If-Range": f"W/{etag}", "Range": "bytes=1-2"}),
        (200, {"If-Range": before, "Range": "bytes=99-"}),
    ]:
        assert ask("HEAD", "/files/small", headers).status == status, headers
        response = ask("GET", "/files/small", headers)
        assert response.status == status, headers
        if status == 412:
            assert response.code == "PreconditionFailed"
        else:
            assert response.body == {200: b"0123456789", 206: b"12", 304: b""}[status], headers
            assert (response.headers["ETag"], response.headers["Cache-Control"]) == (
                etag,
                "max-age=5",
            )
    assert ask("GET", "/files/none", {"If-Match": "*"}).code == "NoSuchKey"


def check_headers(s3, ask):
    small = {"Bucket": "files", "Key": "small"}
    got = s3.get_object(
        **small, ChecksumMode="ENABLED", VersionId="null", ResponseContentDisposition="attachment"
    )
    assert got["Body"].read() == b"0123456789"
    wanted = {
        "ContentType": "text/plain",
        "ContentDisposition": "attachment",
        "Metadata": {"colour": "red"},
        "TagCount": 2,
        "AcceptRanges": "bytes",
        "ChecksumCRC32": crc32(b"0123456789"),
        "ChecksumType": "FULL_OBJECT",
        "VersionId": "null",
    }
    assert {name: got.get(name) for name in wanted} == wanted
    assert "ChecksumCRC32" not in s3.head_object(**small)
    assert "ChecksumCRC32" not in s3.head_object(**small, ChecksumMode="ENABLED", Range="bytes=1-2")
    assert s3.head_object(Bucket="files", Key="big")["ContentType"] == "binary/octet-stream"
    response = ask("GET", "/files/small?response-content-type=a%0D%0AInjected%3A%201")
    assert response.status == 200 and "Injected" not in response.headers
    assert error_of(s3.get_object, **small, VersionId="3") == "InvalidArgument"
    assert error_of(s3.get_object, Bucket="none", Key="small") == "NoSuchBucket"


def check_parts(s3):
    where = {"Bucket": "files", "Key": "parts"}
    upload = where | {
        "UploadId": s3.create_multipart_upload(**where, ChecksumAlgorithm="CRC32")["UploadId"]
    }
    bodies, parts = [content(5 * MIB + 1, 1), content(1000, 2)], []
    for number, body in enumerate(bodies, 1):
        etag = s3.upload_part(**upload, PartNumber=number, Body=body, ChecksumAlgorithm="CRC32")[
            "ETag"
        ]
        parts.append({"PartNumber": number, "ETag": etag, "ChecksumCRC32": crc32(body)})
    completed = s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    for number, body in enumerate(bodies, 1):
        got = s3.get_object(**where, PartNumber=number, ChecksumMode="ENABLED")
        assert (got["Body"].read(), got["PartsCount"], got["ChecksumCRC32"]) == (
            body,
            2,
            crc32(body),
        )
    assert got["ContentRange"] == f"bytes {5 * MIB + 1}-{5 * MIB + 1000}/{5 * MIB + 1001}"
    assert s3.head_object(**where, PartNumber=2)["ContentLength"] == 1000
    assert (
        s3.head_object(**where, ChecksumMode="ENABLED")["ChecksumCRC32"]
        == completed["ChecksumCRC32"]
    )
    assert error_of(s3.get_object, **where, PartNumber=3) == "InvalidPartNumber"
    assert error_of(s3.get_object, **where, PartNumber=0) == "InvalidArgument"
    assert error_of(s3.get_object, **where, PartNumber=1, Range="bytes=0-1") == "InvalidRequest"
    got = s3.get_object(Bucket="files", Key="small", PartNumber=1)
    assert (got["Body"].read(), got.get("PartsCount")) == (b"0123456789", None)
    assert error_of(s3.get_object, Bucket="files", Key="small", PartNumber=2) == "InvalidPartNumber"

    names = ["ETag", "Checksum", "ObjectParts", "StorageClass", "ObjectSize"]
    got = s3.get_object_attributes(**where, ObjectAttributes=names, MaxParts=1)
    assert (f'"{got["ETag"]}"', got["ObjectSize"]) == (completed["ETag"], 5 * MIB + 1001)
    assert got["Checksum"] == {
        "ChecksumCRC32": completed["ChecksumCRC32"][:-2],
        "ChecksumType": "COMPOSITE",
    }
    assert got["ObjectParts"] == {
        "TotalPartsCount": 2,
        "PartNumberMarker": 0,
        "NextPartNumberMarker": 1,
        "MaxParts": 1,
        "IsTruncated": True,
        "Parts": [{"PartNumber": 1, "Size": 5 * MIB + 1, "ChecksumCRC32": crc32(bodies[0])}],
    }
    got = s3.get_object_attributes(**where, ObjectAttributes=["ObjectParts"], PartNumberMarker=1)
    assert "ETag" not in got and not got["ObjectParts"]["IsTruncated"]
    assert [part["Size"] for part in got["ObjectParts"]["Parts"]] == [1000]
    got = s3.get_object_attributes(Bucket="files", Key="small", ObjectAttributes=names)
    assert (got["StorageClass"], got.get("ObjectParts")) == ("STANDARD", None)
    assert (
        error_of(s3.get_object_attributes, **where, ObjectAttributes=["Colour"])
        == "InvalidArgument"
    )


def check_copy_source(s3, ask):
    etag = s3.put_object(Bucket="files", Key="a+b c?é", Body=b"odd")["ETag"]
    source = "/files/a%2Bb%20c%3F%C3%A9"
    for code, text, conditions in [
        ("", source, {"x-amz-copy-source-if-match": etag}),
        ("", "files%2Fa%2Bb+c%3F%C3%A9?versionId=null", {}),
        ("PreconditionFailed", source, {"x-amz-copy-source-if-none-match": etag}),
        (
            "PreconditionFailed",
            source,
            {"x-amz-copy-source-if-unmodified-since": "Sun, 06 Nov 1994 08:49:37 GMT"},
        ),
        ("InvalidArgument", source + "?versionId=3", {}),
        ("InvalidArgument", "/files/", {}),
        ("InvalidArgument", "/files/%FF", {}),
        ("InvalidBucketName", "/*/small", {}),
    ]:
        assert ask("PUT", "/files/copy", {"x-amz-copy-source": text} | conditions).code == code, (
            text
        )
    assert ask("GET", "/files/copy").body == b"odd"


@test()
def ranges_conditions_headers_and_parts(context):
    with context.start() as servers:
        at = make_bucket(servers, "files")
        s3, data = servers.client(at), content(2 * MIB + 5)

        def ask(method, target, headers=None):
            return servers.request(method, target, headers=headers, at=at)

        s3.put_object(Bucket="files", Key="big", Body=data)
        s3.put_object(Bucket="files", Key="empty", Body=b"")
        s3.put_object(
            Bucket="files",
            Key="small",
            Body=b"0123456789",
            ContentType="text/plain",
            CacheControl="max-age=5",
            Metadata={"colour": "red"},
            Tagging="a=1&b=2",
            ChecksumAlgorithm="CRC32",
        )
        check_ranges(ask, data)
        check_conditions(ask)
        check_headers(s3, ask)
        check_parts(s3)
        check_copy_source(s3, ask)


def check_stored_text(wire, get):
    headers = {
        "content-type": ["text/csv", "second"],
        "Set-Cookie": ["a=1"],
        "Content-Length": ["1"],
    }
    headers["Cache-Control"] = ["a\r\nInjected: 1"]
    metadata = {
        "Good": "yes",
        "two words": "x",
        "a\r\nInjected": "1",
        "long": "x" * 20000,
        "line": "a\nInjected: 1",
    }
    publish_object(wire, "files", "text", [b"abc"], headers=headers, metadata=metadata)
    response = get("/files/text")
    assert (response.body, response.headers.get_all("Content-Type")) == (b"abc", ["text/csv"])
    assert (response.headers["x-amz-meta-good"], response.headers["x-amz-missing-meta"]) == (
        "yes",
        "3",
    )
    assert "Set-Cookie" not in response.headers and "Injected" not in response.headers


def check_links(wire, get):
    publish_object(wire, "hidden", "secret", [b"secret"])
    for name, link in {
        "near": {"bucket": "files", "name": "text"},
        "far": {"bucket": "hidden", "name": "secret"},
        "dangling": {"bucket": "files", "name": "none"},
        "lost": {"bucket": "none", "name": "text"},
        "folder": {"bucket": "hidden"},
        "loop": {"bucket": "files", "name": "loop"},
        "odd": {"bucket": "files.>", "name": "text"},
    }.items():
        describe(wire, "files", name, options={"link": link})
    assert (get("/files/near", key="reader").body, get("/files/far").body) == (b"abc", b"secret")
    assert (
        get("/files/far", key="reader").code
        == get("/hidden/secret", key="reader").code
        == "AccessDenied"
    )
    for name in "dangling", "lost", "folder", "loop", "odd":
        response = get(f"/files/{name}")
        assert response.code == (
            "NoSuchKey" if name in ("dangling", "lost") else "InvalidRequest"
        ), name
        assert b"link" in response.body
    assert get("/files/text", key=None).body == b"abc"
    assert get("/files/text?response-content-type=text%2Fhtml", key=None).code == "InvalidRequest"


@test()
async def what_nats_clients_have_written(context):
    if not os.path.exists(NATS_CLI):
        raise Skip("the nats tool is missing")
    reader = f'{{user: reader, password: {PASSWORD}, permissions: {{publish: "$JS.API.DIRECT.GET.OBJ_files"}}}}'
    conf = ACCOUNTS.replace("users: [", f"users: [{reader}, ", 1)
    with context.start(conf=conf, s3="no_auth_user: reader") as servers:
        at, data = make_bucket(servers, "files", replicas=1), content(3 * MIB + 1)
        make_bucket(servers, "hidden")

        def get(target, headers=None, key=USER):
            return servers.request("GET", target, headers=headers, at=at, key=key)

        async with servers.jetstream() as js:
            bucket = await js.object_store("files")
            await bucket.put("python", data, ObjectMeta(headers={"Content-Type": ["image/png"]}))
            await bucket.put("deleted", b"x")
            await bucket.delete("deleted")
        command = [
            NATS_CLI,
            "--no-context",
            "-s",
            servers[0].url,
            "--user",
            USER,
            "--password",
            PASSWORD,
        ]
        command += ["object", "put", "files", "--name", "tool", "--no-progress"]
        subprocess.run(command, input=data[1:], check=True, capture_output=True, timeout=HANG_S)
        response = get("/files/python")
        assert (response.body, response.headers["Content-Type"]) == (data, "image/png")
        assert response.headers["ETag"] == f'"{hashlib.sha256(data).hexdigest()[:32]}-1"'
        assert get("/files/deleted").code == "NoSuchKey"

        sizes = [random.Random(n).randrange(200) for n in range(3000)] + [900_000, 0, 900_000, 3]
        chunks = [content(size, n) for n, size in enumerate(sizes)]
        with servers.wire(at) as wire:
            publish_object(wire, "files", "uneven", chunks, {"Some": "header"})
            publish_object(wire, "files", "é", [b"older"])
            publish_object(wire, "files", "é", [b"newer"], encoding="latin-1")
            assert (get("/files/%C3%A9").body, get("/files/%C3%83%C2%A9").code) == (
                b"newer",
                "NoSuchKey",
            )
            check_stored_text(wire, get)
            check_links(wire, get)
            nuid = publish_object(wire, "files", "holed", [b"a", b"b"])
            assert (
                wire.api("STREAM.PURGE.OBJ_files", {"filter": f"$O.files.C.{nuid}", "keep": 1})[
                    "purged"
                ]
                == 1
            )
            assert get("/files/holed").code == "InternalError"
            assert wire.api("STREAM.DELETE.OBJ_hidden")["success"]

        servers[at - 1].stop()  # so that the chunks are on the disk only
        servers[at - 1].start()
        servers.until_ready()
        assert get("/files/tool").body == data[1:]
        uneven = b"".join(chunks)
        for first in 250_000, 250_001, 60_000, 0, len(uneven) - 5:
            assert get("/files/uneven", {"Range": f"bytes={first}-"}).body == uneven[first:], first


@test(servers=(1,))
def an_object_whose_chunks_have_expired_is_absent(context):
    with context.start() as servers, servers.wire() as wire:
        make_bucket(servers, "files", allow_msg_ttl=True, max_age=3600 * 10**9)
        publish_object(wire, "files", "aging", [b"a", b"b"], {"Nats-TTL": "1s"})
        until(lambda: servers.request("HEAD", "/files/aging").status == 404, "the expiry")
        assert (
            servers.request("GET", "/files/aging", headers={"Range": "bytes=-1"}).code
            == "NoSuchKey"
        )


@test()
def downloads_outlive_an_overwrite_and_space_comes_back(context):
    with context.start() as servers:
        at = make_bucket(servers, "files")
        s3, data, where = servers.client(at), content(24 * MIB), {"Bucket": "files", "Key": "film"}
        s3.put_object(**where, Body=data)
        (old,) = chunk_counts(servers, "files", at)
        with servers.wire(at) as wire:
            config = {
                "name": "download",
                "filter_subject": old,
                "mem_storage": True,
                "num_replicas": 1,
            }
            config |= {"ack_policy": "none", "inactive_threshold": 600 * 10**9}
            created = wire.api(
                f"CONSUMER.CREATE.OBJ_files.download.{old}",
                {"stream_name": "OBJ_files", "config": config},
            )
            assert "error" not in created, created
            with (
                slow_download(servers, "/files/film", at) as whole,
                slow_download(servers, "/files/film", at),
            ):
                s3.put_object(**where, Body=b"short")
                assert s3.get_object(**where)["Body"].read() == b"short"
                s3.delete_object(**where)
                assert whole.read() == data
            s3.put_object(**where, Body=data)
            assert old in chunk_counts(servers, "files", at), "the consumer still names them"
            assert wire.api("CONSUMER.DELETE.OBJ_files.download")["success"]
            until(
                lambda: len(chunk_counts(servers, "files", at)) == 1, "the purge of the old chunks"
            )

            # A NATS client removes one chunk that is still to come.
            last_seq = servers.stream_info("files", at)["state"]["last_seq"]
            with slow_download(servers, "/files/film", at) as response:
                assert wire.api("STREAM.MSG.DELETE.OBJ_files", {"seq": last_seq - 10})["success"]
                try:
                    response.read()
                    raise AssertionError("the response is complete")
                except http.client.IncompleteRead as cut:
                    assert data.startswith(cut.partial)

            # A rename that has broken off leaves two descriptions.
            nuid = publish_object(wire, "files", "before", [b"renamed"])
            describe(wire, "files", "after", nuid=nuid, size=7, chunks=1)
        s3.delete_object(Bucket="files", Key="before")
        s3.delete_object(**where)
        assert s3.get_object(Bucket="files", Key="after")["Body"].read() == b"renamed"
        s3.delete_object(Bucket="files", Key="after")
        until(lambda: not chunk_counts(servers, "files", at), "an empty bucket")


@test(servers=(3,))
def a_download_outlives_its_leader(context):
    with context.start(jetstream='max_mem: 100MB, max_file: 4GB, upload_timeout: "3s"') as servers:
        at = make_bucket(servers, "files")
        s3, data = servers.client(at, retries={"total_max_attempts": 10}), content(24 * MIB)
        for key, body in ("film", data), ("left", data), ("unread", data[: 2 * CHUNK]):
            s3.put_object(Bucket="files", Key=key, Body=body)
        with (
            slow_download(servers, "/files/film", at) as film,
            slow_download(servers, "/files/left", at) as left,
        ):
            s3.delete_object(Bucket="files", Key="left")  # only the sweep can purge these chunks
            servers[at - 1].kill()
            s3.put_object(Bucket="files", Key="film", Body=b"short")
            s3.delete_object(Bucket="files", Key="unread")
            until(
                lambda: 2 not in chunk_counts(servers, "files", at).values(),
                "the new leader's first purge",
            )
            until(
                lambda: (
                    len(
                        servers.stream_info("files", at, subjects_filter="$O.files.M.>")["state"][
                            "subjects"
                        ]
                    )
                    == 1
                ),
                "a sweep, which removes the delete markers",
            )
            assert film.read() == data and left.read() == data
        until(
            lambda: list(chunk_counts(servers, "files", at).values()) == [1],
            "the purge of the old chunks",
        )
