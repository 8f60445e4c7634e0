"""Many S3 clients and a NATS client use the same keys through all servers, under kills, power cuts,
pauses, wiped stores and changes of leader. model.py judges each answer. In the end all objects are
whole both ways, and once they are deleted the stream has nothing left of them.

A round has each kind of fault. S3_CRASH_SEED and S3_CRASH_ROUNDS choose other runs; the seed also
chooses the configuration."""

import asyncio
import collections
import contextlib
import http.client
import itertools
import os
import random
import re
import shutil
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

import nats
from lib.cluster.rig import ask
from lib.layer import FaultyServer
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, USER, Response, running
from lib.server import HANG_S, until
from model import Content, Register, now
from run import test

SEED, ROUNDS = int(os.environ.get("S3_CRASH_SEED", 1)), int(os.environ.get("S3_CRASH_ROUNDS", 1))
KEYS = [f"key-{number}" for number in range(6)]
SIZES = (0, 20, 5000, 5000, 100_000, 131_072, 200_000, 3 * MIB)
SOURCE = Content.of(("source", 5 * MIB))
NOT_DONE = ("SlowDown", "ServiceUnavailable")  # the second comes from a server that is starting
NUMBERINGS = ((1,), (1, 2), (1, 2), (1, 2, 3), (1, 3), (2, 3))


def elements(name, response):
    return re.findall(f"<{name}>(.*?)</{name}>", response.body.decode().replace("&quot;", ""), re.DOTALL)


def listed(response, element, name):
    """name -> (size, ETag)"""
    assert response.status == 200, response
    entries = [dict(re.findall(r"<(\w+)>([^<]*)</", entry)) for entry in elements(element, response)]
    return {entry[name]: (int(entry["Size"]), entry["ETag"]) for entry in entries}


def check_listing(registers, entries, since):
    for name, register in registers.items():
        register.saw_object(since, *entries[name]) if name in entries else register.saw_absent(since)


def is_unsure(response):
    """Complete and the copies may have their error in a body with status 200."""
    return not response or response.code == "InternalError"


class Workloads:
    def __init__(self, servers):
        self.servers, self.is_over = servers, threading.Event()
        self.keys = {key: Register(key) for key in [*KEYS, "source"]}
        self.names = itertools.count()
        self.steps, self.completions = collections.Counter(), 0

    def content(self, size):
        return Content.of((f"{next(self.names)} ", size))

    # ---- requests ----

    @contextlib.contextmanager
    def connected(self, rand, at=None):
        """A server may be down or go down, but none may leave a request without an answer."""
        at = rand.randrange(3) if at is None else at
        connection = http.client.HTTPConnection("127.0.0.1", self.servers[at].s3_port, timeout=HANG_S)
        with contextlib.closing(connection), contextlib.suppress(ConnectionError, http.client.HTTPException):
            yield connection, at

    def attempt(self, rand, method, target, body=b"", headers=None, at=None):
        """None: no answer came."""
        with self.connected(rand, at) as (connection, at):
            connection.request(method, target, body, self.servers.signed_headers(method, target, body, headers, at))
            answer = connection.getresponse()
            response = Response(answer.status, answer.headers, answer.read())
            assert not any(word in response.body for word in (b"corrupt", b"damaged", b"missing")), (target, response)
            return response

    def insist(self, rand, *request):
        def answer():
            response = self.attempt(rand, *request)
            return not is_unsure(response) and response.code not in NOT_DONE and response

        return until(answer, request[:2])

    def write(self, rand, register, content, *request, refusals=(), at=None):
        write = register.begin(content)
        response = self.attempt(rand, *request, at=at)
        if response and not response.code:
            assert response.status in (200, 204), response
            write.acknowledge()
        elif not is_unsure(response):
            assert response.code in (*NOT_DONE, *refusals), (request[:2], response)
            write.refuse()
        elif response:
            write.answer()
        return response

    def cut_off(self, rand, target, body):
        with self.connected(rand) as (connection, at):
            headers = self.servers.signed_headers("PUT", target, body, None, at)
            connection.request("PUT", target, body[: rand.randrange(len(body))], headers | {"Content-Length": len(body)})
            self.is_over.wait(rand.choice((0, 0.05, 0.3)))

    # ---- objects ----

    def put(self, rand):
        key, content = rand.choice(KEYS), self.content(rand.choice(SIZES))
        if content.size and rand.random() < 0.15:
            return self.cut_off(rand, f"/crash/{key}", content.body)
        response = self.write(rand, self.keys[key], content, "PUT", f"/crash/{key}", content.body)
        return response and response.status == 200

    def change(self, rand):
        key, choice, since = rand.choice(KEYS), rand.random(), now()
        if choice < 0.25:
            response = self.write(rand, self.keys[key], None, "DELETE", f"/crash/{key}")
        elif choice < 0.6:
            tags = f"<Tagging><TagSet><Tag><Key>at</Key><Value>{since}</Value></Tag></TagSet></Tagging>"
            response = self.insist(rand, "PUT", f"/crash/{key}?tagging", tags.encode())
            assert response.code in ("", "NoSuchKey"), response
            self.keys[key].saw(since, lambda content: bool(content) == (response.status == 200), response)
        else:
            response = self.copy(rand, rand.choice(KEYS), key)
        return response and not response.code

    def copy(self, rand, source, key):
        etag, content = self.read(rand, source)
        if content and source != key:
            headers = {"x-amz-copy-source": f"crash/{source}", "x-amz-copy-source-if-match": etag}
            request = ("PUT", f"/crash/{key}", b"", headers)
            copy = Content.of(*content.pieces)
            return self.write(rand, self.keys[key], copy, *request, refusals=("NoSuchKey", "PreconditionFailed"))

    def read(self, rand, key):
        since = now()
        response = self.insist(rand, "GET", f"/crash/{key}")
        assert response.status in (200, 404), (key, response)
        if response.status == 404:
            return None, self.keys[key].saw_absent(since)
        etag = response.headers["ETag"]
        return etag, self.keys[key].saw_object(since, len(response.body), etag, response.body)

    def download(self, rand):
        """Of a range, slowly, and perhaps not to its end."""
        key, offset, since = rand.choice(KEYS), rand.choice((0, 1, 131_071, 2 * MIB)), now()
        with self.connected(rand) as (connection, at):
            headers = self.servers.signed_headers("GET", f"/crash/{key}", b"", {"Range": f"bytes={offset}-"}, at)
            connection.request("GET", f"/crash/{key}", headers=headers)
            response = connection.getresponse()
            assert response.status in (206, 404, 416, 503), response.read()
            if response.status == 206:
                self.is_over.wait(rand.choice((0, 0.1, 0.5)))
                data = response.read(rand.choice((1000, 64 * MIB)))
                size = int(response.headers["Content-Range"].partition("/")[2])
                return self.keys[key].saw_object(since, size, response.headers["ETag"], data, offset)

    def list(self, rand):
        since, keys = now(), {key: self.keys[key] for key in KEYS}
        entries = listed(self.insist(rand, "GET", "/crash?list-type=2&prefix=key-"), "Contents", "Key")
        assert set(entries) <= set(keys), entries
        check_listing(keys, entries, since)
        self.read(rand, rand.choice(KEYS))
        return True

    def race(self, rand):
        key, size = f"race-{next(self.names)}", rand.choice((30, 30, 300_000))
        register = self.keys[key] = Register(key)

        def put(at):
            content = self.content(size)
            request = ("PUT", f"/crash/{key}", content.body, {"If-None-Match": "*"})
            return self.write(rand, register, content, *request, refusals=("PreconditionFailed",), at=at)

        with ThreadPoolExecutor(3) as pool:
            since, answers = now(), list(pool.map(put, range(3)))
        statuses = [answer and answer.status for answer in answers]
        assert statuses.count(200) <= 1, statuses
        if 200 in statuses:
            for write in register.writes[1:]:
                if not write.is_certain:
                    write.refuse()
        if 412 in statuses:
            register.saw(since, bool, statuses)
        self.is_over.wait(0.1)
        return 200 in statuses

    # ---- multipart uploads ----

    def send_part(self, rand, target, register, size):
        """An acknowledged part may be sent again, but never because it was lost."""
        content = self.content(size)
        self.is_over.wait(rand.choice((0, 0, 0.1)))
        for again in (False, *[True] * (rand.random() < 0.3)):
            if again and rand.random() < 0.5:
                content = self.content(size)
            if size and rand.random() < 0.2:
                self.cut_off(rand, target, self.content(size).body)
            request = ("PUT", target, content.body)
            if rand.random() < 0.15:
                content, request = SOURCE, ("PUT", target, b"", {"x-amz-copy-source": "crash/source"})
            until(lambda: (response := self.write(rand, register, content, *request)) and not response.code, target)
            self.steps["upload"] += 1

    def upload(self, rand):
        key, numbers = rand.choice(KEYS), rand.choice(NUMBERINGS)
        (upload_id,) = elements("UploadId", self.insist(rand, "POST", f"/crash/{key}?uploads"))
        target = f"/crash/{key}?uploadId={upload_id}"
        parts = {str(number): Register(f"{target} part {number}") for number in numbers}

        def send(number, seed):
            size = rand.choice((0, 1000, 300_000)) if number == numbers[-1] else 5 * MIB + rand.randrange(2)
            self.send_part(random.Random(seed), f"{target}&partNumber={number}", parts[str(number)], size)

        with ThreadPoolExecutor(rand.choice((1, 3, 3))) as pool:
            order = rand.sample(numbers, len(numbers)) if rand.random() < 0.3 else numbers
            list(pool.map(send, order, [rand.random() for _ in order]))
        if rand.random() < 0.1:
            return False  # abandoned
        kept = rand.sample(list(parts), len(parts) - (len(parts) > 1 and rand.random() < 0.25))
        while not self.end_upload(rand, key, target, parts, sorted(kept)):
            pass
        return True

    def end_upload(self, rand, key, target, parts, kept):
        """False: a part that got no answer has come late, so the upload is still open."""
        since = now()
        entries = listed(self.insist(rand, "GET", target), "Part", "PartNumber")
        assert set(entries) == set(parts), (target, entries)
        contents = [parts[number].saw_object(since, *entries[number]) for number in kept]
        items = "".join(f"<Part><PartNumber>{n}</PartNumber><ETag>{entries[n][1]}</ETag></Part>" for n in kept)
        complete = ("POST", target, f"<CompleteMultipartUpload>{items}</CompleteMultipartUpload>".encode())
        requests = rand.choice(([complete], [complete], [complete, complete], [complete, ("DELETE", target)]))
        write = self.keys[key].begin(Content.of_parts(contents))
        with ThreadPoolExecutor(2) as pool:
            answers = list(pool.map(lambda request: self.insist(rand, *request), requests))
        outcomes = {answer.code or answer.status for answer in answers}
        assert outcomes <= {200, 204, "NoSuchUpload", "InvalidPart"} and not {200, 204} <= outcomes, answers
        has_abort = requests[-1] != complete
        if 204 in outcomes:
            write.refuse()
        elif 200 in outcomes or ("NoSuchUpload" in outcomes and not has_abort):  # repeated after an overwrite
            write.acknowledge()
        elif not has_abort:
            assert any(len(parts[number].possible(since)) > 1 for number in kept), (target, answers)
            write.refuse()
            return False
        write.answer()
        assert self.insist(rand, "GET", target).code == "NoSuchUpload", target
        self.read(rand, key)
        self.completions += 200 in outcomes
        return True

    # ---- a NATS client ----

    def use_nats(self, rand):
        async def within_time():
            """nats-py waits for purged chunks, and swallows a cancellation that meets a flush."""
            task = asyncio.create_task(self.nats_request(rand))
            while not (await asyncio.wait([task], timeout=3))[0]:
                task.cancel()
            return not task.cancelled() and task.result()

        with contextlib.suppress(OSError, nats.errors.Error):
            return asyncio.run(within_time())

    async def nats_request(self, rand):
        async def ignore(_):
            pass

        async def purge_after_success(*arguments, **options):
            """nats-py also purges after a write of unknown outcome, and so breaks the object."""
            return sys.exc_info()[0] or await purge(*arguments, **options)

        key, choice = rand.choice(KEYS), rand.random()
        register, connection = self.keys[key], nats.NATS()
        try:
            url = self.servers[rand.randrange(3)].url
            await connection.connect(url, user=USER, password=PASSWORD, allow_reconnect=False, error_cb=ignore)
            js = connection.jetstream()
            purge, js.purge_stream = js.purge_stream, purge_after_success
            store = await js.object_store("crash")
            if choice < 0.5:
                content = Content(self.content(rand.choice(SIZES[1:])).pieces)
                write = register.begin(content)
                await store.put(key, content.body)
                write.acknowledge()
            elif choice < 0.6:
                write = register.begin(None)
                await store.delete(key)
                write.acknowledge()
            else:
                result = await store.get(key)  # from any replica, so it may be an older one
                data = result.data
                if connection.is_closed and len(data) < result.info.size:
                    return False  # nats-py returns the chunks so far without an error
                assert any(w.content and not w.is_refused and w.content.fits(len(data), None, data) for w in register.writes)
            return True
        finally:
            if connection.is_connected:
                await connection.close()

    def repeat(self, step, rand):
        while not self.is_over.is_set():
            self.steps[step.__name__] += bool(step(rand))
            self.is_over.wait(0.03)


class Faults:
    """Each ends with all servers running. go_on returns when every workload has had a success."""

    def __init__(self, context, servers, rand, go_on):
        self.context, self.servers, self.rand, self.go_on = context, servers, rand, go_on

    def plan(self):
        faults = [self.kill_all, self.cut_all, self.cut_any, self.stop]
        if len(self.servers) > 1:
            faults += [self.kill_leader, self.step_down, self.pause_leader, self.wipe_follower, self.scale]
        for _ in range(ROUNDS):
            yield from self.rand.sample(faults, len(faults))

    def leader(self):
        return self.servers[self.servers.leader("crash")]

    def start(self, victims):
        if len(victims) < len(self.servers):
            self.go_on()
        for member in victims:
            member.start()

    def kill(self, victims, is_power_cut=False):
        is_power_cut = is_power_cut and self.context.layer
        for member in victims if is_power_cut else ():
            member.disk.process = member.process
            member.disk.put(0, self.rand.getrandbits(31))
            member.disk.put(2, 1)
        for member in victims:
            member.disk.cut() if is_power_cut else member.kill()
        self.start(victims)

    def kill_leader(self):
        self.kill([self.leader()])

    def kill_all(self):
        self.kill(list(self.servers))

    def cut_all(self):
        self.kill(list(self.servers), is_power_cut=True)

    def cut_any(self):
        self.kill([self.rand.choice(list(self.servers))], is_power_cut=True)

    def stop(self):
        member = self.rand.choice(list(self.servers))
        assert member.stop() == 0, member.log_text()[-6000:]
        self.start([member])

    def step_down(self):
        with self.servers.wire() as wire:
            ask(wire, "STREAM.LEADER.STEPDOWN.OBJ_crash")

    def pause_leader(self):
        at = self.servers.leader("crash")
        self.servers[at].signal(signal.SIGSTOP)
        try:
            until(lambda: self.servers.leader("crash", at + 1) != at, "another leader")
        finally:
            self.servers[at].signal(signal.SIGCONT)

    def wipe_follower(self):
        member = self.servers[self.servers.leader("crash") + 1]
        member.kill()
        shutil.rmtree(f"{member.dir}/store")
        if self.context.layer:
            member.disk.after_cut()
        self.start([member])

    def scale(self):
        for replicas in (1, 3):
            if replicas == 3:
                self.go_on()
            config = self.servers.stream_info("crash")["config"] | {"num_replicas": replicas}
            with self.servers.wire() as wire:
                ask(wire, "STREAM.UPDATE.OBJ_crash", config)
            until_replicated(self.servers, replicas)


def until_replicated(servers, replicas):
    def are_current():
        peers = servers.stream_info("crash").get("cluster", {}).get("replicas", [])
        return len(peers) == replicas - 1 and all(peer["current"] for peer in peers)

    until(are_current, lambda: servers.stream_info("crash"))


def prepare(context, rand):
    options = f"max_file: 8GB, checkpoint_bytes: {rand.choice((8, 30))}MB, upload_timeout: \"{HANG_S:.0f}s\""
    options += rand.choice(("", ", segment_bytes: 16MB")) + rand.choice(("", "", ", key: a-long-secret-for-the-store"))
    servers = context.prepare(conf=f"{ACCOUNTS}workers: {rand.choice((1, 2, 5))}\n", jetstream=options)
    for member in servers if context.layer else ():
        member.disk = FaultyServer(context.binary, context.layer)
        shutil.rmtree(member.dir)
        member.dir, member.env = member.disk.dir, member.disk.env
        member.disk.track()
    return servers


def run_under_faults(context, work, rand):
    servers = work.servers
    steps = (work.put, work.put, work.change, work.download, work.list, work.race, work.upload, work.upload, work.use_nats)
    with ThreadPoolExecutor(len(steps)) as pool:
        ends = [pool.submit(work.repeat, step, random.Random(rand.random())) for step in steps]

        def go_on():
            goals = work.steps + collections.Counter(step.__name__ for step in set(steps))
            until(lambda: work.steps >= goals or any(end.result() for end in ends if end.done()), lambda: goals - work.steps)

        try:
            go_on()
            for fault in Faults(context, servers, rand, go_on).plan():
                try:
                    fault()
                    assert len(servers.cluster.running()) == len(servers), "a server has ended"
                    servers.until_ready()
                    until_replicated(servers, len(servers))
                    go_on()
                except Exception as error:
                    error.add_note(f"seed {SEED}, in {fault.__name__}")
                    raise
            until(lambda: work.completions or any(end.result() for end in ends if end.done()), "a completed upload")
        finally:
            work.is_over.set()
    for end in ends:
        end.result()


def restart_with_short_timeout(context, servers):
    for member in servers:
        assert member.stop() == 0, member.log_text()[-6000:]
    for member in servers if "key:" not in servers.cluster.room else ():
        subprocess.run([context.binary, "check-store", f"{member.dir}/store"], check=True, stdout=subprocess.DEVNULL)
    servers.cluster.room = re.sub(r'"\d+s"', '"1s"', servers.cluster.room)
    for member in servers:
        member.start()
    servers.until_ready()


def until_only(servers, nuids):
    """Besides descriptions, the stream has the chunks of those nuids and nothing else."""

    def surplus():
        subjects = servers.stream_info("crash", subjects_filter=">")["state"].get("subjects", {})
        return {subject.removeprefix("$O.crash.C.") for subject in subjects if ".M." not in subject} - nuids

    until(lambda: not surplus(), surplus)


@test()
async def faults_leave_objects_whole_and_nothing_else(context):
    rand = random.Random(SEED)
    with running(prepare(context, rand)) as servers:
        servers.client().create_bucket(Bucket="crash")
        work = Workloads(servers)
        assert work.write(rand, work.keys["source"], SOURCE, "PUT", "/crash/source", SOURCE.body).status == 200
        await asyncio.to_thread(run_under_faults, context, work, rand)
        restart_with_short_timeout(context, servers)

        async with servers.jetstream() as js:
            store = await js.object_store("crash")
            until_only(servers, {info.nuid for info in await store.list(ignore_deletes=True)})
            contents = {key: content for key in work.keys if (content := work.read(rand, key)[1])}
            for key, content in contents.items():
                if not key.startswith("race") or rand.random() < 0.1:
                    assert (await store.get(key)).data == content.body, key
        pages = servers.client().get_paginator("list_objects_v2").paginate(Bucket="crash")
        assert {entry["Key"] for page in pages for entry in page["Contents"]} == set(contents)

        for key in contents:
            assert work.insist(rand, "DELETE", f"/crash/{key}").status == 204
        until_only(servers, set())
