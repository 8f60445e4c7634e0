/* Tells what a restore would bring back, from the first lines of "holdwater export-stream". */
#pragma once

#include <jansson.h>

#include "base/buf.h"

/* Appends a time of those lines in both zones, and with its age. */
void copy_preview_write_time(Buf *out, const char *time);
/* As "2 deletes (a.pdf, b.pdf), then the deletion of the bucket". */
void copy_preview_write_removal(Buf *out, const char *stream, const json_t *removal);
bool copy_preview_is_bucket(const char *stream);
/* What the stream holds for its users: "keys", "objects" or "messages". */
const char *copy_preview_noun(const char *stream);

/* search has found the copy's time, or is NULL. */
void copy_preview_print(const char *stream, const json_t *head, const json_t *search);
