"""The tools that people use with S3, given only an address and credentials."""

import io
import json
import os
import random
import re
import sys
import time
import urllib.request
from datetime import datetime
from pathlib import Path

from lib.cluster.stored_keys import key
from lib.s3.deployments import MIB, PASSWORD, USER, error_of
from lib.s3.programs import Programs
from lib.s3.versions import KEY, ONE, history, meta_subject, plain_bucket, put, set_versioning, versioned_bucket
from run import test

JAVASCRIPT = Path(__file__).with_name("javascript")
NAMES = ("empty", "plain.txt", "a b+c&d=e%.txt", "deep/er/é ü.bin", "deep/large.bin")


def make_tree(folder, large_mib=18):
    rand = random.Random(1)
    for name, size in zip(NAMES, (0, 100, 5000, 300_000, large_mib * MIB + 1), strict=True):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_bytes(rand.randbytes(size))


def tree_of(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def fetch(url, **more):
    with urllib.request.urlopen(urllib.request.Request(url, **more)) as response:
        return response.read()


def exchange_with_NATS(programs, bucket, prefix=""):
    """The nats tool reads and verifies the largest file, and adds one."""
    programs.run("nats", "object", "get", bucket, prefix + NAMES[-1], "--output", "by-nats", "--no-progress")
    assert (programs.folder / "by-nats").read_bytes() == (programs.folder / "in" / NAMES[-1]).read_bytes()
    (programs.folder / "in/from-nats").write_bytes(os.urandom(400_000))
    programs.run("nats", "object", "put", bucket, "in/from-nats", "--name", prefix + "from-nats", "--no-progress")


@test(brief=3)
def the_AWS_CLI_syncs_copies_presigns_and_removes(context):
    with context.start() as servers, Programs(servers) as programs:
        make_tree(programs.folder / "in")

        def aws(words):
            return programs.run(sys.executable, "-m", "awscli", "s3", *words.split())

        aws("mb s3://files.example.com")
        aws("sync in s3://files.example.com/tree")
        exchange_with_NATS(programs, "files_example_com", "tree/")
        aws("mv --recursive s3://files.example.com/tree s3://files.example.com/moved")
        assert aws("ls s3://files.example.com").split() == ["PRE", "moved/"]
        aws("sync s3://files.example.com/moved out")
        assert tree_of(programs.folder / "out") == tree_of(programs.folder / "in")
        assert fetch(aws("presign s3://files.example.com/moved/plain.txt").strip()) == (programs.folder / "in/plain.txt").read_bytes()
        aws("rb --force s3://files.example.com")
        assert servers.client().list_buckets()["Buckets"] == []


@test(brief=3)
def boto3_transfers_files_and_pages_through_listings(context):
    with context.start() as servers, Programs(servers) as programs:
        make_tree(programs.folder / "in")
        script = f"""if True:
            import boto3, pathlib
            bucket = boto3.resource("s3").create_bucket(Bucket="files")
            for name in {NAMES}:
                bucket.upload_file(f"in/{{name}}", name)
            bucket.copy({{"Bucket": "files", "Key": "{NAMES[-1]}"}}, "copy")
            bucket.download_file("copy", "copy")
            assert [found.key for found in bucket.objects.page_size(2)] == sorted([*{NAMES}, "copy"])
            print(bucket.meta.client.generate_presigned_url("put_object", {{"Bucket": "files", "Key": "put", "ContentType": "a/b"}}))
        """
        fetch(programs.run(sys.executable, "-c", script).strip(), method="PUT", data=b"by URL", headers={"Content-Type": "a/b"})
        assert (programs.folder / "copy").read_bytes() == (programs.folder / "in" / NAMES[-1]).read_bytes()
        assert servers.client().get_object(Bucket="files", Key="put")["Body"].read() == b"by URL"
        exchange_with_NATS(programs, "files")


@test(brief=3)
def the_SDK_for_JavaScript_shares_a_bucket_with_nats_js(context):
    with context.start() as servers, Programs(servers) as programs:
        programs.run("node", JAVASCRIPT / "sdk.mjs")


@test(brief=3)
def minio_py_puts_composes_tags_and_lists(context):
    from minio import Minio
    from minio.commonconfig import ComposeSource, Tags
    from minio.deleteobjects import DeleteObject

    with context.start() as servers:
        client = Minio(f"127.0.0.1:{servers[1].s3_port}", USER, PASSWORD, secure=False)
        data, tags = random.Random(2).randbytes(11 * MIB), Tags.new_object_tags()
        tags["kind"] = "a b"
        client.make_bucket("files")
        assert client.bucket_exists("files") and not client.bucket_exists("other")
        client.put_object("files", "a/large", io.BytesIO(data), -1, part_size=5 * MIB, metadata={"by": "ada"}, tags=tags)
        client.put_object("files", "a/é +.txt", io.BytesIO(b"small"), 5, "text/plain")
        client.compose_object("files", "both", [ComposeSource("files", "a/large"), ComposeSource("files", "a/é +.txt")])
        assert client.get_object("files", "both").data == data + b"small"
        assert client.get_object("files", "a/large", 7 * MIB, 10).data == data[7 * MIB :][:10]
        assert client.stat_object("files", "a/large").metadata["x-amz-meta-by"] == "ada"
        assert client.get_object_tags("files", "a/large") == tags
        assert fetch(client.presigned_get_object("files", "a/é +.txt")) == b"small"
        assert sorted(found.object_name for found in client.list_objects("files")) == ["a/", "both"]
        names = [found.object_name for found in client.list_objects("files", recursive=True)]
        assert names == ["a/large", "a/é +.txt", "both"]
        assert not list(client.remove_objects("files", map(DeleteObject, names)))
        client.remove_bucket("files")


@test(brief=3)
def rclone_syncs_checks_and_moves(context):
    with context.start() as servers, Programs(servers) as programs:
        make_tree(programs.folder / "in")

        def rclone(words):
            remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": programs.url, "ACCESS_KEY_ID": USER, "SECRET_ACCESS_KEY": PASSWORD}
            settings = {f"RCLONE_CONFIG_HW_{name}": value for name, value in remote.items()}
            return programs.run("rclone", "--retries=1", "--s3-upload-cutoff=5M", *words.split(), **settings)

        rclone("sync in hw:files")
        exchange_with_NATS(programs, "files")
        assert "0 differences found" in rclone("check in hw:files")
        (programs.folder / "in/plain.txt").unlink()
        os.utime(programs.folder / "in/empty", (1e9, 1e9))  # copies the object onto itself
        rclone("sync in hw:files")
        rclone("move hw:files hw:other/below")
        rclone("copy --multi-thread-cutoff=5M hw:other/below out")
        assert tree_of(programs.folder / "out") == tree_of(programs.folder / "in")
        assert (programs.folder / "out/empty").stat().st_mtime == 1e9
        rclone("purge hw:other")
        assert rclone("lsf hw:").split()[-1:] == ["files/"] and "other" not in rclone("lsf hw:")


@test(brief=3)
def restic_backs_up_prunes_checks_and_restores(context):
    with context.start() as servers, Programs(servers) as programs:
        make_tree(programs.folder / "in", large_mib=9)

        def restic(words):
            return programs.run("restic", "-r", f"s3:{programs.url}/backups", *words.split(), RESTIC_PASSWORD="x")

        restic("init")
        restic("backup in")
        (programs.folder / "in/deep/large.bin").write_bytes(os.urandom(MIB))
        restic("backup in")
        restic("forget --keep-last 1 --prune")
        assert "no errors were found" in restic("check --read-data")
        restic("restore latest --target out")
        assert tree_of(programs.folder / "out/in") == tree_of(programs.folder / "in")


@test(brief=3)
def s3cmd_syncs_without_a_warning(context):
    with context.start() as servers, Programs(servers) as programs:
        make_tree(programs.folder / "in")

        def s3cmd(words):
            where = [f"--host={programs.address}", f"--host-bucket={programs.address}", "--no-ssl"]
            output = programs.run("s3cmd", *where, f"--access_key={USER}", f"--secret_key={PASSWORD}", *words.split())
            assert "WARNING" not in output and "ERROR" not in output, output
            return output

        s3cmd("mb s3://files")
        s3cmd("sync in/ s3://files/")
        exchange_with_NATS(programs, "files")
        s3cmd("sync s3://files/ out/")
        assert tree_of(programs.folder / "out") == tree_of(programs.folder / "in")
        s3cmd("cp s3://files/plain.txt s3://files/copy.txt")
        assert "File size: 100" in s3cmd("info s3://files/copy.txt")
        s3cmd("del --recursive --force s3://files")
        s3cmd("rb s3://files")


@test(brief=3)
def pyarrow_writes_and_reads_parquet(context):
    with context.start() as servers, Programs(servers) as programs:
        script = """if True:
            import os, pyarrow, pyarrow.fs, pyarrow.parquet
            files = pyarrow.fs.S3FileSystem(endpoint_override=os.environ["AWS_ENDPOINT_URL"], allow_bucket_creation=True)
            files.create_dir("lake")
            table = pyarrow.table({"year": [2025, 2026] * 120, "blob": [os.urandom(100_000) for _ in range(240)]})
            pyarrow.parquet.write_table(table, "lake/one.parquet", filesystem=files)
            assert pyarrow.parquet.read_table("lake/one.parquet", filesystem=files).equals(table)
            pyarrow.parquet.write_to_dataset(table.slice(0, 10), "lake/years", ["year"], filesystem=files)
            assert pyarrow.parquet.read_table("lake/years", filesystem=files, filters=[("year", "=", 2026)]).num_rows == 5
            files.move("lake/one.parquet", "lake/moved.parquet")
            files.delete_dir("lake/years")
            assert [found.path for found in files.get_file_info(pyarrow.fs.FileSelector("lake"))] == ["lake/moved.parquet"]
        """
        programs.run(sys.executable, "-c", script)
        programs.run("nats", "object", "get", "lake", "moved.parquet", "--no-progress")
        assert (programs.folder / "moved.parquet").read_bytes().endswith(b"PAR1")


@test(brief=3)
def django_storages_saves_opens_and_links(context):
    with context.start() as servers, Programs(servers) as programs:
        servers.client().create_bucket(Bucket="media")
        script = """if True:
            import urllib.request
            from django.conf import settings
            settings.configure(STORAGES={"default": {"BACKEND": "storages.backends.s3.S3Storage",
                                                     "OPTIONS": {"bucket_name": "media", "file_overwrite": False}}})
            from django.core.files.base import ContentFile
            from django.core.files.storage import default_storage as storage
            first, second = (storage.save("photos/é 1.txt", ContentFile(text)) for text in (b"one", b"two"))
            assert first != second and storage.open(second).read() == b"two" and storage.size(first) == 3
            with urllib.request.urlopen(storage.url(first)) as response:
                assert response.read() == b"one" and response.headers["Content-Type"] == "text/plain"
            with storage.open("log", "wb") as file:
                for _ in range(6):
                    file.write(bytes(1 << 20))
            assert storage.listdir("") == (["photos"], ["log"]) and storage.size("log") == 6 << 20
            assert storage.get_modified_time(first).year >= 2025
            storage.delete(first)
            assert not storage.exists(first) and storage.exists(second)
        """
        programs.run(sys.executable, "-c", script)


@test(servers=(1,))
def rclone_restores_a_key_that_was_deleted_and_written_in_one_moment(context):
    with context.start() as servers, Programs(servers) as programs:
        s3 = versioned_bucket(servers, storage="memory")  # it takes many versions in a millisecond
        with servers.wire() as wire:
            for n in range(200):
                wire.pub(meta_subject("k"), json.dumps({"name": "k", "nuid": f"n{n}", "deleted": n % 2 == 1}))
            assert b"error" not in wire.request(meta_subject("k"), json.dumps({"name": "k", "deleted": True})).data
        put(s3, b"wanted")
        put(s3, b"mistake")
        times = re.findall(r"<LastModified>(.{19}\.\d{3}Z)<", servers.request("GET", "/one?versions").body.decode())
        assert len(times) == 203 and times == sorted(set(times), reverse=True), times
        assert datetime.fromisoformat(times[0]).timestamp() < time.time() + 0.02
        remote = f":s3,provider=Other,env_auth,endpoint='{programs.url}',version_at='{times[1]}':one"
        programs.run("rclone", "--retries=1", "copy", remote, "out")
        assert tree_of(programs.folder / "out") == {"k": b"wanted"}


@test(servers=(3,))
def a_key_that_appends_lets_restic_prune_but_destroys_no_version(context):
    with context.start() as servers, Programs(servers) as programs:
        owner = plain_bucket(servers)
        put(owner, b"null")
        created = key(servers[0], "create nightly --bucket one:ra")
        login = {"AWS_ACCESS_KEY_ID": created["access_key"], "AWS_SECRET_ACCESS_KEY": created["secret_key"]}
        job = servers.client(1, *login.values())
        for next_status in "Suspended", "Enabled":
            assert error_of(job.put_object, **KEY) == error_of(job.delete_object, **KEY) == "AccessDenied"
            set_versioning(owner, next_status)
        servers[1].until_logged("is enough if you enable the bucket's versioning")

        version = put(job, b"put")
        job.copy_object(**KEY, CopySource=KEY | {"VersionId": "null"})
        upload = KEY | {"UploadId": job.create_multipart_upload(**KEY)["UploadId"]}
        part = {"PartNumber": 1, "ETag": job.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}
        job.complete_multipart_upload(**upload, MultipartUpload={"Parts": [part]})
        marker = job.delete_objects(**ONE, Delete={"Objects": [{"Key": "k"}]})["Deleted"][0]["DeleteMarkerVersionId"]
        for one in "null", version, marker:
            assert error_of(job.delete_object, **KEY, VersionId=one) == "AccessDenied"
            assert error_of(job.delete_object_tagging, **KEY, VersionId=one) == "AccessDenied"
            answer = job.delete_objects(**ONE, Delete={"Objects": [{"Key": "k", "VersionId": one}]})
            assert answer["Errors"][0]["Code"] == "AccessDenied"
        assert error_of(set_versioning, s3=job, status="Suspended") == error_of(job.delete_bucket, **ONE) == "AccessDenied"
        assert history(job) == [None, b"part", b"null", b"put", b"null"]

        for words in "init", "backup file", "backup file", "forget --keep-last 1 --prune":
            (programs.folder / "file").write_bytes(os.urandom(1000))
            programs.run("restic", "-r", f"s3:{programs.url}/one/repo", *words.split(), RESTIC_PASSWORD="x", **login)
        snapshots = owner.list_object_versions(**ONE, Prefix="repo/snapshots/")
        assert (len(snapshots["Versions"]), len(snapshots["DeleteMarkers"])) == (2, 1)
