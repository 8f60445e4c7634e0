"""Random commands for hashes, lists, sets, sorted sets and streams, valid and not, whose effects do not depend on chance.

CollectionCommands(random.Random(1), 500) is like Commands. Its collections have up to about so many elements."""

from lib.resp.random_commands import FAR_MS, KEYS, MAX, MIN, Commands

TYPES = ["hash", "list", "set", "zset", "stream"]
# Ranges of names are defined only if all scores are the same, so only lex_command uses this key.
LEX_KEY = b"one score"
ODD_NAMES = [
    b"",
    b"\0",
    b"a\0",
    b"\xff\xfe",
    b'"\\\n',
    b'{"base64":"YQ=="}',
    "ключ".encode(),
    b"-0",
    b"01",
    b"7",
    b"a",
    b"(a",
    b"+",
]
SCORES = [
    "inf",
    "-inf",
    "+inf",
    "0",
    "-0",
    "0.1",
    "-1.5",
    "1e17",
    "1e23",
    "1e308",
    "-1e308",
    "5e-324",
    "1e-7",
    2**53 + 1,
    2**63,
]
NO_SCORES = ["", "x", "nan", " 1", "1 ", "0x10", "1e999", "1e-999", "(1", "1e"]
NO_IDS = ["", "x", "1-", "-1", "1-2-3", "1-x", "(", "(-", "(+", "$", ">", 2**64, f"1-{2**64}"]
WORDS = [
    "NX",
    "CH",
    "WITHSCORES",
    "WITHVALUES",
    "LIMIT",
    "COUNT",
    "REV",
    "LEFT",
    "MIN",
    "MAXLEN",
    "nonsense",
    "",
    2,
]
# The last words of these keep chance and cursors out of their replies.
NEVER_GARBLED = {"SPOP", "HSCAN", "SSCAN", "ZSCAN", "SCAN", "MEMORY"}
BLOCKING = {"BLPOP", "BRPOP", "BRPOPLPUSH", "BLMOVE", "BLMPOP", "BZPOPMIN", "BZPOPMAX", "BZMPOP"}


def blocks(words):
    return words[0] in BLOCKING or "BLOCK" in words


class CollectionCommands(Commands):
    def __init__(self, rng, size):
        super().__init__(rng)
        self.size, self.keys = size, rng.sample(KEYS, 3 * len(TYPES))
        self.last_ms = 0
        self.padding = self.pick(0, 20, 100)

    def key_of(self, kind):
        return (
            self.key()
            if self.rarely(0.04)
            else self.rng.choice(self.keys[TYPES.index(kind) :: len(TYPES)])
        )

    def keys_of(self, *kinds):
        return self.some(lambda: [self.key_of(self.pick(*kinds))], 3, 1)

    def counted(self, keys):
        return [self.small(4, -1) if self.rarely() else len(keys), *keys]

    def maybe(self, *words, share=0.4):
        return list(words) if self.rarely(share) else []

    def many(self, make):
        return self.some(make, self.size if self.rarely(0.3) else 3, 1)

    def name(self):
        """The same number gives the same name, so that commands meet their elements again."""
        if self.rarely(0.05):
            return self.rng.choice(ODD_NAMES)
        number = self.rng.randrange(self.size)
        return b"%d%b" % (
            number,
            b"\xfe" * 2500 if number % 97 == 5 else b"x" * (number % 3 * self.padding),
        )

    def content(self):
        return (
            self.rng.randbytes(self.pick(1500, 4090, 9000))
            if self.rarely(min(0.03, 1 / self.size))
            else self.name()
        )

    def rank(self):
        return self.position() if self.rarely(0.5) else self.rng.randint(-self.size, self.size)

    def count(self):
        return (
            self.small(4, -1) if self.rarely(0.8) else self.pick(self.rng.randrange(self.size), MAX)
        )

    def score(self):
        return self.pick(
            self.rng.randrange(self.size), self.rng.uniform(-9, self.size), self.pick(1, 2, *SCORES)
        )

    def any_score(self):
        return self.rng.choice(NO_SCORES) if self.rarely() else self.score()

    def timeout(self):
        return (
            self.pick("x", "", -1, "-0.0001", "1e30", "inf", MAX // 1000)
            if self.rarely(0.2)
            else self.pick(0, 1, "0.01")
        )

    def end(self, *words):
        return self.pick(*words, *map(str.lower, words), "up" if self.rarely() else words[0])

    def picks(self, name, key, *pairs):
        count = self.pick(self.count(), self.small(), MIN if self.rarely() else -3)
        return [name, key, *self.maybe(count, *self.maybe(*pairs), share=0.8)]

    def scan(self, name, key):
        """The last COUNT is so high that both servers give all elements at once."""
        options = [
            ["MATCH", self.pick("*1*", "?", "[1-3]*", "*")],
            ["COUNT", self.small(1, -1)],
            ["NOVALUES"],
            ["NOSCORES"],
            ["TYPE", "set"],
        ]
        return [
            name,
            key,
            "x" if self.rarely() else 0,
            *self.maybe(*self.pick(*options)),
            "COUNT",
            100_000,
        ]

    def multi_pop(self, name, kind, *ends):
        timeout = [self.timeout()] if name.startswith("B") else []
        return [
            name,
            *timeout,
            *self.counted(self.keys_of(kind)),
            self.end(*ends),
            *self.maybe("COUNT", self.count()),
        ]

    def hash_command(self):
        key = self.key_of("hash")
        match name := self.pick(*["HSET"] * 3, "HMSET", "HSETNX", "HGET", "HEXISTS", "HSTRLEN", "HMGET", "HDEL", "HDEL", "HINCRBY",
                                "HINCRBYFLOAT", "HRANDFIELD", "HSCAN", "HLEN", "HGETALL", "HKEYS", "HVALS"):  # fmt: skip
            case "HSET" | "HMSET":
                return [name, key, *self.many(lambda: [self.name(), self.content()])]
            case "HSETNX":
                return [name, key, self.name(), self.value()]
            case "HGET" | "HEXISTS" | "HSTRLEN":
                return [name, key, self.name()]
            case "HMGET" | "HDEL":
                return [name, key, *self.many(lambda: [self.name()])]
            case "HINCRBY" | "HINCRBYFLOAT":
                return [
                    name,
                    key,
                    self.pick(self.name(), "number"),
                    self.pick(self.integer(), self.value()),
                ]
            case "HRANDFIELD":
                return self.picks(name, key, "WITHVALUES")
            case "HSCAN":
                return self.scan(name, key)
        return [name, key]

    def list_command(self):
        key = self.key_of("list")
        match name := self.pick(*["LPUSH", "RPUSH"] * 3, "LPUSHX", "RPUSHX", "LPOP", "RPOP", "LINDEX", "LSET", "LRANGE", "LTRIM", "LINSERT",
                                "LREM", "LPOS", "LMOVE", "BLMOVE", "RPOPLPUSH", "BRPOPLPUSH", "BLPOP", "BRPOP", "LMPOP", "BLMPOP", "LLEN"):  # fmt: skip
            case "LPUSH" | "RPUSH" | "LPUSHX" | "RPUSHX":
                return [name, key, *self.many(lambda: [self.content()])]
            case "LPOP" | "RPOP":
                return [name, key, *self.maybe(self.count())]
            case "LINDEX":
                return [name, key, self.rank()]
            case "LSET":
                # Valkey takes only 32 bits of this index for a small list.
                return [
                    name,
                    key,
                    2**30 if (rank := self.rank()) in (MAX, MIN) else rank,
                    self.content(),
                ]
            case "LRANGE" | "LTRIM":
                return [name, key, self.rank(), self.rank()]
            case "LINSERT":
                return [name, key, self.end("BEFORE", "AFTER"), self.name(), self.content()]
            case "LREM":
                return [name, key, self.pick(0, self.small(2, -2), self.integer()), self.name()]
            case "LPOS":
                options = [
                    ["RANK", self.pick(-1, self.small(3, -3), self.integer())],
                    ["COUNT", self.count()],
                    ["MAXLEN", self.rank()],
                ]
                return [name, key, self.name(), *self.some(lambda: self.pick(*options))]
            case "LMOVE" | "BLMOVE" | "RPOPLPUSH" | "BRPOPLPUSH":
                ends = [self.end("LEFT", "RIGHT") for _ in range(2 * name.endswith("MOVE"))]
                return [
                    name,
                    key,
                    self.key_of("list"),
                    *ends,
                    *([self.timeout()] if name in BLOCKING else []),
                ]
            case "BLPOP" | "BRPOP":
                return [name, *self.keys_of("list"), self.timeout()]
            case "LMPOP" | "BLMPOP":
                return self.multi_pop(name, "list", "LEFT", "RIGHT")
        return [name, key]

    def set_command(self):
        key = self.key_of("set")
        match name := self.pick(*["SADD"] * 6, "SREM", "SMISMEMBER", "SISMEMBER", "SMOVE", "SUNION", "SINTER", "SDIFF", "SUNIONSTORE",
                                "SINTERSTORE", "SDIFFSTORE", "SINTERCARD", "SPOP", "SRANDMEMBER", "SSCAN", "SCARD", "SMEMBERS"):  # fmt: skip
            case "SADD" | "SREM" | "SMISMEMBER":
                return [name, key, *self.many(lambda: [self.name()])]
            case "SISMEMBER":
                return [name, key, self.name()]
            case "SMOVE":
                return [name, key, self.key_of("set"), self.name()]
            case "SUNION" | "SINTER" | "SDIFF" | "SUNIONSTORE" | "SINTERSTORE" | "SDIFFSTORE":
                return [name, key, *self.keys_of("set")]
            case "SINTERCARD":
                return [
                    name,
                    *self.counted(self.keys_of("set")),
                    *self.maybe("LIMIT", self.count()),
                ]
            case "SPOP":
                return [name, key, *self.pick([0], [-1], ["x"], [1, 2], [MAX])]
            case "SRANDMEMBER":
                return self.picks(name, key)
            case "SSCAN":
                return self.scan(name, key)
        return [name, key]

    def limit(self):
        """A negative offset is left out, as Valkey's reply to it depends on the size of the set."""
        return self.maybe(
            "LIMIT",
            self.pick(0, self.small(4, 0), self.rng.randrange(self.size), MAX),
            self.count(),
        )

    def score_bounds(self):
        return [
            self.pick("", "", "(") + str(self.pick(self.any_score(), self.pick("-inf", "+inf")))
            for _ in range(2)
        ]

    def combination(self):
        name = self.pick(
            "ZUNION", "ZINTER", "ZDIFF", "ZUNIONSTORE", "ZINTERSTORE", "ZDIFFSTORE", "ZINTERCARD"
        )
        keys = self.keys_of("zset", "zset", "set")
        weights = ["WEIGHTS", *(self.pick(self.any_score(), 0, 2, -1) for _ in keys)]
        options = [
            weights,
            ["AGGREGATE", self.end("SUM", "MIN", "MAX")],
            ["WITHSCORES"],
            ["LIMIT", self.count()],
        ]
        usual = (
            options[3:]
            if name == "ZINTERCARD"
            else options[2 * ("DIFF" in name) : 3 - ("STORE" in name)]
        )
        chosen = [
            word
            for option in (options if self.rarely() else usual)
            for word in self.maybe(*option, share=0.6)
        ]
        return [
            name,
            *([self.key_of("zset")] if "STORE" in name else []),
            *self.counted(keys),
            *chosen,
        ]

    def zset_command(self):
        key = self.key_of("zset")
        match name := self.pick(*["ZADD"] * 7, "ZINCRBY", "ZREM", "ZMSCORE", "ZSCORE", "ZRANK", "ZREVRANK", "ZPOPMIN", "ZPOPMAX", "BZPOPMIN",
                                "BZPOPMAX", "ZMPOP", "BZMPOP", "ZRANGE", "ZRANGE", "ZRANGESTORE", "ZREVRANGE", "ZRANGEBYSCORE",
                                "ZREVRANGEBYSCORE", "ZCOUNT", "ZREMRANGEBYSCORE", "ZREMRANGEBYRANK", "ZRANDMEMBER", "ZSCAN", "ZCARD"):  # fmt: skip
            case "ZADD":
                options = self.some(
                    lambda: [self.pick("NX", "xx", "GT", "lt", "CH", "INCR")], self.pick(0, 2)
                )
                more = self.maybe(*self.many(lambda: [self.score(), self.name()]), share=0.7)
                return [name, key, *options, *more, self.any_score(), self.name()]
            case "ZINCRBY":
                return [name, key, self.any_score(), self.name()]
            case "ZREM" | "ZMSCORE":
                return [name, key, *self.many(lambda: [self.name()])]
            case "ZSCORE":
                return [name, key, self.name()]
            case "ZRANK" | "ZREVRANK":
                return [name, key, self.name(), *self.maybe("WITHSCORE")]
            case "ZPOPMIN" | "ZPOPMAX":
                return [name, key, *self.maybe(self.count())]
            case "BZPOPMIN" | "BZPOPMAX":
                return [name, *self.keys_of("zset"), self.timeout()]
            case "ZMPOP" | "BZMPOP":
                return self.multi_pop(name, "zset", "MIN", "MAX")
            case "ZRANGE" | "ZRANGESTORE":
                keys = [key] if name == "ZRANGE" else [self.key_of("zset"), key]
                bounds = self.pick(
                    [self.rank(), self.rank()], [*self.score_bounds(), "BYSCORE", *self.limit()]
                )
                return [
                    name,
                    *keys,
                    *bounds,
                    *self.maybe("REV"),
                    *self.maybe("WITHSCORES", share=0.5 / len(keys) ** 3),
                ]
            case "ZREVRANGE":
                return [
                    name,
                    key,
                    self.rank(),
                    self.rank(),
                    *self.maybe("WITHSCORES"),
                    *self.maybe(*self.limit(), share=0.2),
                ]
            case "ZRANGEBYSCORE" | "ZREVRANGEBYSCORE":
                return [name, key, *self.score_bounds(), *self.maybe("withscores"), *self.limit()]
            case "ZCOUNT" | "ZREMRANGEBYSCORE":
                return [name, key, *self.score_bounds()]
            case "ZREMRANGEBYRANK":
                return [name, key, self.rank(), self.rank()]
            case "ZRANDMEMBER":
                return self.picks(name, key, "WITHSCORES")
            case "ZSCAN":
                return self.scan(name, key)
        return [name, key]

    def lex_command(self):
        bounds = [
            self.pick(
                b"[" + self.name(), b"(" + self.name(), self.pick("-", "+", "-", "+", "a", "", "+a")
            )
            for _ in range(2)
        ]
        match name := self.pick(
            "ZADD",
            "ZADD",
            "ZRANGE",
            "ZRANGESTORE",
            "ZRANGEBYLEX",
            "ZREVRANGEBYLEX",
            "ZLEXCOUNT",
            "ZREMRANGEBYLEX",
        ):
            case "ZADD":
                return [name, LEX_KEY, *self.many(lambda: [-2.5, self.name()])]
            case "ZRANGE" | "ZRANGESTORE":
                keys = [LEX_KEY] if name == "ZRANGE" else [self.key_of("zset"), LEX_KEY]
                return [
                    name,
                    *keys,
                    *bounds,
                    "BYLEX",
                    *self.maybe("REV"),
                    *self.limit(),
                    *self.maybe("WITHSCORES", share=0.1),
                ]
            case "ZRANGEBYLEX" | "ZREVRANGEBYLEX":
                return [name, LEX_KEY, *bounds, *self.limit()]
        return [name, LEX_KEY, *bounds]

    def old_id(self):
        if self.rarely():
            return self.pick(*NO_IDS, "-", "+", 0, "0-0", f"{2**64 - 1}-{2**64 - 1}")
        ms = max(self.last_ms - self.rng.randrange(self.size), 0)
        return self.pick(ms, f"{ms}-0", f"{ms}-{self.rng.randrange(3)}")

    def new_id(self):
        self.last_ms += self.pick(0, 1, 1)
        return self.pick(
            self.last_ms,
            f"{self.last_ms}-*",
            f"{self.last_ms}-*",
            f"{self.last_ms}-{self.pick(0, 2, 2**64 - 1)}",
        )

    def trimming(self):
        """With ~, the servers trim at different times, so those thresholds are never reached."""
        exact = self.pick(
            ["MAXLEN", *self.maybe("="), self.rank()], ["minid", *self.maybe("="), self.old_id()]
        )
        loose = self.pick(["MAXLEN", "~", 10**6], ["MINID", "~", 0])
        return self.pick(
            exact,
            exact,
            [*loose, *self.maybe("LIMIT", self.count())],
            self.pick([*exact, "LIMIT", 1], [*loose, *exact]),
        )

    def stream_command(self):
        key = self.key_of("stream")
        match name := self.pick(
            *["XADD"] * 4, "XTRIM", "XDEL", "XRANGE", "XREVRANGE", "XREAD", "XLEN"
        ):
            case "XADD":
                options = [
                    *self.maybe("NOMKSTREAM", share=0.1),
                    *self.maybe(*self.trimming(), share=0.2),
                ]
                fields = self.some(lambda: [self.name(), self.content()], 3, 1)
                return [
                    name,
                    key,
                    *options,
                    self.old_id() if self.rarely(0.1) else self.new_id(),
                    *fields,
                ]
            case "XTRIM":
                return [name, key, *self.trimming()]
            case "XDEL":
                return [name, key, *self.some(lambda: [self.old_id()], 4, 1)]
            case "XRANGE" | "XREVRANGE":
                bounds = [self.pick(self.old_id(), f"({self.old_id()}", edge) for edge in "-+"]
                return [
                    name,
                    key,
                    *bounds[:: 1 if name == "XRANGE" else -1],
                    *self.maybe("COUNT", self.count()),
                ]
            case "XREAD":
                keys = self.keys_of("stream")
                options = [
                    *self.maybe("COUNT", self.count()),
                    *self.maybe("BLOCK", self.pick(0, self.integer()), share=0.2),
                ]
                return [
                    name,
                    *options,
                    "STREAMS",
                    *keys,
                    *(self.pick(self.old_id(), self.old_id(), 0, "$") for _ in keys),
                ]
        return [name, key]

    def other_command(self):
        kind = self.pick(*TYPES)
        key, other = self.key_of(kind), self.key_of(kind)
        return self.pick(
            [self.pick("RENAME", "RENAMENX"), key, other],
            [
                self.pick(
                    "DEL", "TYPE", "EXISTS", "PERSIST", "PEXPIRETIME", "PEXPIRETIME", "GET", "INCR"
                ),
                key,
            ],
            ["PEXPIREAT", key, self.pick(1, FAR_MS, FAR_MS + 1)],
            self.pick(
                ["SET", key, "text"],
                ["MGET", key, other],
                ["MEMORY", "USAGE", key],
                ["SCAN", 0, "TYPE", kind, "COUNT", 1000],
            ),
        )

    def command(self):
        words = self.pick(
            *[
                self.hash_command,
                self.list_command,
                self.set_command,
                self.zset_command,
                self.stream_command,
            ]
            * 2,
            *[
                self.list_command,
                self.zset_command,
                self.combination,
                self.lex_command,
                self.other_command,
            ],
        )()
        if self.rarely(0.05) and words[0] not in NEVER_GARBLED:
            words = self.pick(
                words[: self.rng.randint(1, len(words))], [*words, self.rng.choice(WORDS)]
            )
        return words

    def entries(self):
        """After an id in the far future, * does not depend on the clock."""
        key = self.key_of("stream")
        if self.rarely():
            return [
                ["XADD", key, f"{FAR_MS}-*", "a", 1],
                ["XADD", key, "*", "b", 2],
                ["RENAME", key, key],
                ["DEL", key],
            ]
        return [
            ["XADD", key, self.new_id(), "n", self.content()]
            for _ in range(self.rng.randint(1, min(self.size, 150)))
        ]

    def batch(self):
        """Blocking commands come only within a MULTI, where they never wait."""
        kind = self.rng.random()
        if kind < 0.05:
            return self.entries()
        if kind < 0.4:
            return [["MULTI"], *self.commands(12), ["DISCARD" if self.rarely() else "EXEC"]]
        return [
            words for words in self.commands(self.pick(1, 3, 40)) if not blocks(words)
        ] or self.entries()
