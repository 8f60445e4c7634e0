"""Three servers whose links can stall."""

import contextlib
import itertools
import threading

from lib.cluster.rig import hold_port
from lib.line import Line
from lib.s3.deployments import running

ABSENT = {"If-None-Match": "*"}


class StallingLine(Line):
    """Calls wait(is_lane) of a direction before it carries bytes."""

    def __init__(self, wait_out, wait_back):
        super().__init__()
        self.waits, self.lanes = itertools.cycle((wait_out, wait_back)), set()

    def carry(self, source, sink, admit):
        wait = next(self.waits)

        def hold(data):
            if b'"is_lane":true' in data:
                self.lanes |= {source, sink}
            if data:
                wait(source in self.lanes)

        super().carry(source, sink, hold)


@contextlib.contextmanager
def with_stalls(context, **options):
    """The servers, and stalled(pairs): meanwhile the first of each pair gets no byte to the second.
    With resets="at once" a connection closes when it has bytes to hold, and with "at the end" it loses them then."""
    servers, held, change = context.prepare(**options), set(), threading.Condition()
    stall = {"resets": None}

    def gate(sender, receiver):
        def wait(is_lane):
            with change:
                resets = stall["resets"] if (sender, receiver, is_lane) in held else None
                change.wait_for(lambda: resets == "at once" or (sender, receiver, is_lane) not in held)
            if resets:
                raise ConnectionResetError

        return wait

    @contextlib.contextmanager
    def stalled(pairs, only_lanes=False, resets=None):
        stall["resets"] = resets
        held.update((servers[a], servers[b], is_lane) for a, b in pairs for is_lane in (True, only_lanes))
        try:
            yield
        finally:
            with change:
                held.clear()
                change.notify_all()

    with contextlib.ExitStack() as stack:
        for member in servers:
            member.block += f'advertise: "127.0.0.1:{stack.enter_context(hold_port()).getsockname()[1]}"'
            member.routes = []
        for a, b in itertools.permutations(servers, 2):
            line = stack.enter_context(StallingLine(gate(a, b), gate(b, a)))
            a.routes.append(f"nats://127.0.0.1:{line.to(b.cluster_port)}")
        with running(servers):
            yield servers, stalled


def succeed(servers, *request, **options):
    response = servers.patient_request(*request, **options)
    assert response.status in (200, 204) and not response.code, (request[:2], response)
    return response
