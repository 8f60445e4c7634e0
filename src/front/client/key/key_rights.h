/* KeyRights: the grants of a stored key as permissions, and its inboxes. Of one worker.
 *
 * The permissions list each request that the grants allow, so any other is refused. key_publish.h
 * then checks what a subject does not show: the reply subject, the headers and the body.
 *
 * All clients choose their inboxes under "_INBOX.", and an inbox's name is no secret. So the
 * server moves a key's inboxes to subjects that no other key can name: on the bus, "_INBOX.x.*" of
 * the key shop is "_INBOX.~shop~x.*". */
#pragma once

#include "auth/permissions.h"
#include "base/arena.h"
#include "base/vec.h"
#include "catalog/keys/stored_key.h"
#include "io/worker.h"
#include "proto/grants/key_grants.h"

#define KEY_INBOX_PREFIX LIT("_INBOX.")

typedef struct StreamGrant {
    Slice stream;
    unsigned access; /* bits of BucketAccess */
} StreamGrant;

typedef struct KeyRights {
    Arena *arena; /* has this struct and its texts */
    Slice name;
    Slice inbox;               /* "_INBOX.~shop~" */
    Slice stream_names;        /* for RESTRICT_TO_STREAMS */
    Map streams;               /* name -> StreamGrant; of buckets too */
    Permissions *all;          /* without its inboxes */
    Permissions *subjects;     /* only those of --pub, --sub and the Redis channels */
    VEC(Slice) write_prefixes; /* of the rules in `all` for puts, such as "$KV.flags." */
} KeyRights;

/* domain: of this server's JetStream, or empty. */
KeyRights *key_rights_new(const StoredKey *key, Slice domain);
void key_rights_free(KeyRights *rights);
bool key_rights_have(const KeyRights *rights, Slice stream, unsigned access);
/* True only if `all` permits it. Puts have too many subjects for the cache of permissions. */
static inline bool key_rights_permit_put(const KeyRights *rights, Slice subject) {
    for (size_t i = 0; i < rights->write_prefixes.len; i++)
        if (slice_starts_with(subject, rights->write_prefixes.at[i]))
            return subject.len > rights->write_prefixes.at[i].len;
    return false;
}
/* "key shop lacks --pub orders.new", for the turn. */
Slice key_rights_lack(const KeyRights *rights, Worker *home, KeyGrantKind kind, Slice subject);

/* The subject on the bus: in arena for an inbox that is not moved yet, else subject itself. */
Slice key_rights_move_inbox(const KeyRights *rights, Slice subject, Arena *arena);
/* The other way round. */
Slice key_rights_restore_inbox(const KeyRights *rights, Slice subject, Arena *arena);
static inline bool key_rights_own_inbox(const KeyRights *rights, Slice subject) {
    return slice_starts_with(subject, rights->inbox);
}

/* What key_publish.h has to look at. */
typedef enum KeyAction {
    ACTION_PLAIN,
    ACTION_LIST,
    ACTION_INFO,
    ACTION_CREATE,
    ACTION_UPDATE,
    ACTION_PURGE,
    ACTION_CREATE_CONSUMER,
    ACTION_USE_CONSUMER,
    ACTION_TOUCH,
    ACTION_TRANSACTION,
} KeyAction;

/* The form in which clients understand an error. */
typedef enum KeyErrorForm {
    ERROR_BY_RECEIVER, /* as JSON if a stream takes the subject, else as no responders */
    ERROR_AS_JSON,
    ERROR_AS_STATUS,
    ERROR_AS_NO_RESPONDERS,
    ERROR_AS_REFUSED_ACK,
} KeyErrorForm;

typedef struct KeyTarget {
    Slice stream;    /* empty: the subject names none */
    unsigned access; /* that the subject needs; 0: any */
    KeyAction action;
    KeyErrorForm error_form;
} KeyTarget;

/* What a publish to subject, which has no domain, is about. The name lies in subject or arena. */
KeyTarget key_target_of(Slice subject, Arena *arena);
/* Empty: subject is no ack. */
Slice key_stream_of_ack(Slice subject);
