"""The wall clock of a member, which a test sets while it runs (tests/faults/shim.c)."""

import os
import struct

from lib.layer import HEAD, RULE, RULES

SHIFT_AT = 16  # in the control file


def give_clock(member, layer):
    """Before its start. layer: the path of libfaults.so."""
    with open(f"{member.dir}/control", "wb") as file:
        file.write(bytes(HEAD.size + RULES * RULE.size))
    member.env |= {
        "LD_PRELOAD": os.path.abspath(layer),
        "FAULTS_DIR": f"{member.dir}/store",
        "FAULTS_CONTROL": f"{member.dir}/control",
    }


def set_clock(member, seconds):
    """It is so far ahead of the right time from now on."""
    with open(f"{member.dir}/control", "r+b") as file:
        os.pwrite(file.fileno(), struct.pack("<q", seconds * 10**9), SHIFT_AT)
