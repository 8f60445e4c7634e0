/* The tls blocks, which several listeners have. */
#include <openssl/ssl.h>

#include "config/directive.h"
#include "proto/timefmt.h"
#include "tls/tls_context.h"

/* Which side of a connection a tls block configures. */
typedef enum TlsUse {
    TLS_ACCEPTS,  /* a listener: needs a certificate */
    TLS_CONNECTS, /* to another server */
    TLS_LINKS,    /* both, with a certificate on each side */
} TlsUse;

#define FALLBACK_DEFAULT_NS INT64_C(50000000)
enum { HASH_LEN = 64 };
enum { OCSP_HANDSHAKE_S = 3 }; /* for a handshake, beside the wait for an OCSP responder */

#define ROW(name, kind, member)                                                                    \
    {name, DIRECTIVE_##kind, offsetof(TlsBlock, member), 0, 0, NULL, NULL, 0}
#define READ(name, handler_, member)                                                               \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(TlsBlock, member), 0, 0, handler_, NULL, 0}
#define OTHER(name, kind) {name, DIRECTIVE_##kind, 0, 0, 0, NULL, NULL, 0}

/* A block while it is read. */
typedef struct TlsBlock {
    TlsOptions options;
    TlsPair pair;
    bool allows_insecure;
    Slice first_insecure;
} TlsBlock;

static DirectiveHandler read_suites, read_curves, read_pinned_certs, read_first, read_certs,
    read_min_version, read_verify;

static const Directive rows[] = {
    ROW("cert_file", TEXT, pair.cert_file),
    ROW("key_file", TEXT, pair.key_file),
    ROW("ca_file", USER, options.ca_file), /* empty, it would trust all that the system trusts */
    READ("certs|certificates", read_certs, options.pairs),
    READ("verify", read_verify, options.verify),
    ROW("verify_and_map", BOOL, options.map),
    ROW("verify_cert_and_check_known_urls", BOOL, options.checks_urls),
    ROW("insecure", BOOL, options.is_insecure),
    READ("cipher_suites", read_suites, options.ciphers),
    ROW("allow_insecure_cipher_suites", BOOL, allows_insecure),
    READ("curve_preferences", read_curves, options.groups),
    READ("min_version", read_min_version, options.min_version),
    READ("timeout", read_auth_timeout, options.timeout_s),
    ROW("connection_rate_limit", INT, options.rate_limit),
    READ("pinned_certs", read_pinned_certs, options.pinned),
    READ("handshake_first|first|immediate", read_first, options.is_first),
    READ("ocsp_peer", read_ocsp_peer, options.ocsp_peer),
    /* These belong to another operating system. */
    OTHER("cert_store", REFUSED),
    OTHER("cert_match_by", REFUSED),
    OTHER("cert_match", REFUSED),
    OTHER("ca_certs_match", REFUSED),
    OTHER("cert_match_skip_invalid", REFUSED),
};

/* ---- names of algorithms, as Go has them ---- */

typedef struct TlsName {
    const char *name, *openssl; /* NULL: it is left out here */
    bool is_insecure;
} TlsName;

static const TlsName SUITES[] = {
    {"TLS_AES_128_GCM_SHA256", "TLS_AES_128_GCM_SHA256", false},
    {"TLS_AES_256_GCM_SHA384", "TLS_AES_256_GCM_SHA384", false},
    {"TLS_CHACHA20_POLY1305_SHA256", "TLS_CHACHA20_POLY1305_SHA256", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256", false},
    {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384", false},
    {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384", false},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305", false},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305", false},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305", "ECDHE-ECDSA-CHACHA20-POLY1305", false},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305", "ECDHE-RSA-CHACHA20-POLY1305", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA", "ECDHE-ECDSA-AES128-SHA", false},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA", "ECDHE-RSA-AES128-SHA", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA", "ECDHE-ECDSA-AES256-SHA", false},
    {"TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA", "ECDHE-RSA-AES256-SHA", false},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA256", "ECDHE-ECDSA-AES128-SHA256", true},
    {"TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256", "ECDHE-RSA-AES128-SHA256", true},
    {"TLS_RSA_WITH_AES_128_GCM_SHA256", "AES128-GCM-SHA256", true},
    {"TLS_RSA_WITH_AES_256_GCM_SHA384", "AES256-GCM-SHA384", true},
    {"TLS_RSA_WITH_AES_128_CBC_SHA256", "AES128-SHA256", true},
    {"TLS_RSA_WITH_AES_128_CBC_SHA", "AES128-SHA", true},
    {"TLS_RSA_WITH_AES_256_CBC_SHA", "AES256-SHA", true},
    {"TLS_ECDHE_RSA_WITH_3DES_EDE_CBC_SHA", NULL, true},
    {"TLS_RSA_WITH_3DES_EDE_CBC_SHA", NULL, true},
    {"TLS_ECDHE_ECDSA_WITH_RC4_128_SHA", NULL, true},
    {"TLS_ECDHE_RSA_WITH_RC4_128_SHA", NULL, true},
    {"TLS_RSA_WITH_RC4_128_SHA", NULL, true},
};

static const TlsName CURVES[] = {
    {"X25519", "X25519", false},
    {"CurveP256", "P-256", false},
    {"CurveP384", "P-384", false},
    {"CurveP521", "P-521", false},
    {"X25519MLKEM768", "X25519MLKEM768", false},
    {"SecP256r1MLKEM768", "SecP256r1MLKEM768", false},
    {"SecP384r1MLKEM1024", "SecP384r1MLKEM1024", false},
};

#define COUNT(table) (sizeof(table) / sizeof(table)[0])

static const TlsName *find_name(const TlsName *table, size_t count, Slice name) {
    for (size_t i = 0; i < count; i++)
        if (slice_equal(slice_of_text(table[i].name), name))
            return &table[i];
    return NULL;
}

static void add(OptionsReader *reader, Slice *list, const char *name) {
    Buf text = {0};
    buf_append(&text, *list);
    buf_printf(&text, "%s%s", list->len ? ":" : "", name);
    *list = arena_copy(reader->options->arena, buf_slice(&text));
    buf_done(&text);
}

static bool read_names(OptionsReader *reader, const ConfValue *value, TextList *list) {
    if (!reader_want(reader, value, CONF_ARRAY) || !reader_texts(reader, value, list))
        return false;
    if (list->count == 0)
        reader_fail(reader, value, "error parsing tls config, '%.*s' cannot be empty",
                    SLICE_ARG(value->key));
    return list->count > 0;
}

static void read_suites(OptionsReader *reader, const ConfValue *value, void *target) {
    TlsBlock *block = (void *)((char *)target - offsetof(TlsBlock, options.ciphers));
    TextList list = {0};
    if (!read_names(reader, value, &list))
        return;
    for (size_t i = 0; i < list.count; i++) {
        const TlsName *suite = find_name(SUITES, COUNT(SUITES), list.at[i]);
        if (suite == NULL) {
            reader_fail(reader, value, "unrecognized cipher %.*s", SLICE_ARG(list.at[i]));
            return;
        }
        if (suite->is_insecure && block->first_insecure.len == 0)
            block->first_insecure = list.at[i];
        if (suite->openssl == NULL)
            buf_printf(&reader->options->oddities,
                       "cipher %s is left out: nobody offers it any more\n", suite->name);
        else
            add(reader,
                slice_starts_with(list.at[i], LIT("TLS_AES_")) ||
                        slice_starts_with(list.at[i], LIT("TLS_CHACHA20_"))
                    ? &block->options.suites
                    : &block->options.ciphers,
                suite->openssl);
    }
    if (block->options.ciphers.len == 0) /* all are of TLS 1.3 */
        block->options.min_version = 13;
}

static void read_curves(OptionsReader *reader, const ConfValue *value, void *target) {
    TextList list = {0};
    if (!read_names(reader, value, &list))
        return;
    for (size_t i = 0; i < list.count; i++) {
        const TlsName *curve = find_name(CURVES, COUNT(CURVES), list.at[i]);
        if (curve == NULL)
            reader_fail(reader, value, "unrecognized curve preference %.*s", SLICE_ARG(list.at[i]));
        else if (!tls_has_group(curve->openssl))
            buf_printf(&reader->options->oddities,
                       "curve %s is left out: the TLS library does not have it\n", curve->name);
        else
            add(reader, target, curve->openssl);
    }
}

void options_write_tls_names(Buf *out) {
    buf_append_lit(out, "Cipher suites of tls { cipher_suites }:\n");
    for (size_t i = 0; i < COUNT(SUITES); i++)
        if (SUITES[i].openssl)
            buf_printf(out, "    %s%s\n", SUITES[i].name,
                       SUITES[i].is_insecure ? " (insecure)" : "");
    buf_append_lit(out, "\nCurves of tls { curve_preferences }:\n");
    for (size_t i = 0; i < COUNT(CURVES); i++)
        if (tls_has_group(CURVES[i].openssl))
            buf_printf(out, "    %s\n", CURVES[i].name);
    buf_append_char(out, '\n');
}

/* ---- other values ---- */

static void read_min_version(OptionsReader *reader, const ConfValue *value, void *target) {
    Slice text;
    if (!reader_text(reader, value, &text))
        return;
    if (slice_equal(text, LIT("1.3")))
        *(int *)target = 13;
    else if (slice_equal(text, LIT("1.0")) || slice_equal(text, LIT("1.1")))
        reader_fail(reader, value, "error parsing tls config: unsupported TLS version: TLS %.*s",
                    SLICE_ARG(text));
    else if (!slice_equal(text, LIT("1.2")))
        reader_fail(reader, value, "error parsing tls config: unknown version: %.*s",
                    SLICE_ARG(text));
}

static void read_verify(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type == CONF_STRING && slice_equal_ignoring_case(value->text, LIT("optional")))
        reader_fail(reader, value, "option \"verify: optional\" is not supported yet");
    else
        (void)reader_flag(reader, value, target);
}

static bool is_hash(const char *text, size_t len) {
    for (size_t i = 0; i < len; i++)
        if (!strchr("0123456789abcdef", text[i] | 0x20))
            return false;
    return len == HASH_LEN;
}

static void read_pinned_certs(OptionsReader *reader, const ConfValue *value, void *target) {
    TlsOptions *options = (void *)((char *)target - offsetof(TlsOptions, pinned));
    Arena *arena = reader->options->arena;
    TextList list = {0};
    if (!reader_want(reader, value, CONF_ARRAY) || !reader_texts(reader, value, &list))
        return;
    for (size_t i = 0; i < list.count; i++) {
        if (!is_hash(list.at[i].ptr, list.at[i].len)) {
            reader_fail(reader, value,
                        "error parsing tls config, 'pinned_certs' key %.*s does not look like "
                        "hex-encoded sha256 of DER encoded SubjectPublicKeyInfo",
                        SLICE_ARG(list.at[i]));
            return;
        }
        char *small = arena_alloc(arena, HASH_LEN);
        for (size_t k = 0; k < HASH_LEN; k++)
            small[k] = (char)(list.at[i].ptr[k] | 0x20);
        list.at[i] = slice_from(small, HASH_LEN);
    }
    options->pinned = list.at;
    options->pinned_count = list.count;
}

static void read_first(OptionsReader *reader, const ConfValue *value, void *target) {
    TlsOptions *options = (void *)((char *)target - offsetof(TlsOptions, is_first));
    Slice text = value->text;
    if (value->type == CONF_BOOL) {
        options->is_first = value->flag;
        return;
    }
    if (value->type != CONF_STRING) {
        reader_fail(reader, value, "field \"%.*s\" should be a boolean or a string, got %s",
                    SLICE_ARG(value->key), conf_type_name(value->type));
        return;
    }
    options->is_first = true;
    if (slice_equal_ignoring_case(text, LIT("auto")) ||
        slice_equal_ignoring_case(text, LIT("auto_fallback")))
        options->fallback_ns = FALLBACK_DEFAULT_NS;
    else if (slice_equal_ignoring_case(text, LIT("false")) ||
             slice_equal_ignoring_case(text, LIT("off")))
        options->is_first = false;
    else if (!slice_equal_ignoring_case(text, LIT("true")) &&
             !slice_equal_ignoring_case(text, LIT("on")) &&
             (duration_parse(text, &options->fallback_ns) != OK || options->fallback_ns < 0))
        reader_fail(reader, value, "field \"%.*s\"'s value \"%.*s\" is invalid",
                    SLICE_ARG(value->key), SLICE_ARG(text));
}

static const Directive pair_rows[] = {
    {"cert_file", DIRECTIVE_TEXT, offsetof(TlsPair, cert_file), 0, 0, NULL, NULL, 0},
    {"key_file", DIRECTIVE_TEXT, offsetof(TlsPair, key_file), 0, 0, NULL, NULL, 0},
};

static void read_certs(OptionsReader *reader, const ConfValue *value, void *target) {
    TlsOptions *options = (void *)((char *)target - offsetof(TlsOptions, pairs));
    if (!reader_want(reader, value, CONF_ARRAY))
        return;
    TlsPair *pairs = arena_zalloc(reader->options->arena,
                                  (options->pair_count + value->list.count + 1) * sizeof *pairs);
    for (size_t i = 0; i < options->pair_count; i++) /* certs beside certificates */
        pairs[i] = options->pairs[i];
    for (const ConfValue *one = value->list.first; one != NULL; one = one->next) {
        TlsPair *pair = &pairs[options->pair_count++];
        directives_read(reader, DIRECTIVE_TABLE(pair_rows), one, pair);
        if (pair->cert_file.len == 0 || pair->key_file.len == 0)
            reader_fail(reader, one,
                        "error parsing certificates config: both 'cert_file' and "
                        "'key_file' options are required");
    }
    options->pairs = pairs;
}

/* ---- the block ---- */

static const char *find_mistake(const TlsBlock *block, TlsUse use) {
    const TlsPair *pair = &block->pair;
    if (block->options.pair_count && pair->cert_file.len)
        return "error parsing tls config, cannot combine 'cert_file' option with 'certs' option";
    if (pair->cert_file.len && pair->key_file.len == 0)
        return "missing 'key_file' in TLS configuration";
    if (pair->cert_file.len == 0 && pair->key_file.len)
        return "missing 'cert_file' in TLS configuration";
    if (use != TLS_CONNECTS && block->options.pair_count == 0 && pair->cert_file.len == 0)
        return "a server needs a certificate: 'cert_file' and 'key_file' in TLS configuration";
    if (use != TLS_LINKS && block->options.checks_urls)
        return "verify_cert_and_check_known_urls not supported in this context";
    if (use == TLS_ACCEPTS && block->options.ocsp_peer.verify && !block->options.verify)
        return "OCSP peer verification for client connections requires TLS verify (mTLS) to be "
               "enabled";
    return NULL;
}

/* Reads the block and the files that it names. An empty block says nothing. */
static void options_read_tls(OptionsReader *reader, const ConfValue *value, TlsUse use,
                             TlsOptions *out) {
    TlsBlock block = {0};
    Buf why = {0};
    size_t errors_before = reader->errors->len;
    if (value->type == CONF_MAP && value->list.count == 0)
        return;
    directives_read(reader, DIRECTIVE_TABLE(rows), value, &block);
    block.options.verify |= block.options.map;
    const char *mistake = find_mistake(&block, use);
    if (reader->errors->len > errors_before)
        return;
    if (block.first_insecure.len && !block.allows_insecure)
        reader_fail(reader, value,
                    "insecure cipher suites configured without 'allow_insecure_cipher_suites' "
                    "option set: %.*s",
                    SLICE_ARG(block.first_insecure));
    else if (mistake)
        reader_fail(reader, value, "%s", mistake);
    if (reader->errors->len > errors_before)
        return;
    if (block.pair.cert_file.len) {
        TlsPair *pair = arena_alloc(reader->options->arena, sizeof *pair);
        *pair = block.pair;
        block.options.pairs = pair;
        block.options.pair_count = 1;
    }
    if (use == TLS_LINKS) /* each shows the other its certificate */
        block.options.verify = true;
    if (block.options.ocsp_peer.verify && block.options.timeout_s == 0)
        block.options.timeout_s = block.options.ocsp_peer.timeout_s + OCSP_HANDSHAKE_S;
    block.options.is_set = true;
    block.options.only_accepts = use == TLS_ACCEPTS;
    tls_context_unref(out->context);
    *out = block.options;
    if (!reader->is_for_other_host && tls_context_new(out, &why, &out->context) != OK)
        reader_fail(reader, value, "error parsing X509 certificate/key pair: %s", buf_text(&why));
    buf_done(&why);
}

void read_tls(OptionsReader *reader, const ConfValue *value, void *target) {
    options_read_tls(reader, value, TLS_ACCEPTS, target);
}

void read_remote_tls(OptionsReader *reader, const ConfValue *value, void *target) {
    options_read_tls(reader, value, TLS_CONNECTS, target);
}

void read_link_tls(OptionsReader *reader, const ConfValue *value, void *target) {
    options_read_tls(reader, value, TLS_LINKS, target);
}

/* ---- flags ---- */

Status options_apply_tls_flags(Options *options, Buf *errors) {
    const TlsFlags *flags = &options->tls_flags;
    bool is_any = flags->is_on || flags->verify || flags->pair.cert_file.len ||
                  flags->pair.key_file.len || flags->ca_file.len;
    Buf why = {0};
    if (flags->is_off) {
        tls_context_unref(options->tls.context);
        options->tls = (TlsOptions){0};
    }
    if (!is_any || flags->is_off)
        return OK;
    if (flags->pair.cert_file.len == 0 || flags->pair.key_file.len == 0) {
        buf_printf(errors, "TLS Server %s must be present and valid\n",
                   flags->pair.cert_file.len == 0 ? "certificate" : "private key");
        return ERR_SYNTAX;
    }
    tls_context_unref(options->tls.context);
    options->tls = (TlsOptions){.is_set = true,
                                .pairs = &flags->pair,
                                .pair_count = 1,
                                .ca_file = flags->ca_file,
                                .only_accepts = true,
                                .verify = flags->verify};
    Status status = tls_context_new(&options->tls, &why, &options->tls.context);
    if (status != OK)
        buf_printf(errors, "error parsing X509 certificate/key pair: %s\n", buf_text(&why));
    buf_done(&why);
    return status;
}

bool options_tls_at(const Options *options, size_t index, TlsSection *out) {
    const TlsSection fixed[] = {
        {&options->tls, "Client", true},
        {&options->websocket.tls, "Client", true},
        {&options->mqtt.tls, "Client", true},
        {&options->redis.tls, "Client", true},
        {&options->s3.tls, "Client", true},
        {&options->leafnodes.tls, "Leafnode", true},
        {&options->cluster.tls, "Router", true},
        {&options->operators.tls, "Resolver", false},
        {&options->gateway.link.tls, "Gateway", true},
    };
    const size_t gateways_at = COUNT(fixed) + options->leafnodes.remote_count;

    if (index < COUNT(fixed))
        *out = fixed[index];
    else if (index < gateways_at)
        *out =
            (TlsSection){&options->leafnodes.remotes[index - COUNT(fixed)].tls, "Leafnode", false};
    else if (index < gateways_at + options->gateway.remote_count)
        *out = (TlsSection){&options->gateway.remotes[index - gateways_at].tls, "Gateway", false};
    else
        return false;
    return true;
}

void options_free_tls(Options *options) {
    TlsSection section;
    for (size_t i = 0; options_tls_at(options, i, &section); i++)
        tls_context_unref(section.tls->context);
}
