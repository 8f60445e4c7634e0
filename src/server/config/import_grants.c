#include "server/config/import_grants.h"

#include "base/limits.h"
#include "base/mem.h"
#include "proto/subject.h"

typedef struct Visit {
    uint64_t search; /* the last one that came to the account */
    bool is_on_path;
} Visit;

typedef struct Granting {
    Options *options;
    int64_t now_s;
    Map by_name;   /* -> AccountOptions */
    Visit *visits; /* by account */
    uint64_t search;
} Granting;

ExportList options_system_exports(void) {
    static ExportOptions all[] = {
        {LIT("$SYS.REQ.ACCOUNT.*.CONNZ"), true, 4, .terms.response_type = RESPONSE_STREAM},
        {LIT("$SYS.REQ.ACCOUNT.*.STATZ"), true, 4, .terms.response_type = RESPONSE_STREAM},
    };
    return (ExportList){all, sizeof all / sizeof all[0]};
}

void account_options_forget_grants(AccountOptions *account) {
    for (size_t i = 0; i < account->grants.len; i++)
        renaming_free(account->grants.at[i].renaming);
    vec_done(&account->grants);
}

/* ---- cycles ---- */

/* Follows the imports of that account that touch the subject, as nats-server does, so that the
 * same configurations are refused. NULL, or why this one is. A request that goes round all the same
 * ends in bus/crossing.c. */
static const char *follow(Granting *granting, size_t at, bool is_service, Slice subject,
                          unsigned depth) {
    const AccountOptions *account = &granting->options->accounts.at[at];
    const char *reason = NULL;
    if (depth > IMPORT_CHAIN_MAX)
        return "search cycle depth exhausted";
    if (!is_service && !exports_find(account->exports, false, subject))
        return NULL;
    granting->visits[at] = (Visit){granting->search, true};
    for (size_t i = 0; i < account->grants.len && !reason; i++) {
        const ImportSpec *spec = &account->grants.at[i].spec;
        const Visit *next = &granting->visits[spec->exporter];
        Slice local = renaming_local_pattern(account->grants.at[i].renaming);
        if (spec->is_service != is_service || spec->exporter == at ||
            !subject_overlaps(subject, is_service ? spec->remote : local))
            continue;
        if (next->search != granting->search)
            reason = follow(granting, spec->exporter, is_service,
                            subject_is_subset(local, subject) ? local : subject, depth + 1);
        else if (next->is_on_path)
            reason = "import forms a cycle";
    }
    granting->visits[at].is_on_path = false;
    return reason;
}

static const char *find_cycle(Granting *granting, size_t importer, const ImportSpec *spec,
                              Slice subject) {
    granting->visits[importer] = (Visit){++granting->search, true};
    return follow(granting, spec->exporter, spec->is_service, subject, 1);
}

/* ---- one import ---- */

static bool is_key_of(const Options *options, Slice account, Slice key) {
    size_t index;
    const AccountJwt *token =
        options->trust ? trust_find_account(options->trust, account, &index) : NULL;
    for (size_t i = 0; token && i < token->claims.key_count; i++)
        if (slice_equal(token->claims.keys[i].key, key))
            return true;
    return slice_equal(account, key);
}

/* NULL: none admits it. */
static const ExportOptions *find_export(const Granting *granting, size_t exporter, Slice importer,
                                        const ImportOptions *import) {
    const Options *options = granting->options;
    const ExportOptions *export =
        exports_find(options->accounts.at[exporter].exports, import->is_service, import->remote);
    if (export == NULL && exporter == ACCOUNT_SYSTEM)
        export = exports_find(options_system_exports(), import->is_service, import->remote);
    ImportOptions shown = *import;
    if (!is_key_of(options, import->account, import->activation.issuer))
        shown.activation = (Activation){0};
    return export && export_admits(export, importer, &shown, granting->now_s) ? export : NULL;
}

static void check_duplicate(const AccountOptions *account, const ImportGrant *grant, Buf *why) {
    const ImportSpec *spec = &grant->spec;
    for (size_t i = 0; i < account->grants.len && why->len == 0; i++) {
        const ImportSpec *other = &account->grants.at[i].spec;
        if (other->exporter != spec->exporter || other->is_service != spec->is_service)
            continue;
        if (!spec->is_service && slice_equal(other->remote, spec->remote))
            buf_append_lit(why, "stream import already exists");
        else if (spec->is_service && slice_equal(other->local, spec->local))
            buf_printf(why,
                       "Duplicate service import subject \"%.*s\", previously used in import for "
                       "account \"%.*s\", subject \"%.*s\"",
                       SLICE_ARG(spec->local), SLICE_ARG(grant->import->account),
                       SLICE_ARG(other->remote));
    }
}

static void name_subjects(ImportGrant *grant, Buf *why) {
    const ImportSpec *spec = &grant->spec;
    Buf error = {0};
    if (renaming_new(spec->remote, spec->local, &error, &grant->renaming) != OK) {
        Slice from = spec->is_service ? spec->local : spec->remote;
        Slice to = spec->is_service ? spec->remote : spec->local;
        buf_printf(why,
                   "failed to create mapping transform for %s import subject from \"%.*s\" to "
                   "\"%.*s\": %s",
                   spec->is_service ? "service" : "stream", SLICE_ARG(from), SLICE_ARG(to),
                   buf_text(&error));
    } else if (!subject_is_valid(renaming_local_pattern(grant->renaming)) ||
               spec->local.len > LIMIT_CONTROL_LINE_BYTES) {
        buf_append_lit(why, "sublist: invalid subject");
    }
    buf_done(&error);
}

static void check_cycle(Granting *granting, size_t importer, const ImportGrant *grant, Buf *why) {
    const ImportSpec *spec = &grant->spec;
    const char *reason =
        find_cycle(granting, importer, spec, renaming_local_pattern(grant->renaming));
    if (reason == NULL && !spec->is_service)
        reason = find_cycle(granting, importer, spec, spec->remote);
    buf_append(why, slice_of_text(reason));
}

/* Adds the grant, or says why not. */
static void grant_import(Granting *granting, size_t importer, size_t exporter,
                         const ImportOptions *import, Buf *why) {
    AccountOptions *account = &granting->options->accounts.at[importer];
    if (!subject_is_valid(import->remote) || import->remote.len > LIMIT_CONTROL_LINE_BYTES) {
        buf_append_lit(why, "sublist: invalid subject");
        return;
    }
    const ExportOptions *export = find_export(granting, exporter, account->name, import);
    if (export == NULL) {
        buf_printf(why, "%s import not authorized", import->is_service ? "service" : "stream");
        return;
    }
    ImportGrant grant = {
        .import = import,
        .spec = {.exporter = exporter,
                 .remote = import->remote,
                 .local = import->local,
                 .is_service = import->is_service,
                 .is_shared = import->is_shared,
                 .allows_trace = import->is_service ? export->allows_trace : import->allows_trace,
                 .export = export->subject,
                 .terms = export->terms}};
    name_subjects(&grant, why);
    if (why->len == 0)
        check_cycle(granting, importer, &grant, why);
    check_duplicate(account, &grant, why);
    if (why->len == 0)
        vec_push(&account->grants, grant);
    else
        renaming_free(grant.renaming);
}

/* ---- all of them ---- */

static int64_t sooner(int64_t due_s, int64_t time_s, int64_t now_s) {
    return time_s > now_s && (due_s == 0 || time_s < due_s) ? time_s : due_s;
}

int64_t options_grant_imports(Options *options, int64_t now_s,
                              void (*refused)(void *cookie, const ImportRefusal *refusal),
                              void *cookie) {
    AccountOptions *accounts = options->accounts.at;
    Granting granting = {options, now_s,
                         .visits = mem_zalloc(options->accounts.len * sizeof(Visit))};
    int64_t due_s = 0;
    Buf why = {0};
    for (size_t i = 0; i < options->accounts.len; i++) {
        account_options_forget_grants(&accounts[i]);
        if (accounts[i].is_configured)
            (void)map_put(&granting.by_name, accounts[i].name, &accounts[i]);
    }
    for (size_t i = 0; i < options->accounts.len; i++) {
        for (size_t k = 0; k < accounts[i].imports.count; k++) {
            const ImportOptions *import = &accounts[i].imports.at[k];
            const AccountOptions *exporter = map_get(&granting.by_name, import->account);
            buf_clear(&why);
            if (exporter)
                grant_import(&granting, i, (size_t)(exporter - accounts), import, &why);
            if (exporter == NULL || why.len > 0)
                refused(cookie, &(ImportRefusal){i, import, buf_slice(&why)});
            due_s = sooner(due_s, import->activation.not_before_s, now_s);
            due_s = sooner(due_s, import->activation.expires_s, now_s);
        }
    }
    buf_done(&why);
    map_done(&granting.by_name);
    mem_free(granting.visits);
    return due_s;
}
