"""What a connection of the Redis port does itself: the protocol, pipelines, transactions, and the commands about the server."""

import socket
import urllib.request

from lib.cluster.rig import ask
from lib.resp.valkey import Valkey, valkey_program
from lib.resp.wire import Error, encode
from lib.run_script import try_run
from lib.server import HANG_S, until
from run import test

EXECABORT = Error("EXECABORT Transaction discarded because of previous errors.")

# Each line is sent on a new connection, and QUIT after it.
AS_IN_VALKEY = [
    b"PING\r\nping hello\nECHO \"a\\x41\\n b\"\r\n\r\n  ECHO   'it\\'s'  \r\nECHO \"\"\r\nPING a b\r\n",
    b"*0\r\n*-1\r\n*1\r\n$4\r\nPING\r\n*2\r\n$4\r\nECHO\r\n$0\r\n\r\n",
    b"PING\r\n*x\r\n",
    b"SET k v\r\n*1\r\n$-1\r\n",
    b"*1\r\n$04\r\nPING\r\n",
    b"*1\r\n+PING\r\n",
    b"*1\r\n$4\r\nPINGxx",
    b"*3000000000\r\n",
    b"*1\rx$4\r\nPING\r\n",
    b"*1\r\n$4\rxPING\r\n",
    b'ECHO """a"""\r\nECHO a"b c"d\r\n',
    b"FUNCTION FLUSH\r\nFUNCTION FLUSH async\r\nFUNCTION FLUSH x\r\n",
    b"MODULE\r\nMODULE LIST x\r\nMULTI\r\nMODULE LIST x\r\nEXEC\r\n",
    b"*1\r\n$2000000000\r\n",
    b'ECHO "open\r\n',
    b"NOSUCH a b\r\nGET\r\nSELECT 16\r\nSELECT -1\r\nSELECT x\r\nSELECT 1\r\nGET k\r\n",
    b"EXEC\r\nDISCARD\r\nUNWATCH\r\nMULTI\r\nEXEC\r\nMULTI\r\nSET d 1\r\nDISCARD\r\nGET d\r\n",
    b"MULTI\r\nSET m x\r\nINCR m\r\nPING\r\nUNWATCH\r\nSELECT 0\r\nCLIENT GETNAME\r\nGET m\r\nEXEC\r\n",
    b"MULTI\r\nSET a 1\r\nNOSUCH a\r\nEXEC\r\nMULTI\r\nGET\r\nSET a 1\r\nEXEC\r\nGET a\r\n",
    b"MULTI\r\nSET a 1\r\nEXEC now\r\nEXEC\r\nGET a\r\n",
    b"WATCH w\r\nSET w 1\r\nMULTI\r\nSET w 2\r\nEXEC\r\nWATCH w\r\nMULTI\r\nINCR w\r\nEXEC\r\n",
    b"WATCH u\r\nSET u 1\r\nUNWATCH\r\nMULTI\r\nINCR u\r\nEXEC\r\n",
    b"SELECT 2\r\nSET r 1\r\nCLIENT SETNAME x\r\nMULTI\r\nRESET\r\nEXEC\r\nGET r\r\nCLIENT GETNAME\r\n",
    b"HELLO 4\r\nHELLO x\r\nHELLO 3 NOSUCH\r\nHELLO 3 AUTH a\r\nHELLO 3 SETNAME 'a b'\r\nGET none\r\nAUTH a b c\r\n",
    b"CLIENT SETNAME 'a b'\r\nCLIENT SETNAME\r\nCLIENT SETNAME a\r\nCLIENT GETNAME\r\nCLIENT SETINFO x y\r\n",
    b"WAIT 0 0\r\nWAIT x 0\r\nWAIT 0 x\r\nWAIT 0 -1\r\nROLE\r\nREADONLY\r\nREADWRITE\r\nFLUSHALL x\r\n",
    b"WAITAOF x 0 0\r\nWAITAOF 2 0 0\r\nWAITAOF 0 x 0\r\nWAITAOF 0 -1 0\r\nWAITAOF 0 0 x\r\nWAITAOF 0 0 -1\r\nWAITAOF 0 0\r\n",
    b"COMMAND GETKEYS MSET a 1 b 2\r\nCOMMAND GETKEYS PING\r\nCOMMAND GETKEYS X\r\nCOMMAND INFO nosuch\r\n",
    b"CONFIG GET nosuch\r\nCONFIG GET DATABASE?\r\nCONFIG GET maxmemory-policy\r\nCONFIG GET\r\nINFO nosuch\r\n",
]


def info(client, *sections):
    lines = client.call("INFO", *sections).decode().splitlines()
    return dict(line.split(":", 1) for line in lines if line and not line.startswith("#"))


def clients(client, *filters):
    lines = client.call("CLIENT", "LIST", *filters).decode().splitlines()
    return [dict(field.split("=", 1) for field in line.split(" ")) for line in lines]


@test(servers=(1,))
def a_tool_that_asks_for_modules_finds_none(context):
    with context.start(conf="") as servers, servers.client(password=None) as client:
        assert client.call("MODULE", "LIST") == []
        assert client.call("MODULE", "LOAD", "x") == Error("ERR unknown subcommand 'LOAD'. Try MODULE HELP. (MODULE LOAD is not supported)")


@test(servers=(1,))
def a_refusal_begins_with_the_words_of_a_Valkey_that_lacks_the_command(context):
    """Only the name differs: Valkey is asked for one that it does not have."""
    probes = [
        (("PFadd", "k", "v"), "PFadd", "PFADD"),
        (("CLIENT", "tracking", "on"), "tracking", "CLIENT TRACKING"),
        (("SCRIPT", "kill"), "kill", "SCRIPT KILL"),
        (("COMMAND", "DOCS"), "DOCS", "COMMAND DOCS without names"),
        (("COMMAND", "LIST", "FILTERBY", "MODULE", "x"), "FILTERBY", "COMMAND LIST FILTERBY"),
        (("EVAL", "return redis.pcall(ARGV[1], 'k')", 0, "pfcount"), "pfcount", "PFCOUNT"),
    ]
    with context.start() as servers, servers.client() as client, Valkey() as valkey, valkey.resp() as genuine:
        for words, name, refused in probes:
            lacking = genuine.call(*("nosuch" if word == name else word for word in words)).text.replace("nosuch", name)
            assert client.call(*words) == Error(f"{lacking.rstrip()} ({refused} is not supported)")


@test()
def WAITAOF_counts_the_disks_that_have_the_writes(context):
    with context.start(redis="databases: [disk, memory]") as servers, servers.client() as client, servers.wire() as wire:
        memory = {"name": "KV_memory", "subjects": ["$KV.memory.>"], "max_msgs_per_subject": 1, "storage": "memory"}
        ask(wire, "STREAM.CREATE.KV_memory", memory)
        assert client.call("WAITAOF", 0, 0, 0) == [1, 0]
        client.ok("SET", "k", "v")
        until(lambda: client.call("WAITAOF", 1, 1, 0) == [1, len(servers) // 2], "the count of the disks")
        assert client.pipeline([("SELECT", 1), ("SET", "k", "v"), ("WAITAOF", 1, 0, 0)]) == ["OK", "OK", [0, 0]]


@test(servers=(1,))
def WAITAOF_counts_no_disk_with_a_sync_interval(context):
    with context.start(jetstream='sync_interval: "1m"') as servers, servers.client() as client:
        assert client.pipeline([("SET", "k", "v"), ("WAITAOF", 1, 0, 0)]) == ["OK", [0, 0]]


@test(servers=(1,))
def a_connection_replies_as_Valkey_does(context):
    with context.start(conf="") as servers, Valkey() as valkey:
        for requests in AS_IN_VALKEY:
            with valkey.resp() as theirs, servers.client(password=None) as ours:
                for client in theirs, ours:
                    client.send_bytes(requests + b"QUIT\r\n")
                got, wanted = ours.until_closed(), theirs.until_closed()
                assert got == wanted, (requests, got, wanted)


@test(servers=(1,))
def the_command_line_opens_the_port_and_HELLO_switches_the_protocol(context):
    with context.start(redis=None) as servers, servers.client() as client:
        hello = client.call("HELLO", 3, "SETNAME", "shop")
        assert hello == {b"server": b"redis", b"version": b"7.2.4", b"proto": 3, b"id": client.call("CLIENT", "ID"),
                         b"mode": b"standalone", b"role": b"master", b"modules": []}  # fmt: skip
        assert client.raw("GET", "none") == b"_\r\n"
        client.send_bytes(encode("GET", "none") + encode("HELLO", 2) + encode("GET", "none"))
        assert [client.read_raw()[:3] for _ in range(3)] == [b"_\r\n", b"*14", b"$-1"]
        assert client.call("CLIENT", "GETNAME") == b"shop"


@test()
def the_replies_of_a_mixed_pipeline_keep_their_order(context):
    commands, wanted = [], []
    for i in range(1, 601):
        commands += [("INCR", "n"), ("ECHO", i), ("MULTI",), ("INCR", "m"), ("ECHO", i), ("EXEC",), ("GET",)]
        wanted += [i, b"%d" % i, "OK", "QUEUED", "QUEUED", [i, b"%d" % i], Error("ERR wrong number of arguments for 'get' command")]
        if i % 200 == 0:
            commands += [("SELECT", 1), ("INCR", "n"), ("SELECT", 0)]
            wanted += ["OK", i // 200, "OK"]
    with context.start() as servers, servers.client(len(servers) - 1) as client:
        assert client.pipeline(commands) == wanted
        # Each round stores a key's last value once, so the MULTIs have shared rounds.
        assert servers.stream_info()["state"]["last_seq"] < 300


@test(servers=(1,))
def own_replies_keep_their_place_when_the_leader_answers_in_parts(context):
    value = b"v" * 500_000
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "k", value)
        replies = client.pipeline(command for i in range(20) for command in [("GET", "k"), ("ECHO", i)])
        assert replies == [reply for i in range(20) for reply in [value, b"%d" % i]]


@test(servers=(1,))
def a_client_that_shuts_down_its_side_gets_all_replies(context):
    value = b"v" * 900_000
    with context.start() as servers, servers.client() as client:
        client.send_bytes(encode("SET", "k", value) + encode("GET", "k") * 12 + encode("INCR", "n") + b"*2\r\n$3\r\nGET")
        client.socket.shutdown(socket.SHUT_WR)
        assert client.until_closed() == b"+OK\r\n" + b"$900000\r\n%b\r\n" % value * 12 + b":1\r\n"


@test(servers=(1,))
def a_request_of_a_browser_runs_no_command(context):
    with context.start(conf="") as servers:
        for head in b"POST / HTTP/1.1\r\n", b"PUT / HTTP/1.1\r\nhost: localhost\r\n":
            with servers.client(password=None) as client:
                client.send_bytes(head + b"\r\nSET k v\r\n")
                assert b"+OK" not in client.until_closed()
        with servers.client(password=None) as client:
            assert client.call("GET", "k") is None


@test()
def EXEC_notices_the_write_of_another_connection(context):
    with context.start() as servers, servers.client() as client, servers.client(len(servers) - 1) as other:
        client.ok("WATCH", "a")
        client.ok("WATCH", "b")
        other.ok("SET", "a", 1)
        assert client.pipeline([("MULTI",), ("SET", "b", 1), ("EXEC",), ("GET", "b")]) == ["OK", "QUEUED", None, None]
        assert client.pipeline([("MULTI",), ("SET", "b", 1), ("EXEC",)])[-1] == ["OK"]


@test(servers=(1,))
def a_transaction_stays_within_one_database(context):
    with context.start() as servers, servers.client() as client:
        for leaving in ("SELECT", 1), ("FLUSHALL",):
            _, _, error, result = client.pipeline([("MULTI",), ("SET", "k", 1), leaving, ("EXEC",)])
            assert "within one database" in error.text and result == EXECABORT
        replies = client.pipeline([("WATCH", "k"), ("SELECT", 1), ("MULTI",), ("SET", "k", 1), ("EXEC",)])
        assert "within one database" in replies[3].text and replies[4] == EXECABORT
        replies = client.pipeline([("WATCH", "k"), ("SELECT", 0), ("WATCH", "k"), ("SELECT", 1), ("MULTI",), ("EXEC",)])
        assert "within one database" in replies[2].text and replies[5] == EXECABORT
        assert client.pipeline([("GET", "k"), ("SELECT", 0), ("GET", "k")]) == [None, "OK", None]


@test(servers=(1,))
def MULTI_and_WATCH_inside_a_transaction_do_not_fail_it(context):
    with context.start() as servers, servers.client() as client:
        replies = client.pipeline([("MULTI",), ("MULTI",), ("WATCH", "k"), ("INCR", "k"), ("CLIENT", "LIST"), ("EXEC",)])
        assert replies[1:3] == [Error("ERR MULTI calls can not be nested"), Error("ERR WATCH inside MULTI is not allowed")]
        assert replies[3:5] == ["QUEUED"] * 2 and replies[5][0] == 1 and replies[5][1].startswith(b"id=")


@test(servers=(1,))
def FLUSHALL_empties_each_database_and_creates_none(context):
    with context.start(redis="databases: [a, b, c]") as servers, servers.client() as client:
        replies = client.pipeline([("SET", "k", 1), ("SELECT", 2), ("SET", "k", 1), ("FLUSHALL",), ("GET", "k"), ("SET", "x", 1)])
        assert replies == ["OK"] * 4 + [None, "OK"]
        assert client.pipeline([("SELECT", 0), ("DBSIZE",), ("SELECT", 3)]) == ["OK", 0, Error("ERR DB index is out of range")]
        assert servers.stream_info("c")["state"]["messages"] == 1
        with servers.wire() as wire:
            assert wire.api("STREAM.NAMES")["streams"] == ["KV_a", "KV_c"]


@test()
def INFO_and_CONFIG_tell_of_the_selected_database(context):
    declared = "buckets: [{ name: cache, kind: kv, max_bytes: 1MB, evict: true }]"
    with context.start(conf=declared, redis="databases: [jobs, cache]") as servers, servers.client(password=None) as client:
        assert client.pipeline([("MSET", "a", 1, "b", 2), ("SELECT", 1), ("SET", "a", 1)]) == ["OK"] * 3
        until(lambda: {"db0", "db1", "maxmemory"} <= info(client).keys(), "the leaders' answers")
        wanted = {"redis_version": "7.2.4", "redis_mode": "standalone", "role": "master", "loading": "0", "cluster_enabled": "0",
                  "maxmemory_policy": "allkeys-lru", "maxmemory": "1048576", "db0": "keys=2,expires=0,avg_ttl=0"}  # fmt: skip
        until(lambda: wanted.items() <= info(client).items(), "all fields")
        assert info(client, "CLUSTER") == {"cluster_enabled": "0"}
        client.ok("SELECT", 0)
        config = [b"databases", b"2", b"maxmemory", b"0", b"maxmemory-policy", b"noeviction"]
        until(lambda: client.call("CONFIG", "GET", "maxmemory*", "databases") == config, "the settings")


@test(servers=(1,))
def COMMAND_describes_the_commands_that_are_served(context):
    with context.start() as servers, servers.client() as client, Valkey() as valkey, valkey.resp() as theirs:
        commands = client.call("COMMAND")
        names = [command[0] for command in commands]
        assert names == client.call("COMMAND", "LIST") and len(names) == client.call("COMMAND", "COUNT")
        assert b"get" in names and b"monitor" not in names
        for ours, wanted in zip(*(each.call("COMMAND", "INFO", "get", "mset", "ping") for each in (client, theirs)), strict=True):
            assert ours[:2] + ours[3:6] == wanted[:2] + wanted[3:6] and len(ours) == len(wanted) and set(ours[2]) <= set(wanted[2])
        assert client.call("COMMAND", "DOCS", "get", "monitor") == [b"get", []]


@test(servers=(1,))
def monitoring_lists_a_connection_and_counts_refusals(context):
    with context.start() as servers, servers.client() as client:
        setup = [("CLIENT", "SETNAME", "shop"), ("CLIENT", "SETINFO", "LIB-NAME", "lib"), ("CLIENT", "SETINFO", "LIB-VER", "1.2")]
        assert client.pipeline(setup) == ["OK"] * 3
        (row,) = [row for row in servers[0].get("/connz")["connections"] if row["type"] == "redis"]
        assert (row["cid"], row["name"], row["lang"], row["version"]) == (client.call("CLIENT", "ID"), "shop", "lib", "1.2")
        (line,) = clients(client, "ID", row["cid"])
        assert (line["name"], line["db"], line["lib-name"], line["addr"]) == ("shop", "0", "lib", f"127.0.0.1:{row['port']}")

        replies = client.pipeline([("MONITOR",), ("monitor",), ("CONFIG", "set", "a", "b"), ("NOSUCH",)])
        assert replies[1:3] == [
            Error("ERR unknown command 'monitor', with args beginning with: (MONITOR is not supported)"),
            Error("ERR unknown subcommand 'set'. Try CONFIG HELP. (CONFIG SET is not supported)"),
        ]
        with urllib.request.urlopen(servers[0].monitor + "/metrics", timeout=HANG_S) as page:
            lines = [line for line in page.read().decode().splitlines() if line.startswith("holdwater_redis_refused")]
        counts = {line.split('command="')[1].split('"')[0]: int(line.split()[-1]) for line in lines}
        assert counts == {"monitor": 2, "config": 1, "unknown": 1}


@test(servers=(3,))
def without_a_leader_a_connection_closes_after_its_earlier_replies(context):
    with context.start() as servers, servers.client() as client:
        client.ok("SET", "k", 1)
        servers[1].kill()
        servers[2].kill()
        client.send_bytes(encode("PING") + encode("INCR", "k") + encode("PING"))
        assert client.until_closed() == b"+PONG\r\n"


# Another program has port 6379. The last port that is printed is asked, and then the printed commands run. They are
# repeated if they fail, because an election can take long on a busy machine.
TRY_RUN = r"""
ip link set lo up
python -c 'import signal, socket; s = socket.create_server(("127.0.0.1", 6379)); open("taken", "w"); signal.pause()' &
until [ -e taken ]; do sleep 0.05; done
./run $1 -sd "$PWD/data" 2>run.log &
until grep -qE 'Ctrl-C stops|Server is ready' run.log; do kill -0 $!; sleep 0.05; done
grep '^Redis:' run.log
exec 3<>"/dev/tcp/127.0.0.1/$(sed -n 's/^Redis:.*://p' run.log)"
printf 'INCR n\r\nQUIT\r\n' >&3
cat <&3
real_redis_cli=$2
redis-cli() {
    for _ in {1..20}; do "$real_redis_cli" -e "$@" >reply && cat reply && return; sleep 0.5; done
    return 1
}
grep '^    redis-cli' run.log >printed
. ./printed
"""


@test()
def run_opens_and_prints_the_first_free_Redis_ports(context):
    mode = "" if context.servers == 1 else "--cluster"
    printed, told = try_run(context, TRY_RUN, mode, valkey_program("redis-cli"))
    urls = [f"redis://127.0.0.1:{port}" for port in range(6380, 6380 + context.servers)]
    assert printed.split() == ["Redis:", *urls, ":1", "+OK", "OK", "hello"], told


@test()
def WATCH_sees_a_key_that_was_created_and_flushed(context):
    cases = [
        [("SET", "k", 1), ("FLUSHDB",)],  # The bucket is missing at the first WATCH.
        [("SET", "k", 1), ("FLUSHDB",), ("SET", "other", 1)],
        [("FLUSHDB",)],
        [("SET", "k", 1), ("DEL", "k"), ("FLUSHALL",)],
        [("INCR", "other"), ("INCR", "other")],
    ]

    def outcomes(watcher, other):
        for commands in cases:
            watcher.ok("WATCH", "k")
            for command in commands:
                other.call(*command)
            yield watcher.pipeline([("MULTI",), ("GET", "k"), ("EXEC",)])[-1]

    with Valkey() as valkey, valkey.resp() as watcher, valkey.resp() as other:
        wanted = list(outcomes(watcher, other))
    assert wanted == [None, None, [None], None, [None]]
    with context.start() as servers, servers.client() as watcher, servers.client(-1) as other:
        assert list(outcomes(watcher, other)) == wanted
