/* SubSet: one subscription for each subject of a stream's config, on a port of their own. They come
 * and go in steps, but the whole set begins or ceases to take messages at one moment. */
#pragma once

#include "base/vec.h"
#include "io/chore.h"
#include "stream/message/stream_read.h"

enum { SUB_SET_STEP = 1024 }; /* so many subscriptions come or go in a step */

typedef struct SubSet {
    Port port; /* first */
    /* Takes the messages. NULL: the set is idle, and answers as the bus would without it. */
    Stream *stream;
    bool is_mute; /* it is idle, and answers nothing */
    VEC(Sub *) subs;
    size_t missing; /* the last so many subjects of the config have no subscription yet */
    Chore chore;
} SubSet;

/* It is empty and idle. */
SubSet *sub_set_new(const Stream *stream);
/* Takes a step. stream has the same subjects as at sub_set_new. True: none is missing. */
bool sub_set_grow(SubSet *set, const Stream *stream);
/* Takes a step. True: the set is empty. */
bool sub_set_shrink(SubSet *set);

/* These take the set, which may be NULL. */
/* Removes its subscriptions at once. */
void sub_set_remove(SubSet *set);
/* This removes them too, but very many go in steps, while the set is idle. */
void sub_set_orphan(SubSet *set, bool is_mute);
/* When it is empty, or the bus goes too and frees the subscriptions. */
void sub_set_free(SubSet *set);
