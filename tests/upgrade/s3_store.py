"""Stores of three servers at level 9 or later, with objects and unfinished uploads that the S3 port wrote."""

import base64
import contextlib
import hashlib
import http.client
import json
import re
import zlib

import cluster_store
from lib.cluster.rig import Cluster, ask, hold_port
from lib.server import HANG_S, until

STEPS = ("saved", "logged")
PARTS = {1: b"first" * 2**20 + b"+", 3: b"staged"}  # the first ends within a block of the SHA-256


class S3Cluster(Cluster):
    """Without logins, so requests need no signature. Its uploads must not expire as the fixture ages."""

    def __init__(self, binary, jetstream=""):
        super().__init__(binary, jetstream=True, room='max_file: 1GB, upload_timeout: "200000h"' + jetstream)
        for member in self:
            member.held.append(hold_port())
            member.s3_port = member.held[-1].getsockname()[1]
            member.more += f's3 {{ listen: "127.0.0.1:{member.s3_port}", replicas: 3 }}\n'

    def request(self, method, target, body=b"", headers=None):
        """Headers and body of its answer. It is repeated while the bucket has no leader."""

        def attempt():
            with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self["n1"].s3_port, timeout=HANG_S)) as connection:
                connection.request(method, "/files" + target, body, headers or {})
                response = connection.getresponse()
                data = response.read()
            assert response.status in (200, 204, 503), (method, target, data)
            return response.status != 503 and (response.headers, data)

        return until(attempt, f"{method} {target}")

    def begin_upload(self, key):
        upload = texts(self.request("POST", f"/{key}?uploads")[1], "UploadId")[0]
        for number, data in PARTS.items():
            self.request("PUT", f"/{key}?partNumber={number}&uploadId={upload}", data)
        return upload

    def complete(self, key, upload):
        parts = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{hashlib.md5(data).hexdigest()}</ETag></Part>" for n, data in PARTS.items())
        self.request("POST", f"/{key}?uploadId={upload}", f"<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>".encode())

    def uploads(self):
        listed = self.request("GET", "?uploads")[1]
        return dict(zip(texts(listed, "Key"), texts(listed, "UploadId"), strict=True))


def texts(xml, name):
    return re.findall(f"<{name}>(.*?)</{name}>", xml.decode())


def write(cluster, step):
    data = step.encode() * 30_000
    checksum = base64.b64encode(zlib.crc32(data).to_bytes(4, "big")).decode()
    headers = {"Content-Type": "text/plain", "x-amz-meta-step": step, "x-amz-checksum-crc32": checksum}
    cluster.request("PUT", f"/{step}", data, headers)
    cluster.request("PUT", f"/{step}?tagging", b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>")
    cluster.request("PUT", f"/{step}-deleted", b"x")
    cluster.request("DELETE", f"/{step}-deleted")
    cluster.complete(f"{step}-parts", cluster.begin_upload(f"{step}-parts"))
    cluster.begin_upload(f"{step}-open")


def lift_ttl(cluster, wire):
    """Leaves the description of an object that has lost its chunk under a TTL. It must not be listed."""
    config = ask(wire, "STREAM.INFO.OBJ_files")["config"]
    ask(wire, "STREAM.UPDATE.OBJ_files", config | {"max_age": 3600 * 10**9})
    cluster.request("PUT", "/expired", b"x")
    chunk = ask(wire, "STREAM.MSG.GET.OBJ_files", {"last_by_subj": "$O.files.C.>"})["message"]
    ask(wire, "STREAM.PURGE.OBJ_files", {"filter": chunk["subject"]})
    ask(wire, "STREAM.UPDATE.OBJ_files", config)


def delete_without_room(cluster, wire):
    """No delete marker fits, so the log has a purge with a receipt."""
    config = ask(wire, "STREAM.INFO.OBJ_files")["config"]
    cluster.request("PUT", "/purged", b"x")
    ask(wire, "STREAM.UPDATE.OBJ_files", config | {"max_msg_size": 10})
    cluster.request("DELETE", "/purged")
    ask(wire, "STREAM.UPDATE.OBJ_files", config)


def mark_for_deletion(wire):
    """As a DeleteBucket whose server dies. The bucket must take writes again."""
    key = "_holdwater.s3.deleting"
    answer = wire.request("$JS.API.STREAM.UPDATE.OBJ_files", json.dumps({"metadata": {key: "yes"}}), {"HW-Bucket-Key": key})
    assert key in json.loads(answer.data)["config"]["metadata"]


def with_objects(cluster, look):
    def describe(key):
        headers, data = cluster.request("GET", f"/{key}", headers={"x-amz-checksum-mode": "ENABLED"})
        names = ("ETag", "Last-Modified", "Content-Type", "x-amz-meta-step", "x-amz-checksum-crc32", "x-amz-tagging-count")
        return {"sha256": hashlib.sha256(data).hexdigest(), **{name: headers[name] for name in names}}

    def look_at_both(wire):
        objects = {key: describe(key) for key in texts(cluster.request("GET", "?list-type=2")[1], "Key")}
        rules = texts(cluster.request("GET", "?cors")[1], "AllowedOrigin")
        streams = look(wire)
        del streams["OBJ_files"]  # its leader removes old chunks and delete markers by itself
        return {**streams, "S3": {"objects": objects, "uploads": cluster.uploads(), "origins": rules}}

    return look_at_both


def make(binary, folder, steps, look):
    """As cluster_store.make. n3 writes no checkpoint, so its log has the entry of the level."""
    cluster = S3Cluster(binary)

    def first(wire):
        steps[0](wire)
        cluster.request("PUT", "")
        rule = "<CORSRule><AllowedOrigin>https://example.com</AllowedOrigin><AllowedMethod>GET</AllowedMethod></CORSRule>"
        cluster.request("PUT", "?cors", f"<CORSConfiguration>{rule}</CORSConfiguration>".encode())
        lift_ttl(cluster, wire)
        write(cluster, STEPS[0])
        cluster["n3"].kill()

    def second(wire):
        steps[1](wire)
        delete_without_room(cluster, wire)
        write(cluster, STEPS[1])

    def last(wire):
        answers = with_objects(cluster, look)(wire)
        mark_for_deletion(wire)
        return answers

    return cluster_store.make(binary, folder, [first, second], last, cluster=cluster)


def check(binary, fixture, look, differences):
    cluster = S3Cluster(binary)

    def go_on():
        assert [member.get("/jsz")["meta_cluster"]["hw_level"] >= 9 for member in cluster] == [True] * 3
        cluster.request("PUT", "/new", b"x")
        uploads = cluster.uploads()
        for key in (f"{step}-open" for step in STEPS):
            cluster.complete(key, uploads[key])
            whole = b"".join(PARTS.values())
            assert cluster.request("GET", f"/{key}")[1] == whole
            with cluster["n1"].wire() as wire:
                found = wire.api("STREAM.MSG.GET.OBJ_files", {"last_by_subj": f"$O.files.M.{base64.urlsafe_b64encode(key.encode()).decode()}"})
            assert base64.urlsafe_b64encode(hashlib.sha256(whole).digest()) in base64.b64decode(found["message"]["data"])

    return cluster_store.check(binary, fixture, with_objects(cluster, look), differences, cluster, go_on)
