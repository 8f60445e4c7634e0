"""Versioned buckets, and lifecycle rules."""

import base64
import json
from datetime import UTC, datetime

from lib.cluster.stored_keys import until_level
from lib.s3.objects import make_bucket

PAST = {"Date": datetime(2020, 1, 1, tzinfo=UTC)}
ONE = {"Bucket": "one"}
KEY = ONE | {"Key": "k"}


def rule(name="r", where=None, **more):
    return {"ID": name, "Status": "Enabled", "Filter": where or {}} | more


def put_rules(s3, rules, **more):
    return s3.put_bucket_lifecycle_configuration(**ONE, LifecycleConfiguration={"Rules": rules}, **more)


def keys(s3):
    return [one["Key"] for one in s3.list_objects_v2(**ONE).get("Contents", [])]


def set_versioning(s3, status="Enabled"):
    s3.put_bucket_versioning(**ONE, VersioningConfiguration={"Status": status})


def plain_bucket(servers, **config):
    """A client of a server that does not lead it."""
    for member in servers:
        until_level(member)
    return servers.client(make_bucket(servers, "one", **config))


def versioned_bucket(servers, **config):
    s3 = plain_bucket(servers, **config)
    set_versioning(s3)
    return s3


def put(s3, body, key="k", **more):
    return s3.put_object(**ONE, Key=key, Body=body, **more).get("VersionId")


def listed(s3, **query):
    """(key, id, is a marker) in the server's order, which pages of one entry show."""
    found = []
    for page in s3.get_paginator("list_object_versions").paginate(**ONE, **query, PaginationConfig={"PageSize": 1}):
        for entry in page.get("Versions", []) + page.get("DeleteMarkers", []):
            assert "KeyMarker" in query or entry["IsLatest"] == (not found or found[-1][0] != entry["Key"]), (entry, found)
            found.append((entry["Key"], entry["VersionId"], "Size" not in entry))
        found += [(folder["Prefix"], None, False) for folder in page.get("CommonPrefixes", [])]
    return found


def history(s3, key="k"):
    """Newest first; None for a delete marker."""
    return [
        None if is_marker else s3.get_object(**ONE, Key=key, VersionId=version)["Body"].read()
        for name, version, is_marker in listed(s3, Prefix=key)
        if name == key
    ]


def update(servers, **changes):
    with servers.wire() as wire:
        return wire.api("STREAM.UPDATE.OBJ_one", servers.stream_info("one")["config"] | changes)


def set_setting(servers, name, value, bucket="one"):
    """As a NATS client changes one S3 setting."""
    key = f"_holdwater.s3.{name}"
    with servers.wire() as wire:
        body = json.dumps({"metadata": {key: value}})
        return json.loads(wire.request(f"$JS.API.STREAM.UPDATE.OBJ_{bucket}", body, {"HW-Bucket-Key": key}).data)


def meta_subject(name, encoding="utf-8"):
    return "$O.one.M." + base64.urlsafe_b64encode(name.encode(encoding)).decode()
