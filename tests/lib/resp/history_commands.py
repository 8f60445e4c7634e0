"""What the clients of histories.py send. tests/redis/linearizable has the model of these commands.

The number of a pair of keys decides its type. Every second pair has strings."""

import itertools
import re

READS = {"GET", "WATCH", "LRANGE", "HMGET", "SMISMEMBER", "ZRANGE", "XRANGE"}
TYPES = ("list", "hash", "set", "zset", "stream")
NAMES = 12
# In a history, MARK stands for PADDING. Four elements with it make a collection a tree.
MARK, PADDING = "~", "~" * 1100
# A reply with this one is too large for a receipt.
HUGE_MARK, HUGE_PADDING = "=", "=" * 70_000
KINDS = [kind for large in (MARK, "") for each in TYPES for kind in (("string", ""), (each, large))]


def padded(commands):
    return [
        [word.replace(MARK, PADDING).replace(HUGE_MARK, HUGE_PADDING) for word in words]
        for words in commands
    ]


def unpadded(reply):
    return re.sub(
        rf"\$\d+\r\n(\w+)({MARK}{{{len(PADDING)}}}|{HUGE_MARK}{{{len(HUGE_PADDING)}}})\r\n",
        lambda found: f"${len(found[1]) + 1}\r\n{found[1]}{found[2][0]}\r\n",
        reply,
    )


class KeyPair:
    values = itertools.count(1000, 1000)

    def __init__(self, number):
        self.keys = [f"pair{number}-0", f"pair{number}-1"]
        self.type, self.mark = KINDS[number % len(KINDS)]
        self.names = [f"name{each}{self.mark}" for each in range(NAMES)]

    def new_value(self):
        return f"{next(self.values)}{self.mark}"

    def read(self, key):
        """The reply shows the whole value."""
        name, *rest = {
            "string": ["GET"],
            "list": ["LRANGE", "0", "-1"],
            "hash": ["HMGET", *self.names],
            "set": ["SMISMEMBER", *self.names],
            "zset": ["ZRANGE", "0", "-1", "WITHSCORES"],
            "stream": ["XRANGE", "-", "+"],
        }[self.type]
        return [name, key, *rest]

    def writes(self, chance, key, other):
        value, name, digit = self.new_value(), chance.choice(self.names), str(chance.randint(1, 9))
        match self.type:
            case "string":
                return [["INCR", key], ["APPEND", key, digit]] * 2 + [
                    ["SET", key, value],
                    ["SET", key, value, "NX"],
                    ["DEL", key],
                ]
            case "list":
                return (
                    [["RPUSH", key, value]] * 3
                    + [["RPUSH", key, value.replace(MARK, HUGE_MARK)]]
                    + [
                        ["LPOP", key],
                        ["LMOVE", key, other, "LEFT", "RIGHT"],
                    ]
                    * 2
                )
            case "hash":
                return [["HSET", key, name, value]] * 5 + [["HDEL", key, name]] * 2
            case "set":
                return [["SADD", key, name]] * 4 + [
                    ["SREM", key, name],
                    ["SMOVE", key, other, name],
                ] * 2
            case "zset":
                return [["ZINCRBY", key, digit, name]] * 5 + [["ZPOPMIN", key]] * 2
        return [["XADD", key, "MAXLEN", str(NAMES), "1-*", "field", value]] * 7

    def choose_command(self, chance, key, other):
        if chance.random() < 0.02:
            return ["DEL", key]
        return chance.choice([self.read(key)] * 3 + self.writes(chance, key, other))

    def redis_operations(self, chance):
        key, other = chance.sample(self.keys, 2)
        match chance.choice(["command"] * 3 + ["multi"] + ["swap"] * (self.type == "string")):
            case "command":
                return [{"commands": [self.choose_command(chance, key, other)]}]
            case "multi":
                echo = [["ECHO", f"{next(self.values)}{HUGE_MARK}"]] * (chance.random() < 0.25)
                return [
                    {
                        "commands": [
                            self.choose_command(chance, key, other),
                            self.choose_command(chance, other, key),
                            *echo,
                        ],
                        "multi": True,
                    }
                ]
        swap = [["SET", chance.choice((key, key, other)), self.new_value()]]
        return [
            {"commands": [["WATCH", key]]},
            {"commands": [["GET", key]]},
            {"commands": swap, "multi": True, "watched": key},
        ]

    def nats_operations(self, chance):
        return (
            [{"commands": [["PUT", chance.choice(self.keys), self.new_value()]]}]
            if self.type == "string"
            else []
        )
