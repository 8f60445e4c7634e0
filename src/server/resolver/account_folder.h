/* AccountFolder: JWTs of accounts as files "<public key>.jwt". What is deleted softly stays as
 * "<public key>.jwt.deleted". No name leaves the folder: keys that are none are refused. All of it
 * blocks: at a start, or on an offload thread. */
#pragma once

#include "base/buf.h"
#include "base/slice.h"

/* Makes it where it is missing. */
MUST_CHECK Status account_folder_open(const char *dir);
/* This visits all files that are called so, and text is borrowed for the call. A file that cannot
 * be read is logged. It can fail with ERR_IO. */
MUST_CHECK Status account_folder_each(const char *dir,
                                      void (*each)(void *cookie, Slice key, Slice text),
                                      void *cookie);
/* Appends. ERR_NOT_FOUND. */
MUST_CHECK Status account_folder_read(const char *dir, Slice key, Buf *out_text);
/* When the account's softly deleted JWT was issued; 0: there is none; INT64_MAX: it cannot be
 * read. */
int64_t account_folder_deleted_s(const char *dir, Slice key);
/* Durable when it returns. ERR_IO: the one before is still there. */
MUST_CHECK Status account_folder_write(const char *dir, Slice key, Slice text);
/* OK also when there is no such file. */
MUST_CHECK Status account_folder_delete(const char *dir, Slice key, bool is_hard);
