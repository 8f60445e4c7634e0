/* Words of commands that are printed for an operator to run. */
#pragma once

#include "base/buf.h"

/* Quotes it for a shell, if that is needed. */
void shell_word_write(Buf *out, Slice word);
