/* RFC 2047's encoded words, in which S3 takes metadata that a header cannot hold. No I/O. */
#pragma once

#include "base/arena.h"
#include "base/slice.h"

/* Decodes each "=?UTF-8?B?...?=" and "=?UTF-8?Q?...?=" that stands between spaces. Words that are
 * malformed, in another charset or not whole UTF-8 stay as they are. The result lies in text or in
 * arena, and is no longer than text. */
Slice encoded_words_decode(Slice text, Arena *arena);
