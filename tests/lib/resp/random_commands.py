"""Random commands for strings, keys and expiry, valid and not, whose replies do not depend on timing.

Commands(random.Random(1)).batch() is a list of commands, each a list of words."""

DAY_S = 86_400
FAR_MS = 7_000_000_000_000  # in the year 2191, later than any relative expiry here
MAX, MIN = 2**63 - 1, -(2**63)

KEYS = [b"", b":", b"a", b"a:", b"a::b", b"a:b", b"a.b", b"a:b:c", b"ab", b"=", b"==", b"a:=", b"a=", b"=2E", b"=3D2E", b".",
        b"*", b">", b"a b", b"\r\n", b"\0", b"a\0b", b"\xff\xfe", "ключ".encode(), b"[a]", b"\\", b"A", b"$HW.C.1", b"k" * 300]  # fmt: skip
NO_INTEGERS = [
    "",
    " ",
    "x",
    "1x",
    " 1",
    "1 ",
    "+1",
    "-0",
    "01",
    "-",
    "--1",
    "-+1",
    "1.0",
    "1e3",
    "0x10",
    b"1\0",
    MAX + 1,
    MIN - 1,
    "9" * 30,
]
INTEGERS = [0, 1, -1, 2, 7, -8, 100, 255, 256, -129, 2**31, 2**32, MAX, MAX - 1, MIN, MIN + 1]
FLOATS = ["0.1", "-0.1", "1.5", "3.0e3", "1e-17", "-1e-20", ".5", "5.", "1e400", "1e4932", "-1e4932", "1e5000", "1e-5000", "inf",
          "-Infinity", "nan", "0x1p4", "1e", "1,5", "17179869184.5", "0." + "1" * 6000]  # fmt: skip
PATTERN_PIECES = [
    b"*",
    b"*",
    b"?",
    b"a",
    b"a",
    b"b",
    b":",
    b"=",
    b".",
    b"2E",
    b"[a-c]",
    b"[^a]",
    b"[",
    b"]",
    b"\\",
    b"\\*",
    b"\0",
    b"\xff",
    b"k",
]
WORDS = ["NX", "XX", "GT", "LT", "GET", "KEEPTTL", "PERSIST", "EX", "BIT", "COUNT", "nonsense", ""]


class Commands:
    def __init__(self, rng):
        self.rng, self.pick = rng, lambda *choices: rng.choice(choices)
        self.keys = rng.sample(KEYS, 7)
        # No two relative expiries are close, so GT and LT do not depend on the clock.
        self.days = iter(rng.sample(range(1, 20_000), 10_000))

    def rarely(self, share=0.08):
        return self.rng.random() < share

    def some(self, make, most=3, least=0):
        return [word for _ in range(self.rng.randint(least, most)) for word in make()]

    def key(self):
        return self.rng.choice(self.keys)

    def integer(self):
        return self.rng.choice(NO_INTEGERS if self.rarely() else INTEGERS)

    def small(self, most=20, least=-20):
        return self.rng.choice(NO_INTEGERS) if self.rarely() else self.rng.randint(least, most)

    def position(self):
        return self.pick(MAX, MIN, 1000, -1000) if self.rarely() else self.small()

    def value(self):
        return self.pick(
            self.integer(),
            self.small(),
            self.rng.choice(FLOATS),
            self.rng.randbytes(self.pick(0, 1, 3, 9, 40, 700)),
        )

    def time(self, form):
        """form: as the option of SET."""
        scale = 1000 if form.startswith("P") else 1
        if self.rarely(0.2):
            too_late = self.pick(MAX, MAX - 1000) if form != "PXAT" else 0
            return self.pick(
                0,
                -1,
                -(10**10),
                MIN,
                too_late,
                MAX // 1000 + 1 if scale == 1 else 0,
                self.rng.choice(NO_INTEGERS),
            )
        if not form.endswith("AT"):
            return next(self.days) * DAY_S * scale
        ms = self.pick(FAR_MS, FAR_MS, FAR_MS, FAR_MS, 10**12, MAX - 10**6) + self.pick(
            0, 1, 499, 500, 1000, 2000
        )
        return ms * scale // 1000

    def timed(self):
        form = self.pick("EX", "PX", "EXAT", "PXAT")
        return [self.pick(form, form.lower()), self.time(form)]

    def bit_offset(self):
        return self.pick(-1, 2**32, MAX, "#", "#-1") if self.rarely() else self.small(200, 0)

    def field(self, actions):
        action = self.pick(*actions)
        if action == "OVERFLOW":
            return [
                action,
                self.pick(
                    "WRAP", "sat", "SAT", "FAIL", "fail", "other" if self.rarely() else "wrap"
                ),
            ]
        kind = (
            self.pick("u64", "i65", "i0", "I8", "u", "", "u08")
            if self.rarely(0.03)
            else self.pick("i", "u") + str(self.pick(1, 2, 5, 8, 16, 33, 63))
        )
        # Valkey's own check overflows when a narrow field is set to one of the lowest numbers.
        operand = self.pick(self.small(300, -300), MAX, 2**62, -(2**61))
        if self.rarely(0.15):
            kind, operand = "i64", self.integer()
        return [
            action,
            kind,
            self.pick(self.bit_offset(), f"#{self.rng.randrange(4)}"),
            *([operand] if action != "GET" else []),
        ]

    def pattern(self):
        start = self.key()[: self.rng.randrange(4)] if self.rarely(0.5) else b""
        return (
            start
            + b"".join(self.some(lambda: [self.rng.choice(PATTERN_PIECES)], 2))
            + self.pick(b"", b"*", b"*")
        )

    def string_command(self):
        key, pick = self.key(), self.pick
        match name := pick(*["SET"] * 5, "GET", "GETDEL", "STRLEN", "GETEX", "GETEX", "GETSET", "SETNX", "APPEND", "SETEX", "PSETEX",
                           "MGET", "MSET", "MSETNX", "GETRANGE", "SUBSTR", "SETRANGE"):  # fmt: skip
            case "SET":
                return [
                    name,
                    key,
                    self.value(),
                    *self.some(lambda: pick(self.timed(), [pick("NX", "xx", "Get", "KEEPTTL")])),
                ]
            case "GETEX":
                return [
                    name,
                    key,
                    *self.some(lambda: pick(self.timed(), self.timed(), ["PERSIST"]), 2),
                ]
            case "GETSET" | "SETNX" | "APPEND":
                return [name, key, self.value()]
            case "SETEX" | "PSETEX":
                return [name, key, self.time("EX" if name == "SETEX" else "PX"), self.value()]
            case "MGET":
                return [name, key, *self.some(lambda: [self.key()])]
            case "MSET" | "MSETNX":
                return [name, *self.some(lambda: [self.key(), self.value()], least=1)]
            case "GETRANGE" | "SUBSTR":
                return [name, key, self.position(), self.position()]
            case "SETRANGE":
                return [
                    name,
                    key,
                    pick(2**29 + 1, MAX) if self.rarely() else self.small(40, -2),
                    self.value(),
                ]
        return [name, key]

    def number_command(self):
        key, pick = self.key(), self.pick
        match name := pick(
            "INCR",
            "DECR",
            "INCRBY",
            "DECRBY",
            "INCRBYFLOAT",
            "GETBIT",
            "SETBIT",
            "BITCOUNT",
            "BITFIELD",
            "BITFIELD",
            "BITFIELD_RO",
        ):
            case "INCRBY" | "DECRBY":
                return [name, key, self.integer()]
            case "INCRBYFLOAT":
                return [
                    name,
                    key,
                    pick(self.integer(), self.rng.choice(FLOATS), repr(self.rng.uniform(-9, 9))),
                ]
            case "GETBIT":
                return [name, key, pick(self.bit_offset(), self.bit_offset(), 2**32 - 1)]
            case "SETBIT":
                return [name, key, self.bit_offset(), self.small(2, 0)]
            case "BITCOUNT":
                return [
                    name,
                    key,
                    self.position(),
                    pick(self.position(), self.small(400)),
                    pick("BIT", "bit", "BYTE"),
                ][: pick(2, 3, 4, 5, 5, 5)]
            case "BITFIELD":
                return [
                    name,
                    key,
                    *self.some(lambda: self.field(["GET", "SET", "INCRBY", "OVERFLOW"]), 5),
                ]
            case "BITFIELD_RO":
                return [
                    name,
                    key,
                    *self.some(lambda: self.field(["GET"] * 6 + ["SET", "OVERFLOW"])),
                ]
        return [name, key]

    def key_command(self):
        key, pick = self.key(), self.pick
        forms = {"EXPIRE": "EX", "PEXPIRE": "PX", "EXPIREAT": "EXAT", "PEXPIREAT": "PXAT"}
        match name := pick(*forms, "PERSIST", "TTL", "PTTL", "EXPIRETIME", "PEXPIRETIME", "TYPE", "DEL", "UNLINK", "EXISTS", "TOUCH",
                           "RENAME", "RENAMENX", "MEMORY", "KEYS", "SCAN", "DBSIZE"):  # fmt: skip
            case _ if name in forms:
                return [
                    name,
                    key,
                    self.time(forms[name]),
                    *self.some(lambda: [pick("NX", "XX", "gt", "LT")], pick(0, 1, 2)),
                ]
            case "DEL" | "UNLINK" | "EXISTS" | "TOUCH":
                return [name, key, *self.some(lambda: [self.key()], 2)]
            case "RENAME" | "RENAMENX":
                return [name, key, self.key()]
            case "MEMORY":
                return [name, "USAGE", key, *self.some(lambda: ["SAMPLES", self.small(5, -1)], 1)]
            case "KEYS":
                return [name, self.pattern()]
            case "SCAN":
                options = [
                    ["MATCH", self.pattern()],
                    ["match", self.pattern()],
                    ["TYPE", pick("string", "STRING", "hash", "other")],
                    ["COUNT", self.small(1, -1)],
                ]
                # The last COUNT is so high that both servers give all keys at once.
                return [
                    name,
                    pick("x", "-1", "1.0", 2**64) if self.rarely() else 0,
                    *self.some(lambda: pick(*options), 2),
                    "COUNT",
                    1000,
                ]
            case "DBSIZE":
                return (
                    ["FLUSHDB", *self.some(lambda: [pick("SYNC", "async", "other")], 2)]
                    if self.rarely(0.3)
                    else [name]
                )
        return [name, key]

    def command(self):
        words = self.pick(self.string_command, self.number_command, self.key_command)()
        if self.rarely(0.04) and words[0] not in ("SCAN", "MEMORY"):
            words = self.pick(
                words[: self.rng.randint(1, len(words))], [*words, self.rng.choice(WORDS)]
            )
        if self.rarely(0.01):
            words = self.pick(["nonsense", "a", 1], ["PING"], ["ECHO", self.value()])
        return [self.pick(words[0], words[0].lower()), *words[1:]]

    def commands(self, most):
        return [self.command() for _ in range(self.rng.randint(1, most))]

    def batch(self):
        """It never ends within a MULTI, but a WATCH may last into later ones."""
        kind = self.rng.random()
        if kind < 0.15:
            return [["WATCH", self.key(), *self.some(lambda: [self.key()], 1)]]
        if kind < 0.45:
            return [["MULTI"], *self.commands(8), ["DISCARD" if self.rarely() else "EXEC"]]
        if kind < 0.5:
            return [[self.pick("UNWATCH", "EXEC", "DISCARD")]]
        return self.commands(self.pick(1, 3, 40))
