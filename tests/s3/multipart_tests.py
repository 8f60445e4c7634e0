"""Multipart uploads."""

import asyncio
import base64
import hashlib
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from botocore.exceptions import ClientError
from lib.paths import ROOT
from lib.s3.deployments import MIB, PASSWORD, USER, error_of
from lib.s3.objects import CHUNK, END, A, B, C, Upload, chunks_of, listed, state, subjects, until_messages
from lib.s3.port import crc32, text_of
from lib.server import HANG_S, until
from run import test


def etag_of(*parts):
    return f'"{hashlib.md5(b"".join(hashlib.md5(part).digest() for part in parts)).hexdigest()}-{len(parts)}"'


def bucket_and_follower(servers):
    servers.client().create_bucket(Bucket="b12")
    return servers.leader("b12") + 1


def read_by_nats(servers, *keys, at=0):
    """nats-py verifies the size and the SHA-256."""

    async def read():
        async with servers.jetstream(at) as js:
            store = await js.object_store("b12")
            return [await store.get(key) for key in keys]

    return asyncio.run(read())


@test()
def the_beginning_of_an_upload_does_not_slow_bulk_work(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        Upload(servers.client(), "key")
        for member in servers:
            assert re.search(r"(?m)^holdwater_bulk_limit_bytes_per_second\S* (\d+)$", text_of(member.monitor + "/metrics"))[1] == "0"


@test()
def parts_in_any_order_make_an_object_that_nats_clients_read(context):
    cases = {  # what is sent, and what is listed
        "ordered": ([(1, A), (2, B), (3, END)], {1: A, 2: B, 3: END}),
        "reversed": ([(3, END), (2, B), (1, A)], {1: A, 2: B, 3: END}),
        "first replaced": ([(1, A), (2, END), (1, C)], {1: C, 2: END}),
        "last replaced": ([(1, A), (2, b"old"), (2, END)], {1: A, 2: END}),
        "replaced and back": ([(1, A), (2, END), (1, b"other"), (1, A)], {1: A, 2: END}),
        "first omitted": ([(1, b"omitted"), (2, B), (3, END)], {2: B, 3: END}),
        "last omitted": ([(1, A), (2, END)], {1: A}),
        "sparse": ([(1, A), (7, B), (9, b"omitted"), (10000, END)], {1: A, 7: B, 10000: END}),
        "empty": ([(1, b"")], {1: b""}),
        "empty end": ([(1, A), (2, b"")], {1: A, 2: b""}),
    }
    with context.start() as servers:
        follower = bucket_and_follower(servers)
        clients = [servers.client(follower + at) for at in range(3)]

        def run(key):
            sent, wanted = cases[key]
            upload = Upload(clients[0], key, ContentType="text/x-parts", Metadata={"case": key}, Tagging="a=1")
            for at, (number, data) in enumerate(sent):
                assert upload.send(number, data, clients[at % 3])["ETag"] == listed({1: data})[0]["ETag"]
            assert upload.parts() == listed(dict(sorted(dict(sent).items()))), key
            for s3 in clients[:2]:  # the second time it is a repetition
                assert upload.complete(wanted, s3)["ETag"] == etag_of(*wanted.values()), key
            assert error_of(upload.complete, parts={1: b"another list"}) == "NoSuchUpload"
            assert error_of(upload.abort) == error_of(upload.send, number=1, data=END) == "NoSuchUpload"

        with ThreadPoolExecutor(len(cases)) as pool:
            list(pool.map(run, cases))
        objects = read_by_nats(servers, *cases, at=follower)
        for (key, (_, wanted)), found in zip(cases.items(), objects, strict=True):
            assert (found.data or b"") == b"".join(wanted.values()), key
        until_messages(servers, sum(found.info.chunks + 1 for found in objects))

        answer = clients[0].get_object(Bucket="b12", Key="reversed", PartNumber=2)
        assert (answer["Body"].read(), answer["PartsCount"], answer["ETag"]) == (B, 3, etag_of(A, B, END))
        assert (answer["ContentType"], answer["Metadata"], answer["TagCount"]) == ("text/x-parts", {"case": "reversed"}, 1)
        assert "Uploads" not in clients[0].list_multipart_uploads(Bucket="b12")


@test()
def concurrent_parts_are_written_once(context):
    parts = {1: A, 2: B, 3: C, 4: END}
    with context.start() as servers:
        follower = bucket_and_follower(servers)
        clients = [servers.client(follower + at) for at in range(len(parts))]

        def messages_written():
            before = state(servers)["last_seq"]
            upload = Upload(clients[0], "k")
            with ThreadPoolExecutor(len(parts)) as pool:
                list(pool.map(lambda number: upload.send(number, parts[number], clients[number - 1]), reversed(parts)))
            upload.complete(parts)
            return state(servers)["last_seq"] - before

        # A record for each part, two for the upload, and the description. A stall of seconds stages a part.
        once = chunks_of(*parts.values()) + len(parts) + 3
        assert any(messages_written() == once for _ in range(5))
        assert read_by_nats(servers, "k")[0].data == A + B + C + END


@test()
def an_upload_resumes_after_a_kill_without_rewriting(context):
    with context.start() as servers:
        follower = bucket_and_follower(servers)
        leader = servers[follower - 1]
        upload = Upload(servers.client(follower), "k")
        upload.send(1, A)
        with upload.half_sent(servers, 2, C, follower):
            upload.send(3, END)
            leader.kill()
        if len(servers) == 1:
            leader.start()
        s3 = servers.client(follower + 1, retries={"total_max_attempts": 10, "mode": "standard"})
        before = state(servers, follower)["last_seq"]

        assert upload.parts(s3) == listed({1: A, 3: END})
        upload.send(1, A, s3)  # as if its answer was lost
        upload.send(2, B, s3)
        upload.complete({1: A, 2: B, 3: END}, s3)
        found = read_by_nats(servers, "k", at=follower)[0]
        assert found.data == A + B + END
        assert found.info.nuid == upload.id, "the parts that were in place have been copied"
        assert state(servers, follower)["last_seq"] - before < chunks_of(A, B, B, END) + 10
        until_messages(servers, found.info.chunks + 1, follower)


@test(servers=(1,))
def the_copy_of_an_interrupted_complete_keeps_no_space(context):
    data = (A + B + C) * 2
    with context.start() as servers, ThreadPoolExecutor() as pool:
        bucket_and_follower(servers)
        upload = Upload(servers.client(), "k")
        upload.send(1, b"omitted, so that Complete copies the rest")
        upload.send(2, data)
        before = state(servers)["last_seq"]
        interrupted = pool.submit(upload.complete, {2: data})
        until(lambda: state(servers)["last_seq"] >= before + 32, "the first chunks of the copy")
        servers[0].kill()
        interrupted.exception()
        servers[0].start()
        servers.until_ready()
        upload.complete({2: data}, servers.client())
        until_messages(servers, chunks_of(data) + 1)
        assert read_by_nats(servers, "k")[0].data == data


@test(servers=(1,))
def a_failed_attempt_loses_no_part_and_keeps_no_space(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        s3 = servers.client()
        upload = Upload(s3, "k")
        upload.send(1, A)
        wrong_md5 = base64.b64encode(bytes(16)).decode()
        for number in (1, 2):  # a part again, and the next one
            with upload.half_sent(servers, number, B):
                pass
            until_messages(servers, 2 + chunks_of(A))
            assert error_of(upload.send, number=number, data=B, ContentMD5=wrong_md5) == "BadDigest"
            until_messages(servers, 2 + chunks_of(A))
        assert upload.parts() == listed({1: A})

        with upload.half_sent(servers, 2, B) as finish:  # of two attempts, the one that ends last counts
            upload.send(2, END)
            assert upload.parts() == listed({1: A, 2: END})
            assert finish() == 200
        until_messages(servers, 3 + chunks_of(A, B))

        old = s3.put_object(Bucket="b12", Key="k", Body=b"old")["ETag"]
        for parts in ({1: A, 2: B}, {2: B}):
            assert error_of(upload.complete, parts=parts, IfNoneMatch="*") == "PreconditionFailed"
        assert error_of(upload.complete, parts={1: A}, IfMatch='"other"') == "PreconditionFailed"
        until_messages(servers, 5 + chunks_of(A, B))
        with upload.half_sent(servers, 3, C) as finish:
            upload.complete({1: A, 2: B}, IfMatch=old)
            assert finish() in (404, 503)
        assert read_by_nats(servers, "k")[0].data == A + B
        until_messages(servers, 1 + chunks_of(A, B))

        upload = Upload(s3, "k")  # a chunk that an operator has deleted is noticed
        upload.send(1, A)
        with servers.wire() as wire:
            assert wire.api("STREAM.MSG.DELETE.OBJ_b12", {"seq": state(servers)["last_seq"] - 5})["success"]
        assert error_of(upload.complete, parts={1: A}) == "InvalidPart"
        upload.send(1, A)
        upload.complete({1: A})
        assert read_by_nats(servers, "k")[0].data == A


@test(servers=(1,))
def a_mirror_gets_no_chunks_of_failed_attempts_into_the_object(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        with servers.wire() as wire:
            assert "error" not in wire.api("STREAM.CREATE.OBJ_mirror", {"name": "OBJ_mirror", "mirror": {"name": "OBJ_b12"}})

        def until_mirrored():
            until(lambda: state(servers, bucket="mirror")["last_seq"] == state(servers)["last_seq"], "the mirror")

        upload = Upload(servers.client(), "k")
        upload.send(1, A)
        with upload.half_sent(servers, 2, B):
            until_mirrored()
        until_messages(servers, 2 + chunks_of(A))
        upload.send(2, END)
        servers[0].kill()
        servers[0].start()
        servers.client().put_object(Bucket="b12", Key="k", Body=b"old")
        until_mirrored()
        s3 = servers.client()
        assert error_of(upload.complete, parts={1: A, 2: END}, s3=s3, IfNoneMatch="*") == "PreconditionFailed"
        upload.complete({1: A, 2: END}, s3)
        until_mirrored()
        assert s3.get_object(Bucket="mirror", Key="k")["Body"].read() == A + END
        assert "Uploads" not in s3.list_multipart_uploads(Bucket="mirror")


@test(servers=(3,))
def racing_requests_never_make_a_wrong_object(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        clients = [servers.client(at) for at in range(3)]

        def outcome(action):
            try:
                return action[0](*action[1:])
            except ClientError as error:
                assert error.response["Error"]["Code"] in ("NoSuchUpload", "InvalidPart", "SlowDown"), error

        messages = 0
        for turn in range(20):
            old, new, key = A[: 3 * CHUNK], B[: 2 * CHUNK], f"k{turn}"
            upload = Upload(clients[0], key)
            upload.send(1, old)
            upload.send(2, END)
            actions = {
                "old": (upload.complete, {1: old}, clients[turn % 3]),
                "new": (upload.complete, {1: new}, clients[(turn + 1) % 3]),
                "end": (upload.complete, {2: END}, clients[(turn + 2) % 3]),
                "part": (upload.send, 1, new, clients[turn % 2]),
                "abort": (upload.abort, clients[(turn + 2) % 3]),
            }
            names = random.Random(turn).sample(list(actions), len(actions))
            with ThreadPoolExecutor(len(names)) as pool:
                results = dict(zip(names, pool.map(outcome, [actions[name] for name in names]), strict=True))
            winners = [name for name in names if results[name] and name != "part"]
            assert len(winners) == 1, results
            if winners == ["abort"]:
                assert error_of(clients[0].head_object, Bucket="b12", Key=key) == "404"
            else:
                found = read_by_nats(servers, key)[0]
                assert found.data == {"old": old, "new": new, "end": END}[winners[0]]
                messages += found.info.chunks + 1
        until_messages(servers, messages)


@test(servers=(3,))
def the_space_of_aborted_and_idle_uploads_comes_back(context):
    with context.start() as servers:
        follower = bucket_and_follower(servers)
        s3 = servers.client(follower)
        done = Upload(s3, "done")
        done.send(1, END)
        done.complete({1: END})
        described = [Upload(s3, key) for key in ("described", "before a rename")]  # as a promoted mirror may have them
        with servers.wire(follower) as wire:
            digest = "SHA-256=" + base64.urlsafe_b64encode(hashlib.sha256(END).digest()).decode()
            for upload, name in zip(described, ("described", "renamed"), strict=True):
                upload.send(1, END)
                info = {"name": name, "bucket": "b12", "nuid": upload.id, "size": len(END), "chunks": 1, "digest": digest}
                wire.request("$O.b12.M." + base64.urlsafe_b64encode(name.encode()).decode(), json.dumps(info).encode())
        aborted, idle = Upload(s3, "aborted"), Upload(s3, "idle")
        for upload in (aborted, idle):
            upload.send(1, b"in place")
            upload.send(2, END)
            upload.send(1, b"staged")
        with aborted.half_sent(servers, 3, A, follower), idle.half_sent(servers, 3, A, follower):
            for member in servers:
                member.kill()
        for member in servers:
            member.start()
        servers.until_ready()
        aborted.abort(servers.client(follower))
        assert error_of(described[0].abort, s3=servers.client(follower)) == "NoSuchUpload"
        left = " ".join(subjects(servers))
        assert idle.id in left and aborted.id not in left

        servers.cluster.room += ', upload_timeout: "1s"'
        for member in servers:
            member.kill()
        for member in servers:
            member.start()
        until_messages(servers, 6)
        assert error_of(idle.parts, s3=servers.client()) == "NoSuchUpload"
        assert [found.data for found in read_by_nats(servers, "done", "described", "renamed")] == [END] * 3


@test(servers=(1,))
def a_slow_upload_outlives_the_timeout(context):
    with context.start(jetstream='max_mem: 10MB, max_file: 1GB, upload_timeout: "3s"') as servers:
        bucket_and_follower(servers)
        s3 = servers.client()
        upload = Upload(s3, "k")
        upload.send(1, A)
        upload.send(2, END)
        with servers.wire() as wire:
            wire.request("$O.b12.C.orphan", b"as old as the first parts")
        until(lambda: upload.send(3, END) and "$O.b12.C.orphan" not in subjects(servers), "the sweep")
        upload.complete({1: A, 2: END})
        assert read_by_nats(servers, "k")[0].data == A + END


@test(servers=(1,))
def an_upload_in_a_full_bucket_can_be_aborted(context):
    with context.start() as servers, servers.wire() as wire:
        bucket_and_follower(servers)
        config = servers.stream_info("b12")["config"]
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_b12", config | {"max_bytes": MIB})
        upload = Upload(servers.client(), "k")
        upload.send(1, END)
        assert error_of(upload.send, number=2, data=B[: 2 * MIB]) == "InsufficientStorage"
        until_messages(servers, 3)
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_b12", config | {"max_bytes": state(servers)["bytes"]})
        assert error_of(upload.complete, parts={1: END}) == "InsufficientStorage"
        assert upload.parts() == listed({1: END})
        upload.abort()
        assert state(servers)["messages"] == 0


@test(servers=(1,))
def the_rules_for_parts_lists_and_checksums_are_those_of_s3(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        s3 = servers.client()
        upload = Upload(s3, "k")
        parts = {1: A, 2: b"small", 3: END}
        for number, data in parts.items():
            assert upload.send(number, data)["ChecksumCRC32"] == crc32(data)
        one, two, _ = listed(parts)
        for code, wanted, options in (
            ("EntityTooSmall", parts, {}),
            ("InvalidPart", {1: A, 4: END}, {}),
            ("InvalidPart", {1: B}, {}),
            ("InvalidPart", [one | {"ETag": "text"}], {}),
            ("InvalidPart", [one | {"ChecksumCRC32": crc32(B)}], {}),
            ("InvalidPartOrder", [two, one], {}),
            ("InvalidPartOrder", [one, one], {}),
            ("MalformedXML", [], {}),
            ("InvalidRequest", [one], {"MpuObjectSize": 1}),
            ("BadDigest", [one], {"ChecksumCRC32": crc32(B)}),
            ("NoSuchKey", [one, two], {"IfMatch": "*"}),
        ):
            assert error_of(upload.complete, parts=wanted, **options) == code, (code, options)
        for number in (0, 10001):
            assert error_of(upload.send, number=number, data=END) == "InvalidArgument"
        huge = {"Content-Length": str(5 * 1024 * MIB + 1)}
        assert servers.request("PUT", upload.target(4), headers=huge).code == "EntityTooLarge"
        unsized = servers.signed_headers("PUT", upload.target(3), END)
        assert servers.request("PUT", upload.target(3), iter([END]), unsized, key=None).status == 200
        assert servers.request("POST", upload.target(), b"<CompleteMultipartUpload><Part>").code == "MalformedXML"
        s3.create_bucket(Bucket="other")
        for other in ({"Key": "other"}, {"Bucket": "other"}, {"UploadId": "*"}, {"UploadId": "a" * 32}):
            for call in (s3.list_parts, s3.abort_multipart_upload):
                assert error_of(call, **upload.name | other) == "NoSuchUpload"
            assert error_of(s3.upload_part, **upload.name | other, PartNumber=1, Body=END) == "NoSuchUpload"
            assert error_of(s3.complete_multipart_upload, **upload.name | other, MultipartUpload={"Parts": [one]}) == "NoSuchUpload"
        assert error_of(s3.list_parts, **upload.name | {"Bucket": "absent"}) == "NoSuchBucket"
        page = s3.list_parts(**upload.name, MaxParts=1, PartNumberMarker=1)
        assert ([part["Size"] for part in page["Parts"]], page["IsTruncated"], page["NextPartNumberMarker"]) == ([5], True, 2)
        assert not s3.list_parts(**upload.name, MaxParts=1, PartNumberMarker=2)["IsTruncated"]
        upload.complete([one, two], MpuObjectSize=len(A) + 5)

        for options in (
            {"ChecksumType": "COMPOSITE"},
            {"ChecksumAlgorithm": "SHA256", "ChecksumType": "FULL_OBJECT"},
            {"ChecksumAlgorithm": "CRC64NVME", "ChecksumType": "COMPOSITE"},
        ):
            assert error_of(s3.create_multipart_upload, Bucket="b12", Key="k", **options) == "InvalidRequest"

        upload = Upload(s3, "composite", ChecksumAlgorithm="SHA256")
        assert upload.created["ChecksumType"] == s3.list_parts(**upload.name)["ChecksumType"] == "COMPOSITE"
        assert error_of(upload.send, number=1, data=END, ChecksumAlgorithm="CRC32") == "InvalidRequest"
        parts = {1: A, 2: END}
        sums = [upload.send(number, data, ChecksumAlgorithm="SHA256")["ChecksumSHA256"] for number, data in parts.items()]
        wanted = [part | {"ChecksumSHA256": checksum} for part, checksum in zip(listed(parts), sums, strict=True)]
        checksum = base64.b64encode(hashlib.sha256(hashlib.sha256(A).digest() + hashlib.sha256(END).digest()).digest()).decode()
        assert error_of(upload.complete, parts=parts) == "InvalidRequest"
        assert error_of(upload.complete, parts=wanted[1:]) == "InvalidPartOrder"
        assert error_of(upload.complete, parts=wanted, ChecksumSHA256=sums[0] + "-2") == "BadDigest"
        assert error_of(upload.complete, parts=wanted, ChecksumType="FULL_OBJECT") == "BadDigest"
        for expected in (checksum, checksum + "-2"):
            assert upload.complete(wanted, ChecksumSHA256=expected)["ChecksumSHA256"] == checksum + "-2"
        found = s3.get_object_attributes(Bucket="b12", Key="composite", ObjectAttributes=["ObjectParts"])["ObjectParts"]
        assert [(part["Size"], part["ChecksumSHA256"]) for part in found["Parts"]] == [(len(A), sums[0]), (len(END), sums[1])]

        upload = Upload(s3, "copy", ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")

        def copy(number, key="composite", **options):
            return s3.upload_part_copy(**upload.name, PartNumber=number, CopySource=f"b12/{key}", **options)["CopyPartResult"]

        for text in ("0-2", "bytes=0", "bytes=0-", "bytes=-2", "bytes=3-2", "bytes=0-2,3-5"):
            assert error_of(copy, number=1, CopySourceRange=text) == "InvalidArgument", text
        assert error_of(copy, number=1, CopySourceRange=f"bytes=0-{len(A + END)}") == "InvalidRange"
        assert error_of(copy, number=1, CopySourceIfMatch='"other"') == "PreconditionFailed"
        assert error_of(copy, number=1, key="absent") == "NoSuchKey"
        assert copy(1)["ChecksumCRC32"] == crc32(A + END)
        copy(2, CopySourceRange="bytes=3-9")
        whole = A + END + A[3:10]
        assert upload.complete({1: A + END, 2: A[3:10]}, ChecksumCRC32=crc32(whole))["ChecksumType"] == "FULL_OBJECT"
        answer = s3.get_object(Bucket="b12", Key="copy", ChecksumMode="ENABLED")
        assert (answer["ChecksumCRC32"], answer["Body"].read()) == (crc32(whole), whole)


@test(servers=(1,))
def uploads_are_listed_in_pages_and_need_permissions(context):
    write = ["$O.b12.C.>", "$O.b12.M." + base64.urlsafe_b64encode(b"own").decode()]
    conf = f"""authorization {{ users: [{{user: {USER}, password: {PASSWORD}}},
      {{user: writer, password: {PASSWORD}, permissions: {{publish: {write}}}}},
      {{user: reader, password: {PASSWORD}, permissions: {{publish: ["$JS.API.STREAM.MSG.GET.OBJ_b12"]}}}}] }}"""
    with context.start(conf=conf) as servers:
        bucket_and_follower(servers)
        s3 = servers.client()
        keys = ["z", "a/2", "b", "a/1", "b", "é <&>", "a/x/1", "b", *(f"many/{n:03}" for n in reversed(range(260)))]
        uploads = sorted((key, at, Upload(s3, key).id) for at, key in enumerate(keys))

        def listing(size, **options):
            pages = list(s3.get_paginator("list_multipart_uploads").paginate(Bucket="b12", MaxUploads=size, **options))
            found = [(upload["Key"], upload["UploadId"]) for page in pages for upload in page.get("Uploads", [])]
            return found, [entry["Prefix"] for page in pages for entry in page.get("CommonPrefixes", [])]

        everything = [(key, upload_id) for key, _, upload_id in uploads]
        assert listing(1000) == listing(100) == (everything, [])
        assert listing(1, Delimiter="/") == ([entry for entry in everything if "/" not in entry[0]], ["a/", "many/"])
        assert listing(2, Prefix="a/", Delimiter="/") == (everything[:2], ["a/x/"])
        assert s3.list_multipart_uploads(Bucket="b12", KeyMarker="b")["Uploads"][0]["Key"] == "many/000"
        assert re.search(rb"<Key>%C3%A9(\+|%20)%3C%26%3E<", servers.request("GET", "/b12?encoding-type=url&uploads=").body)

        writer, reader = servers.client(key="writer"), servers.client(key="reader")
        own, foreign = Upload(writer, "own"), Upload(s3, "foreign")
        for upload in (own, foreign):
            upload.send(1, END)
        assert own.parts() == own.parts(reader) == listed({1: END})
        for upload, client in ((foreign, writer), (own, reader)):
            assert error_of(client.create_multipart_upload, Bucket="b12", Key=upload.name["Key"]) == "AccessDenied"
            assert error_of(upload.send, number=1, data=END, s3=client) == "AccessDenied"
            assert error_of(upload.complete, parts={1: END}, s3=client) == error_of(upload.abort, s3=client) == "AccessDenied"
        assert error_of(foreign.parts, s3=writer) == error_of(writer.list_multipart_uploads, Bucket="b12") == "AccessDenied"
        assert error_of(writer.abort_multipart_upload, **foreign.name | {"Key": "own"}) == "NoSuchUpload"
        foreign.complete({1: END})
        assert error_of(writer.upload_part_copy, **own.name, PartNumber=2, CopySource="b12/foreign") == "AccessDenied"
        own.complete({1: END})


@test(servers=(1,))
def the_example_resumes_an_upload_from_a_restored_backup(context):
    shown = re.search(r"\(python/resume_upload\.py\).*?```text\n(.*?)```", (ROOT / "examples/README.md").read_text(), re.S)
    data = (A + B + C + A)[: 17 * MIB]
    with context.start() as servers, tempfile.TemporaryDirectory() as folder:
        bucket_and_follower(servers)
        upload = Upload(servers.client(), "video.mp4")
        upload.send(1, data[: 8 * MIB])
        Path(folder, "video.mp4").write_bytes(data)
        env = {name: value for name, value in os.environ.items() if not name.startswith("NATS_")} | {
            "AWS_ENDPOINT_URL": servers[0].s3_url,
            "AWS_ACCESS_KEY_ID": USER,
            "AWS_SECRET_ACCESS_KEY": PASSWORD,
            "XDG_CONFIG_HOME": folder,
        }

        def output_of(*words):
            done = subprocess.run(words, cwd=folder, env=env, capture_output=True, text=True, timeout=HANG_S)
            assert done.returncode == 0, done.stdout + done.stderr
            return done.stdout

        nats = [ROOT / ".deps/nats", "-s", servers[0].url, "--user", USER, "--password", PASSWORD, "stream"]
        output_of(*nats, "backup", "OBJ_b12", "backup", "--no-progress")
        servers.client().delete_bucket(Bucket="b12")
        output_of(*nats, "restore", "backup", "--no-progress")
        example = ROOT / "examples/python/resume_upload.py"
        assert output_of(sys.executable, example, "video.mp4", "b12", "video.mp4") == shown[1]
        found = read_by_nats(servers, "video.mp4")[0]
        assert (found.data == data, found.info.nuid) == (True, upload.id)


@test(servers=(1,))
def the_parts_of_an_upload_whose_first_record_was_purged_are_swept(context):
    with context.start() as servers:
        bucket_and_follower(servers)
        orphan = Upload(servers.client(), "orphan")
        orphan.send(1, b"in place")
        orphan.send(1, b"staged")
        with servers.wire() as wire:
            assert wire.api("STREAM.PURGE.OBJ_b12", {"seq": 2})["purged"] == 1
            wire.request("$O.b12.C.not.a-chunk", b"stays")
        assert error_of(orphan.abort) == "NoSuchUpload"
        servers.cluster.room += ', upload_timeout: "1s"'
        servers[0].kill()
        servers[0].start()
        servers.until_ready()
        until(lambda: subjects(servers) == {"$O.b12.C.not.a-chunk": 1}, lambda: subjects(servers))
