"""The processes that a test depends on. One that ends without being asked to, or whose output has a
sanitizer's report, is a fault: it ends the test's waits, and fails the test even if that catches the error."""

import collections
import os
import re
import signal
import subprocess
import threading

SANITIZER_REPORT = re.compile(r"(ERROR|WARNING): \w+Sanitizer|:\d+: runtime error: ")
CODE_AFTER = {signal.SIGKILL: -signal.SIGKILL, signal.SIGTERM: 0, signal.SIGINT: 0, signal.SIGUSR2: 0}
SHOWN_CHARS = 6000
LOGS_MAX, LOG_CHARS_MAX = 30, 100_000

_running, _faulty, _displaced = [], [], []
_logs = collections.deque(maxlen=LOGS_MAX)
_lock = threading.RLock()


class ProcessFault(Exception):
    pass


class Process(subprocess.Popen):
    """Its output is appended to the file `log`. `expected` are the exit codes that are no fault; a signal
    that asks it to end adds one. is_first_start: of a server, whose ports another program may have taken."""

    def __init__(self, words, log, expected=(), is_first_start=False, **options):
        self.expected, self.fault, self.is_first_start = set(expected), None, is_first_start
        with open(log, "ab") as output:
            self.output = open(log, "rb")  # stays readable when the test removes the folder
            self.output.seek(0, os.SEEK_END)
            super().__init__(words, **{"stdout": output, "stderr": output, **options})
        with _lock:
            _running.append(self)

    def send_signal(self, number):
        if number in CODE_AFTER and self.poll() is None:
            self.expected.add(CODE_AFTER[number])
        super().send_signal(number)

    def _judge(self):
        with self.output:
            text = self.output.read().decode(errors="replace")
        command = " ".join(map(str, self.args))
        _logs.append(f"---- {command} (pid {self.pid}, exit code {self.returncode})\n{text[-LOG_CHARS_MAX:]}\n")
        if self.is_first_start and re.search(r"\[FTL\].*address already in use", text):
            _displaced.append(self)
        if report := SANITIZER_REPORT.search(text):
            self.fault = f"{command} has a sanitizer report:\n{text[max(0, report.start() - 200):][:SHOWN_CHARS]}"
        elif self.returncode not in self.expected:
            self.fault = f"{command} ended with {self.returncode}, which the test did not ask for (see expect_exit):\n{text[-SHOWN_CHARS:]}"


def faulty():
    with _lock:
        for process in [process for process in _running if process.poll() is not None]:
            _running.remove(process)
            process._judge()
            if process.fault:
                _faulty.append(process)
        return list(_faulty)


def logs():
    """The ends of the logs of the last processes that have ended."""
    with _lock:
        faulty()
        return "".join(_logs)


def was_port_taken():
    """A server has found a port in use at its first start, and nothing else has ended unasked."""
    with _lock:
        return all(process in _displaced for process in faulty()) and bool(_displaced)


def take_faulty():
    """For a runner that goes on with other tests in the same process."""
    with _lock:
        taken = faulty()
        _faulty.clear()
        return taken


def check(among=None):
    if faults := [process.fault for process in faulty() if among is None or process in among]:
        raise ProcessFault("\n".join(faults))


def kill_all():
    with _lock:
        for process in _running:
            process.kill()
            process.wait()


def _forget():
    """They are the parent's."""
    global _running, _faulty, _lock
    _running, _faulty, _lock = [], [], threading.RLock()
    _logs.clear()
    _displaced.clear()


os.register_at_fork(after_in_child=_forget)
