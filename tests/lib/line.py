"""A network between two places that is not loopback: it has a rate and a delay."""

import _thread
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable

PIECE_BYTES = 16 * 1024
PIECES_MAX = 256  # on their way in one direction of a connection
LATE_S = 0.005  # a thread that wakes so much too late costs the line none of its rate


class Direction:
    """What all connections of a line share in one direction."""

    def __init__(self) -> None:
        self.carried, self.free_at, self.lock = 0, 0.0, threading.Lock()

    def take_turn(self, size: int, bytes_per_s: int) -> None:
        with self.lock:
            self.carried += size
            if not bytes_per_s:
                return
            self.free_at = due = max(self.free_at, time.monotonic() - LATE_S) + size / bytes_per_s
        sleep_until(due)


class Line:
    """Carries connections to ports. What comes back from them shares `bytes_per_s`, what goes to
    them `out_bytes_per_s`; 0 is no limit. Both directions take `delay_s`. While `lanes_flow` is
    clear, only the control links of a cluster bring anything back; while `flows_back` is clear, nothing does.

    With `is_proxy` it plays an HTTP proxy, and keeps the heads of the CONNECT requests in `requests`."""

    def __init__(self, delay_s: float = 0, is_proxy: bool = False) -> None:
        self.delay_s, self.bytes_per_s, self.out_bytes_per_s = delay_s, 0, 0
        self.lanes_flow, self.flows_back = threading.Event(), threading.Event()
        self.lanes_flow.set()
        self.flows_back.set()
        self.is_proxy = is_proxy
        self.requests: list[bytes] = []
        self.out, self.back = Direction(), Direction()
        self.listeners: list[socket.socket] = []

    @property
    def carried(self) -> int:
        """Bytes so far, in both directions."""
        return self.out.carried + self.back.carried

    def __enter__(self) -> "Line":
        return self

    def __exit__(self, *_: object) -> None:
        self.lanes_flow.set()
        self.flows_back.set()
        for listener in self.listeners:
            listener.shutdown(socket.SHUT_RDWR)

    def to(self, port: int) -> int:
        """The port at the near end that leads there."""
        return self.to_any(lambda: port)

    def to_any(self, choose: Callable[[], int]) -> int:
        """The same for a load balancer, which chooses a port for each connection."""
        listener = socket.create_server(("127.0.0.1", 0))
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 * PIECE_BYTES)
        self.listeners.append(listener)
        spawn(lambda: self.serve(listener, choose))
        return int(listener.getsockname()[1])

    def serve(self, listener: socket.socket, choose: Callable[[], int]) -> None:
        with contextlib.suppress(OSError), listener:
            while True:
                self.join(listener.accept()[0], choose())

    def answer_as_proxy(self, near: socket.socket) -> None:
        head = b""
        with contextlib.suppress(OSError):
            while not head.endswith(b"\r\n\r\n") and (byte := near.recv(1)):
                head += byte
            self.requests.append(head)
            near.sendall(b"HTTP/1.1 200 Connection established\r\n\r\n")

    def join(self, near: socket.socket, port: int) -> None:
        if self.is_proxy:
            self.answer_as_proxy(near)
        far, is_lane = socket.socket(), threading.Event()
        far.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4 * PIECE_BYTES)
        if far.connect_ex(("127.0.0.1", port)):
            near.close()
            far.close()
            return

        def go_out(data: bytes) -> None:
            if data.startswith(b"CONNECT ") and b'"is_lane":true' in data:
                is_lane.set()
            self.out.take_turn(len(data), self.out_bytes_per_s)

        def come_back(data: bytes) -> None:
            if is_lane.is_set():
                self.lanes_flow.wait()
            self.flows_back.wait()
            self.back.take_turn(len(data), self.bytes_per_s)

        self.carry(near, far, go_out)
        self.carry(far, near, come_back)

    def carry(self, source: socket.socket, sink: socket.socket, admit: Callable[[bytes], None]) -> None:
        pieces: queue.Queue[tuple[float, bytes]] = queue.Queue(PIECES_MAX)
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

        def read() -> None:
            with contextlib.suppress(OSError):
                while data := source.recv(PIECE_BYTES):
                    admit(data)
                    pieces.put((time.monotonic() + self.delay_s, data))
            admit(b"")
            pieces.put((time.monotonic() + self.delay_s, b""))

        def write() -> None:
            while True:
                due, data = pieces.get()
                sleep_until(due)
                with contextlib.suppress(OSError):
                    sink.sendall(data) if data else sink.shutdown(socket.SHUT_WR)
                if not data:
                    return

        spawn(read)
        spawn(write)


def spawn(work: Callable[[], None]) -> None:
    """Thread.start() waits until the thread runs. On a busy machine, that outlasts a server's handshake."""
    _thread.start_new_thread(work, ())


def sleep_until(moment: float) -> None:
    time.sleep(max(0, moment - time.monotonic()))
