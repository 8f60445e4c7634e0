#include "admin/redis/copy_command.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "admin/flags.h"
#include "admin/redis/copy_run.h"
#include "base/mem.h"
#include "io/clock.h"
#include "proto/timefmt.h"

enum { BUCKET_NAME_MAX = 252, SOURCE_NAME_MAX = 300, DAY_S = 24 * 3600, TTL_DAYS_MAX = 36500 };

static const char usage[] =
    "usage: holdwater copy-redis [--from URL] [--to URLS] --bucket NAME [OPTION ...]\n"
    "\n"
    "Copies a running Redis or Valkey into a key-value bucket, with expiries. It only reads "
    "Redis.\n"
    "A second run writes only what differs, so after an interruption run the same command again.\n"
    "\n"
    "    --from URL      redis://user:password@host:6379/0, or rediss:// for TLS\n"
    "                    Default: $REDIS_URL. The password may also be in $REDISCLI_AUTH\n"
    "                    The address may be that of a Sentinel, or of any node of a Redis Cluster\n"
    "    --to URLS       nats://user:password@host:4222, separated by commas\n"
    "                    Default: $NATS_URL, with $NATS_USER, $NATS_PASSWORD and $NATS_CA\n"
    "    --operator-dir DIR   Or the folder \"operator\" of holdwater init, for its app user\n"
    "                    Default: $HOLDWATER_OPERATOR_DIR\n"
    "    --bucket NAME   It is created if it is missing\n"
    "    --replicas N    Of a new bucket (default: 3 in a cluster)\n"
    "    --ttl DURATION  The bucket's TTL, such as 30m or 14d, for what applications put later\n"
    "                    Copied keys keep the expiry that they have in Redis, or none\n"
    "    --match GLOB    Only these keys, as for SCAN\n"
    "    --follow        Then copy changes until SIGTERM or Ctrl-C\n"
    "    --verify        Only compare, and name each key that differs\n"
    "    --sentinel-master NAME   If the Sentinel monitors several primaries\n"
    "    --source-name NAME       Identifies this Redis in the bucket, whatever its address\n"
    "    --allow-mass-delete      Delete from the bucket what a restarted Redis has lost\n"
    "    --from-tlsca FILE, --from-tlscert FILE, --from-tlskey FILE\n"
    "    --to-tlsca FILE, --to-tlscert FILE, --to-tlskey FILE, --to-creds FILE, --to-nkey FILE\n"
    "\n"
    "Exit codes: 0 all copied or equal, 1 some keys differ, were skipped or evicted, 2 not done.\n";

typedef struct Command {
    Copy copy;
    const char *from, *match, *replicas, *follow, *verify, *help; /* NULL: not given */
    const char *sentinel_master, *allow_mass_delete, *ttl;
    Arena *arena;
} Command;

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

/* As flags_read. */
static int read_flags(Command *command, int argc, char **argv) {
    Side *to = &command->copy.target.admin.side;
    RedisOptions *redis = &command->copy.shards.given.source.options;
    const Flag flags[] = {
        {"from", &command->from},
        {"to", &to->urls},
        {"operator-dir", &command->copy.target.admin.operator_dir},
        {"bucket", &command->copy.target.bucket},
        {"replicas", &command->replicas},
        {"ttl", &command->ttl},
        {"match", &command->match},
        {"follow", &command->follow, true},
        {"verify", &command->verify, true},
        {"sentinel-master", &command->sentinel_master},
        {"source-name", &command->copy.source_name},
        {"allow-mass-delete", &command->allow_mass_delete, true},
        {"from-tlsca", &redis->tls_ca},
        {"from-tlscert", &redis->tls_cert},
        {"from-tlskey", &redis->tls_key},
        {"to-tlsca", &to->tls_ca},
        {"to-tlscert", &to->tls_cert},
        {"to-tlskey", &to->tls_key},
        {"to-creds", &to->creds},
        {"to-nkey", &to->nkey},
        {"help", &command->help, true},
    };
    return flags_read(flags, sizeof flags / sizeof flags[0], argc, argv);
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

/* A duration, days, or seconds without a unit as in Redis. */
static bool parse_ttl(Slice text, json_int_t *out_ns) {
    const bool is_days = slice_ends_with(text, LIT("d"));
    const uint64_t unit_s = is_days ? DAY_S : 1;
    uint64_t count;
    int64_t ns;

    if (slice_parse_u64(slice_first(text, text.len - is_days), &count) == OK &&
        count <= (uint64_t)TTL_DAYS_MAX * DAY_S / unit_s)
        ns = (int64_t)(count * unit_s) * NS_PER_S;
    else if (duration_parse(text, &ns) != OK)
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
static const char *check_flags(Command *command) {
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
    if (!flag_number(command->replicas, 1, REPLICAS_MAX, &target->replicas))
        return "--replicas takes a number from 1 to 5";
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

static int run(Command *command) {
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
    map_done_with_values(&copy->skipped);
    buf_done(&copy->origin);
    buf_done(&copy->doubtful_origin);
    arena_free(copy->batch.arena);
    return code;
}

int copy_command_run(int argc, char **argv) {
    Command *command = mem_zalloc(sizeof *command);
    const int end = read_flags(command, argc - 1, argv + 1);
    int code = EXIT_NOT_DONE;

    command->arena = arena_new_small();
    command->copy.error = &command->copy.target.admin.error;
    const char *mistake = end == argc - 1 ? check_flags(command) : "it takes only these options";
    if (end >= 0 && command->help)
        code = fputs(usage, stdout) < 0;
    else if (mistake)
        (void)fprintf(stderr, "copy-redis: %s\n%s", mistake, usage);
    else
        code = run(command);
    buf_done(command->copy.error);
    arena_free(command->arena);
    mem_free(command);
    return code;
}
