/* The limits of an account hold for the whole cluster, and each replica counts. Once a second each
 * server tells the others what it holds of the accounts that have such a limit, and which
 * accounts have JetStream there. */
#include <string.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/stream/usage.h"

/* CATALOG_USAGE, little-endian: one for each account or tier, with the account's name behind it. */
typedef struct __attribute__((packed)) UsageSaid {
    uint64_t file, memory;
    uint32_t name_len;
    uint8_t tier;
} UsageSaid;

enum { SUMS_OF_ACCOUNT = 1 + JETSTREAM_TIERS };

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

static void add_up(const JetStream *js, Slice body, UsageSaid *sums) {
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
        UsageSaid *sum = &sums[account_index(account) * SUMS_OF_ACCOUNT + said.tier];
        sum->file += said.file;
        sum->memory += said.memory;
    }
}

void catalog_share_usage(Catalog *catalog) {
    JetStream *js = catalog->js;
    size_t count = js->account_count * SUMS_OF_ACCOUNT;
    UsageSaid *sums = arena_alloc(js->home->turn, count * sizeof *sums);
    const Member *member;

    tell_own(js);
    memset(sums, 0, count * sizeof *sums);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) && remote_server_is_online(member->server, js->home->now_ns))
            add_up(js, buf_slice(&member->usage), sums);
    for (size_t i = 0; i < count; i++) {
        size_t account = i / SUMS_OF_ACCOUNT;
        unsigned tier = (unsigned)(i % SUMS_OF_ACCOUNT);
        if (!is_limited(js, account, tier))
            continue;
        usage_set_elsewhere(js, account, tier, STORAGE_FILE, sums[i].file);
        usage_set_elsewhere(js, account, tier, STORAGE_MEMORY, sums[i].memory);
    }
}

void catalog_on_usage(Catalog *catalog, Slice server, Slice body) {
    Member *member = members_find_peer(catalog->members, server);

    if (!member)
        return;
    buf_clear(&member->usage);
    buf_append(&member->usage, body);
}
