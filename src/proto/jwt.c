#include "proto/jwt.h"

#include <stddef.h>

#include "proto/base64.h"
#include "proto/json.h"

#define TEXT(field, name)   JSON_ROW(Jwt, field, name, JSON_STRING)
#define NUMBER(field, name) JSON_ROW(Jwt, field, name, JSON_INT)

/* In the year 2262: a later time has more nanoseconds than 64 bits hold. */
#define EXPIRES_S_MAX (INT64_MAX / 1000000000)

typedef struct Header {
    Slice type, algorithm;
} Header;

static const JsonField header_fields[] = {
    JSON_ROW(Header, type, "typ", JSON_STRING),
    JSON_ROW(Header, algorithm, "alg", JSON_STRING),
};
static const JsonSchema header_schema = JSON_SCHEMA("Header", header_fields);

static const JsonField claim_fields[] = {
    TEXT(id, "jti"),
    TEXT(issuer, "iss"),
    TEXT(subject, "sub"),
    TEXT(name, "name"),
    TEXT(audience, "aud"),
    TEXT(type, "type"),
    NUMBER(issued_s, "iat"),
    NUMBER(expires_s, "exp"),
    NUMBER(not_before_s, "nbf"),
    JSON_ROW(Jwt, nats, "nats", JSON_RAW),
};
static const JsonSchema claim_schema = JSON_SCHEMA("ClaimsData", claim_fields);

/* Every kind of claims says which it is. */
static const JsonField generic_fields[] = {
    TEXT(type, "type"),
    NUMBER(version, "version"),
};
static const JsonSchema generic_schema = JSON_SCHEMA("GenericFields", generic_fields);

static Status fail(Buf *out_error, const char *why) {
    if (out_error)
        buf_printf(out_error, "%s", why);
    return ERR_SYNTAX;
}

static Status read_part(Slice part, Arena *arena, const JsonSchema *schema, void *out,
                        Slice *out_json) {
    Buf json = {0};
    Status status = base64_read_url(&json, part);
    *out_json = status == OK ? arena_copy(arena, buf_slice(&json)) : (Slice){0};
    buf_done(&json);
    return status == OK ? json_read(*out_json, schema, JSON_LOOSE, arena, out, NULL) : status;
}

static Status check_header(Slice part, Arena *arena) {
    Header header = {0};
    Slice json;
    Status status = read_part(part, arena, &header_schema, &header, &json);
    bool is_ours = status == OK && slice_equal_ignoring_case(header.type, LIT("jwt")) &&
                   (slice_equal_ignoring_case(header.algorithm, LIT("ed25519-nkey")) ||
                    slice_equal_ignoring_case(header.algorithm, LIT("ed25519")));
    return is_ours ? OK : ERR_SYNTAX;
}

static bool read_issuer(Slice issuer, uint8_t key[NKEY_BYTES]) {
    static const NkeyKind kinds[] = {NKEY_OPERATOR, NKEY_ACCOUNT, NKEY_SERVER, NKEY_USER};
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++)
        if (nkey_parse_public(issuer, kinds[i], key) == OK)
            return true;
    return false;
}

/* Claims of version 1 say their type themselves. */
static Status read_type(Jwt *jwt, Arena *arena) {
    if (jwt->type.len == 0)
        return json_read(jwt->nats, &generic_schema, JSON_LOOSE, arena, jwt, NULL);
    jwt->version = 1;
    if (jwt->nats.len == 0) /* early tools left it out when it was empty */
        jwt->nats = LIT("{}");
    return jwt->nats.ptr[0] == '{' ? OK : ERR_SYNTAX;
}

/* A later version may have limits that this server would ignore. Generic claims have none. */
static bool has_known_version(const Jwt *jwt) {
    return jwt->version == 1 || jwt->version == 2 ||
           (jwt->version == 0 && (jwt->type.len == 0 || slice_equal(jwt->type, LIT("generic"))));
}

static Status check_signature(const Jwt *jwt, Slice message, Slice part, Buf *out_error) {
    uint8_t key[NKEY_BYTES];
    Buf signature = {0};
    if (!read_issuer(jwt->issuer, key))
        return fail(out_error, "its issuer is no public key");
    bool is_good = base64_read_url(&signature, part) == OK &&
                   signature.len == NKEY_SIGNATURE_BYTES &&
                   nkey_verify(key, message, (const uint8_t *)signature.ptr);
    buf_done(&signature);
    if (is_good)
        return OK;
    (void)fail(out_error, jwt->version == 1 ? "claim failed V1 signature verification"
                                            : "claim failed V2 signature verification");
    return ERR_DENIED;
}

static Status read_token(Slice token, bool is_known, Arena *arena, Buf *out_error, Jwt *out) {
    Slice rest = slice_trim(token), header, claims, signature;
    Jwt jwt = {0};

    if (rest.len > JWT_BYTES_MAX)
        return fail(out_error, "token too large: a JWT may have 1 MiB at most");
    const char *begin = rest.ptr;
    if (!slice_cut(&rest, '.', &header) || !slice_cut(&rest, '.', &claims) ||
        !slice_cut(&rest, '.', &signature) || rest.ptr != NULL)
        return fail(out_error, "expected 3 chunks");
    if (check_header(header, arena) != OK)
        return fail(out_error, "its header is not that of a token signed by an nkey");
    if (read_part(claims, arena, &claim_schema, &jwt, &jwt.payload) != OK ||
        read_type(&jwt, arena) != OK)
        return fail(out_error, "its claims are not the JSON that is expected");
    if (!has_known_version(&jwt))
        return fail(out_error, "unsupported JWT version: only 1 and 2 are known");
    if (jwt.expires_s > EXPIRES_S_MAX)
        jwt.expires_s = EXPIRES_S_MAX;
    Slice both = slice_from(begin, (size_t)(signature.ptr - begin) - 1);
    Slice message = jwt.version == 1 ? claims : both;
    Status status = is_known ? OK : check_signature(&jwt, message, signature, out_error);
    if (status == OK)
        *out = jwt;
    return status;
}

Status jwt_read(Slice token, Arena *arena, Buf *out_error, Jwt *out) {
    return read_token(token, false, arena, out_error, out);
}

Status jwt_read_again(Slice token, Arena *arena, Buf *out_error, Jwt *out) {
    return read_token(token, true, arena, out_error, out);
}

static void write_part(Buf *out, Slice bytes) {
    base64_write_url(out, bytes);
    while (out->len && out->ptr[out->len - 1] == '=')
        out->len--;
}

Status jwt_write(Buf *out, Slice claims, const uint8_t seed[NKEY_BYTES]) {
    uint8_t signature[NKEY_SIGNATURE_BYTES];
    size_t begin = out->len;

    write_part(out, LIT("{\"typ\":\"JWT\",\"alg\":\"ed25519-nkey\"}"));
    buf_append_char(out, '.');
    write_part(out, claims);
    Status status = nkey_sign(seed, slice_from_at(buf_slice(out), begin), signature);
    if (status != OK)
        return status;
    buf_append_char(out, '.');
    write_part(out, slice_from(signature, sizeof signature));
    return OK;
}
