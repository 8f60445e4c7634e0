"""`restore --stream` tells the deletes of S3 clients from the server's own."""

import subprocess

from lib.s3.programs import Programs
from lib.s3.versions import ONE, PAST, history, keys, plain_bucket, put, put_rules, rule, set_versioning
from lib.server import HANG_S, until
from run import test


def back_up_and_restore(context, servers, programs, *words, code=0):
    programs.run(context.binary, "backup", f"{servers[0].dir}/store", "backup", "--keep", "1d")
    words = [context.binary, "restore", "backup", "--to", programs.env["NATS_URL"], "--stream", "OBJ_one", "--work-dir", ".", *words]
    done = subprocess.run(words, cwd=programs.folder, capture_output=True, text=True, timeout=HANG_S)
    assert done.returncode == code, done
    return done.stdout + done.stderr


@test(servers=(1,))
def a_bucket_that_rb_force_removed_comes_back_without_a_time(context):
    with context.start() as servers, Programs(servers) as programs:
        s3, names = plain_bucket(servers), [f"{i}.pdf" for i in range(8)]
        for name in names:
            put(s3, name.encode(), name)
        programs.run("aws", "--endpoint-url", programs.url, "s3", "rb", "--force", "s3://one")
        said = back_up_and_restore(context, servers, programs)
        assert "8 deletes" in said and "then the deletion of the bucket" in said and "8 objects" in said, said
        assert [s3.get_object(**ONE, Key=name)["Body"].read().decode() for name in keys(s3)] == names


@test(servers=(1,))
def overwrites_uploads_and_rules_are_no_mistakes_and_a_deleted_version_is_one(context):
    with context.start() as servers, Programs(servers) as programs:
        s3 = plain_bucket(servers)
        put(s3, b"replaced"), put(s3, b"old"), put(s3, b"x", "tmp/plain")
        for completes in True, False:
            upload = ONE | {"Key": "parts", "UploadId": s3.create_multipart_upload(**ONE, Key="parts")["UploadId"]}
            parts = [{"PartNumber": 1, "ETag": s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}]
            s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}) if completes else s3.abort_multipart_upload(**upload)
        put_rules(s3, [rule(where={"Prefix": "tmp/"}, Expiration=PAST)])
        until(lambda: keys(s3) == ["k", "parts"], "the first rule")
        set_versioning(s3)
        put(s3, b"new"), put(s3, b"x", "old/versioned")
        put_rules(s3, [rule(where={"Prefix": "old/"}, Expiration=PAST)])
        until(lambda: keys(s3) == ["k", "parts"], "the second rule")
        assert "show no deletion" in back_up_and_restore(context, servers, programs, code=2)

        s3.delete_object(**ONE, Key="k", VersionId="null")
        assert history(s3) == [b"new"]
        assert "1 delete (k)" in back_up_and_restore(context, servers, programs, "--as", "copy", "--deleted")
        assert s3.get_object(Bucket="copy", Key="k", VersionId="null")["Body"].read() == b"old"
