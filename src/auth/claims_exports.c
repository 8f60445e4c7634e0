#include "auth/claims_exports.h"

#include <stddef.h>

#include "proto/json.h"
#include "proto/subject.h"

/* What a token says is shown up to this length. */
#define SHOWN(text) SLICE_ARG(slice_first((text), 256))

typedef struct ExportParts {
    ExportOptions options;
    Slice type, revocations, response_type, sampling, description, info_url;
    bool has_latency;
} ExportParts;

static const JsonField latency_fields[] = {
    JSON_ROW(ExportParts, sampling, "sampling", JSON_RAW),
    JSON_ROW(ExportParts, options.terms.latency_subject, "results", JSON_STRING),
};
static const JsonSchema latency_schema = JSON_SCHEMA("ServiceLatency", latency_fields);

static const JsonField export_fields[] = {
    JSON_ROW(ExportParts, options.subject, "subject", JSON_STRING),
    JSON_ROW(ExportParts, description, "description", JSON_STRING),
    JSON_ROW(ExportParts, info_url, "info_url", JSON_STRING),
    JSON_ROW(ExportParts, type, "type", JSON_STRING),
    JSON_ROW(ExportParts, options.needs_activation, "token_req", JSON_BOOL),
    JSON_ROW(ExportParts, revocations, "revocations", JSON_RAW),
    JSON_ROW(ExportParts, response_type, "response_type", JSON_STRING),
    JSON_ROW(ExportParts, options.terms.threshold_ns, "response_threshold", JSON_DURATION),
    JSON_OBJECT_ROW("service_latency", &latency_schema, offsetof(ExportParts, has_latency)),
    JSON_ROW(ExportParts, options.account_position, "account_token_position", JSON_INT),
    JSON_ROW(ExportParts, options.allows_trace, "allow_trace", JSON_BOOL),
};
static const JsonSchema export_schema = JSON_SCHEMA("Export", export_fields);

typedef struct ImportParts {
    ImportOptions options;
    Slice type, token, to;
} ImportParts;

static const JsonField import_fields[] = {
    JSON_ROW(ImportParts, options.remote, "subject", JSON_STRING),
    JSON_ROW(ImportParts, options.account, "account", JSON_STRING),
    JSON_ROW(ImportParts, token, "token", JSON_STRING),
    JSON_ROW(ImportParts, to, "to", JSON_STRING),
    JSON_ROW(ImportParts, options.local, "local_subject", JSON_STRING),
    JSON_ROW(ImportParts, type, "type", JSON_STRING),
    JSON_ROW(ImportParts, options.is_shared, "share", JSON_BOOL),
    JSON_ROW(ImportParts, options.allows_trace, "allow_trace", JSON_BOOL),
};
static const JsonSchema import_schema = JSON_SCHEMA("Import", import_fields);

typedef struct ActivationParts {
    Slice subject, kind, type, issuer_account; /* type: what version 1 calls the kind */
} ActivationParts;

static const JsonField activation_fields[] = {
    JSON_ROW(ActivationParts, subject, "subject", JSON_STRING),
    JSON_ROW(ActivationParts, kind, "kind", JSON_STRING),
    JSON_ROW(ActivationParts, type, "type", JSON_STRING),
    JSON_ROW(ActivationParts, issuer_account, "issuer_account", JSON_STRING),
};
static const JsonSchema activation_schema = JSON_SCHEMA("Activation", activation_fields);

typedef struct Lists {
    ExportParts *exports;
    ImportParts *imports;
    size_t export_count, import_count;
    int64_t exports_max, imports_max; /* -1 = no limit */
    bool allows_wildcards;
} Lists;

static const JsonField limit_fields[] = {
    JSON_ROW(Lists, exports_max, "exports", JSON_INT),
    JSON_ROW(Lists, imports_max, "imports", JSON_INT),
    JSON_ROW(Lists, allows_wildcards, "wildcards", JSON_BOOL),
};
static const JsonSchema limit_schema = JSON_SCHEMA("OperatorLimits", limit_fields);

static const JsonField list_fields[] = {
    JSON_STRUCTS_ROW(Lists, exports, export_count, ExportParts, "exports", &export_schema,
                     "jwt.Exports"),
    JSON_STRUCTS_ROW(Lists, imports, import_count, ImportParts, "imports", &import_schema,
                     "jwt.Imports"),
    JSON_OBJECT_ROW("limits", &limit_schema, JSON_NONE),
};
static const JsonSchema list_schema = JSON_SCHEMA("Account", list_fields);

static bool read_kind(Slice type, bool *out_is_service) {
    *out_is_service = slice_equal(type, LIT("service"));
    return *out_is_service || slice_equal(type, LIT("stream"));
}

/* ---- exports ---- */

static Status read_terms(const ExportParts *parts, Buf *error, ServiceTerms *terms) {
    uint64_t percent = 0;
    if (slice_equal(parts->response_type, LIT("Stream")))
        terms->response_type = RESPONSE_STREAM;
    else if (slice_equal(parts->response_type, LIT("Chunked")))
        terms->response_type = RESPONSE_CHUNKED;
    else if (parts->response_type.len && !slice_equal(parts->response_type, LIT("Singleton")))
        return claims_fail(error, "invalid response type for service: \"%.*s\"",
                           SHOWN(parts->response_type));
    if (terms->threshold_ns < 0)
        return claims_fail(error, "negative response threshold is invalid");
    if (!parts->has_latency)
        return OK;
    if (parts->sampling.len && !slice_equal_ignoring_case(parts->sampling, LIT("\"headers\"")) &&
        (slice_parse_u64(parts->sampling, &percent) != OK || percent > 100))
        return claims_fail(error, "sampling percentage needs to be between 1-100");
    if (!subject_is_literal(terms->latency_subject))
        return claims_fail(error, "results subject can not contain wildcards");
    terms->latency_percent = (unsigned)percent;
    if (terms->response_type != RESPONSE_SINGLETON) /* valid, but there is no one time to take */
        terms->latency_subject = (Slice){0};
    return OK;
}

static Status check_stream(const ExportParts *parts, Buf *error) {
    if (parts->response_type.len)
        return claims_fail(error, "invalid response type for stream: \"%.*s\"",
                           SHOWN(parts->response_type));
    if (parts->options.allows_trace)
        return claims_fail(error, "AllowTrace only valid for service export");
    if (parts->has_latency)
        return claims_fail(error, "latency tracking only permitted for services");
    if (parts->options.terms.threshold_ns)
        return claims_fail(error, "response threshold only valid for services");
    return OK;
}

static Status read_export(const ExportParts *parts, Arena *arena, Buf *error, ExportOptions *out) {
    *out = parts->options;
    if (!read_kind(parts->type, &out->is_service))
        return claims_fail(error, "invalid export type: \"%.*s\"", SHOWN(parts->type));
    if (!subject_is_valid(out->subject))
        return claims_fail(error, "\"%.*s\" is no subject", SHOWN(out->subject));
    if (!export_has_valid_position(out))
        return claims_fail(error, "Account Token Position %lld must match a * in: %.*s",
                           (long long)out->account_position, SHOWN(out->subject));
    Status status =
        out->is_service ? read_terms(parts, error, &out->terms) : check_stream(parts, error);
    if (status != OK)
        return status;
    return claims_read_revocations(parts->revocations, arena, error, &out->revocations,
                                   &out->revocation_count);
}

/* Whoever may import outer also gets inner, without what inner asks for. */
static bool undermines(const ExportOptions *outer, const ExportOptions *inner) {
    if (inner->account_position > 0)
        return !outer->needs_activation && outer->account_position != inner->account_position;
    return inner->needs_activation && !outer->needs_activation;
}

static Status check_nesting(AccountClaims *claims, Arena *arena, Buf *error) {
    const ExportList *all = &claims->exports;
    SubjectTree subjects = {0};
    Status status = OK;
    for (size_t i = 0; i < all->count; i++)
        subject_tree_add(&subjects, all->at[i].subject, i);
    for (size_t i = 0; i < all->count && status == OK; i++) {
        const ExportOptions *inner = &all->at[i];
        Positions covering = subject_tree_covering(&subjects, inner->subject);
        for (size_t k = 0; k < covering.len && status == OK; k++) {
            const ExportOptions *outer = &all->at[covering.at[k]];
            if (outer == inner || outer->is_service != inner->is_service)
                continue;
            claims_note(&claims->flaw, arena, "export subject \"%.*s\" already exports \"%.*s\"",
                        SHOWN(outer->subject), SHOWN(inner->subject));
            if (undermines(outer, inner))
                status = claims_fail(
                    error, "export subject \"%.*s\" already exports \"%.*s\", which is private",
                    SHOWN(outer->subject), SHOWN(inner->subject));
        }
        vec_done(&covering);
    }
    subject_tree_done(&subjects);
    return status;
}

/* ---- imports ---- */

static bool decode_activation(Slice token, Arena *arena, Jwt *jwt, ActivationParts *parts) {
    if (jwt_read(token, arena, NULL, jwt) != OK || !slice_equal(jwt->type, LIT("activation")))
        return false;
    if (jwt->version == 1 &&
        json_read(jwt->payload, &activation_schema, JSON_LOOSE, arena, parts, NULL) != OK)
        return false;
    return json_read(jwt->nats, &activation_schema, JSON_LOOSE, arena, parts, NULL) == OK;
}

static Status read_activation(const ImportParts *parts, Slice importer, Arena *arena, Buf *error,
                              ImportOptions *out) {
    ActivationParts says = {0};
    Jwt jwt;
    if (!decode_activation(parts->token, arena, &jwt, &says))
        return claims_fail(error, "import \"%.*s\" contains an invalid activation token",
                           SHOWN(out->remote));
    Slice kind = jwt.version == 1 ? says.type : says.kind;
    if (!slice_equal(says.issuer_account.len ? says.issuer_account : jwt.issuer, out->account))
        return claims_fail(error, "activation token doesn't match account for import \"%.*s\"",
                           SHOWN(out->remote));
    if (!slice_equal(jwt.subject, importer))
        return claims_fail(
            error, "activation token doesn't match account it is being included in, \"%.*s\"",
            SHOWN(out->remote));
    if (!slice_equal(kind, parts->type))
        return claims_fail(error, "mismatch between token import type %.*s and type of import %.*s",
                           SHOWN(kind), SHOWN(parts->type));
    if (!subject_is_valid(says.subject) || !subject_is_subset(out->remote, says.subject))
        return claims_fail(error,
                           "activation token import subject \"%.*s\" doesn't match import \"%.*s\"",
                           SHOWN(says.subject), SHOWN(out->remote));
    out->activation = (Activation){jwt.issuer, jwt.issued_s, jwt.not_before_s, jwt.expires_s};
    return OK;
}

/* The older field "to" is the prefix of a stream, and the exporter's name of a service. */
static Status read_names(Slice to, Arena *arena, Buf *error, ImportOptions *out) {
    if (out->local.len && to.len)
        return claims_fail(error, "Local Subject replaces To");
    if (out->local.len == 0)
        out->local =
            to.len && !out->is_service ? import_prefixed(to, out->remote, arena) : out->remote;
    if (to.len && out->is_service)
        out->remote = to;
    if (!subject_is_valid(out->remote))
        return claims_fail(error, "\"%.*s\" is no subject", SHOWN(out->remote));
    return OK;
}

static Status read_import(const ImportParts *parts, Slice importer, Arena *arena, Buf *error,
                          ImportOptions *out) {
    *out = parts->options;
    if (!read_kind(parts->type, &out->is_service))
        return claims_fail(error, "invalid import type: \"%.*s\"", SHOWN(parts->type));
    if (out->account.len == 0)
        return claims_fail(error, "account to import from is not specified");
    if (out->is_service && out->allows_trace)
        return claims_fail(error, "AllowTrace only valid for stream import");
    if (!out->is_service && out->is_shared)
        return claims_fail(
            error,
            "sharing information (for latency tracking) is only valid for services: \"%.*s\"",
            SHOWN(out->remote));
    Status status = read_names(parts->to, arena, error, out);
    return status == OK && parts->token.len ? read_activation(parts, importer, arena, error, out)
                                            : status;
}

/* Stars, and with takes_references also "$1". */
static size_t count_stars(Slice subject, bool takes_references) {
    size_t count = 0;
    uint64_t number;
    for (Slice token; slice_cut(&subject, '.', &token);)
        count += slice_equal(token, LIT("*")) ||
                 (takes_references && slice_starts_with(token, LIT("$")) &&
                  slice_parse_u64(slice_from_at(token, 1), &number) == OK);
    return count;
}

static bool has_tail(Slice subject) {
    return slice_equal(subject, LIT(">")) || slice_ends_with(subject, LIT(".>"));
}

static void check_local_subject(AccountClaims *claims, const ImportOptions *import, Arena *arena) {
    if (import->local.len &&
        (has_tail(import->local) != has_tail(import->remote) ||
         count_stars(import->local, true) != count_stars(import->remote, false)))
        claims_note(&claims->flaw, arena,
                    "local_subject \"%.*s\" does not have the wildcards of \"%.*s\"",
                    SHOWN(import->local), SHOWN(import->remote));
}

/* ---- all of them ---- */

static bool is_ignored(AccountClaims *claims, const char *kind, Slice subject, Arena *arena) {
    if (!claims_matches_nothing(subject))
        return false;
    claims_note(&claims->ignored, arena, "the %s \"%.*s\" is no valid subject", kind,
                SHOWN(subject));
    return true;
}

static Status check_limits(const Lists *lists, Buf *error) {
    if (lists->imports_max >= 0 && lists->import_count > (uint64_t)lists->imports_max)
        return claims_fail(error, "the account contains more imports than allowed by the operator");
    if (lists->exports_max < 0)
        return OK;
    if (lists->export_count > (uint64_t)lists->exports_max)
        return claims_fail(error, "the account contains more exports than allowed by the operator");
    for (size_t i = 0; i < lists->export_count && !lists->allows_wildcards; i++)
        if (subject_has_wildcard(lists->exports[i].options.subject))
            return claims_fail(
                error,
                "the account contains wildcard exports that are not allowed by the operator");
    return OK;
}

Status claims_read_exports(AccountClaims *claims, Arena *arena, Buf *out_error) {
    Lists lists = {0};
    Status status = json_read(claims->jwt.nats, &list_schema, JSON_LOOSE, arena, &lists, out_error);
    if (status == OK)
        status = check_limits(&lists, out_error);
    if (status != OK)
        return status;
    ExportList *exports = &claims->exports;
    ImportList *imports = &claims->imports;
    *exports = (ExportList){arena_alloc(arena, lists.export_count * sizeof(ExportOptions) + 1), 0};
    *imports = (ImportList){arena_alloc(arena, lists.import_count * sizeof(ImportOptions) + 1), 0};
    for (size_t i = 0; status == OK && i < lists.export_count; i++) {
        const ExportParts *one = &lists.exports[i];
        claims_check_info(claims, one->description, one->info_url, arena);
        if (!is_ignored(claims, "export", one->options.subject, arena))
            status = read_export(one, arena, out_error, &exports->at[exports->count++]);
    }
    for (size_t i = 0; status == OK && i < lists.import_count; i++) {
        const ImportParts *one = &lists.imports[i];
        check_local_subject(claims, &one->options, arena);
        if (!is_ignored(claims, "import", one->options.remote, arena))
            status = read_import(one, claims->jwt.subject, arena, out_error,
                                 &imports->at[imports->count++]);
    }
    return status == OK ? check_nesting(claims, arena, out_error) : status;
}
