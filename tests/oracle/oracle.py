#!/usr/bin/env python3
"""Runs each scenario against the genuine nats-server 2.15.1 and against ours, and compares what came back, ids and times masked.

  oracle.py --ours BINARY [--genuine BINARY] [--jobs N] [WORD ...]     only scenarios whose name contains a word
  oracle.py --show WORD                                     prints what the genuine server answers

A scenario is a function with @scenario(...) in tests/oracle/*_scenarios.py; it is given a Trial and does things to it."""
import argparse, difflib, functools, glob, importlib.util, json, multiprocessing, os, queue, re, sys, time
from collections import Counter

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), ".."))
from lib.results import Results, add_options, is_chosen  # noqa: E402
from lib.server import Server  # noqa: E402
from lib.wire import Closed, Msg, Wire  # noqa: E402
import errors  # noqa: E402
from lib import processes  # noqa: E402

Wire.take_s = 10
SCENARIOS = []

AGAIN = 4  # the genuine server answers some races either way: what ours says once, it must say in one of so many more runs
ENDED = "ended by"


def scenario(name=None, conf="", fresh=False, jetstream=True, monitor=False, timed=False):
    """conf: a text, or a function that makes it (keys are made when it runs; it must say the same each time).
    fresh: wants a server of its own (it changes limits, restarts ...); others share one per binary and configuration.
    timed: what it sees depends on its own times, which are longer when Wire.patience is more than 1."""
    def add(function):
        SCENARIOS.append(dict(name=name or function.__name__.replace("_", " "), run=function, conf=conf, fresh=fresh,
                              jetstream=jetstream, monitor=monitor, timed=timed, file=function.__module__))
        return function
    return add


def table(prefix, rows, run, **options):
    """One scenario per row: run(trial, *row)."""
    for row in rows:
        one = functools.partial(lambda row, trial: run(trial, *row), row)
        one.__module__ = run.__module__
        scenario(f"{prefix}: {row[0]}", **options)(one)


MASKS = [
    (r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", "<time>"),
    (r"N[A-Z2-7]{55}", "<server>"), (r"X[A-Z2-7]{55}", "<xkey>"),
    (r"_INBOX\.T[0-9a-f]+", "_INBOX"),
    (r'"id": ?"[0-9A-Za-z]{22}"', '"id":"<nuid>"'),
    (r"\$JS\.ACK\.([^. ]+)\.[0-9A-Za-z]{8}\.", r"$JS.ACK.\1.<name>."),
    (r"(\$JS\.ACK\.[^ ]*?\.\d+\.\d+\.\d+)\.\d{16,20}\.", r"\1.<ns>."),
    (r"(\$JS\.FC\.[^. ]+\.[^. ]+)\.[0-9A-Za-z]{4,8}\b", r"\1.<token>"),
    (r"Nats-Pin-Id: [0-9A-Za-z]{22}", "Nats-Pin-Id: <pin>"),
    (r'"pinned_client_id": ?"[0-9A-Za-z]{22}"', '"pinned_client_id":"<pin>"'),
    (r'"(ack_time|pause_remaining|active|rtt|cid|client_id|port|leader_since)": ?\d+', r'"\1":<n>'),
    (r"127\.0\.0\.1:\d+", "127.0.0.1:<port>"), (r"identity does not match: [0-9A-Za-z]{8}", "identity does not match: <name>"),
]


def mask(text):
    for pattern, instead in MASKS:
        text = re.sub(pattern, instead, text)
    return text


class Trial:
    """What a scenario acts on. Everything noted is compared."""

    def __init__(self, server, tag):
        self.server, self.tag, self.notes, self.wires, self.names = server, tag, [], [], {}

    def note(self, *what):
        self.notes.append(mask(" ".join(self.show(w) for w in what)))

    def show(self, what):
        if isinstance(what, Msg):
            headers = "" if what.headers is None else " " + what.headers.replace("\r\n", "|")
            return f"MSG {what.subject} reply={what.reply}{headers} {what.data.decode('utf-8', 'replace')}"
        if isinstance(what, str) and what.startswith("INFO {"):
            return "INFO " + " ".join(sorted(k for k in json.loads(what[5:]) if k not in ("git_commit", "go", "xkey")))
        if isinstance(what, (dict, list)):
            return json.dumps(what)
        return str(what)

    def wire(self, connect={}):
        wire = Wire(self.server.port, connect)
        self.wires.append(wire)
        return wire

    @property
    def main(self):
        if "main" not in self.names:
            self.names["main"] = self.wire()
            self.names["main"].flush()
            self.names["main"].take(lambda op: str(op).startswith("INFO"))  # it follows the first PONG; not compared
        return self.names["main"]

    def api(self, subject, body=None, wire=None, quiet=False, keep=None):
        """Calls the JetStream API and notes the reply (only the keys in keep, when given)."""
        reply = (wire or self.main).api(subject, body)
        if not quiet:
            shown = reply
            if isinstance(reply, dict):
                shown = {k: v for k, v in reply.items() if k != "ts" and (keep is None or k in keep or k == "error")}
                shown = clean(shown)
            self.note("api", subject, "->", shown)
        return reply

    def request(self, subject, data=b"", headers=None, timeout=None):
        reply = self.main.request(subject, data, headers, timeout)
        self.note("request", subject, headers or "", "->", reply)
        return reply

    def stream(self, name="S", **config):
        """Creates a stream quietly; a wrong answer fails the scenario."""
        config = {"name": name, "subjects": [f"{name.lower()}.>"], **config}
        reply = self.main.api(f"STREAM.CREATE.{name}", config)
        if "error" in reply:
            self.note("stream", name, reply["error"])
        return reply

    def consumer(self, stream="S", name="C", **config):
        config = {"durable_name": name, "ack_policy": "explicit", **config}
        reply = self.main.api(f"CONSUMER.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})
        if "error" in reply:
            self.note("consumer", name, reply["error"])
        return reply

    def publish(self, subject, *payloads, headers=None):
        for payload in payloads:
            self.main.request(subject, payload, headers)

    def state(self, name="S", *keys):
        info = self.main.api(f"STREAM.INFO.{name}")
        state = info.get("state", info)
        self.note("state", {k: v for k, v in state.items() if not keys or k in keys})

    def info(self, stream="S", name="C", *keys):
        info = self.main.api(f"CONSUMER.INFO.{stream}.{name}")
        keys = keys or ("delivered", "ack_floor", "num_ack_pending", "num_redelivered", "num_waiting", "num_pending", "error")
        self.note("consumer", clean({k: v for k, v in info.items() if k in keys}))

    def expect(self, wire=None, count=1, timeout=5):
        for _ in range(count):
            self.note("got", (wire or self.main).take(timeout=timeout))

    def quiet(self, wire=None):
        """Notes what has come until now, after a round trip."""
        wire = wire or self.main
        for op in list(wire.pending) + wire.flush():
            self.note("got", op)
        wire.pending.clear()

    def closed(self, wire):
        for op in wire.until_closed():
            self.note("got", op)
        self.note("closed")

    def until(self, what, timeout=10):
        """Waits for a condition, an event that the protocol does not announce."""
        end = time.monotonic() + timeout * Wire.patience
        while not what():
            if time.monotonic() > end:
                self.note("never came about")
                return
            time.sleep(0.01)

    def cleanup(self):
        try:
            names = self.main.api("STREAM.NAMES").get("streams") or []
            for name in names:
                self.main.api(f"STREAM.DELETE.{name}")
        except (OSError, Closed, AttributeError, TimeoutError):
            pass
        for wire in self.wires:
            wire.close()


def clean(value):
    if isinstance(value, dict):
        return {k: clean(v) for k, v in value.items() if k not in ("created", "last_active")}
    return [clean(v) for v in value] if isinstance(value, list) else value


class Side:
    def __init__(self, name, binary):
        self.name, self.binary, self.shared, self.ends = name, binary, {}, []

    def run(self, one, tag):
        conf = one["conf"]() if callable(one["conf"]) else one["conf"]
        key = (conf, one["jetstream"], one["monitor"])
        server = None if one["fresh"] else self.shared.get(key)
        if server is None or server.process.poll() is not None:
            server = Server(self.binary, conf=conf, jetstream=one["jetstream"], monitor=one["monitor"])
            server.env["HW_TEST_DIR"] = f"{server.dir}/more"  # for what is to lie beside the store
            server.start()
            if not one["fresh"]:
                self.shared[key] = server
        trial = Trial(server, tag)
        try:
            one["run"](trial)
        except (OSError, Closed, TimeoutError, ValueError, KeyError, TypeError, AttributeError, RuntimeError, processes.ProcessFault) as error:
            trial.note(f"{ENDED} {type(error).__name__}: {error}")
        if server.process.poll() is not None and not one["fresh"]:
            trial.note("the server is gone")
        if one["fresh"]:
            for wire in trial.wires:
                wire.close()
            self.end(server, one["name"])
        else:
            trial.cleanup()
            self.note_faults(one["name"])
        return trial.notes

    def end(self, server, name):
        server.stop()
        self.note_faults(name)
        server.close()

    def note_faults(self, name):
        """They fail the run, whatever another attempt at the scenario says."""
        self.ends += [(process.args[0], f"{name}: {process.fault}") for process in processes.take_faulty()]

    def close(self):
        for server in self.shared.values():
            self.end(server, "shared server")


def load():
    sys.modules["oracle"] = sys.modules[__name__]
    for path in sorted(glob.glob(os.path.join(HERE, "*_scenarios.py"))):
        spec = importlib.util.spec_from_file_location(os.path.basename(path)[:-3], path)
        if spec.name in sys.modules:  # another topic took something of it
            continue
        module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)


class Judge:
    """Runs scenarios on a pair of servers of its own, and compares."""

    def __init__(self, options):
        self.genuine, self.ours = Side("genuine", options.genuine), Side("ours", options.ours)

    def run(self, i, one):
        """(outcome, was not the same at first, error codes reached, what to print)"""
        want = self.genuine.run(one, f"T{i}")
        Wire.timeouts = 0
        have = self.ours.run(one, f"T{i}")
        has_timed_out = Wire.timeouts > 0
        varied = want != have
        for again in range(AGAIN):
            if want == have:
                break
            want = self.genuine.run(one, f"T{i}x{again}")
        outcome = "passed"
        if want != have or any(line.startswith(ENDED) for line in want):
            want, have = self.run_patiently(i, one, have, has_timed_out)
            outcome = "repeated"
        ended = [line for line in want if line.startswith(ENDED)]  # by a mistake of the scenario: what follows it is not compared
        if want == have and want and not ended:
            return outcome, varied, sorted(errors.codes_in(have)), []
        lines = ["    " + " ".join(ended)] if ended else []
        return "failed", varied, sorted(errors.codes_in(have)), lines + ["    " + line[:600] for line in difflib.unified_diff(want, have, "genuine", "ours", lineterm="", n=1)]

    def run_patiently(self, i, one, have, has_timed_out):
        """On a busy machine a short wait may end before what it is for. So ours may have said less than it does with more time, but nothing else.
        A message that has missed its wait turns up in a later one, so after a timeout only the second run shows the order."""
        Wire.patience = 10
        try:
            want, patient = self.genuine.run(one, f"T{i}p"), self.ours.run(one, f"T{i}p")
        finally:
            Wire.patience = 1
        said, rest = [line for line in have if not line.endswith(("None", "nothing else"))], iter(patient)
        words = Counter(word for line in said for word in line.removeprefix("   got").split())  # That prefix is the scenario's, and no answer.
        is_late = has_timed_out and words <= Counter(" ".join(patient).split())
        is_cut = one["timed"] or is_late or all(line in rest for line in said)
        return want, patient if is_cut else have

    def close(self):
        """What of ours has crashed."""
        self.genuine.close()
        self.ours.close()
        return [text for binary, text in self.genuine.ends + self.ours.ends if binary == self.ours.binary]


def work(options, chosen, tasks, results):
    """One of several processes: takes the next scenario until there is none. Its last result has no number."""
    judge = Judge(options)
    try:
        while True:
            i = tasks.get()
            if i is None:
                break
            results.put((i, judge.run(i, chosen[i])))
    finally:
        results.put((None, judge.close()))


def side_by_side(options, chosen):
    """Results in the order of the scenarios, though several run at a time; last what ended badly."""
    forking = multiprocessing.get_context("fork")  # pickle cannot carry the scenarios
    tasks, results, jobs = forking.Queue(), forking.Queue(), max(1, min(options.jobs, len(chosen)))
    for i in [*range(len(chosen)), *[None] * jobs]:
        tasks.put(i)
    workers = [forking.Process(target=work, args=(options, chosen, tasks, results)) for _ in range(jobs)]
    for worker in workers:
        worker.start()
    held, at, open_ones, ends = {}, 0, jobs, []
    while open_ones:
        try:
            i, result = results.get(timeout=2)
        except queue.Empty:
            if any(worker.exitcode for worker in workers):
                ends.append("a process that runs scenarios")
                break
            continue
        if i is None:
            open_ones -= 1
            ends += result
            continue
        held[i] = result
        while at in held:
            yield at, held.pop(at)
            at += 1
    for worker in workers:
        if ends:
            worker.terminate()
        worker.join()
    if at < len(chosen):
        ends.append(f"{len(chosen) - at} scenarios that were not run to their end, from {chosen[at]['name']}")
    yield None, ends


def show(options, chosen):
    genuine = Side("genuine", options.genuine)
    try:
        for i, one in enumerate(chosen):
            print(f"== {one['name']}", *genuine.run(one, f"T{i}"), sep="\n   ")
    finally:
        genuine.close()


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--ours")
    parser.add_argument("--genuine", default=os.path.join(HERE, "..", "..", ".deps", "venv", "bin", "nats-server"))
    parser.add_argument("--jobs", type=int, default=4, help="scenarios at a time, each on a pair of servers of its own: they mostly wait")
    parser.add_argument("--show", action="store_true")
    parser.add_argument("words", nargs="*")
    add_options(parser)
    options = parser.parse_args()
    load()
    chosen = [s for s in SCENARIOS if is_chosen(options, s["name"], s["file"])]
    if options.show:
        show(options, chosen)
        return 0
    results, varied, reached = Results(options.results), 0, {}  # reached: error code -> scenarios
    for i, result in side_by_side(options, chosen):
        if i is None:
            for end in result:
                results.failed(*end.split("\n", 1))
            continue
        outcome, was_varied, codes, lines = result
        varied += was_varied
        for code in codes:
            reached.setdefault(code, []).append(chosen[i]["name"])
        results.add(chosen[i]["name"], outcome, "\n".join(lines))
    if not options.words and not options.only and not options.file:
        for wrong in errors.check(reached):
            results.failed(f"errors: {wrong}")
    print(f"{varied} were not the same at first")
    return results.end()


if __name__ == "__main__":
    sys.exit(main())
