/* The keys that Redis and NATS clients share in random runs, and what the clients were told of
 * them. Each key has a history (cluster_object_history.h), in which its value is a number. An
 * answer that is impossible ends the seed. */
#pragma once

#include "base/buf.h"
#include "cluster_object_history.h"

typedef enum Key {
    KEY_FIRST, /* These three have the token of their last write. */
    KEY_SECOND,
    KEY_EXPIRING,
    KEY_COUNTER,
    KEY_LIST, /* It has the tokens of its appends. Its number is how many those are. */
    KEY_LEFT, /* These two counters change only together. */
    KEY_RIGHT,
    DATABASE_KEYS,
} Key;

typedef enum Action {
    ACTION_GET,
    ACTION_SET,
    ACTION_SWAP,    /* The reply is the earlier value. */
    ACTION_CREATE,  /* The reply is "OK" or "nil". */
    ACTION_REWRITE, /* The value stays. The reply is 1 if there is one, or else 0. */
    ACTION_DELETE,  /* The reply is 1 or 0. */
    ACTION_TAKE,    /* This deletes the key. The reply is its value. */
    ACTION_PURGE,   /* The reply says nothing. */
    ACTION_ADD,     /* The reply is that of INCR or APPEND. */
} Action;

/* It is what one request does to one key. Until one of the functions below ends it, it may take
 * effect at any time, or never. */
typedef struct KeyUse {
    Key key;
    Action action;
    unsigned token; /* No other use has it. */
    unsigned found; /* The reply has shown this value before the action. */
    HistoryOp *op;
    /* The rest is private. */
    bool is_refused;
    uint64_t begin_ms, ttl_ms, answer_ms;
    HistoryOp *expiry;
    unsigned place, head;       /* of its token in a list, from 1 on, and the token at place 1 */
    const struct KeyUse *watch; /* Its EXEC was aborted, and this use has read the watched key. */
} KeyUse;

/* It is the same in both protocols, and is valid until keys_forget. */
const char *key_name(Key key);
/* Each history has room for the uses of one more request, and for the audit. */
bool keys_have_room(void);

KeyUse *use_begin(Key key, Action action);
/* The write takes effect only if the key has that value. A counter then gets the next one. */
void use_expect(KeyUse *use, unsigned value);
/* The value of that ACTION_SET expires. */
void use_expire_after(KeyUse *use, uint64_t ttl_ms);
/* This appends the bytes that the use writes or appends. */
void use_write_value(const KeyUse *use, Buf *out);

/* reply is a word of Pipeline.replies. earlier is NULL, or the last use of that key which its
 * pipeline has had answered. */
void use_note_reply(KeyUse *use, Slice reply, const KeyUse *earlier);
void use_note_refusal(KeyUse *use);
/* watch has read the key just after its WATCH. */
void use_note_abort(KeyUse *use, const KeyUse *watch);
/* It has taken effect by now, or never does. */
void use_note_loss(KeyUse *use);
/* It has had no effect so far. */
void use_begin_again(KeyUse *use);

/* Each history is linearizable, and no EXEC was aborted without a reason. */
void keys_audit(void);
/* The bucket has lost entries, so all begin anew under other names. The uses so far are freed. */
void keys_forget(void);
