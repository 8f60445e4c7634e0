"""The listings of objects."""

import base64
import glob
import json
import random
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from lib.s3.deployments import error_of
from lib.server import until
from run import test

PIECES = ["a", "b", "ab", "/", "/", "-", ".", "0", "4", " ", "+", "%", "&<", "\n", "é", "ÿ", "\uffee", "😀"]
DELIMITERS = ["", "/", "/", "a", "ab", "é", "//", " "]


def describe(wire, bucket, name, encoding="utf-8", **fields):
    """As a NATS client does for an empty object, without waiting."""
    subject = f"$O.{bucket}.M.{base64.urlsafe_b64encode(name.encode(encoding)).decode()}"
    description = {"name": name, "bucket": bucket, "nuid": "N" * 22, "size": 0, "chunks": 0} | fields
    wire.pub(subject, json.dumps(description), headers={"Nats-Rollup": "sub"})


def settle(wire, bucket):
    assert "seq" in json.loads(wire.request(f"$O.{bucket}.C.settle", "x").data)


def modelled(names, prefix, delimiter, after):
    """Names and folders in order. Python compares code points, which is the order of UTF-8 bytes."""
    entries = set()
    for name in (name for name in names if name.startswith(prefix)):
        at = name.find(delimiter, len(prefix)) if delimiter else -1
        entries.add((name, "object") if at < 0 else (name[: at + len(delimiter)], "folder"))
    return sorted(entry for entry in entries if entry[0] > after)


def entries_of(page):
    objects = [(entry["Key"], "object") for entry in page.get("Contents", page.get("Versions", []))]
    folders = [(entry["Prefix"], "folder") for entry in page.get("CommonPrefixes", [])]
    assert objects == sorted(objects) and folders == sorted(folders)
    return sorted(objects + folders)


def pages_of(s3, form, after, **query):
    operation, marker = {
        "v1": (s3.list_objects, "Marker"),
        "v2": (s3.list_objects_v2, "StartAfter"),
        "versions": (s3.list_object_versions, "KeyMarker"),
    }[form]
    query[marker] = after
    pages = []
    for _ in range(1000):
        page = operation(**query)
        prefix = urllib.parse.unquote_plus(page["Prefix"]) if form == "v1" else page["Prefix"]
        assert (prefix, page.get("Delimiter", "")) == (query["Prefix"], query["Delimiter"])
        pages.append(entries_of(page))
        if not page["IsTruncated"]:
            return pages
        if form == "v1":
            query["Marker"] = page["NextMarker"] if query["Delimiter"] else pages[-1][-1][0]
        elif form == "v2":
            assert page["KeyCount"] == len(pages[-1])
            query["ContinuationToken"] = page["NextContinuationToken"]
        else:
            query |= {"KeyMarker": page["NextKeyMarker"], "VersionIdMarker": page["NextVersionIdMarker"]}
    raise AssertionError("the listing does not end")


def keys(s3, bucket, **query):
    pages = s3.get_paginator("list_objects_v2").paginate(Bucket=bucket, **query)
    return [name for page in pages for name, _ in entries_of(page)]


@test()
def listings_agree_with_a_model(context):
    rand = random.Random(context.servers)

    def text(least, most):
        return "".join(rand.choices(PIECES, k=rand.randint(least, most)))

    with context.start() as servers, servers.wire() as wire:
        servers.client().create_bucket(Bucket="model")
        s3, names = servers.client(servers.leader("model") + 1), set()
        for _ in range(4):
            for name in rand.sample(sorted(names), len(names) // 2):
                describe(wire, "model", name, deleted=True)
                names.remove(name)
            for name in (text(1, 5) for _ in range(250)):
                is_latin1 = max(name) <= "ÿ" and rand.random() < 0.5
                describe(wire, "model", name, "latin-1" if is_latin1 else "utf-8")
                names.add(name)
            settle(wire, "model")
            for form in ("v1", "v2", "versions") * 5:
                prefix, delimiter = rand.choice(["", text(1, 1), text(1, 2)]), rand.choice(DELIMITERS)
                after = rand.choice(["", "", text(1, 3), prefix + text(0, 2), rand.choice(sorted(names))])
                want = modelled(names, prefix, delimiter, after)
                size = rand.choice([1000, len(want) or 1, len(want) // 4 + 1])
                got = pages_of(s3, form, after, Bucket="model", Prefix=prefix, Delimiter=delimiter, MaxKeys=size)
                pages = [want[at : at + size] for at in range(0, len(want), size)] or [[]]
                assert got == pages, (form, prefix, delimiter, after, size)


@test()
async def a_listing_shows_what_a_read_does(context):
    with context.start() as servers, servers.wire() as wire:
        s3 = servers.client(1)
        async with servers.jetstream() as js:
            store = await js.create_object_store("mixed", replicas=len(servers))
            await store.put("2026-4/nats", b"from NATS")
            await store.put("gone/nats", b"x")
            await store.delete("gone/nats")
            await (await js.create_object_store("far")).put("target", b"far away")
        s3.put_object(Bucket="mixed", Key="2026-0/s3", Body=b"from S3", ChecksumAlgorithm="SHA256")
        s3.put_object(Bucket="mixed", Key="gone/s3", Body=b"x")
        s3.delete_object(Bucket="mixed", Key="gone/s3")
        describe(wire, "mixed", "link/near", options={"link": {"bucket": "mixed", "name": "2026-0/s3"}})
        describe(wire, "mixed", "link/far", options={"link": {"bucket": "far", "name": "target"}})
        describe(wire, "mixed", "link/void", options={"link": {"bucket": "nowhere", "name": "target"}})
        for subject, payload in (("*no*base64*", "{}"), ("YQ.YQ", "{}"), ("YQ", "{}"), ("Yg==", "not JSON")):
            wire.pub(f"$O.mixed.M.{subject}", payload)
        settle(wire, "mixed")

        page = s3.list_objects_v2(Bucket="mixed", FetchOwner=True)
        *readable, void = page["Contents"]
        assert [entry["Key"] for entry in readable] == ["2026-0/s3", "2026-4/nats", "link/far", "link/near"]
        for entry in readable:
            head = s3.head_object(Bucket="mixed", Key=entry["Key"])
            assert [entry[field] for field in ("Size", "ETag", "LastModified", "StorageClass")] == [
                *(head[field] for field in ("ContentLength", "ETag", "LastModified")),
                "STANDARD",
            ]
        assert (void["Key"], void["Size"], void["Owner"]["ID"]) == ("link/void", 0, "A")
        assert (readable[0]["ChecksumAlgorithm"], readable[0]["ChecksumType"]) == (["SHA256"], "FULL_OBJECT")
        assert "Owner" not in s3.list_objects_v2(Bucket="mixed")["Contents"][0]
        assert keys(s3, "mixed", Delimiter="/") == ["2026-0/", "2026-4/", "link/"]
        version = s3.list_object_versions(Bucket="mixed")["Versions"][0]
        assert (version["VersionId"], version["IsLatest"]) == ("null", True)

        none = s3.list_objects_v2(Bucket="mixed", MaxKeys=0)
        assert (none["KeyCount"], none["IsTruncated"]) == (0, False)
        assert error_of(s3.list_objects_v2, Bucket="missing", MaxKeys=0) == "NoSuchBucket"
        for query in (
            "max-keys=-1",
            "max-keys=many",
            "max-keys=2147483648",
            "encoding-type=hex",
            "list-type=3",
            "list-type=2&continuation-token=nonsense",
            "versions&version-id-marker=null",
            "versions&key-marker=a&version-id-marker=7",
        ):
            assert servers.request("GET", f"/mixed?{query}").code == "InvalidArgument", query

        s3.put_object(Bucket="mixed", Key="z <a>+é", Body=b"")
        assert "<Key>z &lt;a&gt;+é</Key>".encode() in servers.request("GET", "/mixed?prefix=z").body
        assert b"<Key>z%20%3Ca%3E%2B%C3%A9</Key>" in servers.request("GET", "/mixed?prefix=z&encoding-type=url").body

        mirror = {"name": "OBJ_copy", "mirror": {"name": "OBJ_mixed"}}
        assert "error" not in wire.api("STREAM.CREATE.OBJ_copy", mirror)
        until(lambda: keys(s3, "copy") == keys(s3, "mixed"), "the mirror's listing")
        assert "error" not in wire.api("STREAM.PURGE.OBJ_mixed")
        assert keys(s3, "mixed") == []

        limited = servers.stream_info("mixed")["config"] | {"discard": "old", "max_msgs": 3}
        assert "error" not in wire.api("STREAM.UPDATE.OBJ_mixed", limited)
        for key in ("loses its chunk", "whole"):
            s3.put_object(Bucket="mixed", Key=key, Body=b"x")
        assert keys(s3, "mixed") == ["whole"]


@test(servers=(3,))
def a_listing_has_each_acknowledged_write_also_under_a_new_leader(context):
    with context.start() as servers:
        clients = [servers.client(at, retries={"total_max_attempts": 10}) for at in range(3)]
        clients[0].create_bucket(Bucket="busy")
        names = []
        with ThreadPoolExecutor(1) as pool, servers.wire() as wire:
            for number in range(30):
                if number % 10 == 5:
                    pool.submit(wire.api, "STREAM.LEADER.STEPDOWN.OBJ_busy")
                names.append(f"{number * 7 % 30:02}")
                clients[number % 3].put_object(Bucket="busy", Key=names[-1], Body=b"x")
                if number % 4 == 3:
                    clients[number % 3].delete_object(Bucket="busy", Key=names.pop(0))
                assert keys(clients[(number + 1) % 3], "busy") == sorted(names)


@test(servers=(1,))
def a_large_bucket_is_listed_from_its_index_file_after_a_restart(context):
    names = [f"{number % 7}/{number * 7919 % 20000}" for number in range(20000)]
    with context.start() as servers:
        servers.client().create_bucket(Bucket="large")
        with servers.wire() as wire:
            for name in names:
                describe(wire, "large", name, deleted=name < "6/")
            settle(wire, "large")
        servers[0].stop()
        servers[0].start()
        servers.until_ready()
        assert glob.glob(f"{servers[0].dir}/store/**/idx/*.run", recursive=True)
        s3 = servers.client()
        assert keys(s3, "large", Delimiter="/") == ["6/"]
        with servers.wire() as wire:
            describe(wire, "large", names[0])
            describe(wire, "large", names[6], deleted=True)
            settle(wire, "large")
        assert keys(s3, "large") == sorted({names[0]} | {name for name in names if name > "6/"} - {names[6]})
        assert s3.list_objects_v2(Bucket="large", MaxKeys=5000)["KeyCount"] == 1000
