#!/usr/bin/env python3
"""Long runs on three replicas. Each checks its result.

upload   a multipart upload that a leader kill interrupts, resumed, and read by the nats tool
listing  a large bucket listed in pages, at a tenth of its size and at its full size
expiry   PUTs and GETs before and while a lifecycle rule removes half of a large bucket
redis    copy-redis --follow of many keys under writes"""

import argparse
import base64
import hashlib
import json
import os
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "tests"))
from harness import ROOT, until
from s3_client import MIB, PASSWORD, USER, endpoint_of, holdwater

PART_BYTES = 8 * MIB
EMPTY_DIGEST = "SHA-256=" + base64.urlsafe_b64encode(hashlib.sha256().digest()).decode()


def nats_urls(servers: Any) -> str:
    return ",".join(f"nats://{USER}:{PASSWORD}@{member.client_url}" for member in servers)


def upload(servers: Any, options: argparse.Namespace) -> None:
    noise, count = os.urandom(2 * PART_BYTES), -(-int(options.gigabytes * 1e9) // PART_BYTES)
    where = {"Bucket": "large", "Key": "object"}
    servers.client().create_bucket(Bucket="large")
    where["UploadId"] = servers.client().create_multipart_upload(**where)["UploadId"]
    leader, began = servers.leader("large"), time.monotonic()

    def part(number: int) -> bytes:
        return noise[number * 811 :][:PART_BYTES]

    def send(client: Any, number: int) -> None:
        if number == count // 2 and servers[leader].process.poll() is None:
            servers[leader].kill()
        client.upload_part(**where, PartNumber=number, Body=part(number))

    def stored(client: Any) -> list[dict[str, Any]]:
        pages = client.get_paginator("list_parts").paginate(**where)
        found = (found for page in pages for found in page["Parts"])
        return [{"PartNumber": each["PartNumber"], "ETag": each["ETag"]} for each in found]

    first, second = servers.client(leader), servers.client(leader + 1, retries={"max_attempts": 5})
    with ThreadPoolExecutor(10) as pool:
        for number in range(1, count // 2 + 5):
            pool.submit(send, first, number)
    missing = sorted(set(range(1, count + 1)) - {each["PartNumber"] for each in stored(second)})
    print(f"the leader was killed with {count - len(missing)} of {count} parts stored")
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda number: send(second, number), missing))
    sent = time.monotonic()
    second.complete_multipart_upload(**where, MultipartUpload={"Parts": stored(second)})
    print(f"parts: {sent - began:.0f} s; Complete: {time.monotonic() - sent:.1f} s")
    written = servers.stream_info("large", leader + 1)["state"]["last_seq"] * 128 * 1024
    print(f"chunks written, of those needed: {written / (count * PART_BYTES):.2f}")
    servers[leader].start()
    servers.until_ready()

    expected = hashlib.sha256()
    for number in range(1, count + 1):
        expected.update(part(number))
    with tempfile.TemporaryDirectory() as folder:
        words = [str(ROOT / ".deps/nats"), "--no-context", "-s", nats_urls(servers), "--timeout=1h"]
        words += ["object", "get", "large", "object", "--no-progress"]
        subprocess.run(words, cwd=folder, check=True)
        with open(f"{folder}/object", "rb") as file:
            if hashlib.file_digest(file, "sha256").digest() != expected.digest():
                raise RuntimeError("the nats tool has read other bytes")
    print(f"peak memory of a server: {endpoint_of(servers).peak_mb():.0f} MB")


def add_empty_objects(servers: Any, numbers: range) -> None:
    """As NATS clients write them, which is quicker than S3 from Python."""
    with servers.wire() as wire:
        for at in range(0, len(numbers), 1000):
            for number in numbers[at : at + 1000]:
                name = f"{number * 7919 % 1000:03}/{number:08}.jpg"
                info = {"name": name, "bucket": "many", "nuid": f"{number:022}", "size": 0}
                text = json.dumps(info | {"chunks": 0, "digest": EMPTY_DIGEST})
                wire.pub(f"$O.many.M.{base64.urlsafe_b64encode(name.encode()).decode()}", text)
            wire.flush()
    until(lambda: servers.stream_info("many")["state"]["messages"] == numbers.stop, "the objects")


def listing(servers: Any, options: argparse.Namespace) -> None:
    servers.client().create_bucket(Bucket="many")
    server, size = endpoint_of(servers, servers.leader("many") + 1), 0
    for goal in options.count // 10, options.count:
        add_empty_objects(servers, range(size, goal))
        for member in servers:  # or checkpoints and cleaning would count as the listing's CPU
            member.until_at_rest()
        size, began = goal, time.monotonic()
        server.send([server.sign("GET", "/many?list-type=2")])
        first_s, before, pages, keys = time.monotonic() - began, server.cpu_us(), 0, [""]
        while len(keys) <= size:
            target = f"/many?list-type=2&start-after={keys[-1].replace('/', '%2F')}"
            pieces = server.send([server.sign("GET", target)]).decode().split("<Key>")[1:]
            if not pieces:
                raise RuntimeError(f"the listing ends after {len(keys) - 1} keys")
            keys += [piece.partition("<")[0] for piece in pieces]
            pages += 1
        if keys != sorted(set(keys)) or len(keys) != size + 1:
            raise RuntimeError("the listing is out of order")
        cost_ms = (server.cpu_us() - before) / pages / 1000
        print(f"{size} objects: first page {first_s:.2f} s, then {cost_ms:.1f} ms of CPU a page")
    print(f"peak memory of a server: {server.peak_mb():.0f} MB")


def expiry(servers: Any, options: argparse.Namespace) -> None:
    client = servers.client()
    client.create_bucket(Bucket="many")
    add_empty_objects(servers, range(options.count))
    for member in servers:
        member.until_at_rest()
    leader = servers.leader("many")
    server = endpoint_of(servers, leader + 1)
    requests = {"PUT": server.sign("PUT", "/many/probe", bytes(4096))}
    requests["GET"] = server.sign("GET", "/many/probe")

    def probe(what: str, is_over: Callable[[float], bool]) -> None:
        began, took_ms = time.monotonic(), {method: list[float]() for method in requests}
        while not is_over(time.monotonic() - began):
            for method, request in [*requests.items()] * 50:
                sent = time.monotonic()
                server.send([request])
                took_ms[method].append((time.monotonic() - sent) * 1000)
        tails = [f"{m} {statistics.quantiles(ms, n=100)[-1]:.1f} ms" for m, ms in took_ms.items()]
        print(f"{what}, for {time.monotonic() - began:.0f} s: p99 of {', '.join(tails)}")

    probe("without a rule", lambda seconds: seconds > 10)
    rule = {"Status": "Enabled", "Expiration": {"Date": "2020-01-01T00:00:00Z"}}
    rules = {"Rules": [rule | {"Filter": {"Prefix": digit}} for digit in "01234"]}
    client.put_bucket_lifecycle_configuration(Bucket="many", LifecycleConfiguration=rules)
    probe("expiring", lambda s: s > 600 or "objects expired" in servers[leader].log_text())
    first = client.list_objects_v2(Bucket="many", MaxKeys=1)["Contents"][0]["Key"]
    if not first.startswith("500/"):
        raise RuntimeError(f"the first object that is left is {first}")


def redis(servers: Any, options: argparse.Namespace) -> None:
    from lib.s3.redis_server import Redis  # type: ignore[import-not-found]

    with Redis() as old, tempfile.NamedTemporaryFile("w+") as log:
        old.fill(options.count)
        words = [servers[0].binary, "copy-redis", "--from", old.url, "--to", nats_urls(servers)]
        words += ["--bucket", "cache"]
        copy = subprocess.Popen([*words, "--follow"], stdout=log)
        began, writes = time.monotonic(), 0
        while copy.poll() is None and "following changes" not in open(log.name).read():
            keys = [f"key:{random.randrange(options.count * 11 // 10)}" for _ in range(20)]
            old.client.mset({key: os.urandom(16) for key in keys[2:]})
            old.client.delete(keys[0])
            old.client.expire(keys[1], 3600)
            writes += len(keys)
            time.sleep(0.01)
        print(f"{options.count} keys in {time.monotonic() - began:.0f} s, under {writes} writes")
        copy.send_signal(signal.SIGTERM)
        if copy.wait():
            raise RuntimeError(open(log.name).read())
        began = time.monotonic()
        verified = subprocess.run([*words, "--verify"], check=True, stdout=subprocess.PIPE)
        print(f"{verified.stdout.decode().splitlines()[-1]}, in {time.monotonic() - began:.0f} s")


def main() -> None:
    runs = {"upload": upload, "listing": listing, "expiry": expiry, "redis": redis}
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("run", choices=runs)
    parser.add_argument("--binary", required=True)
    parser.add_argument("--gigabytes", type=float, default=5, help="of the upload")
    parser.add_argument("--count", type=int, default=1_000_000, help="of objects or keys")
    options = parser.parse_args()
    with holdwater(options.binary, 3) as servers:
        runs[options.run](servers, options)


if __name__ == "__main__":
    main()
