#include "bus/extensions.h"

#include "bus/bus_private.h"
#include "bus/rights.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "proto/json_subject.h"
#include "proto/subject.h"

static const Slice plain_api = LIT("$JS.API."), want_current = LIT("HW-Want-Current"),
                   lease_bind = LIT("HW-Lease-Bind"), presence = LIT("HW-Presence");

typedef enum Extension {
    EXTENSION_NONE,
    EXTENSION_TXN,
    EXTENSION_TOUCH,
    EXTENSION_KEYS,
    EXTENSION_ELEMENTS,
    EXTENSION_OBJECT,
    EXTENSION_REDIS_READ,
    EXTENSION_REDIS_WRITE,
    EXTENSION_RESET,
    EXTENSION_AS_OF,
    EXTENSION_CURRENT,
    EXTENSION_BIND,
} Extension;

static const struct {
    Slice verb;
    const char *type; /* of its JSON answer; NULL: it is answered with a status */
} requests[] = {
    [EXTENSION_TXN] = {LIT("HW.TXN"), "hw_transaction_response"},
    [EXTENSION_TOUCH] = {LIT("HW.TOUCH."), "hw_touch_response"},
    [EXTENSION_KEYS] = {LIT("HW.KEYS."), "hw_keys_response"},
    [EXTENSION_ELEMENTS] = {LIT("HW.ELEMENTS."), "hw_elements_response"},
    [EXTENSION_OBJECT] = {LIT("HW.OBJECT.GET."), NULL},
    [EXTENSION_REDIS_READ] = {LIT("HW.REDIS.READ."), "hw_redis_response"},
    [EXTENSION_REDIS_WRITE] = {LIT("HW.REDIS.WRITE."), "hw_redis_response"},
    [EXTENSION_RESET] = {LIT("CONSUMER.RESET."), "consumer_reset_response"},
    [EXTENSION_AS_OF] = {LIT("DIRECT.GET."), NULL},
};

typedef enum Verdict { PERMITTED, PERMITTED_IF_STANDARD, REFUSED, REFUSED_UNCHECKED } Verdict;

/* One use of an extension. */
typedef struct Use {
    Extension extension;
    Port *from;
    const Rights *rights;
    Slice subject;
    Slice api;          /* the prefix by which the sender names the API */
    Slice stream, rest; /* the subject behind the verb */
    Slice body;         /* of EXTENSION_BIND: the bound subject */
    bool is_request;    /* to the API and with a reply, so the server before this one knew it */
    /* A refusal names this subject. */
    Slice lacking;
    size_t op;
} Use;

/* ---- what a body names; the handlers refuse one that cannot be read ---- */

typedef struct Named {
    Slice stream, bucket, key, subject, op, bind, filter;
    uint64_t as_of_seq;
    int64_t as_of_ns;
    bool has_as_of_time, is_forced;
    struct Named *ops;
    size_t op_count;
} Named;

/* Each schema has only fields of its handler's, so it reads whatever that one reads. */
#define TEXT(field) JSON_ROW(Named, field, #field, JSON_STRING)
static const JsonField op_rows[] = {TEXT(stream), TEXT(bucket), TEXT(key), TEXT(subject), TEXT(op)};
static const JsonSchema op_schema = JSON_SCHEMA("Operation", op_rows);
static const JsonField txn_rows[] = {
    JSON_STRUCTS_ROW(Named, ops, op_count, Named, "ops", &op_schema, "[]Operation")};
static const JsonField touch_rows[] = {TEXT(subject), TEXT(bind)};
static const JsonField keys_rows[] = {
    TEXT(filter), JSON_ROW(Named, as_of_seq, "as_of_seq", JSON_UINT),
    JSON_TIME_ROW(Named, as_of_ns, has_as_of_time, JSON_NONE, "as_of_time")};
static const JsonField elements_rows[] = {TEXT(subject)};
static const JsonField reset_rows[] = {JSON_ROW(Named, is_forced, "hw_force", JSON_BOOL)};
static const JsonSchema txn_schema = JSON_SCHEMA("Transaction", txn_rows),
                        touch_schema = JSON_SCHEMA("Touch", touch_rows),
                        keys_schema = JSON_SCHEMA("Keys", keys_rows),
                        elements_schema = JSON_SCHEMA("Elements", elements_rows),
                        reset_schema = JSON_SCHEMA("Reset", reset_rows);

static Named read_body(const Use *use, const JsonSchema *schema) {
    Named named = {0};
    Status status = json_read(use->body, schema, JSON_LOOSE, use->from->home->turn, &named, NULL);
    if (status != OK)
        return (Named){0};
    named.subject = json_subject_of(named.subject, use->from->home->turn);
    named.filter = json_subject_of(named.filter, use->from->home->turn);
    return named;
}

/* ---- the standard requests ---- */

static Slice join(const Use *use, const Slice *parts, size_t count) {
    Buf text = {0};
    for (size_t i = 0; i < count; i++)
        buf_append(&text, parts[i]);
    Slice joined = arena_copy(use->from->home->turn, buf_slice(&text));
    buf_done(&text);
    return joined;
}
#define JOIN(use, ...)                                                                             \
    join(use, (const Slice[]){__VA_ARGS__}, sizeof((const Slice[]){__VA_ARGS__}) / sizeof(Slice))

/* "$JS.API." or "$JS.<domain>.API." at the start of subject; else empty. */
static Slice api_prefix(Slice subject) {
    const Slice js = LIT("$JS."), api = LIT(".API.");
    if (!slice_starts_with(subject, js))
        return (Slice){0};
    size_t end = js.len + slice_find(slice_from_at(subject, js.len), '.');
    if (slice_starts_with(slice_from_at(subject, end), api))
        return slice_first(subject, end + api.len);
    return slice_starts_with(subject, plain_api) ? plain_api : (Slice){0};
}

static Slice name_under(const Use *use, Slice api, Slice tail) {
    return bucket_is_domain_subject(tail) && slice_equal(api, plain_api) ? tail
                                                                         : JOIN(use, api, tail);
}

/* The tail is a subject behind the API's prefix. This server's own API has two names: either may
 * allow, and the name with the domain does not get around a deny of the plain one. */
static Grant grant_of(Use *use, Slice tail) {
    const Slice domain = use->from->home->bus->api_domain;
    const bool is_plain = slice_equal(use->api, plain_api);

    use->lacking = name_under(use, use->api, tail);
    const Grant grant = use->rights->grant(use->from, use->lacking);
    if (grant == GRANT_DENIED || !domain.len || (!is_plain && !slice_equal(use->api, domain)))
        return grant;
    const Slice alias = name_under(use, is_plain ? domain : plain_api, tail);
    const Grant other = use->rights->grant(use->from, alias);
    if (!is_plain)
        use->lacking = alias;
    return other > grant || (other == GRANT_DENIED && !is_plain) ? other : grant;
}

static Grant grant_of_verb(Use *use, Slice verb, Slice rest) {
    return grant_of(use, JOIN(use, verb, use->stream, rest.len ? LIT(".") : rest, rest));
}

static bool may_ask(Use *use, Slice verb, Slice rest) {
    return grant_of_verb(use, verb, rest) >= GRANT_ALLOWED;
}

static bool may_publish(Use *use, Slice subject) {
    use->lacking = subject;
    return (bucket_is_domain_subject(subject)
                ? grant_of(use, subject)
                : use->rights->grant(use->from, subject)) >= GRANT_ALLOWED;
}

/* A publisher learns of subscribers by "no responders". */
static bool may_bind(Use *use, Slice subject) {
    return !subject_is_valid(subject) || use->rights->may_subscribe(use->from, subject) ||
           may_publish(use, subject);
}

/* The sender may make that request about the whole stream, or was given the extension by name. An
 * import gives it to a whole account, so a user's deny still counts there. */
static bool may_ask_or_is_named(Use *use, Slice verb) {
    const Grant own = grant_of(use, slice_from_at(use->subject, use->api.len));
    const Grant standard = grant_of_verb(use, verb, (Slice){0});
    return standard >= GRANT_ALLOWED || own == GRANT_NAMED ||
           (own == GRANT_IMPORTED && standard != GRANT_DENIED);
}

bool extensions_may_publish(Port *from, Slice pattern) {
    Use use = {.from = from, .rights = port_rights(from), .api = plain_api};

    if (!use.rights)
        return true;
    if (slice_starts_with(pattern, plain_api))
        return grant_of(&use, slice_from_at(pattern, plain_api.len)) >= GRANT_ALLOWED;
    return may_publish(&use, pattern);
}

/* ---- the decision ---- */

static const Slice msg_get = LIT("STREAM.MSG.GET."), direct_get = LIT("DIRECT.GET."),
                   consumer_create = LIT("CONSUMER.CREATE."), all = {0};

static Verdict permit_if(bool is_permitted) {
    return is_permitted ? PERMITTED : REFUSED;
}

/* lasts: only the last messages of these subjects are read; empty: any message. */
static Verdict decide_read(Use *use, Slice lasts) {
    const bool by_direct = may_ask(use, direct_get, all) || may_ask(use, direct_get, lasts);
    if (may_ask_or_is_named(use, msg_get))
        return PERMITTED;
    return by_direct ? PERMITTED_IF_STANDARD : REFUSED;
}

static Verdict decide_keys(Use *use) {
    const Named named = read_body(use, &keys_schema);
    if (named.as_of_seq || named.has_as_of_time)
        return decide_read(use, all);
    return decide_read(use, subject_is_valid(named.filter) ? named.filter : LIT(">"));
}

static Verdict decide_elements(Use *use) {
    const Named named = read_body(use, &elements_schema);
    return decide_read(use, subject_is_literal(named.subject) ? named.subject : LIT(">"));
}

static Verdict decide_txn(Use *use) {
    const Named named = read_body(use, &txn_schema);
    for (use->op = 0; use->op < named.op_count; use->op++) {
        const Named *op = &named.ops[use->op];
        Arena *turn = use->from->home->turn;
        const Slice subject = json_subject_of(
            op->bucket.len ? bucket_kv_subject(turn, op->bucket, op->key) : op->subject, turn);
        use->stream = op->bucket.len ? bucket_kv_stream(turn, op->bucket) : op->stream;
        if (slice_equal(op->op, LIT("check")) &&
            (may_ask(use, msg_get, all) || may_ask(use, direct_get, subject)))
            continue;
        if (subject_is_literal(subject) && !may_publish(use, subject))
            return REFUSED;
    }
    return PERMITTED;
}

/* A short time to live removes a message. */
static Verdict decide_touch(Use *use) {
    const Named named = read_body(use, &touch_schema);
    if ((subject_is_literal(named.subject) && !may_publish(use, named.subject)) ||
        !may_bind(use, named.bind))
        return REFUSED;
    return may_ask_or_is_named(use, LIT("STREAM.MSG.DELETE.")) ? PERMITTED : PERMITTED_IF_STANDARD;
}

/* As on the Redis port, the rights are those to the whole bucket. */
static Verdict decide_redis(Use *use) {
    const Slice bucket = slice_from_at(use->stream, strlen(KV_STREAM_PREFIX));
    const Slice keys = bucket_kv_subject(use->from->home->turn, bucket, LIT(">"));

    if (use->extension == EXTENSION_REDIS_WRITE && !may_publish(use, keys))
        return REFUSED;
    return decide_read(use, keys);
}

static Verdict decide(Use *use) {
    /* A leafnode link is told who subscribes to what, so the link's own rights decide a bind. */
    if (use->extension != EXTENSION_BIND && use->rights->is_unchecked &&
        use->rights->is_unchecked(use->from, use->is_request ? use->subject : (Slice){0}))
        return REFUSED_UNCHECKED;
    switch (use->extension) {
    case EXTENSION_TXN:
        return decide_txn(use);
    case EXTENSION_TOUCH:
        return decide_touch(use);
    case EXTENSION_KEYS:
        return decide_keys(use);
    case EXTENSION_ELEMENTS:
        return decide_elements(use);
    case EXTENSION_OBJECT:
        use->stream = bucket_object_stream(use->from->home->turn, use->stream);
        return decide_read(use, all);
    case EXTENSION_REDIS_READ:
    case EXTENSION_REDIS_WRITE:
        return decide_redis(use);
    case EXTENSION_RESET: /* it reaches messages before the consumer's start */
        return permit_if(may_ask(use, consumer_create, use->rest) ||
                         may_ask(use, LIT("CONSUMER.DURABLE.CREATE."), use->rest) ||
                         may_ask(use, msg_get, all));
    case EXTENSION_AS_OF: /* clients read the history of a key by sequence, or with a consumer */
        return permit_if(may_ask(use, msg_get, all) || may_ask(use, consumer_create, all) ||
                         may_ask(use, consumer_create, JOIN(use, LIT("*."), use->rest)) ||
                         may_ask(use, direct_get, all));
    case EXTENSION_CURRENT: /* the sender's server need not know which stream takes the subject */
        use->stream = LIT("*");
        return permit_if(may_ask(use, msg_get, all));
    case EXTENSION_BIND:
        return permit_if(may_bind(use, use->body));
    case EXTENSION_NONE:
        break;
    }
    return PERMITTED;
}

/* ---- requests ---- */

void extensions_set_domain(Bus *bus, Slice prefix) {
    bus->api_domain = prefix;
}

static bool contains(Slice text, Slice part) {
    return text.len && slice_find_slice(text, part) < text.len;
}

/* Sets the names in use. */
static Extension find_extension(Use *use, Slice headers) {
    const Slice tail = slice_from_at(use->subject, use->api.len);
    for (Extension extension = EXTENSION_TXN; extension <= EXTENSION_AS_OF; extension++) {
        if (!slice_starts_with(tail, requests[extension].verb))
            continue;
        const Slice names = slice_from_at(tail, requests[extension].verb.len);
        use->stream = slice_first(names, slice_find(names, '.'));
        use->rest = slice_from_at(names, use->stream.len + 1);
        if (extension == EXTENSION_RESET && !read_body(use, &reset_schema).is_forced)
            break;
        if (extension == EXTENSION_AS_OF && !(use->rest.len && contains(headers, LIT("HW-As-Of-"))))
            break;
        return extension;
    }
    return EXTENSION_NONE;
}

static void refuse(Account *account, const Use *use, Verdict verdict, Slice reply) {
    const char *type = requests[use->extension].type;
    Slice why = LIT("the client's server has not checked its permissions for this extension: "
                    "see allow_extensions of leafnodes");
    Buf headers = {0}, body = {0};

    if (verdict == REFUSED) {
        why = JOIN(use, LIT("no permission to publish to \""), use->lacking, LIT("\""));
        if (use->rights->on_refused)
            use->rights->on_refused(use->from, use->lacking);
    }
    if (type) {
        buf_printf(&body, "{\"type\":\"io.nats.jetstream.api.v1.%s\",", type);
        buf_append_lit(&body, "\"error\":{\"code\":403,\"err_code\":19120,\"description\":");
        json_write_string(&body, why);
        if (use->extension == EXTENSION_TXN)
            buf_printf(&body, "},\"failed\":{\"op\":%zu", use->op);
        buf_append_lit(&body, "}}");
    } else {
        header_begin(&headers, LIT("403 Forbidden"));
        header_append(&headers, LIT("HW-Error"), why);
        header_end(&headers);
    }
    const Message answer = {
        .subject = reply, .headers = buf_slice(&headers), .payload = buf_slice(&body)};
    if (reply.len)
        (void)bus_publish(account, reply, &answer, NULL);
    buf_done(&headers);
    buf_done(&body);
}

static bool is_named(Slice name, void *wanted) {
    return slice_equal(name, *(const Slice *)wanted);
}

static Slice with_header(Worker *home, Slice headers, Slice name, Slice value) {
    Buf text = {0};
    header_copy_with_status(&text, headers, is_named, &name);
    header_append(&text, name, value);
    header_end(&text);
    Slice copy = arena_copy(home->turn, buf_slice(&text));
    buf_done(&text);
    return copy;
}

static const Message *mark(Worker *home, const Message *message, Slice name, Slice value) {
    Message *marked = arena_alloc(home->turn, sizeof *marked);
    *marked = *message;
    marked->headers = with_header(home, message->headers, name, value);
    return marked;
}

static bool is_from_member(const Message *message) {
    return message->from && message->from->ops->kind == PORT_PEER;
}

static bool asks_for_presence(Slice to, const Message *message) {
    const Slice api = message->from ? api_prefix(to) : (Slice){0};
    return api.len &&
           slice_starts_with(slice_from_at(to, api.len), requests[EXTENSION_TOUCH].verb) &&
           contains(message->payload, LIT("\"connection\""));
}

Slice extensions_presence(Slice to, const Message *message, Buf *out) {
    Slice subject;
    if (!asks_for_presence(to, message))
        return (Slice){0};
    if (is_from_member(message))
        return header_get(message->headers, presence, &subject) ? subject : (Slice){0};
    if (message->from->ops->presence)
        message->from->ops->presence(message->from, out);
    return buf_slice(out);
}

/* A member without JetStream passes requests on as messages, so the presence goes in a header. That
 * replaces whatever the sender has put there. */
static const Message *with_presence(Worker *home, Slice to, const Message *message) {
    Buf subject = {0};
    if (!home->jetstream && !is_from_member(message) && asks_for_presence(to, message))
        message = mark(home, message, presence, extensions_presence(to, message, &subject));
    buf_done(&subject);
    return message;
}

const Message *extensions_check_request(Account *account, Slice to, const Message *message) {
    message = with_presence(account->bus->home, to, message);
    const Rights *rights = port_rights(message->from);
    const Slice api = rights ? api_prefix(to) : (Slice){0};
    if (!api.len)
        return message;
    Use use = {.from = message->from,
               .rights = rights,
               .subject = to,
               .api = api,
               .body = message->payload,
               .is_request = message->reply.len > 0};
    use.extension = find_extension(&use, message->headers);
    const Verdict verdict = use.extension == EXTENSION_NONE ? PERMITTED : decide(&use);
    if (verdict == PERMITTED)
        return message;
    if (verdict != PERMITTED_IF_STANDARD) {
        refuse(account, &use, verdict, message->reply);
        return NULL;
    }
    return mark(use.from->home, message, LIT(EXTENSION_IF_STANDARD), LIT("1"));
}

/* ---- headers of a publish ---- */

static bool permits(Use *use, Extension extension, Slice value) {
    use->extension = extension;
    use->body = value;
    return decide(use) == PERMITTED;
}

Slice extensions_check_headers(Port *from, Slice to, Slice headers) {
    const Rights *rights = contains(headers, LIT("HW-")) ? port_rights(from) : NULL;
    if (!rights)
        return headers;
    const Slice api = api_prefix(to);
    Use use = {.from = from,
               .rights = rights,
               .subject = to,
               .api = api.len ? api : plain_api,
               .is_request = api.len > 0};
    bool wants_current = false, is_bind_refused = false;
    Slice name, value;

    if (!slice_ends_with(headers, LIT("\n"))) /* a stream reads an unfinished line too */
        headers = JOIN(&use, headers, LIT("\r\n\r\n"));
    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        wants_current |= slice_equal(name, want_current);
        is_bind_refused |= slice_equal(name, lease_bind) && !permits(&use, EXTENSION_BIND, value);
    }
    if (wants_current && !permits(&use, EXTENSION_CURRENT, (Slice){0}))
        headers = with_header(from->home, headers, want_current, LIT("1"));
    return is_bind_refused ? with_header(from->home, headers, lease_bind, EXTENSION_BIND_REFUSED)
                           : headers;
}
