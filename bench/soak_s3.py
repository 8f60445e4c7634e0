"""The S3 client of the soak. It reads each object back before it deletes it."""

import hashlib
import os
import time
from contextlib import closing
from typing import Any

from botocore.exceptions import BotoCoreError, ClientError  # type: ignore[import-untyped]
from little_memory import OBJECT_BYTES, OBJECTS
from soak_cluster import Cluster
from soak_record import Record

PAUSE_S = 15


def upload(cluster: Cluster, record: Record) -> str:
    def call(method: str, **arguments: object) -> Any:
        def attempt() -> Any:
            began = time.monotonic()
            answer = getattr(s3, method)(Bucket="files", **arguments)
            for _ in range(answer["ResponseMetadata"]["RetryAttempts"]):
                record.error("s3", began, f"the library repeated {method}")
            return answer["Body"].read() if "Body" in answer else answer

        return record.insist("s3", attempt, (BotoCoreError, ClientError))

    count = 0
    with closing(cluster.s3()) as s3:  # type: ignore[no-untyped-call]
        call("create_bucket")
        while not count or not record.stop.wait(PAUSE_S):
            data = os.urandom(OBJECT_BYTES)
            call("put_object", Key=str(count), Body=data)
            cluster.digests[str(count)] = hashlib.sha256(data).digest()
            if count >= OBJECTS:
                name = str(count - OBJECTS)
                found = hashlib.sha256(call("get_object", Key=name)).digest()
                if found != cluster.digests.pop(name):
                    record.complain(f"object {name} differs from what was acknowledged")
                call("delete_object", Key=name)
            count += 1
    return f"{count} uploads"
