/* The limits of an account hold for the whole cluster, and each replica counts. Once a second each
 * server tells the others what it holds of the accounts that have such a limit. */
#include <string.h>

#include "jetstream/catalog/catalog_private.h"
#include "jetstream/stream/usage.h"

/* CATALOG_USAGE, little-endian: one for each account, with its name behind it. */
typedef struct __attribute__((packed)) UsageSaid {
    uint64_t file, memory;
    uint32_t name_len;
} UsageSaid;

static void tell_own(JetStream *js) {
    Buf body = {0};

    for (size_t i = 0; i < js->account_count; i++) {
        const JetStreamAccountLimits *limits = jetstream_limits(js->options, i);
        if (limits->max_file < 0 && limits->max_memory < 0)
            continue;
        Slice name = account_name(bus_account(js->home->bus, i));
        const UsageSaid said = {usage_of_account(js, i, STORAGE_FILE),
                                usage_of_account(js, i, STORAGE_MEMORY), (uint32_t)name.len};
        if (said.file == 0 && said.memory == 0)
            continue;
        buf_append_bytes(&body, &said, sizeof said);
        buf_append(&body, name);
    }
    js->far_ops->tell(js->far_ops->cookie, (Slice){0}, CATALOG_USAGE, buf_slice(&body));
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
        if (!account || account_index(account) >= js->account_count)
            continue;
        sums[account_index(account)].file += said.file;
        sums[account_index(account)].memory += said.memory;
    }
}

void catalog_share_usage(Catalog *catalog) {
    JetStream *js = catalog->js;
    UsageSaid *sums = arena_alloc(js->home->turn, js->account_count * sizeof *sums);
    const Member *member;

    tell_own(js);
    memset(sums, 0, js->account_count * sizeof *sums);
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (!member_is_gone(member) && far_server_is_online(member->server, js->home->now_ns))
            add_up(js, buf_slice(&member->usage), sums);
    for (size_t i = 0; i < js->account_count; i++) {
        usage_set_elsewhere(js, i, STORAGE_FILE, sums[i].file);
        usage_set_elsewhere(js, i, STORAGE_MEMORY, sums[i].memory);
    }
}

void catalog_on_usage(Catalog *catalog, Slice server, Slice body) {
    Member *member = members_find_peer(catalog->members, server);

    if (!member)
        return;
    buf_clear(&member->usage);
    buf_append(&member->usage, body);
}
