/* The commands that give an operator the old contents of keys that a restore cannot put back. */
#pragma once

#include "base/buf.h"
#include "cli/arguments.h"

/* Appends the command that restores a copy of the key-value bucket as of `time`, with the target
 * and the login flags of `given`. A login in a URL is left out. */
void copy_advice_write_command(Buf *out, const Arguments *given, const char *time);
/* Appends that command, and how to read the copy, as lines. */
void copy_advice_write(Buf *out, const Arguments *given, const char *time);
