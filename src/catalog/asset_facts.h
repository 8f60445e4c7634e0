/* AssetFacts: what the catalog's entries and its saved state say of one stream. JSON; see
 * docs/internals/format.md. */
#pragma once

#include "stream/config/assignment.h"
#include "stream/config/stream_config.h"

typedef struct AssetFacts {
    uint64_t group;
    int64_t created_ns;
    bool is_update;
    bool is_hidden; /* a stream that is going to be restored */
    bool is_reveal; /* the hidden stream of that group is whole: it gets its name, or goes */
    Assignment assignment;
    Slice config;
    Slice origin; /* saved state: the config that a cancel goes back to; may be empty */
} AssetFacts;

/* config stands for that of facts. */
void asset_facts_write(Buf *out, const AssetFacts *facts, const StreamConfig *config);
/* ERR_CORRUPT. Slices borrow from json. */
MUST_CHECK Status asset_facts_read(Slice json, Arena *arena, AssetFacts *out_facts);
