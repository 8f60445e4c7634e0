#include "admin/redis/redis_status.h"

#include <stdio.h>
#include <string.h>

static Slice info_field(Slice info, const char *name) {
    for (Slice line, key; slice_cut(&info, '\n', &line);)
        if (slice_cut(&line, ':', &key) && slice_equal(key, slice_of_text(name)))
            return slice_trim(line);
    return LIT("");
}

static bool info_has(Slice info, const char *name, const char *value) {
    return slice_equal(info_field(info, name), slice_of_text(value));
}

static uint64_t info_number(Slice info, const char *name) {
    uint64_t number;
    return slice_parse_u64(info_field(info, name), &number) == OK ? number : 0;
}

static RedisRole role_in_info(Slice info) {
    if (info_field(info, "sentinel_masters").len)
        return ROLE_SENTINEL;
    if (info_has(info, "role", "master"))
        return ROLE_PRIMARY;
    if (!info_field(info, "role").len)
        return ROLE_UNKNOWN;
    return info_has(info, "master_link_status", "up") ? ROLE_REPLICA : ROLE_REPLICA_DISCONNECTED;
}

static RedisRole role_in_hello(const redisReply *hello) {
    const Slice mode = reply_member(hello, "mode"), role = reply_member(hello, "role");

    if (slice_equal(mode, LIT("sentinel")))
        return ROLE_SENTINEL;
    if (!(slice_equal(mode, LIT("standalone")) || slice_equal(mode, LIT("cluster"))) || !role.len)
        return ROLE_UNKNOWN;
    return slice_equal(role, LIT("master")) ? ROLE_PRIMARY : ROLE_REPLICA_WITHOUT_INFO;
}

static void find_other_databases(RedisStatus *status, Slice info, uint64_t own) {
    uint64_t number;

    for (Slice line; slice_cut(&info, '\n', &line);) {
        const Slice name = slice_first(line, slice_find(line, ':'));
        const size_t len = strlen(status->other_databases);
        if (slice_starts_with(name, LIT("db")) &&
            slice_parse_u64(slice_from_at(name, 2), &number) == OK && number != own)
            (void)snprintf(status->other_databases + len, sizeof status->other_databases - len,
                           "%s%llu", len ? ", " : "", (unsigned long long)number);
    }
}

bool redis_status_read(RedisLink *link, RedisStatus *out_status) {
    redis_send(link, "INFO");
    OWNED_REPLY *reply = redis_read_optional(link, "INFO");
    if (!reply)
        return false;
    const Slice info = reply->type == REDIS_REPLY_STRING ? reply_text(reply) : LIT("");
    RedisStatus status = {
        .role = role_in_info(info),
        .is_cluster = info_has(info, "cluster_enabled", "1"),
        .id = replication_id_from(info_field(info, "master_replid")),
        .previous_id = replication_id_from(info_field(info, "master_replid2")),
        .offset = info_number(info, "slave_repl_offset"),
        .used_memory = info_number(info, "used_memory"),
        .maxmemory = info_number(info, "maxmemory"),
        .evicted_keys = info_number(info, "evicted_keys"),
    };
    find_other_databases(&status, info, link->options->url.database);
    if (status.role == ROLE_UNKNOWN) {
        redis_send(link, "HELLO 2");
        OWNED_REPLY *hello = redis_read_optional(link, "HELLO");
        if (!hello)
            return false;
        status.role = role_in_hello(hello);
        status.is_cluster |= slice_equal(reply_member(hello, "mode"), LIT("cluster"));
    }
    *out_status = status;
    return true;
}
