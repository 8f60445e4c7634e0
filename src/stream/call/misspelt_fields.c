#include "stream/call/misspelt_fields.h"

#include "base/near_name.h"
#include "proto/headers.h"

/* What is shown of a name that a client has chosen. */
enum { NAME_BYTES_SHOWN = 64 };

/* A row counts in each object that has its field. */
typedef struct Synonyms {
    const char *field;
    const char *words; /* as near_name_is_among takes them */
    const char *meant; /* NULL: the field */
} Synonyms;

#define CONDITION_WORDS                                                                            \
    "expect* if* seq sequence rev revision version last last_seq last_sequence last_revision "     \
    "last_subject_seq* prev* cas etag cond* nats_expected*"
#define TTL_WORDS    "ttl* expire* expiry expiration max_age duration nats_ttl"
#define MSG_ID_WORDS "msg_id message_id nats_msg_id idempotency_key dedup*"

static const Synonyms synonyms[] = {
    /* HW.TXN */
    {"ops", "operations operation actions steps writes", NULL},
    {"ops", "expect* if* cond* precondition* revision check checks compare watch",
     "ops[].expected_seq"},
    {"ops", "headers " TTL_WORDS " " MSG_ID_WORDS, "ops[].headers"},
    {"expected_seq", "create create_only nx precondition* " CONDITION_WORDS, NULL},
    {"value", "data payload body bytes content val base64 b64 value_b* data_b*", NULL},
    {"text", "string str json message msg", NULL},
    {"op", "operation action type kind cmd command method verb delete purge check", NULL},
    {"headers", "hdr hdrs", NULL},
    {"headers", TTL_WORDS, "headers.Nats-TTL"},
    {"headers", MSG_ID_WORDS, "headers.Nats-Msg-Id"},
    {"headers", "rollup", "headers.Nats-Rollup"},
    {"headers", "lease*", "headers.HW-Lease"},
    {"bucket", "kv bucket_name", NULL},
    {"subject", "subj topic key", NULL},
    /* HW.TOUCH and HW.S3KEY */
    {"ttl", "lease lifetime " TTL_WORDS, NULL},
    {"seq", "token " CONDITION_WORDS, NULL},
    {"bind", "inbox lease_bind", NULL},
    {"access_key", "key access_key_id id", NULL},
    {"keep", "grace overlap", NULL},
    {"pub", "publish", NULL},
    {"sub", "subscribe", NULL},
    /* HW.KEYS */
    {"filter", "subject subjects subjects_filter filter_subject pattern match", NULL},
    {"prefix", "starts_with", NULL},
    {"after", "cursor start_after marker last next", NULL},
    {"from", "start source", NULL},
    {"to", "end target destination", NULL},
    {"limit", "max max_keys page_size batch", NULL},
    {"count_only", "count", NULL},
    {"deleted", "include_delete*", NULL},
    {"as_of_seq", "as_of as_of_sequence as_of_revision up_to_seq", NULL},
    {"as_of_time", "time up_to_time", NULL},
    /* HW.OBJECT.GET */
    {"name", "object key", NULL},
    {"offset", "start from begin pos position skip range", NULL},
    {"length", "len size count limit bytes max_bytes end to", NULL},
    /* Standard requests */
    {"hw_force", "force forced", NULL},
    {"hw_chunks", "chunks", NULL},
    {"undo", "cancel revert", NULL},
};

/* Headers of a publish or a get that a request with this field does not look at. */
static const Synonyms headers_for_fields[] = {
    {"ops", "Nats-Expected-Last*", "ops[].expected_seq"},
    {"ops", "Nats-Msg-Id Nats-TTL Nats-Rollup Nats-Schedule* HW-Lease*", "ops[].headers"},
    {"seq", "Nats-Expected-Last*", NULL},
    {"ttl", "Nats-TTL HW-Lease", NULL},
    {"bind", "HW-Lease-Bind", NULL},
    {"as_of_seq", "HW-As-Of-Seq", NULL},
    {"as_of_time", "HW-As-Of-Time", NULL},
};

/* ---- the unknown fields of a body ---- */

typedef struct Walk Walk;
struct Walk {
    /* schema: of the object that has the field. False ends the walk. */
    bool (*on_unknown)(Walk *walk, const JsonSchema *schema, Slice name);
    Arena *arena;
    Slice list; /* that the object is an element of; empty: it is the body */
    size_t element;
    Buf *out;
    size_t count;
    bool is_extension; /* all fields of the request are ours */
    bool takes_null_for_unknown;
};

static const JsonField *find_field(const JsonSchema *schema, Slice name) {
    for (size_t i = 0; i < schema->field_count; i++)
        if (slice_equal_ignoring_case(name, slice_of_text(schema->fields[i].name)))
            return &schema->fields[i];
    return NULL;
}

static bool begins_with(Slice json, char bracket) {
    return json.len && json.ptr[0] == bracket;
}

/* The schema bounds the depth. */
static bool walk_object(Walk *walk, Slice object, const JsonSchema *schema) {
    Slice raw, value, element;

    for (size_t at = 0; begins_with(object, '{') && json_next_member(object, &at, &raw, &value);) {
        const Slice name = slice_find(raw, '\\') < raw.len ? json_unescape(raw, walk->arena) : raw;
        const JsonField *field = find_field(schema, name);
        const bool is_unknown =
            !field || (walk->takes_null_for_unknown && slice_equal(value, LIT("null")));
        if (is_unknown && !walk->on_unknown(walk, schema, name))
            return false;
        if (!field || field->kind != JSON_OBJECTS || !begins_with(value, '['))
            continue;
        walk->list = slice_of_text(field->name);
        walk->element = 0;
        for (size_t in = 0; json_next_element(value, &in, &element); walk->element++)
            if (!walk_object(walk, element, field->schema))
                return false;
        walk->list = (Slice){0};
    }
    return true;
}

static bool walk_body(Walk *walk, Slice body, const JsonSchema *schema) {
    size_t end = 0;

    while (end < body.len && (unsigned char)body.ptr[end] <= ' ')
        end++;
    body = slice_from_at(body, end);
    end = 0;
    return json_check(body, &end, false, NULL) != OK ||
           walk_object(walk, slice_first(body, end), schema);
}

static void write_path(Buf *out, const Walk *walk, Slice name) {
    Buf path = {0};
    if (walk->list.len)
        buf_printf(&path, "%.*s[%zu].", SLICE_ARG(walk->list), walk->element);
    buf_append(&path, name.len > NAME_BYTES_SHOWN ? slice_first(name, NAME_BYTES_SHOWN) : name);
    json_write_string(out, buf_slice(&path));
    buf_done(&path);
}

static bool list_unknown(Walk *walk, const JsonSchema *schema, Slice name) {
    (void)schema;
    if (walk->count < UNKNOWN_FIELDS_LISTED) {
        buf_append(walk->out, walk->count ? LIT(",") : LIT(""));
        write_path(walk->out, walk, name);
    }
    walk->count++;
    return true;
}

size_t ignored_fields_write(Buf *out, Slice body, const JsonSchema *schema, Arena *arena) {
    Walk walk = {
        .on_unknown = list_unknown, .arena = arena, .out = out, .takes_null_for_unknown = true};
    (void)walk_body(&walk, body, schema);
    return walk.count;
}

/* ---- what was meant ---- */

static bool is_added_field(Slice name) {
    return slice_starts_with(name, LIT("hw_")) || slice_equal(name, LIT("undo"));
}

static bool has_added_field(const JsonSchema *schema) {
    for (size_t i = 0; i < schema->field_count; i++)
        if (is_added_field(slice_of_text(schema->fields[i].name)))
            return true;
    return false;
}

/* Empty: none. */
static Slice find_synonym(const Synonyms *rows, size_t count, const JsonSchema *schema, Slice name,
                          bool is_extension) {
    for (const Synonyms *row = rows; row < rows + count; row++) {
        const Slice field = slice_of_text(row->field);
        if ((is_extension || is_added_field(field)) && find_field(schema, field) &&
            near_name_is_among(name, row->words))
            return row->meant ? slice_of_text(row->meant) : field;
    }
    return (Slice){0};
}

static bool refuse_misspelt(Walk *walk, const JsonSchema *schema, Slice name) {
    NearName near = near_name_of(name);

    for (size_t i = 0; i < schema->field_count; i++) {
        const Slice field = slice_of_text(schema->fields[i].name);
        if (walk->is_extension || is_added_field(field))
            near_name_try(&near, field);
    }
    if (!near_name_is_typo(&near))
        near.best = find_synonym(synonyms, sizeof synonyms / sizeof synonyms[0], schema, name,
                                 walk->is_extension);
    if (!near.best.len)
        return true;
    buf_append_lit(walk->out, "json: unknown field ");
    write_path(walk->out, walk, name);
    near_name_write(&near, "", walk->out);
    return false;
}

static bool has_header_for_field(Slice headers, const JsonSchema *schema, Buf *out_why) {
    const size_t count = sizeof headers_for_fields / sizeof headers_for_fields[0];
    Slice name, value;

    for (size_t at = 0; header_next(headers, &at, &name, &value);) {
        const Slice field = find_synonym(headers_for_fields, count, schema, name, true);
        if (field.len) {
            buf_printf(out_why, "%.*s, did you mean the field \"%.*s\"?", SLICE_ARG(name),
                       SLICE_ARG(field));
            return true;
        }
    }
    return false;
}

ApiError misspelt_fields_check(const ApiCall *call, const JsonSchema *schema) {
    Buf why = {0};
    Walk walk = {.on_unknown = refuse_misspelt,
                 .arena = api_arena(call),
                 .out = &why,
                 .is_extension = slice_starts_with(call->endpoint->type, LIT("hw_"))};
    ApiError error = API_OK;

    if (!walk.is_extension && !has_added_field(schema))
        return API_OK;
    if (!walk_body(&walk, call->body, schema))
        error = api_error_with(walk.arena, JSInvalidJSONErr, buf_slice(&why));
    else if (walk.is_extension && has_header_for_field(call->headers, schema, &why))
        error = api_error_with(walk.arena, HWBadHeaderF, buf_slice(&why));
    buf_done(&why);
    return error;
}
