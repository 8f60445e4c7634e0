"""Starts a server binary for a test: own directory, any free port, ended by its pid."""
import collections, contextlib, glob, json, os, random, shutil, signal, socket, subprocess, tempfile, time, urllib.request

from lib import processes

HANG_S = float(os.environ.get("HANG_S", 240))  # what takes longer never comes: no slow machine reaches it
REFUSED = 1  # the exit code of a server that does not start
GO_PANIC = 2
_claims = collections.deque(maxlen=64)


def free_port():
    """Below those that the system gives to others' connections, which could take it before the server does.
    An abstract socket of its name keeps other tests from choosing it too."""
    while True:
        port = random.SystemRandom().randrange(10_000, 30_000)
        claim = socket.socket(socket.AF_UNIX)
        with socket.socket() as probe:
            try:
                claim.bind(f"\0holdwater-test-port-{port}")
                probe.bind(("127.0.0.1", port))
                _claims.append(claim)
                return port
            except OSError:
                claim.close()


def until(condition, what="", seconds=HANG_S):
    """Waits for what nobody announces, and returns it."""
    began = time.monotonic()
    while not (result := condition()):
        processes.check()
        waited = time.monotonic() - began
        assert waited < seconds, f"waited in vain: {what() if callable(what) else what}"
        time.sleep(0.02 if waited < 0.5 else 0.05)
    return result


def has_stopped(pid):
    for path in glob.glob(f"/proc/{pid}/task/*/stat"):
        with contextlib.suppress(OSError), open(path) as file:  # a thread may end meanwhile
            if file.read().rpartition(") ")[2][:1] in ("T", "t"):
                return True
    return False


class Server:
    """with Server(binary, conf='jetstream {...}') as server: server.port, server.monitor, server.dir"""

    def __init__(self, binary, conf="", args=(), directory=None, jetstream=True, monitor=False, env=None, wait=HANG_S):
        self.binary, self.conf, self.args, self.wait = str(binary), conf, list(args), wait
        self.dir = directory or tempfile.mkdtemp(prefix="hw-test-")
        self.owns_dir = directory is None
        self.jetstream, self.monitor_wanted = jetstream, monitor
        self.env = dict(os.environ, **(env or {}))
        self.process = self.port = self.monitor = None
        self.launched = []

    def launch(self, words, expected=(), env=None):
        if "FAULTS_CONTROL" in self.env:  # tests/faults/shim.c ends it at a power cut
            expected = (*expected, -signal.SIGKILL)
        self.process = processes.Process(words, f"{self.dir}/log", expected, is_first_start=not self.launched, env=env or self.env)
        self.launched.append(self.process)

    def expect_exit(self, code):
        """Call it before whatever makes the running server end by itself."""
        self.process.expected.add(code)

    def start(self):
        conf = f'{self.dir}/server.conf'
        text = 'listen: "127.0.0.1:-1"\n'
        if self.monitor_wanted:
            text += 'http: "127.0.0.1:-1"\n'
        if self.jetstream:
            more = self.jetstream if isinstance(self.jetstream, str) else ""
            text += 'jetstream {\n store_dir: "%s/store"\n%s}\n' % (self.dir, more)
        with open(conf, "w") as file:
            file.write(text + self.conf)
        for name in os.listdir(self.dir):
            if name.endswith(".ports"):
                os.remove(f"{self.dir}/{name}")
        self.launch([self.binary, "-c", conf, "--ports_file_dir", self.dir, *self.args], [REFUSED])
        end = time.monotonic() + self.wait
        while True:
            ports = [n for n in os.listdir(self.dir) if n.endswith(f"_{self.process.pid}.ports")]
            if ports:
                try:
                    with open(f"{self.dir}/{ports[0]}") as file:
                        self.ports = json.load(file)
                    break
                except ValueError:
                    pass
            if self.process.poll() is not None or time.monotonic() > end:
                raise RuntimeError(f"{self.binary} did not start:\n{self.log_text()[-2000:]}\n{self.stacks()}")
            time.sleep(0.005)
        self.process.expected.remove(REFUSED)
        self.port = int(self.ports["nats"][0].rsplit(":", 1)[1])
        if self.monitor_wanted:
            self.monitor = self.ports["monitoring"][0]
        return self

    @property
    def url(self):
        return f"nats://127.0.0.1:{self.port}"

    def log_text(self):
        with open(f"{self.dir}/log", errors="replace") as file:
            return file.read()

    def damage_lines(self):
        """Of its log. The scrubber and the cleaner use the word also when nothing is damaged."""
        harmless = ("damages=0 damaged_bytes=0", "log segment stays for now")
        return [line for line in self.log_text().splitlines() if "damaged" in line and not any(text in line for text in harmless)]

    def stacks(self):
        """Where the threads of a server stand that does not answer."""
        if self.process.poll() is not None or not shutil.which("gdb"):
            return ""
        return subprocess.run(["gdb", "-p", str(self.process.pid), "-batch", "-ex", "thread apply all bt 25"], capture_output=True, text=True).stdout[-6000:]

    def get(self, path):
        with urllib.request.urlopen(self.monitor + path, timeout=HANG_S) as response:
            return json.loads(response.read())

    def metric(self, name):
        with urllib.request.urlopen(self.monitor + "/metrics", timeout=HANG_S) as response:
            return next(float(line.split()[-1]) for line in response if line.startswith(f"{name}{{".encode()))

    def until_at_rest(self):
        """No checkpoint is due and cleaning has nothing to move: what the store takes of the disk."""
        return until(lambda: (page := self.get("/jsz"))["hw_at_rest"] and page, lambda: self.get("/jsz")["hw_store"])["hw_store"]

    def signal(self, number):
        self.process.send_signal(number)
        if number == signal.SIGSTOP:  # its threads work on until one of them has taken the signal
            until(lambda: self.process.poll() is not None or has_stopped(self.process.pid), "the stop")

    def kill(self):
        if self.process and self.process.poll() is None:
            self.process.kill()
        if self.process:
            self.process.wait()

    def stop(self, timeout=HANG_S):
        if self.process is None:
            return None
        if self.process.poll() is None:
            if os.path.basename(os.path.realpath(self.binary)) == "nats-server":
                self.expect_exit(GO_PANIC)  # how the genuine server shuts down is not under test
            self.process.send_signal(signal.SIGTERM)
        try:
            code = self.process.wait(timeout)
        except subprocess.TimeoutExpired:
            print(f"{self.binary} does not stop:\n{self.stacks()}", flush=True)
            self.process.expected.discard(-signal.SIGKILL)
            os.kill(self.process.pid, signal.SIGKILL)
            code = self.process.wait()
        return code

    def close(self):
        self.stop()
        if self.owns_dir:
            shutil.rmtree(self.dir, ignore_errors=True)
        processes.check(self.launched)

    def __enter__(self):
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(self, *_):
        self.close()
