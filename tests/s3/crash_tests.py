"""Kills and power cuts during PUT, multipart uploads and Complete. An acknowledged object is whole,
any other is whole or absent, and racing conditional PUTs have one winner.

S3_CRASH_SEED and S3_CRASH_ROUNDS choose other runs."""

import contextlib
import hashlib
import http.client
import itertools
import os
import random
import re
import shutil
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from deployments import MIB, Skip, running
from run import test
from server import until

sys.path.append(os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "faults"))
from layer import FaultyServer

SEED, ROUNDS = int(os.environ.get("S3_CRASH_SEED", 1)), int(os.environ.get("S3_CRASH_ROUNDS", 5))
NOISE = random.Random(0).randbytes(6 * MIB)


def body_of(name, size):
    """No chunk of it equals one of another name."""
    return (name.encode() + NOISE[int(hashlib.md5(name.encode()).hexdigest()[:4], 16) :])[:size]


class Workloads:
    def __init__(self, servers):
        self.servers, self.is_over = servers, threading.Event()
        self.possible = {}  # key -> the digests that it may have; None: absent
        self.steps = {"put": 0, "upload": 0, "race": 0}

    def attempt(self, rand, *request, at=None):
        """None: the outcome is not known."""
        with contextlib.suppress(OSError, http.client.HTTPException):
            response = self.servers.request(*request, at=rand.randrange(3) if at is None else at)
            if response.status < 500 and response.code not in ("InternalError", "SlowDown"):
                return response

    def insist(self, rand, *request):
        return until(lambda: self.attempt(rand, *request), request[:2])

    def check(self, key, response):
        assert response.status in (200, 404), (key, response)
        found = hashlib.md5(response.body).digest() if response.status == 200 else None
        assert found in self.possible[key], f"{key}: {response.status}, {len(response.body)} bytes"

    def put(self, rand):
        """A write of unknown outcome may take effect at any later time."""
        unknown = {}
        for number in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count()):
            key = f"put-{rand.randrange(6)}"
            body = body_of(f"{key} {number}", rand.choice((20, 5000, 200_000, 3 * MIB))) if rand.random() < 0.9 else None
            digest = body and hashlib.md5(body).digest()
            response = self.attempt(rand, "PUT" if body else "DELETE", f"/crash/{key}", body or b"")
            if response and response.status in (200, 204):
                self.possible[key] = {digest, *unknown.get(key, ())}
                self.steps["put"] += 1
            else:
                assert not response or response.status == 409, response
                unknown.setdefault(key, set()).add(digest)
                self.possible.setdefault(key, {None}).add(digest)
            self.check(key, self.insist(rand, "GET", f"/crash/{key}"))

    def send_part(self, rand, target, number, body):
        response = self.insist(rand, "PUT", f"{target}&partNumber={number}", body)
        assert response.status == 200, response
        self.steps["upload"] += 1
        return f"<Part><PartNumber>{number}</PartNumber><ETag>{response.headers['ETag']}</ETag></Part>"

    def upload(self, rand):
        """An acknowledged part is never sent again."""
        for number in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count()):
            key = f"upload-{number % 2}"
            bodies = [body_of(f"{number} {part}", size) for part, size in enumerate((5 * MIB, 5 * MIB + 1, 1000))]
            created = self.insist(rand, "POST", f"/crash/{key}?uploads")
            target = f"/crash/{key}?uploadId={re.search('<UploadId>(.*)</UploadId>', created.body.decode())[1]}"
            with ThreadPoolExecutor(3) as pool:
                parts = list(pool.map(lambda at: self.send_part(rand, target, at + 1, bodies[at]), range(3)))
            document = f"<CompleteMultipartUpload>{''.join(parts)}</CompleteMultipartUpload>"
            response = self.insist(rand, "POST", target, document.encode())
            assert response.status == 200 and not response.code, response
            self.possible[key] = {hashlib.md5(b"".join(bodies)).digest()}
            self.check(key, self.insist(rand, "GET", f"/crash/{key}"))

    def race(self, rand):
        with ThreadPoolExecutor(3) as pool:
            for number in itertools.takewhile(lambda _: not self.is_over.is_set(), itertools.count()):
                key, size = f"race-{number}", rand.choice((30, 30, 300_000))
                bodies = [body_of(f"{key} {at}", size) for at in range(3)]
                condition = {"If-None-Match": "*"}
                answers = list(pool.map(lambda at: self.attempt(rand, "PUT", f"/crash/{key}", bodies[at], condition, at=at), range(3)))
                statuses = [answer and answer.status for answer in answers]
                assert set(statuses) <= {200, 409, 412, None} and statuses.count(200) <= 1, statuses
                assert 200 in statuses or None in statuses or 409 in statuses, statuses
                winners = [body for body, status in zip(bodies, statuses) if status == (200 if 200 in statuses else None)]
                self.possible[key] = {hashlib.md5(body).digest() for body in winners}
                if 200 not in statuses and 412 not in statuses:
                    self.possible[key].add(None)
                self.steps["race"] += 200 in statuses
                self.is_over.wait(0.02)


def put_on_faulty_disks(context, servers):
    for member in servers:
        member.disk = FaultyServer(context.binary, context.layer)
        shutil.rmtree(member.dir)
        member.dir, member.env = member.disk.dir, member.disk.env
        member.disk.track()


def strike(rand, servers, round):
    """In turn the leader, all servers and any one."""
    victims = [[servers[servers.leader("crash")]], list(servers), [rand.choice(list(servers))]][round % 3]
    is_power_cut = round % 2 == 1
    for member in victims:
        member.disk.process = member.process
        member.disk.put(0, rand.getrandbits(31))
        member.disk.put(2, is_power_cut)
    for member in victims:
        member.disk.cut() if is_power_cut else member.kill()
    return victims


@test()
async def kills_and_power_cuts_leave_objects_whole(context):
    if not context.layer:
        raise Skip("needs --layer")
    rand, servers = random.Random(SEED), context.prepare(jetstream="max_file: 4GB, checkpoint_bytes: 30MB")
    put_on_faulty_disks(context, servers)
    with running(servers), ThreadPoolExecutor(3) as pool:
        servers.client().create_bucket(Bucket="crash")
        work = Workloads(servers)
        ends = [pool.submit(load, random.Random(rand.random())) for load in (work.put, work.upload, work.race)]

        def until_progress():
            goals = {name: count + rand.randint(1, 3) for name, count in work.steps.items()}
            until(lambda: any(end.done() for end in ends) or all(work.steps[n] >= goals[n] for n in goals), lambda: work.steps)

        try:
            for round in range(ROUNDS):
                until_progress()
                victims = strike(rand, servers, round)
                if len(victims) < len(servers):
                    until_progress()
                for member in victims:
                    member.start()
                servers.until_ready()
            until_progress()
        finally:
            work.is_over.set()
        for end in ends:
            end.result()

        present = set()
        async with servers.jetstream() as js:
            store = await js.object_store("crash")
            for key in work.possible:
                response = work.insist(rand, "GET", f"/crash/{key}")
                work.check(key, response)
                if response.status == 200:
                    present.add(key)
                if response.status == 200 and (not key.startswith("race") or rand.random() < 0.1):
                    assert (await store.get(key)).data == response.body, key
        pages = servers.client().get_paginator("list_objects_v2").paginate(Bucket="crash")
        assert {entry["Key"] for page in pages for entry in page["Contents"]} == present
