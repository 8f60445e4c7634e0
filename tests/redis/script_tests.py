"""Lua scripts: their replies, their texts in a cluster, their limits, and the process that runs them."""

import contextlib
import dataclasses
import hashlib
import json
import os
import random
import shutil
import signal
import struct
import sys
import tempfile
from pathlib import Path

from lib.memory_limit import set_limit
from lib.resp.valkey import Valkey
from lib.resp.wire import Error, encode
from lib.s3.deployments import ACCOUNTS, MIB, PASSWORD, running
from lib.server import free_port, until
from lib.wire import Msg, Wire
from run import test

NOSCRIPT = Error("NOSCRIPT No matching script.")
INCR = "return redis.call('incr', KEYS[1])"

AS_IN_VALKEY = r"""
return {1, 2.9, -1.9, 'a', {true, false}, {ok='fine'}, {err='A b\n'}, nil, 3}
return {KEYS[1], KEYS[2], ARGV[1], #KEYS, #ARGV}
return {{double=1.5}, {double=1/0}, {big_number='12'}, {set={a=1}}, {map={a=1}}, {verbatim_string={format='t', string='a'}}}
return {_G, redis.nope, cjson.null, type}
redis.setresp(3) return {true, false, redis.call('get', 'none') == nil}
return {redis.call('set', 'k', 1), redis.call('incr', 'k'), redis.call('mget', 'k', 'none'), server.call('ping')}
local r = {} for i, v in ipairs{0.1, 1e15, 2^53, 2^62, 2^63, 1e21, 1e-5, 1e-7, 1/3, -1/0} do r[i] = redis.call('echo', v) end return r
redis.call('set', 'kept', 'x') redis.call('incr', 'kept')
return redis.call('get', 'kept')
return redis.pcall('incr', 'kept')
return {pcall(redis.call, 'incr', 'kept')}
return {xpcall(function() redis.call('nope') end, type)}
return coroutine.wrap(function() coroutine.yield(redis.call('get', 'kept')) end)()
redis.call('zadd', 'z', 1.5, 'a') return {redis.call('zscore', 'z', 'a'), redis.call('blpop', 'none', 0), redis.call('publish', 'a', 'b')}
redis.setresp(3) redis.call('hset', 'h', 'a', 1) redis.call('sadd', 's', 1) return {redis.call('zscore', 'z', 'a'), redis.call('hgetall', 'h'), redis.call('smembers', 's')}
local t = {} for i = 1, 7999 do t[i] = i end redis.call('del', 'l') return {redis.call('rpush', 'l', unpack(t)), redis.call('lrange', 'l', 0, -1)}
return (
return a
a = 1
redis.call('nope')
redis.call('get')
redis.call()
return redis.pcall('get', {})
error('x')
error()
error(true)
error({})
error({err='A b'})
error('a\r\n+OK')
local t return t.x
local function f() return f() + 1 end f()
return setmetatable({}, {__index=function() error('boom') end})
return {redis.error_reply('x'), redis.error_reply('-x y\r\n'), redis.error_reply(''), redis.error_reply()}
return {redis.status_reply('a'), redis.status_reply(1), {ok='a\0b'}}
return {redis.sha1hex(''), redis.sha1hex(string.rep('ab', 300000)), redis.sha1hex(5)}
redis.sha1hex()
redis.setresp()
redis.setresp(4)
redis.log()
redis.log('a', 'b')
redis.log(9, 'b')
redis.set_repl()
redis.set_repl(9)
return {redis.log(redis.LOG_DEBUG, 'a', 1), redis.set_repl(redis.REPL_ALL)}
return {redis.replicate_commands(), redis.REDIS_VERSION, redis.REDIS_VERSION_NUM, redis.REPL_AOF, redis.LOG_WARNING}
math.randomseed(10) return {math.random(1000000), math.random(5, 1000), tostring(math.random())}
math.random(0)
math.random(1, 2, 3)
rawset(_G, 'a', 1)
table.insert(redis, 1)
setmetatable(_G, {})
getmetatable(_G).__index = {}
getmetatable('').__index = {}
redis.call = 1
string.len = 1
cjson.encode = 1
KEYS = 1
return {type(rawget(_G, 'redis')), ('a'):upper(), type(os.clock()), next(os) == 'clock'}
return loadfile
return getfenv
return newproxy
return loadstring(string.dump(function() return 1 end))()
local parts = {'return ', 'KEYS[1]'} return {load(function() return table.remove(parts, 1) end)(), loadstring('return 2')()}
return {unpack({1, 2, 3}, 0, 2147483647)}
return {unpack({1, 2, 3}, 2)}
return {bit.tohex(65535, -2147483648), bit.tohex(255, 2), bit.bor(1, 2, 4)}
return cjson.encode({{}, 1/3, 1e15, 'a/b', cjson.null, cjson.decode('{"a":[1,null]}')})
cjson.decode('{')
return cmsgpack.pack({}, {1, {2}}, {[2]=1}, {a=false}, 1.5, 0.1, 2^63, 1/0, 'a', string.rep('b', 32), string.rep('c', 256), type)
local r = {} for i = 0, 62 do r[#r+1] = cmsgpack.pack(2^i, 2^i - 1, -2^i, -2^i - 1) end return r
local r = {} for i = 0, 52 do r[#r+1] = {cmsgpack.unpack(cmsgpack.pack(2^i, 2^i - 1, -2^i, -2^i - 1))} end return r
local t = {} for i = 1, 70000 do t[i] = i end local p = cmsgpack.pack(t) return {p:sub(1, 9), #cmsgpack.unpack(p)}
local a = {} a[1] = a return cmsgpack.pack(a)
return cjson.encode({cmsgpack.unpack(cmsgpack.pack({a={1.5, 0.1, 'x', true}}, string.rep('b', 300)))})
return {{cmsgpack.unpack_one('\1\2\3', 1)}, {cmsgpack.unpack_limit('\1\2\3', 2, 1)}}
cmsgpack.pack()
cmsgpack.unpack('\193')
cmsgpack.unpack('\146\1')
cmsgpack.unpack('\221\255\255\255\255')
cmsgpack.unpack_one('a', 5)
local s = string.rep('x', 900000) redis.call('set', 'large', s) return redis.call('get', 'large') .. s
""".strip().splitlines()


def sha_of(text):
    return hashlib.sha1(text.encode()).hexdigest()


def commands_as_in_valkey():
    yield from (("EVAL", script, 2, "a", "b", "c") for script in AS_IN_VALKEY)
    for line in "#!lua", "#!lua flags=x\n", "#!lua a\n", "#!foo\n", "\x1bLua", "":
        yield "EVAL", line, 0
    for command in "EVAL", "EVAL_RO":
        for shebang in "", "#!lua\n", "#!lua flags=allow-oom,no-writes\n":
            yield command, shebang + INCR, 1, "n"
            yield command, shebang + "return redis.call('get', 'n')", 0
    yield from (("EVAL", "return 1", count) for count in ("x", -1, 1))
    yield from (
        ("EVALSHA", sha, 1, "n") for sha in ("a", "a" * 40, sha_of(INCR), sha_of(INCR).upper())
    )
    yield "EVALSHA_RO", sha_of(INCR), 1, "n"
    for words in "LOAD", "LOAD (", "LOAD a b", "EXISTS", "FLUSH x", "FLUSH sync a", "FLUSH ASYNC":
        yield "SCRIPT", *words.split()
        yield "SCRIPT", "EXISTS", sha_of("("), sha_of(INCR), "x"
    yield from [
        ("MULTI",),
        ("EVALSHA", sha_of(INCR), 1, "n"),
        ("SCRIPT", "LOAD", INCR),
        ("INCR", "n"),
    ]
    yield from [
        ("EVALSHA", sha_of(INCR), 1, "n"),
        ("EVAL", "error('x')", 0),
        ("GET", "n"),
        ("EXEC",),
    ]


@test(servers=(1,))
def scripts_reply_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey:
        for protocol in 2, 3:
            with (
                valkey.resp(protocol=protocol) as theirs,
                servers.client(protocol=protocol) as ours,
            ):
                replies = [
                    (words, ours.raw(*words), theirs.raw(*words))
                    for words in commands_as_in_valkey()
                ]
            different = [
                (words, got[:300], wanted[:300]) for words, got, wanted in replies if got != wanted
            ]
            assert not different, "\n".join(map(repr, different))


def children_of(server):
    found = []
    for path in Path(f"/proc/{server.process.pid}/task").glob("*/children"):
        with contextlib.suppress(
            FileNotFoundError, ProcessLookupError
        ):  # A thread may end meanwhile.
            found += map(int, path.read_text().split())
    return found


def status_of(pid):
    """It is empty if the process is gone."""
    try:
        lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    except FileNotFoundError, ProcessLookupError:
        return {}
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


def has_error(reply, words):
    return isinstance(reply, Error) and words in reply.text


@test(servers=(1,))
def a_script_changes_nothing_for_the_next(context):
    look = """local t = {} for k in pairs(_G) do t[#t+1] = k end table.sort(t)
        return {t, cjson.encode({{1/3}}), #string, #_G, collectgarbage('setpause', 200), #KEYS, #getmetatable('')}"""
    with context.start() as servers, servers.client() as client:
        before = client.call("EVAL", look, 0)
        assert b"redis" in before[0] and b"io" not in before[0], before
        for script in [
            "cjson.encode_max_depth(1) cjson.encode_number_precision(2)",
            "collectgarbage('setpause', 1000) collectgarbage('stop')",
            "KEYS[1] = 1 setmetatable(ARGV, {})",
            "for _, t in pairs{_G, string, getmetatable('')} do pcall(table.insert, t, 1) pcall(rawset, t, 1, 1) end",
            "for _, t in pairs(_G) do pcall(function() t[1] = 1 end) end",
            "local _, t = pairs(_G) pcall(rawset, t, 'x', 1) pcall(loadstring('y = 1'))",
        ]:
            assert client.call("EVAL", script, 0) is None, script
            assert client.call("EVAL", look, 0) == before, script
        draws = set()
        for _ in range(2):
            client.call("EVAL", "math.randomseed(1)", 0)
            draws.add(client.call("EVAL", "return math.random() .. math.random()", 0))
        assert len(draws) == 2, draws


@test(servers=(1,))
def a_script_has_the_rights_of_its_login(context):
    reads = ["$JS.API.DIRECT.GET.KV_redis0.>", "$JS.API.CONSUMER.CREATE.KV_redis0.>"]
    rights = {"owner": [">"], "writer": [*reads, "$KV.redis0.>"], "reader": reads}
    users = [
        {"user": name, "password": PASSWORD, "permissions": {"publish": own}}
        for name, own in rights.items()
    ]
    conf = f"""accounts {{
      A {{ jetstream: enabled, users: {json.dumps(users)} }}
      B {{ jetstream: enabled, users: [{{user: other, password: {PASSWORD}}}] }}
    }}"""
    flush, get = "return redis.call('flushdb')", "return redis.call('get', 'n')"
    with context.start(conf=conf) as servers, contextlib.ExitStack() as stack:
        owner, writer, reader, other = (
            stack.enter_context(servers.client(user=name)) for name in [*rights, "other"]
        )
        assert (
            owner.call("EVAL", INCR, 1, "n") == 1
            and writer.call("EVALSHA", sha_of(INCR), 1, "n") == 2
        )
        for words in ("EVAL", get, 0), ("EVALSHA", sha_of(INCR), 1, "n"), ("SCRIPT", "FLUSH"):
            assert reader.call(*words).code == "NOPERM", words
        assert has_error(
            reader.call("EVALSHA_RO", sha_of(INCR), 1, "n"), "Write commands are not allowed"
        )
        assert has_error(
            reader.call("EVAL_RO", "redis.call('publish', 'a', 'b')", 0), "Write commands are not"
        )
        assert writer.call("EVAL", flush, 0).code == "NOPERM"
        for words in (
            "'multi'",
            "'watch', 'n'",
            "'eval', 'return 1', 0",
            "'select', 1",
            "'flushall'",
        ):
            assert has_error(
                owner.call("EVAL", f"redis.call({words})", 0), "not allowed from script"
            ), words
        assert other.call("EVALSHA", sha_of(INCR), 1, "n") == NOSCRIPT
        other.ok("SCRIPT", "FLUSH")
        assert (
            reader.call("SCRIPT", "EXISTS", sha_of(INCR)) == [1]
            and reader.call("EVAL_RO", get, 0) == b"2"
        )
        assert owner.call("EVAL", flush, 0) == "OK" and owner.call("GET", "n") is None


@test(servers=(1,))
def the_configuration_can_refuse_scripts(context):
    with context.start(redis="scripts: false") as servers, servers.client() as client:
        for words in (
            ("EVAL", "return 1", 0),
            ("EVALSHA_RO", "a" * 40, 0),
            ("SCRIPT", "LOAD", "return 1"),
        ):
            assert has_error(client.call(*words), "scripts are turned off"), words
        assert not children_of(servers[0])


@test(servers=(1,))
def a_flood_of_EVALs_leaves_the_loaded_scripts(context):
    flood = [f"return {number} --" + "x" * 500_000 for number in range(20)]
    with context.start() as servers, servers.client() as client:
        sha = client.call("SCRIPT", "LOAD", INCR)
        assert [client.call("EVAL", text, 0) for text in flood] == list(range(20))
        assert client.call("SCRIPT", "EXISTS", sha, sha_of(flood[0]), sha_of(flood[-1])) == [
            1,
            0,
            1,
        ]
        assert has_error(client.call("EVAL", " " * (MIB + 1), 0), "the script exceeds")


@test(servers=(1,), heavy=True)
def a_script_beyond_its_limits_writes_nothing_and_harms_no_other_bucket(context):
    servers = context.prepare()
    set_limit(servers[0], 256 * MIB)
    with running(servers), servers.client() as client, servers.client(db=1) as other:
        for count, (script, why) in enumerate(
            [
                ("while true do pcall(function() while true do end end) end", "CPU time"),
                ("while true do redis.pcall('get', 'k') end", "CPU time"),
                ("string.find(string.rep('a', 5000), string.rep('.-', 9) .. 'b')", "CPU time"),
                ("pcall(string.rep, 'x', 2^30)", "16 MiB of memory"),
                ("local t = {} for i = 1, 1e9 do t[i] = {} end", "16 MiB of memory"),
                (
                    "local t = {} for i = 1, 99 do t[i] = ARGV[1] end cjson.encode(t)",
                    "16 MiB of memory",
                ),
                ("local t = {ARGV[1]} t[2] = t t[3] = t return t", "16 MiB of memory"),
                ("string.find(string.rep('a', 300000), string.rep('a?', 300000))", "has ended"),
                (
                    "while true do pcall(redis.call, 'set', 'k', string.rep(ARGV[1], 4)) end",
                    "max_payload",
                ),
            ]
        ):
            client.send("EVAL", "redis.call('set', 'k', 1) " + script, 0, "x" * 300_000)
            assert other.call("EVAL", INCR, 1, "n") == count + 1
            assert has_error(reply := client.read(), why), (script, reply)
            assert client.call("EVAL", "return redis.call('exists', 'k')", 0) == 0, script
        for script, why in [
            ("local function f() return f() + 1 end f()", "stack overflow"),
            ("local function f() string.gsub('a', 'a', f) end f()", "stack overflow"),
            ("assert(loadstring('return ' .. string.rep('(', 100000)))", "too many syntax levels"),
            ("cmsgpack.unpack(string.rep('\\145', 100000))", "nested too deeply"),
            ("cjson.decode(string.rep('[', 100000))", "too many nested"),
        ]:
            assert has_error(reply := client.call("EVAL", script, 0), why), (script, reply)
        client.send_bytes(encode("EVAL", "local t = {} t[1] = t return t", 0) + encode("QUIT"))
        assert (
            client.until_closed() == b"*1\r\n" * 1000 + b"-ERR reached lua stack limit\r\n+OK\r\n"
        )


@test(servers=(1,))
def buckets_take_turns_when_there_are_too_many_for_a_process_each(context):
    servers = context.prepare()
    set_limit(servers[0], 192 * MIB)
    with running(servers), servers.client() as client:
        for count in 1, 2:
            for database in range(16):
                client.ok("SELECT", database)
                assert client.call("EVAL", INCR, 1, "n") == count
        until(lambda: len(children_of(servers[0])) <= 12, "at most 12 processes")


@test(servers=(1,))
def the_process_is_confined_outlasts_an_aborted_script_and_dies_with_the_server(context):
    with context.start() as servers, servers.client() as client:
        assert client.call("EVAL", INCR, 1, "n") == 1
        [child] = children_of(servers[0])
        status = status_of(child)
        assert status["NoNewPrivs"] == "1", status
        assert (
            int(status["Seccomp_filters"])
            == int(status_of(servers[0].process.pid)["Seccomp_filters"]) + 1
        )
        with contextlib.suppress(PermissionError):  # Only root may look into the process.
            assert (
                os.listdir(f"/proc/{child}/fd") == ["0"]
                and Path(f"/proc/{child}/environ").read_bytes() == b""
            )

        aborted = "while true do pcall(redis.call, 'set', 'n', string.rep('x', 1100000)) end"
        assert has_error(client.call("EVAL", aborted, 0), "max_payload")
        os.kill(child, signal.SIGUSR2)  # systemd sends it to all processes, to begin a lame duck.
        assert client.call("EVAL", INCR, 1, "n") == 2 and children_of(servers[0]) == [child]

        os.kill(child, signal.SIGKILL)
        until(lambda: not status_of(child), "the server collects its child")
        assert client.call("EVAL", INCR, 1, "n") == 3
        [child] = children_of(servers[0])
        os.kill(child, signal.SIGSTOP)  # So it does not end by seeing its socket close.
        servers[0].kill()
        until(lambda: status_of(child).get("State", "Z")[0] == "Z", "the child dies")


@test(servers=(1,))
def calls_of_any_size_and_pace_get_their_own_replies(context):
    """Small and prompt frames go through shared memory, and the others through the socket."""
    echo = """redis.call('set', 'k', ARGV[1])
              for i = 1, ARGV[2] do end
              return redis.call('get', 'k')"""
    with context.start() as servers, servers.client() as client:
        for size in 1, *range(16_300, 16_400), 70_000, 1:
            value = random.Random(size).randbytes(size)
            assert client.call("EVAL", echo, 0, value, 0) == value, size
        for steps in range(0, 1_000_000, 20_000):
            assert client.call("EVAL", echo, 0, steps, steps) == b"%d" % steps


# It stands in for holdwater-lua, and answers its first frame with the bytes in the file beside it.
STAND_IN = f"""#!{sys.executable} -IS
import os, sys
os.read(0, 1 << 16)
os.write(0, open(sys.argv[0] + ".answer", "rb").read())
os.read(0, 1 << 16)
"""
KILLED_BY_THE_FILTER = """
import resource, signal
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
signal.pthread_sigmask(signal.SIG_SETMASK, [])
signal.raise_signal(signal.SIGSYS)
"""
DONE, RESULT, CALL = 7, 9, 10


def frame(kind, body):
    return struct.pack("<IB", len(body), kind) + body


@test(servers=(1,))
def a_missing_or_lying_program_gets_an_error(context):
    with tempfile.TemporaryDirectory() as folder:
        context.binary = shutil.copy(context.binary, folder)
        with context.start() as servers, servers.client() as client:
            assert has_error(client.call("EVAL", "return 1", 0), "cannot run holdwater-lua")
            servers[0].until_logged("/holdwater-lua: No such file or directory")
            program, answer = Path(folder, "holdwater-lua"), Path(folder, "holdwater-lua.answer")
            program.write_text("#!/bin/sh\nexit 127\n")
            program.chmod(0o755)
            assert has_error(client.call("EVAL", "return 1", 0), "cannot run holdwater-lua")
            servers[0].until_logged("has ended at its start")
            program.write_text(STAND_IN)
            lies = [
                frame(RESULT, reply)
                for reply in (
                    b"",
                    b":1\r\n:2\r\n",
                    b"*2\r\n:1\r\n",
                    b"+a\n+b\r\n",
                    b">0\r\n",
                    b"_\r\n",
                )
            ]
            for lie in *lies, frame(99, b""), frame(CALL, b"\0"), frame(DONE, b"") * 2, b"\xff" * 5:
                answer.write_bytes(lie)
                assert has_error(reply := client.call("EVAL", "return 1", 0), "out of order"), (
                    lie,
                    reply,
                )
            answer.write_bytes(frame(RESULT, b"-ERR honest\r\n"))
            assert client.call("EVAL", "return 1", 0) == Error("ERR honest")


@test(servers=(1,))
def malloc_may_ask_for_huge_pages_and_a_kill_by_the_filter_is_logged(context):
    """The first setting is the default of glibc 2.43 on arm64."""
    large = "local t = {} for i = 1, 300 do t[i] = i .. ('x'):rep(10000) end return #table.concat(t) > 3e6"
    real = Path(context.binary).resolve().with_name("holdwater-lua")
    with tempfile.TemporaryDirectory() as folder:
        context.binary = shutil.copy(context.binary, folder)
        program = Path(folder, "holdwater-lua")
        program.touch(0o755)
        with context.start() as servers, servers.client() as client:
            settings = "malloc.hugetlb=1", "malloc.hugetlb=2", "mem.decorate_maps=1"
            for database, setting in enumerate(settings, 1):
                program.write_text(f'#!/bin/sh\nGLIBC_TUNABLES=glibc.{setting} exec "{real}" "$@"\n')
                client.ok("SELECT", database)
                assert (reply := client.call("EVAL", large, 0)) == 1, (setting, reply)
            program.write_text(STAND_IN.partition("\n")[0] + KILLED_BY_THE_FILTER)
            client.ok("SELECT", 0)
            assert has_error(client.call("EVAL", "return 1", 0), "log")
            servers[0].until_logged("SIGSYS")


@test(servers=(3,))
def a_script_is_known_through_each_server_and_after_its_leader_is_killed(context):
    sent = "return 'sent by EVAL'"
    with context.start() as servers, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(servers.client(at)) for at in range(3)]
        clients[0].ok("SET", "n", 0)
        leader = servers.leader()
        others = [client for at, client in enumerate(clients) if at != leader]
        assert others[0].pipeline([("EVALSHA", sha_of(sent), 0), ("EVAL", sent, 0)]) == [
            NOSCRIPT,
            b"sent by EVAL",
        ]
        assert others[1].call("EVALSHA", sha_of(sent), 0) == b"sent by EVAL"
        sha = clients[leader].call("SCRIPT", "LOAD", INCR)
        # A missing bucket has no leader to ask, so its database shows what a server has itself.
        for client in others:
            client.ok("SELECT", 1)
            until(
                lambda client=client: client.call("SCRIPT", "EXISTS", sha) == [1],
                "the news of the script",
            )
            client.ok("SELECT", 0)
        servers[leader].kill()
        servers.leader(at=(leader + 1) % 3)
        assert [client.call("EVALSHA", sha, 1, "n") for client in others] == [1, 2]
        assert [client.call("EVALSHA", sha_of(sent), 0) for client in others] == [
            b"sent by EVAL"
        ] * 2
        others[0].ok("SCRIPT", "FLUSH")
        others[1].ok("SELECT", 1)
        until(lambda: others[1].call("SCRIPT", "EXISTS", sha) == [0], "the news of the flush")
        assert others[0].call("EVALSHA", sha, 1, "n") == NOSCRIPT


@test(servers=(3,))
def a_script_counts_once_when_its_leader_is_killed(context):
    both = "redis.call('incr', 'a') return redis.call('incr', 'b')"
    with context.start() as servers:
        with servers.client() as client:
            client.ok("SET", "a", 0)
        leader = servers.leader()
        with contextlib.ExitStack() as stack:
            clients = [
                stack.enter_context(servers.client((leader + 1 + at % 2) % 3)) for at in range(8)
            ]
            counts = [client.call("EVAL", both, 0) for client in clients]
            for client in clients:
                client.send_bytes(encode("EVALSHA", sha_of(both), 0) * 200)
            counts.append(clients[0].read())
            servers[leader].kill()
            counts += [
                client.read() for client in clients for _ in range(200 - (client is clients[0]))
            ]
            assert sorted(counts) == list(range(1, 1609)), [
                count for count in counts if not isinstance(count, int)
            ]
            assert clients[0].call("MGET", "a", "b") == [b"1608"] * 2


@test(servers=(1,))
def the_process_of_a_reader_runs_no_script_of_a_writer(context):
    users = [
        {"user": "writer", "password": PASSWORD},
        {"user": "reader", "password": PASSWORD, "permissions": {"publish": {"deny": "$KV.>"}}},
    ]
    conf = f"accounts {{ A {{ jetstream: enabled, users: {json.dumps(users)} }} }}"
    with (
        context.start(conf=conf) as servers,
        servers.client(user="writer") as writer,
        servers.client(user="reader") as reader,
    ):

        def process_after(client, command):
            assert client.call(command, "return 1", 0) == 1
            until(lambda: len(children_of(servers[0])) == 1, "one process")
            return children_of(servers[0])

        first = process_after(writer, "EVAL")
        assert process_after(writer, "EVAL_RO") == process_after(writer, "EVAL") == first
        assert process_after(reader, "EVAL_RO") == process_after(reader, "EVAL_RO") == first
        assert process_after(writer, "EVAL") != first


@test(servers=(3,))
def loaded_scripts_do_not_cross_a_leafnode_of_the_system_account(context):
    port, login = free_port(), {"user": "sys", "pass": "sys"}
    listen = f'leafnodes {{ listen: "127.0.0.1:{port}" }}\n'
    remote = (
        f'leafnodes {{ remotes: [{{url: "nats://sys:sys@127.0.0.1:{port}", account: SYS}}] }}\n'
    )
    with (
        dataclasses.replace(context, servers=1).start(conf=ACCOUNTS + listen) as hub,
        context.start(conf=ACCOUNTS + remote, jetstream="domain: edge") as edge,
        Wire(hub[0].port, login) as at_hub,
        Wire(edge[0].port, login) as at_edge,
        edge.client() as client,
    ):

        def has_crossed(mark):
            at_edge.pub("mark.REDIS.x", mark)
            seen.extend(op.data for op in at_hub.flush() if isinstance(op, Msg))
            return mark in seen

        seen = []
        at_hub.sub("*.REDIS.>")
        until(lambda: has_crossed(b"before"), "the link")
        assert len(client.call("SCRIPT", "LOAD", "return 'private'")) == 40
        until(lambda: has_crossed(b"after"), "a later message")
        assert set(seen) == {b"before", b"after"}


@test(servers=(1,))
def a_script_counts_once_when_a_reload_pauses_the_workers(context):
    slow = "local n = redis.call('incr', 'n') for i = 1, 2e6 do end return n"
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "n", 0)
        for turn in range(3):
            client.send_bytes(encode("EVAL", slow, 0) * 20)
            counts = [client.read()]
            servers.cluster.room = f"max_mem: {101 + turn}MB, max_file: 4GB"
            servers[0].reload()
            counts += [client.read() for _ in range(19)]
            assert counts == list(range(20 * turn + 1, 20 * turn + 21))
