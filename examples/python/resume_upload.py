"""Uploads a file through the S3 port. After an interruption it sends only the missing parts.

resume_upload.py FILE BUCKET KEY"""

import hashlib
import sys
from pathlib import Path

import boto3  # type: ignore[import-untyped]

PART_BYTES = 8 * 1024 * 1024  # at least 5 MiB, and an upload has at most 10,000 parts

s3 = boto3.client("s3")  # reads AWS_ENDPOINT_URL, AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY


def find_or_create_upload(bucket: str, key: str) -> str:
    """The server knows the open uploads, so the program needs no state of its own."""
    pages = s3.get_paginator("list_multipart_uploads").paginate(Bucket=bucket, Prefix=key)
    uploads = [upload for page in pages for upload in page.get("Uploads", [])]
    ids = [upload["UploadId"] for upload in uploads if upload["Key"] == key]
    return str(ids[-1] if ids else s3.create_multipart_upload(Bucket=bucket, Key=key)["UploadId"])


def upload_file(path: Path, bucket: str, key: str) -> None:
    upload = {"Bucket": bucket, "Key": key, "UploadId": find_or_create_upload(bucket, key)}
    pages = s3.get_paginator("list_parts").paginate(**upload)
    stored = {part["PartNumber"]: part["ETag"] for page in pages for part in page.get("Parts", [])}

    parts = []
    with path.open("rb") as file:
        for number, _ in enumerate(range(0, path.stat().st_size or 1, PART_BYTES), start=1):
            data = file.read(PART_BYTES)
            etag = f'"{hashlib.md5(data).hexdigest()}"'  # a part's ETag is its MD5
            if stored.get(number) == etag:
                print(f"part {number}: already there")
            else:
                s3.upload_part(**upload, PartNumber=number, Body=data)
                print(f"part {number}: sent")
            parts.append({"PartNumber": number, "ETag": etag})

    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    print(f"{key} is complete")


if __name__ == "__main__":
    if len(sys.argv) != 4:
        sys.exit(__doc__)
    upload_file(Path(sys.argv[1]), sys.argv[2], sys.argv[3])
