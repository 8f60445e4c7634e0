"""backup --drill."""

import base64
import hashlib
import json
import os
import subprocess
import time

import boto3
from lib.blackbox.repositories import SMALL, TO, flip, new_site
from lib.fake_s3 import error
from lib.server import HANG_S, free_port, until
from lib.wire import Wire
from run import test


def drill(site, *words, code=0):
    work = site.store.with_name("work")
    work.mkdir(exist_ok=True)
    with site.s3.intercepted(lambda request: request.command != "GET" and error(403, "AccessDenied")):
        report = site.run("backup", "--drill", *words, "--work-dir", work, code=code)
    assert not os.listdir(work)
    return report


@test()
def a_drill_reads_all_messages_and_objects_with_read_access_alone(context):
    with new_site(context, SMALL + "key: hush\n") as site:
        port = free_port()
        site.server.conf += f's3 {{ listen: "127.0.0.1:{port}" }}'
        site.server.stop(), site.server.start(), site.put(*"abc")
        s3 = boto3.client("s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", aws_access_key_id="a", aws_secret_access_key="a")
        s3.create_bucket(Bucket="photos")
        s3.put_bucket_versioning(Bucket="photos", VersioningConfiguration={"Status": "Enabled"})
        for size in 0, 300_000, 10:
            s3.put_object(Bucket="photos", Key="a", Body=os.urandom(size))
        s3.delete_object(Bucket="photos", Key="a")
        upload = {"Bucket": "photos", "Key": "parts"}
        upload["UploadId"] = s3.create_multipart_upload(**upload)["UploadId"]
        parts = [{"PartNumber": at, "ETag": s3.upload_part(**upload, PartNumber=at, Body=bytes([at]) * (5 << 20))["ETag"]} for at in (2, 1)]
        s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts[::-1]})
        point = site.back_up()["time"]
        assert "key is needed" in drill(site, TO, code=2)
        site.env["HOLDWATER_KEY"] = "hush"
        report = drill(site, TO, "--json")
        photos, plain = report["streams"]
        assert report["ok"] and report["time"] == point and (photos["objects"], plain["messages"], plain["bytes"]) == (4, 3, 300), report

        with Wire(site.server.port) as wire:
            for name, data in ("good", b"data"), ("bad", b"date"):
                digest = "SHA-256=" + base64.urlsafe_b64encode(hashlib.sha256(b"data").digest()).decode()
                meta = {"name": name, "bucket": "photos", "nuid": name, "size": 4, "chunks": 1, "digest": digest}
                wire.request(f"$O.photos.C.{name}", data)
                wire.request(f"$O.photos.M.{base64.urlsafe_b64encode(name.encode()).decode()}", json.dumps(meta), {"Nats-Rollup": "sub"})
        site.back_up()
        assert 'OBJ_photos: 1 objects do not have their size or digest, the first is "bad"' in drill(site, TO, code=1)


@test()
def a_drill_fails_on_an_old_or_corrupt_backup(context):
    with new_site(context) as site:
        site.put(*range(9), size=250_000)
        site.server.stop(), site.back_up()
        conf = site.store.with_name("a.conf")
        conf.write_text(f'jetstream {{}}\nbackup {{ to: "{site.folder}", every: 1s }}')
        assert "$G > S " in drill(site, TO)
        chunk = site.files("log-*")[0]
        flip(chunk, 300_000)
        said = drill(site, TO, code=1)
        assert f"{chunk.name} is corrupt" in said and "$G > S: 1 messages are corrupt" in said, said
        flip(chunk, 300_000)
        until(lambda: time.time() > chunk.stat().st_mtime + 13, "an overdue backup")
        assert "older than two intervals" in drill(site, "-c", conf, code=1)


@test()
def a_drill_fails_if_there_is_nothing_to_read(context):
    with new_site(context) as site, Wire(site.server.port) as wire:
        site.put("a")
        assert wire.api("STREAM.DELETE.S")["success"]
        site.back_up()
        assert "have no stream" in drill(site, TO, code=1)


@test()
def a_drill_that_is_stopped_removes_its_folder(context):
    with new_site(context) as site:
        site.put("a"), site.back_up()
        work = site.store.with_name("work")
        work.mkdir()
        words = [context.binary, "backup", "--drill", TO, "--work-dir", work]
        with site.s3.intercepted(lambda request: "/log-" in request.path and error(503, "SlowDown")), subprocess.Popen(words, env=site.env) as process:
            try:
                until(lambda: list(work.rglob("*.log")))
            finally:
                process.terminate()
            assert process.wait(HANG_S) == 2 and not os.listdir(work)
