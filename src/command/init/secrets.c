#include "command/init/secrets.h"

#include <crypt.h>

#include <openssl/rand.h>

enum {
    SECRET_BYTES = 20,
    STORE_KEY_BYTES = 32,
    BCRYPT_COST = 4, /* the lowest: nobody guesses a random secret, and logins stay cheap */
};

#define AT(member) offsetof(InitSettings, member)
static const struct {
    const char *name;
    size_t plain, configured;
    Slice lead; /* what stands before it in holdwater.conf */
} SECRETS[INIT_SECRETS] = {
    [SECRET_APP] = {"app", AT(app_password), AT(app_hash), LIT("user: app, password: \"")},
    [SECRET_SYSTEM] = {"sys", AT(system_password), AT(system_hash), LIT("user: sys, password: \"")},
    [SECRET_S3] = {"s3", AT(s3_secret), AT(s3_secret), LIT("id: " INIT_S3_KEY_ID ", secret: \"")},
    [SECRET_MONITOR] = {"monitor", AT(monitor_token), AT(monitor_token),
                        LIT("monitor_auth { token: \"")},
    [SECRET_ROUTE] = {"route", AT(route_password), AT(route_password),
                      LIT("user: route, password: \"")},
};

const char *init_secret_name(InitSecret secret) {
    return SECRETS[secret].name;
}

Slice init_secret_plain(const InitSettings *settings, InitSecret secret) {
    return *(const Slice *)(const void *)((const char *)settings + SECRETS[secret].plain);
}

Slice init_secret_configured(const InitSettings *settings, InitSecret secret) {
    return *(const Slice *)(const void *)((const char *)settings + SECRETS[secret].configured);
}

Status init_secrets_parse(Slice list, Buf *error, SecretSet *out) {
    SecretSet set = 0;

    for (Slice name; slice_cut(&list, ',', &name);) {
        SecretSet named = slice_equal(name, LIT("all"))      ? ALL_SECRETS
                          : slice_equal(name, LIT("backup")) ? BACKUP_LOGIN
                                                             : 0;
        for (InitSecret secret = 0; secret < INIT_SECRETS; secret++)
            if (slice_equal(name, slice_of_text(SECRETS[secret].name)))
                named = 1u << secret;
        if (!named)
            return init_fail(error,
                             "--rotate takes all, or some of app,sys,s3,monitor,route,backup");
        set |= named;
    }
    *out = set;
    return OK;
}

/* ---- new secrets ---- */

static bool make_random_hex(Arena *arena, size_t len, Slice *out) {
    unsigned char *bytes = arena_alloc(arena, len);
    Buf text = {0};
    if (RAND_priv_bytes(bytes, (int)len) != 1)
        return false;
    for (size_t i = 0; i < len; i++)
        buf_printf(&text, "%02x", bytes[i]);
    *out = arena_copy(arena, buf_slice(&text));
    buf_done(&text);
    return true;
}

static bool make_hash(Arena *arena, Slice password, Slice *out) {
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    struct crypt_data *data = arena_zalloc(arena, sizeof *data);
    if (!crypt_gensalt_rn("$2a$", BCRYPT_COST, NULL, 0, salt, sizeof salt))
        return false;
    *out = slice_of_text(crypt_rn(password.ptr, salt, data, sizeof *data));
    return out->len > 0;
}

static Status fail_to_make(Buf *error) {
    return init_fail(error, "cannot make passwords: this system lacks random numbers or bcrypt");
}

Status init_secrets_make(InitSettings *settings, SecretSet set, Arena *arena, Buf *error) {
    for (InitSecret secret = 0; secret < INIT_SECRETS; secret++) {
        Slice *plain = (void *)((char *)settings + SECRETS[secret].plain);
        Slice *configured = (void *)((char *)settings + SECRETS[secret].configured);
        if (secret_set_has(set, secret) &&
            (!make_random_hex(arena, SECRET_BYTES, plain) ||
             (configured != plain && !make_hash(arena, *plain, configured))))
            return fail_to_make(error);
    }
    return OK;
}

Status init_store_key_make(InitSettings *settings, Arena *arena, Buf *error) {
    return make_random_hex(arena, STORE_KEY_BYTES, &settings->store_key) ? OK : fail_to_make(error);
}

/* ---- edited files ---- */

/* Empty also if the line is a comment, as an old line that was kept beside its replacement. */
static Slice find_in_line(Slice line, Slice lead) {
    const size_t at = slice_find_slice(line, lead);
    const Slice before = slice_first(line, at), rest = slice_from_at(line, at + lead.len);
    size_t len = 0;

    if (slice_find(before, '#') < at || slice_starts_with(slice_trim(before), LIT("//")))
        return (Slice){0};
    while (len < rest.len && rest.ptr[len] != '"')
        len += rest.ptr[len] == '\\' ? 2 : 1;
    return slice_first(rest, len < rest.len ? len : 0);
}

Slice init_secret_find(Slice config, InitSecret secret) {
    Slice line, value = {0};
    while (!value.len && slice_cut(&config, '\n', &line))
        value = find_in_line(line, SECRETS[secret].lead);
    return value;
}

Slice init_secret_set(Slice config, InitSecret secret, Slice value, Arena *arena) {
    Slice done = LIT("");

    for (Slice old; (old = init_secret_find(config, secret)).len;) {
        const Slice before = slice_first(config, (size_t)(old.ptr - config.ptr));
        done = init_text(arena, "%s%.*s%.*s", done.ptr, SLICE_ARG(before), SLICE_ARG(value));
        config = slice_from_at(config, before.len + old.len);
    }
    return done.len ? init_text(arena, "%s%.*s", done.ptr, SLICE_ARG(config)) : config;
}
