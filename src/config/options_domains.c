/* default_js_domain: requests to JetStream of accounts that have none here go to the one of a
 * domain, over a leafnode. */
#include "config/options.h"
#include "proto/nkey.h"

/* Behind "$JS.<domain>.API.", and without that prefix. */
static const struct {
    Slice from, tail;
} moved[] = {
    {LIT("$JS.API.INFO"), LIT("INFO")},
    {LIT("$JS.API.STREAM.>"), LIT("STREAM.>")},
    {LIT("$JS.API.CONSUMER.>"), LIT("CONSUMER.>")},
    {LIT("$JS.API.DIRECT.>"), LIT("DIRECT.>")},
    {LIT("$JS.API.META.>"), LIT("META.>")},
    {LIT("$JS.API.SERVER.>"), LIT("SERVER.>")},
    {LIT("$JS.API.ACCOUNT.>"), LIT("ACCOUNT.>")},
    {LIT("$KV.>"), LIT("$KV.>")},
    {LIT("$OBJ.>"), LIT("$OBJ.>")},
};

enum { MOVED_COUNT = sizeof moved / sizeof moved[0] };

static void make_mappings(Arena *arena, Slice domain, MappingOptions *out) {
    for (size_t i = 0; i < MOVED_COUNT; i++) {
        Buf dest = {0};
        buf_printf(&dest, "$JS.%.*s.API.%.*s", SLICE_ARG(domain), SLICE_ARG(moved[i].tail));
        MappingDest *to = arena_alloc(arena, sizeof *to);
        *to = (MappingDest){arena_copy(arena, buf_slice(&dest)), 100};
        out[i] = (MappingOptions){moved[i].from, to, 1};
        buf_done(&dest);
    }
}

void options_map_domain(const Options *options, AccountOptions *account) {
    const TextPairs *pairs = &options->default_domain;
    if (options->jetstream.is_enabled && account->has_jetstream)
        return;
    for (size_t i = 0; i < pairs->count; i += 2) {
        if (!slice_equal(pairs->at[i], account->name) || pairs->at[i + 1].len == 0)
            continue;
        for (size_t m = 0; m < MOVED_COUNT; m++)
            vec_push(&account->mappings, options->domain_mappings[i / 2 * MOVED_COUNT + m]);
    }
}

void options_map_domains(Options *options) {
    const TextPairs *pairs = &options->default_domain;
    if (pairs->count == 0)
        return;
    MappingOptions *all = arena_alloc(options->arena, pairs->count / 2 * MOVED_COUNT * sizeof *all);
    for (size_t i = 0; i < pairs->count; i += 2)
        make_mappings(options->arena, pairs->at[i + 1], &all[i / 2 * MOVED_COUNT]);
    options->domain_mappings = all;
    for (size_t i = 0; i < options->accounts.len; i++)
        options_map_domain(options, &options->accounts.at[i]);
}

bool options_has_empty_domain(const Options *options, Slice account) {
    const TextPairs *pairs = &options->default_domain;
    for (size_t i = 0; i < pairs->count; i += 2)
        if (slice_equal(pairs->at[i], account))
            return pairs->at[i + 1].len == 0;
    return false;
}

Status options_check_domains(const Options *options, Buf *out_error) {
    const TextPairs *pairs = &options->default_domain;
    const bool has_operator = operator_is_set(&options->operators);
    for (size_t i = 0; i < pairs->count; i += 2) {
        Slice account = pairs->at[i], domain = pairs->at[i + 1];
        size_t index = options_find_account(options, account);
        /* The token of an account may give it JetStream, or take that, at any time. */
        bool has_jetstream = !has_operator && index != SIZE_MAX && options->jetstream.is_enabled &&
                             options->accounts.at[index].has_jetstream;
        if (index == SIZE_MAX && has_operator && !nkey_is_public(account, NKEY_ACCOUNT))
            buf_printf(out_error,
                       "default_js_domain contains account name \"%.*s\", which is not a valid "
                       "public account nkey",
                       SLICE_ARG(nkey_looks_secret(account) ? LIT("[REDACTED]") : account));
        else if (index == SIZE_MAX && !has_operator)
            buf_printf(out_error, "`default_js_domain` references non existing account \"%.*s\"",
                       SLICE_ARG(account));
        else if (index == ACCOUNT_SYSTEM)
            buf_printf(out_error, "system account \"%.*s\" can not be in default_js_domain",
                       SLICE_ARG(account));
        else if (has_jetstream && domain.len)
            buf_printf(out_error,
                       "default_js_domain contains account name \"%.*s\" with enabled JetStream",
                       SLICE_ARG(account));
        else if (slice_find(domain, ' ') < domain.len || slice_find(domain, '.') < domain.len ||
                 slice_find(domain, '*') < domain.len || slice_find(domain, '>') < domain.len)
            buf_printf(out_error,
                       "default_js_domain contains account \"%.*s\" with invalid domain name "
                       "\"%.*s\"",
                       SLICE_ARG(account), SLICE_ARG(domain));
        if (out_error->len)
            return ERR_SYNTAX;
    }
    return OK;
}
