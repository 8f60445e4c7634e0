/* The redis block. */
#include "config/advertise.h"
#include "config/directive.h"

#define ROW(name, kind, member, field)                                                             \
    {name, DIRECTIVE_##kind, offsetof(RedisOptions, member), 0, 0, NULL, field, 0}
#define READ(name, handler, member, ...)                                                           \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(RedisOptions, member), 0, 0, handler, __VA_ARGS__}

/* A person may type AUTH, so the time for a login is longer than on the other ports. */
enum { LOGIN_TIMEOUT_S = 30 };
enum { DEFAULT_DATABASES = 16, DATABASES_MAX = 256, BUCKET_BYTES_MAX = 200 };

static DirectiveHandler read_listen, read_databases, read_scripts;

static const Directive rows[] = {
    READ("listen", read_listen, host, "Redis.Host", DIRECTIVE_TEXT),
    ROW("host|net", TEXT, host, "Redis.Host"),
    {"port", DIRECTIVE_INT, offsetof(RedisOptions, port), -1, 65535, NULL, "Redis.Port", 0},
    ROW("advertise", TEXT, advertise, "Redis.Advertise"),
    READ("databases", read_databases, databases, "Redis.Databases", DIRECTIVE_TEXTS),
    READ("scripts", read_scripts, refuses_scripts, NULL),
    ROW("name", TEXT, name, NULL),
    READ("tls", read_tls, tls, NULL),
    READ("authorization", read_listener_login, login, NULL),
    ROW("no_auth_user", TEXT, login.no_auth_user, NULL),
};

DirectiveTable options_redis_table(void) {
    return DIRECTIVE_TABLE(rows);
}

void read_redis(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
    else if (!value_asks_nothing(value))
        reader_fail(reader, value, "Expected redis to be a map, got %s",
                    conf_type_name(value->type));
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_address(reader, value, target, &reader->options->redis.port);
}

static void read_scripts(OptionsReader *reader, const ConfValue *value, void *target) {
    bool is_on;
    if (reader_flag(reader, value, &is_on))
        *(bool *)target = !is_on;
}

static bool is_bucket(Slice name) {
    const Slice allowed = LIT("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");

    for (size_t i = 0; i < name.len; i++)
        if (slice_find(allowed, name.ptr[i]) == allowed.len)
            return false;
    return name.len > 0 && name.len <= BUCKET_BYTES_MAX;
}

static void read_databases(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList list = {0};

    if (!reader_texts(reader, value, &list))
        return;
    if (list.count == 0 || list.count > DATABASES_MAX) {
        reader_fail(reader, value, "redis: databases must name 1 to %d buckets", DATABASES_MAX);
        return;
    }
    for (size_t i = 0; i < list.count; i++) {
        if (!is_bucket(list.at[i]))
            reader_fail(reader, value,
                        "redis: \"%.*s\" in databases is no name of a bucket; use up to %d "
                        "letters, digits, \"-\" and \"_\"",
                        SLICE_ARG(list.at[i]), BUCKET_BYTES_MAX);
        for (size_t before = 0; before < i; before++)
            if (slice_equal(list.at[before], list.at[i]))
                reader_fail(reader, value, "redis: databases has \"%.*s\" twice",
                            SLICE_ARG(list.at[i]));
    }
    *(TextList *)target = list;
}

static TextList default_databases(Arena *arena) {
    Slice *names = arena_alloc(arena, DEFAULT_DATABASES * sizeof *names);
    Buf name = {0};

    for (unsigned i = 0; i < DEFAULT_DATABASES; i++) {
        buf_clear(&name);
        buf_printf(&name, "redis%u", i);
        names[i] = arena_copy(arena, buf_slice(&name));
    }
    buf_done(&name);
    return (TextList){.at = names, .count = DEFAULT_DATABASES};
}

void options_finish_redis(Options *options) {
    RedisOptions *redis = &options->redis;

    if (redis->port == 0)
        return;
    if (redis->host.len == 0)
        redis->host = options->host;
    if (redis->name.len == 0)
        redis->name = LIT("mymaster");
    if (redis->databases.count == 0)
        redis->databases = default_databases(options->arena);
    if (redis->login.timeout_s == 0)
        redis->login.timeout_s = LOGIN_TIMEOUT_S;
}

static bool is_open(const Options *options) {
    const AuthorizationOptions *auth = &options->authorization;
    const RedisOptions *redis = &options->redis;
    const ListenerLogin *own = &redis->login;

    if (redis->port == 0 || redis->tls.verify || operator_is_set(&options->operators) ||
        own->user.len || own->token.len || own->no_auth_user.len)
        return false;
    for (size_t i = 0; i < auth->users.len; i++) {
        const UserOptions *user = &auth->users.at[i];
        if (options->no_auth_user.len && slice_equal(user->name, options->no_auth_user))
            return !user->connections || (user->connections & AUTH_REDIS);
    }
    return auth->users.len == 0 && auth->token.len == 0;
}

void options_note_redis_logins(Options *options) {
    options->redis.is_open = is_open(options);
}

Status options_check_redis(const Options *options, Buf *out_error) {
    const RedisOptions *redis = &options->redis;
    Advertised advertised;

    if (redis->port == 0)
        return OK;
    if (redis->port < -1 || redis->port > UINT16_MAX)
        buf_printf(out_error, "redis_port %lld is out of range", (long long)redis->port);
    else if (!options->jetstream.is_enabled)
        buf_append_lit(out_error, "the Redis port needs JetStream");
    else if (redis->advertise.len &&
             advertise_parse(redis->advertise, 0, out_error, &advertised) != OK)
        buf_append_lit(out_error, " (advertise in the redis block)");
    else
        return options_check_listener_login(options, &redis->login, "redis", out_error);
    return ERR_SYNTAX;
}
