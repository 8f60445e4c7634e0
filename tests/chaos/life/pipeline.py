"""A connection that sends and parses many messages at a time, so that the servers get most of the CPU."""

import collections
import time

from lib.wire import Wire

SILENCE_S = 3  # then a client gives up, and the outcome is unknown
Raw = collections.namedtuple("Raw", "subject sid reply headers data")  # all bytes


def status_of(message):
    """b"" for an ordinary message."""
    return message.headers[9:12] if message.headers[8:9] == b" " else b""


class Pipeline(Wire):
    def receive(self, seconds):
        """The messages that have come. It is empty after so long a silence."""
        while not (messages := self._parse()):
            try:
                self._fill(time.monotonic() + seconds)
            except TimeoutError:
                break
        return messages

    def _parse(self):
        messages, data, at = [], bytes(self.buffer), 0
        while (end := data.find(b"\r\n", at)) >= 0:
            verb, *words = data[at:end].split()
            if verb in (b"MSG", b"HMSG"):
                begin = end + 2
                end = begin + int(words.pop())
                if end + 2 > len(data):
                    break
                body = begin + (int(words.pop()) if verb == b"HMSG" else 0)
                messages.append(Raw(words[0], words[1], b"".join(words[2:]), data[begin:body], data[body:end]))
            elif verb == b"PING":
                self.send("PONG\r\n")
            at = end + 2
        del self.buffer[:at]
        return messages

    def requests(self, requests, silence_s=SILENCE_S):
        """Takes (subject, header lines, payload). Returns their answers, and None for each without one."""
        parts, answers = [], {}
        for subject, lines, payload in requests:
            inbox = self.new_inbox()
            answers[inbox.encode()] = None
            if lines:
                block = f"NATS/1.0\r\n{lines}\r\n"
                head = f"HPUB {subject} {inbox} {len(block)} {len(block) + len(payload)}\r\n{block}"
            else:
                head = f"PUB {subject} {inbox} {len(payload)}\r\n"
            parts += head.encode(), payload, b"\r\n"
        self.send(b"".join(parts))
        while None in answers.values() and (messages := self.receive(silence_s)):
            answers.update((message.subject, message) for message in messages if message.subject in answers)
        return list(answers.values())
