#include "server/system/accountz_exports.h"

#include <stdckdint.h>

#include "config/import_grants.h"
#include "io/clock.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

/* The comma before all but the first of an array or object. */
static void separate(Buf *out) {
    char last = out->ptr[out->len - 1];
    if (last != '[' && last != '{' && last != ':')
        buf_append_char(out, ',');
}

void accountz_write_revocations(Buf *out, const char *name, const Revocation *all, size_t count) {
    if (count == 0)
        return;
    json_add_name(out, name);
    buf_append_char(out, '{');
    for (size_t i = 0; i < count; i++) {
        int64_t until_ns;
        if (ckd_mul(&until_ns, all[i].until_s, NS_PER_S))
            until_ns = INT64_MAX;
        separate(out);
        json_write_string(out, all[i].key);
        buf_append_lit(out, ":\"");
        time_write(out, until_ns);
        buf_append_char(out, '"');
    }
    buf_append_char(out, '}');
}

static void write_latency(Buf *out, const char *name, const ServiceTerms *terms) {
    if (terms->latency_subject.len == 0)
        return;
    json_add_name(out, name);
    buf_append_char(out, '{');
    if (terms->latency_percent)
        json_add_u64(out, "sampling", terms->latency_percent);
    else
        json_add_text(out, "sampling", LIT("headers"));
    json_add_text(out, "results", terms->latency_subject);
    buf_append_char(out, '}');
}

static void write_export(Buf *out, const ExportOptions *export) {
    static const Slice types[] = {LIT("Singleton"), LIT("Streamed"), LIT("Chunked")};
    separate(out);
    buf_append_char(out, '{');
    json_add_text(out, "subject", export->subject);
    json_add_text(out, "type", export->is_service ? LIT("service") : LIT("stream"));
    json_add_true_if(out, "token_req", export->needs_activation);
    if (export->is_service)
        json_add_text(out, "response_type", types[export->terms.response_type]);
    write_latency(out, "service_latency", &export->terms);
    if (export->account_count)
        json_add_list(out, "approved_accounts", export->accounts, export->account_count);
    accountz_write_revocations(out, "revoked_activations", export->revocations,
                               export->revocation_count);
    buf_append_char(out, '}');
}

/* terms NULL: the import does not hold. */
static void write_import(Buf *out, const ImportOptions *import, const ServiceTerms *terms,
                         bool is_tracked) {
    separate(out);
    buf_append_char(out, '{');
    json_add_text(out, "subject", import->remote);
    json_add_text(out, "account", import->account);
    if (import->is_service)
        json_add_text(out, "to", import->local);
    json_add_text(out, "local_subject", import->local);
    json_add_text(out, "type", import->is_service ? LIT("service") : LIT("stream"));
    json_add_bool(out, "invalid", terms == NULL);
    json_add_bool(out, "share", import->is_shared);
    json_add_bool(out, "tracking", is_tracked);
    if (terms)
        write_latency(out, "latency", terms);
    buf_append_char(out, '}');
}

void accountz_write_response(void *cookie, const PendingResponse *response) {
    const ImportOptions import = {response->account, response->reply, response->subject, true,
                                  response->is_shared};
    Buf *out = cookie;
    separate(out);
    json_write_string(out, response->subject);
    buf_append_char(out, ':');
    write_import(out, &import, &(ServiceTerms){0}, response->is_tracked);
}

/* Grants are in the order of their imports. */
static void write_own_imports(Buf *out, const AccountOptions *account) {
    for (size_t i = 0, granted = 0; i < account->imports.count; i++) {
        ImportOptions import = account->imports.at[i];
        const ImportGrant *grant = NULL;
        if (granted < account->grants.len &&
            account->grants.at[granted].import == &account->imports.at[i]) {
            grant = &account->grants.at[granted++];
            import.local = renaming_local_pattern(grant->renaming);
        }
        write_import(out, &import, grant ? &grant->spec.terms : NULL, false);
    }
}

/* Services of the system account that every other one has, as nats-server lists them. */
static void write_system_imports(Buf *out, Slice account, Slice system, bool has_jetstream) {
    static const struct {
        Slice kind, name, to; /* "$SYS.REQ.<kind>.<account>.<name>" */
        bool is_shared;
    } services[] = {
        {LIT("USER"), LIT("INFO"), LIT("$SYS.REQ.USER.INFO"), true},
        {LIT("ACCOUNT"), LIT("CONNZ"), LIT("$SYS.REQ.ACCOUNT.PING.CONNZ"), false},
        {LIT("ACCOUNT"), LIT("CONNZ"), LIT("$SYS.REQ.SERVER.PING.CONNZ"), false},
        {LIT("ACCOUNT"), LIT("STATZ"), LIT("$SYS.REQ.ACCOUNT.PING.STATZ"), false},
        {{0}, {0}, LIT("$JS.API.>"), true},
    };
    for (size_t i = 0; i < sizeof services / sizeof services[0] - !has_jetstream; i++) {
        Buf subject = {0};
        if (services[i].kind.len)
            buf_printf(&subject, "$SYS.REQ.%.*s.%.*s.%.*s", SLICE_ARG(services[i].kind),
                       SLICE_ARG(account), SLICE_ARG(services[i].name));
        else
            buf_append(&subject, services[i].to);
        const ImportOptions import = {system, buf_slice(&subject), services[i].to, true,
                                      services[i].is_shared};
        write_import(out, &import, &(ServiceTerms){0}, false);
        buf_done(&subject);
    }
}

void accountz_write_exports(Buf *out, const Options *options, size_t account, Slice system,
                            bool has_jetstream) {
    const AccountOptions *own = &options->accounts.at[account];
    ExportList implied = account == ACCOUNT_SYSTEM ? options_system_exports() : (ExportList){0};
    bool imports_system = system.len > 0 && !slice_equal(own->name, system);
    if (own->exports.count + implied.count > 0) {
        buf_append_lit(out, ",\"exports\":[");
        for (size_t i = 0; i < own->exports.count; i++)
            write_export(out, &own->exports.at[i]);
        for (size_t i = 0; i < implied.count; i++)
            if (!exports_find(own->exports, true, implied.at[i].subject))
                write_export(out, &implied.at[i]);
        buf_append_char(out, ']');
    }
    if (own->imports.count > 0 || imports_system) {
        buf_append_lit(out, ",\"imports\":[");
        write_own_imports(out, own);
        if (imports_system)
            write_system_imports(out, own->name, system, has_jetstream);
        buf_append_char(out, ']');
    }
}
