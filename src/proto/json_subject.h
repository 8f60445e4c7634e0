/* Subjects in the JSON of our extensions. A subject may have any bytes, and JSON only UTF-8. So a
 * byte that is not UTF-8 is spelled as U+FFFD and two upper-case hex digits: "caf\ufffdE9". The
 * three bytes of a real U+FFFD are spelled so too if such digits follow. Codec only. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

/* Appends a JSON string, with its quotes. */
void json_write_subject(Buf *out, Slice subject);
/* As json_add_text_unless_empty. */
void json_add_subject_unless_empty(Buf *out, const char *name, Slice subject);

/* The subject that an unescaped JSON string stands for: text itself, or a copy in arena. Only what
 * json_write_subject would write counts as a spelling, so no valid UTF-8 gets a second name. */
Slice json_subject_of(Slice text, Arena *arena);
/* Whether text begins with the digits of such a byte. */
bool json_subject_has_digits(Slice text);
