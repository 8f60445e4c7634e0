/* The limits of an account hold for the whole cluster, and each replica counts. Once a second each
 * server tells the others what it holds of the accounts that have such a limit, and which
 * accounts have JetStream there. A replica counts while it is assigned: where its server is away,
 * or has yet to catch up, the size of its stream stands in for the report. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "catalog/catalog_private.h"
#include "catalog/meta/stream_sizes.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/usage.h"

/* CATALOG_USAGE, little-endian: one for each account or tier, with the account's name behind it. */
typedef struct __attribute__((packed)) UsageSaid {
    uint64_t file, memory;
    uint32_t name_len;
    uint8_t tier;
} UsageSaid;

enum { SUMS_OF_ACCOUNT = 1 + JETSTREAM_TIERS };

/* What an account, or one of its tiers, holds of one storage on the other servers. */
typedef struct Elsewhere {
    uint64_t reported; /* by those that are online */
    uint64_t assigned; /* to these; they hold at least so much once they have caught up */
    uint64_t absent;   /* assigned to the others */
} Elsewhere;

typedef struct Sums {
    Elsewhere of[2]; /* by Storage */
} Sums;

/* The first UsageSaid may have this tier, which older releases pass over. Instead of a name it has
 * a hash of the name of each account with JetStream. A server with more of them lists none. */
enum { TIER_OF_LIST = UINT8_MAX, LISTED_MAX = 1024 };

/* tier 0: the account as a whole. */
static bool is_limited(const JetStream *js, size_t account, unsigned tier) {
    const JetStreamAccountLimits *limits = jetstream_limits(js->options, account);
    return tier ? limits->tiers != NULL : limits->max_file >= 0 || limits->max_memory >= 0;
}

static void write_list(const JetStream *js, Buf *out) {
    Buf hashes = {0};

    for (size_t i = 0; i < js->account_count; i++) {
        Slice name = account_name(bus_account(js->home->bus, i));
        uint64_t hash = hash_checksum(name.ptr, name.len);
        if (js->options->account_is_enabled[i])
            buf_append_bytes(&hashes, &hash, sizeof hash);
    }
    if (hashes.len <= LISTED_MAX * sizeof(uint64_t)) {
        const UsageSaid said = {.name_len = (uint32_t)hashes.len, .tier = TIER_OF_LIST};
        buf_append_bytes(out, &said, sizeof said);
        buf_append(out, buf_slice(&hashes));
    }
    buf_done(&hashes);
}

bool catalog_server_lacks_account(const Catalog *catalog, uint32_t server, Slice account) {
    Slice body = buf_slice(&members_find(catalog->members, server)->usage);
    uint64_t hash = hash_checksum(account.ptr, account.len);
    UsageSaid said;

    if (server == members_own_number(catalog->members))
        return !jetstream_enabled_account(catalog->js, account);
    if (body.len < sizeof said)
        return false;
    memcpy(&said, body.ptr, sizeof said);
    Slice hashes = slice_first(slice_from_at(body, sizeof said), said.name_len);
    for (size_t at = 0; at + sizeof hash <= hashes.len; at += sizeof hash)
        if (bytes_get_u64(hashes.ptr + at) == hash)
            return false;
    return said.tier == TIER_OF_LIST;
}

static void tell_own(JetStream *js) {
    Buf body = {0};

    write_list(js, &body);
    for (size_t i = 0; i < js->account_count * SUMS_OF_ACCOUNT; i++) {
        size_t account = i / SUMS_OF_ACCOUNT;
        uint8_t tier = (uint8_t)(i % SUMS_OF_ACCOUNT);
        if (!is_limited(js, account, tier))
            continue;
        Slice name = account_name(bus_account(js->home->bus, account));
        const UsageSaid said = {usage_of_account(js, account, tier, STORAGE_FILE),
                                usage_of_account(js, account, tier, STORAGE_MEMORY),
                                (uint32_t)name.len, tier};
        if (said.file == 0 && said.memory == 0)
            continue;
        buf_append_bytes(&body, &said, sizeof said);
        buf_append(&body, name);
    }
    js->remote_ops->tell(js->remote_ops->cookie, (Slice){0}, CATALOG_USAGE, buf_slice(&body));
    buf_done(&body);
}

static void add_up(const JetStream *js, Slice body, Sums *sums) {
    UsageSaid said;

    while (body.len >= sizeof said) {
        memcpy(&said, body.ptr, sizeof said);
        body = slice_from_at(body, sizeof said);
        if (said.name_len > body.len)
            return;
        const Account *account =
            bus_account_by_name(js->home->bus, slice_first(body, said.name_len));
        body = slice_from_at(body, said.name_len);
        if (!account || account_index(account) >= js->account_count || said.tier > JETSTREAM_TIERS)
            continue;
        Sums *sum = &sums[account_index(account) * SUMS_OF_ACCOUNT + said.tier];
        sum->of[STORAGE_FILE].reported += said.file;
        sum->of[STORAGE_MEMORY].reported += said.memory;
    }
}

/* The replicas of a stream on other servers that its account pays for. */
typedef struct Copies {
    uint64_t online, absent;
} Copies;

/* A replica that was lost counts until it has a successor, which will need that room. */
static Copies copies_of(const Catalog *catalog, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    const uint32_t own = members_own_number(catalog->members);
    Copies copies = {0};
    int64_t voters = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        if (assignment->marks[i] & MARK_LOST ||
            stream_replica_is_surplus(assignment, assignment->replicas[i]))
            continue;
        voters += !assignment_is_read(assignment, i);
        if (server != own)
            ++*(catalog_is_online(catalog, server) ? &copies.online : &copies.absent);
    }
    if (voters > 0 && voters < asset->config->num_replicas)
        copies.absent += (uint64_t)(asset->config->num_replicas - voters);
    return copies;
}

uint64_t catalog_absent_bytes(const Catalog *catalog, const Asset *asset) {
    return copies_of(catalog, asset).absent * asset->bytes;
}

/* The stream's worker may still count a replica that has just moved away from this server. */
static bool may_have_just_left(const Catalog *catalog, const Asset *asset) {
    return catalog->js->home->now_ns < asset->reassigned_ns + SERVER_SILENCE_NS &&
           !catalog_is_here(catalog, asset);
}

static void add_assigned(const Catalog *catalog, Sums *sums) {
    const JetStream *js = catalog->js;
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        const size_t account = asset->account ? account_index(asset->account) : SIZE_MAX;
        if (account >= js->account_count || asset->bytes == 0)
            continue;
        const unsigned tiers[] = {0, jetstream_tier_of(asset->config->num_replicas)};
        for (size_t i = 0; i < sizeof tiers / sizeof tiers[0]; i++) {
            if (!is_limited(js, account, tiers[i]))
                continue;
            const Copies copies = copies_of(catalog, asset);
            Elsewhere *sum = &sums[account * SUMS_OF_ACCOUNT + tiers[i]].of[asset->config->storage];
            sum->absent += copies.absent * asset->bytes;
            if (!may_have_just_left(catalog, asset))
                sum->assigned += copies.online * stream_sizes_least(asset->bytes);
        }
    }
}

static bool has_limits(const JetStream *js) {
    for (size_t account = 0; account < js->account_count; account++)
        if (is_limited(js, account, 0) || is_limited(js, account, 1))
            return true;
    return false;
}

static uint64_t total_of(Elsewhere sum) {
    return sum.absent + (sum.reported > sum.assigned ? sum.reported : sum.assigned);
}

void catalog_share_usage(Catalog *catalog) {
    JetStream *js = catalog->js;
    const size_t count = js->account_count * SUMS_OF_ACCOUNT;
    const Member *member;

    tell_own(js);
    if (!has_limits(js))
        return;
    Sums *sums = arena_zalloc(js->home->turn, count * sizeof *sums);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) && remote_server_is_online(member->server, js->home->now_ns))
            add_up(js, buf_slice(&member->usage), sums);
    add_assigned(catalog, sums);
    for (size_t i = 0; i < count; i++) {
        size_t account = i / SUMS_OF_ACCOUNT;
        unsigned tier = (unsigned)(i % SUMS_OF_ACCOUNT);
        if (!is_limited(js, account, tier))
            continue;
        usage_set_elsewhere(js, account, tier, STORAGE_FILE, total_of(sums[i].of[STORAGE_FILE]));
        usage_set_elsewhere(js, account, tier, STORAGE_MEMORY,
                            total_of(sums[i].of[STORAGE_MEMORY]));
    }
}

void catalog_on_usage(Catalog *catalog, Slice server, Slice body) {
    Member *member = members_find_peer(catalog->members, server);

    if (!member)
        return;
    buf_clear(&member->usage);
    buf_append(&member->usage, body);
}
