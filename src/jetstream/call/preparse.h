/* Preparse: a long config is parsed, checked and indexed on another thread before its request is
 * routed or its entry is applied. What comes behind it waits meanwhile: the input of the request's
 * connection, or the entries of the group. So it acts as if it had only arrived later.
 *
 * It is a shortcut only. Without a result, the handler parses the text itself, and finds any
 * error. */
#pragma once

#include "jetstream/call/jetstream_root.h"

enum { PREPARSE_BYTES_MIN = 64 * 1024 }; /* a shorter config takes a few milliseconds at most */

typedef struct Parser {
    /* On any thread. NULL: text is not good. */
    void *(*parse)(Slice text, const ConfigLimits *limits);
    void (*discard)(void *parsed);
} Parser;

/* Where call has come in. True: it has taken call, and passes it to then in a later turn, with
 * call->parsed set by the parser of its endpoint. */
bool preparse_call(ApiCall *call, void (*then)(ApiCall *call));

/* From the apply of a group that may take steps. True: the entry is to be applied again. */
bool preparse_entry(JetStream *js, const JournalGroup *group, const Record *record,
                    const Parser *parser);
/* After preparse_entry has returned false: the result, which the caller owns, or NULL. */
void *preparse_take(JetStream *js, const JournalGroup *group, const Record *record,
                    const Parser *parser);
/* Before the group is freed. */
void preparse_forget(JetStream *js, const JournalGroup *group);

/* After the threads have stopped, and the groups are freed. */
void preparses_done(JetStream *js);
