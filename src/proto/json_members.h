/* Members of a JSON object that is written piece by piece. Each puts the comma that parts it from
 * the one before: none when out ends with the brace that opens the object. */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

void json_add_text(Buf *out, const char *name, Slice value);
void json_add_text_unless_empty(Buf *out, const char *name, Slice value);
void json_add_u64(Buf *out, const char *name, uint64_t value);
void json_add_bool(Buf *out, const char *name, bool value);
void json_add_true_if(Buf *out, const char *name, bool value);
/* As proto/timefmt.h writes times. */
void json_add_time(Buf *out, const char *name, int64_t wall_ns);
void json_add_list(Buf *out, const char *name, const Slice *texts, size_t count);
/* Keys and values in turn; an odd last one is left out. */
void json_add_map(Buf *out, const char *name, const Slice *texts, size_t count);
/* A member that the caller goes on with: "name": */
void json_add_name(Buf *out, const char *name);
