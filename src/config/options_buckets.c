/* The declared buckets: the list `buckets`, and more of its elements in a variable. */
#include <ctype.h>

#include "base/limits.h"
#include "base/utf8.h"
#include "config/directive.h"
#include "io/clock.h"
#include "object/bucket/declared_bucket.h"
#include "proto/bucket.h"
#include "proto/timefmt_period.h"
#include "stream/config/lifecycle_rules.h"

#define BUCKETS_VARIABLE "HOLDWATER_BUCKETS"

enum { HISTORY_MAX = 64 /* of the clients */, PREFIX_BYTES_MAX = 1024, TTL_DAYS_MAX = 36500 };

#define READ(name, handler, member)                                                                \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(DeclaredBucket, member), 0, 0, handler}

static DirectiveHandler read_name, read_kind, read_ttl, read_marker_ttl, read_public,
    read_backup_flag;

static const Directive rows[] = {
    READ("name", read_name, name),
    READ("kind", read_kind, is_kv),
    {"account", DIRECTIVE_USER, offsetof(DeclaredBucket, account)},
    {"history", DIRECTIVE_INT, offsetof(DeclaredBucket, history), 1, HISTORY_MAX},
    {"versions", DIRECTIVE_BOOL, offsetof(DeclaredBucket, has_versions)},
    {"max_bytes", DIRECTIVE_SIZE, offsetof(DeclaredBucket, max_bytes)},
    {"evict", DIRECTIVE_BOOL, offsetof(DeclaredBucket, evicts)},
    READ("backup", read_backup_flag, has_backups_off),
    READ("ttl", read_ttl, ttl_ns),
    READ("marker_ttl", read_marker_ttl, marker_ttl_ns),
    READ("public", read_public, public_keys),
};

/* The language reads a bare 2026 or 30m as a number. Empty: it is no text. */
static Slice as_written(const ConfValue *value) {
    Slice text = {0};
    return !conf_text(value, &text) && value->type == CONF_INT ? value->written : text;
}

static void read_name(OptionsReader *reader, const ConfValue *value, void *target) {
    *(Slice *)target = as_written(value);
}

static void read_kind(OptionsReader *reader, const ConfValue *value, void *target) {
    bool *is_kv = target;

    CONTAINER_OF(is_kv, DeclaredBucket, is_kv)->is_kind_unsaid = false;
    *is_kv = slice_equal(as_written(value), LIT("kv"));
    if (!*is_kv && !slice_equal(as_written(value), LIT("objects")))
        reader_fail(reader, value, "buckets: \"kind\" must be kv or objects");
}

static void read_backup_flag(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type == CONF_BOOL)
        *(bool *)target = !value->flag;
    else
        reader_fail(reader, value, "buckets: \"backup\" must be true or false");
}

static void read_time(OptionsReader *reader, const ConfValue *value, const char *name,
                      int64_t *ns) {
    if (period_parse(as_written(value), ns) != OK || *ns < NS_PER_S ||
        *ns / LIFECYCLE_DAY_NS > TTL_DAYS_MAX)
        reader_fail(reader, value,
                    "buckets: \"%s\" must be a time with a unit, from one second to 99 years, "
                    "such as \"30m\" or \"14d\"",
                    name);
}

static void read_ttl(OptionsReader *reader, const ConfValue *value, void *target) {
    read_time(reader, value, "ttl", target);
}

static void read_marker_ttl(OptionsReader *reader, const ConfValue *value, void *target) {
    read_time(reader, value, "marker_ttl", target);
}

/* Templates write truth values in quotes, and a missing value in the words of their language. */
static bool is_truth_value(const ConfValue *value, bool *out_flag) {
    static const Slice nothing[] = {LIT("0"), LIT("null"),      LIT("none"),  LIT("nil"),
                                    LIT("~"), LIT("undefined"), LIT("<nil>"), LIT("<no value>")};

    if (conf_flag(value, out_flag))
        return true;
    *out_flag = false;
    for (size_t i = 0; i < sizeof nothing / sizeof nothing[0]; i++)
        if (slice_equal_ignoring_case(as_written(value), nothing[i]))
            return true;
    return false;
}

/* The canned ACLs of S3 and Google's storage, the policies of MinIO's tools, Azure's levels, and
 * plain words for yes and no. Case and separators do not count. */
static bool is_level_of_access(Slice text) {
    static const char LEVELS[] =
        "private public publicread publicreadwrite authenticatedread awsexecread bucketownerread "
        "bucketownerfullcontrol logdeliverywrite projectprivate download upload custom readonly "
        "writeonly readwrite read write r w ro rw get blob container anonymous anon authenticated "
        "all any anybody anyone everybody everyone nobody noone never always allow allowed deny "
        "denied block blocked enable enabled disable disabled open closed restricted protected "
        "internal default nopublic notpublic noaccess y n";
    Buf word = {0};
    bool is_level = false;

    for (size_t i = 0; i < text.len; i++)
        if (!strchr("-_ ", text.ptr[i]))
            buf_append_char(&word, text.ptr[i]);
    for (Slice rest = slice_of_text(LEVELS), level; slice_cut(&rest, ' ', &level);)
        is_level |= slice_equal_ignoring_case(level, buf_slice(&word));
    buf_done(&word);
    return is_level;
}

/* An empty prefix is refused, so that an empty variable cannot publish a whole bucket. */
static void read_public(OptionsReader *reader, const ConfValue *value, void *target) {
    const Slice prefix = arena_copy(reader->options->arena, as_written(value));
    Buf keys = {0};
    bool is_public;

    if (is_truth_value(value, &is_public))
        buf_append(&keys, is_public ? LIT("*") : LIT(""));
    else if (is_level_of_access(prefix))
        reader_fail(reader, value,
                    "buckets: \"public\" takes no level of access such as \"%s\": write true, "
                    "false, or a prefix with its slash, such as \"www/\"",
                    prefix.ptr);
    else if (prefix.len && prefix.len <= PREFIX_BYTES_MAX && !slice_equal(prefix, LIT("1")) &&
             prefix.ptr[0] != '/' && strcspn(prefix.ptr, "*?$") == prefix.len &&
             utf8_is_valid(prefix))
        buf_printf(&keys, "%s*", prefix.ptr);
    else
        reader_fail(reader, value,
                    "buckets: \"public\" must be true, or a prefix such as \"www/\" without *, ?, "
                    "$ or a leading slash");
    *(Slice *)target = arena_copy(reader->options->arena, buf_slice(&keys));
    buf_done(&keys);
}

/* As on the S3 port, a dot stands for an underscore. Empty: the name is not valid. */
static Slice spell_name(const DeclaredBucket *bucket, Arena *arena) {
    const Slice name = bucket->name;

    if (name.len + strlen(OBJECT_STREAM_PREFIX) > LIMIT_NAME_BYTES)
        return (Slice){0};
    char *spelled = arena_zalloc(arena, name.len + 1);
    for (size_t i = 0; i < name.len; i++) {
        spelled[i] = name.ptr[i];
        if (spelled[i] == '.' && !bucket->is_kv)
            spelled[i] = '_';
        if (!isalnum((unsigned char)spelled[i]) && spelled[i] != '-' && spelled[i] != '_')
            return (Slice){0};
    }
    return slice_from(spelled, name.len);
}

/* The only account with JetStream that has that name, or any name if it is empty; or else empty.
 * An operator's accounts are loaded on demand. */
static Slice find_account(const Options *options, Slice name) {
    Slice found = {0};
    size_t count = 0;

    if (operator_is_set(&options->operators))
        return nkey_is_public(name, NKEY_ACCOUNT) ? arena_copy(options->arena, name) : found;
    for (size_t i = 0; i < options->accounts.len; i++) {
        const AccountOptions *account = &options->accounts.at[i];
        if (account->has_jetstream && (!name.len || slice_equal(name, account->name))) {
            found = account->name;
            count++;
        }
    }
    return count == 1 ? found : (Slice){0};
}

static bool is_declared(const Options *options, const DeclaredBucket *bucket) {
    for (size_t i = 0; i < options->bucket_count; i++) {
        const DeclaredBucket *other = &options->buckets[i];
        if (other->is_kv == bucket->is_kv && slice_equal(other->name, bucket->name) &&
            slice_equal(other->account, bucket->account))
            return true;
    }
    return false;
}

/* NULL: there is none. */
static const char *find_mistake(const Options *options, const DeclaredBucket *bucket) {
    if (!bucket->name.len)
        return "a bucket needs a name of letters, digits, - and _";
    if (!bucket->account.len)
        return "\"account\" must name an account with JetStream, under an operator by its key";
    if (bucket->is_kv && (bucket->has_versions || bucket->public_keys.len))
        return "\"versions\" and \"public\" need kind: objects";
    if (!bucket->is_kv && bucket->history)
        return "\"history\" needs kind: kv";
    if (!bucket->is_kv && bucket->marker_ttl_ns)
        return "\"marker_ttl\" needs kind: kv";
    if (bucket->max_bytes < 0)
        return "\"max_bytes\" must be a size, such as 512MB";
    if (bucket->evicts && !bucket->max_bytes)
        return "\"evict\" needs \"max_bytes\"";
    if (bucket->evicts && bucket->has_versions)
        return "a bucket cannot have both \"evict\" and \"versions\"";
    if (!bucket->is_kv && bucket->ttl_ns % LIFECYCLE_DAY_NS)
        return "the \"ttl\" of objects must be whole days";
    if (bucket->public_keys.len && options->s3.port &&
        !slice_equal(bucket->account, options->s3.public_account))
        return "\"public\" needs s3 { public_account } to name the bucket's account";
    return is_declared(options, bucket) ? "this bucket is declared twice" : NULL;
}

static void warn_of_open_prefix(Options *options, const DeclaredBucket *bucket) {
    const Slice keys = bucket->public_keys;

    if (keys.len <= 1 || slice_ends_with(keys, LIT("/*")))
        return;
    const Slice prefix = slice_first(keys, keys.len - 1);
    buf_printf(&options->oddities,
               "the bucket %.*s publishes all objects whose names begin with \"%.*s\", such as "
               "\"%.*s-drafts/a\". For one folder, write public: \"%.*s/\"\n",
               SLICE_ARG(bucket->name), SLICE_ARG(prefix), SLICE_ARG(prefix), SLICE_ARG(prefix));
}

/* Keeps no text of value. */
static void read_bucket(OptionsReader *reader, const ConfValue *value) {
    const size_t errors_before = reader->errors->len;
    Options *options = reader->options;
    DeclaredBucket bucket = {.is_kind_unsaid = true};

    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, &bucket);
    else
        bucket.name = as_written(value);
    if (reader->errors->len > errors_before)
        return;
    bucket.name = spell_name(&bucket, options->arena);
    bucket.account = find_account(options, bucket.account);
    if (bucket.is_kv && !bucket.history)
        bucket.history = 1;
    const char *mistake = find_mistake(options, &bucket);
    if (mistake) {
        reader_fail(reader, value, "buckets: %s", mistake);
        return;
    }
    warn_of_open_prefix(options, &bucket);
    options->buckets[options->bucket_count++] = bucket;
}

static void read_list(OptionsReader *reader, const ConfValue *list) {
    Options *options = reader->options;

    if (list->type != CONF_ARRAY ||
        options->bucket_count + list->list.count > DECLARED_BUCKETS_MAX) {
        reader_fail(reader, list, "buckets must be a list of %d buckets at most",
                    DECLARED_BUCKETS_MAX);
        return;
    }
    if (!options->buckets)
        options->buckets =
            arena_alloc(options->arena, DECLARED_BUCKETS_MAX * sizeof(DeclaredBucket));
    for (const ConfValue *one = list->list.first; one; one = one->next)
        read_bucket(reader, one);
}

static void read_variable(OptionsReader *reader, Slice elements, const ConfSource *source) {
    CLEANUP(conf_free) Conf *conf = NULL;
    Buf text = {0};

    buf_printf(&text, elements.ptr[0] == '[' ? "buckets: %.*s" : "buckets: [%.*s\n]",
               SLICE_ARG(elements));
    if (conf_parse(LIT(BUCKETS_VARIABLE), buf_slice(&text), source, reader->errors, &conf) != OK)
        buf_append_char(reader->errors, '\n');
    else if (conf_root(conf)->list.count != 1)
        reader_fail(reader, NULL, BUCKETS_VARIABLE " must be one list");
    else
        read_list(reader, conf_root(conf)->list.first);
    buf_done(&text);
}

static bool is_database(const Options *options, Slice name) {
    for (size_t i = 0; options->redis.port && i < options->redis.databases.count; i++)
        if (slice_equal(options->redis.databases.at[i], name))
            return true;
    return false;
}

/* A database is a key-value bucket, which would get none of the settings of an object bucket. */
static void check_kind(OptionsReader *reader, DeclaredBucket *bucket) {
    DeclaredBucket as_kv = *bucket;

    as_kv.is_kv = true;
    if (bucket->has_versions || bucket->public_keys.len || is_declared(reader->options, &as_kv))
        bucket->is_kind_unsaid = false;
    if (bucket->is_kind_unsaid && is_database(reader->options, bucket->name))
        reader_fail(reader, NULL,
                    "buckets: \"%.*s\" is a Redis database, but is declared as a bucket of "
                    "objects: " DECLARED_KIND_REMEDY,
                    SLICE_ARG(bucket->name));
}

Status options_read_buckets(OptionsReader *reader, const ConfSource *source) {
    const size_t errors_before = reader->errors->len;
    Options *options = reader->options;
    const Slice elements = slice_trim(slice_of_text(
        source->environment ? source->environment(source->cookie, BUCKETS_VARIABLE) : NULL));

    for (const ConfValue *one = options->conf ? conf_root(options->conf)->list.first : NULL; one;
         one = one->next)
        if (key_is(one, "buckets") && !one->was_used) /* a variable may have this name */
            read_list(reader, one);
    if (elements.len)
        read_variable(reader, elements, source);
    for (size_t i = 0; i < options->bucket_count; i++)
        check_kind(reader, &options->buckets[i]);
    if (options->bucket_count && !options->jetstream.is_enabled)
        buf_append_lit(&options->oddities,
                       "the declared buckets are not created, since JetStream is not enabled\n");
    return reader->errors->len > errors_before ? ERR_SYNTAX : OK;
}
