"""The memory for open requests to another account has a limit that can be raised."""

from lib.blackbox.accounts import accounts, message, service
from lib.blackbox.reloads import login, reload
from lib.server import Server, until
from run import test


@test()
def dropped_responses_are_logged_and_counted(context):
    def answered_of(count):
        b.send("PUB help inbox 0\r\n\r\n" * count)
        replies = [message(a).reply for _ in range(count)]
        for reply in replies:
            a.pub(reply, "last" if reply == replies[-1] else "x")
        return 1 + len(list(iter(lambda: message(b).data, b"last")))

    conf = accounts(service("help")) + "# changes\nmax_pending_responses: 64KB\n"
    with Server(context.binary, conf, monitor=True) as server:
        a, b = login(server, "a"), login(server, "b")
        a.sub("help"), a.flush(), b.sub("inbox")
        dropped = 1000 - answered_of(1000)
        assert 0 < dropped == server.get("/varz")["hw_dropped_responses"]
        until(lambda: "account=B exporter=A service=help limit=65536" in server.log_text())
        reload(server, "max_pending_responses: 1MB")
        assert answered_of(1000) == 1000 and server.get("/varz")["hw_dropped_responses"] == dropped
