/* ocsp (staples of our certificates), ocsp_peer and ocsp_cache (those of the other side). */
#include "config/directive.h"
#include "tls/tls_staple.h"

static void read_ocsp_mode(OptionsReader *reader, const ConfValue *value, void *target) {
    static const char *const modes[] = {[OCSP_AUTO] = "auto",
                                        [OCSP_ALWAYS] = "always",
                                        [OCSP_MUST] = "must",
                                        [OCSP_NEVER] = "never"};
    OcspOptions *options = (void *)((char *)target - offsetof(OcspOptions, mode));
    Slice text;
    if (!reader_text(reader, value, &text))
        return;
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++)
        if (slice_equal_ignoring_case(text, slice_of_text(modes[i]))) {
            options->mode = (unsigned)i;
            return;
        }
    reader_fail(reader, value, "unsupported ocsp mode \"%.*s\": auto, always, must or never",
                SLICE_ARG(text));
}

static const Directive ocsp_rows[] = {
    {"mode", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(OcspOptions, mode), 0, 0, read_ocsp_mode, NULL,
     0},
    {"urls|url", DIRECTIVE_TEXTS, offsetof(OcspOptions, urls), 0, 0, NULL, NULL, 0},
    {"allowed_clockskew", DIRECTIVE_REFUSED},
};

void read_ocsp(OptionsReader *reader, const ConfValue *value, void *target) {
    OcspOptions *options = target;
    if (value->type == CONF_BOOL)
        options->mode = value->flag ? OCSP_AUTO : OCSP_NEVER;
    else
        directives_read(reader, DIRECTIVE_TABLE(ocsp_rows), value, options);
}

/* A number of seconds or a duration, up to a year; a negative one leaves the default. */
static void read_seconds(OptionsReader *reader, const ConfValue *value, void *target) {
    const double year_s = 365 * 24 * 3600;
    double seconds = -1;
    int64_t ns;
    if (value->type == CONF_INT && !value->factored.len)
        seconds = (double)value->integer;
    else if (value->type == CONF_FLOAT)
        seconds = value->number;
    else if (reader_duration(reader, value, false, &ns))
        seconds = (double)ns / 1e9;
    if (seconds >= 0)
        *(double *)target = seconds < year_s ? seconds : year_s;
}

#define SECONDS(T, name, member)                                                                   \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(T, member), 0, 0, read_seconds}

static const Directive peer_rows[] = {
    {"verify", DIRECTIVE_BOOL, offsetof(OcspPeerOptions, verify)},
    {"warn_only", DIRECTIVE_BOOL, offsetof(OcspPeerOptions, warn_only)},
    {"unknown_is_good", DIRECTIVE_BOOL, offsetof(OcspPeerOptions, unknown_is_good)},
    {"allow_when_ca_unreachable", DIRECTIVE_BOOL,
     offsetof(OcspPeerOptions, allow_when_unreachable)},
    SECONDS(OcspPeerOptions, "allowed_clockskew", skew_s),
    SECONDS(OcspPeerOptions, "ca_timeout", timeout_s),
    SECONDS(OcspPeerOptions, "cache_ttl_when_next_update_unset", ttl_s),
};

void read_ocsp_peer(OptionsReader *reader, const ConfValue *value, void *target) {
    OcspPeerOptions *options = target;
    *options = OCSP_PEER_DEFAULTS;
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(peer_rows), value, options);
    else if (!reader_is_left_empty(reader, value) && !value_asks_nothing(value))
        (void)reader_flag(reader, value, &options->verify);
    if (options->timeout_s == 0)
        options->timeout_s = OCSP_PEER_DEFAULTS.timeout_s;
}

static void read_cache_type(OptionsReader *reader, const ConfValue *value, void *target) {
    bool *is_off = target;
    Slice text;
    if (!reader_text(reader, value, &text))
        return;
    *is_off = slice_equal_ignoring_case(text, LIT("none"));
    if (!*is_off && !slice_equal_ignoring_case(text, LIT("local")))
        reader_fail(reader, value, "error parsing OCSP peer cache config, unknown type [%.*s]",
                    SLICE_ARG(text));
}

static const Directive cache_rows[] = {
    {"type", DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(OcspCacheOptions, is_off), 0, 0,
     read_cache_type},
    {"local_store", DIRECTIVE_TEXT, offsetof(OcspCacheOptions, dir)},
    {"preserve_revoked", DIRECTIVE_BOOL, offsetof(OcspCacheOptions, preserve_revoked)},
    SECONDS(OcspCacheOptions, "save_interval", save_interval_s),
};

void read_ocsp_cache(OptionsReader *reader, const ConfValue *value, void *target) {
    OcspCacheOptions *options = target;
    bool is_on = false;
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(cache_rows), value, options);
    else if (value_asks_nothing(value) || reader_flag(reader, value, &is_on))
        options->is_off = !is_on;
}

bool options_want_staple(const OcspOptions *options, bool must_staple) {
    return options->mode == OCSP_ALWAYS || (must_staple && options->mode != OCSP_NEVER);
}

void options_note_odd_ocsp(Options *options) {
    TlsSection section;
    TlsOwnCert own;
    for (size_t i = 0; options_tls_at(options, i, &section); i++) {
        const TlsContext *context = section.accepts ? section.tls->context : NULL;
        for (size_t k = 0; context && tls_own_cert(context, k, &own); k++) {
            const char *cause = NULL;
            if (!own.link.issuer)
                cause = "add its issuer to that file or to ca_file";
            else if (options->ocsp.urls.count == 0 && !tls_ocsp_has_responder(own.link.cert))
                cause = "it names no responder, so set ocsp { url }";
            if (cause && options_want_staple(&options->ocsp, own.must_staple))
                buf_printf(&options->oddities,
                           "certificate %s cannot get an OCSP staple, and clients that require one "
                           "fail: %s\n",
                           own.file, cause);
        }
    }
}
