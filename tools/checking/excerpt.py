"""Chooses what the summary shows of a failed test's output."""

import re

LINE_CHARS = 300

# The line that says why a test failed: the last match of the first pattern that has one. The logs
# of servers follow an exception, so the last line of all is only the last resort.
CAUSES = (
    r"^(SUMMARY: \w+Sanitizer: .*)",
    r"(ended with -?\d+, which the test did not ask for)",
    r"^Traceback \(most recent call last\):\n(?: .*\n)+(\S.*)",
    r"^((?:seed|\w+_sim_test \w*) \d+: .*)",
    r"^(\[ +ERROR +\] --- .*|\S+:\d+:\d+: error: .*)",
    r"^ *(\S.*)",
)
# Lines that tell more than their neighbours, the best first.
TELLING = (
    r"\[(ERR|FTL)\]|^ *#[0-5] |\[ +(ERROR|LINE|FAILED) +\]|\berror: |Sanitizer|^\w*Error"
    r"|^(seed|\w+_sim_test \w*) \d+: ",
    r'^  File "|\[WRN\]',
)
ROUTINE = r"\[(INF|DBG|TRC)\]|^\[ *(RUN|OK|=+) *\]"
NOISE = r'[ ^~]*$|Traceback \(|  File ".*/(runner|run|contextlib|asyncio/\w+)\.py"'


def shorten(line: str) -> str:
    """Without its middle: a program's output ends with its error."""
    third = LINE_CHARS // 3
    return line if len(line) <= LINE_CHARS else f"{line[:third]} ... {line[-2 * third :]}"


def cause_of(output: str) -> str:
    for pattern in CAUSES:
        if found := re.findall(pattern, output, re.M):
            return shorten(found[-1])
    return "no output"


def excerpt(output: str, most: int) -> list[str]:
    """So many lines in their order: a third from the end, the others by what they tell."""
    text = re.sub(r'(?m)^(  File ".*)\n    ', r"\1: ", output)  # a frame and its code
    text = text.replace("\\n", "\n")  # an assertion may quote a program's whole output
    lines = [line for line in dict.fromkeys(text.splitlines()) if not re.match(NOISE, line)]

    def rank(at: int) -> int:
        if re.search(ROUTINE, lines[at]):
            return len(TELLING) + 1
        matches = (rank for rank, one in enumerate(TELLING) if re.search(one, lines[at]))
        return next(matches, len(TELLING))

    backwards = range(len(lines) - 1, -1, -1)
    last = [at for at in backwards if rank(at) <= len(TELLING)][: most // 3]
    frames = [at for at in backwards if lines[at].startswith('  File "')][:2]
    chosen = list(dict.fromkeys([*last, *frames, *sorted(backwards, key=rank)]))[:most]
    return [shorten(lines[at]) for at in sorted(chosen)]
