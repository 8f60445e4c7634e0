"""The tests' own client, on which the comparisons with Valkey rest."""

from lib.resp.valkey import Valkey
from lib.resp.wire import Error, Push
from run import test


@test(servers=(1,))
def the_tests_client_reads_the_replies_of_Valkey(_context):
    with Valkey(password="secret") as valkey, valkey.resp() as two, valkey.resp(protocol=3) as three:
        value = b"a\r\n\xff" * 100_000
        assert two.pipeline([("SET", "k", value), ("MGET", "k", "none"), ("INCR", "n")]) == ["OK", [value, None], 1]
        assert (two.raw("GET", "none"), three.raw("GET", "none")) == (b"$-1\r\n", b"_\r\n")
        assert three.call("INCR", "k") == Error("ERR value is not an integer or out of range")
        assert three.call("EVAL", "redis.setresp(3) return {{double=1.5}, true, {set={a=1}}}", 0) == [1.5, True, {b"a"}]
        assert three.call("SUBSCRIBE", "news") == [b"subscribe", b"news", 1]
        assert two.call("PUBLISH", "news", "") == 1
        message, data = three.read_both()
        assert isinstance(message, Push) and data == b">3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$0\r\n\r\n"
        two.send("QUIT")
        assert two.until_closed() == b"+OK\r\n"
