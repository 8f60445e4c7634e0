#include "auth/claims.h"

#include <stddef.h>

#include "auth/auth.h"
#include "auth/claims_exports.h"
#include "base/slice_list.h"
#include "proto/json.h"
#include "proto/subject.h"

/* ---- rows shared by users and scopes ---- */

typedef struct GrantParts {
    UserGrant grant;
    Slice sources; /* a list, or a text with commas */
    Slice *types;
    size_t type_count;
} GrantParts;

#define GRANT(field) grant.permissions.field

static const JsonField publish_fields[] = {
    JSON_LIST_ROW(GrantParts, GRANT(publish.allow), GRANT(publish.allow_count), "allow",
                  JSON_STRINGS),
    JSON_LIST_ROW(GrantParts, GRANT(publish.deny), GRANT(publish.deny_count), "deny", JSON_STRINGS),
};
static const JsonSchema publish_schema = JSON_SCHEMA("Permission", publish_fields);

static const JsonField subscribe_fields[] = {
    JSON_LIST_ROW(GrantParts, GRANT(subscribe.allow), GRANT(subscribe.allow_count), "allow",
                  JSON_STRINGS),
    JSON_LIST_ROW(GrantParts, GRANT(subscribe.deny), GRANT(subscribe.deny_count), "deny",
                  JSON_STRINGS),
};
static const JsonSchema subscribe_schema = JSON_SCHEMA("Permission", subscribe_fields);

static const JsonField response_fields[] = {
    JSON_ROW(GrantParts, GRANT(responses_max), "max", JSON_INT, .go_type = "int"),
    JSON_ROW(GrantParts, GRANT(responses_expire_ns), "ttl", JSON_DURATION),
};
static const JsonSchema response_schema = JSON_SCHEMA("ResponsePermission", response_fields);

static const JsonField hour_fields[] = {
    JSON_ROW(ClaimHours, start, "start", JSON_STRING),
    JSON_ROW(ClaimHours, end, "end", JSON_STRING),
};
static const JsonSchema hour_schema = JSON_SCHEMA("TimeRange", hour_fields);

#define PERMISSION_ROWS                                                                            \
    JSON_OBJECT_ROW("pub", &publish_schema, JSON_NONE),                                            \
        JSON_OBJECT_ROW("sub", &subscribe_schema, JSON_NONE),                                      \
        JSON_OBJECT_ROW("resp", &response_schema, offsetof(GrantParts, GRANT(has_responses)))

static const JsonField grant_fields[] = {
    PERMISSION_ROWS,
    JSON_ROW(GrantParts, grant.limits.subs, "subs", JSON_INT),
    JSON_ROW(GrantParts, grant.limits.data, "data", JSON_INT),
    JSON_ROW(GrantParts, grant.limits.payload, "payload", JSON_INT),
    JSON_ROW(GrantParts, sources, "src", JSON_RAW),
    JSON_STRUCTS_ROW(GrantParts, grant.hours, grant.hour_count, ClaimHours, "times", &hour_schema,
                     "[]jwt.TimeRange"),
    JSON_ROW(GrantParts, grant.time_zone, "times_location", JSON_STRING),
    JSON_ROW(GrantParts, grant.is_bearer, "bearer_token", JSON_BOOL),
    JSON_ROW(GrantParts, grant.needs_proxy, "proxy_required", JSON_BOOL),
    JSON_LIST_ROW(GrantParts, types, type_count, "allowed_connection_types", JSON_STRINGS),
};
static const JsonSchema grant_schema = JSON_SCHEMA("User", grant_fields);

static const JsonField permission_fields[] = {PERMISSION_ROWS};
static const JsonSchema permission_schema = JSON_SCHEMA("Permissions", permission_fields);

Status claims_fail(Buf *error, const char *format, ...) {
    va_list args;
    va_start(args, format);
    if (error)
        buf_vprintf(error, format, args);
    va_end(args);
    return ERR_SYNTAX;
}

void claims_note(Slice *note, Arena *arena, const char *format, ...) {
    Buf text = {0};
    va_list args;
    if (note->len)
        return;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    *note = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
}

bool claims_matches_nothing(Slice subject) {
    return slice_starts_with(subject, LIT(">.")) ||
           slice_find_slice(subject, LIT(".>.")) < subject.len;
}

/* "14:05:09", "8:00:00" */
static bool read_time(Slice text, int *out) {
    static const int least[] = {24, 60, 60};
    int sum = 0;
    Slice part;
    for (size_t i = 0; i < 3; i++) {
        uint64_t number;
        if (!slice_cut(&text, ':', &part) || (part.len != 2 && (i > 0 || part.len != 1)) ||
            slice_parse_u64(part, &number) != OK || number >= (uint64_t)least[i])
            return false;
        sum = sum * 60 + (int)number;
    }
    *out = sum;
    return text.ptr == NULL;
}

static Status read_hours(UserGrant *grant, Buf *error) {
    for (size_t i = 0; i < grant->hour_count; i++) {
        ClaimHours *hours = &grant->hours[i];
        if (!read_time(hours->start, &hours->start_s) || !read_time(hours->end, &hours->end_s))
            return claims_fail(error, "times want a start and an end such as \"08:00:00\"");
    }
    return OK;
}

static Status read_sources(Slice raw, Arena *arena, ClaimList *out, Buf *error) {
    size_t count = 0, at = 0;
    Slice value, rest, one;
    if (raw.len == 0)
        return OK;
    bool is_list = raw.ptr[0] == '[';
    if (!is_list && raw.ptr[0] != '"')
        return claims_fail(error, "src is no list of networks");
    rest = is_list ? (Slice){0} : json_unescape(slice_from(raw.ptr + 1, raw.len - 2), arena);
    out->at = arena_alloc(arena, (raw.len / 2 + 1) * sizeof *out->at);
    while (is_list ? json_next_element(raw, &at, &value) : slice_cut(&rest, ',', &one)) {
        if (is_list) {
            if (value.ptr[0] != '"')
                return claims_fail(error, "src is no list of networks");
            one = json_unescape(slice_from(value.ptr + 1, value.len - 2), arena);
        }
        if (slice_trim(one).len)
            out->at[count++] = slice_trim(one);
    }
    out->count = count;
    return OK;
}

static Status check_subjects(const Slice *list, size_t count, Buf *error) {
    for (size_t i = 0; i < count; i++) {
        Slice subject = slice_first(list[i], slice_find(list[i], ' '));
        if (!subject_is_valid(subject))
            return claims_fail(error, "\"%.*s\" is no subject",
                               SLICE_ARG(slice_first(list[i], 256)));
    }
    return OK;
}

static void drop_unmatchable(const Slice **list, size_t *count, Arena *arena, Slice *out_dropped) {
    if (*count == 0)
        return;
    Slice *kept = arena_alloc(arena, *count * sizeof *kept);
    size_t kept_count = 0;
    for (size_t i = 0; i < *count; i++)
        if (claims_matches_nothing((*list)[i]))
            *out_dropped = slice_first((*list)[i], 256);
        else
            kept[kept_count++] = (*list)[i];
    *list = kept;
    *count = kept_count;
}

/* What was read becomes what is asked for. An allow list that loses all entries allows nothing. */
static Status settle_permissions(UserGrant *grant, bool has_templates, Arena *arena, Buf *error) {
    PermissionsOptions *permissions = &grant->permissions;
    SubjectRules *publish = &permissions->publish, *subscribe = &permissions->subscribe;
    publish->has_allow = publish->allow_count > 0;
    subscribe->has_allow = subscribe->allow_count > 0;
    permissions->is_set = publish->allow_count || publish->deny_count || subscribe->allow_count ||
                          subscribe->deny_count || permissions->has_responses;
    SubjectRules *both[] = {publish, subscribe};
    for (size_t i = 0; i < 2; i++) {
        drop_unmatchable(&both[i]->allow, &both[i]->allow_count, arena, &grant->ignored);
        drop_unmatchable(&both[i]->deny, &both[i]->deny_count, arena, &grant->ignored);
    }
    if (has_templates) /* subjects once they are filled in */
        return OK;
    for (size_t i = 0; i < 2; i++)
        if (check_subjects(both[i]->allow, both[i]->allow_count, error) != OK ||
            check_subjects(both[i]->deny, both[i]->deny_count, error) != OK)
            return ERR_SYNTAX;
    return OK;
}

/* limit: the value of each limit that the JSON leaves out. */
static Status read_grant(Slice json, int64_t limit, bool has_templates, Arena *arena, Buf *error,
                         UserGrant *out) {
    GrantParts parts = {.grant.limits = {limit, limit, limit}};
    Status status = json_read(json, &grant_schema, JSON_LOOSE, arena, &parts, error);
    if (status == OK)
        status = settle_permissions(&parts.grant, has_templates, arena, error);
    if (status == OK)
        status = read_sources(parts.sources, arena, &parts.grant.sources, error);
    for (size_t i = 0; i < parts.type_count; i++) /* one that is not known lets nobody in */
        parts.grant.connections |= auth_connection(parts.types[i]) | AUTH_ELSE;
    if (status == OK)
        *out = parts.grant;
    return status;
}

static Status read_token(Slice token, const char *type, Arena *arena, Buf *error, Jwt *out) {
    Status status = jwt_read(token, arena, error, out);
    if (status == OK && !slice_equal(out->type, slice_of_text(type)))
        return claims_fail(error, "not %s claim", type);
    return status;
}

/* ---- users ---- */

typedef struct UserRest {
    Slice issuer_account;
    ClaimList tags;
} UserRest;
static const JsonField user_fields[] = {
    JSON_ROW(UserRest, issuer_account, "issuer_account", JSON_STRING),
    JSON_LIST_ROW(UserRest, tags.at, tags.count, "tags", JSON_STRINGS),
};
static const JsonSchema user_schema = JSON_SCHEMA("User", user_fields);

static Slice json_of_rest(const Jwt *jwt) {
    return jwt->version == 1 ? jwt->payload : jwt->nats;
}

static Status read_user(const Jwt *jwt, Arena *arena, Buf *out_error, UserClaims *out) {
    UserClaims claims = {.jwt = *jwt};
    UserRest rest = {0};
    Status status = OK;
    if (!nkey_is_public(claims.jwt.subject, NKEY_USER))
        status = claims_fail(out_error, "its subject is no user");
    if (status == OK)
        status =
            json_read(json_of_rest(&claims.jwt), &user_schema, JSON_LOOSE, arena, &rest, out_error);
    if (status == OK)
        status = read_grant(claims.jwt.nats, claims.jwt.version == 1 ? -1 : 0, false, arena,
                            out_error, &claims.grant);
    if (status == OK)
        status = read_hours(&claims.grant, out_error);
    if (status != OK)
        return status;
    claims.issuer_account = rest.issuer_account;
    claims.tags = rest.tags;
    *out = claims;
    return OK;
}

Status claims_read_user(Slice token, Arena *arena, Buf *out_error, UserClaims *out) {
    Jwt jwt;
    Status status = read_token(token, "user", arena, out_error, &jwt);
    return status == OK ? read_user(&jwt, arena, out_error, out) : status;
}

Status claims_read_user_again(Slice token, Arena *arena, Buf *out_error, UserClaims *out) {
    Jwt jwt;
    Status status = jwt_read_again(token, arena, out_error, &jwt);
    return status == OK ? read_user(&jwt, arena, out_error, out) : status;
}

/* ---- accounts ---- */

typedef struct AccountParts {
    AccountClaims claims;
    Slice keys, revocations, defaults, mappings, tiers;
    Slice description, info_url, cluster_traffic;
} AccountParts;

#define LIMIT(field, name) JSON_ROW(AccountParts, claims.field, name, JSON_INT)
#define JETSTREAM_ROWS(T, at)                                                                      \
    JSON_ROW(T, at memory, "mem_storage", JSON_INT),                                               \
        JSON_ROW(T, at disk, "disk_storage", JSON_INT),                                            \
        JSON_ROW(T, at streams, "streams", JSON_INT),                                              \
        JSON_ROW(T, at consumers, "consumer", JSON_INT),                                           \
        JSON_ROW(T, at max_ack_pending, "max_ack_pending", JSON_INT),                              \
        JSON_ROW(T, at memory_stream, "mem_max_stream_bytes", JSON_INT),                           \
        JSON_ROW(T, at disk_stream, "disk_max_stream_bytes", JSON_INT),                            \
        JSON_ROW(T, at max_bytes_required, "max_bytes_required", JSON_BOOL)

static const JsonField tier_fields[] = {JETSTREAM_ROWS(AccountJetStreamClaims, )};
static const JsonSchema tier_schema = JSON_SCHEMA("JetStreamLimits", tier_fields);

static const JsonField limit_fields[] = {
    LIMIT(subs, "subs"),
    LIMIT(data, "data"),
    LIMIT(payload, "payload"),
    LIMIT(connections, "conn"),
    LIMIT(leafs, "leaf"),
    JSON_ROW(AccountParts, claims.no_bearers, "disallow_bearer", JSON_BOOL),
    JETSTREAM_ROWS(AccountParts, claims.jetstream.),
    JSON_ROW(AccountParts, tiers, "tiered_limits", JSON_RAW),
};
static const JsonSchema limit_schema = JSON_SCHEMA("OperatorLimits", limit_fields);

static const JsonField trace_fields[] = {
    JSON_ROW(AccountParts, claims.trace_dest, "dest", JSON_STRING),
    JSON_ROW(AccountParts, claims.trace_percent, "sampling", JSON_INT, .go_type = "int"),
};
static const JsonSchema trace_schema = JSON_SCHEMA("MsgTrace", trace_fields);

static const JsonField authorization_fields[] = {
    JSON_LIST_ROW(AccountParts, claims.auth_users.at, claims.auth_users.count, "auth_users",
                  JSON_STRINGS),
    JSON_LIST_ROW(AccountParts, claims.allowed_accounts.at, claims.allowed_accounts.count,
                  "allowed_accounts", JSON_STRINGS),
    JSON_ROW(AccountParts, claims.xkey, "xkey", JSON_STRING),
};
static const JsonSchema authorization_schema =
    JSON_SCHEMA("ExternalAuthorization", authorization_fields);

static const JsonField account_fields[] = {
    JSON_OBJECT_ROW("limits", &limit_schema, JSON_NONE),
    JSON_ROW(AccountParts, keys, "signing_keys", JSON_RAW),
    JSON_ROW(AccountParts, revocations, "revocations", JSON_RAW),
    JSON_ROW(AccountParts, defaults, "default_permissions", JSON_RAW),
    JSON_ROW(AccountParts, mappings, "mappings", JSON_RAW),
    JSON_ROW(AccountParts, description, "description", JSON_STRING),
    JSON_ROW(AccountParts, info_url, "info_url", JSON_STRING),
    JSON_ROW(AccountParts, cluster_traffic, "cluster_traffic", JSON_STRING),
    JSON_OBJECT_ROW("trace", &trace_schema, JSON_NONE),
    JSON_OBJECT_ROW("authorization", &authorization_schema, JSON_NONE),
    JSON_LIST_ROW(AccountParts, claims.tags.at, claims.tags.count, "tags", JSON_STRINGS),
};
static const JsonSchema account_schema = JSON_SCHEMA("Account", account_fields);

static size_t count_members(Slice object) {
    size_t count = 0;
    Slice key, value;
    for (size_t at = 0; object.len && json_next_member(object, &at, &key, &value);)
        count++;
    return count;
}

static size_t count_elements(Slice array) {
    size_t count = 0;
    Slice value;
    for (size_t at = 0; array.len && json_next_element(array, &at, &value);)
        count++;
    return count;
}

/* What is there begins like that. */
static bool is_a(Slice json, char bracket) {
    return json.len == 0 || json.ptr[0] == bracket;
}

typedef struct ScopeParts {
    Slice key, role, template;
    Slice kind;
} ScopeParts;
static const JsonField scope_fields[] = {
    JSON_ROW(ScopeParts, kind, "kind", JSON_STRING),
    JSON_ROW(ScopeParts, key, "key", JSON_STRING),
    JSON_ROW(ScopeParts, role, "role", JSON_STRING),
    JSON_ROW(ScopeParts, template, "template", JSON_RAW),
};
static const JsonSchema scope_schema = JSON_SCHEMA("UserScope", scope_fields);

static Status read_signing_key(Slice json, Arena *arena, Buf *error, SigningKey *out) {
    ScopeParts parts = {0};
    if (json.ptr[0] == '"') {
        out->key = json_unescape(slice_from(json.ptr + 1, json.len - 2), arena);
    } else {
        Status status = json_read(json, &scope_schema, JSON_LOOSE, arena, &parts, error);
        if (status != OK)
            return status;
        if (!slice_equal(parts.kind, LIT("user_scope")))
            return claims_fail(error, "a signing key has a scope of an unknown kind");
        out->key = parts.key;
        out->role = parts.role;
        out->has_scope = true;
        out->scope_text = parts.template.len ? parts.template : LIT("{}");
        status = read_grant(out->scope_text, -1, true, arena, error, &out->scope);
        if (status != OK)
            return status;
        out->has_bad_hours = read_hours(&out->scope, NULL) != OK;
        if (out->scope.hour_count == 0) /* unlike a user, a scope may name any zone then */
            out->scope.time_zone = (Slice){0};
    }
    return nkey_is_public(out->key, NKEY_ACCOUNT)
               ? OK
               : claims_fail(error, "a signing key is no account key");
}

static void note_ignored(AccountClaims *claims, const UserGrant *grant, Arena *arena) {
    if (grant->ignored.len)
        claims_note(&claims->ignored, arena, "the permission \"%.*s\" is no valid subject",
                    SLICE_ARG(grant->ignored));
}

static Status read_signing_keys(Slice json, Arena *arena, Buf *error, AccountClaims *out) {
    Slice value;
    size_t room = count_elements(json) + 1;
    out->keys = arena_zalloc(arena, room * sizeof *out->keys);
    out->plain_keys.at = arena_alloc(arena, room * sizeof *out->plain_keys.at);
    for (size_t at = 0; json.len && json_next_element(json, &at, &value);) {
        SigningKey *key = &out->keys[out->key_count++];
        Status status = read_signing_key(value, arena, error, key);
        if (status != OK)
            return status;
        if (!key->has_scope)
            out->plain_keys.at[out->plain_keys.count++] = key->key;
        if (key->has_bad_hours)
            claims_note(
                &out->ignored, arena,
                "the times of signing key %.*s are not like \"08:00:00\", so its users are refused",
                SLICE_ARG(key->key));
        note_ignored(out, &key->scope, arena);
    }
    return OK;
}

Status claims_read_revocations(Slice json, Arena *arena, Buf *out_error, Revocation **out_list,
                               size_t *out_count) {
    Slice key, value;
    size_t count = 0;
    if (!is_a(json, '{'))
        return claims_fail(out_error, "a list of it is none");
    Revocation *list = arena_zalloc(arena, (count_members(json) + 1) * sizeof *list);
    for (size_t at = 0; json.len && json_next_member(json, &at, &key, &value); count++) {
        list[count].key = json_unescape(key, arena);
        if (slice_parse_i64(value, &list[count].until_s) != OK)
            return claims_fail(out_error, "a revocation has no time");
    }
    *out_list = list;
    *out_count = count;
    return OK;
}

typedef struct ClaimDest {
    Slice subject, cluster;
    uint64_t weight; /* 0 = all */
} ClaimDest;
static const JsonField dest_fields[] = {
    JSON_ROW(ClaimDest, subject, "subject", JSON_STRING),
    JSON_ROW(ClaimDest, cluster, "cluster", JSON_STRING),
    JSON_ROW(ClaimDest, weight, "weight", JSON_UINT, .go_type = "uint8"),
};
static const JsonSchema dest_schema = JSON_SCHEMA("WeightedMapping", dest_fields);

static Status read_mappings(Slice json, Arena *arena, Buf *error, AccountClaims *out) {
    Slice key, value, one;
    out->mappings = arena_zalloc(arena, (count_members(json) + 1) * sizeof *out->mappings);
    for (size_t at = 0; json.len && json_next_member(json, &at, &key, &value);) {
        ClaimMapping *mapping = &out->mappings[out->mapping_count++];
        if (value.ptr[0] != '[')
            return claims_fail(error, "a mapping has no list of destinations");
        mapping->from = json_unescape(key, arena);
        mapping->dests = arena_zalloc(arena, (count_elements(value) + 1) * sizeof *mapping->dests);
        for (size_t i = 0; json_next_element(value, &i, &one);) {
            ClaimDest dest = {0};
            Status status = json_read(one, &dest_schema, JSON_LOOSE, arena, &dest, error);
            if (status != OK)
                return status;
            if (dest.weight > 100)
                return claims_fail(error, "a mapping has a weight above 100");
            mapping->dests[mapping->count++] = (MappingDest){
                dest.subject, dest.weight ? (unsigned)dest.weight : 100, dest.cluster};
        }
    }
    return OK;
}

/* A tier of another name is one that no stream is in. */
static Status read_tiers(Slice json, Arena *arena, Buf *error, AccountClaims *out) {
    Slice key, value;
    Status status = OK;
    if (count_members(json) > 0)
        out->jetstream = (AccountJetStreamClaims){0};
    for (size_t at = 0; status == OK && json.len && json_next_member(json, &at, &key, &value);) {
        unsigned tier =
            key.len == 2 && key.ptr[0] == 'R' ? (unsigned)(key.ptr[1] - '1') : CLAIM_TIERS;
        if (tier >= CLAIM_TIERS)
            continue;
        out->tier_set |= 1u << tier;
        status = json_read(value, &tier_schema, JSON_LOOSE, arena, &out->tiers[tier], error);
    }
    return status;
}

static Status read_defaults(Slice json, Arena *arena, Buf *error, AccountClaims *out) {
    GrantParts parts = {0};
    if (json.len == 0)
        return OK;
    Status status = json_read(json, &permission_schema, JSON_LOOSE, arena, &parts, error);
    if (status == OK)
        status = settle_permissions(&parts.grant, false, arena, error);
    if (status == OK)
        out->default_permissions = parts.grant.permissions;
    note_ignored(out, &parts.grant, arena);
    return status;
}

static Status check_trace(const AccountClaims *claims, Buf *error) {
    if (claims->trace_dest.len && !subject_is_literal(claims->trace_dest))
        return claims_fail(error, "the account Trace.Destination is not a valid publish subject");
    if (claims->trace_percent < 0 || claims->trace_percent > 100)
        return claims_fail(error, "the account Trace.Sampling should be in the range [1..100]");
    return OK;
}

static Status check_callout(AccountClaims *claims, Arena *arena, Buf *error) {
    const ClaimList *users = &claims->auth_users, *accounts = &claims->allowed_accounts;
    if (accounts->count > 0 && users->count == 0) /* its users would come in without the callout */
        return claims_fail(error, "external authorization has allowed_accounts but no auth_users");
    for (size_t i = 0; i < users->count; i++)
        if (!nkey_is_public(users->at[i], NKEY_USER))
            claims_note(&claims->flaw, arena, "an entry of auth_users is no public user key");
    for (size_t i = 0; i < accounts->count; i++)
        if (!nkey_is_public(accounts->at[i], NKEY_ACCOUNT) &&
            !(accounts->count == 1 && slice_equal(accounts->at[i], LIT("*"))))
            claims_note(&claims->flaw, arena,
                        "allowed_accounts takes public account keys, or \"*\" alone");
    if (claims->xkey.len && !nkey_is_public(claims->xkey, NKEY_CURVE))
        claims_note(&claims->flaw, arena, "xkey is no public curve key");
    return OK;
}

static bool has_scheme_and_host(Slice url) {
    const size_t scheme_len = slice_find_slice(url, LIT("://"));
    const Slice rest = slice_from_at(url, scheme_len + 3);
    const Slice head = slice_first(url, scheme_len + 3 + slice_find(rest, '/'));
    return scheme_len > 0 && rest.len > 0 && !strchr("/?#:", rest.ptr[0]) &&
           slice_find(head, ' ') == head.len;
}

void claims_check_info(AccountClaims *claims, Slice description, Slice url, Arena *arena) {
    enum { INFO_BYTES_MAX = 8 * 1024 };
    if (description.len > INFO_BYTES_MAX || url.len > INFO_BYTES_MAX)
        claims_note(&claims->flaw, arena, "a description or info_url has more than 8 KiB");
    if (url.len && !has_scheme_and_host(url))
        claims_note(&claims->flaw, arena, "info_url is no URL with a scheme and a host");
}

static void check_texts(AccountParts *parts, Arena *arena) {
    const Slice traffic = parts->cluster_traffic;
    claims_check_info(&parts->claims, parts->description, parts->info_url, arena);
    if (traffic.len && !slice_equal(traffic, LIT("system")) && !slice_equal(traffic, LIT("owner")))
        claims_note(&parts->claims.flaw, arena,
                    "cluster_traffic is neither \"system\" nor \"owner\"");
}

Status claims_read_account(Slice token, Arena *arena, Buf *out_error, AccountClaims *out) {
    AccountParts parts = {0};
    AccountClaims *claims = &parts.claims;
    Status status = read_token(token, "account", arena, out_error, &claims->jwt);
    if (status == OK && !nkey_is_public(claims->jwt.subject, NKEY_ACCOUNT))
        status = claims_fail(out_error, "its subject is no account");
    if (status == OK)
        status = json_read(claims->jwt.nats, &account_schema, JSON_LOOSE, arena, &parts, out_error);
    if (status == OK &&
        (!is_a(parts.keys, '[') || !is_a(parts.mappings, '{') || !is_a(parts.tiers, '{')))
        status = claims_fail(out_error, "a list of it is none");
    if (status == OK)
        status = read_signing_keys(parts.keys, arena, out_error, claims);
    if (status == OK)
        status = claims_read_revocations(parts.revocations, arena, out_error, &claims->revocations,
                                         &claims->revocation_count);
    if (status == OK)
        status = read_mappings(parts.mappings, arena, out_error, claims);
    if (status == OK)
        status = read_tiers(parts.tiers, arena, out_error, claims);
    if (status == OK)
        status = read_defaults(parts.defaults, arena, out_error, claims);
    if (status == OK)
        status = check_trace(claims, out_error);
    if (status == OK)
        status = check_callout(claims, arena, out_error);
    if (status == OK)
        check_texts(&parts, arena);
    if (status == OK)
        status = claims_read_exports(claims, arena, out_error);
    if (status == OK)
        *out = *claims;
    return status;
}

/* ---- lists ---- */

bool claim_list_has(const ClaimList *list, Slice text) {
    for (size_t i = 0; i < list->count; i++)
        if (slice_equal(list->at[i], text))
            return true;
    return false;
}

ClaimList claim_list_copy(Arena *arena, const Slice *from, size_t count) {
    return (ClaimList){slice_list_copy(arena, from, count), count};
}

/* ---- operators ---- */

static const JsonField operator_fields[] = {
    JSON_LIST_ROW(OperatorClaims, signing_keys.at, signing_keys.count, "signing_keys",
                  JSON_STRINGS),
    JSON_ROW(OperatorClaims, system_account, "system_account", JSON_STRING),
    JSON_ROW(OperatorClaims, account_server_url, "account_server_url", JSON_STRING),
    JSON_ROW(OperatorClaims, server_version, "assert_server_version", JSON_STRING),
    JSON_ROW(OperatorClaims, is_strict, "strict_signing_key_usage", JSON_BOOL),
};
static const JsonSchema operator_schema = JSON_SCHEMA("Operator", operator_fields);

Status claims_read_operator(Slice token, Arena *arena, Buf *out_error, OperatorClaims *out) {
    OperatorClaims claims = {0};
    Status status = read_token(token, "operator", arena, out_error, &claims.jwt);
    if (status == OK && !nkey_is_public(claims.jwt.subject, NKEY_OPERATOR))
        status = claims_fail(out_error, "its subject is no operator");
    if (status == OK)
        status =
            json_read(claims.jwt.nats, &operator_schema, JSON_LOOSE, arena, &claims, out_error);
    for (size_t i = 0; status == OK && i < claims.signing_keys.count; i++)
        if (!nkey_is_public(claims.signing_keys.at[i], NKEY_OPERATOR))
            status = claims_fail(out_error, "a signing key is no operator key");
    if (status == OK)
        *out = claims;
    return status;
}
