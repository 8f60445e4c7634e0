/* Effect: what an entry of a stream's log does to its users' data, as far as the entry alone tells.
 *
 * Expiry, limits and acks have no entry that removes, and the server's own removals are left out:
 * ended leases, lifecycle rules, chunks and old markers. An entry that was refused or found nothing
 * looks like any other, so only a restore shows whether something was lost. */
#pragma once

#include "base/vec.h"
#include "store/format/record.h"

typedef enum EffectKind {
    EFFECT_WRITE,
    EFFECT_DELETE,   /* of one key, object, version or message */
    EFFECT_PURGE,    /* of any number */
    EFFECT_DELETION, /* of the stream */
} EffectKind;

typedef struct Effect {
    EffectKind kind;
    int64_t time_ns;
    Slice subject;    /* borrowed from the entry; of a purge, its filter. May be empty */
    bool may_be_part; /* of a large purge (split_purge.h) */
} Effect;
typedef VEC(Effect) Effects;

/* Appends those of an entry of the stream with that name, in their order. */
void effects_add_entry(Effects *effects, Slice stream, const Record *entry);
/* Cuts the next part off the payload of a RECORD_TRANSACTION, as an entry of the part's stream. */
bool transaction_cut_part(Record *transaction, Record *out_entry);
