"""Jobs of a single server that may run only once."""

from lib.server import HANG_S, Server
from lib.wire import Msg, Wire
from run import test

JOBS = 20_000  # Many times what may wait for one commit.


def jobs_among(ops):
    return [int(op.data) for op in ops if isinstance(op, Msg) and op.data]


@test()
def a_shutdown_loses_no_job_that_runs_once(context):
    with Server(context.binary) as server:
        with Wire(server.port) as wire:
            assert "error" not in wire.api("STREAM.CREATE.Q", {"name": "Q", "retention": "workqueue"})
            config = {"durable_name": "C", "ack_policy": "explicit", "max_deliver": 1, "max_ack_pending": -1}
            assert "error" not in wire.api("CONSUMER.CREATE.Q.C", {"stream_name": "Q", "config": config})
            for job in range(JOBS - 1):
                wire.pub("Q", str(job))
            assert b"error" not in wire.request("Q", str(JOBS - 1)).data
        with Wire(server.port) as wire:
            wire.pub("$JS.API.CONSUMER.MSG.NEXT.Q.C", str(JOBS), wire.new_inbox())
            jobs = jobs_among([wire.take(lambda op: isinstance(op, Msg))])
            wire.send = lambda _: None  # a late PONG would reset the closed socket, with the jobs in it
            server.process.terminate()
            jobs += jobs_among(wire.until_closed())
        assert server.process.wait(HANG_S) == 0
        server.start()
        with Wire(server.port) as wire:
            assert jobs == list(range(len(jobs)))
            assert wire.api("CONSUMER.INFO.Q.C")["num_pending"] == JOBS - len(jobs)
