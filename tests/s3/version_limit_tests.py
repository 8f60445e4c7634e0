"""A versioned bucket whose limit was lowered below its size."""

import os

from deployments import error_of
from run import test
from version_tests import KEY, history, put, update, versioned_bucket
from write_tests import until_chunks


@test()
def the_newest_version_can_be_deleted_above_the_limits(context):
    with context.start() as servers:
        s3 = versioned_bucket(servers)
        for limit, value in ("max_bytes", 1000), ("max_msgs", 1):
            bodies = [os.urandom(2000) for _ in range(3)]
            ids = [put(s3, body) for body in bodies] + [s3.delete_object(**KEY)["VersionId"]]
            assert "error" not in update(servers, **{limit: value})
            assert error_of(s3.delete_object, **KEY) == error_of(s3.put_object, **KEY) == "InsufficientStorage"
            while ids:
                s3.delete_object(**KEY, VersionId=ids.pop())
                assert history(s3) == bodies[: len(ids)][::-1]
            until_chunks(servers, "one")
            assert "error" not in update(servers, **{limit: -1})
