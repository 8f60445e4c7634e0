/* Text for a terminal. Users choose the names of streams and keys, so a name must not be able to
 * control the operator's screen. */
#pragma once

#include <stdio.h>

#include "base/buf.h"

/* Appends text as valid UTF-8, with "\x1b" for each byte that would control a terminal. */
void printable_write(Buf *out, Slice text);
/* As fprintf, with each line made printable. */
void print_safely(FILE *to, const char *format, ...) __attribute__((format(printf, 2, 3)));
