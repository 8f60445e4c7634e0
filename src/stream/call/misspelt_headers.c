#include "stream/call/misspelt_headers.h"

#include "base/near_name.h"
#include "proto/headers.h"

typedef struct KnownHeader {
    Slice name;        /* empty: the end of the table */
    const char *words; /* synonyms of what follows its prefix, as near_name_is_among takes them */
} KnownHeader;

static const KnownHeader of_gets[] = {
    {LIT("HW-Min-Seq"), "min* at_least* after_seq* wait_seq* wait_for_seq*"},
    {LIT("HW-Linearizable"), "linear* consistent* consistency strong*"},
    {LIT("HW-Max-Wait"), "max_wait* wait timeout"},
    {LIT("HW-If-Not-Seq"), "if_not* if_none_match if_modified* if_seq*"},
    {LIT("HW-As-Of-Time"), "as_of_time* as_of_date at_time up_to_time"},
    {LIT("HW-As-Of-Seq"), "as_of as_of_seq* as_of_rev* at_seq* up_to_seq*"},
    {{0}, NULL},
};

static const KnownHeader of_publishes[] = {
    {LIT("HW-Lease-Ended"), ""},
    {LIT("HW-Lease-Bind"), "bind* lease_bind* lease_bound* lease_subject lease_inbox"},
    {LIT("HW-Lease"), "lease* lock ttl"},
    {LIT("HW-Want-Current"), "want* return_current get_current"},
    {{0}, NULL},
};

static const KnownHeader standard[] = {
    {LIT("Nats-Msg-Id"), "message_id id"},
    {LIT("Nats-TTL"), "msg_ttl message_ttl expire* expiry max_age"},
    {LIT("Nats-Rollup"), ""},
    {LIT("Nats-Expected-Stream"), ""},
    {LIT("Nats-Expected-Last-Msg-Id"), "expected_last_message_id expected_msg_id"},
    {LIT("Nats-Expected-Last-Sequence"), "expected_last_seq"},
    {LIT("Nats-Expected-Last-Subject-Sequence"), "expect*"},
    {LIT("Nats-Expected-Last-Subject-Sequence-Subject"), ""},
    {LIT("Nats-Schedule"), "schedule_at delay"},
    {LIT("Nats-Scheduler"), ""},
    {LIT("Nats-Schedule-Next"), ""},
    {LIT("Nats-Schedule-Rollup"), ""},
    {LIT("Nats-Schedule-Source"), ""},
    {LIT("Nats-Schedule-Target"), "schedule_subject"},
    {LIT("Nats-Schedule-Time-Zone"), ""},
    {LIT("Nats-Schedule-TTL"), ""},
    {LIT("KV-Operation"), "op"},
    {{0}, NULL},
};

/* Cuts prefix, in any case, and the separator behind it. */
static bool cut_prefix(Slice *name, Slice prefix) {
    if (name->len <= prefix.len || (name->ptr[0] | 0x20) != prefix.ptr[0] ||
        !slice_equal_ignoring_case(slice_first(*name, prefix.len), prefix))
        return false;
    const char next = name->ptr[prefix.len];
    *name = slice_from_at(*name, prefix.len + (next == '-' || next == '_'));
    return true;
}

static Slice behind_prefix(Slice name) {
    return slice_from_at(name, slice_find(name, '-') + 1);
}

static bool is_known(const KnownHeader *table, Slice name) {
    for (const KnownHeader *known = table; known->name.len; known++)
        if (slice_equal(name, known->name))
            return true;
    return false;
}

/* The following return the header that rest, a name without its prefix, stands for; empty: none. */

static Slice find_equal(const KnownHeader *table, Slice rest) {
    for (const KnownHeader *known = table; known->name.len; known++)
        if (near_name_is_among(rest, behind_prefix(known->name).ptr))
            return known->name;
    return (Slice){0};
}

static Slice find_near(const KnownHeader *table, Slice rest) {
    NearName near = near_name_of(rest);
    const KnownHeader *known;

    for (known = table; known->name.len; known++)
        near_name_try(&near, behind_prefix(known->name));
    for (known = table; known->name.len; known++)
        if (near_name_is_typo(&near) ? near.best.ptr == behind_prefix(known->name).ptr
                                     : near_name_is_among(rest, known->words))
            break;
    return known->name;
}

/* Most headers are standard ones or the application's, and cost a few comparisons of a byte. */
static Slice find_meant(Slice name, HeaderUse use) {
    const KnownHeader *ours = use == HEADERS_OF_GET ? of_gets : of_publishes;
    const bool checks_standard = use == HEADERS_OF_TRANSACTION;
    Slice rest = name;

    if (is_known(ours, name) || slice_equal(name, LIT("HW-Author")) ||
        (checks_standard && is_known(standard, name)))
        return (Slice){0};
    (void)cut_prefix(&rest, LIT("x"));
    const bool has_our_prefix = cut_prefix(&rest, LIT("hw")) || cut_prefix(&rest, LIT("holdwater"));
    /* A name without a prefix may be part of a message, but not of a get. */
    if (!has_our_prefix && !cut_prefix(&rest, LIT("nats")) && use != HEADERS_OF_GET &&
        !(checks_standard && cut_prefix(&rest, LIT("kv"))))
        return (Slice){0};
    const Slice meant = has_our_prefix ? find_near(ours, rest) : find_equal(ours, rest);
    return meant.len || !checks_standard ? meant : find_near(standard, rest);
}

Slice misspelt_header_find(Slice block, HeaderUse use, Arena *arena) {
    Slice name, value;

    for (size_t at = 0; header_next(block, &at, &name, &value);) {
        const NearName near = {.best = find_meant(name, use)};
        if (!near.best.len)
            continue;
        Buf text = {0};
        buf_append(&text, name);
        near_name_write(&near, "", &text);
        const Slice copy = arena_copy(arena, buf_slice(&text));
        buf_done(&text);
        return copy;
    }
    return (Slice){0};
}
