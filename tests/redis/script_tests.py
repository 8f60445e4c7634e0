"""Lua scripts: their replies, their texts in a cluster, their limits, and the process that runs them."""

import hashlib

from lib.resp.valkey import Valkey
from lib.resp.wire import Error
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
    yield from (("EVALSHA", sha, 1, "n") for sha in ("a", "a" * 40, sha_of(INCR), sha_of(INCR).upper()))
    yield "EVALSHA_RO", sha_of(INCR), 1, "n"
    for words in "LOAD", "LOAD (", "LOAD a b", "EXISTS", "FLUSH x", "FLUSH sync a", "FLUSH ASYNC":
        yield "SCRIPT", *words.split()
        yield "SCRIPT", "EXISTS", sha_of("("), sha_of(INCR), "x"
    yield from [("MULTI",), ("EVALSHA", sha_of(INCR), 1, "n"), ("SCRIPT", "LOAD", INCR), ("INCR", "n")]
    yield from [("EVALSHA", sha_of(INCR), 1, "n"), ("EVAL", "error('x')", 0), ("GET", "n"), ("EXEC",)]


@test(servers=(1,))
def scripts_reply_as_in_Valkey(context):
    with context.start() as servers, Valkey() as valkey:
        for protocol in 2, 3:
            with valkey.resp(protocol=protocol) as theirs, servers.client(protocol=protocol) as ours:
                replies = [(words, ours.raw(*words), theirs.raw(*words)) for words in commands_as_in_valkey()]
            different = [(words, got[:300], wanted[:300]) for words, got, wanted in replies if got != wanted]
            assert not different, "\n".join(map(repr, different))
