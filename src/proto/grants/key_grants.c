#include "proto/grants/key_grants.h"

#include <string.h>

#include "base/ascii.h"
#include "base/limits.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/json.h"
#include "proto/subject.h"

const char *key_grant_word(KeyGrantKind kind) {
    static const char *const words[KEY_GRANT_KINDS] = {"kv", "stream", "pub", "sub", "redis"};
    return words[kind];
}

/* $SRV belongs to the clients' framework for services. */
bool key_grants_may_name(Slice subject) {
    const Slice first = slice_first(subject, slice_find(subject, '.'));

    if (slice_starts_with(first, LIT("$")))
        return slice_equal(first, LIT("$SRV"));
    return !subject_has_wildcard(first) && !slice_equal(first, LIT("_INBOX")) &&
           !slice_equal(first, LIT("_R_")) && !slice_equal(first, LIT("_GR_"));
}

static bool is_printable_without(Slice text, const char *excluded) {
    for (size_t i = 0; i < text.len; i++)
        if ((unsigned char)text.ptr[i] <= ' ' || text.ptr[i] == 127 ||
            strchr(excluded, text.ptr[i]))
            return false;
    return text.len > 0;
}

static const char *fault_of_subject(Slice subject) {
    if (!is_printable_without(subject, "") || !subject_is_valid(subject))
        return "is not a subject";
    return key_grants_may_name(subject)
               ? NULL
               : "covers inboxes or subjects of the server: begin with a name, as in orders.>";
}

static const char *fault_of_database(Slice bucket) {
    bool is_valid = bucket.len > 0 && bucket.len + sizeof KV_STREAM_PREFIX - 1 <= LIMIT_NAME_BYTES;

    for (size_t i = 0; is_valid && i < bucket.len; i++) {
        const char c = ascii_lower(bucket.ptr[i]);
        is_valid = (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
    }
    return is_valid ? NULL
                    : "is not a bucket name: use letters, digits, \"-\" and \"_\", and no access";
}

/* Returns what is wrong, or NULL. */
static const char *parse_grant(KeyGrantKind kind, Slice text, KeyGrant *grant) {
    *grant = (KeyGrant){.kind = kind, .text = text, .name = text};
    if (kind == KEY_GRANT_PUB || kind == KEY_GRANT_SUB)
        return fault_of_subject(text);
    if (kind == KEY_GRANT_REDIS) {
        grant->access = BUCKET_ACCESS_READ | BUCKET_ACCESS_WRITE | BUCKET_ACCESS_OWN;
        return fault_of_database(text);
    }

    const char *colon = text.len ? memrchr(text.ptr, ':', text.len) : NULL;
    const Slice name = grant->name =
        slice_first(text, colon ? (size_t)(colon - text.ptr) : text.len);
    grant->access = bucket_access_parse(slice_from_at(text, name.len + 1));
    if (!is_printable_without(name, ".*>/\\") || name.ptr[0] == '$' || name.len > LIMIT_NAME_BYTES)
        return "does not name one bucket or stream of an application";
    if (kind == KEY_GRANT_STREAM && (bucket_is_kv_stream(name) || bucket_is_object_stream(name)))
        return "is the stream of a bucket: use --kv or --bucket";
    return grant->access && !(grant->access & BUCKET_ACCESS_APPEND)
               ? NULL
               : "needs the access r, w, rw or rwo";
}

static bool names_kv_bucket(KeyGrantKind kind) {
    return kind == KEY_GRANT_KV || kind == KEY_GRANT_REDIS;
}

bool key_grants_add(Buf *grants, KeyGrantKind kind, Slice text, Buf *out_why) {
    KeyGrant grant, other;
    const char *word = key_grant_word(kind), *fault = parse_grant(kind, text, &grant);

    for (Slice rest = buf_slice(grants); !fault && key_grants_cut(&rest, &other);) {
        if (!slice_equal(other.name, grant.name))
            continue;
        if (other.kind == kind)
            fault = "is named twice";
        else if (names_kv_bucket(kind) && names_kv_bucket(other.kind))
            fault = "is named by both --kv and --redis: --redis alone gives all rights on it";
    }
    if (!fault && grants->len + strlen(word) + text.len + 2 > KEY_GRANTS_BYTES_MAX)
        fault = "does not fit: the grants of a key may take 4096 bytes";
    if (fault) {
        buf_printf(out_why, "--%s ", word);
        json_go_quote(out_why, slice_first(text, LIMIT_NAME_BYTES));
        buf_printf(out_why, " %s", fault);
        return false;
    }
    buf_printf(grants, "%s%s=%.*s", grants->len ? " " : "", word, SLICE_ARG(text));
    return true;
}

bool key_grants_cut(Slice *grants, KeyGrant *out_grant) {
    for (Slice text, word;
         grants->len && slice_cut(grants, ' ', &text) && slice_cut(&text, '=', &word);)
        for (KeyGrantKind kind = 0; text.len && kind < KEY_GRANT_KINDS; kind++)
            if (slice_equal(word, slice_of_text(key_grant_word(kind))) &&
                !parse_grant(kind, text, out_grant))
                return true;
    return false;
}

size_t key_grants_count_databases(Slice grants) {
    size_t count = 0;

    for (KeyGrant grant; key_grants_cut(&grants, &grant);)
        count += grant.kind == KEY_GRANT_REDIS;
    return count;
}

Slice key_grants_database(Slice grants, size_t number) {
    for (KeyGrant grant; key_grants_cut(&grants, &grant);)
        if (grant.kind == KEY_GRANT_REDIS && number-- == 0)
            return grant.name;
    return (Slice){0};
}

Slice key_grants_channels(Slice grants, Arena *arena) {
    const Slice bucket = key_grants_database(grants, 0);
    Buf text = {0};

    if (bucket.len == 0)
        return bucket;
    buf_printf(&text, "redis.%.*s.>", SLICE_ARG(bucket));
    const Slice pattern = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return pattern;
}
