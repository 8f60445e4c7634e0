#include "front/client/key/key_rights.h"

#include <stdarg.h>

#include "base/bytes.h"
#include "base/sort.h"
#include "base/vec.h"
#include "jetstream/api/consumer_route.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/grants/key_grants.h"
#include "proto/subject.h"
#include "stream/client/requests.h"

enum { ANY = 0, READ = BUCKET_ACCESS_READ, WRITE = BUCKET_ACCESS_WRITE, OWN = BUCKET_ACCESS_OWN };

static const Slice API = LIT("$JS.API."), ACK = LIT("$JS.ACK."), FLOW = LIT("$JS.FC."),
                   OBJECT_GET = LIT("HW.OBJECT.GET.");

typedef struct Verb {
    Slice start;      /* behind API, and before the stream's name */
    const char *rest; /* the pattern behind that name; NULL: it names no stream */
    unsigned access;
    KeyAction action;
    KeyErrorForm error_form;
} Verb;

/* Every request of the API that a key can make, the frequent ones first. */
static const Verb VERBS[] = {
    {LIT("DIRECT.GET."), ".>", READ, ACTION_PLAIN, ERROR_AS_STATUS},
    {LIT("DIRECT.GET."), "", READ, ACTION_PLAIN, ERROR_AS_STATUS},
    {LIT("CONSUMER.MSG.NEXT."), ".*", READ, ACTION_USE_CONSUMER, ERROR_AS_STATUS},
    {LIT("STREAM.MSG.GET."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("STREAM.MSG.DELETE."), "", WRITE, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("STREAM.INFO."), "", ANY, ACTION_INFO, ERROR_AS_JSON},
    {LIT("STREAM.CREATE."), "", ANY, ACTION_CREATE, ERROR_AS_JSON},
    {LIT("STREAM.UPDATE."), "", ANY, ACTION_UPDATE, ERROR_AS_JSON},
    {LIT("STREAM.PURGE."), "", WRITE, ACTION_PURGE, ERROR_AS_JSON},
    {LIT("STREAM.DELETE."), "", OWN, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("CONSUMER.CREATE."), ".>", READ, ACTION_CREATE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.CREATE."), "", READ, ACTION_CREATE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.DURABLE.CREATE."), ".*", READ, ACTION_CREATE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.INFO."), ".*", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("CONSUMER.NAMES."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("CONSUMER.LIST."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("CONSUMER.DELETE."), ".*", READ, ACTION_USE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.PAUSE."), ".*", READ, ACTION_USE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.UNPIN."), ".*", READ, ACTION_USE_CONSUMER, ERROR_AS_JSON},
    {LIT("CONSUMER.RESET."), ".*", READ, ACTION_USE_CONSUMER, ERROR_AS_JSON},
    {LIT("HW.KEYS."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("HW.ELEMENTS."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("HW.TOUCH."), "", WRITE, ACTION_TOUCH, ERROR_AS_JSON},
    {LIT("HW.REDIS.READ."), "", READ, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("HW.REDIS.WRITE."), "", READ | WRITE, ACTION_PLAIN, ERROR_AS_JSON},
    {LIT("HW.TXN"), NULL, ANY, ACTION_TRANSACTION, ERROR_AS_JSON},
    {LIT("STREAM.NAMES"), NULL, ANY, ACTION_LIST, ERROR_AS_JSON},
    {LIT("STREAM.LIST"), NULL, ANY, ACTION_LIST, ERROR_AS_JSON},
    {LIT("INFO"), NULL, ANY, ACTION_PLAIN, ERROR_AS_JSON},
};
enum { VERB_COUNT = sizeof VERBS / sizeof VERBS[0] };

/* ---- what a subject is about ---- */

Slice key_stream_of_ack(Slice subject) {
    return slice_starts_with(subject, ACK)
               ? consumer_route_ack_stream(slice_from_at(subject, ACK.len))
               : (Slice){0};
}

static Slice token_behind(Slice subject, Slice start) {
    const Slice rest = slice_from_at(subject, start.len);
    return slice_first(rest, slice_find(rest, '.'));
}

static KeyTarget target_of_request(Slice tail, Arena *arena) {
    for (const Verb *verb = VERBS; verb < VERBS + VERB_COUNT; verb++)
        if (slice_starts_with(tail, verb->start))
            return (KeyTarget){verb->rest ? token_behind(tail, verb->start) : (Slice){0},
                               verb->access, verb->action, verb->error_form};
    if (slice_starts_with(tail, OBJECT_GET))
        return (KeyTarget){bucket_object_stream(arena, token_behind(tail, OBJECT_GET)), READ,
                           ACTION_PLAIN, ERROR_AS_STATUS};
    return (KeyTarget){.error_form = ERROR_AS_JSON};
}

KeyTarget key_target_of(Slice subject, Arena *arena) {
    const Slice kv = LIT(KV_SUBJECT_PREFIX), object = LIT(OBJECT_SUBJECT_PREFIX);

    if (slice_starts_with(subject, kv))
        return (KeyTarget){bucket_kv_stream(arena, token_behind(subject, kv)), WRITE, ACTION_PLAIN,
                           ERROR_AS_JSON};
    if (slice_starts_with(subject, object))
        return (KeyTarget){bucket_object_stream(arena, token_behind(subject, object)), WRITE,
                           ACTION_PLAIN, ERROR_AS_JSON};
    if (slice_starts_with(subject, API))
        return target_of_request(slice_from_at(subject, API.len), arena);
    if (slice_starts_with(subject, ACK))
        return (KeyTarget){key_stream_of_ack(subject), READ, ACTION_USE_CONSUMER,
                           ERROR_AS_REFUSED_ACK};
    if (slice_starts_with(subject, FLOW))
        return (KeyTarget){consumer_route_flow_stream(slice_from_at(subject, FLOW.len)), READ,
                           ACTION_USE_CONSUMER, ERROR_AS_REFUSED_ACK};
    return (KeyTarget){0};
}

/* ---- from grants to permissions ---- */

typedef struct Builder {
    KeyRights *rights;
    VEC(Slice) publish, subscribe;
    VEC(StreamGrant *) streams;
    Buf text;
} Builder;

static Slice take_text(Builder *builder) {
    const Slice text = arena_copy(builder->rights->arena, buf_slice(&builder->text));
    buf_clear(&builder->text);
    return text;
}

__attribute__((format(printf, 2, 3))) static void allow(Builder *builder, const char *format, ...) {
    va_list args;

    va_start(args, format);
    buf_vprintf(&builder->text, format, args);
    va_end(args);
    if (subject_is_valid(buf_slice(&builder->text)))
        vec_push(&builder->publish, take_text(builder));
    buf_clear(&builder->text);
}

static void append_without_dots(Buf *out, Slice name, char substitute) {
    for (size_t i = 0; i < name.len; i++)
        buf_append_char(out, (char)(name.ptr[i] == '.' ? substitute : name.ptr[i]));
}

static void add_stream(Builder *builder, Slice prefix, Slice name, unsigned access) {
    StreamGrant *grant = arena_alloc(builder->rights->arena, sizeof *grant);

    buf_append(&builder->text, prefix);
    append_without_dots(&builder->text, name, '_');
    *grant = (StreamGrant){take_text(builder), access};
    (void)map_put(&builder->rights->streams, grant->stream, grant);
    vec_push(&builder->streams, grant);
}

static int by_stream(const void *a, const void *b) {
    return slice_compare((*(StreamGrant *const *)a)->stream, (*(StreamGrant *const *)b)->stream);
}

static void read_grants(Builder *builder, const StoredKey *key) {
    const Slice channels = key_grants_channels(key->grants, builder->rights->arena);
    KeyGrant grant;

    if (channels.len) {
        vec_push(&builder->publish, channels);
        vec_push(&builder->subscribe, channels);
    }
    for (Slice rest = key->buckets, name, access; bucket_grants_cut(&rest, &name, &access);)
        add_stream(builder, LIT(OBJECT_STREAM_PREFIX), name, bucket_access_parse(access));
    for (Slice rest = key->grants; key_grants_cut(&rest, &grant);) {
        if (grant.kind == KEY_GRANT_PUB)
            vec_push(&builder->publish, grant.name);
        else if (grant.kind == KEY_GRANT_SUB)
            vec_push(&builder->subscribe, grant.name);
        else
            add_stream(builder, grant.kind == KEY_GRANT_STREAM ? LIT("") : LIT(KV_STREAM_PREFIX),
                       grant.name, grant.access);
    }
    sort_array(builder->streams.at, builder->streams.len, by_stream);
}

static void allow_writes(Builder *builder, Slice stream) {
    if (bucket_is_kv_stream(stream))
        allow(builder, KV_SUBJECT_PREFIX "%.*s.>",
              SLICE_ARG(token_behind(stream, LIT(KV_STREAM_PREFIX))));
    if (bucket_is_object_stream(stream)) {
        allow(builder, OBJECT_SUBJECT_PREFIX "%.*s.C.>",
              SLICE_ARG(bucket_of_object_stream(stream)));
        allow(builder, OBJECT_SUBJECT_PREFIX "%.*s.M.>",
              SLICE_ARG(bucket_of_object_stream(stream)));
    }
}

/* Acks and flow control have two forms each, which the number of tokens tells apart. */
static void allow_reads(Builder *builder, Slice stream, Slice domain) {
    allow(builder, "$JS.ACK.%.*s.*.*.*.*.*.*", SLICE_ARG(stream));
    allow(builder, "$JS.ACK.%.*s.*.%.*s.*.*.*.*.*.>", SLICE_ARG(domain), SLICE_ARG(stream));
    allow(builder, "$JS.FC.%.*s.*.*", SLICE_ARG(stream));
    allow(builder, "$JS.FC.%.*s.*.%.*s.*.*", SLICE_ARG(domain), SLICE_ARG(stream));
    if (bucket_is_object_stream(stream))
        allow(builder, "$JS.API.%s%.*s", OBJECT_GET.ptr,
              SLICE_ARG(bucket_of_object_stream(stream)));
}

/* Rules are tried in order, so those for the messages of all streams come first. */
static void allow_streams(Builder *builder, Slice domain) {
    StreamGrant *const *grants = builder->streams.at;
    const size_t count = builder->streams.len, first_rule = builder->publish.len;

    for (size_t i = 0; i < count; i++)
        if (grants[i]->access & WRITE)
            allow_writes(builder, grants[i]->stream);
    for (size_t i = first_rule; i < builder->publish.len; i++)
        vec_push(&builder->rights->write_prefixes, subject_literal_begin(builder->publish.at[i]));
    for (size_t i = 0; i < count; i++)
        if (grants[i]->access & READ)
            allow_reads(builder, grants[i]->stream, domain);
    for (const Verb *verb = VERBS; verb < VERBS + VERB_COUNT; verb++) {
        if (!verb->rest)
            allow(builder, "$JS.API.%s", verb->start.ptr);
        for (size_t i = 0; verb->rest && i < count; i++)
            if ((grants[i]->access & verb->access) == verb->access)
                allow(builder, "$JS.API.%s%.*s%s", verb->start.ptr, SLICE_ARG(grants[i]->stream),
                      verb->rest);
    }
}

static Permissions *make_permissions(const Builder *builder) {
    const PermissionsOptions options = {.publish = {.allow = builder->publish.at,
                                                    .allow_count = builder->publish.len,
                                                    .has_allow = true},
                                        .subscribe = {.allow = builder->subscribe.at,
                                                      .allow_count = builder->subscribe.len,
                                                      .has_allow = true},
                                        .has_responses = builder->subscribe.len > 0,
                                        .responses_max = -1};
    Permissions *permissions;
    const Status status = permissions_new(&options, NULL, &permissions);

    ASSERT(status == OK); /* each subject is checked */
    return permissions;
}

KeyRights *key_rights_new(const StoredKey *key, Slice domain) {
    Arena *arena = arena_new_small();
    KeyRights *rights = arena_alloc(arena, sizeof *rights);
    Builder builder = {.rights = rights};

    *rights = (KeyRights){.arena = arena, .name = arena_copy(arena, key->name)};
    read_grants(&builder, key);
    rights->subjects = make_permissions(&builder);
    allow_streams(&builder, domain.len ? domain : LIT("_"));
    allow(&builder, "$SYS.REQ.USER.INFO");
    rights->all = make_permissions(&builder);

    /* No name has a "~" or "+", so no key's prefix begins with that of another. */
    buf_printf(&builder.text, "%s~", KEY_INBOX_PREFIX.ptr);
    append_without_dots(&builder.text, key->name, '+');
    buf_append_char(&builder.text, '~');
    rights->inbox = take_text(&builder);

    buf_append_char(&builder.text, '=');
    for (size_t i = 0; i < builder.streams.len; i++)
        buf_printf(&builder.text, " %.*s", SLICE_ARG(builder.streams.at[i]->stream));
    rights->stream_names = take_text(&builder);

    vec_done(&builder.publish);
    vec_done(&builder.subscribe);
    vec_done(&builder.streams);
    buf_done(&builder.text);
    return rights;
}

void key_rights_free(KeyRights *rights) {
    if (!rights)
        return;
    permissions_free(rights->all);
    permissions_free(rights->subjects);
    map_done(&rights->streams);
    vec_done(&rights->write_prefixes);
    arena_free(rights->arena);
}

bool key_rights_have(const KeyRights *rights, Slice stream, unsigned access) {
    const StreamGrant *grant = stream.len ? map_get(&rights->streams, stream) : NULL;
    return grant && (grant->access & access) == access;
}

Slice key_rights_lack(const KeyRights *rights, Worker *home, KeyGrantKind kind, Slice subject) {
    return turn_printf(home, "key %.*s lacks --%s %.*s%s", SLICE_ARG(rights->name),
                       key_grant_word(kind), SLICE_ARG(subject),
                       key_grants_may_name(subject) ? "" : ", which no key can have");
}

static Slice join(Arena *arena, Slice start, Slice rest) {
    char *text = arena_alloc(arena, start.len + rest.len);
    (void)bytes_put(bytes_put(text, start), rest);
    return slice_from(text, start.len + rest.len);
}

/* A wildcard for all inboxes stays as it is, and no permission covers it. */
Slice key_rights_move_inbox(const KeyRights *rights, Slice subject, Arena *arena) {
    if (!slice_starts_with(subject, KEY_INBOX_PREFIX) || key_rights_own_inbox(rights, subject))
        return subject;
    const Slice rest = slice_from_at(subject, KEY_INBOX_PREFIX.len);
    if (rest.len == 0 || rest.ptr[0] == '*' || rest.ptr[0] == '>')
        return subject;
    return join(arena, rights->inbox, rest);
}

Slice key_rights_restore_inbox(const KeyRights *rights, Slice subject, Arena *arena) {
    return key_rights_own_inbox(rights, subject)
               ? join(arena, KEY_INBOX_PREFIX, slice_from_at(subject, rights->inbox.len))
               : subject;
}
