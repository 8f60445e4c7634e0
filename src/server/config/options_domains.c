/* default_js_domain: requests to JetStream of accounts that have none here go to the one of a
 * domain, over a leafnode. */
#include "server/config/options.h"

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

static void map_account(Options *options, AccountOptions *account, Slice domain) {
    for (size_t i = 0; i < sizeof moved / sizeof moved[0]; i++) {
        Buf dest = {0};
        buf_printf(&dest, "$JS.%.*s.API.%.*s", SLICE_ARG(domain), SLICE_ARG(moved[i].tail));
        MappingDest *to = arena_alloc(options->arena, sizeof *to);
        *to = (MappingDest){arena_copy(options->arena, buf_slice(&dest)), 100};
        vec_push(&account->mappings, ((MappingOptions){moved[i].from, to, 1}));
        buf_done(&dest);
    }
}

void options_map_domains(Options *options) {
    const TextPairs *pairs = &options->default_domain;
    for (size_t i = 0; i < pairs->count; i += 2) {
        size_t index = options_find_account(options, pairs->at[i]);
        if (index == SIZE_MAX || pairs->at[i + 1].len == 0)
            continue;
        AccountOptions *account = &options->accounts.at[index];
        if (!options->jetstream.is_enabled || !account->has_jetstream)
            map_account(options, account, pairs->at[i + 1]);
    }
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
    for (size_t i = 0; i < pairs->count; i += 2) {
        Slice account = pairs->at[i], domain = pairs->at[i + 1];
        size_t index = options_find_account(options, account);
        bool has_jetstream = index != SIZE_MAX && options->jetstream.is_enabled &&
                             options->accounts.at[index].has_jetstream;
        if (index == SIZE_MAX)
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
