#include "admin/redis/copy_command.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/redis/copy_run.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/timefmt_period.h"

enum { BUCKET_NAME_MAX = 252, SOURCE_NAME_MAX = 300, DAY_S = 24 * 3600, TTL_DAYS_MAX = 36500 };

typedef struct CopyCommand {
    Copy copy;
    const char *from, *match, *follow, *verify; /* NULL: not given */
    const char *sentinel_master, *allow_mass_delete, *ttl;
    Arena *arena;
} CopyCommand;

static AtomicCount stops;

/* Each write is complete by itself, so the copy may end anywhere. */
static void on_interrupt(int number) {
    static const char text[] = "copy-redis: interrupted. Run the same command again to go on.\n";
    (void)!write(STDERR_FILENO, text, sizeof text - 1);
    _exit(EXIT_NOT_DONE);
}

static void on_stop(int number) {
    if (atomic_count_get(&stops))
        on_interrupt(number);
    atomic_count_set(&stops, 1);
}

static void handle_signals(CopyMode mode) {
    const struct sigaction action = {.sa_handler = mode == MODE_FOLLOW ? on_stop : on_interrupt,
                                     .sa_flags = SA_RESTART};
    (void)sigaction(SIGTERM, &action, NULL);
    (void)sigaction(SIGINT, &action, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
}

static void read_flags(CopyCommand *command, const Arguments *arguments) {
    Target *target = &command->copy.target;
    RedisOptions *redis = &command->copy.shards.given.source.options;

    command->from = flag_text(arguments, "from");
    command->ttl = flag_text(arguments, "ttl");
    command->match = flag_text(arguments, "match");
    command->follow = flag_text(arguments, "follow");
    command->verify = flag_text(arguments, "verify");
    command->sentinel_master = flag_text(arguments, "sentinel-master");
    command->allow_mass_delete = flag_text(arguments, "allow-mass-delete");
    command->copy.source_name = flag_text(arguments, "source-name");
    redis->tls_ca = flag_text(arguments, "from-tlsca");
    redis->tls_cert = flag_text(arguments, "from-tlscert");
    redis->tls_key = flag_text(arguments, "from-tlskey");
    target->bucket = flag_text(arguments, "bucket");
    target->admin.operator_dir = flag_text(arguments, "operator-dir");
    target->admin.side.urls = flag_text(arguments, "to");
    side_read_login_flags(&target->admin.side, arguments, "to-");
}

static bool is_bucket_name(const char *name) {
    size_t len = 0;
    while (isalnum((unsigned char)name[len]) || name[len] == '-' || name[len] == '_')
        len++;
    return len > 0 && len <= BUCKET_NAME_MAX && name[len] == '\0';
}

/* It becomes the value of a header. */
static bool is_source_name(const char *name) {
    size_t len = 0;
    while (isgraph((unsigned char)name[len]))
        len++;
    return len > 0 && len <= SOURCE_NAME_MAX && name[len] == '\0';
}

/* A period, or seconds without a unit as in Redis. */
static bool parse_ttl(Slice text, json_int_t *out_ns) {
    uint64_t seconds;
    int64_t ns;

    if (slice_parse_u64(text, &seconds) == OK && seconds <= (uint64_t)TTL_DAYS_MAX * DAY_S)
        ns = (int64_t)seconds * NS_PER_S;
    else if (period_parse(text, &ns) != OK)
        return false;
    if (ns < NS_PER_S || ns % NS_PER_S)
        return false;
    *out_ns = ns;
    return true;
}

/* A copy does not fall back to a server on this host. */
static bool names_servers(const Admin *admin) {
    const char *urls = getenv("NATS_URL"), *folder = getenv("HOLDWATER_OPERATOR_DIR");
    return admin->side.urls || admin->operator_dir || (urls && urls[0]) || (folder && folder[0]);
}

/* NULL: nothing is wrong. */
static const char *check_flags(CopyCommand *command) {
    Target *target = &command->copy.target;
    RedisOptions *redis = &command->copy.shards.given.source.options;

    if (!command->from)
        command->from = getenv("REDIS_URL");
    if (!command->from || !names_servers(&target->admin) || !target->bucket)
        return "--from (or REDIS_URL), --to (or NATS_URL, or --operator-dir) and --bucket are "
               "needed";
    if (command->copy.source_name && !is_source_name(command->copy.source_name))
        return "--source-name takes up to 300 ASCII characters without spaces";
    if (!is_bucket_name(target->bucket))
        return "the name of a bucket consists of letters, digits, - and _";
    if (command->follow && command->verify)
        return "--verify only compares, and cannot follow";
    if (command->match && !command->match[0])
        return "--match needs a pattern";
    if (target->admin.side.nkey && target->admin.side.creds)
        return "--to-creds and --to-nkey exclude each other";
    if (command->ttl && !parse_ttl(slice_of_text(command->ttl), &target->ttl_ns))
        return "--ttl takes a duration in whole seconds, such as 90s, 30m, 12h or 14d";
    const char *mistake =
        redis_url_parse(slice_of_text(command->from), command->arena, &redis->url);
    if (mistake) {
        buf_printf(command->copy.error, "--from is no URL of Redis: %s", mistake);
        return buf_text(command->copy.error);
    }
    redis->url.is_tls |= redis->tls_ca || redis->tls_cert;
    return NULL;
}

static int run(CopyCommand *command) {
    Source *source = &command->copy.shards.given.source;
    RedisUrl *url = &source->options.url;
    const char *password = getenv("REDISCLI_AUTH");
    Copy *copy = &command->copy;

    if (password && url->password.len == 0)
        url->password = slice_of_text(password);
    if (command->sentinel_master)
        buf_append(&source->sentinels.master, slice_of_text(command->sentinel_master));
    source->sentinels.password = getenv("REDIS_SENTINEL_AUTH");
    source->link = (RedisLink){.options = &source->options, .error = copy->error};
    copy->allows_mass_delete = command->allow_mass_delete != NULL;
    copy->mode = command->follow ? MODE_FOLLOW : command->verify ? MODE_VERIFY : MODE_COPY;
    copy->pattern = slice_of_text(command->match ? command->match : "*");
    copy->target.admin.side.is_persistent = true;
    copy->target.admin.side.program = "holdwater copy-redis";
    copy->batch.arena = arena_new();

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    handle_signals(copy->mode);
    const int code = copy_run(copy, &stops);
    shards_close(&copy->shards);
    target_close(&copy->target);
    (void)nats_CloseAndWait(SIDE_CLOSE_MS);
    key_set_clear(&copy->pending);
    key_set_clear(&copy->suspects);
    key_set_clear(&copy->with_groups);
    map_done_with_values(&copy->skipped);
    buf_done(&copy->origin);
    buf_done(&copy->doubtful_origin);
    arena_free(copy->batch.arena);
    return code;
}

int copy_command_run(const Arguments *arguments) {
    CopyCommand *command = mem_zalloc(sizeof *command);
    int code = EXIT_NOT_DONE;

    command->arena = arena_new_small();
    command->copy.error = &command->copy.target.admin.error;
    read_flags(command, arguments);
    const char *mistake = check_flags(command);
    if (mistake)
        code = arguments_refuse(arguments, "%s", mistake);
    else if (flag_number(arguments, "replicas", 1, REPLICAS_MAX, &command->copy.target.replicas))
        code = run(command);
    buf_done(command->copy.error);
    arena_free(command->arena);
    mem_free(command);
    return code;
}
