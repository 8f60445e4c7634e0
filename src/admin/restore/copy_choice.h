/* CopyChoice: opens the copy of a stream that a restore is to take: that of a time, the newest, or
 * the one from just before the last removal (command/removal/removal_search.h). */
#pragma once

#include "admin/restore/key_restore.h"

typedef enum CopyState {
    COPY_FAILED, /* the side's error is set */
    COPY_USELESS,
    COPY_USEFUL, /* it brings something back */
} CopyState;

typedef struct CopyChoice {
    Side *to;
    BackupReader *reader;
    const Arguments *arguments;
    const char *stream, *account;
    KeyRestore *keys; /* prepared, and compared with each copy; NULL: the whole stream is wanted */

    /* Results */
    json_t *search;  /* that has found the open copy; NULL: none has */
    unsigned passed; /* later removals, before which there was nothing to bring back */

    json_t *problems; /* private */
} CopyChoice;

/* Each closes the copy that was open. at: in RFC 3339; NULL: the newest. */
CopyState copy_choice_at(CopyChoice *choice, const char *at);
/* This takes the newest copy, or the one before the deletion if the newest backup lacks the stream.
 */
CopyState copy_choice_last(CopyChoice *choice);
/* until may be NULL. False: the side's error says why there is no useful copy. */
bool copy_choice_before_removal(CopyChoice *choice, const char *until);

/* With no stream chosen, this lists the removals of the account. NULL: the side's error is set. */
json_t *copy_choice_list(CopyChoice *choice, const char *until);

/* Adds the removals and problems of the searches to the reader's head, which then exists. */
void copy_choice_finish(CopyChoice *choice);
void copy_choice_done(CopyChoice *choice);
