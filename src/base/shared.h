/* Shared: immutable bytes with an atomic count, the only thing workers share. Written by its maker
 * before it is handed on, never after. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"

typedef struct Shared Shared;

/* Count 1. Aborts when memory is out. */
Shared *shared_new(size_t len);

/* NULL when memory is out: for sizes that a peer chose. */
Shared *shared_try_new(size_t len);

/* The new block keeps a reference to under, which goes with it, so one reference holds the bytes of
 * both. It takes under. */
Shared *shared_new_over(size_t len, Shared *under);

/* Takes memory from mem_alloc, which stays where it is. */
Shared *shared_adopt(char *bytes, size_t len);

/* Takes the bytes of buf and its memory, so that a large one needs no new pages. buf is empty then.
 */
Shared *shared_take_buf(Buf *buf);

/* As long as nobody else has it: less of it, in place as a rule. */
Shared *shared_shrink(Shared *shared, size_t len);

Shared *shared_ref(Shared *shared);

/* NULL-safe; the last one frees. */
void shared_unref(Shared *shared);

/* This takes so many references, at the cost of one. */
void shared_ref_many(Shared *shared, uint32_t count);
void shared_unref_many(Shared *shared, uint32_t count);

/* Whether the caller's reference is the only one: then what others read of it is behind them. */
bool shared_is_held_once(const Shared *shared);

/* Writable only while the count is 1 and nobody else has it. */
char *shared_bytes(Shared *shared);
size_t shared_len(const Shared *shared);

/* part lies in its bytes, or in those under it. NULL holds nothing. */
bool shared_holds(Shared *shared, Slice part);
/* For those who keep a part, and count the memory that this costs. Borrowed: shared, or the one
 * under it that has part among its own bytes. One without bytes of its own stands for a piece of a
 * pool (io/io_pool.h), and is never passed over. */
Shared *shared_holder(Shared *shared, Slice part);
