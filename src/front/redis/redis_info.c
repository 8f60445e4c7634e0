/* INFO and CONFIG GET. Memory and eviction are those of the selected database. What its leader has
 * not told in time is left out. Clients and commands are those of the login's account. */
#include <limits.h>

#include "base/ascii.h"
#include "front/redis/redis_survey.h"
#include "io/clock.h"
#include "proto/redis/redis_key.h"

enum { S_PER_DAY = 24 * 3600 };

static const char *policy_of(RedisSize size) {
    return size.evicts ? "allkeys-lru" : "noeviction";
}

/* ---- INFO ---- */

typedef void SectionWriter(const RedisConnection *connection, const RedisSizes *sizes, Buf *out);

static void write_server(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    const RedisPort *port = connection->port;
    const unsigned long long up_s = (clock_mono_ns() - port->start_ns) / NS_PER_S;

    buf_printf(out,
               "redis_version:" REDIS_VERSION "\r\nserver_name:holdwater\r\n"
               "redis_mode:standalone\r\nos:Linux\r\narch_bits:%zu\r\nrun_id:%.*s\r\n"
               "tcp_port:%u\r\nuptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
               sizeof(void *) * CHAR_BIT, SLICE_ARG(port->facts.server_id), port->facts.port, up_s,
               up_s / S_PER_DAY);
}

static void write_clients(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    buf_printf(out, "connected_clients:%llu\r\nblocked_clients:%llu\r\n",
               (unsigned long long)sizes->counts.connected,
               (unsigned long long)sizes->counts.blocked);
}

static void write_bytes(Buf *out, const char *field, uint64_t bytes) {
    const char *unit = "BKMGT";
    double scaled = (double)bytes;

    for (; scaled >= 1024 && unit[1]; unit++)
        scaled /= 1024;
    buf_printf(out, "%s:%llu\r\n%s_human:%.*f%c\r\n", field, (unsigned long long)bytes, field,
               *unit == 'B' ? 0 : 2, scaled, *unit);
}

static void write_memory(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    if (!sizes->selected.is_known)
        return;
    write_bytes(out, "used_memory", sizes->selected.bytes);
    write_bytes(out, "maxmemory", sizes->selected.bytes_max);
    buf_printf(out, "maxmemory_policy:%s\r\n", policy_of(sizes->selected));
}

static void write_persistence(const RedisConnection *connection, const RedisSizes *sizes,
                              Buf *out) {
    buf_append_lit(out, "loading:0\r\nasync_loading:0\r\nrdb_bgsave_in_progress:0\r\n"
                        "aof_enabled:1\r\naof_rewrite_in_progress:0\r\n");
}

static void write_stats(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    buf_printf(out, "total_connections_received:%llu\r\ntotal_commands_processed:%llu\r\n",
               (unsigned long long)sizes->counts.total_connections,
               (unsigned long long)sizes->counts.commands);
}

static void write_replication(const RedisConnection *connection, const RedisSizes *sizes,
                              Buf *out) {
    if (redis_has_majority(connection->worker))
        buf_append_lit(out, "role:master\r\n");
    else
        buf_append_lit(out, "role:slave\r\nmaster_link_status:down\r\n");
    buf_append_lit(out, "connected_slaves:0\r\nmaster_repl_offset:0\r\n");
}

static void write_cluster(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    buf_append_lit(out, "cluster_enabled:0\r\n");
}

/* Nothing counts the keys that expire, but parsers need the fields. */
static void write_keyspace(const RedisConnection *connection, const RedisSizes *sizes, Buf *out) {
    for (size_t i = 0; i < sizes->len; i++)
        if (sizes->at[i].keys)
            buf_printf(out, "db%zu:keys=%llu,expires=0,avg_ttl=0\r\n", i,
                       (unsigned long long)sizes->at[i].keys);
}

static const struct {
    const char *name;
    SectionWriter *write;
    unsigned needs;
} SECTIONS[] = {
    {"Server", write_server},
    {"Clients", write_clients, SURVEY_COUNTS},
    {"Memory", write_memory, SURVEY_SELECTED},
    {"Persistence", write_persistence},
    {"Stats", write_stats, SURVEY_COUNTS},
    {"Replication", write_replication},
    {"Cluster", write_cluster},
    {"Keyspace", write_keyspace, SURVEY_ALL},
};
enum { SECTION_COUNT = sizeof SECTIONS / sizeof SECTIONS[0] };

static void write_info(const RedisConnection *connection, const RedisSizes *sizes, unsigned choice,
                       RespOut out) {
    Buf text = {0};

    for (unsigned i = 0; i < SECTION_COUNT; i++) {
        if (!(choice & 1u << i))
            continue;
        buf_printf(&text, "%s# %s\r\n", text.len ? "\r\n" : "", SECTIONS[i].name);
        SECTIONS[i].write(connection, sizes, &text);
    }
    resp_write_verbatim(out, buf_slice(&text));
    buf_done(&text);
}

static bool asks_for(RedisArgs args, const char *section) {
    for (size_t i = 1; i < args.len; i++)
        if (redis_is_word(args.at[i], section) || redis_is_word(args.at[i], "default") ||
            redis_is_word(args.at[i], "all") || redis_is_word(args.at[i], "everything"))
            return true;
    return args.len == 1;
}

void redis_run_info(RedisConnection *connection, RedisArgs args, RespOut out) {
    enum { NAMES_MAX = 64 };
    unsigned scope = 0, choice = 0;

    if (args.len > 1 + NAMES_MAX) {
        redis_write_arity_error(out, LIT("info"));
        return;
    }
    for (unsigned i = 0; i < SECTION_COUNT; i++) {
        if (!asks_for(args, SECTIONS[i].name))
            continue;
        choice |= 1u << i;
        scope |= SECTIONS[i].needs;
    }
    redis_survey(connection, scope, write_info, choice, out);
}

/* ---- CONFIG GET ---- */

enum { DATABASES, PORT, BULK_MAX, MAXMEMORY, POLICY };

static const struct {
    const char *name;
    const char *value; /* It is NULL if it varies. */
} PARAMETERS[] = {
    [DATABASES] = {"databases"},
    [PORT] = {"port"},
    [BULK_MAX] = {"proto-max-bulk-len"},
    [MAXMEMORY] = {"maxmemory"},
    [POLICY] = {"maxmemory-policy"},
    {"appendonly", "yes"},
    {"save", ""},
    {"timeout", "0"},
    {"cluster-enabled", "no"},
    {"notify-keyspace-events", ""},
};
enum {
    PARAMETER_COUNT = sizeof PARAMETERS / sizeof PARAMETERS[0],
    OF_DATABASE = 1u << MAXMEMORY | 1u << POLICY,
};

static void write_value(const RedisConnection *connection, const RedisSizes *sizes, unsigned which,
                        RespOut out) {
    const uint64_t numbers[] = {[DATABASES] = sizes->len,
                                [PORT] = connection->port->facts.port,
                                [BULK_MAX] = client_payload_max(connection->client),
                                [MAXMEMORY] = sizes->selected.bytes_max};

    if (which < POLICY)
        redis_write_digits(out, numbers[which]);
    else
        redis_write_text(out,
                         which == POLICY ? policy_of(sizes->selected) : PARAMETERS[which].value);
}

static void write_config(const RedisConnection *connection, const RedisSizes *sizes,
                         unsigned choice, RespOut out) {
    if (!sizes->selected.is_known)
        choice &= ~(unsigned)OF_DATABASE;
    resp_write_map(out, (size_t)__builtin_popcount(choice));
    for (unsigned i = 0; i < PARAMETER_COUNT; i++) {
        if (!(choice & 1u << i))
            continue;
        redis_write_text(out, PARAMETERS[i].name);
        write_value(connection, sizes, i, out);
    }
}

/* No name is so long that a longer pattern is needed. */
static unsigned match_parameters(Slice pattern) {
    char lower[128];
    unsigned choice = 0;

    if (pattern.len > sizeof lower)
        return 0;
    for (size_t i = 0; i < pattern.len; i++)
        lower[i] = ascii_lower(pattern.ptr[i]);
    for (unsigned i = 0; i < PARAMETER_COUNT; i++)
        if (redis_key_matches(slice_from(lower, pattern.len), slice_of_text(PARAMETERS[i].name)))
            choice |= 1u << i;
    return choice;
}

void redis_run_config(RedisConnection *connection, RedisArgs args, RespOut out) {
    enum { PATTERNS_MAX = 64 };
    unsigned choice = 0;

    if (!redis_is_word(args.at[1], "get")) {
        redis_refuse_subcommand(connection, args, out);
        return;
    }
    if (!redis_check_arity(connection, args, 3, 2 + PATTERNS_MAX, out))
        return;
    for (size_t i = 2; i < args.len; i++)
        choice |= match_parameters(args.at[i]);
    redis_survey(connection, choice & OF_DATABASE ? SURVEY_SELECTED : 0, write_config, choice, out);
}
