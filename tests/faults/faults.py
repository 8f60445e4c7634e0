#!/usr/bin/env python3
"""The real server on a disk that fails: errors, short and torn writes, power cuts, a full disk, lying disks, damaged files, clocks that
jump. Real clients work meanwhile; afterwards nothing acknowledged is lost, nothing removed comes back, no batch is half there.

  faults.py --binary PATH --layer PATH [--rounds N] [--seed N] [--jobs N] [WORD ...]     --rounds: power cuts; WORD: only tests whose names have it"""
import argparse, asyncio, errno, glob, json, os, random, shutil, subprocess, sys, time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import nats

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
sys.path.insert(1, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "crash"))
import bad_sectors  # noqa: E402
import copy_on_write  # noqa: E402
import files  # noqa: E402
import restored  # noqa: E402
from lib import runner  # noqa: E402
import index_room  # noqa: E402
import small_disk  # noqa: E402
from lib.layer import *  # noqa: E402,F403
from load import Load, Wrong, must, until  # noqa: E402
from lib.server import HANG_S, Server, until as until_now  # noqa: E402
from lib.wire import Wire  # noqa: E402


def test(function):
    runner.add(runner.name_of(function), lambda options: function(Context(options)))
    return function


class Context:
    def __init__(self, options):
        self.binary, self.layer, self.seed, self.rounds = os.path.abspath(options.binary), os.path.abspath(options.layer), options.seed, options.rounds

    def server(self, jetstream="", seed=0, **more):
        return FaultyServer(self.binary, self.layer, jetstream, seed=self.seed * 1000 + seed + 1, **more)


def health(server):
    try:
        return server.get("/healthz")["status"]
    except Exception as error:
        return error.read().decode() if hasattr(error, "read") else str(error)


async def hit(server, slot=0, times=1):
    await until(lambda: server.hits(slot) >= times, "the fault never happened")


def run_load(server, load, during):
    """Work; what `during` does to the disk; work."""
    async def all_of_it():
        await load.begin(server.url)
        await load.acknowledged(150)
        try:
            await during()
        finally:
            await load.end()
    asyncio.run(all_of_it())


def fresh(context, jetstream="", seed=0):
    server = context.server(jetstream, seed)
    load = Load(context.seed * 1000 + seed)
    try:
        server.start()
        asyncio.run(load.setup(server.url))
    except BaseException:
        server.close()
        raise
    return server, load


# ---- a device that fails for a while ----

FAILURES = {
    "sync": dict(ops=SYNC, pattern=".log", error=5),
    "write": dict(ops=WRITE, pattern=".log", error=5),
    "torn write": dict(ops=WRITE, kind=TORN, pattern=".log", error=5),
    "write without space": dict(ops=WRITE, pattern=".log", error=28),
    "everything": dict(ops=OPEN | WRITE | SYNC | SYNC_DIR | RENAME | REMOVE, error=5),
    "a read-only file system": dict(ops=CREATE | WRITE | RENAME | REMOVE, error=30),
}


def fail_and_heal(context, rule, seed, jetstream=""):
    server, load = fresh(context, jetstream, seed)
    try:
        async def during():
            server.rule(skip=seed % 7, **rule)
            await hit(server)
            await load.refuses_new()
            state = health(server)
            must(("out of space" if rule["error"] == errno.ENOSPC else "failed (") in state, "health while the disk fails:", state)
            server.heal()
            await load.acknowledged()
            must(health(server) == "ok", "health after the failure:", health(server))
            await load.acknowledged(100)
        run_load(server, load, during)
        asyncio.run(load.check(server.url))
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
        must(server.stop() == 0, "it does not end in order")
        server.start()
        asyncio.run(load.check(server.url))
    except Wrong as wrong:
        raise Wrong(f"{wrong}\n{server.log_text()[-1500:]}") from wrong
    finally:
        server.close()


def add_failures():
    for i, (name, rule) in enumerate(FAILURES.items()):
        runner.add(f"after {name} failed service resumes", lambda options, rule=rule, i=i: fail_and_heal(Context(options), rule, 10 + i))


add_failures()


@test
def what_was_refused_is_not_there_after_a_kill(context):
    """The device takes a block and says that it failed: nobody knows until the log goes on, or the next start."""
    for seed in range(4):
        server, load = fresh(context, "", 20 + seed)
        try:
            async def during():
                server.rule(SYNC, pattern=".log", skip=seed)
                await hit(server)
                await load.refuses_new()
                server.kill()
            async def all_of_it():
                await load.begin(server.url)
                await asyncio.sleep(0.2)
                await during()
                await load.end(is_alive=False)
            asyncio.run(all_of_it())
            server.heal()
            server.start()
            asyncio.run(load.check(server.url))
        finally:
            server.close()


@test
def with_a_sync_interval_too(context):
    fail_and_heal(context, FAILURES["sync"], 30, ' sync_interval: "100ms"\n')


@test
def a_failed_write_with_a_sync_interval(context):
    fail_and_heal(context, FAILURES["write"], 31, ' sync_interval: "100ms"\n')


@test
def a_failure_and_then_a_power_cut(context):
    """The device forgets what it was given when a sync fails; after the log went on power is lost."""
    for seed in range(2):
        server, load = fresh(context, "", 40 + seed)
        try:
            server.track()

            async def during():
                server.rule(SYNC, pattern=".log", skip=seed, count=1)
                await hit(server)
                await load.acknowledged(50)
            run_load(server, load, during)
            server.cut()
            server.start()
            asyncio.run(load.check(server.url))
        finally:
            server.close()


@test
def power_cuts_while_the_log_tries_to_go_on(context):
    for seed in range(4):
        server, load = fresh(context, "", 50 + seed)
        try:
            server.track()

            async def during():
                server.rule(SYNC, pattern=".log", skip=3, count=1)
                await hit(server)
                server.rule(SYNC | WRITE | SYNC_DIR | RENAME, kind=CUT, skip=seed * 2, count=1, slot=1)
                await until(lambda: server.process.poll() is not None, "the server should have died")
            run_load_until_dead(server, load, during)
            server.after_cut()
            server.start()
            asyncio.run(load.check(server.url))
        finally:
            server.close()


def run_load_until_dead(server, load, during):
    async def all_of_it():
        await load.begin(server.url)
        await load.acknowledged(50)
        await during()
        await load.end(is_alive=False)
    asyncio.run(all_of_it())


# ---- a commit is one call ----

def is_one_call(server):
    """Whether the file system is one of those whose RWF_DSYNC the server trusts."""
    kind = subprocess.run(["stat", "-f", "-c", "%T", server.dir], capture_output=True, text=True).stdout.strip()
    return kind in ("ext2/ext3", "ext4", "xfs")


@test
def a_commit_is_one_call_where_the_file_system_keeps_its_promise(context):
    server, load = fresh(context, "", 55)
    try:
        async def during():
            server.rule(DURABLE, kind=WAIT, error=0, pattern=".log")
            server.rule(SYNC, kind=WAIT, error=0, pattern=".log", slot=1)
            await hit(server, 1, 25)  # a commit under way may meet only the second rule
            server.heal()
        run_load(server, load, during)
        durable, synced = server.hits(), server.hits(1)
        must(synced > 20 and (durable > 20) == is_one_call(server), "commits by one call:", durable, "syncs:", synced)
    finally:
        server.close()


@test
def two_calls_do_where_one_is_refused(context):
    for i, error in enumerate((95, 22, 38)):
        server, load = fresh(context, "", 56 + i)
        try:
            server.kill()
            server.track()
            server.rule(DURABLE, error=error)
            server.start()

            async def during():
                server.rule(SYNC, pattern=".log", skip=3, count=1, slot=1)
                await hit(server, 1)
                await load.acknowledged(50)
            run_load(server, load, during)
            must(server.hits() == int(is_one_call(server)), "it was asked for", server.hits(), "times")
            server.cut()
            server.start()
            asyncio.run(load.check(server.url))
        finally:
            server.close()


# ---- short transfers, one failing call at a time ----

@test
def short_writes_and_reads_are_no_errors(context):
    server, load = fresh(context, "", 60)
    try:
        server.rule(WRITE, kind=SHORT, count=200)
        server.rule(READ, kind=SHORT, count=200, slot=1)

        async def during():
            await load.acknowledged(100)
        run_load(server, load, during)
        must(load.refused == 0, "refused:", load.errors)
        server.kill()
        server.rule(READ, kind=SHORT, count=200)
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def each_call_of_a_new_segment_may_fail_once(context):
    """The log rolls over again and again; opening, renaming, making and syncing names fail in turn."""
    server, load = fresh(context, " checkpoint_bytes: 2000000\n", 61)
    try:
        async def during():
            for i, ops in enumerate((RENAME, SYNC_DIR, OPEN, CREATE, REMOVE)):
                server.rule(ops, pattern="/log", error=24 if ops == OPEN else 5, count=1)
                fill = [load.js.publish("p.fill", b"f" * 500000) for _ in range(12)]
                results = await asyncio.gather(*fill, return_exceptions=True)
                load.log.update({r.seq: "f" * 500000 for r in results if not isinstance(r, Exception)})
                await load.acknowledged()
                server.heal()
        load.check_log = lambda is_damaged: check_long(load)
        run_load(server, load, during)
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


async def check_long(load):
    """Payloads repeat here: only what was acknowledged is compared."""
    for seq, payload in load.log.items():
        message = await load.message("P", seq)
        must(message is not None and message.data.decode() == payload, "P", seq, "is not what was acknowledged")
    return 0


@test
def checkpoints_and_runs_that_cannot_be_written_cost_nothing(context):
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 62)
    try:
        async def during():
            for error, pattern in ((5, "checkpoint"), (28, "/idx/"), (28, "checkpoint"), (5, "/idx/")):
                server.rule(WRITE | SYNC | RENAME | CREATE, pattern=pattern, error=error)
                await hit(server)
                server.heal()
                await load.acknowledged(100)
        run_load(server, load, during)
        must(load.refused == 0, "refused:", load.errors)
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


# ---- a slow disk ----

@test
def nobody_is_refused_for_being_quick(context):
    """Uploads that wait for nothing send far more than may be on its way to the disk."""
    from lib.wire import Msg, Wire
    server = context.server(seed=68)
    count, pieces = 4, 60
    try:
        server.start()
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.O", {"name": "O", "subjects": ["o.>"]})
        server.rule(SYNC, kind=WAIT, error=60, pattern=".log")

        def upload(number):
            payload = os.urandom(1_000_000)

            def send():
                for i in range(pieces):
                    writer.send(b"PUB o.%d acks.%d %d\r\n%06d" % (number, number, len(payload), i))
                    writer.send(payload[6:] + b"\r\n")
            with Wire(server.port, timeout=HANG_S) as wire, Wire(server.port, timeout=HANG_S) as writer, ThreadPoolExecutor(1) as sender:
                wire.sub(f"acks.{number}")
                wire.flush()
                sent = sender.submit(send)
                answers = [json.loads(wire.take(lambda op: isinstance(op, Msg)).data) for _ in range(pieces)]
                sent.result()
            return [answer for answer in answers if "error" in answer]
        with ThreadPoolExecutor(count) as pool:
            refused = [answer for answers in pool.map(upload, range(count)) for answer in answers]
        must(not refused, len(refused), "pieces were refused:", refused[:1])
    finally:
        server.close()


# ---- a full disk ----

@test
def after_a_full_disk_service_resumes(context):
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 70)
    try:
        async def during():
            server.full(True)
            await load.is_refused(30)
            must("out of space" in health(server), "health on a full disk:", health(server))
            ready = server.get("/healthz?js-server-only=true")  # clients must reach it to purge
            must(ready == {"status": "ok", "warning": "JetStream store is out of space"}, ready)
            seq = max(load.log)
            must(await load.js.delete_msg("P", seq), "a delete was refused")
            load.log.pop(seq)
            server.full(False)
            await load.acknowledged()
        run_load(server, load, during)
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def what_is_removed_from_a_full_disk_is_room_again(context):
    small_disk.space_comes_back(context.binary)


@test
def only_a_lack_of_space_removes_old_backups(context):
    """As with a quota, the volume shows free space."""
    server = context.server()
    server.conf = f'server_name: n1\nbackup {{ to: "{server.dir}/store/backups", every: off }}\n'
    with server:
        for error, code, left in (0, 0, 1), (0, 0, 2), (errno.EMFILE, 2, 2), (errno.ENOSPC, 0, 2):
            server.rule(CREATE if error else 0, error=error, count=1, pattern="/manifests/")
            done = bad_sectors.tool(server, "backup")
            manifests = os.listdir(f"{server.dir}/store/backups/n1/manifests")
            must(done.returncode == code and len(manifests) == left, error, manifests, done)
        must("backups reach back only to" in done.stdout, done)


for one in (*copy_on_write.TESTS, *bad_sectors.TESTS, *index_room.TESTS):
    test(one)


# ---- descriptors, reads, clocks, locks ----

@test
def without_descriptors_nothing_is_lost(context):
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 80)
    try:
        async def during():
            server.rule(OPEN, error=24)
            await hit(server)
            server.heal()
            await load.acknowledged(100)
        run_load(server, load, during)
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def a_read_error_costs_the_read_and_no_more(context):
    server, load = fresh(context, "", 81)
    try:
        async def during():
            await load.acknowledged(50)
        run_load(server, load, during)
        server.kill()
        server.start()

        async def read():
            await load.connect(server.url)
            seq = min(load.log)
            server.rule(READ, pattern=".log")
            must(await load.message("P", seq) is None, "read in spite of the error")
            must(health(server) == "ok", "a read error is not the store's end:", health(server))
            must((await load.js.publish("p.more", b"more")).seq, "not stored")
            load.log[(await load.js.publish("p.more", b"and more")).seq] = "and more"
            load.open.add("more")
            server.heal()
            end = time.monotonic() + HANG_S
            while await load.message("P", seq) is None:  # what the disk refused is not asked for again at once
                must(time.monotonic() < end, "still not read")
                await asyncio.sleep(0.1)
            must((await load.message("P", seq)).data.decode() == load.log[seq], "read wrongly")
            await load.nc.close()
        asyncio.run(read())
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def a_takeover_does_without_an_index_that_the_disk_does_not_give(context):
    """A read reports a failing sector. A mapping ends the process, and the layer does not see it."""
    server = context.server()
    try:
        genuine = os.path.join(os.path.dirname(sys.executable), "nats-server")
        with Server(genuine, directory=server.dir) as first, Wire(first.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            wire.request("S", "kept")
        server.rule(READ, pattern="index.db")
        server.start()
        must(server.hits() > 0, "the index was mapped without being read")
        with Wire(server.port) as wire:
            must(wire.api("STREAM.INFO.S")["state"]["messages"] == 1, "the message is not there")
    finally:
        server.close()


@test
def a_takeover_outlasts_an_index_that_shrinks(context):
    """The index tells which messages of a block were deleted, and blocks are read after it."""
    server = context.server()
    try:
        genuine = os.path.join(os.path.dirname(sys.executable), "nats-server")
        with Server(genuine, directory=server.dir) as first, Wire(first.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S"})
            for data in ("kept", "deleted", "kept"):
                wire.request("S", data)
            wire.api("STREAM.MSG.DELETE.S", {"seq": 2, "no_erase": True})
        (index,) = glob.glob(f"{server.dir}/store/**/index.db", recursive=True)
        server.rule(READ, kind=WAIT, error=200, pattern=".blk")
        with ThreadPoolExecutor(1) as pool:
            started = pool.submit(server.start)
            until_now(server.hits, "a block is read")
            os.truncate(index, 0)
            started.result()
        with Wire(server.port) as wire:
            must(wire.api("STREAM.INFO.S")["state"]["messages"] == 2, "the messages are not as they were")
    finally:
        server.close()


@test
def an_index_file_that_gives_only_read_errors_is_replaced(context):
    with context.server(" clean: false\n") as server:
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.S", {"name": "S", "subjects": ["S.>"]})
            wire.send("".join(f"PUB S.{n} 0\r\n\r\n" for n in range(1, 9000)))
            wire.request("S.last", "")
        server.stop()
        server.start()
        (path,) = glob.glob(server.store("idx/*.run"))
        server.rule(READ, pattern=os.path.basename(path))
        with Wire(server.port) as wire:
            for n in range(1, 9000, 97):
                reply = wire.api("STREAM.MSG.GET.S", {"last_by_subj": f"S.{n}"})
                must(reply["message"]["seq"] == n, "a wrong answer:", reply)
        with urllib.request.urlopen(server.monitor + "/metrics", timeout=HANG_S) as page:
            (line,) = (line for line in page if line.startswith(b"holdwater_index_blocking_reads_total"))
        must(int(line.split()[-1]) == 0, "a worker has waited for the disk")
        until_now(lambda: not os.path.exists(path), "the file is replaced")


@test
def a_failing_sector_under_an_index_file_costs_nothing(context):
    """Behind the end of a file that became shorter nothing can be read, as where a sector fails."""
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 87)

    async def fill():
        await load.connect(server.url)
        for start in range(0, 1200, 50):
            payloads = [f"p{i} ".ljust(900, "x") for i in range(start, start + 50)]
            for payload, ack in zip(payloads, await asyncio.gather(*(load.js.publish(f"p.{i}", p.encode()) for i, p in enumerate(payloads)))):
                load.log[ack.seq] = payload
        await until_index_files(lambda runs: runs)
        await load.nc.close()

    async def until_index_files(are_right):
        end = time.monotonic() + HANG_S
        while not are_right(glob.glob(server.store("idx/*.run"))):
            must(time.monotonic() < end, "no index file was written")
            load.log[(await load.js.publish("p.more", b"m" * 20_000)).seq] = "m" * 20_000

    async def write_anew():
        await load.connect(server.url)
        await until_index_files(lambda runs: runs and not set(runs) & set(lost))
        await load.nc.close()
    try:
        load.check_log = lambda is_damaged: check_long(load)
        asyncio.run(fill())
        server.kill()
        lost = glob.glob(server.store("idx/*.run"))
        writers = [os.open(path, os.O_WRONLY) for path in lost]
        server.start()
        asyncio.run(load.check(server.url))
        for writer in writers:
            must(os.fstat(writer).st_size <= 16 * 4096, "longer than what can fail at once:", os.fstat(writer).st_size)
            os.ftruncate(writer, 0)
            os.close(writer)
        asyncio.run(load.check(server.url))
        asyncio.run(write_anew())
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def read_errors_at_a_start_are_damage_of_what_they_hit(context):
    server, load = fresh(context, "", 82)
    try:
        async def during():
            await load.acknowledged(50)
        run_load(server, load, during)
        server.kill()
        server.rule(READ, pattern="/1.log", skip=4, count=1)
        try:
            server.start()
        except RuntimeError:
            server.kill()
            server.heal()
            server.start()
        server.heal()
        asyncio.run(load.check(server.url, is_damaged=True))
    finally:
        server.close()


@test
def clocks_that_jump_lose_nothing(context):
    server, load = fresh(context, "", 83)
    try:
        async def during():
            for shift in (3600, -3600, 86400 * 400, -86400, 0):
                server.shift_clock(shift)
                await load.acknowledged(30)
        run_load(server, load, during)
        must(load.refused == 0, "refused:", load.errors)
        asyncio.run(load.check(server.url))
        server.kill()
        server.shift_clock(-7200)
        server.start()
        asyncio.run(load.check(server.url))
        server.kill()
        server.shift_clock(0)
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def times_of_a_stream_go_back_for_a_wrong_clock_alone(context):
    server, _ = fresh(context, "", 84)
    load = Load(1)
    try:
        async def publish():
            await load.connect(server.url)
            times = []
            for shift in (0, 5, 4.5, 5.5):
                server.shift_clock(shift)
                ack = await load.js.publish("p.x", b"x")
                message = await load.request("$JS.API.STREAM.MSG.GET.P", '{"seq":%d}' % ack.seq)
                times.append(message["message"]["time"][:19])
            must(times == sorted(times), "times:", times)
            await load.nc.close()
        asyncio.run(publish())
    finally:
        server.close()


@test
def a_clock_that_was_ahead_holds_up_nothing(context):
    """Expiry, message ids and leases go by the right time again, also when the server was restarted meanwhile."""
    server = context.server(seed=86)

    async def store():
        nc = await nats.connect(server.url)
        js = nc.jetstream()
        if not server.was_filled:
            await nc.request("$JS.API.STREAM.CREATE.T", json.dumps({"name": "T", "subjects": ["t.>"], "allow_msg_ttl": True, "duplicate_window": 200_000_000}).encode())
        server.was_filled = True
        server.shift_clock(30 * 86400)
        first = await js.publish("t.once", b"", headers={"Nats-Msg-Id": "1"})
        await js.publish("t.short", b"", headers={"Nats-TTL": "1"})
        await nc.close()
        return first.seq

    async def look(first):
        nc = await nats.connect(server.url)
        js = nc.jetstream()
        end = time.monotonic() + HANG_S
        while (again := await js.publish("t.once", b"", headers={"Nats-Msg-Id": "1"})).duplicate:
            must(time.monotonic() < end, "a new message is taken for the one with", first)
            await asyncio.sleep(0.1)
        while (await js.stream_info("T", subjects_filter="t.short")).state.subjects:
            must(time.monotonic() < end, "a message of one second is still there")
            await asyncio.sleep(0.1)
        await nc.close()
    try:
        server.was_filled = False
        server.start()
        for restart in (None, server.kill, server.stop):
            first = asyncio.run(store())
            if restart:
                restart()
            server.shift_clock(0)
            if restart:
                server.start()
            asyncio.run(look(first))
    finally:
        server.close()


@test
def a_clock_that_was_ahead_holds_up_no_delayed_message(context):
    """With a second restart, the start finds the step of the clock in the log."""
    server = context.server(seed=87)

    def pull(wire):
        wire.pub("$JS.API.CONSUMER.MSG.NEXT.Q.c", "1", wire.new_inbox())
        return wire.take(lambda op: getattr(op, "subject", None) == "Q")
    try:
        server.start()
        for restarts in (1, 2):
            server.shift_clock(30 * 86400)
            with Wire(server.port) as wire:
                wire.api("STREAM.CREATE.Q", {"name": "Q"})
                wire.api("CONSUMER.CREATE.Q.c", {"stream_name": "Q", "config": {"durable_name": "c", "ack_policy": "explicit", "ack_wait": 86400 * 10**9}})
                wire.request("Q", "x")
                wire.request(pull(wire).reply, '-NAK {"delay":1000000000}')
                wire.api("CONSUMER.INFO.Q.c")  # waits for the NAK's entry
            for _ in range(restarts):
                server.kill()
                server.shift_clock(0)
                server.start()
                with Wire(server.port) as wire:
                    wire.request("Q", "behind the step")
            with Wire(server.port) as wire:
                while (message := pull(wire)) and message.data != b"x":
                    wire.request(message.reply, "+ACK")
                must(message, "the message waits for the wrong time after restarts:", restarts)
                wire.api("STREAM.DELETE.Q")
    finally:
        server.close()


@test
def a_start_does_not_go_back_to_a_clock_that_was_ahead(context):
    """The log has the wrong time and the step back from it. Nothing expires by the wrong time."""
    server = context.server(seed=88)
    try:
        server.start()
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.A", {"name": "A", "max_age": 86400 * 10**9})
            server.shift_clock(30 * 86400)
            wire.request("A", "by the wrong time")
            server.shift_clock(0)
            wire.request("A", "by the right time")
        for count, restart in enumerate((server.kill, server.stop, server.kill), 3):
            restart()
            server.start()
            with Wire(server.port) as wire:
                wire.request("A", "after a start")
                state = wire.api("STREAM.INFO.A")["state"]
                must(state["messages"] == count, "messages have expired:", state)
    finally:
        server.close()


@test
def a_clock_that_was_behind_expires_nothing_when_it_is_set(context):
    server = context.server(seed=89)

    def expect_all(wire):
        for name in ("A", "T"):
            wire.request(name, "by the right time")
            state = wire.api(f"STREAM.INFO.{name}")["state"]
            must(state["first_seq"] == 1, name, "has lost its oldest message:", state)
    try:
        server.start()
        with Wire(server.port) as wire:
            wire.api("STREAM.CREATE.A", {"name": "A", "max_age": 86400 * 10**9})
            wire.api("STREAM.CREATE.T", {"name": "T", "allow_msg_ttl": True})
            wire.request("A", "x"), wire.request("T", "x", {"Nats-TTL": "24h"})
        for days, end in ((30, server.kill), (30, server.stop), (50 * 365, server.kill)):
            server.stop()
            server.shift_clock(-days * 86400)
            server.start()
            with Wire(server.port) as wire:
                wire.request("A", "by the wrong time"), wire.request("T", "by the wrong time")
                server.shift_clock(0)
                expect_all(wire)
            end()
            server.start()
            with Wire(server.port) as wire:
                expect_all(wire)
    finally:
        server.close()


@test
def a_store_in_use_is_refused_and_one_of_a_killed_server_is_not(context):
    server, load = fresh(context, "", 85)
    try:
        os.mkdir(server.dir + "/second")
        second = Server(context.binary, directory=server.dir + "/second")
        os.symlink(server.dir + "/store", second.dir + "/store")
        try:
            second.start()
            raise Wrong("two servers on one store")
        except RuntimeError as error:
            must("another server has it" in str(error), "no clear message:", error)
        finally:
            second.kill()
        server.kill()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


# ---- disks that lie ----

@test
def lost_and_misdirected_and_flipped_writes_are_never_served(context):
    for i, kind in enumerate((LOST, SHIFT, FLIP)):
        server, load = fresh(context, "", 90 + i)
        try:
            async def during():
                server.rule(WRITE, kind=kind, pattern=".log", skip=20, count=1)
                await hit(server)
                await load.acknowledged(30)
            run_load(server, load, during)
            must(server.hits() == 1, "the fault never happened")
            server.kill()
            server.start()
            missing = asyncio.run(load.check(server.url, is_damaged=True))
            is_harmless = kind == FLIP and missing == 0  # between a block's records and its end
            must(is_harmless or "damaged" in server.log_text(), "the damage was not reported:", server.log_text()[-500:])
        finally:
            server.close()


@test
def a_bucket_whose_newest_values_are_damaged_is_listed_at_once(context):
    """An older copy of the log stands in its place: its index knows more than there is."""
    server = context.server(seed=93)

    async def put(numbers):
        nc = await nats.connect(server.url)
        bucket = await nc.jetstream().create_key_value(bucket="K")
        for number in numbers:
            await bucket.put(f"k{number}", b"x" * 3000)
        await nc.close()

    async def keys():
        nc = await nats.connect(server.url)
        listed = await asyncio.wait_for((await nc.jetstream().key_value("K")).keys(), HANG_S)
        info = await nc.jetstream().add_consumer("KV_K", durable_name=f"c{len(server.log_text())}", ack_policy="none")
        await nc.close()
        return sorted(listed), info.num_pending
    try:
        server.start()
        asyncio.run(put(range(60)))
        server.stop()
        shutil.copy(server.store("log/1.log"), server.dir + "/old.log")
        server.start()
        asyncio.run(put(range(60, 120)))
        server.stop()
        shutil.copy(server.dir + "/old.log", server.store("log/1.log"))
        server.start()
        for _ in range(2):
            must(asyncio.run(keys()) == (sorted(f"k{n}" for n in range(60)), 60), "not what is left:", asyncio.run(keys()))
    finally:
        server.close()


@test
def files_cut_short_gone_exchanged_or_old(context):
    files.damaged_files(context, fresh)


# ---- kills and power cuts at every step of a start, and at work ----

@test
def kills_at_every_step_of_a_start(context):
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 100)
    try:
        async def during():
            await load.acknowledged(100)
        run_load(server, load, during)
        server.kill()
        before = server.calls
        server.start()
        steps = server.calls - before
        server.kill()
        chance = random.Random(context.seed)
        for step in sorted(chance.sample(range(steps), min(12, steps))):
            server.rule(255, kind=KILL, skip=step, count=1)
            try:
                server.start()
            except RuntimeError:
                pass
            server.kill()
        server.heal()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


@test
def a_kill_in_the_first_start_of_a_restored_store_leaves_no_erased_message(context):
    restored.kills_leave_no_erased_message(context)


@test
def a_restored_bucket_jumps_although_its_first_write_fails(context):
    restored.faults_cost_no_jump(context)


@test
def power_cuts_at_every_step_of_a_start(context):
    server, load = fresh(context, " checkpoint_bytes: 300000\n", 101)
    try:
        server.track()

        async def during():
            await load.acknowledged(100)
        run_load(server, load, during)
        server.cut()
        chance = random.Random(context.seed + 1)
        for i in range(12):
            server.put(0, chance.getrandbits(31))
            server.rule(255, kind=CUT, skip=chance.randrange(60), count=1)
            try:
                server.start()
            except RuntimeError:
                pass
            server.cut()
        server.start()
        asyncio.run(load.check(server.url))
    finally:
        server.close()


def power_cut_rounds(context):
    """The writers of the crash test, whose knowledge lasts over all rounds."""
    import crash
    server = context.server(" checkpoint_bytes: 1000000\n", 200)
    writers = [crash.Publisher("P1", 1), crash.Bucket("B1", 3), crash.Objects("O1", 5), crash.Queue("Q1", 6), crash.Limits("L1", 7), crash.Batches("A1", 8), crash.Transactions("T", 9)]
    chance, good = random.Random(context.seed), 0
    try:
        server.track()
        server.start()
        with Wire(server.port) as wire:
            for writer in writers:
                writer.setup(wire)
        for _ in range(context.rounds):
            for writer in writers:
                writer.again(server.port)
            server.put(0, chance.getrandbits(31))
            if chance.random() < 0.5:
                server.rule(chance.choice((255, WRITE, SYNC, RENAME | SYNC_DIR)), kind=CUT, skip=chance.randrange(300), count=1)
            time.sleep(chance.uniform(0.05, 0.5))
            server.cut()
            for writer in writers:
                writer.join()
            server.start()
            with Wire(server.port) as wire:
                for writer in writers:
                    if writer.error:
                        raise writer.error
                    writer.check(wire)
            good += 1
    except Exception as error:
        server.owns_dir = False
        raise Wrong(f"power cut {good}: {type(error).__name__} {error}; store kept in {server.dir}") from error
    finally:
        server.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--binary", required=True)
    parser.add_argument("--layer", required=True)
    parser.add_argument("--rounds", type=int, default=20)
    parser.add_argument("--seed", type=int, default=int(time.time()) % 100000)
    options = runner.parse(parser, jobs=3)
    print("seed", options.seed, flush=True)
    runner.add(f"{options.rounds} power cuts at work", lambda options: power_cut_rounds(Context(options)), heavy=True)
    return runner.run(options)


if __name__ == "__main__":
    sys.exit(main())
