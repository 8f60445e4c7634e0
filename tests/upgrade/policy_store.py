"""Encrypted stores of three servers with a bucket policy, and an object and an upload that asked for encryption."""

import hashlib
import json
import shutil
import tarfile
import tempfile
from pathlib import Path

from lib.cluster.stored_keys import until_level
from s3_store import S3Cluster, texts

HEADER = "x-amz-server-side-encryption"
POLICY = {"Statement": {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::files/*"}}


def prepare(binary):
    cluster = S3Cluster(binary, ', key: "the key of this fixture"')
    for member in cluster:
        member.routes = [other.route for other in cluster]
    return cluster


def make(binary, folder, _steps, _look):
    with prepare(binary) as cluster:
        cluster.until_healthy()
        until_level(cluster["n1"])
        cluster.request("PUT", "")
        cluster.request("PUT", "?policy", json.dumps(POLICY).encode())
        cluster.request("PUT", "/whole", b"data", {HEADER: "AES256"})
        (upload,) = texts(cluster.request("POST", "/parts?uploads", b"", {HEADER: "AES256"})[1], "UploadId")
        cluster.request("PUT", f"/parts?partNumber=1&uploadId={upload}", b"data")
        for member in cluster:
            member.stop()
            shutil.move(f"{member.dir}/store", f"{folder}/{member.name}")
    return {key: ["AES256", "data"] for key in ("whole", "parts")}


def check(binary, fixture, _look, differences):
    cluster = prepare(binary)
    with tempfile.TemporaryDirectory() as folder, tarfile.open(fixture) as tar:
        tar.extractall(folder)
        want = json.loads(Path(folder, "answers.json").read_text())
        for member in cluster:
            shutil.move(f"{folder}/store/{member.name}", f"{member.dir}/store")
    with cluster:
        cluster.until_healthy()
        part = f"<Part><PartNumber>1</PartNumber><ETag>{hashlib.md5(b'data').hexdigest()}</ETag></Part>"
        body = f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode()
        cluster.request("POST", f"/parts?uploadId={cluster.uploads()['parts']}", body)
        # Under an unknown host name, only the policy admits a request.
        got = {key: cluster.request("GET", f"/{key}", headers={"Host": "files.test"}) for key in want}
        return differences(want, {key: [headers[HEADER], data.decode()] for key, (headers, data) in got.items()})
