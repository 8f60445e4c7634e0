"""PutObject, CopyObject, deletes and tags."""

import asyncio
import base64
import contextlib
import hashlib
import json
import os
import socket
import subprocess
import tempfile
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import nats.js.api
from botocore.exceptions import ClientError
from lib.cluster.rig import ask
from lib.s3.access import b64
from lib.s3.deployments import MIB, PASSWORD, USER, error_of
from lib.s3.objects import CHUNK, chunk_subjects, etag, make_bucket, read, stream_config, until_chunks
from lib.server import HANG_S, until
from run import test

NATS_CLI = os.path.join(os.path.dirname(__file__), "..", "..", ".deps", "nats")
LIMITED = """accounts {
  A { jetstream: enabled, users: [
    {user: app, password: app-secret}
    {user: partial, password: secret, permissions: {publish: {allow: [
      "$O.one.C.>", "$O.one.M.bWluZQ==", "$JS.API.DIRECT.GET.OBJ_one"]}}}
  ] }
  Q { jetstream: {max_file: 3MB, max_mem: 0}, users: [{user: quota, password: secret}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
"""


def tags_of(s3, bucket, key):
    return {
        tag["Key"]: tag["Value"] for tag in s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
    }


def tag_set(tags):
    return {"TagSet": [{"Key": key, "Value": value} for key, value in tags]}


def outcome(call, **arguments):
    try:
        call(**arguments)
        return "ok"
    except ClientError as error:
        return error.response["Error"]["Code"]


@contextlib.contextmanager
def begun_put(servers, at, target, length, headers=None, **login):
    """A socket on which the head of a PUT is sent."""
    url = servers.client(at, signature_version="s3v4", **login).generate_presigned_url(
        "put_object", dict(zip(("Bucket", "Key"), target.split("/", 1), strict=True))
    )
    host, _, path = url.removeprefix("http://").partition("/")
    headers = (
        {"Host": host} | ({} if length is None else {"Content-Length": length}) | (headers or {})
    )
    head = (
        f"PUT /{path} HTTP/1.1\r\n" + "".join(f"{k}: {v}\r\n" for k, v in headers.items()) + "\r\n"
    )
    with socket.create_connection(("127.0.0.1", servers[at].s3_port), HANG_S) as connection:
        connection.sendall(head.encode())
        yield connection


def first_status(connection):
    with connection.makefile("rb") as lines:
        return int(lines.readline().split()[1])


@test()
async def nats_clients_read_verify_and_watch_what_s3_writes(context):
    with context.start() as servers, tempfile.TemporaryDirectory() as folder:
        at = make_bucket(servers, "one")
        s3 = servers.client(at)
        sizes = (0, 1, CHUNK, CHUNK + 1, 4 * CHUNK, 9 * MIB + 5)
        objects = {f"dir/ü {size}": os.urandom(size) for size in sizes}
        async with servers.jetstream(at + 1) as js:
            store = await js.object_store("one")
            watcher = await store.watch(updates_only=True)
            for key, data in objects.items():
                put = s3.put_object(
                    Bucket="one", Key=key, Body=data, ContentType="a/b", Metadata={"k": '"<\\'}
                )
                assert put["ETag"] == etag(data)
                seen = await watcher.updates(HANG_S)
                assert (seen.name, seen.size, seen.chunks) == (
                    key,
                    len(data),
                    -(-len(data) // CHUNK),
                )
                assert seen.headers == {"Content-Type": ["a/b"]}
                assert (await store.get(key)).data == data  # it checks the digest
            if os.path.exists(NATS_CLI):
                path = os.path.join(folder, "fetched")
                login = [
                    "--no-context",
                    "-s",
                    servers[at].url,
                    "--user",
                    USER,
                    "--password",
                    PASSWORD,
                ]
                get = [
                    NATS_CLI,
                    *login,
                    "--timeout",
                    f"{HANG_S}s",
                    "object",
                    "get",
                    "one",
                    key,
                    "-O",
                    path,
                ]
                subprocess.run(get, check=True, capture_output=True, timeout=HANG_S)
                with open(path, "rb") as file:
                    assert file.read() == data

            await store.put("theirs", os.urandom(3 * CHUNK))
            assert (await watcher.updates(HANG_S)).name == "theirs"
            s3.put_object(Bucket="one", Key="theirs", Body=b"replaced")
            assert (await watcher.updates(HANG_S)).size == 8
            for key in objects:
                assert (
                    s3.delete_object(Bucket="one", Key=key)["ResponseMetadata"]["HTTPStatusCode"]
                    == 204
                )
                seen = await watcher.updates(HANG_S)
                assert (seen.name, seen.deleted, seen.size) == (key, True, 0)
            until_chunks(servers, "one", 1)
            last = servers.stream_info("one")["state"]["last_seq"]
            s3.delete_object(Bucket="one", Key=key, VersionId="null")
            s3.delete_object(Bucket="one", Key="never")
            assert servers.stream_info("one")["state"]["last_seq"] == last
            assert [info.name for info in await store.list(ignore_deletes=True)] == ["theirs"]

            # The JavaScript client writes names in Latin-1.
            latin1 = "$O.one.M." + base64.urlsafe_b64encode("é".encode("latin-1")).decode()
            for change in (s3.delete_object, s3.put_object):
                await js.publish("$O.one.C.JS", b"old")
                description = {"name": "é", "bucket": "one", "nuid": "JS", "size": 3, "chunks": 1}
                await js.publish(
                    latin1, json.dumps(description).encode(), headers={"Nats-Rollup": "sub"}
                )
                assert (
                    error_of(s3.put_object, Bucket="one", Key="é", IfNoneMatch="*")
                    == "PreconditionFailed"
                )
                change(Bucket="one", Key="é")
                assert json.loads((await js.get_last_msg("OBJ_one", latin1)).data)["deleted"]
                until_chunks(servers, "one", 1)
            assert (await store.get_info("é")).size == 0


@test()
def bad_input_leaves_the_old_object_whole(context):
    with context.start() as servers:
        at = make_bucket(servers, "one")
        s3, old = servers.client(at), os.urandom(2 * CHUNK)
        s3.put_object(Bucket="one", Key="k", Body=old)
        for data in (b"small", os.urandom(2 * MIB)):
            for wrong in ({"ContentMD5": b64(bytes(16))}, {"ChecksumCRC32": b64(bytes(4))}):
                assert (
                    error_of(s3.put_object, Bucket="one", Key="k", Body=data, **wrong)
                    == "BadDigest"
                )
            assert (
                error_of(s3.put_object, Bucket="one", Key="k", Body=data, IfMatch='"0"')
                == "PreconditionFailed"
            )
            assert (
                error_of(s3.put_object, Bucket="one", Key="no", Body=data, IfMatch="*")
                == "NoSuchKey"
            )
            assert error_of(s3.put_object, Bucket="none", Key="k", Body=data) == "NoSuchBucket"
        until_chunks(servers, "one", 2)

        with begun_put(servers, at, "one/k", 8 * MIB) as cut:
            cut.sendall(os.urandom(2 * MIB))
            until(lambda: len(chunk_subjects(servers, "one")) == 2, "chunks of the upload")
        until_chunks(servers, "one", 2)

        # A condition that held at the start is judged again at the end.
        with begun_put(servers, at, "one/late", 2 * MIB, {"If-None-Match": "*"}) as late:
            late.sendall(bytes(MIB))
            until(lambda: len(chunk_subjects(servers, "one")) == 2, "chunks of the upload")
            s3.put_object(Bucket="one", Key="late")
            late.sendall(bytes(MIB))
            assert first_status(late) == 412
        until_chunks(servers, "one", 2)

        with begun_put(servers, at, "one/k", 2 * MIB) as purged, servers.wire() as wire:
            before = set(chunk_subjects(servers, "one"))
            purged.sendall(bytes(MIB))
            until_chunks(servers, "one", 2, MIB // CHUNK)
            (subject,) = set(chunk_subjects(servers, "one")) - before
            assert wire.api("STREAM.PURGE.OBJ_one", {"filter": subject, "keep": 1})["success"]
            purged.sendall(bytes(MIB))
            assert first_status(purged) == 409

        waiting = {"Expect": "100-continue"}
        for target, length, headers, status in (
            ("none/k", 100 * MIB, waiting, 404),
            ("one/k", 100 * MIB, waiting | {"If-None-Match": "*"}, 412),
            ("one/k", 5 * 1024 * MIB + 1, waiting, 400),
            ("one/k", 5 * 1024 * MIB, waiting, 100),
            ("one/k", None, {}, 411),
        ):
            with begun_put(servers, at, target, length, headers) as connection:
                assert first_status(connection) == status, (target, length, headers)

        for headers, code in (
            ({"x-amz-meta-a": "x" * 2048}, "MetadataTooLarge"),
            ({"x-amz-grant-read": "id=B"}, "NotImplemented"),
            ({"x-amz-acl": "other"}, "InvalidArgument"),
            ({"x-amz-storage-class": "GLACIER"}, "NotImplemented"),
            ({"x-amz-storage-class": "other"}, "InvalidStorageClass"),
            ({"x-amz-tagging": "a=1&a=2"}, "InvalidArgument"),
            ({"x-amz-tagging": "a=%FF"}, "InvalidArgument"),
            ({"x-amz-tagging": "a=%0A"}, "InvalidTag"),
            ({"x-amz-tagging": "&".join(f"k{n}=v" for n in range(11))}, "InvalidTag"),
            ({"If-None-Match": etag(old)}, "NotImplemented"),
            ({"If-Match": '""'}, "InvalidArgument"),
        ):
            assert servers.request("PUT", "/one/k", b"new", headers, at).code == code, headers
        assert servers.request("PUT", "/one/%FF", b"new", at=at).status == 400
        assert (
            error_of(s3.delete_object, Bucket="one", Key="k", IfMatch='"0"') == "PreconditionFailed"
        )
        assert error_of(s3.delete_object, Bucket="one", Key="k", VersionId="1") == "InvalidArgument"
        assert error_of(s3.delete_object, Bucket="none", Key="k") == "NoSuchBucket"
        assert read(s3, "one", "k") == old
        until_chunks(servers, "one", 2)


@test()
def racing_writes_leak_nothing_and_conditions_have_one_winner(context):
    with context.start() as servers, ThreadPoolExecutor(9) as pool:
        make_bucket(servers, "one")
        clients = [servers.client(at) for at in range(3)]

        def race(call):
            return sorted(pool.map(lambda n: call(clients[n % 3], n), range(9)))

        def put(size, **more):
            return race(
                lambda s3, n: outcome(
                    s3.put_object, Bucket="one", Key="k", Body=os.urandom(size), **more
                )
            )

        def current():
            return clients[0].head_object(Bucket="one", Key="k")["ETag"]

        for size, chunks in ((100, 1), (5 * CHUNK, 5)):
            assert put(size, IfNoneMatch="*") == ["PreconditionFailed"] * 8 + ["ok"]
            assert put(size, IfMatch=current()) == ["PreconditionFailed"] * 8 + ["ok"]
            assert put(size) == ["ok"] * 9
            until_chunks(servers, "one", chunks)
            tag = current()
            assert etag(read(clients[1], "one", "k")) == tag
            deletes = race(
                lambda s3, n, tag=tag: outcome(s3.delete_object, Bucket="one", Key="k", IfMatch=tag)
            )
            assert deletes == ["NoSuchKey"] * 8 + ["ok"]
            until_chunks(servers, "one")

        def put_or_delete(s3, n):
            for _ in range(5):
                if n % 2:
                    s3.delete_object(Bucket="one", Key="k")
                else:
                    s3.put_object(Bucket="one", Key="k", Body=bytes(n * 30000 + 1))
            return n

        # A NATS client keeps rewriting the description meanwhile. It purges no chunks.
        racing = [pool.submit(put_or_delete, clients[n % 3], n) for n in range(8)]
        with servers.wire() as wire:
            empty = json.dumps({"name": "k", "bucket": "one", "nuid": "N", "size": 0, "chunks": 0})
            for _ in range(20):
                wire.request("$O.one.M.aw==", empty.encode(), {"Nats-Rollup": "sub"}, timeout=6)
        assert [future.result() for future in racing] == list(range(8))
        with servers.wire() as wire:
            assert ask(wire, "STREAM.PURGE.OBJ_one")["success"]

        # A client that leaves before the answer has an object that is whole or absent.
        for n in range(10):
            with begun_put(servers, n, f"one/left{n}", 2 * CHUNK) as leaving:
                leaving.sendall(bytes(2 * CHUNK))
                time.sleep(n / 1000)  # only spreads the moment at which it leaves

        def has_only_their_chunks():
            responses = [servers.patient_request("GET", f"/one/left{n}", at=n) for n in range(10)]
            found = [response.body for response in responses if response.code != "NoSuchKey"]
            assert found == [bytes(2 * CHUNK)] * len(found)
            return list(chunk_subjects(servers, "one").values()) == [2] * len(found)

        until(has_only_their_chunks, "the chunks of the other uploads to go")


@test()
def the_limits_of_a_bucket_never_leave_a_broken_object(context):
    with context.start() as servers:
        at = make_bucket(servers, "full", max_bytes=MIB)
        s3, old = servers.client(at), os.urandom(5 * CHUNK)
        s3.put_object(Bucket="full", Key="k", Body=old)
        assert error_of(s3.put_object, Bucket="full", Key="k", Body=old) == "InsufficientStorage"
        with begun_put(
            servers, at, "full/k", None, {"Transfer-Encoding": "chunked"}
        ) as unknown_length:
            unknown_length.sendall(b"%x\r\n%s\r\n0\r\n\r\n" % (len(old), old))
            assert first_status(unknown_length) == 507
        until_chunks(servers, "full", 5)
        assert read(s3, "full", "k") == old
        with servers.wire(at) as wire:
            used = servers.stream_info("full")["state"]["bytes"]
            config = servers.stream_info("full")["config"] | {"max_bytes": used}
            assert "error" not in wire.api("STREAM.UPDATE.OBJ_full", config)
            assert error_of(s3.put_object, Bucket="full", Key="small") == "InsufficientStorage"
            s3.delete_object(Bucket="full", Key="k")
            marker = wire.api("STREAM.MSG.GET.OBJ_full", {"last_by_subj": "$O.full.M.aw=="})[
                "message"
            ]
            assert json.loads(base64.b64decode(marker["data"]))["deleted"]
        for _ in range(3):  # the room is there as soon as the delete is answered
            s3.put_object(Bucket="full", Key="k", Body=bytes(4 * CHUNK))
            s3.delete_object(Bucket="full", Key="k")

        make_bucket(servers, "ring", max_bytes=MIB, discard="old")
        s3.put_object(Bucket="ring", Key="first", Body=old)
        assert (
            error_of(s3.put_object, Bucket="ring", Key="big", Body=bytes(MIB))
            == "InsufficientStorage"
        )
        assert read(s3, "ring", "first") == old
        s3.put_object(Bucket="ring", Key="second", Body=old)
        assert read(s3, "ring", "second") == old
        assert error_of(s3.get_object, Bucket="ring", Key="first") == "NoSuchKey"
        assert error_of(s3.delete_object_tagging, Bucket="ring", Key="first") == "NoSuchKey"
        s3.put_object(Bucket="ring", Key="first", IfNoneMatch="*")
        until_chunks(servers, "ring", 5)

        make_bucket(servers, "brief", max_age=300_000_000, duplicate_window=100_000_000)
        with begun_put(servers, at, "brief/k", 2 * MIB) as slow:
            slow.sendall(bytes(MIB))
            until(
                lambda: servers.stream_info("brief")["state"]["first_seq"] > MIB // CHUNK,
                "chunks to expire",
            )
            with contextlib.suppress(ConnectionError):
                slow.sendall(bytes(MIB))
            assert first_status(slow) == 409
        assert error_of(s3.get_object, Bucket="brief", Key="k") == "NoSuchKey"


@test(servers=(1,))
def writes_obey_permissions_and_quotas(context):
    with context.start(conf=LIMITED) as servers:
        make_bucket(servers, "one")
        make_bucket(servers, "secret")
        s3, partial = servers.client(), servers.client(key="partial", secret="secret")
        s3.put_object(Bucket="one", Key="other", Body=b"other")
        s3.put_object(Bucket="secret", Key="k", Body=b"secret")
        partial.copy_object(Bucket="one", Key="mine", CopySource="one/other")
        for call, arguments in (
            (partial.put_object, {}),
            (partial.delete_object, {}),
            (partial.copy_object, {"CopySource": "one/mine"}),
            (partial.put_object_tagging, {"Tagging": tag_set([])}),
            (partial.delete_object_tagging, {}),
            (partial.put_object_acl, {"ACL": "private"}),
        ):
            assert error_of(call, Bucket="one", Key="other", **arguments) == "AccessDenied"
        assert (
            error_of(partial.copy_object, Bucket="one", Key="mine", CopySource="secret/k")
            == "AccessDenied"
        )
        assert error_of(partial.get_object_tagging, Bucket="secret", Key="k") == "AccessDenied"
        with begun_put(
            servers, 0, "one/other", 5, {"Expect": "100-continue"}, key="partial", secret="secret"
        ) as put:
            assert first_status(put) == 403
        result = partial.delete_objects(
            Bucket="one", Delete={"Objects": [{"Key": "other"}, {"Key": "mine"}]}
        )
        assert result["Deleted"] == [{"Key": "mine"}]
        assert [(error["Key"], error["Code"]) for error in result["Errors"]] == [
            ("other", "AccessDenied")
        ]
        assert read(s3, "one", "other") == b"other"

        quota = servers.client(key="quota", secret="secret")
        with servers[0].wire(**{"user": "quota", "pass": "secret"}) as wire:
            assert "error" not in wire.api("STREAM.CREATE.OBJ_q", stream_config("q"))
        quota.put_object(Bucket="q", Key="big", Body=os.urandom(2 * MIB))
        for size in (CHUNK, 10000, 500, 0):
            for n in range(100):
                if (
                    outcome(quota.put_object, Bucket="q", Key=f"{size}-{n}", Body=os.urandom(size))
                    != "ok"
                ):
                    break
        assert (
            error_of(quota.put_object, Bucket="q", Key="more", Body=b"x") == "InsufficientStorage"
        )
        assert (
            error_of(quota.put_object, Bucket="q", Key="more", Body=bytes(2 * CHUNK))
            == "InsufficientStorage"
        )
        for _ in range(3):
            quota.delete_object(Bucket="q", Key="big")
            quota.put_object(Bucket="q", Key="big", Body=os.urandom(MIB + 6 * CHUNK))


@test()
async def attributes_are_stored_copied_and_changed(context):
    with context.start() as servers:
        at = make_bucket(servers, "one")
        make_bucket(servers, "two", max_age=3600 * 10**9)
        s3, data = servers.client(at), os.urandom(5 * MIB + 1)
        stored = {
            "ContentType": "text/x",
            "CacheControl": "no-cache",
            "Metadata": {"a": "1", "b": ""},
        }
        put = s3.put_object(
            Bucket="one",
            Key="k",
            Body=data,
            Tagging="t=a%20b&u",
            ChecksumAlgorithm="SHA1",
            **stored,
        )
        assert put["ChecksumSHA1"] == b64(hashlib.sha1(data).digest())

        def head(bucket, key):
            found = s3.head_object(Bucket=bucket, Key=key)
            return {name: found[name] for name in stored if name in found}

        copied = s3.copy_object(Bucket="two", Key="c", CopySource="one/k", Metadata={"no": "x"})[
            "CopyObjectResult"
        ]
        assert (copied["ETag"], copied["ChecksumSHA1"]) == (etag(data), put["ChecksumSHA1"])
        assert (read(s3, "two", "c"), head("two", "c")) == (data, stored)
        assert tags_of(s3, "two", "c") == {"t": "a b", "u": ""}
        new = {"ContentType": "text/y", "Metadata": {"c": "3"}}
        replace = {"MetadataDirective": "REPLACE", **new}
        more = {"TaggingDirective": "REPLACE", "Tagging": "v=1", "ChecksumAlgorithm": "CRC32"}
        copied = s3.copy_object(Bucket="one", Key="d", CopySource="one/k", **replace, **more)[
            "CopyObjectResult"
        ]
        assert copied["ChecksumCRC32"] == b64(zlib.crc32(data).to_bytes(4, "big"))
        assert (head("one", "d"), tags_of(s3, "one", "d")) == (new, {"v": "1"})
        for arguments, code in (
            ({"Key": "k"}, "InvalidRequest"),
            ({"CopySource": "one/none"}, "NoSuchKey"),
            ({"CopySource": "none/k"}, "NoSuchBucket"),
            ({"Bucket": "none"}, "NoSuchBucket"),
            ({"CopySourceIfMatch": '"0"'}, "PreconditionFailed"),
            ({"IfNoneMatch": "*"}, "PreconditionFailed"),
            ({"MetadataDirective": "other"}, "InvalidArgument"),
        ):
            assert (
                error_of(
                    s3.copy_object,
                    **{"Bucket": "one", "Key": "d", "CopySource": "one/k"} | arguments,
                )
                == code
            )
        s3.delete_object(Bucket="one", Key="d", IfMatch=etag(data))
        until_chunks(servers, "one", 41)

        # Onto itself the chunks stay, except where they would expire before the new description.
        for bucket, key, keeps_chunks in (("one", "k", True), ("two", "c", False)):
            before = chunk_subjects(servers, bucket)
            s3.copy_object(Bucket=bucket, Key=key, CopySource=f"{bucket}/{key}", **replace)
            until_chunks(servers, bucket, 41)
            assert (chunk_subjects(servers, bucket) == before) == keeps_chunks
            assert (read(s3, bucket, key), head(bucket, key)) == (data, new)
            assert tags_of(s3, bucket, key) == {"t": "a b", "u": ""}

        for sent, kept in (("gzip, aws-chunked", "gzip"), ("aws-chunked", None), ("a, b", "a, b")):
            assert (
                servers.request("PUT", "/one/e", b"", {"Content-Encoding": sent}, at).status == 200
            )
            assert s3.head_object(Bucket="one", Key="e").get("ContentEncoding") == kept
        with begun_put(servers, at, "one/e", 0, {"Content-Type": "text/ü"}) as connection:
            assert first_status(connection) == 200

        async with servers.jetstream(at) as js:
            store = await js.object_store("one")
            assert (await store.get_info("e")).headers == {"Content-Type": ["text/ü"]}
            await store.put(
                "n", b"nats", nats.js.api.ObjectMeta(description="kept", headers={"X": ["1", "2"]})
            )
            before = s3.head_object(Bucket="one", Key="n")
            while time.time() < before["LastModified"].timestamp() + 1:  # its unit is the second
                await asyncio.sleep(0.05)
            tags = {"k" * 128: "é" * 256} | {f"k{n}": "+-=._:/@ " for n in range(9)}
            s3.put_object_tagging(Bucket="one", Key="n", Tagging=tag_set(tags.items()))
            after, got = s3.head_object(Bucket="one", Key="n"), await store.get("n")
            assert (after["ETag"], after["LastModified"]) == (
                before["ETag"],
                before["LastModified"],
            )
            assert (got.data, got.info.description, got.info.headers) == (
                b"nats",
                "kept",
                {"X": ["1", "2"]},
            )

            await js.publish("$O.one.C.BAD", b"other")
            bad = got.info.as_dict() | {"name": "k", "nuid": "BAD", "size": 5}
            await js.publish("$O.one.M.YmFk", json.dumps(bad).encode())
            assert (
                error_of(s3.copy_object, Bucket="one", Key="n", CopySource="one/bad")
                == "InternalError"
            )
        for bad in (
            [*tags.items(), ("more", "")],
            [("k" * 129, "")],
            [("k", "v" * 257)],
            [("k", "")] * 2,
            [("aws:k", "")],
        ):
            assert (
                error_of(s3.put_object_tagging, Bucket="one", Key="n", Tagging=tag_set(bad))
                == "InvalidTag"
            )
        assert servers.request("PUT", "/one/n?tagging", b"<Tagging/>", at=at).code == "MalformedXML"
        assert tags_of(s3, "one", "n") == tags
        s3.delete_object_tagging(Bucket="one", Key="n")
        assert tags_of(s3, "one", "n") == {}

        acl = s3.get_object_acl(Bucket="one", Key="n")
        assert [(grant["Grantee"]["ID"], grant["Permission"]) for grant in acl["Grants"]] == [
            ("A", "FULL_CONTROL")
        ]
        policy = {"Owner": acl["Owner"], "Grants": acl["Grants"]}
        s3.put_object_acl(Bucket="one", Key="n", AccessControlPolicy=policy)
        s3.put_object_acl(Bucket="one", Key="n", ACL="private")
        policy["Grants"] = [{"Grantee": {"Type": "CanonicalUser", "ID": "B"}, "Permission": "READ"}]
        for other in (
            {"ACL": "public-read"},
            {"GrantRead": "id=B"},
            {"AccessControlPolicy": policy},
        ):
            assert error_of(s3.put_object_acl, Bucket="one", Key="n", **other) == "NotImplemented"
        for call, arguments in (
            (s3.get_object_acl, {}),
            (s3.put_object_acl, {"ACL": "private"}),
            (s3.get_object_tagging, {}),
            (s3.put_object_tagging, {"Tagging": tag_set([("k", "v")])}),
            (s3.delete_object_tagging, {}),
        ):
            assert error_of(call, Bucket="one", Key="d", **arguments) == "NoSuchKey"


@test()
def delete_objects_reports_each_key(context):
    with context.start() as servers:
        at = make_bucket(servers, "one")
        s3, keys = servers.client(at), [f"<{n}> & é" for n in range(1000)]
        for key in (*keys[::50], "kept", "matching"):
            s3.put_object(Bucket="one", Key=key, Body=b"x")

        def delete(objects, **more):
            return s3.delete_objects(Bucket="one", Delete={"Objects": objects, **more})

        objects = [{"Key": key} for key in keys]
        assert error_of(delete, objects=[*objects, {"Key": "kept"}]) == "MalformedXML"
        assert error_of(delete, objects=[{"Key": "kept", "Size": 1}]) == "NotImplemented"
        assert (
            error_of(s3.delete_objects, Bucket="none", Delete={"Objects": objects})
            == "NoSuchBucket"
        )
        body = b"<Delete><Object><Key>kept</Key></Object></Delete>"
        assert servers.request("POST", "/one?delete", body, at=at).code == "InvalidRequest"
        assert delete(objects)["Deleted"] == objects
        mixed = [
            {"Key": "kept", "ETag": '"0"'},
            {"Key": "kept", "VersionId": "1"},
            {"Key": "matching", "ETag": etag(b"x"), "VersionId": "null"},
            {"Key": "matching"},
            {"Key": "k" * 1025},
        ]
        result = delete(mixed, Quiet=True)
        assert "Deleted" not in result
        assert [error["Code"] for error in result["Errors"]] == [
            "PreconditionFailed",
            "NoSuchVersion",
            "KeyTooLongError",
        ]
        until_chunks(servers, "one", 1)
        assert read(s3, "one", "kept") == b"x"


@test(servers=(1,))
def equal_chunks_are_stored_once_and_survive_a_kill(context):
    with context.start() as servers:
        make_bucket(servers, "one")
        s3, data = servers.client(), os.urandom(4 * MIB)
        s3.put_object(Bucket="one", Key="a", Body=data)
        s3.copy_object(Bucket="one", Key="b", CopySource="one/a")
        s3.put_object(Bucket="one", Key="small", Body=b"small")
        assert servers[0].get("/jsz")["hw_chunks"]["chunks"] == len(data) // CHUNK
        assert servers.stream_info("one", hw_chunks=True)["hw_chunks"]["bytes"] == 2 * len(data)
        s3.delete_object(Bucket="one", Key="a")
        servers[0].kill()
        servers[0].start()
        servers.until_ready()
        s3 = servers.client()
        assert (read(s3, "one", "b"), read(s3, "one", "small")) == (data, b"small")
        assert error_of(s3.get_object, Bucket="one", Key="a") == "NoSuchKey"


@test(servers=(1,))
def objects_have_no_annotations_to_list_or_copy(context):
    with context.start() as servers:
        s3 = servers.client()
        s3.create_bucket(Bucket="one")
        s3.put_object(Bucket="one", Key="a&b", Body=b"data")
        for directive in "COPY", "EXCLUDE":
            s3.copy_object(Bucket="one", Key=directive, CopySource="one/a&b", AnnotationDirective=directive)
            assert read(s3, "one", directive) == b"data"
        listed = s3.list_object_annotations(Bucket="one", Key="a&b", MaxAnnotationResults=5)
        assert (listed["Annotations"], listed["AnnotationCount"], listed["Key"]) == ([], 0, "a&b")
        assert error_of(s3.list_object_annotations, Bucket="one", Key="absent") == "NoSuchKey"
