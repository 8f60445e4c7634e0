"""Follows a page of the manual in a sandbox, block by block."""

import re
import textwrap

import yaml
from newcomer.page import BLOCK
from packages import ROOT
from sandbox import Sandbox

VALUES = "/source/my-values.yaml"


class Manual:
    def __init__(self, box: Sandbox, page: str) -> None:
        self.box, self.prelude, self.text = box, "", (ROOT / page).read_text()
        self.sections: dict[str, list[tuple[str, str]]] = {}
        self.followed: set[tuple[str, int]] = set()
        for part in re.split(r"^#+ ", self.text, flags=re.M)[1:]:
            heading, _, text = part.partition("\n")
            blocks = [(language or "sh", fenced or textwrap.dedent(indented)) for language, fenced, indented in BLOCK.findall(f"\n\n{text}")]
            self.sections.setdefault(heading, blocks)

    def block(self, heading: str, number: int) -> str:
        self.followed.add((heading, number))
        return self.sections[heading][number][1]

    def follow(self, heading: str, *numbers: int) -> str:
        """Runs these blocks of the section, or all. A block of YAML goes into the file of values. The output is that of all."""
        output = ""
        for number in numbers or range(len(self.sections[heading])):
            code = self.block(heading, number)
            if self.sections[heading][number][0] == "yaml":
                self.set_values(**yaml.safe_load(code))
            else:
                output += self.box.run(f"{self.prelude}\n{code}")
        return output

    def values(self) -> dict[str, object]:
        path = self.box.path(VALUES)
        return yaml.safe_load(path.read_text()) if path.exists() else {}

    def set_values(self, **values: object) -> None:
        self.box.write(VALUES, yaml.safe_dump(self.values() | values))

    def left_out(self) -> list[tuple[str, int]]:
        blocks = [(heading, number) for heading, blocks in self.sections.items() for number in range(len(blocks))]
        return [block for block in blocks if block not in self.followed]
